/* where.c: the rows of one key on each of its drives.
 *
 *   READ all slots -> the list of parts -> each slot: VERIFY -> (LOOK at a part -> VERIFY)...
 *
 * A drive reads the newest version's chunks again, so that "whole" is more than a record of its
 * index. If it does not get to their end, the answer says so. */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/handlers.h"
#include "storage/protocol/mend.h"
#include "storage/protocol/upload_key.h"

#define WHERE_READ_MS 10000 /* No read begins later, because the command waits for 30 s. */

/* One drive's way through the chunks of its newest row. */
struct reading {
  struct where_op *op;
  struct peer_call look, verify;
  struct slice row; /* empty: the drive has no data to read */
  struct id128 data_id;
  bool in_parts;
  unsigned parts_done;
  uint8_t part_key[PART_KEY_LEN];
  int result;
};

struct where_op {
  struct worker *worker;
  struct http_request *req;
  uint8_t key_bytes[KEY_BYTES_MAX + 1];
  struct slice key;
  struct bucket_info bucket;
  struct key_place place;
  unsigned pending;
  uint64_t deadline_ms;
  struct peer_call calls[MAP_SLOTS_MAX];
  struct reading readings[MAP_SLOTS_MAX];
  struct {
    bool wanted;
    struct object_get *get;
    struct id128 data_id;
    struct upload_part *parts; /* those with data; NULL: they are not known */
    unsigned count;
  } manifest;
};

static void reading_verified(struct peer_call *call);

/* ---- the answer ---- */

static json_t *where_slot(const struct where_op *op, unsigned i) {
  static const char *const chunk_words[] = {
      [CHUNK_NONE] = "none", [CHUNK_WHOLE] = "whole", [CHUNK_MISSING] = "missing"};
  static const char *const kind_words[] = {[ROW_PUT] = "object", [ROW_TOMB] = "delete marker"};
  const struct object_layer *o = &op->worker->objects;
  const struct peer_call *call = &op->calls[i];
  const char *name = o->map->drives[call->peer->drive].name;
  struct peer_rows rows;
  int err = call->reply.err;
  if (err == 0)
    err = peer_rows_decode(slice_of(call->reply.body, call->reply.body_len), &op->place.bucket,
                           op->key, &rows);
  if (err != 0)
    return json_pack("{s:i, s:o, s:s}", "slot", (int)i, "drive", admin_text(name), "error",
                     err_words(err));
  json_t *list = json_array();
  for (unsigned j = 0; j < rows.count; j++) {
    const struct peer_row *r = &rows.rows[j];
    char ver[40], data_id[ID128_HEX_LEN + 1];
    snprintf(ver, sizeof ver, "%016llx-%016llx", (unsigned long long)r->row.ver.hlc,
             (unsigned long long)r->row.ver.nonce);
    id128_hex(&r->row.data_id, data_id);
    int read = j == 0 ? op->readings[i].result : 0;
    json_int_t chunk_bytes = 0;
    if (row_has_data(&r->row)) {
      struct stripe_geometry geometry = row_geometry(&r->row);
      chunk_bytes = (json_int_t)stripe_chunk_len(&geometry, i);
    }
    json_array_append_new(
        list,
        json_pack("{s:s, s:s, s:b, s:s, s:I, s:s, s:I}", "version", ver, "kind",
                  r->row.kind <= ROW_TOMB ? kind_words[r->row.kind] : "", "chosen", (int)r->chosen,
                  "chunk",
                  read == ERR_CORRUPT
                      ? "damaged"
                      : chunk_words[read == ERR_NOT_FOUND ? CHUNK_MISSING : r->chunk_state],
                  "size", (json_int_t)r->row.size, "data_id", data_id, "chunk_bytes", chunk_bytes));
    if (read < 0 && read != ERR_CORRUPT && read != ERR_NOT_FOUND)
      json_object_set_new(json_array_get(list, j), "unverified", json_true());
  }
  return json_pack("{s:i, s:o, s:o}", "slot", (int)i, "drive", admin_text(name), "rows", list);
}

static void where_slot_done(struct where_op *op) {
  if (--op->pending > 0) return;
  json_t *slots = json_array();
  for (unsigned i = 0; i < op->place.n; i++) json_array_append_new(slots, where_slot(op, i));
  for (unsigned i = 0; i < op->place.n; i++) peer_call_release(&op->calls[i]);
  json_t *doc =
      json_pack("{s:s, s:i, s:o}", "pool", op->worker->objects.map->pools[op->place.pool].name,
                "partition", (int)op->place.partition, "slots", slots);
  admin_answer_json(op->req, 200, doc);
  free(op->manifest.parts);
  free(op);
}

/* ---- the chunks of one slot ---- */

static void reading_end(struct reading *r, int result) {
  peer_call_release(&r->look);
  r->result = result;
  where_slot_done(r->op);
}

static void reading_send(struct reading *r, struct peer_call *call) {
  struct where_op *op = r->op;
  if (env_now_ms(op->worker->objects.env) < op->deadline_ms)
    peer_send(op->place.peers[call->req.slot], call);
  else
    reading_end(r, ERR_TIMEOUT);
}

/* `found` is the request that has brought the row. */
static void reading_verify(struct reading *r, const struct peer_request *found, struct slice row) {
  r->verify = (struct peer_call){.req = *found, .done = reading_verified};
  r->verify.req.verb = PEER_VERIFY;
  r->verify.req.verify = (struct verify_request){0};
  r->verify.req.row = row;
  reading_send(r, &r->verify);
}

static void reading_looked(struct peer_call *call) {
  struct reading *r = container_of(call, struct reading, look);
  struct peer_look look;
  int err = call->reply.err;
  if (err == 0) err = peer_look_get(slice_of(call->reply.body, call->reply.body_len), &look);
  if (err == 0 && look.bytes.len == 0) err = look.unreadable ? ERR_CORRUPT : ERR_NOT_FOUND;
  if (err == 0)
    reading_verify(r, &call->req, look.bytes);
  else
    reading_end(r, err);
}

/* A part lies in its object's partition, and so on the same drives. */
static void reading_look(struct reading *r, const struct upload_part *part) {
  const struct where_op *op = r->op;
  const struct id128 upload = upload_of_data(&r->data_id);
  part_key(op->place.partition, &upload, part->number, r->part_key);
  peer_call_release(&r->look);
  r->look = (struct peer_call){.req = op->calls[r - op->readings].req, .done = reading_looked};
  r->look.req.verb = PEER_LOOK;

  r->look.req.bucket = space_uuid(&op->place.bucket, SPACE_PARTS);
  r->look.req.key = slice_of(r->part_key, sizeof r->part_key);
  r->look.req.ver = version_of_id(&part->op_id);
  r->look.req.look = (struct look_request){.target = {PLACE_KEEP, part->op_id}};
  reading_send(r, &r->look);
}

static void reading_verified(struct peer_call *call) {
  struct reading *r = container_of(call, struct reading, verify);
  const struct where_op *op = r->op;
  peer_call_release(call);
  call->req.verify.unit_first = call->reply.verify.unit_next;
  if (call->reply.err == 0 && call->reply.verify.more)
    reading_send(r, call);
  else if (call->reply.err < 0 || !r->in_parts)
    reading_end(r, call->reply.err);
  else if (!op->manifest.parts || !id128_eq(&r->data_id, &op->manifest.data_id))
    reading_end(r, ERR_UNAVAILABLE);
  else if (r->parts_done < op->manifest.count)
    reading_look(r, &op->manifest.parts[r->parts_done++]);
  else
    reading_end(r, 0);
}

static void where_read_chunks(struct where_op *op) {
  op->deadline_ms = env_now_ms(op->worker->objects.env) + WHERE_READ_MS;
  op->pending = 1;
  for (unsigned i = 0; i < op->place.n; i++) {
    if (op->readings[i].row.len == 0) continue;
    op->pending++;
    reading_verify(&op->readings[i], &op->calls[i].req, op->readings[i].row);
  }
  where_slot_done(op);
}

/* ---- the rows, and the list of parts ---- */

static void where_parts(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct where_op *op = arg;
  if (err == 0) op->manifest.parts = calloc(count + 1, sizeof *parts);
  for (unsigned i = 0; op->manifest.parts && i < count; i++)
    if (parts[i].size > 0) op->manifest.parts[op->manifest.count++] = parts[i];
  object_get_close(op->manifest.get);
  where_read_chunks(op);
}

static void where_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct where_op *op = arg;
  if (err == 0 && row->manifest_len > 0) {
    op->manifest.data_id = row->data_id;
    object_get_parts(get, where_parts, op);
    return;
  }
  if (err == 0) object_get_close(get);
  where_read_chunks(op);
}

static void where_done(struct peer_call *call) {
  static const struct object_get_ops ops = {.found = where_found};
  struct where_op *op = container_of(call - call->req.slot, struct where_op, calls[0]);
  struct object_layer *o = &op->worker->objects;
  struct slice body = slice_of(call->reply.body, call->reply.body_len);
  struct peer_rows rows;
  if (call->reply.err == 0 && peer_rows_decode(body, &op->place.bucket, op->key, &rows) == 0 &&
      rows.count > 0 && row_has_data(&rows.rows[0].row) && object_layer_level(o) >= LEVEL_REPAIR) {
    const struct peer_row *top = &rows.rows[0];
    op->readings[call->req.slot] = (struct reading){.op = op,
                                                    .row = top->bytes,
                                                    .data_id = top->row.data_id,
                                                    .in_parts = top->row.manifest_len > 0};
    op->manifest.wanted |= top->chosen && top->row.manifest_len > 0;
  }
  if (--op->pending > 0) return;
  if (!op->manifest.wanted ||
      object_get_start(o, &op->bucket, op->key, true, &ops, op, &op->manifest.get) < 0)
    where_read_chunks(op);
}

static void where_bucket(void *arg, int err, const struct bucket_info *info) {
  struct where_op *op = arg;
  struct object_layer *o = &op->worker->objects;
  if (err < 0) {
    admin_answer_words(op->req, err == ERR_NO_SUCH_BUCKET ? 404 : 503, err_words(err));
    free(op);
    return;
  }
  op->bucket = *info;
  op->place = object_layer_place(o, info->pool, &info->uuid, op->key);
  op->pending = op->place.n;
  for (unsigned i = 0; i < op->place.n; i++) {
    object_layer_request(o, &op->place, i, op->key, PEER_READ, &op->calls[i]);
    op->calls[i].done = where_done;
    op->calls[i].peer = op->place.peers[i];
    peer_send(op->place.peers[i], &op->calls[i]);
  }
}

void admin_where(struct worker *w, struct http_request *req) {
  uint8_t bucket[CONFIG_NAME_BYTES_MAX + 1];
  size_t bucket_len, key_len;
  struct where_op *op = calloc(1, sizeof *op);
  if (!op || admin_param(req, "bucket", bucket, sizeof bucket, &bucket_len) < 0 ||
      admin_param(req, "key", op->key_bytes, sizeof op->key_bytes, &key_len) < 0 || key_len == 0) {
    free(op);
    admin_answer_words(req, 400, "wants ?bucket=NAME&key=KEY, percent-encoded");
    return;
  }
  op->worker = w;
  op->req = req;
  op->key = slice_of(op->key_bytes, key_len);
  bucket_lookup(&w->objects, slice_of(bucket, bucket_len), false, where_bucket, op);
}
