# SPDX-License-Identifier: Apache-2.0
"""The IAM API: the Terraform provider's calls, in order, and the permissions of the resulting users and roles."""

import json

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE
from test_audit import found
from test_policies import statement
from test_protocol import code
from test_resources import refused

ACCOUNT = "arn:aws:iam::123456789012"
TAGS = [{"Key": "team", "Value": "shop"}]
READ_ONLY = "arn:aws:iam::aws:policy/AmazonRDSReadOnlyAccess"


def document(*statements):
    return {"Version": "2012-10-17", "Statement": list(statements)}


def trust(**principal):
    return document({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": principal})


@pytest.fixture
def iam(api):
    return api.client("iam", ONCE)


def client(api, service, key):
    """A client for a key returned by CreateAccessKey or AssumeRole."""
    return api.client(
        service, ONCE, aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"],
        aws_session_token=key.get("SessionToken"))


def denied(call, **parameters):
    with pytest.raises(ClientError) as error:
        call(**parameters)
    assert code(error) == ("AccessDenied", 403), error.value
    return error.value.response["Error"]["Message"]


def test_an_oversized_value_is_refused_before_policies_are_evaluated(api, iam):
    user = {"UserName": api.name("long")}
    iam.create_user(**user)
    key = iam.create_access_key(**user)["AccessKey"]
    tag = client(api, "rds", key).add_tags_to_resource
    name = "arn:aws:rds:us-east-1:123456789012:cluster:none"
    denied(tag, ResourceName=name, Tags=[{"Key": "a", "Value": "x" * 8192}])
    refused(tag, "InvalidParameterValue", ResourceName=name, Tags=[{"Key": "a", "Value": "x" * 8193}])
    many = [{"Key": f"a{number}", "Value": "x" * 8192} for number in range(32)]
    refused(tag, "InvalidParameterValue", ResourceName=name, Tags=many)
    simulate = {"PolicySourceArn": f"{ACCOUNT}:user/{user['UserName']}", "ActionNames": ["rds:AddTagsToResource"]}
    for values in ["x" * 2049], ["x"] * 51:
        entry = {"ContextKeyName": "aws:TagKeys", "ContextKeyType": "stringList", "ContextKeyValues": values}
        refused(iam.simulate_principal_policy, "InvalidParameterValue", **simulate, ContextEntries=[entry])
    iam.delete_access_key(**user, AccessKeyId=key["AccessKeyId"])
    iam.delete_user(**user)


def test_a_role_with_its_policies(api, iam):
    """aws_iam_role, aws_iam_role_policy, aws_iam_policy and aws_iam_role_policy_attachment."""
    name = api.name("tf")
    assumed = trust(Service="rds.amazonaws.com")
    role = iam.create_role(
        RoleName=name, Path="/", AssumeRolePolicyDocument=json.dumps(assumed), MaxSessionDuration=3600, Tags=TAGS)["Role"]
    assert role["Arn"] == f"{ACCOUNT}:role/{name}" and role["RoleId"].startswith("AROA")
    read = iam.get_role(RoleName=name)["Role"]
    assert read["AssumeRolePolicyDocument"] == assumed and read["Tags"] == TAGS and read["MaxSessionDuration"] == 3600
    iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=json.dumps(document(statement("Allow", "kms:*"))))
    assert iam.list_role_policies(RoleName=name)["PolicyNames"] == ["own"]
    assert iam.get_role_policy(RoleName=name, PolicyName="own")["PolicyDocument"]["Statement"][0]["Action"] == "kms:*"

    policy = iam.create_policy(
        PolicyName=name, Path="/", Description="d", PolicyDocument=json.dumps(document(statement("Allow", "rds:*"))),
        Tags=TAGS)["Policy"]
    arn = policy["Arn"]
    for attached in (arn, "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"):
        iam.attach_role_policy(RoleName=name, PolicyArn=attached)
    pages = iam.get_paginator("list_attached_role_policies").paginate(RoleName=name)
    assert [p["PolicyArn"] for page in pages for p in page["AttachedPolicies"]] == sorted(
        [arn, "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"])
    found_policy = iam.get_policy(PolicyArn=arn)["Policy"]
    assert (found_policy["AttachmentCount"], found_policy["DefaultVersionId"], found_policy["Tags"]) == (1, "v1", TAGS)

    # Updating the document creates a version. At five versions, the provider deletes the oldest first.
    changed = document(statement("Allow", "rds:Describe*"))
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=json.dumps(changed), SetAsDefault=True)
    version = iam.get_policy(PolicyArn=arn)["Policy"]["DefaultVersionId"]
    assert version == "v2"
    assert iam.get_policy_version(PolicyArn=arn, VersionId=version)["PolicyVersion"]["Document"] == changed
    assumed = trust(AWS=f"{ACCOUNT}:root")
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=json.dumps(assumed))
    iam.update_role(RoleName=name, Description="x", MaxSessionDuration=7200)
    iam.untag_role(RoleName=name, TagKeys=["team"])
    read = iam.get_role(RoleName=name)["Role"]
    assert (read["AssumeRolePolicyDocument"], read["Description"], read["MaxSessionDuration"]) == (assumed, "x", 7200)
    assert not read.get("Tags")

    refused(iam.delete_role, "DeleteConflict", RoleName=name)
    refused(iam.delete_policy, "DeleteConflict", PolicyArn=arn)
    for attached in iam.list_attached_role_policies(RoleName=name)["AttachedPolicies"]:
        iam.detach_role_policy(RoleName=name, PolicyArn=attached["PolicyArn"])
    iam.delete_role_policy(RoleName=name, PolicyName="own")
    assert iam.list_instance_profiles_for_role(RoleName=name)["InstanceProfiles"] == []
    iam.delete_role(RoleName=name)
    refused(iam.get_role, "NoSuchEntity", RoleName=name)
    for old in iam.list_policy_versions(PolicyArn=arn)["Versions"]:
        if not old["IsDefaultVersion"]:
            iam.delete_policy_version(PolicyArn=arn, VersionId=old["VersionId"])
    iam.delete_policy(PolicyArn=arn)
    refused(iam.get_policy, "NoSuchEntity", PolicyArn=arn)


def test_a_user_with_an_access_key(api, iam):
    """aws_iam_user, aws_iam_access_key and aws_iam_user_policy_attachment, and how the CLI shows the user."""
    name = api.name("tf")
    assert iam.create_user(UserName=name, Path="/team/", Tags=TAGS)["User"]["Arn"] == f"{ACCOUNT}:user/team/{name}"
    refused(iam.create_user, "EntityAlreadyExists", UserName=name)
    twins = [{"Key": "Role", "Value": "dev"}, {"Key": "role", "Value": "admin"}]
    refused(iam.tag_user, "InvalidInput", UserName=name, Tags=twins)
    iam.tag_user(UserName=name, Tags=twins[:1])
    iam.untag_user(UserName=name, TagKeys=["ROLE"])
    assert iam.list_user_tags(UserName=name)["Tags"] == TAGS
    key = iam.create_access_key(UserName=name)["AccessKey"]
    rds, own = client(api, "rds", key), client(api, "iam", key)
    assert client(api, "sts", key).get_caller_identity()["Arn"] == f"{ACCOUNT}:user/team/{name}"

    def may_do():
        listed = json.loads(api.region.command("access-key", "list", "--json").stdout)
        return {one.get("accessKeyId"): one["mayDo"] for one in listed}[key["AccessKeyId"]]
    assert may_do() == "nothing"
    denied(rds.describe_db_clusters)
    # Users cannot grant themselves permissions.
    denied(own.attach_user_policy, UserName=name, PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    denied(own.create_access_key)
    with pytest.raises(ClientError) as error:
        client(api, "iam", client(api, "sts", key).get_session_token()["Credentials"]).get_user()
    assert code(error) == ("InvalidClientTokenId", 403)

    refused(iam.attach_user_policy, "NoSuchEntity", UserName=name, PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")
    iam.attach_user_policy(UserName=name, PolicyArn=READ_ONLY)
    # Once permitted, users can change their own keys, but nobody else's.
    iam.put_user_policy(UserName=name, PolicyName="self", PolicyDocument=json.dumps(document(
        statement("Allow", ["iam:*AccessKey*", "iam:GetUser"], f"{ACCOUNT}:user/team/${{aws:username}}"))))
    assert may_do() == "what policies allow"
    rds.describe_db_clusters()
    assert own.get_user()["User"]["Tags"] == TAGS
    assert [k["AccessKeyId"] for k in own.list_access_keys()["AccessKeyMetadata"]] == [key["AccessKeyId"]]
    second = own.create_access_key()["AccessKey"]
    refused(own.create_access_key, "LimitExceeded")
    assert f":user/{name}-2 " in denied(own.create_access_key, UserName=f"{name}-2")
    [(event, record)] = [e for e in found(api.client("cloudtrail", ONCE), "Username", name) if
                         e[0]["EventName"] == "CreateAccessKey" and "errorCode" not in e[1]]
    assert second["SecretAccessKey"] not in event["CloudTrailEvent"] and second["AccessKeyId"] in event["CloudTrailEvent"]

    iam.update_access_key(UserName=name, AccessKeyId=key["AccessKeyId"], Status="Inactive")
    with pytest.raises(ClientError) as error:
        rds.describe_db_clusters()
    assert code(error) == ("InvalidClientTokenId", 403)
    # What the provider looks for with force_destroy.
    assert iam.list_groups_for_user(UserName=name)["Groups"] == iam.list_ssh_public_keys(UserName=name)["SSHPublicKeys"] == []
    refused(iam.delete_login_profile, "NoSuchEntity", UserName=name)
    refused(iam.delete_user, "DeleteConflict", UserName=name)
    for one in iam.list_access_keys(UserName=name)["AccessKeyMetadata"]:
        iam.delete_access_key(UserName=name, AccessKeyId=one["AccessKeyId"])
    iam.detach_user_policy(UserName=name, PolicyArn=READ_ONLY)
    iam.delete_user_policy(UserName=name, PolicyName="self")
    iam.delete_user(UserName=name)
    refused(iam.get_user, "NoSuchEntity", UserName=name)


def test_a_role_is_assumed(api, iam):
    name = api.name("role")
    arn = f"{ACCOUNT}:role/{name}"
    iam.create_user(UserName=name)
    iam.put_user_policy(
        UserName=name, PolicyName="p", PolicyDocument=json.dumps(document(statement("Allow", "sts:AssumeRole", arn))))
    sts = client(api, "sts", iam.create_access_key(UserName=name)["AccessKey"])
    wanted = {"RoleArn": arn, "RoleSessionName": "night"}
    denied(sts.assume_role, **wanted)
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(trust(AWS=f"{ACCOUNT}:user/somebody")))
    iam.attach_role_policy(RoleName=name, PolicyArn=READ_ONLY)
    denied(sts.assume_role, **wanted)
    allowed = trust(AWS=f"{ACCOUNT}:user/{name}")
    allowed["Statement"][0]["Condition"] = {"StringEquals": {"sts:ExternalId": "x1"}}
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=json.dumps(allowed))
    denied(sts.assume_role, **wanted)
    wanted["ExternalId"] = "x1"
    answer = sts.assume_role(**wanted)
    session = answer["Credentials"]
    assert answer["AssumedRoleUser"]["Arn"] == f"arn:aws:sts::123456789012:assumed-role/{name}/night"
    identity = client(api, "sts", session).get_caller_identity()
    assert identity["Arn"] == answer["AssumedRoleUser"]["Arn"]
    assert identity["UserId"] == answer["AssumedRoleUser"]["AssumedRoleId"]
    rds = client(api, "rds", session)
    rds.describe_db_clusters()
    assert ":assumed-role/" in denied(rds.delete_db_cluster, DBClusterIdentifier="demo", SkipFinalSnapshot=True)
    [(event, _)] = found(api.client("cloudtrail", ONCE), "AccessKeyId", session["AccessKeyId"])[:1]
    assert (event["EventName"], event["Username"]) == ("DeleteDBCluster", "night")

    # A session can be restricted further, and its token is only valid with its own key.
    less = sts.assume_role(Policy=json.dumps(document(statement("Allow", "rds:DescribeDBInstances"))), **wanted)["Credentials"]
    client(api, "rds", less).describe_db_instances()
    denied(client(api, "rds", less).describe_db_clusters)
    for wrong in ({**session, "SessionToken": less["SessionToken"]}, {**session, "SessionToken": None}):
        with pytest.raises(ClientError) as error:
            client(api, "rds", wrong).describe_db_clusters()
        assert code(error) == ("InvalidClientTokenId", 403)

    # Changes to a role affect its sessions immediately. A new role with the same name is a different role.
    iam.detach_role_policy(RoleName=name, PolicyArn=READ_ONLY)
    denied(rds.describe_db_clusters)
    iam.delete_role(RoleName=name)
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(allowed))
    with pytest.raises(ClientError) as error:
        rds.describe_db_clusters()
    assert code(error) == ("InvalidClientTokenId", 403)
    iam.delete_role(RoleName=name)
    api.region.command("access-key", "delete", name)
    refused(iam.get_user, "NoSuchEntity", UserName=name)


def test_a_group_and_always_empty_listings(api, iam):
    """aws_iam_group with its members and policies, and the calls that always return an empty result."""
    name = api.name("team")
    assert iam.create_group(GroupName=name)["Group"]["Arn"] == f"{ACCOUNT}:group/{name}"
    iam.create_user(UserName=name)
    iam.add_user_to_group(GroupName=name, UserName=name)
    iam.attach_group_policy(GroupName=name, PolicyArn=READ_ONLY)
    iam.put_group_policy(GroupName=name, PolicyName="p", PolicyDocument=json.dumps(document(statement("Deny", "rds:*"))))
    assert [u["UserName"] for u in iam.get_group(GroupName=name)["Users"]] == [name]
    assert [g["GroupName"] for g in iam.list_groups_for_user(UserName=name)["Groups"]] == [name]
    assert name in [g["GroupName"] for g in iam.list_groups()["Groups"]]
    assert [g["GroupName"] for g in iam.list_entities_for_policy(PolicyArn=READ_ONLY)["PolicyGroups"]] == [name]
    [result] = iam.simulate_principal_policy(
        PolicySourceArn=f"{ACCOUNT}:user/{name}", ActionNames=["rds:DescribeDBClusters"])["EvaluationResults"]
    assert result["EvalDecision"] == "explicitDeny"
    iam.tag_user(UserName=name, Tags=TAGS)
    assert iam.list_user_tags(UserName=name)["Tags"] == TAGS

    for call, member, names in [
            ("list_account_aliases", "AccountAliases", {}), ("list_instance_profiles", "InstanceProfiles", {}),
            ("list_virtual_mfa_devices", "VirtualMFADevices", {}), ("list_mfa_devices", "MFADevices", {"UserName": name}),
            ("list_signing_certificates", "Certificates", {"UserName": name}),
            ("list_service_specific_credentials", "ServiceSpecificCredentials", {"UserName": name})]:
        assert getattr(iam, call)(**names)[member] == []
    assert iam.get_account_summary()["SummaryMap"]["Groups"] >= 1

    refused(iam.delete_group, "DeleteConflict", GroupName=name)
    iam.delete_group_policy(GroupName=name, PolicyName="p")
    iam.detach_group_policy(GroupName=name, PolicyArn=READ_ONLY)
    iam.remove_user_from_group(GroupName=name, UserName=name)
    iam.delete_group(GroupName=name)
    iam.delete_user(UserName=name)
