# SPDX-License-Identifier: Apache-2.0
"""No request crashes the control plane, fails with an internal error, or leaves a state that it cannot load.

Requests are generated from botocore's models. Values are extremes, known good ones, or taken from earlier responses.
A request that gets a new kind of response is kept and mutated, which leads past one validation after another.
BOREALIS_FUZZ_CALLS sets the number of requests, and BOREALIS_FUZZ_SEED the seed. Responses contain random IDs, so a
seed does not repeat a run exactly; a failure shows its request.
"""
import collections
import copy
import json
import os
import random
import re
import time

import botocore.config
import botocore.exceptions
import pytest

from conftest import PASSWORD, method, running

CALLS = int(os.environ.get("BOREALIS_FUZZ_CALLS", "20000"))
SEED = int(os.environ.get("BOREALIS_FUZZ_SEED", "1"))
SERVICES = ["application-autoscaling", "cloudtrail", "cloudwatch", "config", "ec2", "iam", "kinesis", "kms", "logs",
            "pi", "rds", "rds-data", "secretsmanager", "sns", "sts"]
UNCHECKED = botocore.config.Config(retries={"total_max_attempts": 1}, parameter_validation=False,
                                   inject_host_prefix=False)
# Hundreds of engines would exhaust the machine.
INSTANCES = 3

NUMBERS = [0, 1, 1, 2, 7, 20, 30, 60, 300, 900, 3600, 65536, -1, 2**31 - 1, -2**31, 2**63 - 1, -2**63]
FRACTIONS = [0, 0.5, 1, 2, 50, -1, 1e-300, 1e19, 1e308, float("inf"), float("nan")]
ODD_TEXTS = ["", " ", "-1", "0", str(2**63 - 1), "1e999", "nan", "*", "../x", "é\U0001f600", "\0", "a\r\nb", "<&'\"",
             "x" * 5000, "arn:", "arn:aws:rds:::", "{}", "[]", "{1/0}", "%s", ":", "/"]
POLICY = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
TRUST = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:*", "Principal": {"AWS": "*"}}]}
GOOD = {
    "Engine": ["aurora-postgresql", "aurora-mysql"], "MasterUserPassword": [PASSWORD], "MasterUsername": ["app"],
    "DBInstanceClass": ["db.t3.medium", "db.serverless"], "EndpointType": ["READER", "ANY"],
    "PolicyDocument": [json.dumps(POLICY)], "AssumeRolePolicyDocument": [json.dumps(TRUST)],
    "CidrIp": ["10.0.0.0/8"], "CidrBlock": ["10.1.0.0/16", "10.1.1.0/24"], "IpProtocol": ["tcp", "-1"],
    "Namespace": ["AWS/RDS"], "Stat": ["Average", "p99"], "ExtendedStatistics": ["p50.5"], "Metric": ["db.load.avg"],
    "Group": ["db.sql"], "ScheduleExpression": ["rate(7 days)"], "ServiceNamespace": ["rds"],
    "ScalableDimension": ["rds:cluster:ReadReplicaCount"], "ResourceId": ["cluster:one"],
    "ParameterName": ["work_mem", "max_connections"], "ParameterValue": ["100", "{DBInstanceClassMemory*3/9000}"],
    "sql": ["SELECT :one", "SELECT 1"], "Protocol": ["http"], "Endpoint": ["http://127.0.0.1:9/"],
}
# Members that take what responses call by another name.
ALIASES = {"ResourceName": "Arn", "resourceArn": "DBClusterArn", "secretArn": "SecretArn", "SecretId": "ARN",
           "Identifier": "DbiResourceId", "ResourceArn": "DBClusterArn", "VpcSubnetIds": "SubnetId"}


class Generator:
    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.seen = collections.defaultdict(lambda: collections.deque(maxlen=8))

    def learn(self, value, name=""):
        """Remembers a response's strings by member name."""
        if isinstance(value, dict):
            for key, item in value.items():
                self.learn(item, key)
        elif isinstance(value, list):
            for item in value[:5]:
                self.learn(item, name)
        elif isinstance(value, (str, bytes)):
            for key in {name, "Arn" if name.endswith("Arn") else name}:
                if value not in self.seen[key]:
                    self.seen[key].append(value)

    def value(self, shape, name="", depth=0):
        pick = self.dice.choice
        match shape.type_name:
            case "structure":
                odds = 1 / (1 + len(shape.members)) if depth == 0 else 0.5 if depth < 5 else 0
                return {key: self.value(member, key, depth + 1) for key, member in shape.members.items()
                        if key in shape.required_members or self.dice.random() < odds}
            case "list":
                items = [self.value(shape.member, name, depth + 1) for _ in range(pick([0, 1, 1, 1, 2]))]
                return items * pick([1, 1, 1, 2])
            case "map":
                return {self.text(shape.key, name): self.value(shape.value, name, depth + 1)}
            case "string":
                return self.text(shape, name)
            case "timestamp":
                return pick([time.time(), time.time() - 600, 0, -30_000_000_000, 250_000_000_000])
            case "blob":
                return pick([b"", b"\xff" * 40, *self.seen[name]])
            case "boolean":
                return pick([True, False])
        return pick(NUMBERS if shape.type_name in ("integer", "long") else FRACTIONS)

    def text(self, shape, name):
        pick = self.dice.choice
        keys = [name, ALIASES.get(name, re.sub("^(Source|Target|Kms|Vpc)|s$", "", name)), name[-3:]]
        known = GOOD.get(name) or shape.enum or [text for key in keys for text in self.seen[key]] + ["one", "two"]
        text = str(pick(known))
        if self.dice.random() < 0.85 or name == "Endpoint":
            return text
        pieces = re.split(r"(\d+|\W)", text)
        pieces[self.dice.randrange(len(pieces))] = pick(ODD_TEXTS)
        return pick([pick(ODD_TEXTS), "".join(pieces)])

    def mutate(self, value, shape, name=""):
        """Replaces one part of a value."""
        if shape.type_name == "structure" and shape.members:
            key = self.dice.choice(list(shape.members) + list(value))
            member = shape.members[key]
            return {**value, key: self.mutate(value[key], member, key) if key in value else self.value(member, key, 1)}
        if shape.type_name == "list" and value and self.dice.random() < 0.7:
            return [self.mutate(value[0], shape.member, name), *value[1:]]
        return self.value(shape, name, 1)


def attempt(client, operation, request, generator):
    """The kind of response: a status, an error code and the message's first words."""
    try:
        generator.learn(method(client, operation)(**copy.deepcopy(request)))
        return 200, "", ""
    except botocore.exceptions.ClientError as error:
        found = error.response["Error"]
        words = " ".join(re.findall("[A-Za-z]{2,30}", found.get("Message") or "")[:4])
        return error.response["ResponseMetadata"]["HTTPStatusCode"], found.get("Code"), words
    except (botocore.exceptions.HTTPClientError, botocore.exceptions.ConnectionError,
            botocore.parsers.ResponseParserError) as error:
        return 500, type(error).__name__, ""
    except (botocore.exceptions.BotoCoreError, LookupError, ValueError):
        return 400, "refused by botocore", ""


@pytest.mark.long
def test_no_request_causes_an_internal_failure():
    generator, failures = Generator(SEED), {}
    pick = generator.dice.choice
    with running("--no-demo") as api:
        api.create(cluster="one", ManageMasterUserPassword=True, EnableHttpEndpoint=True, DeletionProtection=True,
                   EnablePerformanceInsights=True, EnableCloudwatchLogsExports=["postgresql"])
        clients = [api.client(service, UNCHECKED) for service in SERVICES]
        operations = [(client, name) for client in clients for name in client.meta.service_model.operation_names]
        kept = collections.defaultdict(dict)
        for _ in range(CALLS):
            client, name = operation = pick(operations)
            shape, earlier = client.meta.service_model.operation_model(name).input_shape, kept[operation]
            if name == "CreateDBInstance" and len(api.rds.describe_db_instances()["DBInstances"]) >= INSTANCES:
                continue
            if earlier and re.match("Delete|Stop|Disable", name) and generator.dice.random() < 0.9:
                continue
            request = generator.value(shape) if shape else {}
            if shape and earlier and generator.dice.random() < 0.8:
                any_one = pick(list(earlier.values()))
                request = generator.mutate(pick([any_one, earlier.get((200, "", ""), any_one)]), shape)
            status, code, _ = outcome = attempt(client, name, request, generator)
            if code in ("NotImplemented", "InvalidAction"):
                operations.remove(operation)
            elif status >= 500:
                failures.setdefault((name, outcome), repr(request).replace("x" * 5000, "x…"))
                api.wait_answers()
            else:
                earlier[outcome] = request
        accepted = sum((200, "", "") in outcomes for outcomes in kept.values())
        print(f"seed {SEED}: {accepted} of {len(operations)} operations succeeded at least once")
        assert not failures, "\n".join(f"{kind}: {request}" for kind, request in failures.items())
        assert accepted > 100
        api.kill_control_plane()
