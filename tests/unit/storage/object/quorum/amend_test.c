/* amend_test.c: other attributes for a version: its data stays, no write is lost, and what
 * became of it is never told wrong. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/protocol/slots.h"
#include "tests/unit/storage/object/put_bed.h"

#define UNIT 4096u
#define KEY "a/key"

static struct fake_bed bed;

static struct fake_cluster *open_cluster(void) {
  fake_bed_open(&bed, 6);
  return fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", UNIT);
}

static void close_cluster(struct fake_cluster *c) {
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

struct amend_run {
  bool done;
  int err;
};

static void amended(void *arg, int err) {
  struct amend_run *r = arg;
  FAKE_CHECK(!r->done);
  r->done = true;
  r->err = err;
}

static void amend_start(struct fake_cluster *c, struct object_layer *o, const struct id128 *op_id,
                        const char *value, struct amend_run *r) {
  struct attr attrs[2] = {{SLICE_LIT("x-amz-meta-kept"), SLICE_LIT("kept")},
                          {SLICE_LIT(":tags"), slice_str(value)}};
  struct object_amend_args args = {.bucket = &c->bucket,
                                   .key = SLICE_LIT(KEY),
                                   .op_id = *op_id,
                                   .attrs = attrs,
                                   .attr_count = 2};
  *r = (struct amend_run){0};
  cr_assert_eq(object_amend_start(o, &args, amended, r), 0);
  cr_assert_not(r->done);
  memset(attrs, 0, sizeof attrs); /* all was copied */
}

static int amend(struct fake_cluster *c, const struct id128 *op_id, const char *value) {
  struct amend_run r;
  amend_start(c, &c->objects, op_id, value, &r);
  cr_assert(fake_run_while_not(&bed, &r.done));
  return r.err;
}

static struct id128 current(struct fake_cluster *c) {
  struct bed_look *l = bed_look(c, KEY, slots_all(6));
  struct id128 id = l->c.row.op_id;
  bed_look_free(l);
  return id;
}

static bool tagged(struct fake_cluster *c, const char *value) {
  struct bed_look *l = bed_look(c, KEY, slots_all(6));
  bool same = l->c.verdict == VERDICT_CHOSEN &&
              slice_eq(row_attr_find(&l->c.row, ":tags"), slice_str(value)) &&
              slice_eq(row_attr_find(&l->c.row, "x-amz-meta-kept"), SLICE_LIT("kept"));
  bed_look_free(l);
  return same;
}

static struct id128 put(struct fake_cluster *c, const uint8_t *data, size_t len) {
  struct put_run r;
  put_run_open(&r, c, KEY, data, len);
  cr_assert_eq(put_run_all(&r), 0);
  fake_run(&bed);
  return current(c);
}

Test(object_amend, data_and_identity_stay) {
  static const size_t sizes[] = {0, 10, 16 * UNIT, 300000};
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    struct fake_cluster *c = open_cluster();
    uint8_t *data = bed_bytes(sizes[i], 1);
    struct id128 id = put(c, data, sizes[i]);
    unsigned staged = fake_calls(c, PEER_STAGE);
    cr_assert_eq(amend(c, &id, "one"), 0);
    cr_assert(tagged(c, "one"));
    cr_assert_eq(amend(c, &id, "two"), 0);
    cr_assert(tagged(c, "two"));
    struct id128 now = current(c);
    cr_assert(id128_eq(&now, &id));
    cr_assert(bed_reads_as(c, KEY, data, sizes[i]));
    cr_assert_eq(fake_calls(c, PEER_STAGE), staged);
    free(data);
    close_cluster(c);
  }
}

Test(object_amend, another_version_is_not_touched) {
  struct fake_cluster *c = open_cluster();
  uint8_t *data = bed_bytes(50000, 1), *other = bed_bytes(50000, 2);
  struct id128 id = put(c, data, 50000);
  put(c, other, 50000);
  cr_assert_eq(amend(c, &id, "late"), ERR_PRECONDITION);
  cr_assert(bed_reads_as(c, KEY, other, 50000));
  cr_assert_not(tagged(c, "late"));
  struct put_run r;
  id = current(c);
  put_run_open_delete(&r, c, KEY);
  cr_assert_eq(put_run_all(&r), 0);
  cr_assert_eq(amend(c, &id, "late"), ERR_PRECONDITION);
  free(data);
  free(other);
  close_cluster(c);
}

/* A PUT that runs beside it, begun so many milliseconds earlier or later: the PUT is acknowledged
 * and read, whatever the amendment says. */
Test(object_amend, a_put_beside_it_is_never_lost) {
  for (unsigned lead = 0; lead < 24; lead++) {
    struct fake_cluster *c = open_cluster();
    struct object_layer *other = fake_cluster_gateway(c);
    uint8_t *data = bed_bytes(20000, 1), *next = bed_bytes(20000, 2);
    struct id128 id = put(c, data, 20000);
    struct put_run r;
    struct amend_run a;
    put_run_open(&r, c, KEY, next, 20000);
    for (unsigned i = 0; i < 6; i++) bed_slot(c, KEY, i)->delay_ms = 2 + (i * 7 + lead) % 5;
    if (lead % 2) put_run_start(&r);
    if (lead % 2 == 0) amend_start(c, other, &id, "beside", &a);
    fake_run_until(&bed, env_now_ms(c->objects.env) + lead / 2);
    if (lead % 2)
      amend_start(c, other, &id, "beside", &a);
    else
      put_run_start(&r);
    int err = put_run_wait(&r);
    cr_assert(fake_run_while_not(&bed, &a.done));
    fake_run(&bed);
    cr_assert_eq(err, 0, "%u: %s", lead, err_name(err));
    cr_assert(a.err == 0 || a.err == ERR_PRECONDITION || a.err == ERR_UNKNOWN_OUTCOME, "%u: %s",
              lead, err_name(a.err));
    cr_assert(bed_reads_as(c, KEY, next, 20000), "%u", lead);
    free(data);
    free(next);
    close_cluster(c);
  }
}

Test(object_amend, with_drives_away) {
  struct fake_cluster *c = open_cluster();
  uint8_t *data = bed_bytes(100000, 1);
  struct id128 id = put(c, data, 100000);
  fake_peer_down(bed_slot(c, KEY, 0));
  cr_assert_eq(amend(c, &id, "one down"), 0);
  cr_assert(bed_reads_as(c, KEY, data, 100000));
  fake_peer_down(bed_slot(c, KEY, 3));
  int err = amend(c, &id, "two down"); /* 4+2 writes to five */
  cr_assert(err == ERR_UNAVAILABLE || err == ERR_UNKNOWN_OUTCOME, "%s", err_name(err));
  cr_assert(bed_reads_as(c, KEY, data, 100000));
  fake_peer_up(bed_slot(c, KEY, 0));
  fake_peer_up(bed_slot(c, KEY, 3));
  cr_assert_eq(amend(c, &id, "all back"), 0);
  cr_assert(tagged(c, "all back"));
  free(data);
  close_cluster(c);
}

/* Where fewer than W drives hold the chunk, the others get it. */
Test(object_amend, lacking_chunks_are_rebuilt) {
  struct fake_cluster *c = open_cluster();
  uint8_t *data = bed_bytes(200000, 1);
  fake_object_store(c, SLICE_LIT(KEY), data, 200000, slots_all(6) & ~0x3u, slots_all(6) & ~0x3u);
  struct id128 id = current(c);
  cr_assert_eq(amend(c, &id, "whole"), 0);
  fake_run(&bed);

  struct bed_look *l = bed_look(c, KEY, slots_all(6));
  cr_assert_geq(slots_count(l->c.healthy), 5);
  bed_look_free(l);
  cr_assert(bed_reads_as(c, KEY, data, 200000));
  free(data);
  close_cluster(c);
}

/* Each call of each verb fails once, unanswered or lost: nothing hangs, the object stays readable,
 * and a success is one. */
Test(object_amend, every_call_fails_once) {
  static const enum peer_verb verbs[] = {PEER_PROMISE, PEER_ACCEPT, PEER_COMMIT};
  uint8_t *data = bed_bytes(30000, 1);
  for (size_t v = 0; v < ARRAY_LEN(verbs); v++)
    for (unsigned slot = 0; slot < 6; slot++)
      for (unsigned lost = 0; lost < 2; lost++) {
        struct fake_cluster *c = open_cluster();
        struct id128 id = put(c, data, 30000);
        if (lost)
          fake_peer_lose_answer(bed_slot(c, KEY, slot), verbs[v], 1, ERR_PEER_DOWN);
        else
          fake_peer_fail(bed_slot(c, KEY, slot), verbs[v], 1, ERR_PEER_DOWN);
        cr_assert_eq(amend(c, &id, "fault"), 0);
        fake_run(&bed);
        cr_assert(tagged(c, "fault"));
        cr_assert(bed_reads_as(c, KEY, data, 30000));
        close_cluster(c);
      }
  free(data);
}

Test(amend, attributes_of_an_earlier_row_do_not_come_back) {
  struct fake_cluster *c = open_cluster();
  const struct id128 id = put(c, (const uint8_t *)"data", 4);
  const struct attr copied = {SLICE_LIT(":tags"), SLICE_LIT("earlier")};
  const struct object_amend_args args = {.bucket = &c->bucket,
                                         .key = SLICE_LIT(KEY),
                                         .op_id = id,
                                         .attrs = &copied,
                                         .attr_count = 1,
                                         .read = version_of_id(&id)};
  struct amend_run r = {0};
  cr_assert_eq(amend(c, &id, "later"), 0);
  cr_assert_eq(object_amend_start(&c->objects, &args, amended, &r), 0);
  cr_assert(fake_run_while_not(&bed, &r.done));
  cr_assert_eq(r.err, ERR_OVERTAKEN);
  cr_assert(tagged(c, "later"));
  close_cluster(c);
}
