/* rights_test.c: what a stored key may do when its documents change, are damaged or cannot be
 * read. */
#include "server/identity/rights.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "server/identity/users.h"
#include "server/identity/users_cache.h"
#include "tests/unit/storage/object/fake_peer.h"

#define ID "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define USER(links)                             \
  "{\"name\":\"anna\",\"canonical_id\":\"" ID   \
  "\",\"display_name\":\"A\",\"enabled\":true," \
  "\"created\":1," links "}"
#define KEY(name, more)                                                                        \
  "{\"access_key\":\"" name "\",\"secret_key\":\"s\",\"user\":\"anna\",\"canonical_id\":\"" ID \
  "\",\"policy\":\"readwrite\",\"enabled\":true,\"created\":1" more "}"
#define POLICY(effect)                                                                    \
  "{\"id\":7,\"created\":1,\"document\":\"{\\\"Statement\\\":{\\\"Effect\\\":\\\"" effect \
  "\\\",\\\"Action\\\":\\\"s3:*\\\",\\\"Resource\\\":\\\"*\\\"}}\"}"

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct users *users;
static struct {
  bool done;
  int err;
  char etag[ETAG_BYTES_MAX + 1];
  struct s3_identity *identity;
} got;
static char reason[REASON_BYTES];

static void was_read(void *arg, int err, struct slice text, const char *etag) {
  snprintf(got.etag, sizeof got.etag, "%s", err ? "" : etag);
  got.done = true;
}

static void was_written(void *arg, int err) {
  cr_assert_eq(err, 0);
  got.done = true;
}

static void wait_done(void) {
  cr_assert(got.done || fake_run_while_not(&bed, &got.done));
  got.done = false;
}

static void store(const char *key, const char *text) {
  struct object_layer *o = &cluster->objects;
  cr_assert_eq(doc_read_start(o, &users_set, slice_str(key), was_read, nullptr), 0);
  wait_done();
  cr_assert_eq(doc_write_start(o, &users_set, slice_str(key), slice_str(text),
                               got.etag[0] ? got.etag : nullptr, was_written, nullptr),
               0);
  wait_done();
}

static void was_found(struct users_wait *w, int err, struct s3_identity *identity) {
  got.err = err;
  got.identity = identity;
  got.done = true;
}

/* Returns the verdict on a GET, or the error of the look-up. */
static int verdict(const char *access_key) {
  struct users_wait wait = {.found = was_found};
  const struct policy_request get = {.action = SLICE_LIT("s3:GetObject"),
                                     .resource = SLICE_LIT("arn:aws:s3:::b/k")};
  struct reason why = {REASON_NO_ALLOW};
  users_find(users, slice_str(access_key), &wait);
  wait_done();
  if (got.err < 0) return got.err;
  const enum policy_verdict v = s3_identity_judge(got.identity, &get, "b", &why);
  reason_words(&why, "it", reason);
  s3_identity_unref(got.identity);
  return (int)v;
}

static int verdict_later(void) {
  fake_run_for(&bed, USERS_CACHE_FRESH_MS + 1);
  return verdict("KEY1");
}

static void setup(void) {
  fake_bed_open(&bed, 7);
  cluster = fake_cluster_open(&bed, 3, 1, 2, 1, "reed_sol_van", 4096);
  cr_assert_eq(users_new(&cluster->objects, &cluster->config, &users), 0);
  store("key/KEY1", KEY("KEY1", ""));
  store("key/KEY2", KEY("KEY2", ""));
  store("user/anna", USER("\"policies\":{\"readwrite\":0},\"groups\":{\"g\":5}"));
  store("group/g", "{\"id\":5,\"enabled\":true,\"created\":1,\"policies\":{\"p\":7}}");
  store("policy/p", POLICY("Allow"));
}

static void teardown(void) {
  users_free(users);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(rights, .init = setup, .fini = teardown);

Test(rights, what_cannot_be_parsed_denies) {
  cr_assert_eq(verdict("KEY1"), POLICY_ALLOW);
  store("policy/p", POLICY("Of a later release"));
  cr_assert_eq(verdict_later(), POLICY_DENY);
  cr_assert_str_eq(reason, "policy p cannot be read, and may deny it");
  store("policy/p", "damaged");
  cr_assert_eq(verdict_later(), POLICY_DENY);
  store("policy/p", POLICY("Allow"));
  cr_assert_eq(verdict_later(), POLICY_ALLOW);
  store("group/g", "{\"id\":5,\"enabled\":true,\"created\":1,\"policies\":[\"p\"]}");
  cr_assert_eq(verdict_later(), POLICY_DENY);
  cr_assert_str_eq(reason, "group g cannot be read, and may deny it");
  store("user/anna", USER("\"policies\":{\"readwrite\":0},\"groups\":[\"g\"]"));
  cr_assert_lt(verdict_later(), 0);
}

Test(rights, an_unreadable_override_denies_in_the_dialect_minio) {
  store("policy/readwrite", "damaged");
  cr_assert_eq(verdict("KEY1"), POLICY_ALLOW);
  store("user/anna", USER("\"policies\":{\"readwrite\":0},\"dialect\":\"minio\""));
  cr_assert_eq(verdict_later(), POLICY_DENY);
  cr_assert_str_eq(reason, "policy readwrite cannot be read, and may deny it");
}

static void lose_drives_at_policy(struct fake_cluster *c, struct fake_peer *p,
                                  const struct peer_request *req) {
  if (!slice_eq(req->key, SLICE_LIT("policy/p"))) return;
  for (unsigned i = 0; i < c->drive_count; i++) c->drives[i].silent = c->drives[i].mute = true;
}

Test(rights, a_policy_that_the_drives_cannot_give_fails_the_request) {
  cluster->on_request = lose_drives_at_policy;
  cr_assert_eq(verdict("KEY1"), ERR_UNAVAILABLE);
}

Test(rights, the_ages_of_the_caches_do_not_add_up) {
  cr_assert_eq(verdict("KEY2"), POLICY_ALLOW);
  store("policy/p", POLICY("Deny"));
  fake_run_for(&bed, RIGHTS_REUSE_MS / 2);
  cr_assert_eq(verdict("KEY1"), POLICY_ALLOW, "it shares what the other key has read");
  fake_run_for(&bed, USERS_CACHE_FRESH_MS - RIGHTS_REUSE_MS / 2);
  cr_assert_eq(verdict("KEY1"), POLICY_DENY);
}

Test(rights, a_key_ends_while_it_is_cached) {
  char key[512];
  const uint64_t end_ms = env_wall_ms(cluster->objects.env) + 500;
  snprintf(key, sizeof key, KEY("KEY1", ",\"expires\":%llu"), (unsigned long long)end_ms);
  store("key/KEY1", key);
  cr_assert_eq(verdict("KEY1"), POLICY_ALLOW);
  const unsigned reads = fake_calls(cluster, PEER_READ);
  fake_run_for(&bed, end_ms - env_wall_ms(cluster->objects.env) - 1);
  cr_assert_eq(verdict("KEY1"), POLICY_ALLOW);
  fake_run_for(&bed, 1);
  cr_assert_eq(verdict("KEY1"), ERR_NOT_FOUND);
  cr_assert_eq(fake_calls(cluster, PEER_READ), reads);
}

static unsigned fibers_most, found_count;

static void count_fibers(struct fake_cluster *c, struct fake_peer *p,
                         const struct peer_request *req) {
  fibers_most = MAX(fibers_most, c->objects.env->fibers.count);
}

static void count_found(struct users_wait *w, int err, struct s3_identity *identity) {
  found_count += err == 0;
  s3_identity_unref(identity);
}

Test(rights, look_ups_take_a_bounded_number_of_fibers) {
  struct users_wait waits[USERS_LOADERS_MAX + 20];
  char keys[ARRAY_LEN(waits)][16], text[512];
  const size_t skip = strlen(ACCESS_KEY_PREFIX);
  cluster->on_request = count_fibers;
  cr_assert_eq(verdict("UNKNOWN"), ERR_NOT_FOUND);
  cr_assert_eq(fibers_most, 0);
  for (unsigned i = 0; i < ARRAY_LEN(waits); i++) {
    snprintf(keys[i], sizeof keys[i], ACCESS_KEY_PREFIX "MANY%u", i);
    snprintf(text, sizeof text, KEY("MANY%u", ""), i);
    store(keys[i], text);
    cr_assert_eq(verdict(keys[i] + skip), POLICY_ALLOW);
    waits[i] = (struct users_wait){count_found};
  }
  fake_run_for(&bed, USERS_CACHE_FRESH_MS + 1);
  for (unsigned i = 0; i < ARRAY_LEN(waits); i++)
    users_find(users, slice_str(keys[i] + skip), &waits[i]);
  fake_run_for(&bed, 100);
  cr_assert_eq(found_count, ARRAY_LEN(waits));
  cr_assert_eq(fibers_most, USERS_LOADERS_MAX);
  users_find(users, slice_str(keys[0] + skip), &waits[0]);
  cr_assert_eq(found_count, ARRAY_LEN(waits) + 1, "a cached key is found within the call");
}
