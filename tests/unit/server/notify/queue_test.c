/* queue_test.c: a gateway's race with the sender's cursor, step by step. The test stands in for the
 * object layer. */
#include "server/notify/queue.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/object/fake_env.h"

#define VERSION_MS 100000u
#define WAITING 1

static struct fake_bed bed;
static struct object_layer layer = {.env = &bed.env};
static const struct queue queue = {&layer, "hook"};
static struct {
  struct fiber_wait *read;
  object_put_cb put;
  void *arg;
  uint8_t kind;
  struct queue_place place;
} asked;
static int outcome = WAITING;

_waits_ int await_doc_read(struct object_layer *o, const struct id128 *set, struct slice key,
                           struct doc_copy *ret_doc) {
  struct fiber_wait wait = FIBER_WAIT(&ret_doc->text);
  asked.read = &wait;
  return fiber_await(&wait, 0);
}

void doc_copy_free(struct doc_copy *doc) {}

void await_put_done(void *wait, const struct object_put_result *result) {
  fiber_done(wait, result->err);
}

int doc_read_start(struct object_layer *o, const struct id128 *set, struct slice key,
                   doc_read_cb cb, void *arg) {
  return ERR_INVALID;
}

int object_put_start(struct object_layer *o, const struct object_put_args *args, object_put_cb cb,
                     void *arg, struct object_put **ret_put) {
  asked.put = cb;
  asked.arg = arg;
  asked.kind = args->kind;
  return queue_place_parse(&queue, args->key, &asked.place);
}

int doc_write_start(struct object_layer *o, const struct id128 *set, struct slice key,
                    struct slice text, const char *if_match, doc_write_cb cb, void *arg) {
  return ERR_INVALID;
}

int doc_list_start(struct object_layer *o, const struct id128 *set, struct slice prefix,
                   struct slice from, unsigned limit, object_list_cb cb, void *arg,
                   struct object_list **ret_list) {
  return ERR_INVALID;
}

static _waits_ void add_main(void *unused) {
  struct version version = {(uint64_t)VERSION_MS << VERSION_HLC_SHIFT, 7};
  outcome = queue_add(&queue, (struct queue_place){.sequencer = version_as_id(&version)},
                      SLICE_LIT("{}"));
}

static void add(void) {
  fake_bed_open(&bed, 1);
  cr_assert_eq(fiber_start(&bed.env, nullptr, "add", add_main, nullptr), 0);
}

static void answer_read(uint64_t closed_ms, int err) {
  static uint8_t text[19] = {[17] = 1, 'n'};
  store_be64(text, closed_ms);
  cr_assert(asked.read && outcome == WAITING);
  *(struct slice *)asked.read->result = slice_of(text, sizeof text);
  fiber_done(TAKE(asked.read), err);
  fake_run(&bed);
}

static void answer_write(uint8_t kind, uint64_t time_ms, int err) {
  cr_assert(asked.put && asked.kind == kind && outcome == WAITING);
  cr_assert_eq(load_be64(asked.place.time_ms), time_ms);
  TAKE(asked.put)(asked.arg, &(struct object_put_result){.err = err});
  fake_run(&bed);
}

Test(notify_queue, an_entry_counts_when_its_time_is_still_open_afterwards, .init = add) {
  answer_read(0, ERR_NO_SUCH_KEY);
  answer_write(ROW_PUT, VERSION_MS, 0);
  answer_read(VERSION_MS, 0);
  cr_assert(outcome == 0 && bed.env.fibers.count == 0);
}

Test(notify_queue, an_overtaken_entry_moves_ahead_of_the_cursor, .init = add) {
  answer_read(0, 0);
  answer_write(ROW_PUT, VERSION_MS, 0);
  answer_read(VERSION_MS + 1, 0);
  answer_write(ROW_TOMB, VERSION_MS, 0);
  answer_read(VERSION_MS + 1, 0);
  answer_write(ROW_PUT, VERSION_MS + 1 + QUEUE_MARGIN_MS, 0);
  answer_read(VERSION_MS + 2, 0);
  cr_assert_eq(outcome, 0);
}

Test(notify_queue, a_failed_write_is_repeated_at_its_place_and_then_reported, .init = add) {
  for (unsigned i = 0; i < 10 && outcome == WAITING; i++) {
    answer_read(i ? VERSION_MS : 0, 0);
    answer_write(ROW_PUT, VERSION_MS, ERR_UNKNOWN_OUTCOME);
  }
  cr_assert(outcome == ERR_UNKNOWN_OUTCOME && bed.env.fibers.count == 0);
}

Test(notify_queue, an_entry_does_not_count_without_the_second_look, .init = add) {
  answer_read(0, 0);
  answer_write(ROW_PUT, VERSION_MS, 0);
  for (unsigned i = 0; i < 10 && outcome == WAITING; i++) answer_read(0, ERR_UNAVAILABLE);
  cr_assert_eq(outcome, ERR_UNAVAILABLE);
}
