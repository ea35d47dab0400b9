// SPDX-License-Identifier: Apache-2.0
//
// Directory encryption by the file system, with version 2 policies: see Linux's Documentation/filesystems/fscrypt.rst.
#define _GNU_SOURCE
#include "cborealis.h"

#include <linux/fscrypt.h>
#include <string.h>
#include <sys/ioctl.h>

_Static_assert(sizeof(bx_key_id) == FSCRYPT_KEY_IDENTIFIER_SIZE, "bx_key_id must match fscrypt's key identifier");
_Static_assert(BX_FSCRYPT_KEY_BYTES == FSCRYPT_MAX_KEY_SIZE, "AES-256-XTS takes two keys");

int bx_fscrypt_add_key(int fd, const void *key, bx_key_id *id) {
    union {
        struct fscrypt_add_key_arg order;
        char room[sizeof(struct fscrypt_add_key_arg) + BX_FSCRYPT_KEY_BYTES];
    } added;
    memset(&added, 0, sizeof added);
    added.order.key_spec.type = FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER;
    added.order.raw_size = BX_FSCRYPT_KEY_BYTES;
    memcpy(added.order.raw, key, BX_FSCRYPT_KEY_BYTES);
    const int status = ioctl(fd, FS_IOC_ADD_ENCRYPTION_KEY, &added);
    memcpy(id, added.order.key_spec.u.identifier, sizeof *id);
    explicit_bzero(&added, sizeof added);
    return status;
}

int bx_fscrypt_remove_key(int fd, bx_key_id id) {
    struct fscrypt_remove_key_arg order = {.key_spec.type = FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER};
    memcpy(order.key_spec.u.identifier, &id, sizeof id);
    return ioctl(fd, FS_IOC_REMOVE_ENCRYPTION_KEY, &order);
}

int bx_fscrypt_encrypt(int fd, bx_key_id id) {
    struct fscrypt_policy_v2 policy = {
        .version = FSCRYPT_POLICY_V2,
        .contents_encryption_mode = FSCRYPT_MODE_AES_256_XTS,
        .filenames_encryption_mode = FSCRYPT_MODE_AES_256_CTS,
        .flags = FSCRYPT_POLICY_FLAGS_PAD_32,
    };
    memcpy(policy.master_key_identifier, &id, sizeof id);
    return ioctl(fd, FS_IOC_SET_ENCRYPTION_POLICY, &policy);
}

int bx_fscrypt_key_of(int fd, bx_key_id *id) {
    struct fscrypt_get_policy_ex_arg asked = {.policy_size = sizeof asked.policy};
    if (ioctl(fd, FS_IOC_GET_ENCRYPTION_POLICY_EX, &asked) != 0) return -1;
    memset(id, 0, sizeof *id);
    if (asked.policy.version == FSCRYPT_POLICY_V2) memcpy(id, asked.policy.v2.master_key_identifier, sizeof *id);
    return 0;
}
