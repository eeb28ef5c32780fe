/* operator.c: see operator.h. */
#include "storage/maintain/operator/operator.h"

#include "storage/await/open.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/upload_key.h"

#define HEAL_PAGE_ENTRIES 500

_waits_ void operator_order_send(struct object_layer *o, unsigned first, unsigned count,
                                 struct maintain_request order, int *ret_errors) {
  const struct peer_request req = {
      .verb = PEER_MAINTAIN, .timeout_ms = o->peer_timeout_ms, .maintain = order};
  _cleanup_free_ struct peer_call *calls = xcalloc(count, sizeof *calls);
  for (unsigned i = 0; i < count; i++)
    calls[i] = (struct peer_call){req, .peer = o->peers[first + i]};
  await_peers(calls, count);
  for (unsigned i = 0; i < count; i++) {
    ret_errors[i] = calls[i].reply.err;
    peer_call_release(&calls[i]);
  }
}

_waits_ int heal_page_read(struct object_layer *o, unsigned drive, struct heal_cursor *cursor,
                           void (*each)(void *arg, const struct peer_key_entry *e), void *arg) {
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_HEAL_LIST,
       .epoch = o->placement->epoch,
       .timeout_ms = o->peer_timeout_ms,
       .keys = {.cursor = slice_of(cursor->bytes, cursor->len), .limit = HEAL_PAGE_ENTRIES}}};
  int err = await_peer(o->peers[drive], &call);
  cursor->len = 0;
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(slice_of(call.reply.body, call.reply.body_len));
  for (struct peer_key_entry e; (err = peer_keys_next(&r, &e)) == 1;) each(arg, &e);
  if (err < 0) return err;
  const struct slice next = peer_keys_cursor(&r);
  if (next.len > sizeof cursor->bytes) return ERR_PROTOCOL;
  if (next.len) memcpy(cursor->bytes, next.data, next.len);
  cursor->len = next.len;
  return 0;
}

/* ---- one key ----
 *
 *   READ all slots -> the list of parts -> each slot: VERIFY -> (LOOK at a part -> VERIFY)... */

struct inspection {
  struct key_place place;
  struct key_report *report;
  const struct peer_row *newest[MAP_SLOTS_MAX]; /* NULL: the drive has no data to verify */
  uint64_t deadline_ms;
  struct part_list manifest; /* Its `parts` are NULL if they are not known. */
  struct id128 manifest_data_id;
};

static _waits_ void manifest_read(struct inspection *in, struct object_layer *o,
                                  const struct bucket_info *bucket, struct slice key) {
  _cleanup_(open_version_close) struct open_version v = {0};
  if (await_open(o, bucket, key, nullptr, true, &v) < 0 || v.row->manifest_len == 0) return;
  in->manifest_data_id = v.row->data_id;
  await_version_parts(&v, &in->manifest);
}

static _waits_ int slot_call(const struct inspection *in, size_t slot, struct peer_call *call) {
  if (env_now_ms(fiber_env()) >= in->deadline_ms) return ERR_TIMEOUT;
  return await_peer(in->place.peers[slot], call);
}

/* `req` is the request that returned the row. */
static _waits_ int chunk_verify(const struct inspection *in, size_t slot, struct peer_request req,
                                struct slice row) {
  req.verb = PEER_VERIFY;
  req.verify = (struct verify_request){0};
  req.row = row;
  for (;;) {
    _cleanup_(peer_call_release) struct peer_call call = {req};
    const int err = slot_call(in, slot, &call);
    if (err < 0 || !call.reply.verify.more) return err;
    req.verify.unit_first = call.reply.verify.unit_next;
  }
}

/* A part lies in its object's partition, and so on the same drives. */
static _waits_ int part_verify(const struct inspection *in, size_t slot,
                               const struct upload_part *part) {
  const struct id128 upload = upload_of_data(&in->manifest_data_id);
  uint8_t key[PART_KEY_LEN];
  part_key(in->place.partition, &upload, part->number, key);
  _cleanup_(peer_call_release) struct peer_call call = {in->report->reads[slot].req};
  call.req.verb = PEER_LOOK;
  call.req.bucket = space_uuid(&in->place.bucket, SPACE_PARTS);
  call.req.key = slice_of(key, sizeof key);
  call.req.ver = version_of_id(&part->op_id);
  call.req.look = (struct look_request){.target = {RECORD_KEEP, part->op_id}};
  struct peer_look look;
  int err = slot_call(in, slot, &call);
  if (err == 0) err = peer_look_get(slice_of(call.reply.body, call.reply.body_len), &look);
  if (err != 0) return err;
  if (look.bytes.len == 0) return look.unreadable ? ERR_CORRUPT : ERR_NOT_FOUND;
  return chunk_verify(in, slot, call.req, look.bytes);
}

static _waits_ int slot_verify(void *arg, size_t slot) {
  const struct inspection *in = arg;
  const struct part_list *m = &in->manifest;
  const struct peer_row *newest = in->newest[slot];
  if (!newest) return 0;
  int err = chunk_verify(in, slot, in->report->reads[slot].req, newest->bytes);
  if (err == 0 && newest->row.manifest_len > 0) {
    if (!m->parts || !id128_eq(&newest->row.data_id, &in->manifest_data_id)) err = ERR_UNAVAILABLE;
    for (unsigned i = 0; err == 0 && i < m->count; i++)
      if (m->parts[i].size > 0) err = part_verify(in, slot, &m->parts[i]);
  }
  in->report->slots[slot].verify_err = err;
  return 0;
}

_waits_ struct key_report *key_inspect(struct object_layer *o, const struct bucket_info *bucket,
                                       struct slice key, uint64_t verify_ms) {
  struct key_report *report = xcalloc(1, sizeof *report);
  struct inspection in = {object_layer_place(o, bucket->pool, &bucket->uuid, key), report};
  report->pool = in.place.pool;
  report->partition = in.place.partition;
  report->slot_count = in.place.n;
  for (unsigned i = 0; i < in.place.n; i++) {
    object_layer_request(o, &in.place, i, key, PEER_READ, &report->reads[i]);
    report->reads[i].peer = in.place.peers[i];
  }
  await_peers(report->reads, in.place.n);

  bool has_parts = false;
  for (unsigned i = 0; i < in.place.n; i++) {
    const struct peer_reply *reply = &report->reads[i].reply;
    struct slot_report *s = &report->slots[i];
    s->drive = in.place.peers[i]->drive;
    s->err = reply->err;
    if (s->err == 0)
      s->err =
          peer_rows_decode(slice_of(reply->body, reply->body_len), &in.place.bucket, key, &s->rows);
    if (s->err != 0 || s->rows.count == 0 || !row_has_data(&s->rows.rows[0].row)) continue;
    s->verify_err = ERR_CANCELLED; /* until slot_verify has run */
    in.newest[i] = &s->rows.rows[0];
    has_parts |= in.newest[i]->chosen && in.newest[i]->row.manifest_len > 0;
  }
  if (has_parts) manifest_read(&in, o, bucket, key);

  /* A client may need no access key for this, so many requests must not take all fibers. */
  const unsigned width = o->env->fibers.count < FIBERS_MAX / 4 ? MAP_SLOTS_MAX : 1;
  in.deadline_ms = env_now_ms(o->env) + verify_ms;
  fiber_for_each(in.place.n, width, slot_verify, &in);
  part_list_free(&in.manifest);
  return report;
}

void key_report_freep(struct key_report **report) {
  for (unsigned i = 0; i < (*report)->slot_count; i++) peer_call_release(&(*report)->reads[i]);
  free(*report);
}
