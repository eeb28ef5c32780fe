/* sigv2.h: AWS signature version 2 as S3 has it: in the query (what boto3, s3cmd and older SDKs
 * still presign with) and in the Authorization header. Pure.
 *
 * Version 2 is weaker than 4: its string holds neither the body nor the ordinary query parameters.
 * Both forms stand behind switches of the configuration.
 * Source: Amazon S3 developer guide, "Signing and Authenticating REST Requests". */
#ifndef KOFN_SERVER_ACCESS_SIGV2_H
#define KOFN_SERVER_ACCESS_SIGV2_H

#include "server/access/sigv4.h"

#define SIGV2_TEXT_BYTES_MAX 512u
#define SIGV2_BUCKET_PATH_BYTES_MAX 256u /* "/bucket/", with escapes */

/* Returns `name` as a static string if that query parameter selects a sub-resource, else NULL. The
 * signature covers every sub-resource, even those that S3 added after version 2: a URL signed for
 * a bucket must not be valid for its `?publicAccessBlock`. */
typedef const char *(*sigv2_sub_resource_fn)(struct slice name);

struct sigv2 {
  sigv2_sub_resource_fn sub_resource;
  bool presigned;
  struct slice access_key; /* borrows from the request or from `text` */
  uint8_t signature[SHA1_LEN];
  struct slice date; /* the line of the string to sign: Date, or Expires as sent */
  uint64_t wall_ms;  /* of the date, or when it expires */
  const char *words;
  uint8_t text[SIGV2_TEXT_BYTES_MAX];
};

/* `credentials` is the Authorization header behind "AWS ". SIGV4_MALFORMED, SIGV4_NO_DATE. */
_must_check_ enum sigv4_fault sigv2_parse_header(const struct sigv4_request *r,
                                                 struct slice credentials,
                                                 sigv2_sub_resource_fn sub_resource,
                                                 struct sigv2 *ret);
/* Parses a query that has AWSAccessKeyId or Signature. */
_must_check_ enum sigv4_fault sigv2_parse_query(const struct sigv4_request *r,
                                                sigv2_sub_resource_fn sub_resource,
                                                struct sigv2 *ret);
_must_check_ enum sigv4_fault sigv2_time(struct sigv2 *a, uint64_t now_wall_ms);
/* Checks the signature. `bucket` is the one in the Host header, with data == NULL in path style. */
bool sigv2_verify(const struct sigv4_request *r, const struct sigv2 *a, struct slice bucket,
                  struct slice secret);
/* Writes the string to sign. Returns false if the query cannot be decoded or memory runs out. */
bool sigv2_string_to_sign(const struct sigv4_request *r, const struct sigv2 *a, struct slice bucket,
                          struct byte_writer *w);

#endif
