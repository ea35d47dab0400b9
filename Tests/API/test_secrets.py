# SPDX-License-Identifier: Apache-2.0
"""Secrets Manager through boto3: values and their versions, deletion and recovery, and what is refused."""

import string

import botocore.exceptions
import pytest


def refused(code, call, **parameters):
    with pytest.raises(botocore.exceptions.ClientError) as info:
        call(**parameters)
    assert info.value.response["Error"]["Code"] == code, info.value.response["Error"]


def test_secret_lifecycle(api):
    secrets = api.client("secretsmanager")
    name = api.name("app/db")
    made = secrets.create_secret(Name=name, SecretString="one", Description="the first",
                                 Tags=[{"Key": "team", "Value": "web"}])
    account, region = api.environment["AWS_ACCOUNT_ID"], api.environment["AWS_REGION"]
    assert made["ARN"].startswith(f"arn:aws:secretsmanager:{region}:{account}:secret:{name}-")
    refused("ResourceExistsException", secrets.create_secret, Name=name, SecretString="two")
    for found in (name, made["ARN"], made["ARN"][:-7]):
        value = secrets.get_secret_value(SecretId=found)
        assert (value["SecretString"], value["VersionStages"]) == ("one", ["AWSCURRENT"])
    put = secrets.put_secret_value(SecretId=name, SecretString="two")
    assert put["VersionId"] != made["VersionId"] and put["VersionStages"] == ["AWSCURRENT"]
    assert secrets.get_secret_value(SecretId=name)["SecretString"] == "two"
    assert secrets.get_secret_value(SecretId=name, VersionStage="AWSPREVIOUS")["SecretString"] == "one"
    assert secrets.get_secret_value(SecretId=name, VersionId=made["VersionId"])["SecretString"] == "one"
    secrets.update_secret(SecretId=name, Description="the second", SecretBinary=b"\x00\xff" * 32768)
    assert secrets.get_secret_value(SecretId=name)["SecretBinary"] == b"\x00\xff" * 32768
    described = secrets.describe_secret(SecretId=name)
    assert described["Description"] == "the second" and described["Tags"] == [{"Key": "team", "Value": "web"}]
    assert sorted(s for stages in described["VersionIdsToStages"].values() for s in stages) == ["AWSCURRENT", "AWSPREVIOUS"]
    assert name in [s["Name"] for s in secrets.list_secrets(Filters=[{"Key": "name", "Values": [name[:8]]}])["SecretList"]]

    # The value never appears in the region's files in plaintext.
    secrets.update_secret(SecretId=name, SecretString="a value nobody else has")
    stored = b"".join(p.read_bytes() for p in api.region.directory.glob("control.sqlite*"))
    assert name.encode() in stored and b"a value nobody else has" not in stored

    secrets.delete_secret(SecretId=name, RecoveryWindowInDays=7)
    refused("InvalidRequestException", secrets.get_secret_value, SecretId=name)
    assert name not in [s["Name"] for s in secrets.list_secrets()["SecretList"]]
    refused("InvalidRequestException", secrets.create_secret, Name=name, SecretString="x")
    secrets.restore_secret(SecretId=name)
    assert secrets.get_secret_value(SecretId=name)["SecretString"] == "a value nobody else has"
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)
    refused("ResourceNotFoundException", secrets.get_secret_value, SecretId=name)
    again = secrets.create_secret(Name=name, SecretString="x")
    assert again["ARN"] != made["ARN"]
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)


def test_versions_are_listed_and_the_default_key_may_be_named(api):
    """Terraform's `secret_string_wo` waits for its version to be listed."""
    secrets, name, key = api.client("secretsmanager"), api.name("versions"), "alias/aws/secretsmanager"
    first = secrets.create_secret(Name=name, SecretString="one", KmsKeyId=key)["VersionId"]
    second = secrets.put_secret_value(SecretId=name, SecretString="two")["VersionId"]
    listed = secrets.list_secret_version_ids(SecretId=name)["Versions"]
    assert {v["VersionId"]: v["VersionStages"] for v in listed} == {first: ["AWSPREVIOUS"], second: ["AWSCURRENT"]}
    stage = {"SecretId": name, "VersionStage": "AWSPREVIOUS"}
    refused("InvalidParameterException", secrets.update_secret_version_stage, **stage, RemoveFromVersionId=second)
    secrets.update_secret_version_stage(**stage, RemoveFromVersionId=first)
    assert [v["VersionId"] for v in secrets.list_secret_version_ids(SecretId=name)["Versions"]] == [second]
    assert secrets.describe_secret(SecretId=name)["KmsKeyId"] == key
    refused("InvalidParameterException", secrets.update_secret, SecretId=name, KmsKeyId="alias/mine")
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)


def test_a_request_that_is_repeated_makes_no_second_secret(api):
    """A client that missed the response resends the same token."""
    secrets, name = api.client("secretsmanager"), api.name("app/db")
    request = {"Name": name, "SecretString": "one", "ClientRequestToken": "a-token-of-thirty-two-letters-or-more"}
    made = secrets.create_secret(**request)
    again = secrets.create_secret(**request)
    assert (again["ARN"], again["VersionId"]) == (made["ARN"], made["VersionId"])
    refused("ResourceExistsException", secrets.create_secret, **{**request, "SecretString": "two"})
    secrets.put_secret_value(SecretId=name, SecretString="two")
    late = {"SecretId": name, "ClientRequestToken": request["ClientRequestToken"]}
    assert secrets.put_secret_value(**late, SecretString="one")["VersionId"] == made["VersionId"]
    refused("ResourceExistsException", secrets.put_secret_value, **late, SecretString="three")
    assert secrets.get_secret_value(SecretId=name)["SecretString"] == "two"
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)


def test_paging_ends_when_the_remaining_secrets_are_deleted(api):
    secrets, prefix = api.client("secretsmanager"), api.name("list")
    for letter in "ab":
        secrets.create_secret(Name=f"{prefix}/{letter}")
    filters = [{"Key": "name", "Values": [prefix]}]
    page = secrets.list_secrets(Filters=filters, MaxResults=1)
    assert [s["Name"] for s in page["SecretList"]] == [f"{prefix}/a"]
    secrets.delete_secret(SecretId=f"{prefix}/b", ForceDeleteWithoutRecovery=True)
    page = secrets.list_secrets(Filters=filters, MaxResults=1, NextToken=page["NextToken"])
    assert page["SecretList"] == [] and "NextToken" not in page
    secrets.delete_secret(SecretId=f"{prefix}/a", ForceDeleteWithoutRecovery=True)


def test_tags_and_the_absent_resource_policy(api):
    """Terraform asks for the policy whenever it reads a secret."""
    secrets, name = api.client("secretsmanager"), api.name("app/db")
    arn = secrets.create_secret(Name=name, Tags=[{"Key": "a", "Value": "1"}])["ARN"]
    policy = secrets.get_resource_policy(SecretId=arn)
    assert (policy["ARN"], policy["Name"]) == (arn, name) and "ResourcePolicy" not in policy
    refused("ResourceNotFoundException", secrets.get_resource_policy, SecretId="none")
    secrets.tag_resource(SecretId=arn, Tags=[{"Key": "a", "Value": "2"}, {"Key": "b", "Value": "3"}])
    secrets.untag_resource(SecretId=arn, TagKeys=["a"])
    assert secrets.describe_secret(SecretId=arn)["Tags"] == [{"Key": "b", "Value": "3"}]
    more = [{"Key": f"k-{n}", "Value": ""} for n in range(50)]
    refused("InvalidParameterException", secrets.tag_resource, SecretId=arn, Tags=more)
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)


def test_invalid_requests_are_refused(api):
    secrets = api.client("secretsmanager")
    refused("ResourceNotFoundException", secrets.get_secret_value, SecretId="none")
    refused("InvalidParameterException", secrets.create_secret, Name="a b", SecretString="x")
    refused("InvalidParameterException", secrets.create_secret, Name="long", SecretString="x" * 65_537)
    refused("InvalidParameterException", secrets.delete_secret, SecretId="none", RecoveryWindowInDays=3)
    refused("ResourceNotFoundException", secrets.rotate_secret, SecretId="none")
    refused("NotImplemented", secrets.delete_resource_policy, SecretId="none")


def test_random_passwords(api):
    generate = api.client("secretsmanager").get_random_password
    assert len({generate()["RandomPassword"] for _ in range(3)}) == 3
    assert len(generate()["RandomPassword"]) == 32
    shortest = generate(PasswordLength=4)["RandomPassword"]
    for kind in string.ascii_uppercase, string.ascii_lowercase, string.digits, string.punctuation:
        assert set(shortest) & set(kind)
    longest = generate(PasswordLength=4096, IncludeSpace=True, ExcludeNumbers=True, ExcludeCharacters='/@"')
    assert set(longest["RandomPassword"]) == set(string.ascii_letters + string.punctuation + " ") - set('/@"')
    refused("InvalidParameterException", generate, PasswordLength=3)
    refused("InvalidParameterException", generate, ExcludeCharacters=string.printable)


def test_only_managed_secrets_rotate(api):
    """Other secrets would need a user-supplied function. `test_managed_passwords.py` covers managed ones."""
    secrets, name = api.client("secretsmanager"), api.name("app/db")
    secrets.create_secret(Name=name, SecretString="x")
    refused("InvalidRequestException", secrets.rotate_secret, SecretId=name)
    assert secrets.describe_secret(SecretId=name)["RotationEnabled"] is False
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)


def test_a_full_arn_is_not_taken_for_a_partial_one(api):
    secrets = api.client("secretsmanager")
    # Several, because the order of the search varies.
    for _ in range(12):
        arn = secrets.create_secret(Name=api.name("db"), SecretString="real")["ARN"]
        decoy = secrets.create_secret(Name=arn.split(":secret:")[1], SecretString="decoy")["ARN"]
        assert secrets.get_secret_value(SecretId=arn)["SecretString"] == "real"
        for made in (decoy, arn):
            secrets.delete_secret(SecretId=made, ForceDeleteWithoutRecovery=True)
