/* queue_test.c: passes over a stored queue. The test stands in for the object layer. */
#include "server/notify/queue.h"

#include <criterion/criterion.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "storage/await/iter.h"
#include "tests/unit/storage/object/fake_env.h"

/* The first letter of a body is the event's key. Entry i has the time i + 1. */
static struct entry {
  const char *body;
  char name[80];
  bool removed;
} stored[] = {{"a1"}, {"b1"}, {"a2"}, {"b2"}};

static struct fake_bed bed;
static struct object_layer layer = {.env = &bed.env};
static struct queue queue = {&layer, "hook"};
static uint64_t delivered_before_ms;
static const char *odd = ""; /* This event gets `odd_answer`. */
static int odd_answer, outcome;
static char sent[32];

static struct entry *entry_named(struct slice name) {
  struct entry *e = stored;
  while (!slice_eq(name, slice_str(e->name))) e++;
  return e;
}

_waits_ int await_doc_read(struct object_layer *o, const struct id128 *set, struct slice key,
                           struct doc_copy *ret_doc) {
  static uint8_t cursor[19] = {[17] = 1, 'n'};
  store_be64(cursor + 8, delivered_before_ms);
  ret_doc->text = slice_eq(key, SLICE_LIT("hook")) ? slice_of(cursor, sizeof cursor)
                                                   : slice_str(entry_named(key)->body);
  return 0;
}

_waits_ int await_put(struct object_layer *o, const struct object_put_args *args,
                      struct object_put_result *ret_result) {
  entry_named(args->key)->removed = args->kind == ROW_TOMB;
  return 0;
}

_waits_ const struct object_list_item *iter_next_object(struct iter *it) {
  static struct object_list_item item;
  while (it->next < ARRAY_LEN(stored)) {
    const struct entry *e = &stored[it->next++];
    item.key = slice_str(e->name);
    if (!e->removed && slice_cmp(item.key, it->after) > 0) return &item;
  }
  return nullptr;
}

void doc_copy_free(struct doc_copy *doc) {}
void iter_free(struct iter *it) {}

static int receive(void *arg, int err, struct slice body, uint64_t time_ms) {
  memcpy(sent + strlen(sent), body.data, body.len);
  return slice_eq(body, slice_str(odd)) ? odd_answer : 1;
}

static _waits_ void pass_main(void *unused) {
  outcome = queue_drain(&queue, receive, nullptr);
}

static const char *pass(const char *event, int answer) {
  odd = event;
  odd_answer = answer;
  memset(sent, 0, sizeof sent);
  cr_assert_eq(fiber_start(&bed.env, nullptr, "pass", pass_main, nullptr), 0);
  fake_run(&bed);
  return sent;
}

static void fill(void) {
  fake_bed_open(&bed, 1);
  for (unsigned i = 0; i < ARRAY_LEN(stored); i++) {
    uint8_t hash[SHA256_LEN];
    char hex[17];
    hmac_sha256(SLICE_LIT("box"), slice_of(stored[i].body, 1), hash);
    hex_encode(hash, 8, hex);
    snprintf(stored[i].name, sizeof stored[i].name, "hook/%016x%032x%s", i + 1, 0u, hex);
  }
}

static bool holds(const char *key) {
  return queue_holds(&queue, SLICE_LIT("box"), slice_str(key));
}

Test(notify_queue, a_refused_event_holds_up_only_its_key, .init = fill) {
  cr_assert_str_eq(pass("a1", 0), "a1b1b2");
  cr_assert(holds("a") && !holds("b") && !queue_is_empty(&queue) && queue.oldest_ms == 1);
  cr_assert_str_eq(pass("", 0), "a1a2");
  cr_assert(!holds("a") && queue_is_empty(&queue) && queue.oldest_ms == 0);
}

Test(notify_queue, an_interrupted_pass_does_not_count, .init = fill) {
  cr_assert_str_eq(pass("b1", ERR_CANCELLED), "a1b1");
  cr_assert(outcome == ERR_CANCELLED && queue.passes == 0 && !queue_is_empty(&queue));
  cr_assert_str_eq(pass("", 0), "b1a2b2");
}

Test(notify_queue, what_the_cursor_has_passed_is_not_sent_again, .init = fill) {
  delivered_before_ms = 3;
  cr_assert_str_eq(pass("", 0), "a2b2");
}
