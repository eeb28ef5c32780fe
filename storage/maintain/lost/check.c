/* check.c: see check.h.
 *
 *   the version's own blob -> the list of its parts -> each part's blob
 *   a blob:  LOOK at all slots -> VERIFY those that are in doubt -> count
 *
 * A chunk is gone only if its drive says so or is declared destroyed. A damaged chunk counts as
 * there, because its other stripes may be good. The heal queue has no object's name for a part, so
 * a damaged part is a finding of its own. */
#include "storage/maintain/lost/check.h"

#include "storage/await/open.h"
#include "storage/protocol/slots.h"

struct blob {
  const struct state_poll *poll;
  struct key_place place;
  struct slice key;
  struct row row;
  struct slice encoded;       /* the row as a drive has it; points into `looks` */
  uint32_t present, possible; /* the slots that have their chunk, and those that may have it */
  uint32_t damaged;           /* those whose drive has the chunk, and has queued it for healing */
  bool ended;                 /* Nothing needs it any more. */
  struct peer_call looks[MAP_SLOTS_MAX];
};

static bool blob_decodes(const struct blob *b, uint32_t slots) {
  return codec_decodable(b->poll->o->codecs[b->place.pool], slots);
}

/* Leaves the call without a peer if the drive cannot be asked. */
static void call_prepare(struct blob *b, struct peer_call *call, enum peer_verb verb, unsigned slot,
                         unsigned drive) {
  const struct state_poll *poll = b->poll;
  if (!state_poll_votes(poll, drive) || poll->o->peers[drive]->suspect) {
    if (poll->placement->drives[drive].status != PLACED_DESTROYED) b->possible |= 1u << slot;
    return;
  }
  object_layer_request(poll->o, &b->place, slot, b->key, verb, call);
  call->peer = poll->o->peers[drive];
  call->req.ver = b->row.ver;
  if (verb == PEER_LOOK)
    call->req.look.target = (struct row_target){b->row.keep ? RECORD_KEEP : 0, b->row.op_id};
  call->req.row = b->encoded;
}

static void blob_read_look(struct blob *b, unsigned slot) {
  const struct peer_reply *reply = &b->looks[slot].reply;
  struct peer_look look;
  struct row row;
  if (reply->err < 0 || peer_look_get(slice_of(reply->body, reply->body_len), &look) < 0) {
    b->possible |= 1u << slot;
    return;
  }
  b->ended |= look.ended;
  if (row_decode(look.bytes, &b->place.bucket, b->key, &row) < 0 ||
      !id128_eq(&row.data_id, &b->row.data_id))
    return;
  b->row = row;
  b->encoded = look.bytes;
  if (look.has_chunk && !look.queued) b->present |= 1u << slot;
  if (look.has_chunk && look.queued) b->damaged |= 1u << slot;
}

/* The last call asks the former drive of a slot that moves. */
static _waits_ void blob_verify(struct blob *b) {
  const unsigned n = b->place.n;
  const struct slot_move *move =
      placement_move(b->poll->placement, b->place.pool, b->place.partition);
  const struct stripe_geometry g = row_geometry(&b->row);
  _cleanup_free_ struct peer_call *calls = xcalloc(n + 1, sizeof *calls);
  for (unsigned i = 0; i < n; i++) {
    if (stripe_chunk_len(&g, i) == 0) b->present |= 1u << i;
    if (!(b->present >> i & 1))
      call_prepare(b, &calls[i], PEER_VERIFY, i, b->place.peers[i]->drive);
  }
  if (move) call_prepare(b, &calls[n], PEER_VERIFY, move->slot, move->former);
  await_peers(calls, n + 1);
  for (struct peer_call *c = calls; c <= calls + n; c++) {
    const int err = c->peer ? c->reply.err : ERR_NOT_FOUND;
    if (err == 0 || err == ERR_CORRUPT) b->present |= 1u << c->req.slot;
    if (err != ERR_NOT_FOUND) b->possible |= 1u << c->req.slot;
    peer_call_release(c);
  }
}

/* A sound chunk can be queued too, for example just after it has moved. */
static _waits_ int chunk_verify(struct blob *b, unsigned slot) {
  for (struct verify_request next = {0};;) {
    _cleanup_(peer_call_release) struct peer_call call = {0};
    call_prepare(b, &call, PEER_VERIFY, slot, b->place.peers[slot]->drive);
    call.req.verify = next;
    const int err = call.peer ? await_peer(call.peer, &call) : ERR_PEER_DOWN;
    if (err < 0 || !call.reply.verify.more) return err;
    next.unit_first = call.reply.verify.unit_next;
  }
}

static _waits_ enum finding blob_check(const struct loss_subject *q, const struct id128 *space,
                                       struct slice key, const struct row *row) {
  struct object_layer *o = q->poll->o;
  struct blob b = {q->poll, object_layer_place(o, q->bucket->pool, space, key), key, *row};
  for (unsigned i = 0; i < b.place.n; i++)
    call_prepare(&b, &b.looks[i], PEER_LOOK, i, b.place.peers[i]->drive);
  await_peers(b.looks, b.place.n);
  for (unsigned i = 0; i < b.place.n; i++)
    if (b.looks[i].peer) blob_read_look(&b, i);
  if (!b.ended && b.encoded.len && !blob_decodes(&b, b.present)) blob_verify(&b);
  bool unread = false;
  for (unsigned i = 0; space_of(space) == SPACE_PARTS && !b.ended && i < b.place.n; i++) {
    if (!(b.damaged >> i & 1) || blob_decodes(&b, b.present & ~b.damaged)) continue;
    const int err = chunk_verify(&b, i);
    if (err == 0) b.damaged &= ~(1u << i);
    unread |= err < 0 && err != ERR_CORRUPT;
  }
  for (unsigned i = 0; i < b.place.n; i++) peer_call_release(&b.looks[i]);
  if (b.ended || blob_decodes(&b, b.present & ~b.damaged)) return FOUND_READABLE;
  if (unread && blob_decodes(&b, b.present)) return FOUND_WAITING;
  if (blob_decodes(&b, b.present))
    return space_of(space) == SPACE_PARTS ? FOUND_DAMAGED : FOUND_READABLE;
  /* Under a newer layout, or in a drop, the chunks may be on drives that were not asked. */
  const bool sure = b.encoded.len && q->poll->placement == o->placement &&
                    !placement_leaving(q->poll->placement, b.place.pool);
  return sure && !blob_decodes(&b, b.present | b.possible) ? FOUND_LOST : FOUND_WAITING;
}

static _waits_ enum finding parts_check(const struct loss_subject *q, struct id128 upload,
                                        const struct part_list *list) {
  const struct id128 space = space_uuid(&q->bucket->uuid, SPACE_PARTS);
  enum finding worst = FOUND_READABLE;
  for (unsigned i = 0; i < list->count && worst != FOUND_LOST; i++) {
    const struct upload_part *part = &list->parts[i];
    if (fiber_cancelled()) return FOUND_WAITING;
    if (part->size == 0) continue;
    uint8_t key[PART_KEY_LEN];
    part_key(placement_partition(&q->bucket->uuid, q->key), &upload, part->number, key);
    const struct row row = {.ver = version_of_id(&part->op_id),
                            .keep = true,
                            .op_id = part->op_id,
                            .data_id = instance_blob(&space, &part->data_id)};
    const enum finding finding = blob_check(q, &space, slice_of(key, sizeof key), &row);
    worst = MAX(worst, finding);
  }
  return worst;
}

/* Leaves the list empty if the version has been deleted or overwritten. */
static _waits_ int manifest_read(const struct loss_subject *q, struct part_list *ret_list) {
  const struct object_version version = {!q->row.keep, q->row.op_id};
  _cleanup_(open_version_close) struct open_version v = {0};
  const int err = await_open(q->poll->o, q->bucket, q->key, &version, true, &v);
  if (err == ERR_UNAVAILABLE || err == -ENOMEM) return err;
  if (err < 0 || !id128_eq(&v.row->data_id, &q->row.data_id)) return 0;
  return await_version_parts(&v, ret_list);
}

_waits_ enum finding loss_check(const struct loss_subject *q) {
  _cleanup_(part_list_free) struct part_list list = {0};
  if (!id128_is_zero(&q->upload)) {
    const int err = await_upload_parts(q->poll->o, q->bucket, q->key, &q->upload, &list);
    return err < 0 ? FOUND_WAITING : parts_check(q, q->upload, &list);
  }
  const enum finding own = blob_check(q, &q->bucket->uuid, q->key, &q->row);
  if (own != FOUND_READABLE || !q->row.manifest_len) return own;
  if (manifest_read(q, &list) < 0) return FOUND_WAITING;
  return parts_check(q, upload_of_data(&q->row.data_id), &list);
}
