/* policy_keys.h: the one table of the condition keys that a policy may use.
 *
 * The parser accepts exactly these names. identity/values.c and s3/authorize/values.c give each key
 * its value by calling from_SOURCE with the row's argument, so a row without such a function does
 * not compile.
 *
 * Names are in lower case. A name that ends in '/' is followed by the key of a tag, and "jwt:" by
 * the name of a claim. That key and aws:groups are MinIO's. The keys of
 * features that kofn lacks (access points, grants, jobs, ABAC, VPCs) are missing on purpose: a Deny
 * that can never apply is worse than a refused policy.
 *
 * Source: AWS service authorization reference, "Condition keys for Amazon S3". */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_KEYS_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_KEYS_H

#include "server/identity/policy/policy_actions.h"

#define POLICY_KEY_EXISTING_TAG "s3:existingobjecttag/"
#define POLICY_KEY_GROUPS "aws:groups"
#define POLICY_KEY_DISABLED_GROUPS "-aws:groups" /* No policy can name it; see policy_judge. */
#define POLICY_KEY_CLAIM "jwt:"
#define POLICY_KEY_ID_HEADER "x-amz-server-side-encryption-aws-kms-key-id"
/* The claims that policies can use as "jwt:CLAIM" are those that MinIO offers. A session token
 * carries no others, and has the first three in places of their own. */
#define POLICY_CLAIMS_OF_SOURCE "iss", "sub", "groups"
#define POLICY_CLAIMS_COPIED                                                                     \
  "address", "aud", "birthdate", "client_id", "email", "family_name", "gender", "given_name",    \
      "jti", "middle_name", "name", "nickname", "phone_number", "picture", "preferred_username", \
      "profile", "scope", "upn", "website"

#define POLICY_HEADER_KEY(X, name, traits) X("s3:" name, header, name, traits)
#define POLICY_WITH_ACL (POLICY_NEW_OBJECT | POLICY_NEW_BUCKET | POLICY_SETS_ACL)

/* Where MinIO gives a key another value than AWS does, that value stands under the key with one of
 * these characters before it (minio_keys.c). The top bits of a set of keys ask for such values. */
#define POLICY_MINIO_VIEW "="
#define POLICY_VERIFIED_VIEW "!"
#define POLICY_KEYS_MAX 60
#define POLICY_SET_AWS ((UINT64_C(1) << POLICY_KEYS_MAX) - 1)
#define POLICY_SET_MINIO_USER (UINT64_C(1) << 60)
#define POLICY_SET_MINIO_ORIGIN (UINT64_C(1) << 61)
#define POLICY_SET_MINIO_REQUEST (UINT64_C(1) << 62)
#define POLICY_SET_MINIO_TAGS (UINT64_C(1) << 63)

/* X(name, SOURCE, argument, the traits of which an action needs one to have the key) */
#define POLICY_KEYS(X) POLICY_CALLER_KEYS(X) POLICY_S3_KEYS(X)

#define POLICY_CALLER_KEYS(X)                                          \
  X("aws:currenttime", clock, nullptr, POLICY_ANY)                     \
  X("aws:epochtime", clock, nullptr, POLICY_ANY)                       \
  X(POLICY_KEY_GROUPS, groups, nullptr, POLICY_ANY)                    \
  X("aws:principalaccount", user_id, nullptr, POLICY_ANY)              \
  X("aws:principalisawsservice", signed_constant, "false", POLICY_ANY) \
  X("aws:principaltype", principal_type, nullptr, POLICY_ANY)          \
  X("aws:referer", http_header, "referer", POLICY_ANY)                 \
  X("aws:securetransport", transport, nullptr, POLICY_ANY)             \
  X("aws:sourceip", address, nullptr, POLICY_ANY)                      \
  X("aws:useragent", http_header, "user-agent", POLICY_ANY)            \
  X("aws:userid", user_id, nullptr, POLICY_ANY)                        \
  X("aws:username", user_name, nullptr, POLICY_ANY)                    \
  X(POLICY_KEY_CLAIM, claims, nullptr, POLICY_ANY)                     \
  X("s3:tlsversion", tls_version, nullptr, POLICY_ANY)

#define POLICY_S3_KEYS(X)                                                                         \
  X("aws:requesttag/", new_bucket, nullptr, POLICY_NEW_BUCKET)                                    \
  X("aws:resourceaccount", bucket_owner, nullptr, POLICY_ANY)                                     \
  X("aws:tagkeys", new_bucket, nullptr, POLICY_NEW_BUCKET)                                        \
  X("s3:authtype", auth_type, nullptr, POLICY_ANY)                                                \
  X("s3:delimiter", param, "delimiter", POLICY_LISTS)                                             \
  X(POLICY_KEY_EXISTING_TAG, existing_tags, nullptr, POLICY_ON_OBJECT)                            \
  X("s3:if-match", if_match, nullptr, POLICY_NEW_OBJECT | POLICY_READS | POLICY_DELETES)          \
  X("s3:if-none-match", if_none_match, nullptr, POLICY_NEW_OBJECT | POLICY_READS)                 \
  X("s3:locationconstraint", new_bucket, "LocationConstraint", POLICY_NEW_BUCKET)                 \
  X("s3:max-keys", param, "max-keys", POLICY_LISTS)                                               \
  X("s3:object-lock-legal-hold", legal_hold, nullptr, POLICY_NEW_OBJECT | POLICY_SETS_LOCK)       \
  X("s3:object-lock-mode", lock_mode, nullptr, POLICY_NEW_OBJECT | POLICY_SETS_LOCK)              \
  X("s3:object-lock-remaining-retention-days", lock_days, nullptr,                                \
    POLICY_NEW_OBJECT | POLICY_SETS_LOCK)                                                         \
  X("s3:object-lock-retain-until-date", lock_date, nullptr, POLICY_NEW_OBJECT | POLICY_SETS_LOCK) \
  X("s3:objectcreationoperation", creation, nullptr, POLICY_NEW_OBJECT)                           \
  X("s3:prefix", param, "prefix", POLICY_LISTS)                                                   \
  X("s3:requestobjecttag/", request_tags, nullptr, POLICY_NEW_OBJECT | POLICY_SETS_TAGS)          \
  X("s3:requestobjecttagkeys", request_tags, nullptr, POLICY_NEW_OBJECT | POLICY_SETS_TAGS)       \
  X("s3:resourceaccount", bucket_owner, nullptr, POLICY_ANY)                                      \
  X("s3:signatureage", signature_age, nullptr, POLICY_ANY)                                        \
  X("s3:signatureversion", signature_version, nullptr, POLICY_ANY)                                \
  X("s3:versionid", version, nullptr, POLICY_VERSION)                                             \
  POLICY_HEADER_KEY(X, "x-amz-acl", POLICY_WITH_ACL)                                              \
  POLICY_HEADER_KEY(X, "x-amz-bucket-namespace", POLICY_NEW_BUCKET)                               \
  POLICY_HEADER_KEY(X, "x-amz-content-sha256", POLICY_ANY)                                        \
  POLICY_HEADER_KEY(X, "x-amz-copy-source", POLICY_NEW_OBJECT | POLICY_READS)                     \
  POLICY_HEADER_KEY(X, "x-amz-grant-full-control", POLICY_WITH_ACL)                               \
  POLICY_HEADER_KEY(X, "x-amz-grant-read", POLICY_WITH_ACL)                                       \
  POLICY_HEADER_KEY(X, "x-amz-grant-read-acp", POLICY_WITH_ACL)                                   \
  POLICY_HEADER_KEY(X, "x-amz-grant-write", POLICY_WITH_ACL)                                      \
  POLICY_HEADER_KEY(X, "x-amz-grant-write-acp", POLICY_WITH_ACL)                                  \
  POLICY_HEADER_KEY(X, "x-amz-metadata-directive", POLICY_NEW_OBJECT)                             \
  POLICY_HEADER_KEY(X, "x-amz-object-ownership", POLICY_NEW_BUCKET)                               \
  POLICY_HEADER_KEY(X, "x-amz-server-side-encryption", POLICY_NEW_OBJECT)                         \
  X("s3:x-amz-server-side-encryption-aws-kms-key-id", key_id, POLICY_KEY_ID_HEADER,               \
    POLICY_NEW_OBJECT)                                                                            \
  POLICY_HEADER_KEY(X, "x-amz-server-side-encryption-customer-algorithm",                         \
                    POLICY_NEW_OBJECT | POLICY_READS)                                             \
  POLICY_HEADER_KEY(X, "x-amz-storage-class", POLICY_NEW_OBJECT)                                  \
  POLICY_HEADER_KEY(X, "x-amz-website-redirect-location", POLICY_NEW_OBJECT)

#endif
