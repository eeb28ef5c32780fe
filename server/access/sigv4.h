/* sigv4.h: AWS signature version 4 as S3 uses it: in the Authorization header, in the query of a
 * presigned URL, and over the policy of a POST form. Pure: no clock, no table of users.
 *
 *   sigv4_parse_*   what a request claims: who, when, which headers; no secret is needed
 *   sigv4_time      whether it is now
 *   sigv4_verify    whether the secret made the signature
 *
 * The canonical request is made from the request as it was received. Where the client's own
 * spelling of path or query differs from the canonical one, that spelling is tried as well: curl
 * signs the query as typed, s3fs a path and query with bare slashes. All spellings that are tried
 * decode to the same request, so nothing is signed that was not meant. Clients also differ in
 * which white space of a header they sign as one blank, and each of their rules is tried.
 *
 * Source: Amazon S3 API reference, "Authenticating Requests (AWS Signature Version 4)". */
#ifndef KOFN_SERVER_ACCESS_SIGV4_H
#define KOFN_SERVER_ACCESS_SIGV4_H

#include "codec/sum/digest.h"
#include "config/base/bytes.h"
#include "server/http/http.h"

#define SIGV4_EXPIRES_MAX_S 604800u
#define SIGV4_SKEW_MS (15u * 60 * 1000)
#define SIGV4_TEXT_BYTES_MAX 2048u /* credential, date and list of headers of a query, decoded */
#define SIGV4_SIGNED_MAX HTTP_HEADERS_MAX
#define SIGV4_PAIRS_MAX 64u /* of a query */
#define SIGV4_CANONICAL_BYTES_MAX (8u * HTTP_HEAD_BYTES_MAX)
#define SIGV4_TIMESTAMP_LEN 16 /* 20130524T000000Z */

#define SIGV4_EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define SIGV4_UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

/* Only an access key that begins so may come with a session token. */
#define SIGV4_TEMPORARY_PREFIX "KOFNSTS"

/* Why a request is refused; `words` in struct sigv4 say it to a person. */
enum sigv4_fault {
  SIGV4_OK = 0,
  SIGV4_MALFORMED,       /* the credentials cannot be understood */
  SIGV4_NO_DATE,         /* there is no usable date */
  SIGV4_SKEWED,          /* the date is not now */
  SIGV4_EXPIRED,         /* a presigned URL's time is over, or beyond what may be asked for */
  SIGV4_HEADER_UNSIGNED, /* an x-amz-* header (or host) is not signed */
  SIGV4_BAD_PAYLOAD_HASH,
  SIGV4_TOKEN, /* two session tokens, or one with a key that is not temporary */
  SIGV4_MISMATCH
};

struct sigv4_request {
  struct slice method, path, query; /* raw */
  const struct http_header *headers;
  unsigned header_count;
  bool for_sts; /* The scope must name the service sts in place of s3. */
};

struct sigv4_request sigv4_request_of(const struct http_request *req);

/* What a request claims. Slices borrow from the request or from `text`: do not copy the struct. */
struct sigv4 {
  bool presigned;
  struct slice access_key;
  struct slice date, region;   /* of the scope */
  struct slice scope;          /* date/region/s3/aws4_request */
  struct slice signed_headers; /* "host;x-amz-date" */
  uint8_t signature[SHA256_LEN];
  char timestamp[SIGV4_TIMESTAMP_LEN + 1];
  uint64_t wall_ms;
  uint64_t expires_s;   /* presigned only */
  struct slice payload; /* x-amz-content-sha256 as sent, or what stands for it; NULL: none sent */
  const char *words;
  uint8_t text[SIGV4_TEXT_BYTES_MAX];
};

/* `credentials` is the Authorization header behind the scheme. */
_must_check_ enum sigv4_fault sigv4_parse_header(const struct sigv4_request *r,
                                                 struct slice credentials, struct sigv4 *ret);
/* Parses a query that has X-Amz-Algorithm. */
_must_check_ enum sigv4_fault sigv4_parse_query(const struct sigv4_request *r, struct sigv4 *ret);
_must_check_ enum sigv4_fault sigv4_time(struct sigv4 *a, uint64_t now_wall_ms);
/* Returns whether a signature of either version must cover a header with this name. */
bool sigv4_must_sign(struct slice name);
/* `list` is the value of SignedHeaders. */
bool sigv4_is_signed(struct slice list, struct slice name);
/* After SIGV4_HEADER_UNSIGNED, lists the headers that lack a signature in the empty writer `w`. */
void sigv4_unsigned_headers(const struct sigv4_request *r, const struct sigv4 *a,
                            struct byte_writer *w);

void sigv4_signing_key(struct slice secret, struct slice date, struct slice region,
                       uint8_t ret_key[SHA256_LEN]);
void sigv4_signing_key_for_sts(struct slice secret, struct slice date, struct slice region,
                               uint8_t ret_key[SHA256_LEN]);
/* Each loop caches its derived keys, because deriving one costs four HMACs, more than the rest of a
 * check. The hash that finds a key covers the secret, so a changed secret needs no invalidation.
 * The owner zeroes the cache first. */
#define SIGV4_KEYS 64
struct sigv4_keys {
  struct {
    uint8_t of[SHA256_LEN], key[SHA256_LEN];
  } slots[SIGV4_KEYS];
};
void sigv4_keys_get(struct sigv4_keys *keys, struct slice secret, struct slice date,
                    struct slice region, uint8_t ret_key[SHA256_LEN]);
/* Checks the signature, with the same work for every wrong one. `payload` stands for the body in
 * the canonical request. */
bool sigv4_verify(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                  const uint8_t signing_key[SHA256_LEN]);
/* Writes what the server signed, for the answer to a mismatch. */
void sigv4_explain(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                   struct byte_writer *canonical, struct byte_writer *string_to_sign);

/* Parses "20130524T000000Z", or returns ERR_INVALID. */
_must_check_ int sigv4_timestamp_parse(struct slice text, uint64_t *ret_wall_ms);
void sigv4_timestamp_format(uint64_t wall_ms, char out[SIGV4_TIMESTAMP_LEN + 1]);

/* ---- POST forms ---- */

/* The fields of a form that carry its signature, as sent; data == NULL: not sent. */
struct sigv4_policy {
  struct slice policy;                                 /* base64, as sent */
  struct slice algorithm, credential, date, signature; /* version 4 */
  struct slice access_key_id, signature_v2;            /* version 2: AWSAccessKeyId, signature */
  struct slice token;                                  /* x-amz-security-token */
};
/* Finds the access key of a form's signature. Returns SIGV4_MALFORMED if fields are missing or
 * contradict each other. */
_must_check_ enum sigv4_fault sigv4_policy_key(const struct sigv4_policy *p,
                                               struct slice *ret_access_key);
/* Checks a form's signature: SIGV4_OK, SIGV4_MALFORMED or SIGV4_MISMATCH. The caller checks the
 * policy's expiration. */
_must_check_ enum sigv4_fault sigv4_policy_check(const struct sigv4_policy *p, struct slice secret);

#endif
