/* heal.c: the heal queue of the whole cluster.
 *
 * The queues of all drives in sight are read one after another, page by page, and merged: the
 * same version of a key is in the queue of every drive that heard of the loss. Drives that do not
 * answer are named in the answer, so that an empty list is not taken for a healthy cluster. A long
 * list ends with `next`, which ?from= takes: the drive's number and its cursor, in hex. */
#include "server/admin/handlers.h"
#include "storage/await/iter.h"
#include "storage/maintain/operator/operator.h"

#define ADMIN_HEAL_ENTRIES_MAX 10000

struct heal_list {
  const struct object_layer *o;
  json_t *entries; /* "bucket uuid hex/key hex" -> entry */
};

/* Returns "" unless the uuid, in hex, is a space in some instance of a known bucket. */
static const char *heal_bucket_name(const json_t *names, const char *hex) {
  char identity[ID128_HEX_LEN + 1];
  struct id128 uuid;
  if (hex_decode(slice_str(hex), uuid.bytes, sizeof uuid) < 0 || !space_is_of_bucket(&uuid))
    return "";
  uuid = bucket_identity(&uuid);
  id128_hex(&uuid, identity);
  return text_of(names, identity);
}

static json_t *heal_entry_new(const struct object_layer *o, const struct peer_key_entry *e,
                              const char *uuid, const char *hex, const char *ver) {
  bool system = id128_eq(&e->bucket, &bucket_system_uuid);
  json_t *key = json_stringn((const char *)e->key.data, e->key.len);
  if (!key) key = json_string("");
  return json_pack("{s:s, s:o, s:s, s:s, s:s, s:i, s:s, s:o}", "bucket_uuid", uuid, "key", key,
                   "key_hex", hex, "version", ver, "pool", o->map->pools[e->pool].name, "partition",
                   e->partition, "kind", system ? "bucket" : "object", "slots", json_array());
}

static void heal_entry_slots(const struct object_layer *o, const struct peer_key_entry *e,
                             json_t *slots) {
  const uint16_t *drives = placement_slots(o->placement, e->pool, e->partition);
  for (unsigned i = 0; i < o->map->pools[e->pool].n; i++) {
    bool known = false;
    if (!(e->missing & 1u << i)) continue;
    for (size_t j = 0; j < json_array_size(slots); j++)
      known |= number_of(json_array_get(slots, j), "slot") == i;
    if (!known)
      json_array_append_new(slots, json_pack("{s:i, s:o}", "slot", (int)i, "drive",
                                             admin_text(o->map->drives[drives[i]].name)));
  }
}

/* A key is there once, with its newest version in any queue: a drive that was away when the key was
 * written again still has the older one in its own. */
static void heal_entry(void *arg, const struct peer_key_entry *e) {
  const struct heal_list *list = arg;
  const struct object_layer *o = list->o;
  char uuid[ID128_HEX_LEN + 1], id[ID128_HEX_LEN + 2 * KEY_BYTES_MAX + 2],
      hex[2 * KEY_BYTES_MAX + 1], ver[40];
  if (e->key.len > KEY_BYTES_MAX || e->pool >= o->map->pool_count ||
      e->partition >= partition_count)
    return;
  id128_hex(&e->bucket, uuid);
  hex_encode(e->key.data, e->key.len, hex);
  snprintf(id, sizeof id, "%s/%s", uuid, hex);
  snprintf(ver, sizeof ver, "%016llx-%016llx", (unsigned long long)e->ver.hlc,
           (unsigned long long)e->ver.nonce);
  json_t *entry = json_object_get(list->entries, id);
  int newer = entry ? strcmp(ver, text_of(entry, "version")) : 1;
  if (newer < 0) return;
  if (newer > 0) {
    entry = heal_entry_new(o, e, uuid, hex, ver);
    json_object_set_new(list->entries, id, entry);
  }
  if (e->reason) json_object_set_new(entry, "set_aside", json_string(heal_reason_words(e->reason)));
  heal_entry_slots(o, e, json_object_get(entry, "slots"));
}

/* Returns the entries as an array. If the buckets cannot be listed, they have only uuids. */
static _waits_ json_t *heal_entries_named(struct object_layer *o, json_t *entries) {
  json_auto_t *names = json_object(); /* by the bucket's identity, in hex */
  _cleanup_(iter_free) struct iter it = {o, .page_items = 1000};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    const struct id128 identity = bucket_identity(&b->uuid);
    char hex[ID128_HEX_LEN + 1];
    id128_hex(&identity, hex);
    json_object_set_new(names, hex, json_string(b->name));
  }
  json_t *list = json_array(), *entry;
  const char *id;
  json_object_foreach(entries, id, entry) {
    const char *name = heal_bucket_name(names, text_of(entry, "bucket_uuid"));
    json_object_set_new(entry, "bucket", json_string(name));
    json_array_append(list, entry);
  }
  return list;
}

static bool heal_resume(const struct http_request *req, unsigned *drive,
                        struct heal_cursor *cursor) {
  uint8_t bytes[2 + HEAL_CURSOR_BYTES_MAX];
  size_t len = 0;
  const int err = admin_param_hex(req, "from", bytes, sizeof bytes, &len);
  if (len < 2) return err == ERR_NOT_FOUND;
  *drive = load_be16(bytes);
  cursor->len = len - 2;
  memcpy(cursor->bytes, bytes + 2, cursor->len);
  return true;
}

_waits_ struct admin_reply admin_heal(struct worker *w, struct http_request *req) {
  struct object_layer *o = &w->objects;
  struct heal_cursor cursor = {0};
  unsigned drive = 0;
  if (!heal_resume(req, &drive, &cursor))
    return admin_message(400, "`from` must be the `next` value of an earlier response");
  json_auto_t *entries = json_object();
  json_t *silent = json_array();
  while (drive < o->map->drive_count) {
    if (o->map->drives[drive].gone)
      cursor.len = 0;
    else if (json_object_size(entries) >= ADMIN_HEAL_ENTRIES_MAX)
      break;
    else if (heal_page_read(o, drive, &cursor, heal_entry, &(struct heal_list){o, entries}) < 0)
      json_array_append_new(silent, admin_text(o->map->drives[drive].name));
    if (cursor.len == 0) drive++;
  }
  const bool truncated = drive < o->map->drive_count;
  char next[4 + 2 * HEAL_CURSOR_BYTES_MAX + 1];
  snprintf(next, sizeof next, "%04x", (uint16_t)drive);
  hex_encode(cursor.bytes, cursor.len, next + 4);
  return admin_json(200, json_pack("{s:o, s:o, s:b, s:s*}", "entries",
                                   heal_entries_named(o, entries), "drives_not_heard", silent,
                                   "truncated", truncated, "next", truncated ? next : nullptr));
}
