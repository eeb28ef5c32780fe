/* inspect.c: see inspect.h.
 *
 *   READ all slots -> the list of parts -> each slot: VERIFY -> (LOOK at a part -> VERIFY)... */
#include "storage/maintain/operator/inspect.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/upload_key.h"

struct inspection {
  struct object_layer *o;
  key_report_cb cb;
  void *arg;
  struct slice key;
  struct bucket_info bucket;
  struct key_place place;
  unsigned pending;
  uint64_t verify_ms, deadline_ms;
  struct {
    bool wanted;
    struct object_get *get;
    struct id128 data_id;
    struct upload_part *parts; /* those with data; NULL: they are not known */
    unsigned count;
  } manifest;
  struct slot {
    struct inspection *in;
    struct slot_report *report;
    struct peer_call read, look, verify;
    const struct peer_row *newest; /* NULL: the drive has no data to verify */
    unsigned parts_done;
    uint8_t part_key[PART_KEY_LEN];
  } slots[MAP_SLOTS_MAX];
  struct key_report report;
};

static void rows_read(struct peer_call *call);
static void manifest_found(void *arg, struct object_get *get, int err, const struct row *row);
static void manifest_read(void *arg, int err, const struct upload_part *parts, unsigned count);
static void verify_all(struct inspection *in);
static void slot_verify(struct slot *s, const struct peer_request *found, struct slice row);
static void slot_verified(struct peer_call *call);
static void slot_find_part(struct slot *s, const struct upload_part *part);
static void slot_part_found(struct peer_call *call);
static void slot_send(struct slot *s, struct peer_call *call);
static void slot_end(struct slot *s, int err);
static void inspection_release(struct inspection *in);

/* ---- the rows, and the list of parts ---- */

int key_inspect_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                      uint64_t verify_ms, key_report_cb cb, void *arg) {
  struct inspection *in = calloc(1, sizeof *in);
  if (!in) return -ENOMEM;
  in->o = o;
  in->cb = cb;
  in->arg = arg;
  in->key = key;
  in->bucket = *bucket;
  in->verify_ms = verify_ms;
  in->place = object_layer_place(o, bucket->pool, &bucket->uuid, key);
  in->report.pool = in->place.pool;
  in->report.partition = in->place.partition;
  in->report.slot_count = in->pending = in->place.n;
  unsigned i = 0;
  do {
    struct slot *s = &in->slots[i];
    s->in = in;
    s->report = &in->report.slots[i];
    s->report->drive = in->place.peers[i]->drive;
    object_layer_request(o, &in->place, i, key, PEER_READ, &s->read);
    s->read.done = rows_read;
    peer_send(in->place.peers[i], &s->read);
  } while (++i < in->place.n);
  return 0;
}

static void rows_read(struct peer_call *call) {
  static const struct object_get_ops ops = {.found = manifest_found};
  struct slot *s = container_of(call, struct slot, read);
  struct inspection *in = s->in;
  struct slot_report *r = s->report;
  r->err = call->reply.err;
  if (r->err == 0)
    r->err = peer_rows_decode(slice_of(call->reply.body, call->reply.body_len), &in->place.bucket,
                              in->key, &r->rows);
  if (r->err == 0 && r->rows.count > 0 && row_has_data(&r->rows.rows[0].row) &&
      object_layer_level(in->o) >= LEVEL_REPAIR) {
    s->newest = &r->rows.rows[0];
    in->manifest.wanted |= s->newest->chosen && s->newest->row.manifest_len > 0;
  }
  if (--in->pending > 0) return;
  if (!in->manifest.wanted ||
      object_get_start(in->o, &in->bucket, in->key, true, &ops, in, &in->manifest.get) < 0)
    verify_all(in);
}

static void manifest_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct inspection *in = arg;
  if (err == 0 && row->manifest_len > 0) {
    in->manifest.data_id = row->data_id;
    object_get_parts(get, manifest_read, in);
    return;
  }
  if (err == 0) object_get_close(get);
  verify_all(in);
}

static void manifest_read(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct inspection *in = arg;
  if (err == 0) in->manifest.parts = calloc(count + 1, sizeof *parts);
  for (unsigned i = 0; in->manifest.parts && i < count; i++)
    if (parts[i].size > 0) in->manifest.parts[in->manifest.count++] = parts[i];
  object_get_close(in->manifest.get);
  verify_all(in);
}

/* ---- the chunks of each slot ---- */

static void verify_all(struct inspection *in) {
  in->deadline_ms = env_now_ms(in->o->env) + in->verify_ms;
  in->pending = 1;
  for (struct slot *s = in->slots; s < in->slots + in->place.n; s++) {
    if (!s->newest) continue;
    in->pending++;
    slot_verify(s, &s->read.req, s->newest->bytes);
  }
  inspection_release(in);
}

/* `found` is the request that has brought the row. */
static void slot_verify(struct slot *s, const struct peer_request *found, struct slice row) {
  s->verify = (struct peer_call){.req = *found, .done = slot_verified};
  s->verify.req.verb = PEER_VERIFY;
  s->verify.req.verify = (struct verify_request){0};
  s->verify.req.row = row;
  slot_send(s, &s->verify);
}

static void slot_verified(struct peer_call *call) {
  struct slot *s = container_of(call, struct slot, verify);
  const struct inspection *in = s->in;
  peer_call_release(call);
  call->req.verify.unit_first = call->reply.verify.unit_next;
  if (call->reply.err == 0 && call->reply.verify.more)
    slot_send(s, call);
  else if (call->reply.err < 0 || s->newest->row.manifest_len == 0)
    slot_end(s, call->reply.err);
  else if (!in->manifest.parts || !id128_eq(&s->newest->row.data_id, &in->manifest.data_id))
    slot_end(s, ERR_UNAVAILABLE);
  else if (s->parts_done < in->manifest.count)
    slot_find_part(s, &in->manifest.parts[s->parts_done++]);
  else
    slot_end(s, 0);
}

/* A part lies in its object's partition, and so on the same drives. */
static void slot_find_part(struct slot *s, const struct upload_part *part) {
  const struct id128 upload = upload_of_data(&s->newest->row.data_id);
  part_key(s->in->place.partition, &upload, part->number, s->part_key);
  peer_call_release(&s->look);
  s->look = (struct peer_call){.req = s->read.req, .done = slot_part_found};
  s->look.req.verb = PEER_LOOK;
  s->look.req.bucket = space_uuid(&s->in->place.bucket, SPACE_PARTS);
  s->look.req.key = slice_of(s->part_key, sizeof s->part_key);
  s->look.req.ver = version_of_id(&part->op_id);
  s->look.req.look = (struct look_request){.target = {RECORD_KEEP, part->op_id}};
  slot_send(s, &s->look);
}

static void slot_part_found(struct peer_call *call) {
  struct slot *s = container_of(call, struct slot, look);
  struct peer_look look;
  int err = call->reply.err;
  if (err == 0) err = peer_look_get(slice_of(call->reply.body, call->reply.body_len), &look);
  if (err == 0 && look.bytes.len == 0) err = look.unreadable ? ERR_CORRUPT : ERR_NOT_FOUND;
  if (err == 0)
    slot_verify(s, &call->req, look.bytes);
  else
    slot_end(s, err);
}

static void slot_send(struct slot *s, struct peer_call *call) {
  if (env_now_ms(s->in->o->env) < s->in->deadline_ms)
    peer_send(s->in->place.peers[s - s->in->slots], call);
  else
    slot_end(s, ERR_TIMEOUT);
}

static void slot_end(struct slot *s, int err) {
  peer_call_release(&s->look);
  s->report->verify_err = err;
  inspection_release(s->in);
}

/* The rows of the report point into the replies. */
static void inspection_release(struct inspection *in) {
  if (--in->pending > 0) return;
  in->cb(in->arg, &in->report);
  for (unsigned i = 0; i < in->place.n; i++) peer_call_release(&in->slots[i].read);
  free(in->manifest.parts);
  free(in);
}
