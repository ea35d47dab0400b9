# SPDX-License-Identifier: Apache-2.0
"""Requests that would cost the control plane far more time or space than their size are refused."""

import pytest
from botocore.exceptions import ClientError

# One grapheme cluster, which is one `Character` in Swift.
LONG = "\u1100" * 300
ALARM = {
    "AlarmName": "a", "Namespace": "AWS/RDS", "MetricName": "CPUUtilization", "Statistic": "Average", "Period": 60,
    "EvaluationPeriods": 1, "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold"}
REQUESTS = [
    ("ec2", "delete_tags", {"Resources": ["sg-0"], "Tags": [{"Key": "k"}] * 51}, "at most 50"),
    ("ec2", "create_tags", {"Resources": ["sg-0"] * 1001, "Tags": [{"Key": "k"}]}, "at most 1000"),
    ("ec2", "describe_tags", {"Filters": [{"Name": "key", "Values": ["*"] * 101}] * 2}, "at most 200"),
    ("ec2", "describe_tags", {"Filters": [{"Name": "key", "Values": ["*" * 257]}]}, "at most 256"),
    ("secretsmanager", "list_secrets", {"Filters": [{"Key": "name", "Values": ["a"] * 11}]}, "at most 10"),
    ("logs", "describe_log_groups", {"logGroupIdentifiers": ["a"] * 51}, "at most 50"),
    ("kms", "create_key", {"Tags": [{"TagKey": "k", "TagValue": LONG}]}, "256 characters"),
    ("cloudwatch", "put_metric_alarm", {**ALARM, "OKActions": [f"arn:aws:sns:{'a' * 65}:123456789012:t"]}, "topic"),
]


@pytest.mark.parametrize("service, operation, parameters, said", REQUESTS, ids=[row[1] for row in REQUESTS])
def test_an_oversized_request_is_refused(api, service, operation, parameters, said):
    with pytest.raises(ClientError, match=said):
        getattr(api.client(service), operation)(**parameters)
