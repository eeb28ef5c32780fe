/* form_policy.h: the policy document of a POST form: what its fields may be, and until when.
 * Pure; the signature over it is sigv4.h's.
 *
 * Source: Amazon S3 API reference, "POST Policy". */
#ifndef KOFN_SERVER_S3_FORMAT_FORM_POLICY_H
#define KOFN_SERVER_S3_FORMAT_FORM_POLICY_H

#include "server/http/http.h"
#include "server/s3/format/error.h"

#define FORM_POLICY_BYTES_MAX 20480u /* decoded */
#define FORM_POLICY_CONDITIONS_MAX 200

struct form_policy_args {
  struct slice document; /* JSON, decoded */
  /* Names lower case. `key` holds the key as it will be, with the file's name put in. */
  const struct http_header *fields;
  unsigned field_count;
  struct slice bucket, key; /* of the request */
  uint64_t now_wall_ms;
  bool lenient;            /* A length may be written like 1e6. */
  bool key_may_be_cleaned; /* afterwards, as in key/keys.h */
};

struct form_policy {
  uint64_t min, max; /* bytes of the file */
  char words[200];   /* why not */
};

/* Checks a form against its policy. Returns InvalidPolicyDocument for a malformed policy, and
 * AccessDenied for a form that it does not allow. */
_must_check_ enum s3_error form_policy_check(const struct form_policy_args *args,
                                             struct form_policy *ret);

#endif
