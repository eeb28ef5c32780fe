/* token.h: the session token of a temporary key, which holds all that a host must know of it. Pure.
 *
 *   token      = base64url(version, [dialect], random, end, texts, pledge, HMAC of all these)
 *   access key = SIGV4_TEMPORARY_PREFIX and another HMAC of the same bytes
 *   secret key = a third HMAC of them
 *
 * Nothing is stored for a token, except when it is revoked (revoked.h). It pledges that its
 * source is still as it was: the parent key with its secret and life, or the provider's issuer.
 * A token is not encrypted, and holds no secret. */
#ifndef KOFN_SERVER_IDENTITY_STS_TOKEN_H
#define KOFN_SERVER_IDENTITY_STS_TOKEN_H

#include "codec/sum/digest.h"
#include "config/base/bytes.h"
#include "config/dialect.h"

#define TOKEN_TEXT_BYTES_MAX 32000 /* It has room for all claims of a provider's token. */
#define TOKEN_URL_BYTES_MAX 7000   /* A longer one may not fit into a presigned URL. */
#define TOKEN_ACCESS_KEY_LEN 20
#define TOKEN_SECRET_KEY_LEN 40
#define TOKEN_RANDOM_BYTES 8
#define TOKEN_PLEDGE_BYTES 8

/* A token has a parent or a provider. The order is that of the format. */
enum token_field {
  TOKEN_SESSION_NAME,
  TOKEN_POLICY, /* the session policy */
  TOKEN_PARENT, /* an access key */
  TOKEN_PROVIDER,
  TOKEN_SUBJECT,
  TOKEN_USER,
  TOKEN_POLICIES, /* config/words.h */
  TOKEN_GROUPS,
  TOKEN_CLAIMS, /* a JSON object; its "groups" are those that TOKEN_GROUPS lacks */
  TOKEN_FIELDS
};

struct token {
  uint8_t random[TOKEN_RANDOM_BYTES], pledge[TOKEN_PLEDGE_BYTES];
  uint64_t expires_ms;
  enum dialect dialect;             /* of the session policy */
  const char *fields[TOKEN_FIELDS]; /* To token_seal, NULL is the same as "". */
};

struct token_pair {
  char access_key[TOKEN_ACCESS_KEY_LEN + 1], secret_key[TOKEN_SECRET_KEY_LEN + 1];
};

/* Makes the pledge for the hash of a source. It needs the key, or a token would let its holder try
 * out the parent's secret at leisure. */
void token_pledge(const uint8_t key[SHA256_LEN], const uint8_t source[SHA256_LEN],
                  uint8_t ret_pledge[TOKEN_PLEDGE_BYTES]);
/* Returns false if the token would be too long, or memory is short. */
bool token_seal(const uint8_t key[SHA256_LEN], const struct token *token,
                char ret_text[TOKEN_TEXT_BYTES_MAX + 1], struct token_pair *ret_pair);
/* Returns whether this key sealed the text. The fields then borrow from `bytes`, a zeroed or used
 * writer that the caller frees in both cases. */
bool token_open(const uint8_t key[SHA256_LEN], struct slice text, struct byte_writer *bytes,
                struct token *ret_token, struct token_pair *ret_pair);

#endif
