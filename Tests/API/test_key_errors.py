# SPDX-License-Identifier: Apache-2.0
"""Covers every error that AWS's model lists for the supported KMS operations. Each is triggered here, cannot occur
(`NOT_HERE`, `NEVER`), or is a quota covered by unit tests. A new error in the model fails the last test until it is
classified."""

import pytest
from botocore.exceptions import ClientError

from conftest import method

POLICY = '{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*"}}'
FOREIGN = "arn:aws:kms:eu-west-1:123456789012:key/x"

# Operations on a single key, with their other arguments.
MANAGING = {
    "EnableKey": {}, "DisableKey": {}, "ScheduleKeyDeletion": {}, "EnableKeyRotation": {}, "DisableKeyRotation": {},
    "RotateKeyOnDemand": {}, "UpdateKeyDescription": {"Description": "d"},
    "TagResource": {"Tags": [{"TagKey": "a", "TagValue": "b"}]}, "UntagResource": {"TagKeys": ["a"]}}
TELLING = {
    "DescribeKey": {}, "GetKeyRotationStatus": {}, "ListKeyRotations": {}, "ListResourceTags": {}, "GetKeyPolicy": {},
    "ListKeyPolicies": {}, "ListAliases": {}, "CancelKeyDeletion": {}, "PutKeyPolicy": {"Policy": POLICY}}
USING = {
    "Encrypt": {"Plaintext": b"x"}, "GenerateDataKey": {"KeySpec": "AES_256"},
    "GenerateDataKeyWithoutPlaintext": {"KeySpec": "AES_256"}, "Decrypt": {"CiphertextBlob": "TEXT"}}

# Operation, fault, arguments. Names in capitals are those of the fixture `names`.
ROWS = [
    *[(operation, fault, {"KeyId": key, **more})
      for operation, more in {**MANAGING, **TELLING}.items()
      for key, fault in [("nobody", "NotFoundException"), (FOREIGN, "InvalidArnException")]],
    *[(operation, "KMSInvalidStateException", {"KeyId": "PENDING", **more}) for operation, more in MANAGING.items()],
    ("CancelKeyDeletion", "KMSInvalidStateException", {"KeyId": "KEY"}),
    *[(operation, "DisabledException", {"KeyId": "DISABLED"}) for operation in [
        "EnableKeyRotation", "DisableKeyRotation", "RotateKeyOnDemand"]],
    *[(operation, "InvalidMarkerException", {"Marker": "%", **more}) for operation, more in {
        "ListKeys": {}, "ListAliases": {}, "ListKeyRotations": {"KeyId": "KEY"}, "ListResourceTags": {"KeyId": "KEY"}}.items()],
    ("ListKeyRotations", "UnsupportedOperationException", {"KeyId": "KEY", "IncludeKeyMaterial": "ALL_KEY_MATERIAL"}),

    ("CreateKey", "MalformedPolicyDocumentException", {"Policy": "{}"}),
    ("PutKeyPolicy", "MalformedPolicyDocumentException", {"KeyId": "KEY", "Policy": "none"}),
    ("CreateKey", "UnsupportedOperationException", {"KeySpec": "RSA_2048"}),
    ("CreateKey", "CustomKeyStoreNotFoundException", {"CustomKeyStoreId": "x"}),
    *[(operation, "TagException", {**more, "Tags": [{"TagKey": "a", "TagValue": "b"}] * 2}) for operation, more in {
        "CreateKey": {}, "TagResource": {"KeyId": "KEY"}}.items()],

    ("CreateAlias", "AlreadyExistsException", {"AliasName": "ALIAS", "TargetKeyId": "KEY"}),
    ("CreateAlias", "InvalidAliasNameException", {"AliasName": "alias/aws/x", "TargetKeyId": "KEY"}),
    ("CreateAlias", "NotFoundException", {"AliasName": "alias/x", "TargetKeyId": "nobody"}),
    ("CreateAlias", "KMSInvalidStateException", {"AliasName": "alias/x", "TargetKeyId": "PENDING"}),
    ("UpdateAlias", "NotFoundException", {"AliasName": "alias/x", "TargetKeyId": "KEY"}),
    ("UpdateAlias", "KMSInvalidStateException", {"AliasName": "ALIAS", "TargetKeyId": "PENDING"}),
    ("DeleteAlias", "NotFoundException", {"AliasName": "alias/x"}),

    *[(operation, fault, {**more, "KeyId": "KEY", **changes})
      for operation, more in USING.items()
      for fault, changes in {
          "NotFoundException": {"KeyId": "nobody"}, "InvalidGrantTokenException": {"GrantTokens": ["x"]},
          "DryRunOperationException": {"DryRun": True}}.items()],
    *[(operation, fault, {**more, "KeyId": key})
      for operation, more in USING.items() if operation != "Decrypt"
      for key, fault in [("DISABLED", "DisabledException"), ("PENDING", "KMSInvalidStateException")]],
    ("Decrypt", "DisabledException", {"CiphertextBlob": "DISABLED-TEXT"}),
    ("Decrypt", "KMSInvalidStateException", {"CiphertextBlob": "PENDING-TEXT"}),
    ("Decrypt", "InvalidCiphertextException", {"CiphertextBlob": b"x"}),
    ("Decrypt", "IncorrectKeyException", {"CiphertextBlob": "TEXT", "KeyId": "DISABLED"}),
    *[(operation, "InvalidKeyUsageException", {
        **USING[operation], "KeyId": "KEY", "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}) for operation in ["Encrypt", "Decrypt"]],
]

# Reached in Tests/KeyringTests/MasterKeysTests.swift.
QUOTAS = {"LimitExceededException"}

# Faults of features that a region lacks, for any operation.
NOT_HERE = {
    "a service of AWS's behind it": {"DependencyTimeoutException", "KMSInternalException", "KeyUnavailableException"},
    "key stores": {
        "CustomKeyStoreInvalidStateException", "CloudHsmClusterInvalidConfigurationException",
        "XksKeyInvalidConfigurationException", "XksKeyAlreadyInUseException", "XksKeyNotFoundException"},
}

# Faults that cannot occur for a particular operation.
NEVER = {
    (operation, "KMSInvalidStateException"): "this is done, or told, in every state of a key" for operation in [
        "GetKeyRotationStatus", "ListKeyRotations", "GetKeyPolicy", "PutKeyPolicy", "ListKeyPolicies", "DeleteAlias"]
} | {
    (operation, "UnsupportedOperationException"): "each key has a policy and can be rotated" for operation in [
        "EnableKeyRotation", "DisableKeyRotation", "GetKeyRotationStatus", "RotateKeyOnDemand", "PutKeyPolicy"]
} | {
    (operation, "InvalidKeyUsageException"): "each key is good for it" for operation in [
        "GenerateDataKey", "GenerateDataKeyWithoutPlaintext"]
} | {
    ("CreateKey", "InvalidArnException"): "whom a policy names need not exist",
    ("RotateKeyOnDemand", "ConflictException"): "a rotation is over at once",
    ("UntagResource", "TagException"): "what is no tag's name takes none away",
}


@pytest.fixture(scope="module")
def names(api):
    """Three keys (one disabled, one pending deletion), a ciphertext from each, and an alias."""
    kms = api.client("kms")
    names = {name: kms.create_key()["KeyMetadata"]["KeyId"] for name in ("KEY", "DISABLED", "PENDING")}
    for name, text in [("KEY", "TEXT"), ("DISABLED", "DISABLED-TEXT"), ("PENDING", "PENDING-TEXT")]:
        names[text] = kms.encrypt(KeyId=names[name], Plaintext=b"x")["CiphertextBlob"]
    names["ALIAS"] = f"alias/{api.name('key')}"
    kms.create_alias(AliasName=names["ALIAS"], TargetKeyId=names["KEY"])
    kms.disable_key(KeyId=names["DISABLED"])
    kms.schedule_key_deletion(KeyId=names["PENDING"])
    yield names
    for name in ("KEY", "DISABLED"):
        kms.schedule_key_deletion(KeyId=names[name])


@pytest.mark.parametrize("operation, fault, arguments", ROWS, ids=[f"{row[0]}-{row[1]}" for row in ROWS])
def test_refused(api, names, operation, fault, arguments):
    with pytest.raises(ClientError) as error:
        method(api.client("kms"), operation)(**{
            key: names.get(value, value) if isinstance(value, str) else value for key, value in arguments.items()})
    said = error.value.response
    assert (said["Error"]["Code"], said["ResponseMetadata"]["HTTPStatusCode"]) == (fault, 400), said
    assert said["Error"]["Message"]


def test_every_error_is_classified(api):
    tested = {(operation, fault) for operation, fault, _ in ROWS}
    absent = set().union(*NOT_HERE.values())
    model = api.client("kms").meta.service_model
    open_ones = [
        (name, shape.name) for name in {operation for operation, _ in tested}
        for shape in model.operation_model(name).error_shapes
        if (name, shape.name) not in tested | set(NEVER) and shape.name not in absent | QUOTAS]
    assert open_ones == []
    assert not tested & set(NEVER)
