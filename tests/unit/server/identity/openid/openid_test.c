/* openid_test.c: verdicts on tokens, and when a provider is asked. The test stands in for fetch. */
#include "server/identity/openid/openid.h"

#include <cjose/cjose.h>
#include <criterion/criterion.h>

#include "config/config.h"
#include "server/identity/openid/code_flow.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define ISSUER "https://issuer.test"
#define HOUR_MS UINT64_C(3600000)
#define ANSWER_MS 100

static struct fake_bed bed;
static struct openid *openid;
static cjose_jwk_t *old_key, *new_key;
static const cjose_jwk_t *published; /* NULL: the provider is down */
static unsigned requests;

_waits_ int fetch(struct fetch_session *session, const struct fetch_request *request,
                  struct fetch_answer *ret_answer) {
  requests++;
  *ret_answer = (struct fetch_answer){.body.max = request->answer_bytes_max};
  if (!published) return 503;
  _cleanup_free_ char *key = cjose_jwk_to_json(published, false, nullptr);
  put_bytes(&ret_answer->body, SLICE_LIT("{\"keys\":["));
  put_bytes(&ret_answer->body, slice_str(key));
  put_bytes(&ret_answer->body, SLICE_LIT("]}"));
  return fiber_sleep(ANSWER_MS) < 0 ? -ETIMEDOUT : 200;
}

void fetch_answer_free(struct fetch_answer *answer) {
  byte_writer_free(&answer->body);
}

static void set_up(void) {
  static struct config_provider provider = {.name = (char *)"idp",
                                            .issuer = (char *)ISSUER,
                                            .jwks_url = (char *)ISSUER "/keys",
                                            .audiences = (char *)"kofn",
                                            .user_claim = (char *)"sub",
                                            .policy_claim = (char *)"policy",
                                            .groups_claim = (char *)"groups",
                                            .refresh_ms = HOUR_MS};
  static const struct config config = {.providers = &provider, .provider_count = 1};
  fake_bed_open(&bed, 1);
  openid = openid_new(&bed.env, &config);
  published = old_key = cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, nullptr);
  new_key = cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, nullptr);
}

static void tear_down(void) {
  openid_unref(&openid);
  cjose_jwk_release(old_key);
  cjose_jwk_release(new_key);
  fake_bed_close(&bed);
}

TestSuite(openid, .init = set_up, .fini = tear_down);

/* Verifies a token whose claims are good, except for `changes`. */
static _waits_ enum openid_verdict verdict(const cjose_jwk_t *key, const char *changes) {
  json_auto_t *claims = json_pack("{ss ss ss ss si}", "iss", ISSUER, "aud", "kofn", "sub", "ann",
                                  "policy", "readonly", "exp", 2000000000);
  json_object_update_new(claims, json_loads(changes, 0, nullptr));
  _cleanup_free_ char *text = json_dumps(claims, 0);
  cjose_header_t *header = cjose_header_new(nullptr);
  cjose_header_set(header, "alg", "ES256", nullptr);
  cjose_jws_t *jws = cjose_jws_sign(key, header, (const uint8_t *)text, strlen(text), nullptr);
  const char *token = nullptr;
  cr_expect(cjose_jws_export(jws, &token, nullptr));
  _cleanup_(openid_result_free) struct openid_result r =
      openid_verify(openid, &(struct openid_query){slice_str(token)});
  cjose_jws_release(jws);
  cjose_header_release(header);
  return r.verdict;
}

FIBER_TEST(openid, the_claims_are_checked_before_the_provider_is_asked) {
  cr_expect_eq(verdict(old_key, "{\"iss\":\"https://other.test\"}"), OPENID_INVALID);
  cr_expect_eq(verdict(old_key, "{\"aud\":\"other\"}"), OPENID_INVALID);
  cr_expect_eq(verdict(old_key, "{\"nbf\":1900000000}"), OPENID_INVALID);
  cr_expect_eq(verdict(old_key, "{\"exp\":1600000000}"), OPENID_EXPIRED);
  cr_expect_eq(requests, 0);
  cr_expect_eq(verdict(old_key, "{\"policy\":[]}"), OPENID_NO_RIGHTS);
  cr_expect_eq(verdict(old_key, "{}"), OPENID_PROVEN);
  cr_expect_eq(requests, 1);
}

FIBER_TEST(openid, unknown_keys_cause_one_request_a_second) {
  const uint64_t begun_ms = bed.now_ms;
  for (int i = 0; i < 4; i++) cr_expect_eq(verdict(new_key, "{}"), OPENID_INVALID);
  cr_expect(requests == 4 && bed.now_ms - begun_ms == 3000 + ANSWER_MS);
}

static _waits_ int count_proven(void *count, size_t i) {
  if (verdict(old_key, "{}") == OPENID_PROVEN) ++*(unsigned *)count;
  return 0;
}

FIBER_TEST(openid, a_bounded_number_of_callers_shares_a_request) {
  unsigned proven = 0;
  fiber_for_each(PROVIDER_WAITS_MAX + 1, PROVIDER_WAITS_MAX + 1, count_proven, &proven);
  cr_expect(requests == 1 && proven == PROVIDER_WAITS_MAX);
}

static struct provider of_loops[2 * PROVIDERS_WAITS_MAX / PROVIDER_WAITS_MAX];

static _waits_ int count_refused(void *count, size_t i) {
  if (provider_refresh(&of_loops[i % ARRAY_LEN(of_loops)]) < 0) ++*(unsigned *)count;
  return 0;
}

FIBER_TEST(openid, the_callers_of_all_loops_are_bounded_too) {
  unsigned refused = 0;
  published = nullptr;
  for (size_t i = 0; i < ARRAY_LEN(of_loops); i++)
    of_loops[i] = *openid_provider(openid, SLICE_LIT("idp"));
  fiber_for_each(PROVIDERS_WAITS_MAX + 1, PROVIDERS_WAITS_MAX + 1, count_refused, &refused);
  cr_expect_eq(refused, 1);
  cr_expect_eq(provider_refresh(of_loops), 0);
}

static _waits_ int count_waiting_sign_ins(void *count, size_t i) {
  const uint64_t begun_ms = bed.now_ms;
  json_auto_t *visit = nullptr;
  code_flow_begin(&(struct code_flow){.provider = openid_provider(openid, SLICE_LIT("idp"))},
                  &visit);
  *(unsigned *)count += bed.now_ms > begun_ms;
  return 0;
}

FIBER_TEST(openid, few_sign_ins_wait_for_a_provider) {
  unsigned waited = 0;
  fiber_for_each(PROVIDER_WAITS_MAX, PROVIDER_WAITS_MAX, count_waiting_sign_ins, &waited);
  cr_expect_eq(waited, CODE_FLOW_WAITS_MAX);
}

FIBER_TEST(openid, a_key_that_is_rotated_during_a_refresh_is_found) {
  cr_expect_eq(verdict(old_key, "{}"), OPENID_PROVEN);
  fiber_sleep(HOUR_MS + 1);
  cr_expect_eq(verdict(old_key, "{}"), OPENID_PROVEN);
  fiber_sleep(ANSWER_MS / 2);
  cr_expect_eq(requests, 2);
  published = new_key;
  cr_expect_eq(verdict(new_key, "{}"), OPENID_PROVEN);
  cr_expect_eq(verdict(old_key, "{}"), OPENID_INVALID);
}

FIBER_TEST(openid, the_keys_of_a_provider_that_is_down_serve_for_a_day) {
  cr_expect_eq(verdict(old_key, "{}"), OPENID_PROVEN);
  published = nullptr;
  fiber_sleep(25 * HOUR_MS);
  cr_expect_eq(verdict(old_key, "{}"), OPENID_PROVEN);
  fiber_sleep(2 * HOUR_MS);
  cr_expect_eq(verdict(old_key, "{}"), OPENID_UNREACHABLE);
}

FIBER_TEST(openid, a_stopping_loop_asks_no_provider) {
  fibers_stop(&bed.env);
  cr_expect(verdict(old_key, "{}") == OPENID_UNREACHABLE && requests == 0);
}
