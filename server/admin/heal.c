/* heal.c: the heal queue of the whole cluster.
 *
 * The queues of all drives in sight are read one after another, page by page, and merged: the
 * same version of a key is in the queue of every drive that heard of the loss. Drives that do not
 * answer are named in the answer, so that an empty list is not taken for a healthy cluster. A long
 * list ends with `next`, which ?from= takes: the drive's number and its cursor, in hex. */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/handlers.h"
#include "storage/maintain/operator/browse.h"
#include "storage/protocol/upload_key.h"

#define ADMIN_HEAL_ENTRIES_MAX 10000

struct heal_op {
  struct worker *worker;
  struct http_request *req;
  json_t *entries; /* "bucket uuid hex/key hex" -> entry */
  json_t *silent;  /* names of drives that did not answer */
  json_t *buckets; /* identity in hex -> name */
  char after[64];  /* bucket_list cursor */
  unsigned drive;
  struct heal_page page;
  bool truncated;
};

static void heal_advance(struct heal_op *op);
static void heal_page_done(struct heal_page *page, int err);
static void heal_buckets(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                         bool truncated);
static void heal_finish(struct heal_op *op);

/* Returns NULL unless the uuid, in hex, is a space in some instance of a known bucket. */
static const char *heal_bucket_name(const struct heal_op *op, const char *hex) {
  char identity[ID128_HEX_LEN + 1];
  struct id128 uuid;
  if (!hex || hex_decode(slice_str(hex), uuid.bytes, sizeof uuid) < 0 || !space_is_of_bucket(&uuid))
    return NULL;
  uuid = bucket_identity(&uuid);
  id128_hex(&uuid, identity);
  return json_string_value(json_object_get(op->buckets, identity));
}

static json_t *heal_entry_new(const struct heal_op *op, const struct peer_key_entry *e,
                              const char *uuid, const char *hex, const char *ver) {
  const struct object_layer *o = &op->worker->objects;
  bool system = id128_eq(&e->bucket, &bucket_system_uuid);
  json_t *key = json_stringn((const char *)e->key.data, e->key.len);
  if (!key) key = json_string("");
  return json_pack("{s:s, s:o, s:s, s:s, s:s, s:i, s:s, s:o}", "bucket_uuid", uuid, "key", key,
                   "key_hex", hex, "version", ver, "pool", o->map->pools[e->pool].name, "partition",
                   e->partition, "kind", system ? "bucket" : "object", "slots", json_array());
}

static void heal_entry_slots(const struct heal_op *op, const struct peer_key_entry *e,
                             json_t *slots) {
  const struct object_layer *o = &op->worker->objects;
  const uint16_t *drives = placement_slots(o->placement, e->pool, e->partition);
  for (unsigned i = 0; i < o->map->pools[e->pool].n; i++) {
    bool known = false;
    if (!(e->missing & 1u << i)) continue;
    for (size_t j = 0; j < json_array_size(slots); j++)
      known |=
          json_integer_value(json_object_get(json_array_get(slots, j), "slot")) == (json_int_t)i;
    if (!known)
      json_array_append_new(slots, json_pack("{s:i, s:o}", "slot", (int)i, "drive",
                                             admin_text(o->map->drives[drives[i]].name)));
  }
}

/* A key is there once, with its newest version in any queue: a drive that was away when the key was
 * written again still has the older one in its own. */
static void heal_entry(struct heal_page *page, const struct peer_key_entry *e) {
  struct heal_op *op = container_of(page, struct heal_op, page);
  char uuid[ID128_HEX_LEN + 1], id[ID128_HEX_LEN + 2 * KEY_BYTES_MAX + 2],
      hex[2 * KEY_BYTES_MAX + 1], ver[40];
  const struct object_layer *o = &op->worker->objects;
  if (e->key.len > KEY_BYTES_MAX || e->pool >= o->map->pool_count ||
      e->partition >= partition_count)
    return;
  id128_hex(&e->bucket, uuid);
  hex_encode(e->key.data, e->key.len, hex);
  snprintf(id, sizeof id, "%s/%s", uuid, hex);
  snprintf(ver, sizeof ver, "%016llx-%016llx", (unsigned long long)e->ver.hlc,
           (unsigned long long)e->ver.nonce);
  json_t *entry = json_object_get(op->entries, id);
  int newer = entry ? strcmp(ver, json_string_value(json_object_get(entry, "version"))) : 1;
  if (newer < 0) return;
  if (newer > 0) {
    entry = heal_entry_new(op, e, uuid, hex, ver);
    json_object_set_new(op->entries, id, entry);
  }
  if (e->reason) json_object_set_new(entry, "set_aside", json_string(heal_reason_words(e->reason)));
  heal_entry_slots(op, e, json_object_get(entry, "slots"));
}

static bool heal_resume(struct heal_op *op, const struct http_request *req) {
  uint8_t text[4 + 2 * HEAL_CURSOR_BYTES_MAX + 1], bytes[2 + HEAL_CURSOR_BYTES_MAX];
  size_t len = 0;
  int err = admin_param(req, "from", text, sizeof text, &len);
  if (err < 0 || len < 4 || hex_decode(slice_of(text, len), bytes, len / 2) < 0)
    return err == ERR_NOT_FOUND;
  op->drive = load_be16(bytes);
  op->page.cursor_len = len / 2 - 2;
  memcpy(op->page.cursor, bytes + 2, op->page.cursor_len);
  return true;
}

void admin_heal(struct worker *w, struct http_request *req) {
  struct heal_op *op = calloc(1, sizeof *op);
  if (!op) {
    http_respond(req, 503, (struct slice){NULL, 0});
    return;
  }
  if (!heal_resume(op, req)) {
    free(op);
    admin_answer_words(req, 400, "`from` is the `next` of an earlier answer");
    return;
  }
  op->worker = w;
  op->req = req;
  op->page.entry = heal_entry;
  op->page.done = heal_page_done;
  op->entries = json_object();
  op->silent = json_array();
  op->buckets = json_object();
  heal_advance(op);
}

static void heal_advance(struct heal_op *op) {
  struct object_layer *o = &op->worker->objects;
  while (op->drive < o->map->drive_count && o->map->drives[op->drive].gone) {
    op->drive++;
    op->page.cursor_len = 0;
  }
  op->truncated =
      op->drive < o->map->drive_count && json_object_size(op->entries) >= ADMIN_HEAL_ENTRIES_MAX;
  if (op->truncated || op->drive >= o->map->drive_count) {
    bucket_list(o, (struct slice){NULL, 0}, (struct slice){NULL, 0}, 1000, heal_buckets, op);
    return;
  }
  heal_page_read(&op->page, o, op->drive);
}

static void heal_page_done(struct heal_page *page, int err) {
  struct heal_op *op = container_of(page, struct heal_op, page);
  if (err < 0)
    json_array_append_new(op->silent, admin_text(op->worker->objects.map->drives[op->drive].name));
  if (page->cursor_len == 0) op->drive++;
  heal_advance(op);
}

static void heal_buckets(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                         bool truncated) {
  struct heal_op *op = arg;
  char uuid[ID128_HEX_LEN + 1];
  for (unsigned i = 0; err == 0 && i < count; i++) {
    const struct id128 identity = bucket_identity(&buckets[i].uuid);
    id128_hex(&identity, uuid);
    json_object_set_new(op->buckets, uuid, json_string(buckets[i].name));
    memcpy(op->after, buckets[i].name, sizeof op->after);
  }
  if (err == 0 && truncated && count > 0)
    bucket_list(&op->worker->objects, slice_str(op->after), (struct slice){NULL, 0}, 1000,
                heal_buckets, op);
  /* Without bucket names the answer shows uuids. */
  else
    heal_finish(op);
}

static void heal_finish(struct heal_op *op) {
  json_t *list = json_array();
  const char *id;
  json_t *entry;
  json_object_foreach(op->entries, id, entry) {
    const char *uuid = json_string_value(json_object_get(entry, "bucket_uuid"));
    const char *name = heal_bucket_name(op, uuid);
    json_object_set_new(entry, "bucket", json_string(name ? name : ""));
    json_array_append(list, entry);
  }
  json_t *doc = json_pack("{s:o, s:O, s:b}", "entries", list, "drives_not_heard", op->silent,
                          "truncated", (int)op->truncated);
  if (op->truncated) {
    char next[4 + 2 * HEAL_CURSOR_BYTES_MAX + 1];
    snprintf(next, sizeof next, "%04x", (uint16_t)op->drive);
    hex_encode(op->page.cursor, op->page.cursor_len, next + 4);
    json_object_set_new(doc, "next", json_string(next));
  }
  json_decref(op->entries);
  json_decref(op->silent);
  json_decref(op->buckets);
  admin_answer_json(op->req, 200, doc);
  free(op);
}
