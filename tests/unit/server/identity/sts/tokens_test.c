/* tokens_test.c: temporary keys of a provider's caller, issued and found by two gateways. */
#include "server/identity/sts/tokens.h"

#include <criterion/criterion.h>

#include "server/identity/users_record.h"
#include "tests/unit/storage/object/fake_peer.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define LIFE_MS 60000

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct config_provider provider = {(char *)"idp", (char *)"https://issuer.test"};
static struct config config = {.providers = &provider, .provider_count = 1};
static struct users *users;
static struct tokens *gateways[2];
static struct openid_result proven = {OPENID_PROVEN, .provider = &provider, .caller = {"1", "ann"}};
static struct tokens_grant grant = {.proven = &proven, .life_ms = LIFE_MS};
static struct tokens_issued issued;

static void set_up(void) {
  fake_bed_open(&bed, 1);
  cluster = fake_cluster_open(&bed, 3, 1, 2, 1, "reed_sol_van", 4096);
  cr_assert_eq(users_new(&cluster->objects, &config, &users), 0);
  for (size_t i = 0; i < 2; i++) gateways[i] = tokens_new(&cluster->objects, &config, users);
  proven.caller.policies = json_pack("{sn}", "readonly");
  proven.caller.groups = json_object();
  proven.caller.claims = json_object();
}

static void tear_down(void) {
  openid_result_free(&proven);
  for (size_t i = 0; i < 2; i++) tokens_free(gateways[i]);
  users_free(users);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(sts, .init = set_up, .fini = tear_down);

static _waits_ int issue(void) {
  return tokens_issue(gateways[0], &grant, &issued);
}

static _waits_ int find(void) {
  struct s3_identity *key = nullptr;
  const int err = await_tokens_find(gateways[1], issued.pair.access_key, issued.text, false, &key);
  if (err < 0) return err;
  cr_expect_str_eq(key->secret_key, issued.pair.secret_key);
  cr_expect_str_eq(key->principal->name, "idp:ann");
  cr_expect(key->is_temporary && !key->session == !grant.policy);
  s3_identity_unref(key);
  return 0;
}

FIBER_TEST(sts, another_gateway_accepts_a_key_until_its_expiry) {
  cr_expect(issue() == 0 && find() == 0);
  fiber_sleep(LIFE_MS);
  cr_expect_eq(find(), TOKENS_EXPIRED);
}

FIBER_TEST(sts, a_changed_token_or_access_key_is_invalid_even_with_a_warm_cache) {
  cr_expect(issue() == 0 && find() == 0);
  issued.text[20] ^= 1;
  cr_expect_eq(find(), ERR_INVALID);
  issued.text[20] ^= 1;
  issued.pair.access_key[10] ^= 1;
  cr_expect_eq(find(), ERR_INVALID);
}

FIBER_TEST(sts, another_issuer_revokes_the_keys) {
  cr_expect_eq(issue(), 0);
  provider.issuer = (char *)"https://other.test";
  cr_expect_eq(find(), ERR_NOT_FOUND);
}

FIBER_TEST(sts, a_session_policy_is_checked_and_kept) {
  grant.policy = "{\"Statement\":7}";
  cr_expect(issue() == ERR_INVALID && issued.why);
  grant.policy = "{\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"s3:*\",\"Resource\":\"*\"}]}";
  cr_expect(issue() == 0 && find() == 0);
}

FIBER_TEST(sts, a_long_list_is_reduced_to_the_policies_that_exist) {
  for (int i = 0; i < 2 * USERS_LINKS_MAX; i++) {
    char name[16];
    snprintf(name, sizeof name, "p%d", i);
    json_object_set_new(proven.caller.policies, name, json_null());
  }
  cr_expect(issue() == 0 && find() == 0);
  json_object_del(proven.caller.policies, "readonly");
  cr_expect_eq(issue(), ERR_REFUSED);
}

static unsigned found, fibers_then;

static void count_found(struct users_wait *w, int err, struct s3_identity *key) {
  found += err == 0;
  fibers_then = bed.env.fibers.count;
  s3_identity_unref(key);
}

FIBER_TEST(sts, waiting_lookups_share_a_fiber_and_a_cached_one_has_none) {
  struct users_wait wait = {count_found};
  cr_expect_eq(issue(), 0);
  const struct slice key = slice_str(issued.pair.access_key), text = slice_str(issued.text);
  for (int i = 0; i < 10; i++) tokens_find(gateways[1], key, text, &wait);
  cr_expect(found == 0 && bed.env.fibers.count == 2);
  while (bed.env.fibers.count > 1) fiber_sleep(1);
  tokens_find(gateways[1], key, text, &wait);
  cr_expect(found == 11 && fibers_then == 1);
}
