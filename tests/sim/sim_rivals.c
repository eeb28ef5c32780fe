/* sim_rivals.c: several clients at one upload: while its owner sends parts and completes it, others
 * complete it too, abort it, or send parts again, by any gateway. See sim.h.
 *
 * However many complete it, the upload is one PUT of its value: it took effect before the first of
 * them was told so. Where all were told that nothing came of it, no read may ever see the value;
 * nor once a client was told that it is aborted. From then on no part of it may be acknowledged. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_feed.h"

#define RIVAL_POLL_US (5 * SIM_MS)
#define RIVAL_POLLS_MAX 400

/* ---- what they are told ---- */

/* A condition that was false: an operation of its own, which wrote nothing. */
static void rival_refused(struct sim_op *op, const struct hist_op *write, enum op_outcome out) {
  struct hist_op *e = client_hist(op, op->key);
  if (!e) return;
  *e = *write;
  e->inv = op->inv;
  e->ret = ++op->sim->stamp;
  e->out = out;
  e->op = op->id;
}

void rival_told(struct sim_op *op, int err, const struct upload_complete_result *done) {
  struct sim_op *owner = op->of ? op->of : op;
  struct hist_op *write = owner->hist;
  struct sim *s = op->sim;
  if (op->dead || err == ERR_UNKNOWN_OUTCOME) {
    owner->unsure = true;
  } else if (err == ERR_PRECONDITION && owner->foreign) {
    return; /* Its twin is there, or it has found no place. */
  } else if (err == ERR_PRECONDITION || (done && done->no_object)) {
    if (write->cond == COND_NONE)
      sim_fail(s, "op%u: a complete without conditions got 412", op->id);
    rival_refused(op, write, err == ERR_PRECONDITION ? OUT_FALSE : OUT_MISSING);
  } else if (err == ERR_NO_SUCH_KEY) {
    owner->unsure = true; /* perhaps another completed it, and it was overwritten */
  } else if (err == 0) {
    if (owner->aborted) sim_fail(s, "op%u: an upload is completed that was aborted", op->id);
    if (done->size != s->values[owner->value].size)
      sim_fail(s, "op%u: completed with size %llu", op->id, (unsigned long long)done->size);
    if (write->out == OUT_OK) return;
    struct object_put_result r = {.op_id = done->op_id, .keep = done->keep, .size = done->size};
    consumers_owe(owner, true);
    write->out = OUT_OK;
    write->ret = ++s->stamp;
    s->acked++;
    version_written(owner, &r);
  }
}

void rivals_settle(struct sim *s) {
  for (unsigned i = 0; i < s->op_count; i++) {
    struct sim_op *op = s->ops[i];
    if (!op->contested || !op->hist || op->hist->out != OUT_MAYBE) continue;
    if (op->aborted || !op->unsure) op->hist->out = OUT_NOTHING;
  }
}

/* ---- complete, abort, a part ---- */

static void rival_completed(void *arg, const struct upload_complete_result *r) {
  struct sim_op *op = arg;
  rival_told(op, r->err, r);
  client_end(op, r->err);
}

static void rival_aborted(void *arg, int err) {
  struct sim_op *op = arg, *owner = op->of;
  if (err == 0 && !op->dead) {
    if (owner->hist->out == OUT_OK)
      sim_fail(op->sim, "op%u: an upload is aborted that was completed", op->id);
    if (!owner->aborted) owner->aborted = ++op->sim->stamp;
  } else if (op->sim->versioned) {
    owner->unsure = true; /* it may have completed what another had begun to */
  }
  client_end(op, err);
}

static void rival_part_done(void *arg, const struct object_put_result *r) {
  struct sim_op *op = arg;
  if (r->err == 0 && !op->dead && op->of->aborted && op->inv > op->of->aborted)
    sim_fail(op->sim, "op%u: a part is acknowledged whose upload was aborted before", op->id);
  client_end(op, r->err);
}

static void rival_found(void *arg, int err, const struct row *row) {
  struct sim_op *op = arg, *owner = op->of;
  (void)row;
  if (err < 0 || op->dead) {
    client_end(op, err);
    return;
  }
  if (owner->aborted && op->inv > owner->aborted)
    sim_fail(op->sim, "op%u: an upload is found that was aborted before", op->id);
  if (upload_part_again(op, owner, rival_part_done) < 0) client_end(op, ERR_UNAVAILABLE);
}

void rival_start(struct sim_op *op) {
  struct sim *s = op->sim;
  struct sim_op *owner = op->of;
  struct slice key = slice_str(s->keys[op->key]);
  int err;
  if (op->kind == OP_COMPLETE)
    err = upload_complete_by(op, owner, rival_completed);
  else if (op->kind == OP_ABORT)
    err = upload_abort_start(&op->gw->o, client_bucket(s), key, &owner->upload, rival_aborted, op);
  else
    err = upload_find_start(&op->gw->o, client_bucket(s), key, &owner->upload, rival_found, op);
  SIM_CHECK(err == 0);
}

/* ---- when ---- */

static void rival_fire(struct sim_event *e) {
  struct sim_op *op = container_of(e, struct sim_op, start);
  struct sim *s = op->sim;
  const struct sim_op *owner = op->of;
  bool ready = owner->has_upload && (!op->patient || owner->completes > 0 || owner->ended);
  if (ready) {
    client_start(op, &s->hosts[sim_below(s, s->host_count)]);
  } else if (owner->ended || ++op->polls > RIVAL_POLLS_MAX) {
    op->ended = true; /* there is no upload */
  } else {
    sim_after(s, e, nullptr, 1 + sim_below(s, RIVAL_POLL_US), rival_fire);
  }
}

void rivals_plan(struct sim_op *owner, uint64_t at_us) {
  static const enum op_kind kinds[] = {OP_COMPLETE, OP_COMPLETE, OP_ABORT, OP_PART, OP_PART};
  struct sim *s = owner->sim;
  for (unsigned i = (unsigned)sim_between(s, 1, 4); i > 0; i--) {
    struct sim_op *op = client_op(s, kinds[sim_below(s, ARRAY_LEN(kinds))], owner->key);
    if (!op) return;
    owner->contested = true;
    op->of = owner;
    op->value = owner->value;
    op->patient = sim_chance(s, 0.8);
    memcpy(op->cond_etag, owner->cond_etag, sizeof op->cond_etag);
    uint64_t late = sim_below(s, sim_chance(s, 0.3) ? 3000 * SIM_MS : 40 * SIM_MS);
    sim_after(s, &op->start, nullptr, at_us + late - s->now_us, rival_fire);
  }
}

/* ---- what is left of them ---- */

/* Whether a row on this drive names the upload of a part. */
static bool part_is_named(struct sim *s, struct store_txn *txn, struct slice part) {
  struct key_ref object = {.bucket = s->bucket.uuid};
  struct index_key prefix;
  struct id128 upload;
  unsigned partition, number;
  bool named = false;
  SIM_CHECK(part_key_parse(part, &partition, &upload, &number) == 0);
  for (unsigned i = 0; i < s->op_count && !named; i++) {
    if (!s->ops[i]->has_upload || !id128_eq(&s->ops[i]->upload, &upload)) continue;
    object.key = slice_str(s->keys[s->ops[i]->key]);
    if (keys_find(txn, &object.bucket, object.key, &prefix) == 0)
      SIM_CHECK(parts_named(txn, &prefix, &object, &upload, &named) == 0);
  }
  return named;
}

static bool part_is_over(struct store_txn *txn, const struct id128 *bucket, struct slice part) {
  struct index_key prefix;
  struct version promised = {0};
  part.len = PARTS_PREFIX_LEN;
  if (keys_find(txn, bucket, part, &prefix) < 0) return false;
  SIM_CHECK(promised_get(txn, &prefix, &promised) == 0);
  return promised.hlc == UINT64_MAX && promised.nonce == UINT64_MAX;
}

/* A drive that knows an upload to be over has no part of it, but for an object that it still has:
 * it may have missed what came after that. */
void rivals_left(struct sim_drive *d) {
  struct id128 bucket = space_uuid(&d->sim->bucket.uuid, SPACE_PARTS);
  struct store_txn *txn;
  struct key_walk walk;
  struct key_row row;
  unsigned left = 0;
  if (!d->drive || d->out || d->rotten || d->disk->erred || !d->sim->uploads) return;
  SIM_CHECK(store_begin(d->drive->store, false, &txn) == 0);
  int err = key_walk_open(txn, &bucket, &walk);
  if (err == 0) err = key_walk_seek(&walk, (struct slice){0}, false);
  while (err == 0 && key_walk_next(&walk, &row) > 0) {
    struct row_peek peek;
    if (row_peek(row.value, &peek) < 0 || peek.kind == ROW_KILLED) continue;
    left += part_is_over(txn, &bucket, walk.key) && !part_is_named(d->sim, txn, walk.key);
  }
  key_walk_close(&walk);
  store_abort(txn);
  if (left > 0)
    sim_fail(d->sim, "drive %u is left with %u parts of uploads that are over", d->index, left);
}
