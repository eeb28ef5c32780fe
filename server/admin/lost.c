/* lost.c: lists the versions and uploads that cannot be decoded, and gives up those that never can.
 *
 *   census -> buckets -> for each pool and drive, pages of rows -> an inquest for each -> delete
 *
 * The rows of a page are judged side by side. The buckets' homes and settings follow the rows of
 * the system pool, because those may give up a document of settings.
 *
 * The heal queues and the absent drives say which partitions are in danger. Each of those is read
 * from its first drive that votes. The queues' own entries would not do, because they name a part
 * without its object, and nothing of a slot that has not moved. An answer may end with `next`,
 * which ?from= takes: pool, drive and the drive's cursor, in hex. With LOST_BUCKETS as its drive,
 * the cursor is a bucket's identity. The searches of server/lost follow the last pool, each with a
 * number in the place of a pool. */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/handlers.h"
#include "server/lost/search.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/lost/homes.h"
#include "storage/object/lost/inquest.h"
#include "storage/object/lost/settings.h"
#include "storage/protocol/home.h"
#include "storage/protocol/slots.h"

#define LOST_PAGE 64
#define LOST_BUCKETS 0xffff
#define LOST_ANSWER_MS 2000
#define LOST_ANSWER_ENTRIES 2000
#define STATUS_MS 500
#define STATUS_KEYS_MAX 10
#define LOST_NEXT_BYTES_MAX (3 + WORK_CURSOR_BYTES_MAX)

enum { SEARCH_UNDECIDED = 0xf0, SEARCH_BUCKETS, SEARCH_USERS, SEARCHES_OVER };

struct lost_row {
  struct inquest inquest;
  struct lost *lost;
  struct bucket_info stand_in; /* for a row that no bucket of the list has */
  json_t *entry;
};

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
  struct lost_row rows[LOST_PAGE];
  unsigned pending; /* rows, and one while the page is being read */
  bool garbled;
  struct settings_inquest settings;
  size_t bucket_next;
  struct lost_search search;
  uint8_t *partitions; /* behind `lacking` */
  uint32_t lacking[];  /* slots, by partition */
};

static void lost_row_done(struct lost *l);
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
        json_pack("{s:O, s:i, s:i, s:i, s:s*}", "entries", l->entries, "partitions_not_heard",
                  (int)l->unread, "partitions", (int)partition_count, "record_partitions_unread",
                  (int)lost_record_partitions(l->census), "next",
                  l->pool < SEARCHES_OVER ? hex : NULL));
  peer_call_release(&l->call);
  json_decref(l->entries);
  bucket_names_close(&l->buckets);
  census_close(l->census);
  free(l);
}

/* ---- one version ---- */

static json_t *bucket_entry(const struct bucket_info *b, const char *what, const char *state,
                            int err) {
  return json_pack("{s:s, s:s, s:b, s:s, s:s*}", "bucket", b->name, "key", "", what, true, "state",
                   state, "error", err < 0 ? err_words(err) : NULL);
}

/* Returns the bucket whose settings the row holds, or NULL. */
static const struct bucket_info *lost_settings_owner(const struct lost_row *r) {
  const struct inquest *q = &r->inquest;
  const struct bucket_info *b;
  struct id128 id;
  if (!id128_eq(&q->bucket->uuid, &bucket_settings_set) ||
      hex_decode(q->key, id.bytes, sizeof id.bytes) < 0)
    return NULL;
  for (size_t i = 0; (b = bucket_names_at(&r->lost->buckets, i)); i++)
    if (id128_eq(&b->settings, &id)) break;
  return b;
}

static json_t *row_entry(const struct lost_row *r, const char *state, int err) {
  const struct inquest *q = &r->inquest;
  const struct bucket_info *owner = lost_settings_owner(r);
  if (owner) return bucket_entry(owner, "settings", state, err);
  const bool upload = !id128_is_zero(&q->upload);
  char id[ID128_HEX_LEN + 1];
  json_t *entry = lost_entry(q->bucket->name, q->key, state);
  id128_hex(upload ? &q->upload : &q->row.op_id, id);
  json_object_update_new(
      entry, json_pack("{s:s*, s:I, s:s*}", upload ? "upload" : "version",
                       upload || q->row.keep ? id : NULL, "size", (json_int_t)q->row.size, "error",
                       err < 0 ? err_words(err) : NULL));
  return entry;
}

static void lost_forgotten(void *arg, int err) {
  struct lost_row *r = arg;
  const struct inquest *q = &r->inquest;
  if (err == 0)
    log_warn("admin", "%s/%.*s could never be read again, and is given up", q->bucket->name,
             (int)q->key.len, (const char *)q->key.data);
  const bool client_was_faster =
      err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION;
  const bool reported_later = err == 0 && lost_settings_owner(r);
  if (!client_was_faster && !reported_later)
    r->entry = row_entry(r, err == 0 ? "forgotten" : "lost", err);
  lost_row_done(r->lost);
}

static void lost_deleted(void *arg, const struct object_put_result *result) {
  lost_forgotten(arg, result->err);
}

static void lost_killed(void *arg, const struct object_kill_result *result) {
  lost_forgotten(arg, result->err);
}

/* Each way spares what a client has written since. */
static int lost_forget(struct lost_row *r) {
  const struct lost *l = r->lost;
  const struct inquest *q = &r->inquest;
  const struct object_version version = {!q->row.keep, q->row.op_id};
  if (!id128_is_zero(&q->upload))
    return upload_abort_start(l->o, q->bucket, q->key, &q->upload, lost_forgotten, r);
  if (q->row.keep || q->bucket->versioning != VERSIONING_OFF)
    return object_kill_start(l->o, q->bucket, q->key, &version, lost_killed, r);
  struct object_put_args args = {.bucket = q->bucket, .key = q->key, .kind = ROW_TOMB};
  struct object_put *put;
  args.conditions = (struct write_conditions){
      .if_match = q->row.etag, .has_if_mtime = true, .if_mtime_ms = q->row.mtime_ms};
  return object_put_start(l->o, &args, lost_deleted, r, &put);
}

static void lost_judged(struct inquest *q) {
  struct lost_row *r = container_of(q, struct lost_row, inquest);
  if (q->finding == FOUND_LOST && r->lost->req->method == HTTP_M_DELETE) {
    int err = lost_forget(r);
    if (err < 0) lost_forgotten(r, err);
    return;
  }
  if (q->finding != FOUND_READABLE)
    r->entry = row_entry(r, q->finding == FOUND_LOST ? "lost" : "waiting", 0);
  lost_row_done(r->lost);
}

/* Stands in for a set of kofn's own documents. */
static const struct bucket_info *lost_set(struct lost_row *r, const struct id128 *uuid) {
  const struct lost_name name = lost_name_of(&r->lost->buckets, uuid);
  r->stand_in = bucket_system();
  r->stand_in.uuid = *uuid;
  memcpy(r->stand_in.name, name.text, sizeof name.text);
  return &r->stand_in;
}

/* Stands in for a bucket whose record is lost, if the row's code tells the pool. It has the name
 * that `kofn rescue` gives it. */
static const struct bucket_info *lost_nameless(struct lost_row *r, const struct id128 *uuid,
                                               const struct row *row) {
  const struct lost *l = r->lost;
  const struct cluster_map *map = l->census->map;
  const struct id128 objects = space_uuid(uuid, SPACE_OBJECTS);
  if (!id128_eq(&objects, uuid)) return NULL;
  if (bucket_names_find_any(&l->buckets, uuid)) return NULL; /* It is a bucket's other home. */
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    if (profile_eq(&map->pools[i].profile, &row->profile) != (i == l->pool)) return NULL;
  r->stand_in = (struct bucket_info){.name = "_",
                                     .uuid = *uuid,
                                     .pool = l->pool,
                                     .state = BUCKET_ACTIVE,
                                     .versioning = VERSIONING_SUSPENDED};
  id128_hex(uuid, r->stand_in.name + 1);
  return &r->stand_in;
}

/* Returns false for a row that has nothing to lose, or is not of this pool. */
static bool lost_inquire(struct lost *l, struct lost_row *r, const struct peer_work *e) {
  struct inquest *q = &r->inquest;
  const bool upload = space_of(&e->bucket) == SPACE_UPLOADS;
  const struct id128 uuid = upload ? space_uuid(&e->bucket, SPACE_OBJECTS) : e->bucket;
  if (!e->chosen) return false;
  memset(r, 0, sizeof *r);
  r->lost = l;
  q->bucket =
      space_is_of_bucket(&uuid) ? bucket_names_find(&l->buckets, &uuid) : lost_set(r, &uuid);
  q->census = l->census;
  q->key = e->key;
  q->done = lost_judged;
  if (row_decode(e->row, &e->bucket, e->key, &q->row) < 0 || q->row.kind != ROW_PUT) return false;
  if (!q->bucket && l->pool != MAP_POOL_SYSTEM) q->bucket = lost_nameless(r, &uuid, &q->row);
  if (!q->bucket || q->bucket->pool != l->pool) return false;
  if (upload ? upload_key_parse(e->key, &q->key, &q->upload) < 0 : !row_has_data(&q->row))
    return false;
  inquest_start(q);
  return true;
}

/* ---- the homes and settings of buckets ---- */

static void lost_settings_judged(struct settings_inquest *q) {
  struct lost *l = container_of(q, struct lost, settings);
  const bool forgotten = q->lost && q->forgets && q->err == 0;
  if (forgotten)
    log_warn("admin", "the settings of bucket %s were lost, and are given up", q->bucket->name);
  if (q->lost)
    json_array_append_new(
        l->entries, bucket_entry(q->bucket, "settings", forgotten ? "forgotten" : "lost", q->err));
  lost_next_page(l);
}

static bool lost_asks_settings(const struct lost *l) {
  return l->req->method != HTTP_M_POST && !id128_is_zero(&l->settings.bucket->settings);
}

static void lost_homes_judged(void *arg, bool outdated, int err) {
  struct lost *l = arg;
  const struct bucket_info *b = l->settings.bucket;
  const bool mended = outdated && l->req->method == HTTP_M_POST && err == 0;
  if (mended) log_warn("admin", "the record of bucket %s had lost a move, and is mended", b->name);
  if (outdated)
    json_array_append_new(l->entries,
                          bucket_entry(b, "record", mended ? "mended" : "outdated", err));
  if (lost_asks_settings(l))
    settings_inquest_start(&l->settings);
  else
    lost_next_page(l);
}

/* Returns false after the last bucket, and turns to the next pool. A POST ends there. */
static bool lost_next_bucket(struct lost *l) {
  const unsigned pools = l->census->map->pool_count;
  const bool mends = l->req->method == HTTP_M_POST;
  for (const struct bucket_info *b; (b = bucket_names_at(&l->buckets, l->bucket_next++));) {
    const struct id128 identity = bucket_identity(&b->uuid);
    if (l->cursor_len && memcmp(&identity, l->cursor, sizeof identity) <= 0) continue;
    l->cursor_len = sizeof identity;
    memcpy(l->cursor, &identity, l->cursor_len);
    l->settings =
        (struct settings_inquest){l->o, b, l->req->method == HTTP_M_DELETE, lost_settings_judged};
    if (pools > 2 && homes_inquest_start(l->o, b, mends, lost_homes_judged, l) == 0) return true;
    if (!lost_asks_settings(l)) continue;
    settings_inquest_start(&l->settings);
    return true;
  }
  l->cursor_len = l->drive = 0;
  l->pool = mends ? SEARCHES_OVER : l->pool + 1;
  return false;
}

/* ---- the searches ---- */

static void lost_searched(struct lost_search *s, int err) {
  struct lost *l = container_of(s, struct lost, search);
  l->drive = s->more ? s->drive : 0;
  l->cursor_len = s->more ? s->cursor_len : 0;
  memcpy(l->cursor, s->cursor, l->cursor_len);
  l->pool += !s->more;
  if (l->pool == SEARCH_BUCKETS && l->req->method == HTTP_M_DELETE) l->pool = SEARCHES_OVER;
  if (err < 0)
    lost_finish(l, "a drive has stopped answering; try again");
  else if (s->more)
    lost_finish(l, NULL);
  else
    lost_next_page(l);
}

static void lost_search(struct lost *l) {
  static void (*const searches[])(struct lost_search *) = {lost_search_undecided,
                                                           lost_search_buckets, lost_search_users};
  struct lost_search *s = &l->search;
  *s = (struct lost_search){s->worker,
                            l->census,
                            &l->buckets,
                            l->entries,
                            l->began_ms + LOST_ANSWER_MS,
                            lost_searched,
                            .drive = l->drive,
                            .cursor_len = l->cursor_len};
  memcpy(s->cursor, l->cursor, l->cursor_len);
  searches[l->pool - SEARCH_UNDECIDED](s);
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
  l->drive = l->pool == MAP_POOL_SYSTEM ? LOST_BUCKETS : 0;
  l->pool += l->pool != MAP_POOL_SYSTEM;
}

static void lost_row_done(struct lost *l) {
  if (--l->pending > 0) return;
  for (struct lost_row *r = l->rows; r < l->rows + LOST_PAGE; r++)
    if (r->entry) json_array_append_new(l->entries, TAKE(r->entry));
  if (!l->cursor_len) lost_next_drive(l);
  if (l->garbled)
    lost_finish(l, err_words(ERR_PROTOCOL));
  else
    lost_next_page(l);
}

static void lost_page_read(struct peer_call *call) {
  struct lost *l = container_of(call, struct lost, call);
  struct byte_reader page = byte_reader_of(slice_of(call->reply.body, call->reply.body_len));
  struct peer_work e;
  unsigned count = 0;
  int more;
  if (call->reply.err < 0) {
    lost_finish(l, "a drive has stopped answering; try again");
    return;
  }
  while ((more = peer_work_next(&page, &e)) == 1 && count < LOST_PAGE)
    count += lost_inquire(l, &l->rows[count], &e);
  const struct slice cursor = peer_keys_cursor(&page);
  l->garbled = more != 0 || cursor.len > sizeof l->cursor;
  l->cursor_len = l->garbled ? 0 : cursor.len;
  if (l->cursor_len) memcpy(l->cursor, cursor.data, cursor.len);
  l->pending = count + 1;
  lost_row_done(l);
}

static void lost_next_page(struct lost *l) {
  const unsigned pools = l->census->map->pool_count;
  const bool enough = env_now_ms(l->o->env) - l->began_ms > LOST_ANSWER_MS ||
                      json_array_size(l->entries) >= LOST_ANSWER_ENTRIES;
  while (!enough && l->pool < pools && (l->drive == LOST_BUCKETS || !lost_aim(l))) {
    if (l->drive != LOST_BUCKETS)
      lost_next_drive(l);
    else if (lost_next_bucket(l))
      return;
  }
  if (l->pool >= pools) l->pool = MAX(l->pool, (unsigned)SEARCH_UNDECIDED);
  if (enough || l->pool >= SEARCHES_OVER) {
    lost_finish(l, NULL);
    return;
  }
  if (l->pool >= pools) {
    lost_search(l);
    return;
  }
  peer_call_release(&l->call);
  l->call = (struct peer_call){.done = lost_page_read};
  l->call.req = (struct peer_request){.verb = PEER_WORK,

                                      .timeout_ms = l->o->peer_timeout_ms,
                                      .work = {.list = WORK_ALL,
                                               .slots = slice_of(l->partitions, partition_count),
                                               .cursor = slice_of(l->cursor, l->cursor_len),
                                               .limit = LOST_PAGE}};
  peer_send(l->o->peers[l->drive], &l->call);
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
  l->search.worker = w;
  l->req = req;
  l->entries = json_array();
  l->pool = from[0];
  l->drive = req->method == HTTP_M_POST ? LOST_BUCKETS : load_be16(from + 1);
  l->cursor_len = len / 2 - 3;
  memcpy(l->cursor, from + 3, l->cursor_len);
  if (census_start(l->o, CENSUS_PROBING, lost_counted, l) < 0) lost_finish(l, "out of memory");
}

/* ---- the status ---- */

struct status_search {
  struct lost_search search;
  struct http_request *req;
  json_t *doc;
};

static void status_searched(struct lost_search *s, int err) {
  struct status_search *op = container_of(s, struct status_search, search);
  const bool more = err < 0 || s->more || json_array_size(s->entries) > STATUS_KEYS_MAX;
  while (json_array_remove(s->entries, STATUS_KEYS_MAX) == 0) continue;
  json_object_set_new(op->doc, "undecided",
                      json_pack("{s:o, s:b}", "keys", s->entries, "truncated", more));
  admin_answer_json(op->req, 200, op->doc);
  free(op);
}

void admin_answer_with_undecided(struct worker *w, struct http_request *req, const struct census *c,
                                 json_t *status) {
  struct status_search *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_json(req, 200, status);
    return;
  }
  *op = (struct status_search){.req = req, .doc = status};
  op->search = (struct lost_search){.worker = w,
                                    .census = c,
                                    .entries = json_array(),
                                    .until_ms = env_now_ms(c->o->env) + STATUS_MS,
                                    .done = status_searched};
  lost_search_undecided(&op->search);
}
