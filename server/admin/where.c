/* where.c: the rows of one key on each of its drives. A drive reads the newest chunk again, so that
 * "whole" is more than a record of its index. */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/op.h"

struct where_op {
  struct worker *worker;
  struct http_request *req;
  uint8_t key_bytes[KEY_BYTES_MAX + 1];
  struct slice key;
  struct key_place place;
  unsigned pending;
  struct peer_call calls[MAP_SLOTS_MAX], verifies[MAP_SLOTS_MAX];
};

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
    int read = j == 0 ? op->verifies[i].reply.err : 0;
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
  free(op);
}

static void where_verified(struct peer_call *call) {
  peer_call_release(call);
  call->req.unit_first = call->reply.ver.hlc;
  if (call->reply.err == 0 && (call->reply.flags & PEER_MORE))
    peer_send(call->peer, call);
  else
    where_slot_done(container_of(call - call->req.slot, struct where_op, verifies[0]));
}

static void where_done(struct peer_call *call) {
  struct where_op *op = container_of(call - call->req.slot, struct where_op, calls[0]);
  struct peer_call *verify = &op->verifies[call->req.slot];
  struct slice body = slice_of(call->reply.body, call->reply.body_len);
  struct peer_rows rows;
  if (call->reply.err < 0 || peer_rows_decode(body, &op->place.bucket, op->key, &rows) < 0 ||
      rows.count == 0 || object_layer_level(&op->worker->objects) < LEVEL_REPAIR) {
    where_slot_done(op);
    return;
  }
  *verify = (struct peer_call){.req = call->req, .done = where_verified};
  verify->req.verb = PEER_VERIFY;
  verify->req.row = rows.rows[0].bytes;
  peer_send(call->peer, verify);
}

static void where_bucket(void *arg, int err, const struct bucket_info *info) {
  struct where_op *op = arg;
  struct object_layer *o = &op->worker->objects;
  if (err < 0) {
    admin_answer_words(op->req, err == ERR_NO_SUCH_BUCKET ? 404 : 503, err_words(err));
    free(op);
    return;
  }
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
