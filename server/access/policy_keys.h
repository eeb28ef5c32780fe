/* policy_keys.h: the one table of the condition keys that a policy may use.
 *
 * The parser accepts exactly these names. s3/authorize/values.c gives each key its value by calling
 * from_SOURCE with the row's argument, so a row without such a function does not compile.
 *
 * Names are in lower case. A name that ends in '/' is followed by the key of a tag. The keys of
 * features that kofn lacks (access points, grants, jobs, ABAC, VPCs) are missing on purpose: a Deny
 * that can never apply is worse than a refused policy.
 *
 * Source: AWS service authorization reference, "Condition keys for Amazon S3". */
#ifndef KOFN_SERVER_ACCESS_POLICY_KEYS_H
#define KOFN_SERVER_ACCESS_POLICY_KEYS_H

#define POLICY_KEY_EXISTING_TAG "s3:existingobjecttag/"
#define POLICY_HEADER_KEY(X, name) X("s3:" name, header, name)

/* X(name, SOURCE, argument) */
#define POLICY_KEYS(X)                                                    \
  X("aws:currenttime", clock, NULL)                                       \
  X("aws:epochtime", clock, NULL)                                         \
  X("aws:principalaccount", user_id, NULL)                                \
  X("aws:principalisawsservice", signed_constant, "false")                \
  X("aws:principaltype", principal_type, NULL)                            \
  X("aws:referer", http_header, "referer")                                \
  X("aws:requesttag/", new_bucket, NULL)                                  \
  X("aws:resourceaccount", bucket_owner, NULL)                            \
  X("aws:securetransport", transport, NULL)                               \
  X("aws:sourceip", address, NULL)                                        \
  X("aws:tagkeys", new_bucket, NULL)                                      \
  X("aws:useragent", http_header, "user-agent")                           \
  X("aws:userid", user_id, NULL)                                          \
  X("aws:username", user_name, NULL)                                      \
  X("s3:authtype", auth_type, NULL)                                       \
  X("s3:delimiter", param, "delimiter")                                   \
  X(POLICY_KEY_EXISTING_TAG, existing_tags, NULL)                         \
  X("s3:if-match", if_match, NULL)                                        \
  X("s3:if-none-match", if_none_match, NULL)                              \
  X("s3:locationconstraint", new_bucket, "LocationConstraint")            \
  X("s3:max-keys", param, "max-keys")                                     \
  X("s3:object-lock-legal-hold", legal_hold, NULL)                        \
  X("s3:object-lock-mode", lock_mode, NULL)                               \
  X("s3:object-lock-remaining-retention-days", lock_days, NULL)           \
  X("s3:object-lock-retain-until-date", lock_date, NULL)                  \
  X("s3:objectcreationoperation", creation, NULL)                         \
  X("s3:prefix", param, "prefix")                                         \
  X("s3:requestobjecttag/", request_tags, NULL)                           \
  X("s3:requestobjecttagkeys", request_tags, NULL)                        \
  X("s3:resourceaccount", bucket_owner, NULL)                             \
  X("s3:signatureage", signature_age, NULL)                               \
  X("s3:signatureversion", signature_version, NULL)                       \
  X("s3:tlsversion", tls_version, NULL)                                   \
  X("s3:versionid", version, NULL)                                        \
  POLICY_HEADER_KEY(X, "x-amz-acl")                                       \
  POLICY_HEADER_KEY(X, "x-amz-bucket-namespace")                          \
  POLICY_HEADER_KEY(X, "x-amz-content-sha256")                            \
  POLICY_HEADER_KEY(X, "x-amz-copy-source")                               \
  POLICY_HEADER_KEY(X, "x-amz-grant-full-control")                        \
  POLICY_HEADER_KEY(X, "x-amz-grant-read")                                \
  POLICY_HEADER_KEY(X, "x-amz-grant-read-acp")                            \
  POLICY_HEADER_KEY(X, "x-amz-grant-write")                               \
  POLICY_HEADER_KEY(X, "x-amz-grant-write-acp")                           \
  POLICY_HEADER_KEY(X, "x-amz-metadata-directive")                        \
  POLICY_HEADER_KEY(X, "x-amz-object-ownership")                          \
  POLICY_HEADER_KEY(X, "x-amz-server-side-encryption")                    \
  POLICY_HEADER_KEY(X, "x-amz-server-side-encryption-aws-kms-key-id")     \
  POLICY_HEADER_KEY(X, "x-amz-server-side-encryption-customer-algorithm") \
  POLICY_HEADER_KEY(X, "x-amz-storage-class")                             \
  POLICY_HEADER_KEY(X, "x-amz-website-redirect-location")

#endif
