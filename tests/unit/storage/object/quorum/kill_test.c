/* kill_test.c: a "null" version that is meant by its op_id is that one or none: what was
 * written in its place meanwhile stays. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/protocol/slots.h"
#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/key"

static struct fake_bed bed;

struct kill_run {
  bool done;
  int err;
};

static void killed(void *arg, const struct object_kill_result *result) {
  struct kill_run *r = arg;
  FAKE_CHECK(!r->done);
  r->done = true;
  r->err = result->err;
}

static int kill_null(struct fake_cluster *c, const struct id128 *op_id) {
  struct kill_run r = {false, 0};
  struct object_version version = {.is_null = true, .op_id = *op_id};
  cr_assert_eq(object_kill_start(&c->objects, &c->bucket, SLICE_LIT(KEY), &version, killed, &r), 0);
  cr_assert(fake_run_while_not(&bed, &r.done));
  return r.err;
}

static struct id128 put(struct fake_cluster *c, const char *text) {
  struct put_run r;
  put_run_open(&r, c, KEY, text, strlen(text));
  cr_assert_eq(put_run_all(&r), 0);
  fake_run(&bed);
  return r.result.op_id;
}

/* The drives of this bed know no marks; that they are sent is enough here, tests/sim has the rest.
 */
static bool marks(struct fake_cluster *c, const struct id128 *op_id) {
  unsigned accepts = fake_calls(c, PEER_ACCEPT);
  int err = kill_null(c, op_id);
  bool sent = fake_calls(c, PEER_ACCEPT) > accepts;
  cr_assert_eq(err == ERR_NO_SUCH_VERSION, !sent, "%s", err_name(err));
  return sent;
}

Test(object_kill, a_null_version_by_its_op_id) {
  fake_bed_open(&bed, 6);
  struct fake_cluster *c = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  struct id128 old = put(c, "old"), any = {{0}};
  struct id128 now = put(c, "new");
  cr_assert_not(marks(c, &old));
  cr_assert(bed_reads_as(c, KEY, "new", 3));
  cr_assert(marks(c, &now));
  cr_assert(marks(c, &any)); /* whichever it is */
  fake_run(&bed);
  fake_cluster_close(c);
  fake_bed_close(&bed);
}
