/* jwt.h: reads signed JSON Web Tokens, and checks them against a provider's public keys. Pure.
 *
 * Only signatures by RSA and ECDSA count, and only those by a key of the set: a token cannot choose
 * `none` or an HMAC, nor bring its own key. Source: RFC 7515, 7517, 7519 and 8725. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_JWT_H
#define KOFN_SERVER_IDENTITY_OPENID_JWT_H

#include <jansson.h>

#include "config/base/base.h"

#define JWT_BYTES_MAX 20000 /* as at AWS */
#define JWT_EARLY_S 60      /* by which a provider's clock may be ahead */
#define JWKS_KEYS_MAX 100
#define JWKS_RSA_BITS_MIN 2048
#define JWKS_RSA_BITS_MAX 8192

/* Nothing in it is proven until jwks_verify has said so. */
struct jwt {
  struct slice text; /* borrowed */
  json_t *header, *claims;
  const struct jwt_algorithm *algorithm;
  size_t signature_len;
};

/* Returns NULL, or a static sentence that says why the text is no token that kofn takes. The caller
 * calls jwt_free in both cases. */
const char *jwt_parse(struct slice text, struct jwt *ret_jwt);
void jwt_free(struct jwt *jwt);
/* Returns a claim at the top level that is a text, or NULL. */
const char *jwt_text(const struct jwt *jwt, const char *claim);
bool jwt_has_audience(const struct jwt *jwt, struct slice audience);

enum jwt_time { JWT_NOW, JWT_EXPIRED, JWT_NOT_YET };
enum jwt_time jwt_time(const struct jwt *jwt, uint64_t now_wall_ms);

struct jwks;
/* Reads a key set, and skips the keys that are not for signatures of the kinds above. Returns
 * NULL, or static words that say what is wrong. */
const char *jwks_parse(struct slice text, struct jwks **ret_keys);
/* The keys then need one more jwks_free. NULL is allowed. */
struct jwks *jwks_ref(struct jwks *keys);
void jwks_free(struct jwks *keys); /* NULL is allowed. */

enum jwks_verdict {
  JWKS_SIGNED,
  JWKS_FORGED, /* The key that the token names did not sign it. */
  JWKS_NO_KEY  /* A newer set may have the key. */
};
/* `keys` may be NULL. */
enum jwks_verdict jwks_verify(const struct jwks *keys, const struct jwt *jwt);

#endif
