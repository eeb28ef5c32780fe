/* check.c: see check.h.
 *
 *   the version's own blob -> the list of its parts -> each part's blob
 *   a blob:  LOOK at all slots -> VERIFY those that are in doubt -> count
 *
 * A chunk is gone only if its drive says so or is declared destroyed. A damaged chunk counts as
 * there, because its other stripes may be good. */
#include "storage/maintain/lost/check.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "storage/protocol/slots.h"

static void check_next(struct loss_check *q);

static void check_note(struct loss_check *q, enum finding finding) {
  q->finding = MAX(q->finding, finding);
}

/* ---- one blob ---- */

static bool blob_decodes(const struct loss_check *q, uint32_t slots) {
  return codec_decodable(q->poll->o->codecs[q->bucket->pool], slots);
}

static void blob_answered(struct peer_call *call) {
  struct loss_check *q = container_of(call, struct check_call, call)->q;
  if (--q->blob.pending == 0) q->timer.fire(&q->timer);
}

static void blob_wait(struct loss_check *q, void (*step)(struct env_timer *)) {
  q->timer.fire = step;
  if (!q->blob.pending) env_timer_start(q->poll->o->env, &q->timer, 0);
}

static void blob_ask(struct loss_check *q, struct check_call *c, enum peer_verb verb, unsigned slot,
                     unsigned drive) {
  struct check_blob *b = &q->blob;
  const struct state_poll *poll = q->poll;
  if (!state_poll_votes(poll, drive) || poll->o->peers[drive]->suspect) {
    if (poll->placement->drives[drive].status != PLACED_DESTROYED) b->hoped |= 1u << slot;
    return;
  }
  object_layer_request(poll->o, &b->place, slot, b->key, verb, &c->call);
  c->q = q;
  c->call.done = blob_answered;
  c->call.req.ver = b->row.ver;
  if (verb == PEER_LOOK)
    c->call.req.look.target = (struct row_target){b->row.keep ? RECORD_KEEP : 0, b->row.op_id};
  c->call.req.row = b->bytes;
  b->pending++;
  peer_send(poll->o->peers[drive], &c->call);
}

static void blob_verified(struct env_timer *timer) {
  struct loss_check *q = container_of(timer, struct loss_check, timer);
  struct check_blob *b = &q->blob;
  for (struct check_call *c = b->verifies; c < b->verifies + ARRAY_LEN(b->verifies); c++) {
    int err = c->q ? c->call.reply.err : ERR_NOT_FOUND;
    if (err == 0 || err == ERR_CORRUPT) b->there |= 1u << c->call.req.slot;
    if (err != ERR_NOT_FOUND) b->hoped |= 1u << c->call.req.slot;
    peer_call_release(&c->call);
  }
  for (unsigned i = 0; i < b->place.n; i++) peer_call_release(&b->looks[i].call);
  /* Under a newer layout, or in a drop, the chunks may be on drives that were not asked. */
  bool sure = b->bytes.len && q->poll->placement == q->poll->o->placement &&
              !placement_leaving(q->poll->placement, b->place.pool);
  if (!blob_decodes(q, b->there))
    check_note(q, sure && !blob_decodes(q, b->there | b->hoped) ? FOUND_LOST : FOUND_WAITING);
  check_next(q);
}

static void blob_read_look(struct check_blob *b, unsigned slot) {
  const struct peer_reply *reply = &b->looks[slot].call.reply;
  struct peer_look look;
  struct row row;
  if (reply->err < 0 || peer_look_get(slice_of(reply->body, reply->body_len), &look) < 0) {
    b->hoped |= 1u << slot;
    return;
  }
  if (look.ended) b->there = slots_all(b->place.n); /* Nothing needs it any more. */
  if (row_decode(look.bytes, &b->place.bucket, b->key, &row) < 0 ||
      !id128_eq(&row.data_id, &b->row.data_id))
    return;
  b->row = row;
  b->bytes = look.bytes;
  if (look.has_chunk && !look.queued) b->there |= 1u << slot;
}

static void blob_looked(struct env_timer *timer) {
  struct loss_check *q = container_of(timer, struct loss_check, timer);
  struct check_blob *b = &q->blob;
  const struct slot_move *move =
      placement_move(q->poll->placement, b->place.pool, b->place.partition);
  for (unsigned i = 0; i < b->place.n; i++)
    if (b->looks[i].q) blob_read_look(b, i);
  if (b->bytes.len && !blob_decodes(q, b->there)) {
    struct stripe_geometry g = row_geometry(&b->row);
    for (unsigned i = 0; i < b->place.n; i++) {
      if (stripe_chunk_len(&g, i) == 0) b->there |= 1u << i;
      if (!(b->there >> i & 1))
        blob_ask(q, &b->verifies[i], PEER_VERIFY, i, b->place.peers[i]->drive);
    }
    if (move) blob_ask(q, &b->verifies[MAP_SLOTS_MAX], PEER_VERIFY, move->slot, move->former);
  }
  blob_wait(q, blob_verified);
}

/* Without `part`, the version's own blob is meant. */
static void blob_look(struct loss_check *q, const struct upload_part *part) {
  struct check_blob *b = &q->blob;
  const struct id128 space = part ? space_uuid(&q->bucket->uuid, SPACE_PARTS) : q->bucket->uuid;
  memset(b, 0, sizeof *b);
  b->key = q->key;
  b->row = q->row;
  if (part) {
    struct id128 upload = q->row.manifest_len ? upload_of_data(&q->row.data_id) : q->upload;
    part_key(placement_partition(&q->bucket->uuid, q->key), &upload, part->number, b->part_key);
    b->key = slice_of(b->part_key, sizeof b->part_key);
    b->row = (struct row){.ver = version_of_id(&part->op_id),
                          .keep = true,
                          .op_id = part->op_id,
                          .data_id = instance_blob(&space, &part->data_id)};
  }
  b->place = object_layer_place(q->poll->o, q->bucket->pool, &space, b->key);
  for (unsigned i = 0; i < b->place.n; i++)
    blob_ask(q, &b->looks[i], PEER_LOOK, i, b->place.peers[i]->drive);
  blob_wait(q, blob_looked);
}

/* ---- parts ---- */

static void parts_failed(struct env_timer *timer) {
  struct loss_check *q = container_of(timer, struct loss_check, timer);
  check_note(q, FOUND_WAITING);
  q->done(q);
}

static void parts_known(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct loss_check *q = arg;
  if (err == 0) q->parts = calloc(count + 1, sizeof *parts);
  for (unsigned i = 0; q->parts && i < count; i++)
    if (parts[i].size) q->parts[q->part_count++] = parts[i];
  if (q->get) object_get_close(TAKE(q->get));
  if (q->parts)
    check_next(q);
  else
    blob_wait(q, parts_failed);
}

static void parts_listed(void *arg, int err, const struct upload_part *parts, unsigned count,
                         bool truncated) {
  parts_known(arg, err, parts, count);
}

static void manifest_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct loss_check *q = arg;
  q->get = err == 0 ? get : NULL;
  if (err == 0 && id128_eq(&row->data_id, &q->row.data_id))
    object_get_parts(get, parts_known, q);
  else /* Unless drives are lacking, the version has been deleted or overwritten. */
    parts_known(q, err == ERR_UNAVAILABLE ? err : 0, NULL, 0);
}

static void check_next(struct loss_check *q) {
  static const struct object_get_ops ops = {.found = manifest_found};
  const struct object_version version = {!q->row.keep, q->row.op_id};
  if (q->finding == FOUND_READABLE && q->row.manifest_len && !q->parts) {
    if (object_get_version_start(q->poll->o, q->bucket, q->key, &version, true, &ops, q, &q->get) <
        0)
      blob_wait(q, parts_failed);
  } else if (q->finding != FOUND_LOST && q->parts && q->part_next < q->part_count) {
    blob_look(q, &q->parts[q->part_next++]);
  } else {
    free(TAKE(q->parts));
    q->done(q);
  }
}

void loss_check_start(struct loss_check *q) {
  if (id128_is_zero(&q->upload))
    blob_look(q, NULL);
  else if (upload_parts_start(q->poll->o, q->bucket, q->key, &q->upload, 0, PART_NUMBER_MAX,
                              parts_listed, q) < 0)
    blob_wait(q, parts_failed);
}
