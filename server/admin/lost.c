/* lost.c: lists the versions and uploads that cannot be decoded, and gives up those that never can.
 *
 *   census -> buckets -> their settings
 *     -> for each pool and drive, pages of rows -> an inquest for each -> delete
 *
 * The heal queues and the absent drives say which partitions are in danger. Each of those is read
 * from its first drive that votes. The queues' own entries would not do, because they name a part
 * without its object, and nothing of a slot that has not moved. An answer may end with `next`,
 * which ?from= takes: pool, drive and the drive's cursor, in hex. In the system pool the cursor is
 * a bucket's uuid. */
#include <stdlib.h>

#include "server/admin/layout.h"
#include "storage/object/lost/inquest.h"
#include "storage/object/lost/settings.h"
#include "storage/object/repair/names.h"
#include "storage/protocol/home.h"
#include "storage/protocol/slots.h"

#define LOST_PAGE 32
#define LOST_ANSWER_MS 2000
#define LOST_ANSWER_ENTRIES 200
#define LOST_NEXT_BYTES_MAX (3 + WORK_CURSOR_BYTES_MAX)

struct lost {
  struct object_layer *o;
  struct http_request *req;
  struct census *census;
  bool votes[MAP_DRIVES_MAX];
  struct bucket_names buckets;
  uint64_t began_ms;
  json_t *entries;
  unsigned unread; /* partitions in which no drive votes */

  unsigned pool, drive;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX];
  size_t cursor_len;
  struct peer_call call;
  struct byte_reader page;
  struct inquest inquest;
  struct bucket_info nameless;
  struct settings_inquest settings;
  size_t bucket_next;
  uint8_t *partitions; /* behind `lacking` */
  uint32_t lacking[];  /* slots, by partition */
};

static void lost_next_row(struct lost *l);
static void lost_next_page(struct lost *l);

static void lost_finish(struct lost *l, const char *failure) {
  uint8_t next[LOST_NEXT_BYTES_MAX] = {(uint8_t)l->pool};
  char hex[2 * sizeof next + 1];
  store_be16(next + 1, (uint16_t)l->drive);
  memcpy(next + 3, l->cursor, l->cursor_len);
  hex_encode(next, 3 + l->cursor_len, hex);
  if (failure)
    admin_answer_words(l->req, 503, failure);
  else
    admin_answer_json(
        l->req, 200,
        json_pack("{s:O, s:i, s:s*}", "entries", l->entries, "partitions_not_heard", (int)l->unread,
                  "next", l->pool < l->census->map->pool_count ? hex : NULL));
  peer_call_release(&l->call);
  json_decref(l->entries);
  bucket_names_close(&l->buckets);
  census_close(l->census);
  free(l);
}

/* ---- one version ---- */

static void lost_report(struct lost *l, const char *state, int err) {
  const struct inquest *q = &l->inquest;
  const bool upload = !id128_is_zero(&q->upload);
  char key[KEY_BYTES_MAX + 1] = "", hex[2 * KEY_BYTES_MAX + 1], id[ID128_HEX_LEN + 1];
  memcpy(key, q->key.data, q->key.len);
  hex_encode(q->key.data, q->key.len, hex);
  id128_hex(upload ? &q->upload : &q->row.op_id, id);
  json_array_append_new(
      l->entries, json_pack("{s:s, s:o, s:s, s:s*, s:I, s:s, s:s*}", "bucket", q->bucket->name,
                            "key", admin_text(key), "key_hex", hex, upload ? "upload" : "version",
                            upload || q->row.keep ? id : NULL, "size", (json_int_t)q->row.size,
                            "state", state, "error", err < 0 ? err_words(err) : NULL));
}

static void lost_forgotten(void *arg, int err) {
  struct lost *l = arg;
  const struct inquest *q = &l->inquest;
  if (err == 0)
    log_warn("admin", "%s/%.*s could never be read again, and is given up", q->bucket->name,
             (int)q->key.len, (const char *)q->key.data);
  /* After these errors a client has been faster. */
  if (err != ERR_PRECONDITION && err != ERR_NO_SUCH_KEY && err != ERR_NO_SUCH_VERSION)
    lost_report(l, err == 0 ? "forgotten" : "lost", err);
  lost_next_row(l);
}

static void lost_deleted(void *arg, const struct object_put_result *result) {
  lost_forgotten(arg, result->err);
}

static void lost_killed(void *arg, const struct object_kill_result *result) {
  lost_forgotten(arg, result->err);
}

/* Each way spares what a client has written since. */
static int lost_forget(struct lost *l) {
  const struct inquest *q = &l->inquest;
  const struct object_version version = {!q->row.keep, q->row.op_id};
  if (!id128_is_zero(&q->upload))
    return upload_abort_start(l->o, q->bucket, q->key, &q->upload, lost_forgotten, l);
  if (q->row.keep || q->bucket->versioning != VERSIONING_OFF)
    return object_kill_start(l->o, q->bucket, q->key, &version, lost_killed, l);
  struct object_put_args args = {.bucket = q->bucket, .key = q->key, .kind = ROW_TOMB};
  struct object_put *put;
  args.conditions = (struct write_conditions){
      .if_match = q->row.etag, .has_if_mtime = true, .if_mtime_ms = q->row.mtime_ms};
  return object_put_start(l->o, &args, lost_deleted, l, &put);
}

static void lost_judged(struct inquest *q) {
  struct lost *l = container_of(q, struct lost, inquest);
  if (q->finding == FOUND_LOST && l->req->method == HTTP_M_DELETE) {
    int err = lost_forget(l);
    if (err < 0) lost_forgotten(l, err);
    return;
  }
  if (q->finding != FOUND_READABLE)
    lost_report(l, q->finding == FOUND_LOST ? "lost" : "waiting", 0);
  lost_next_row(l);
}

/* Stands in for a bucket whose record is lost, if the row's code tells the pool. It has the name
 * that `kofn rescue` gives it. */
static const struct bucket_info *lost_nameless(struct lost *l, const struct id128 *uuid,
                                               const struct row *row) {
  const struct cluster_map *map = l->census->map;
  const struct id128 objects = space_uuid(uuid, SPACE_OBJECTS);
  if (!id128_eq(&objects, uuid)) return NULL;
  for (size_t i = 0; bucket_names_at(&l->buckets, i); i++) /* It may be a bucket's other home. */
    if (bucket_is_same(&bucket_names_at(&l->buckets, i)->uuid, uuid)) return NULL;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    if (profile_eq(&map->pools[i].profile, &row->profile) != (i == l->pool)) return NULL;
  l->nameless = (struct bucket_info){.name = "_",
                                     .uuid = *uuid,
                                     .pool = l->pool,
                                     .state = BUCKET_ACTIVE,
                                     .versioning = VERSIONING_SUSPENDED};
  id128_hex(uuid, l->nameless.name + 1);
  return &l->nameless;
}

/* Returns false for a row that has nothing to lose, or is not of this pool. */
static bool lost_inquire(struct lost *l, const struct peer_work *e) {
  struct inquest *q = &l->inquest;
  const bool upload = space_of(&e->bucket) == SPACE_UPLOADS;
  const struct id128 uuid = upload ? space_uuid(&e->bucket, SPACE_OBJECTS) : e->bucket;
  if (!e->chosen) return false;
  memset(q, 0, sizeof *q);
  q->bucket = bucket_names_find(&l->buckets, &uuid);
  q->census = l->census;
  q->key = e->key;
  q->done = lost_judged;
  if (row_decode(e->row, &e->bucket, e->key, &q->row) < 0 || q->row.kind != ROW_PUT) return false;
  if (!q->bucket) q->bucket = lost_nameless(l, &uuid, &q->row);
  if (!q->bucket || q->bucket->pool != l->pool) return false;
  if (upload ? upload_key_parse(e->key, &q->key, &q->upload) < 0 : !row_has_data(&q->row))
    return false;
  inquest_start(q);
  return true;
}

/* ---- the settings of buckets ---- */

static void lost_settings_judged(struct settings_inquest *q) {
  struct lost *l = container_of(q, struct lost, settings);
  const bool forgotten = q->lost && q->forgets && q->err == 0;
  if (forgotten)
    log_warn("admin", "the settings of bucket %s were lost, and are given up", q->bucket->name);
  if (q->lost)
    json_array_append_new(
        l->entries, json_pack("{s:s, s:s, s:b, s:s, s:s*}", "bucket", q->bucket->name, "key", "",
                              "settings", true, "state", forgotten ? "forgotten" : "lost", "error",
                              q->err < 0 ? err_words(q->err) : NULL));
  lost_next_page(l);
}

/* Returns false after the last bucket, and turns to the next pool. */
static bool lost_next_settings(struct lost *l) {
  for (const struct bucket_info *b; (b = bucket_names_at(&l->buckets, l->bucket_next++));) {
    if (id128_is_zero(&b->settings) || memcmp(&b->uuid, l->cursor, sizeof b->uuid) <= 0) continue;
    l->cursor_len = sizeof b->uuid;
    memcpy(l->cursor, &b->uuid, l->cursor_len);
    l->settings =
        (struct settings_inquest){l->o, b, l->req->method == HTTP_M_DELETE, lost_settings_judged};
    settings_inquest_start(&l->settings);
    return true;
  }
  l->cursor_len = 0;
  l->pool++;
  return false;
}

/* ---- the walk ---- */

/* Notes the partitions to read from the drive, and returns whether there are any. */
static bool lost_aim(struct lost *l) {
  const struct census *c = l->census;
  const struct map_pool *mp = &c->map->pools[l->pool];
  uint32_t *lacking = memset(l->lacking, 0, partition_count * sizeof *lacking);
  l->partitions = (uint8_t *)(lacking + partition_count);
  bool any = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; census_votes(c, d) && heal_tally_next(&r, &t);)
      if (t.pool == l->pool && t.has_data) lacking[t.partition] |= t.missing;
  }
  for (unsigned part = 0; part < partition_count; part++) {
    const uint16_t *slots = placement_slots(c->placement, l->pool, part);
    uint32_t votes = 0;
    for (unsigned s = 0; s < mp->n; s++) votes |= (uint32_t)census_votes(c, slots[s]) << s;
    votes &= ~placement_arriving(c->placement, l->pool, part);
    bool reads = votes && slots[__builtin_ctz(votes)] == l->drive &&
                 slots_count(votes & ~lacking[part]) < mp->d;
    l->unread += !votes && l->drive == 0 && !l->cursor_len;
    l->partitions[part] = reads ? 0 : WORK_NO_SLOT;
    any = any || reads;
  }
  return any;
}

static void lost_next_drive(struct lost *l) {
  l->cursor_len = 0;
  if (++l->drive < l->census->map->drive_count) return;
  l->drive = 0;
  l->pool++;
}

static void lost_page_read(struct peer_call *call) {
  struct lost *l = container_of(call, struct lost, call);
  l->page = byte_reader_of(slice_of(call->reply.body, call->reply.body_len));
  if (call->reply.err < 0)
    lost_finish(l, "a drive has stopped answering; try again");
  else
    lost_next_row(l);
}

static void lost_next_page(struct lost *l) {
  const unsigned pools = l->census->map->pool_count;
  const bool enough = env_now_ms(l->o->env) - l->began_ms > LOST_ANSWER_MS ||
                      json_array_size(l->entries) >= LOST_ANSWER_ENTRIES;
  if (!enough && l->pool == MAP_POOL_SYSTEM && lost_next_settings(l)) return;
  while (!enough && l->pool < pools && !lost_aim(l)) lost_next_drive(l);
  if (enough || l->pool >= pools) {
    lost_finish(l, NULL);
    return;
  }
  peer_call_release(&l->call);
  l->call = (struct peer_call){.done = lost_page_read};
  l->call.req = (struct peer_request){.verb = PEER_WORK,
                                      .mode = WORK_ALL,
                                      .timeout_ms = l->o->peer_timeout_ms,
                                      .prefix = slice_of(l->partitions, partition_count),
                                      .from = slice_of(l->cursor, l->cursor_len),
                                      .limit = LOST_PAGE};
  peer_send(l->o->peers[l->drive], &l->call);
}

static void lost_next_row(struct lost *l) {
  struct peer_work e;
  int more;
  while ((more = peer_work_next(&l->page, &e)) == 1)
    if (lost_inquire(l, &e)) return;
  struct slice cursor = peer_keys_cursor(&l->page);
  if (more < 0 || cursor.len > sizeof l->cursor) {
    lost_finish(l, err_words(ERR_PROTOCOL));
    return;
  }
  l->cursor_len = cursor.len;
  if (cursor.len)
    memcpy(l->cursor, cursor.data, cursor.len);
  else
    lost_next_drive(l);
  lost_next_page(l);
}

static void lost_named(struct bucket_names *names, int err) {
  struct lost *l = container_of(names, struct lost, buckets);
  l->began_ms = env_now_ms(l->o->env);
  if (err < 0)
    lost_finish(l, "the buckets cannot be listed now; try again");
  else
    lost_next_page(l);
}

static void lost_counted(void *arg, struct census *c) {
  struct lost *l = arg;
  l->census = c;
  for (unsigned d = 0; d < c->map->drive_count; d++) l->votes[d] = census_votes(c, d);
  bucket_names_load(&l->buckets, l->o, l->votes, lost_named);
}

void admin_lost(struct worker *w, struct http_request *req) {
  uint8_t from[LOST_NEXT_BYTES_MAX] = {MAP_POOL_SYSTEM}, hex[2 * sizeof from + 1];
  size_t len = 6;
  struct lost *l = NULL;
  int err = admin_param(req, "from", hex, sizeof hex, &len);
  if (err == 0) err = len < 6 ? ERR_INVALID : hex_decode(slice_of(hex, len), from, len / 2);
  if (err < 0 && err != ERR_NOT_FOUND)
    admin_answer_words(req, 400, "`from` is the `next` of an earlier answer");
  else if (object_layer_level(&w->objects) < LEVEL_REPAIR)
    admin_answer_words(req, 409, "this works once every host has been seen to run this release");
  else if (!(l = calloc(1, sizeof *l + partition_count * (sizeof *l->lacking + 1))))
    admin_answer_words(req, 503, "out of memory");
  if (!l) return;
  l->o = &w->objects;
  l->req = req;
  l->entries = json_array();
  l->pool = from[0];
  l->drive = load_be16(from + 1);
  l->cursor_len = len / 2 - 3;
  memcpy(l->cursor, from + 3, l->cursor_len);
  if (census_start(l->o, CENSUS_PROBING, lost_counted, l) < 0) lost_finish(l, "out of memory");
}
