/* sim_uploads.c: a PUT in parts: create, parts one after the other, complete, which is the write
 * that the history knows. Now and then a part comes twice, or complete is asked once more, by the
 * same gateway or another: it must not take effect again. See sim.h. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_feed.h"
#include "tests/sim/sim_progress.h"

#define COMPLETES_MAX 3

static void part_start(struct sim_op *op);
static void complete_start(struct sim_op *op);

static void upload_op_end(struct sim_op *op, int err, const struct upload_complete_result *done) {
  if (op->contested) {
    rival_told(op, err, done);
    client_end(op, err);
    return;
  }
  struct object_put_result r = {.err = err};
  if (err < 0 && op->unsure) r.err = ERR_UNKNOWN_OUTCOME;
  if (done) r.unmet = done->unmet;
  if (done && r.unmet != CONDITION_FOREIGN_THERE) { /* Otherwise it names its twin. */
    r.op_id = done->op_id;
    r.keep = done->keep;
    r.size = done->size;
  }
  client_written(op, &r);
}

static int choose(void *arg, const struct row *row, const struct upload_part *parts, unsigned count,
                  struct upload_choice *choice) {
  struct sim_op *op = arg;
  if (op->of) op = op->of;
  bool early = op->part < op->part_count;
  /* Another has aborted or completed it, or deletes the bucket. */
  bool over = (op->contested || op->sim->bucket_touched) && count < op->part_count;
  if (early || over) return ERR_INVALID;
  if (!slice_eq(row_attr_find(row, "x-amz-meta-op"), slice_str(op->etag)))
    sim_fail(op->sim, "op%u: the register is not what was created", op->id);
  if (count != op->part_count)
    sim_fail(op->sim, "op%u: %u parts of %u are there", op->id, count, op->part_count);
  choice->chosen = calloc(count + 1, sizeof *choice->chosen);
  SIM_CHECK(choice->chosen);
  for (unsigned i = 0; i < count && i < op->part_count; i++) {
    if (strcmp(parts[i].md5, op->part_etags[i]) != 0)
      sim_fail(op->sim, "op%u: part %u is not the last one that came", op->id, parts[i].number);
    choice->chosen[i] = i;
  }
  choice->count = count;
  if (op->foreign) choice->attrs[choice->attr_count++] = foreign_attr(op, op->foreign);
  snprintf(choice->etag, sizeof choice->etag, "%s", op->etag);
  return 0;
}

static void again_fire(struct sim_event *e) {
  struct sim_op *op = container_of(e, struct sim_op, again);
  struct sim_host *h = &op->sim->hosts[sim_below(op->sim, op->sim->host_count)];
  if (op->dead || !h->gateway) {
    op->unsure = true;
    upload_op_end(op, ERR_UNKNOWN_OUTCOME, nullptr);
    return;
  }
  op->gw = h->gateway;
  complete_start(op);
}

static void completed(void *arg, const struct upload_complete_result *r) {
  struct sim_op *op = arg;
  struct sim *s = op->sim;
  int err = r->err;
  if (err == ERR_UNKNOWN_OUTCOME) op->unsure = true;
  /* It was completed, and overwritten before it was asked for again. */
  if (err == ERR_NO_SUCH_KEY && !r->no_object)
    err = op->unsure ? ERR_UNKNOWN_OUTCOME : ERR_CONFLICT;
  SIM_TRACE(s, "op%u complete: %s", op->id, err ? err_name(err) : "ok");
  progress_check(op, op->contested ? r->err : err);
  bool retry = err == ERR_UNKNOWN_OUTCOME || err == ERR_UNAVAILABLE || err == ERR_CONFLICT;
  if (retry && !op->dead && op->tries < COMPLETES_MAX)
    sim_after(s, &op->again, nullptr, sim_below(s, 300 * SIM_MS), again_fire);
  else
    upload_op_end(op, err, r);
}

int upload_complete_by(struct sim_op *op, struct sim_op *owner, upload_complete_cb cb) {
  struct sim *s = op->sim;
  struct upload_complete_args args = {.bucket = client_bucket(s),
                                      .key = slice_str(s->keys[op->key]),
                                      .upload = &owner->upload,
                                      .beneath = owner->upper ? &owner->upper_name : nullptr,
                                      .choose = choose};
  if (owner->foreign) op->cond_etag[0] = 0; /* A rival has copied it before. */
  if (op->cond_etag[0] == '!')
    args.conditions.if_none_match_any = true;
  else if (op->cond_etag[0] == '*')
    args.conditions.if_match = SLICE_LIT("*");
  else if (op->cond_etag[0])
    args.conditions.if_match = slice_str(op->cond_etag);
  if (owner->completes++ == 0) owner->hist->inv = ++s->stamp; /* nothing before can write the key */
  args.note = consumers_note(owner);
  return upload_complete_start(&op->gw->o, &args, cb, op);
}

static void complete_start(struct sim_op *op) {
  op->tries++;
  if (upload_complete_by(op, op, completed) < 0) upload_op_end(op, ERR_UNAVAILABLE, nullptr);
}

static void part_done(void *arg, const struct object_put_result *r) {
  struct sim_op *op = arg;
  struct sim *s = op->sim;
  op->put = nullptr;
  SIM_TRACE(s, "op%u part %u: %s", op->id, op->part + 1, r->err ? err_name(r->err) : "ok");
  if (r->err < 0 || op->dead) {
    upload_op_end(op, r->err < 0 ? r->err : ERR_UNAVAILABLE, nullptr);
    return;
  }
  bool twice = op->part_etags[op->part][0] == 0 && sim_chance(s, 0.2);
  memcpy(op->part_etags[op->part], r->etag, sizeof op->part_etags[0]);
  if (!twice) op->part++;
  if (op->part < op->part_count)
    part_start(op);
  else
    complete_start(op);
}

static int part_by(struct sim_op *op, const struct sim_op *owner, unsigned part, object_put_cb cb) {
  struct sim *s = op->sim;
  struct upload_part_args args = {.bucket = client_bucket(s),
                                  .key = slice_str(s->keys[op->key]),
                                  .upload = &owner->upload,
                                  .number = part * 7 + 1,
                                  .body = &op->body,
                                  .cipher_key = client_cipher_key(s),
                                  .note = slice_str("a note")};
  client_body(op, part ? owner->part_ends[part - 1] : 0, owner->part_ends[part]);
  return upload_part_start(&op->gw->o, &args, cb, op, &op->put);
}

int upload_part_again(struct sim_op *op, struct sim_op *owner, object_put_cb cb) {
  return part_by(op, owner, (unsigned)sim_below(op->sim, owner->part_count), cb);
}

static void part_start(struct sim_op *op) {
  SIM_CHECK(part_by(op, op, op->part, part_done) == 0);
}

static void created(void *arg, int err, const struct id128 *upload) {
  struct sim_op *op = arg;
  if (err < 0 || op->dead) {
    upload_op_end(op, err < 0 ? err : ERR_UNAVAILABLE, nullptr);
    return;
  }
  op->upload = *upload;
  op->has_upload = true;
  part_start(op);
}

void upload_op_start(struct sim_op *op) {
  struct sim *s = op->sim;
  uint64_t size = s->values[op->value].size;
  struct attr attr = {SLICE_LIT("x-amz-meta-op"), slice_str(op->etag)};
  op->part_count = 1 + (unsigned)sim_below(s, SIM_PARTS_MAX);
  for (unsigned i = 0; i < op->part_count; i++)
    op->part_ends[i] = i + 1 == op->part_count ? size : size * (i + 1) / op->part_count;
  SIM_CHECK(upload_create_start(&op->gw->o, client_bucket(s), slice_str(s->keys[op->key]), &attr, 1,
                                created, op) == 0);
}
