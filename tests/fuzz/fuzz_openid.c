/* fuzz_openid.c: what a provider or a stranger sends: header, claims, signature and a document,
 * with 0xff between them. No input has a private key, so none may make a token that counts as
 * signed by a key which it has not brought itself. */
#include "config/config.h"
#include "config/util/base64.h"
#include "server/identity/openid/claims.h"
#include "server/identity/openid/discovery.h"
#include "server/identity/openid/jwt.h"
#include "tests/fuzz/fuzz.h"

/* The base point of P-256. */
#define KEYS                                                     \
  "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"ec\"," \
  "\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","       \
  "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}"

static char issuer[] = "https://sso.test/", sub[] = "sub", policy[] = "policy";
static char roles[] = "realm.io.roles", pattern[] = "a*", names[] = "one, two";
static struct config_claim_rule rule = {roles, pattern, names, names};
static const struct config_provider provider = {.issuer = issuer,
                                                .user_claim = sub,
                                                .policy_claim = policy,
                                                .groups_claim = roles,
                                                .rules = &rule,
                                                .rule_count = 1};

static void put_part(struct byte_writer *token, struct slice part) {
  char *text = malloc(BASE64URL_LEN(part.len) + 1);
  struct byte_writer back = {.max = part.len};
  base64url_encode(part, text);
  FUZZ_CHECK(base64url_decode(slice_str(text), &back) &&
             slice_eq(slice_of(back.data, back.len), part));
  put_bytes(token, slice_str(text));
  byte_writer_free(&back);
  free(text);
}

static void check_token(struct slice text, const struct jwks *brought) {
  struct jwt jwt;
  struct jwks *keys = nullptr;
  struct claims_caller caller;
  if (!jwt_parse(text, &jwt)) {
    FUZZ_CHECK(!jwks_parse(SLICE_LIT(KEYS), &keys) && jwks_verify(keys, &jwt) != JWKS_SIGNED);
    (void)jwks_verify(brought, &jwt);
    (void)jwt_time(&jwt, 1000);
    (void)jwt_has_audience(&jwt, SLICE_LIT("kofn"));
    if (!claims_map(&provider, jwt.claims, &caller)) {
      json_t *variables = claims_variables(&caller, DIALECT_MINIO, "");
      FUZZ_CHECK(json_array_size(json_object_get(variables, "groups")) >=
                 json_object_size(caller.groups));
      json_decref(variables);
      claims_caller_free(&caller);
    }
  }
  jwks_free(keys);
  jwt_free(&jwt);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct slice in = slice_of(data, size);
  struct byte_writer token = {.max = 2 * size + 16};
  struct jwks *brought = nullptr;
  struct discovery d;
  for (int i = 0; i < 3; i++) {
    if (i > 0) put_u8(&token, '.');
    put_part(&token, fuzz_until(&in, 0xff));
  }
  if (!discovery_parse(&provider, in, &d)) FUZZ_CHECK(strncasecmp(d.jwks_url, "https://", 8) == 0);
  (void)jwks_parse(in, &brought);
  check_token(slice_of(token.data, token.len), brought);
  check_token(in, nullptr);
  jwks_free(brought);
  byte_writer_free(&token);
  return 0;
}
