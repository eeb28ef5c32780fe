/* params.h: reads the parameters of an STS request from its query and its form. Pure.
 *
 * Source: AWS Security Token Service API reference, version 2011-06-15. */
#ifndef KOFN_SERVER_S3_STS_PARAMS_H
#define KOFN_SERVER_S3_STS_PARAMS_H

#include "server/identity/openid/jwt.h"
#include "server/identity/policy/policy.h"
#include "server/s3/format/error.h"

#define STS_BODY_BYTES_MAX (96u << 10)
#define STS_POLICY_BYTES_MAX 2048 /* without its white space */
#define STS_SESSION_NAME_BYTES_MAX 64
#define STS_DURATION_S_MAX 604800
#define STS_WORDS_BYTES 256

/* What is not given is "" or 0. */
struct sts_params {
  char action[64];
  char role[2049];
  char session_name[STS_SESSION_NAME_BYTES_MAX + 1];
  char policy[POLICY_BYTES_MAX + 1]; /* It is JSON, and has no white space. */
  char web_token[JWT_BYTES_MAX + 1];
  uint64_t duration_s;
};

/* Fills a zeroed struct. An error has its message in `words`. */
_must_check_ enum s3_error sts_params_parse(struct slice query, struct slice form,
                                            struct sts_params *params, char words[STS_WORDS_BYTES]);

#endif
