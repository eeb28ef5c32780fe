/* jwt.c: see jwt.h. cjose does the cryptography, and gets only what has passed the checks here. */
#include "server/identity/openid/jwt.h"

#include <cjose/cjose.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "config/util/base64.h"
#include "server/http/token.h"
#include "server/json/member.h"

#define JWKS_TRIES_MAX 8 /* keys for one token, which a stranger may send */

static const struct jwt_algorithm {
  const char *name;
  const char *curve;    /* NULL: RSA */
  size_t signature_len; /* of ECDSA */
} algorithms[] = {
    {"RS256"},
    {"RS384"},
    {"RS512"},
    {"PS256"},
    {"PS384"},
    {"PS512"},
    {"ES256", "P-256", 64},
    {"ES384", "P-384", 96},
    {"ES512", "P-521", 132},
};

struct jwks {
  unsigned extra_refs;
  json_t *document;
  unsigned count;
  struct jwks_key {
    const char *id, *algorithm, *curve; /* They borrow from `document`, and may be NULL. */
    cjose_jwk_t *jwk;
  } keys[JWKS_KEYS_MAX];
};

static bool same(const char *a, const char *b) {
  return a && b ? strcmp(a, b) == 0 : a == b;
}

/* Returns how many bytes the text stands for, or 0 if it is not base64url. */
static size_t decoded_len(struct slice text) {
  _cleanup_(byte_writer_free) struct byte_writer bytes = {.max = text.len};
  return base64url_decode(text, &bytes) ? bytes.len : 0;
}

/* ---- tokens ---- */

/* Takes a part and its dot off the front of `left`. */
static json_t *jwt_part(struct slice *left) {
  if (!left->len || !memchr(left->data, '.', left->len)) return nullptr;
  const struct slice part = http_cut(left, '.');
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = part.len};
  if (!base64url_decode(part, &text) || text.len == 0) return nullptr;
  return json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
}

const char *jwt_parse(struct slice text, struct jwt *jwt) {
  *jwt = (struct jwt){.text = text};
  if (text.len > JWT_BYTES_MAX) return "The token is longer than 20000 bytes.";
  jwt->header = jwt_part(&text);
  jwt->claims = jwt_part(&text);
  if (!json_is_object(jwt->header) || !json_is_object(jwt->claims))
    return "The token is not a signed JSON Web Token.";
  for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
    if (same(algorithms[i].name, text_or_null(jwt->header, "alg"))) jwt->algorithm = &algorithms[i];
  if (!jwt->algorithm) return "The token must be signed with RSA or ECDSA (RS, PS or ES).";
  jwt->signature_len = decoded_len(text);
  if (jwt->signature_len == 0) return "The token has no signature.";
  if (json_object_get(jwt->header, "crit")) return "The token demands an extension (crit).";
  const json_t *not_before = json_object_get(jwt->claims, "nbf");
  if (!json_is_number(json_object_get(jwt->claims, "exp")) ||
      (not_before && !json_is_number(not_before)))
    return "The token has no valid expiry or start time (exp, nbf).";
  const char *subject = jwt_text(jwt, "sub");
  if (!jwt_text(jwt, "iss") || !subject || !subject[0])
    return "The token lacks its issuer or subject (iss, sub).";
  return nullptr;
}

void jwt_free(struct jwt *jwt) {
  json_decref(TAKE(jwt->header));
  json_decref(TAKE(jwt->claims));
}

const char *jwt_text(const struct jwt *jwt, const char *claim) {
  return text_or_null(jwt->claims, claim);
}

bool jwt_has_audience(const struct jwt *jwt, struct slice audience) {
  const json_t *all = json_object_get(jwt->claims, "aud");
  for (size_t i = 0; i < (json_is_array(all) ? json_array_size(all) : 1); i++) {
    const char *one = json_string_value(json_is_array(all) ? json_array_get(all, i) : all);
    if (one && slice_eq(slice_str(one), audience)) return true;
  }
  return false;
}

enum jwt_time jwt_time(const struct jwt *jwt, uint64_t now_wall_ms) {
  const double now_s = (double)now_wall_ms / 1000;
  if (json_number_value(json_object_get(jwt->claims, "exp")) <= now_s) return JWT_EXPIRED;
  return json_number_value(json_object_get(jwt->claims, "nbf")) > now_s + JWT_EARLY_S ? JWT_NOT_YET
                                                                                      : JWT_NOW;
}

/* ---- keys ---- */

/* Returns the size of a number of a key in bytes, or 0. Some providers pad these with "=". */
static size_t key_number_len(const json_t *key, const char *name) {
  const char *text = text_or_null(key, name);
  struct slice digits = slice_str(text ? text : "");
  while (digits.len > 0 && digits.data[digits.len - 1] == '=') digits.len--;
  return decoded_len(digits);
}

/* Returns the public members of a key that kofn can use, or NULL. */
static json_t *key_public(const json_t *key) {
  const char *type = text_or_null(key, "kty"), *curve = text_or_null(key, "crv"),
             *use = text_or_null(key, "use");
  if (use && !same(use, "sig")) return nullptr;
  if (same(type, "RSA") && !curve) {
    const size_t bits = 8 * key_number_len(key, "n"), e_len = key_number_len(key, "e");
    if (bits < JWKS_RSA_BITS_MIN || bits > JWKS_RSA_BITS_MAX + 8 || e_len == 0 || e_len > 8)
      return nullptr;
    return json_pack("{s:s, s:s, s:s}", "kty", type, "n", text_or_null(key, "n"), "e",
                     text_or_null(key, "e"));
  }
  for (size_t i = 0; same(type, "EC") && curve && i < ARRAY_LEN(algorithms); i++) {
    const size_t len = algorithms[i].signature_len / 2;
    if (same(curve, algorithms[i].curve) && key_number_len(key, "x") == len &&
        key_number_len(key, "y") == len)
      return json_pack("{s:s, s:s, s:s, s:s}", "kty", type, "crv", curve, "x",
                       text_or_null(key, "x"), "y", text_or_null(key, "y"));
  }
  return nullptr;
}

static cjose_jwk_t *key_import(const json_t *key) {
  json_auto_t *members = key_public(key);
  cjose_jwk_t *jwk = members ? cjose_jwk_import_json(members, nullptr) : nullptr;
  ERR_clear_error(); /* The TLS of this thread would take the errors for its own. */
  return jwk;
}

const char *jwks_parse(struct slice text, struct jwks **ret_keys) {
  struct jwks *set = calloc(1, sizeof *set);
  if (!set) return "out of memory";
  set->document = json_loadb((const char *)text.data, text.len, 0, nullptr);
  const json_t *list = json_object_get(set->document, "keys");
  const char *fault = !json_is_array(list)                    ? "its answer is not a key set"
                      : json_array_size(list) > JWKS_KEYS_MAX ? "it has more than 100 keys"
                                                              : nullptr;
  for (size_t i = 0; !fault && i < json_array_size(list); i++) {
    const json_t *key = json_array_get(list, i);
    cjose_jwk_t *jwk = key_import(key);
    if (jwk)
      set->keys[set->count++] = (struct jwks_key){
          text_or_null(key, "kid"), text_or_null(key, "alg"), text_or_null(key, "crv"), jwk};
  }
  if (fault)
    jwks_free(set);
  else
    *ret_keys = set;
  return fault;
}

struct jwks *jwks_ref(struct jwks *keys) {
  if (keys) keys->extra_refs++;
  return keys;
}

void jwks_free(struct jwks *keys) {
  if (!keys || keys->extra_refs-- > 0) return;
  for (unsigned i = 0; i < keys->count; i++) cjose_jwk_release(keys->keys[i].jwk);
  json_decref(keys->document);
  free(keys);
}

static bool key_has_signed(const struct jwks_key *key, const struct jwt *jwt) {
  const struct jwt_algorithm *a = jwt->algorithm;
  const size_t len =
      a->curve ? a->signature_len : DIV_UP(cjose_jwk_get_keysize(key->jwk, nullptr), 8);
  if (!same(key->curve, a->curve) || (key->algorithm && !same(key->algorithm, a->name)) ||
      jwt->signature_len != len)
    return false;
  cjose_jws_t *jws = cjose_jws_import((const char *)jwt->text.data, jwt->text.len, nullptr);
  const bool good = jws && cjose_jws_verify(jws, key->jwk, nullptr);
  cjose_jws_release(jws);
  ERR_clear_error();
  return good;
}

enum jwks_verdict jwks_verify(const struct jwks *keys, const struct jwt *jwt) {
  const char *id = text_or_null(jwt->header, "kid");
  unsigned tries = 0;
  for (unsigned i = 0; keys && i < keys->count && tries < JWKS_TRIES_MAX; i++) {
    if (id && !same(id, keys->keys[i].id)) continue;
    if (key_has_signed(&keys->keys[i], jwt)) return JWKS_SIGNED;
    tries++;
  }
  return id && tries > 0 ? JWKS_FORGED : JWKS_NO_KEY;
}
