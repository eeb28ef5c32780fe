/* fuzz_sts.c: the parameters of STS, and the session token that is made of them. */
#include "server/identity/sts/token.h"
#include "server/s3/sts/params.h"
#include "tests/fuzz/fuzz.h"

static const uint8_t key[SHA256_LEN] = {1};

static bool opens(struct slice text, const struct token *sealed, const struct token_pair *pair) {
  struct byte_writer bytes = {0};
  struct token token;
  struct token_pair found;
  const bool opened = token_open(key, text, &bytes, &token, &found);
  for (unsigned i = 0; opened && sealed && i < TOKEN_FIELDS; i++)
    FUZZ_CHECK(strcmp(token.fields[i], sealed->fields[i] ? sealed->fields[i] : "") == 0);
  if (opened && sealed)
    FUZZ_CHECK(token.dialect == sealed->dialect && token.expires_ms == sealed->expires_ms &&
               memcmp(&found, pair, sizeof found) == 0);
  byte_writer_free(&bytes);
  return opened;
}

static void check_token(const struct sts_params *p, struct fuzz_rand *r) {
  const struct token token = {.expires_ms = fuzz_next(r),
                              .dialect = (enum dialect)fuzz_below(r, DIALECT_MINIO + 1),
                              .fields = {[TOKEN_SESSION_NAME] = p->session_name,
                                         [TOKEN_POLICY] = p->policy,
                                         [TOKEN_CLAIMS] = p->web_token}};
  char text[TOKEN_TEXT_BYTES_MAX + 1];
  struct token_pair pair;
  if (!token_seal(key, &token, text, &pair)) return;
  const size_t len = strlen(text), at = fuzz_below(r, len);
  FUZZ_CHECK(opens(slice_of(text, len), &token, &pair) &&
             !opens(slice_of(text, at), nullptr, nullptr));
  text[at] = (char)(text[at] ^ (int)(1 + fuzz_below(r, 127)));
  FUZZ_CHECK(!opens(slice_of(text, len), nullptr, nullptr));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct slice form = slice_of(data, size);
  struct fuzz_rand r = fuzz_rand_of(form, 0);
  struct sts_params *p = calloc(1, sizeof *p);
  char words[STS_WORDS_BYTES] = "";
  FUZZ_CHECK(p && !opens(form, nullptr, nullptr));
  const struct slice query = fuzz_until(&form, '\n');
  if (sts_params_parse(query, form, p, words)) {
    FUZZ_CHECK(words[0]);
  } else {
    FUZZ_CHECK(strlen(p->policy) <= STS_POLICY_BYTES_MAX && p->duration_s <= STS_DURATION_S_MAX);
    check_token(p, &r);
  }
  free(p);
  return 0;
}
