/* where.c: answers with the rows of one key, and the state of its chunks, on each of its drives. */
#include "server/admin/handlers.h"
#include "storage/maintain/operator/operator.h"

#define WHERE_VERIFY_MS 10000 /* The command waits for 30 s. */

static json_t *row_json(const struct peer_row *r, unsigned slot, int verify_err) {
  static const char *const chunk_words[] = {
      [CHUNK_NONE] = "none", [CHUNK_WHOLE] = "whole", [CHUNK_MISSING] = "missing"};
  static const char *const kind_words[] = {[ROW_PUT] = "object", [ROW_TOMB] = "delete marker"};
  const bool damaged = verify_err == ERR_CORRUPT, missing = verify_err == ERR_NOT_FOUND;
  char ver[40], data_id[ID128_HEX_LEN + 1];
  snprintf(ver, sizeof ver, "%016llx-%016llx", (unsigned long long)r->row.ver.hlc,
           (unsigned long long)r->row.ver.nonce);
  id128_hex(&r->row.data_id, data_id);
  json_int_t chunk_bytes = 0;
  if (row_has_data(&r->row)) {
    struct stripe_geometry geometry = row_geometry(&r->row);
    chunk_bytes = (json_int_t)stripe_chunk_len(&geometry, slot);
  }
  json_t *out = json_pack(
      "{s:s, s:s, s:b, s:s, s:I, s:s, s:I}", "version", ver, "kind",
      r->row.kind <= ROW_TOMB ? kind_words[r->row.kind] : "", "chosen", (int)r->chosen, "chunk",
      damaged ? "damaged" : chunk_words[missing ? CHUNK_MISSING : r->chunk_state], "size",
      (json_int_t)r->row.size, "data_id", data_id, "chunk_bytes", chunk_bytes);
  struct foreign foreign;
  char id[VERSION_ID_BYTES_MAX + 1];
  row_version_id(&r->row, id);
  json_object_set_new(out, "version_id", admin_text(id));
  if (row_foreign(&r->row, &foreign)) json_object_set_new(out, "imported", json_true());
  json_object_set_new(out, "modified_ms", json_integer((json_int_t)r->row.mtime_ms));
  if (verify_err < 0 && !damaged && !missing) json_object_set_new(out, "unverified", json_true());
  return out;
}

static json_t *slot_json(const struct cluster_map *map, const struct slot_report *s,
                         unsigned slot) {
  json_t *name = admin_text(map->drives[s->drive].name);
  if (s->err != 0)
    return json_pack("{s:i, s:o, s:s}", "slot", (int)slot, "drive", name, "error",
                     err_words(s->err));
  json_t *rows = json_array();
  for (unsigned i = 0; i < s->rows.count; i++)
    json_array_append_new(rows, row_json(&s->rows.rows[i], slot, i == 0 ? s->verify_err : 0));
  return json_pack("{s:i, s:o, s:o}", "slot", (int)slot, "drive", name, "rows", rows);
}

_waits_ struct admin_reply admin_where(struct worker *w, struct http_request *req) {
  uint8_t name[CONFIG_NAME_BYTES_MAX + 1], key[KEY_BYTES_MAX + 1];
  size_t name_len, key_len;
  if (admin_param(req, "bucket", name, sizeof name, &name_len) < 0 ||
      admin_param(req, "key", key, sizeof key, &key_len) < 0 || key_len == 0)
    return admin_message(400, "expected ?bucket=NAME&key=KEY, percent-encoded");
  struct bucket_info bucket;
  const int err = await_bucket_lookup(&w->objects, slice_of(name, name_len), false, &bucket);
  if (err < 0) return admin_error(err == ERR_NO_SUCH_BUCKET ? 404 : 503, err);
  _cleanup_(key_report_freep) struct key_report *report =
      key_inspect(&w->objects, &bucket, slice_of(key, key_len), WHERE_VERIFY_MS);
  const struct cluster_map *map = w->objects.map;
  json_t *slots = json_array();
  for (unsigned i = 0; i < report->slot_count; i++)
    json_array_append_new(slots, slot_json(map, &report->slots[i], i));
  return admin_json(200, json_pack("{s:s, s:i, s:o}", "pool", map->pools[report->pool].name,
                                   "partition", (int)report->partition, "slots", slots));
}
