/* users_test.c: users and keys as documents, what a key's policy lets its user do, and the tables
 * of keys that were read. */
#include "server/identity/users.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/policy/policy.h"
#include "server/identity/users_cache.h"
#include "server/identity/users_record.h"

#define ID64 "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

/* ---- policies ---- */

static int policy(const char *text) {
  struct key_policy p;
  return key_policy_parse(text, &p);
}

Test(key_policy, words_that_are_one_and_words_that_are_none) {
  static const char *const good[] = {"readwrite", "readonly", "photos=readonly",
                                     "a.b-c=readwrite,photos=readonly"};
  static const char *const bad[] = {"",
                                    "readwrites",
                                    "ReadOnly",
                                    "photos",
                                    "photos=",
                                    "=readonly",
                                    "photos=write",
                                    "photos=readonly,",
                                    ",photos=readonly",
                                    "photos=readonly,photos=readwrite",
                                    "Photos=readonly",
                                    "a/b=readonly",
                                    "photos=readonly docs=readonly"};
  for (size_t i = 0; i < ARRAY_LEN(good); i++) cr_assert_eq(policy(good[i]), 0, "%s", good[i]);
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) cr_assert_lt(policy(bad[i]), 0, "%s", bad[i]);
  char many[KEY_POLICY_BYTES_MAX + 64] = "";
  size_t len = 0;
  for (unsigned i = 0; i <= KEY_POLICY_BUCKETS_MAX; i++) {
    if (i == KEY_POLICY_BUCKETS_MAX) cr_assert_eq(policy(many), 0);
    len += (size_t)snprintf(many + len, sizeof many - len, "%sb%u=readonly", i ? "," : "", i);
  }
  cr_assert_eq(policy(many), ERR_TOO_LARGE);
  char name[80];
  snprintf(name, sizeof name, "%064d=readonly", 0);
  cr_assert_lt(policy(name), 0, "a name of 64 bytes");
}

static struct principal bare = {.refs = 1};

static enum policy_verdict verdict(const char *words, const char *action, const char *bucket) {
  struct s3_identity i = {.refs = 1, .principal = &bare};
  struct reason why;
  cr_assert_eq(key_policy_parse(words, &i.policy), 0);
  return s3_identity_judge(&i, &(struct policy_request){.action = slice_str(action)}, bucket, &why);
}

Test(key_policy, what_each_lets_its_user_do) {
  static const char *const reads[] = {"s3:GetObject", "s3:ListBucket", "s3:ListAllMyBuckets",
                                      "s3:GetBucketPolicy"};
  static const char *const writes[] = {"s3:PutObject",       "s3:DeleteObject",
                                       "s3:CreateBucket",    "s3:AbortMultipartUpload",
                                       "s3:PutBucketPolicy", "s3:DeleteBucket"};
  for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
    cr_assert_eq(verdict("readwrite", reads[i], "b"), POLICY_NOTHING);
    cr_assert_eq(verdict("readonly", reads[i], "b"), POLICY_NOTHING);
    cr_assert_eq(verdict("b=readonly", reads[i], "b"), POLICY_ALLOW);
    cr_assert_eq(verdict("b=readwrite", reads[i], "b"), POLICY_ALLOW);
    cr_assert_eq(verdict("b=readwrite", reads[i], "bb"), POLICY_DENY);
    cr_assert_eq(verdict("bb=readwrite", reads[i], "b"), POLICY_DENY);
  }
  for (size_t i = 0; i < ARRAY_LEN(writes); i++) {
    cr_assert_eq(verdict("readwrite", writes[i], "b"), POLICY_NOTHING);
    cr_assert_eq(verdict("readonly", writes[i], "b"), POLICY_DENY);
    cr_assert_eq(verdict("b=readonly", writes[i], "b"), POLICY_DENY);
    cr_assert_eq(verdict("a=readonly,b=readwrite", writes[i], "b"), POLICY_ALLOW);
    cr_assert_eq(verdict("a=readonly,b=readwrite", writes[i], "a"), POLICY_DENY);
    cr_assert_eq(verdict("a=readwrite", writes[i], "b"), POLICY_DENY);
  }
}

#define STATEMENT(effect, action, resource, more) \
  "{\"Effect\":\"" effect "\",\"Action\":\"" action "\",\"Resource\":\"" resource "\"" more "}"
#define POLICY(statements) "{\"Version\":\"2012-10-17\",\"Statement\":[" statements "]}"

static enum policy_verdict json_verdict(const char *text, const char *action, const char *resource,
                                        const char *address) {
  const char *why = nullptr;
  struct s3_identity *i = s3_identity_new(&bare);
  struct policy_value from = {SLICE_LIT("aws:sourceip"), slice_str(address)};
  struct policy_request r = {.action = slice_str(action),
                             .resource = slice_str(resource),
                             .values = &from,
                             .value_count = 1};
  struct reason reason;
  cr_assert_eq(s3_key_policy_parse(text, DIALECT_AWS, &i->policy, &i->json, &why), 0, "%s", why);
  enum policy_verdict v = s3_identity_judge(i, &r, "b", &reason);
  s3_identity_unref(i);
  return v;
}

Test(key_policy, in_json_only_takes_away) {
  static const char *const policy =
      POLICY(STATEMENT("Allow", "s3:Get*", "arn:aws:s3:::b/*", "") "," STATEMENT(
          "Allow", "s3:PutObject", "arn:aws:s3:::b/in/*",
          "") "," STATEMENT("Deny", "s3:*", "*",
                            ",\"Condition\":{\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}}"));
  static const struct {
    const char *action, *resource, *address;
    enum policy_verdict want;
  } cases[] = {
      {"s3:GetObject", "arn:aws:s3:::b/k", "127.0.0.1", POLICY_NOTHING},
      {"s3:GetObject", "arn:aws:s3:::b/k", "10.1.2.3", POLICY_DENY},
      {"s3:GetObject", "arn:aws:s3:::c/k", "127.0.0.1", POLICY_DENY},
      {"s3:PutObject", "arn:aws:s3:::b/in/k", "127.0.0.1", POLICY_NOTHING},
      {"s3:PutObject", "arn:aws:s3:::b/k", "127.0.0.1", POLICY_DENY},
      {"s3:ListBucket", "arn:aws:s3:::b", "127.0.0.1", POLICY_DENY},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_assert_eq(json_verdict(policy, cases[i].action, cases[i].resource, cases[i].address),
                 cases[i].want, "%s %s from %s", cases[i].action, cases[i].resource,
                 cases[i].address);
}

Test(key_policy, in_json_that_is_none) {
  static const char *const bad[] = {
      "{",
      "{}",
      POLICY(""),
      POLICY(STATEMENT("Perhaps", "s3:*", "*", "")),
      POLICY(STATEMENT("Allow", "s3:*", "*", ",\"Principal\":\"*\"")),
      POLICY(STATEMENT("Allow", "s3:*", "*", "")) "x",
  };
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    const char *why = nullptr;
    struct s3_identity *one = s3_identity_new(&bare);
    cr_assert_lt(s3_key_policy_parse(bad[i], DIALECT_AWS, &one->policy, &one->json, &why), 0, "%s",
                 bad[i]);
    cr_assert(why && why[0]);
    s3_identity_unref(one);
  }
}

Test(s3_identity, whose_a_bucket_is) {
  struct principal anna = {.name = "anna", .canonical_id = ID64};
  struct s3_identity i = {.principal = &anna};
  struct bucket_info by_id = {.owner = ID64}, by_name = {.owner = "anna"}, other = {.owner = "bob"};
  cr_assert(s3_identity_owns(&i, &by_id));
  cr_assert_not(s3_identity_owns(&i, &by_name));
  cr_assert_not(s3_identity_owns(&i, &other));
  cr_assert_not(s3_identity_owns(nullptr, &by_id));
  anna.is_root = true;
  cr_assert(s3_identity_owns(&i, &other));
  char one[65], same[65], two[65];
  s3_canonical_id_of("anna", one);
  s3_canonical_id_of("anna", same);
  s3_canonical_id_of("bob", two);
  cr_assert_str_eq(one, same);
  cr_assert_str_neq(one, two);
  cr_assert(canonical_id_valid(one));
}

/* ---- documents ---- */

static const struct key_record good_key = {.access_key = "KOFNABCDEFGHIJKLMNOP",
                                           .secret_key = "a secret \"with\" quotes\\",
                                           .user = "anna",
                                           .canonical_id = ID64,
                                           .policy = "photos=readonly",
                                           .enabled = true,
                                           .created_ms = 1764521629572ull};

Test(users_record, documents_come_back_as_they_were) {
  struct user_record user = {.name = "anna",
                             .canonical_id = ID64,
                             .display_name = "Anna \xc3\x84 \"A\"",
                             .email = "anna@example.com",
                             .enabled = false,
                             .created_ms = 1};
  struct user_record user_back;
  struct key_record key_back;
  struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  user_record_write(&user, &w);
  cr_assert_not(w.failed);
  cr_assert_eq(user_record_parse(slice_of(w.data, w.len), &user_back), 0);
  cr_assert_str_eq(user_back.name, "anna");
  cr_assert_str_eq(user_back.canonical_id, ID64);
  cr_assert_str_eq(user_back.display_name, user.display_name);
  cr_assert_str_eq(user_back.email, user.email);
  cr_assert_not(user_back.enabled);
  cr_assert_eq(user_back.created_ms, 1u);
  w.len = 0;
  key_record_write(&good_key, &w);
  cr_assert_eq(key_record_parse(slice_of(w.data, w.len), &key_back), 0);
  cr_assert_str_eq(key_back.access_key, good_key.access_key);
  cr_assert_str_eq(key_back.secret_key, good_key.secret_key);
  cr_assert_str_eq(key_back.policy, good_key.policy);
  cr_assert(key_back.enabled);
  /* Every cut is refused. */
  for (size_t len = 0; len < w.len; len++)
    cr_assert_eq(key_record_parse(slice_of(w.data, len), &key_back), ERR_CORRUPT, "%zu", len);
  byte_writer_free(&w);
}

static int parse_changed(struct key_record changed) {
  struct key_record back;
  struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  key_record_write(&changed, &w);
  int err = w.failed ? ERR_CORRUPT : key_record_parse(slice_of(w.data, w.len), &back);
  byte_writer_free(&w);
  return err;
}

Test(users_record, fields_that_may_not_be_so) {
  struct key_record k = good_key;
  cr_assert_eq(parse_changed(k), 0);
  k.access_key[0] = ':';
  cr_assert_eq(parse_changed(k), ERR_CORRUPT);
  k = good_key;
  k.secret_key[0] = 0;
  cr_assert_eq(parse_changed(k), ERR_CORRUPT);
  k = good_key;
  k.canonical_id[5] = 'G';
  cr_assert_eq(parse_changed(k), ERR_CORRUPT);
  k = good_key;
  k.user[0] = '/';
  cr_assert_eq(parse_changed(k), ERR_CORRUPT);
  k = good_key;
  snprintf(k.policy, sizeof k.policy, "everything");
  cr_assert_eq(parse_changed(k), ERR_CORRUPT, "a policy that is not understood opens nothing");
}

/* ---- tables ---- */

static struct s3_identity *identity(const char *access_key) {
  struct s3_identity *i = s3_identity_new(&bare);
  cr_assert(i);
  snprintf(i->access_key, sizeof i->access_key, "%s", access_key);
  return i;
}

Test(users_cache, ages_and_absences) {
  struct users_cache *c;
  struct slice key = SLICE_LIT("KEY1");
  c = users_cache_new();
  struct s3_identity *i = identity("KEY1");
  users_cache_store(c, i, 1000);
  cr_assert_eq(i->refs, 2u);
  cr_assert_eq(users_cache_find(c, key, 2000, USERS_CACHE_FRESH_MS), i);
  cr_assert_null(users_cache_find(c, key, 2001, USERS_CACHE_FRESH_MS));
  cr_assert_eq(users_cache_find(c, key, 61000, USERS_CACHE_STALE_MS), i);
  cr_assert_null(users_cache_find(c, key, 61001, USERS_CACHE_STALE_MS));
  users_cache_store_absent(c, key, 500);
  cr_assert_eq(users_cache_find(c, key, 1000, USERS_CACHE_FRESH_MS), i, "an older absence");
  users_cache_store_absent(c, key, 3000);
  cr_assert_null(users_cache_find(c, key, 3000, USERS_CACHE_STALE_MS), "gone at once");
  cr_assert_eq(i->refs, 1u);
  cr_assert(users_cache_absent(c, key, 4000));
  cr_assert_not(users_cache_absent(c, key, 4001));
  users_cache_store(c, i, 3500);
  cr_assert_not(users_cache_absent(c, key, 3500));
  users_cache_free(c);
  cr_assert_eq(i->refs, 1u);
  s3_identity_unref(i);
}

Test(users_cache, a_flood_of_unknown_keys_leaves_the_known_ones_alone) {
  struct users_cache *c;
  char name[32];
  unsigned allowed = 0;
  c = users_cache_new();
  struct s3_identity *i = identity("KNOWN");
  users_cache_store(c, i, 10000);
  for (unsigned n = 0; n < 100000; n++) {
    snprintf(name, sizeof name, "UNKNOWN%u", n);
    users_cache_store_absent(c, slice_str(name), 10000);
    allowed += users_cache_may_read(c, 10000 + n / 1000);
  }
  cr_assert_eq(users_cache_find(c, SLICE_LIT("KNOWN"), 10999, USERS_CACHE_FRESH_MS), i);
  cr_assert_eq(allowed, USERS_UNSEEN_PER_S, "in one second");
  cr_assert(users_cache_may_read(c, 11000), "and in the next one again");
  users_cache_free(c);
  s3_identity_unref(i);
}

/* ---- the users of the configuration ---- */

static struct s3_identity *found;
static int found_err;

static void wait_found(struct users_wait *w, int err, struct s3_identity *who) {
  (void)w;
  found_err = err;
  found = who;
}

static void find(struct users *u, const char *access_key) {
  struct users_wait w = {.found = wait_found};
  found = nullptr;
  found_err = 1;
  users_find(u, slice_str(access_key), &w);
  cr_assert_neq(found_err, 1, "without a store the answer is there at once");
}

Test(users, of_the_configuration) {
  static char anna[] = "anna", root[] = "root", key1[] = "KEY1", key2[] = "KEY2", key3[] = "KEY3";
  static char secret[] = "secretsecret", readonly[] = "readonly", id[] = ID64, shown[] = "Anna A.";
  struct config_key more = {key2, secret, readonly};
  struct config_user all[] = {{.name = anna,
                               .canonical_id = id,
                               .display_name = shown,
                               .access_key = key1,
                               .secret_key = secret,
                               .keys = &more,
                               .key_count = 1},
                              {.name = root, .access_key = key3, .secret_key = secret}};
  struct config s = {.users = all, .user_count = 2};
  struct users *u;
  cr_assert_eq(users_new(nullptr, &s, &u), 0);
  find(u, "KEY2");
  cr_assert_eq(found_err, 0);
  cr_assert_str_eq(found->principal->name, "anna");
  cr_assert_str_eq(found->principal->display_name, "Anna A.");
  cr_assert_str_eq(found->principal->canonical_id, ID64);
  cr_assert_eq(found->policy.kind, KEY_POLICY_READONLY);
  cr_assert_not(found->principal->is_root);
  s3_identity_unref(found);
  find(u, "KEY3");
  cr_assert(found->principal->is_root);
  cr_assert_str_eq(found->principal->display_name, "root");
  s3_identity_unref(found);
  static const char *const unknown[] = {"KEY", "KEY11", "key1", "", "a:b"};
  for (size_t i = 0; i < ARRAY_LEN(unknown); i++) {
    find(u, unknown[i]);
    cr_assert_eq(found_err, ERR_NOT_FOUND, "%s", unknown[i]);
    cr_assert_null(found);
  }
  cr_assert_str_eq(users_configured(u, ID64)->name, "anna");
  cr_assert_null(users_configured(u, "bob"));
  users_free(u);
}
