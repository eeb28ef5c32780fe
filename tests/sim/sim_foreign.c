/* sim_foreign.c: replicas among the writes of a bucket with versioning. See sim.h.
 *
 * sim_versions.c reads, kills and pages them by their foreign ids, and holds them to all its rules.
 * Some are sent twice, at once or much later and through any gateway, and no list may show one id
 * twice. Those are never killed, because a replica may then come again. With the bias
 * `beneath`, half of the writes go beneath any version that has been acknowledged. */
#include "tests/sim/sim.h"

#define ID_BYTES 16

static struct slice id_of(unsigned number, char text[ID_BYTES]) {
  snprintf(text, ID_BYTES, "id-%u", number);
  return slice_str(text);
}

struct id128 foreign_name(unsigned number) {
  char text[ID_BYTES];
  return version_id_name(id_of(number, text));
}

struct sim_op *foreign_plan(struct sim_op *op, bool beneath) {
  struct sim *s = op->sim;
  if ((op->kind != OP_PUT && op->kind != OP_DELETE) || (op->in_parts && !beneath) ||
      sim_chance(s, 0.2))
    return nullptr;
  op->foreign = op->id + 1;
  op->null = false;
  op->sinks = beneath && sim_chance(s, 0.5);
  op->cond_etag[0] = 0;
  struct sim_op *twin = sim_chance(s, 0.5) ? client_op(s, op->kind, op->key) : nullptr;
  if (!twin) return nullptr;
  op->twinned = twin->twinned = true;
  twin->foreign = op->foreign;
  twin->sinks = beneath && sim_chance(s, 0.5);
  twin->value = op->value;
  memcpy(twin->etag, op->etag, sizeof twin->etag);
  return twin;
}

bool foreign_sink(struct sim_op *op) {
  struct sim *s = op->sim;
  unsigned count = 0;
  for (unsigned i = 0; i < s->version_count && op->sinks; i++) {
    const struct sim_version *v = &s->versions[i];
    if (v->key == op->key && v->ret && !v->null && sim_below(s, ++count) == 0) op->upper = v;
  }
  if (!op->upper) return false;
  op->upper_name = op->upper->foreign ? foreign_name(op->upper->foreign) : op->upper->id;
  op->own_hist = (struct hist_op){.inv = op->inv, .kind = op->kind, .op = op->id};
  SIM_TRACE(s, "op%u writes id-%u beneath id-%u (v%u)", op->id, op->foreign, op->upper->foreign,
            op->upper->value);
  return true;
}

const struct sim_version *foreign_rank(const struct sim_version *v) {
  while (v->upper) v = v->upper;
  return v;
}

struct attr foreign_attr(struct sim_op *op, unsigned number) {
  char text[ID_BYTES];
  const struct foreign version = {.replica = true, .mtime_ms = number, .id = id_of(number, text)};
  return (struct attr){SLICE_LIT(ATTR_FOREIGN), foreign_encode(&version, op->foreign_bytes)};
}

void foreign_write(struct sim_op *op, struct object_put_args *args) {
  op->foreign_attr = foreign_attr(op, op->foreign);
  args->attrs = &op->foreign_attr;
  args->attr_count = 1;
  args->foreign = true;
  args->beneath = op->upper ? &op->upper_name : nullptr;
}

unsigned foreign_listed(struct sim_op *op, const struct object_version_item *item) {
  char text[ID_BYTES];
  const struct sim_version *v = version_by_id(op->sim, op->key, &item->op_id);
  const unsigned number = item->foreign ? (unsigned)item->mtime_ms : 0;
  if (number > SIM_OPS_MAX || (v && v->foreign != number) ||
      (number && !slice_eq(item->foreign_id, id_of(number, text)))) {
    sim_fail(op->sim, "op%u LISTV: a version has lost its foreign id or its time", op->id);
    return 0;
  }
  if (number && op->foreign_seen[number] && !op->null_paged)
    sim_fail(op->sim, "op%u LISTV: the foreign version id-%u twice", op->id, number);
  op->foreign_seen[number] = true;
  return number;
}
