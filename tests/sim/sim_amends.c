/* sim_amends.c: versions get other attributes (quorum/amend.c), and what a read may say of them.
 * See sim.h.
 *
 * Each amendment gives a version one attribute, its own number. A client that reads it after one
 * was acknowledged sees that one, or one that was not over when it began. */
#include <assert.h>

#include "storage/object/quorum/latch.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_feed.h"

#define AMEND_ATTR "x-amz-meta-amend"

/* Whether what the write brought was deleted by its id, and a client was told so before `inv`. */
static bool is_gone(const struct sim *s, const struct sim_op *write, uint64_t inv) {
  for (unsigned i = 0; i < s->version_count; i++) {
    const struct sim_version *v = &s->versions[i];
    if (v->inv == write->inv && !v->null && v->gone && v->gone < inv) return true;
  }
  return false;
}

/* Whether something that may have come later than the version may have been there since `inv`. */
static bool written_since(const struct sim *s, const struct sim_version *v, uint64_t inv) {
  for (unsigned i = 0; i < s->op_count; i++) {
    const struct sim_op *w = s->ops[i];
    if (w->key != v->key || !w->inv || w->inv == v->inv || is_gone(s, w, inv)) continue;
    if (w->kind == OP_KILL && (w->null || id128_eq(&w->marker, &v->id))) return true;
    if ((w->kind == OP_PUT || w->kind == OP_DELETE) && w->hist &&
        (!w->hist->ret || w->hist->ret > foreign_rank(v)->inv))
      return true;
  }
  return false;
}

static void amend_done(void *arg, int err) {
  struct sim_op *op = arg;
  struct sim *s = op->sim;
  struct sim_version *v = version_by_id(s, op->key, &op->marker);
  SIM_CHECK(v);
  latch_free(TAKE(op->latch));
  if (!op->dead) {
    op->amend_ret = err == ERR_UNKNOWN_OUTCOME ? 0 : ++s->stamp;
    op->amended = err == 0;
    if (err == ERR_PRECONDITION) op->amend_ret = 0; /* or an earlier round of it has done it */
    if (err == ERR_PRECONDITION && v->ret && v->ret < op->inv && !written_since(s, v, op->inv))
      sim_fail(s, "op%u AMEND: v%u is not what the key holds", op->id, v->value);
    s->acked += err == 0;
    if (err == 0) consumers_owe(op, true);
  }
  client_end(op, err);
}

void amend_start(struct sim_op *op, const struct sim_version *v) {
  char number[16];
  snprintf(number, sizeof number, "%u", op->id);
  const struct attr attrs[] = {{SLICE_LIT(AMEND_ATTR), slice_str(number)},
                               foreign_attr(op, v->foreign)};
  struct object_amend_args args = {.bucket = client_bucket(op->sim),
                                   .key = slice_str(op->sim->keys[op->key]),
                                   .op_id = v->id,
                                   .attrs = attrs,
                                   .attr_count = v->foreign ? 2 : 1};
  args.latch = op->latch =
      latch_try_exclusive(&op->gw->o, args.bucket->pool, &args.bucket->uuid, args.key);
  args.note = consumers_note(op);
  SIM_CHECK(object_amend_start(&op->gw->o, &args, amend_done, op) == 0);
}

/* The amendment that the row shows; NULL: none. */
static const struct sim_op *amend_of(const struct sim_op *op, const struct row *row) {
  struct slice text = row_attr_find(row, AMEND_ATTR);
  unsigned id = 0;
  if (!text.data) return nullptr;
  for (size_t i = 0; i < text.len; i++) id = id * 10 + (unsigned)(text.data[i] - '0');
  SIM_CHECK(id < op->sim->op_count);
  return op->sim->ops[id];
}

void amend_seen(struct sim_op *op, const struct row *row) {
  struct sim *s = op->sim;
  const struct sim_op *shown = amend_of(op, row);
  if (!s->versioned || op->dead) return;
  if (shown) consumers_owe(s->ops[shown->id], false);
  if (shown && shown->amend_ret && !shown->amended)
    sim_fail(s, "op%u %s: attributes that were refused", op->id, op_name(op->kind));
  for (unsigned i = 0; i < s->op_count; i++) {
    const struct sim_op *a = s->ops[i];
    assert(a);
    if (a->kind != OP_AMEND || !a->amended || a->amend_ret > op->inv || a == shown) continue;
    if (a->key != op->key || !id128_eq(&a->marker, &row->op_id)) continue;
    if (!shown || (shown->amend_ret && shown->amend_ret < a->inv))
      sim_fail(s, "op%u %s: the attributes that op%u gave are lost", op->id, op_name(op->kind),
               a->id);
  }
}
