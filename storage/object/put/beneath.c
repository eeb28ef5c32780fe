/* beneath.c: finds the place of a foreign version that goes directly beneath a newer one
 * (docs/internals/foreign.md); see put.h.
 *
 *   promises of all N -> READ the newer version by name -> READ the row below it at all N
 *                     -> a version between the two -> ACCEPT with BELOW
 *
 * All drives take part, because one that is silent might hold a failed attempt at the same version.
 * The new row must stand above that, or RESOLVE would take the wrong one of the two for dead. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/put/put.h"

/* A reply has one row or one mark at most. */
static struct dated_version beneath_lower(const struct gather *g) {
  struct dated_version lower = {.mtime_ms = 0};
  slots_foreach(i, MUTANT(BENEATH_ANYWHERE) ? 0 : g->replied) {
    const struct peer_rows *rows = &g->replies->rows[i];
    struct dated_version has = {.mtime_ms = 0};
    if (rows->count > 0) {
      has = (struct dated_version){rows->rows[0].row.ver, rows->rows[0].row.mtime_ms};
    } else if (rows->killed_count > 0) {
      const struct peer_killed mark = peer_killed_at(rows, 0);
      has.ver = version_of_id(&mark.op_id);
    }
    if (version_cmp(&has.ver, &lower.ver) > 0) lower = has;
  }
  return lower;
}

static void beneath_gathered(void *arg, struct gather *g) {
  put_advance(arg);
}

static int beneath_gather(struct object_put *put) {
  const bool keeps = put_keeps(put);
  const struct gather_args args = {.place = &put->place,
                                   .key = put->args.key,
                                   .verb = PEER_READ,
                                   .ver = put->beneath.upper.ver,
                                   .ask = put->promise.round.gather->replied,
                                   .by_op = true,
                                   .by_name = keeps,
                                   .beneath = true,
                                   .op_id = keeps ? put->foreign.version.name : (struct id128){{0}},
                                   .step = beneath_gathered,
                                   .arg = put};
  return gather_start(put->o, &args, &put->beneath.gather);
}

static void beneath_found(void *arg, int err, const struct row *row) {
  struct object_put *put = arg;
  put->look = nullptr;
  if (err == 0) {
    put->beneath.upper = (struct dated_version){version_of_id(&row->op_id), row->mtime_ms};
    err = beneath_gather(put);
  }
  if (err < 0) put_fail(put, err == ERR_NO_SUCH_VERSION ? err : ERR_UNAVAILABLE);
  put_advance(put);
}

bool put_needs_all(const struct object_put *put) {
  return put->beneath.on && !MUTANT(BENEATH_AT_W);
}

void put_beneath_begin(struct object_put *put) {
  put->state = PUT_PLACE;
  if (key_read_promised_start(&put->promise.round, &put->beneath.name, beneath_found, put,
                              &put->look) < 0)
    put_fail(put, ERR_UNAVAILABLE);
}

bool put_beneath_step(struct object_put *put) {
  struct put_beneath *b = &put->beneath;
  if (!b->gather || (b->gather->pending && !b->gather->failed)) return false;
  if (b->gather->replied != b->gather->asked) {
    put_fail(put, ERR_UNAVAILABLE);
    return true;
  }
  const struct dated_version lower = beneath_lower(b->gather);
  struct version ver;
  uint64_t random = 0;
  env_random(put->env, &random, sizeof random);
  b->promised = put->promise.round.ver;
  gather_close(TAKE(b->gather));
  promise_close(&put->promise.round);
  if (version_between(&lower, &b->upper, put->accept.mtime_ms, random, &ver)) {
    put_accept_start(put, &ver);
  } else {
    put->result.unmet = CONDITION_FOREIGN_NO_PLACE;
    put_fail(put, ERR_PRECONDITION);
  }
  return true;
}
