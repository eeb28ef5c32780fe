/* directory_test.c: the directory's refusals, and what it does when reads fail or writers race. */
#include "server/identity/directory/directory.h"

#include <criterion/criterion.h>

#include "server/identity/users_cache.h"
#include "storage/await/await.h"
#include "tests/unit/storage/object/fake_peer.h"

#define POLICY(action) "{'Statement':{'Effect':'Allow','Action':" action ",'Resource':'*'}}"
#define CALL(kind, verb, ...) ((struct call){DIRECTORY_##kind, DIRECTORY_##verb, __VA_ARGS__})
#define EXPECT(error, ...) \
  cr_assert_eq(run(CALL(__VA_ARGS__)), DIRECTORY_##error, "got: %s", last.words)

struct call {
  enum directory_kind kind;
  enum directory_verb verb;
  const char *name, *body; /* The body is JSON with ' for ". */
  const char *as;          /* the caller's access key; NULL is the operator */
  bool secrets, done;
  enum directory_error error;
};

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct users *users;
static struct directory_result last;

static _waits_ void call_main(void *arg) {
  struct call *c = arg;
  struct s3_identity *caller = nullptr;
  struct directory_result result;
  char body[512];
  snprintf(body, sizeof body, "%s", c->body ? c->body : "{}");
  for (char *quote; (quote = strchr(body, '\''));) *quote = '"';
  json_auto_t *in = json_loads(body, 0, nullptr);
  if (c->as && await_users_find(users, slice_str(c->as), false, &caller) < 0) abort();
  const struct directory_request r = {c->kind,
                                      c->verb,
                                      c->name,
                                      .secrets = c->secrets,
                                      .in = in,
                                      .caller = caller,
                                      .only_unattached = true};
  directory_call(users, &r, &result);
  s3_identity_unref(caller);
  directory_result_free(&last);
  last = result;
  c->error = result.error;
  c->done = true;
}

static void start(struct call *c) {
  cr_assert_eq(fiber_start(cluster->objects.env, nullptr, "test", call_main, c), 0);
}

static enum directory_error finish(struct call *c) {
  cr_assert(c->done || fake_run_while_not(&bed, &c->done));
  return c->error;
}

static enum directory_error run(struct call c) {
  start(&c);
  return finish(&c);
}

static size_t policies_of(const char *user) {
  EXPECT(OK, USERS, LIST, user);
  const json_t *entry = json_array_get(json_object_get(last.doc, "users"), 0);
  return json_array_size(json_object_get(entry, "policies"));
}

static void setup(void) {
  fake_bed_open(&bed, 7);
  cluster = fake_cluster_open(&bed, 3, 1, 2, 1, "reed_sol_van", 4096);
  cr_assert_eq(users_new(&cluster->objects, &cluster->config, &users), 0);
  EXPECT(OK, POLICIES, CHANGE, "p", POLICY("'s3:*'"));
  EXPECT(OK, POLICIES, CHANGE, "desk", POLICY("['admin:EnableUser','admin:*ServiceAccount*']"));
  EXPECT(OK, USERS, CREATE, nullptr, "{'name':'root'}");
  EXPECT(OK, USERS, CREATE, nullptr, "{'name':'anna','policies':['p']}");
  EXPECT(OK, USERS, CREATE, nullptr, "{'name':'desk','policies':['desk']}");
  EXPECT(OK, KEYS, CREATE, nullptr, "{'user':'root','access_key':'ROOT','secret_key':'12345678'}");
  EXPECT(OK, KEYS, CREATE, nullptr, "{'user':'anna','access_key':'ANNA','secret_key':'12345678'}");
  EXPECT(OK, KEYS, CREATE, nullptr, "{'user':'desk','access_key':'DESK','secret_key':'12345678'}");
}

static void teardown(void) {
  directory_result_free(&last);
  users_free(users);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(directory, .init = setup, .fini = teardown);

Test(directory, each_refusal_has_its_code) {
  EXPECT(INVALID, USERS, CHANGE, "anna", "{'add_groups':['g', 1]}");
  EXPECT(MALFORMED_POLICY, POLICIES, CHANGE, "q", "{'Statement':1}");
  EXPECT(MALFORMED_POLICY, KEYS, CHANGE, "ANNA", "{'policy':1}");
  EXPECT(NO_SUCH_USER, KEYS, CREATE, nullptr, "{'user':'bert'}");
  EXPECT(NO_SUCH_KEY, KEYS, LIST, "BERT");
  EXPECT(NO_SUCH_GROUP, GROUPS, LIST, "g");
  EXPECT(NO_SUCH_GROUP, USERS, CHANGE, "anna", "{'add_groups':['g']}");
  EXPECT(NO_SUCH_POLICY, USERS, CHANGE, "anna", "{'remove_policies':['q']}");
  EXPECT(NAME_TAKEN, USERS, CREATE, nullptr, "{'name':'anna'}");
  EXPECT(POLICY_ATTACHED, POLICIES, REMOVE, "p");
  EXPECT(BUILT_IN, POLICIES, CHANGE, "readonly", POLICY("'s3:*'"));
  EXPECT(NO_OVERRIDE, POLICIES, REMOVE, "readonly");
  EXPECT(NOT_ALLOWED, USERS, REMOVE, "root");
  cr_assert(!last.doc && !last.message);
}

Test(directory, no_caller_gets_more_rights_than_it_has) {
  EXPECT(DENIED, USERS, CHANGE, "bert", "{'enabled':true}", "ANNA");
  EXPECT(DENIED, KEYS, CREATE, nullptr, "{'user':'desk'}", "ANNA");
  EXPECT(NO_SUCH_KEY, KEYS, REMOVE, "DESK", nullptr, "ANNA");
  EXPECT(OK, USERS, CHANGE, "anna", "{'enabled':true}", "DESK");
  EXPECT(DENIED, USERS, CHANGE, "anna", "{'policies':[]}", "DESK");
  EXPECT(DENIED, USERS, CHANGE, "desk", "{'add_policies':['p']}", "DESK");
  EXPECT(DENIED, USERS, CHANGE, "root", "{'enabled':true}", "DESK");
  EXPECT(DENIED, KEYS, CREATE, nullptr, "{'user':'root'}", "DESK");
  EXPECT(NO_SUCH_KEY, KEYS, CHANGE, "ROOT", "{'secret_key':'87654321'}", "DESK");
  EXPECT(DENIED, KEYS, LIST, .as = "DESK", .secrets = true);
  EXPECT(OK, KEYS, LIST, .as = "ROOT", .secrets = true);
  cr_assert_str_eq(last.message, "shown");
  EXPECT(OK, KEYS, CHANGE, "DESK", "{'expires':'2200-01-01T00:00:00Z'}");
  fake_run_for(&bed, USERS_CACHE_FRESH_MS + 1);
  EXPECT(DENIED, KEYS, CREATE, .as = "DESK");
  EXPECT(DENIED, KEYS, CHANGE, "DESK", "{'expires':null}", "DESK");
}

static void mute_one_key(struct fake_cluster *c, struct fake_peer *p,
                         const struct peer_request *req) {
  p->mute = slice_eq(req->key, slice_str(c->on_request_arg));
}

Test(directory, an_unreadable_document_does_not_count_as_absent) {
  cluster->on_request = mute_one_key;
  cluster->on_request_arg = (char[]){"policy/p"};
  EXPECT(UNAVAILABLE, USERS, CHANGE, "anna", "{'add_policies':['readonly','writeonly']}");
  EXPECT(UNAVAILABLE, USERS, LIST, nullptr);
  cluster->on_request_arg = (char[]){"user/anna"};
  EXPECT(UNAVAILABLE, POLICIES, REMOVE, "p");
  cluster->on_request_arg = nullptr;
  cr_assert_eq(policies_of("anna"), 1);
}

Test(directory, concurrent_changes_all_take_effect) {
  struct call calls[] = {CALL(USERS, CHANGE, "anna", "{'add_policies':['readonly']}"),
                         CALL(USERS, CHANGE, "anna", "{'add_policies':['desk']}"),
                         CALL(USERS, CHANGE, "anna", "{'remove_policies':['p']}")};
  for (size_t i = 0; i < ARRAY_LEN(calls); i++) start(&calls[i]);
  for (size_t i = 0; i < ARRAY_LEN(calls); i++) cr_assert_eq(finish(&calls[i]), DIRECTORY_OK);
  cr_assert_eq(policies_of("anna"), 2);
  EXPECT(OK, POLICIES, REMOVE, "p");
}

Test(directory, a_write_without_replies_is_audited_as_uncertain) {
  for (unsigned i = 0; i < cluster->drive_count; i++)
    fake_peer_lose_answer(&cluster->drives[i], PEER_ACCEPT, 0, ERR_TIMEOUT);
  EXPECT(UNAVAILABLE, KEYS, CHANGE, "ANNA", "{'enabled':false}");
  cr_assert_str_eq(last.message, "perhaps changed");
  cr_assert_str_eq(last.operation, "DisableKey");
}

Test(directory, concurrent_requests_do_not_exceed_the_limit_of_own_keys) {
  struct call calls[20];
  unsigned counts[DIRECTORY_UNAVAILABLE + 1] = {0};
  for (int i = 2; i < DIRECTORY_OWN_KEYS_MAX; i++)
    EXPECT(OK, KEYS, CREATE, nullptr, "{'user':'anna'}");
  for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
    calls[i] = CALL(KEYS, CREATE, .as = "ANNA");
    start(&calls[i]);
  }
  for (size_t i = 0; i < ARRAY_LEN(calls); i++) counts[finish(&calls[i])]++;
  cr_assert_eq(counts[DIRECTORY_OK], 1);
  cr_assert_eq(counts[DIRECTORY_NOT_ALLOWED], 15);
  cr_assert_eq(counts[DIRECTORY_UNAVAILABLE], 4, "one user has 16 places in the queue");
}
