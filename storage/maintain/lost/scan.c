/* scan.c: see scan.h.
 *
 *   for each pool and drive: a page of rows -> can each be read? -> delete if asked -> report
 *   after the system pool, for each bucket: is its record outdated? -> are its settings lost?
 *
 * The rows of a page are checked side by side. The buckets follow the system pool, because the scan
 * of that pool may delete a document of settings.
 *
 * The heal queues and the absent drives say which partitions are in danger. Each of those is read
 * from its first drive that serves. The queues' own entries would not do, because they name a part
 * without its object, and nothing of a slot that has not moved. */
#include "storage/maintain/lost/scan.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/log.h"
#include "storage/maintain/lost/check.h"
#include "storage/maintain/lost/instances.h"
#include "storage/maintain/lost/label.h"
#include "storage/maintain/lost/settings.h"
#include "storage/object/bucket/settings.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/slots.h"

#define SCAN_PAGE_ROWS 64

struct scan_row {
  struct loss_check check;
  struct scan *scan;
  struct bucket_info stand_in; /* for a row that no bucket of the list has */
  bool is_loss;
  enum loss_state state;
  int err;
};

struct scan {
  struct lost_scan *caller;
  struct object_layer *o;
  const struct state_poll *poll;
  struct scan_position *at;
  size_t losses;
  struct {
    struct peer_call call;
    struct scan_row rows[SCAN_PAGE_ROWS];
    unsigned count;
    unsigned pending; /* rows, and one while the page is being read */
    bool garbled;
  } page;
  struct settings_check settings; /* of the bucket that has its turn */
  size_t bucket_next;
  uint8_t *wanted;    /* by partition, 0 or WORK_NO_SLOT; behind `lacking` */
  uint32_t lacking[]; /* slots, by partition */
};

static void scan_advance(struct scan *s);
static bool scan_select_partitions(struct scan *s);
static void scan_next_drive(struct scan *s);
static void scan_end(struct scan *s, int err);
static void page_read(struct scan *s);
static void page_answered(struct peer_call *call);
static bool row_check(struct scan *s, struct scan_row *r, const struct peer_work *e);
static void row_checked(struct loss_check *q);
static void row_noted(void *arg, int err, struct slice note);
static int row_forget(struct scan_row *r, struct slice note);
static void row_deleted(void *arg, const struct object_put_result *result);
static void row_version_deleted(void *arg, const struct object_kill_result *result);
static void row_forgotten(void *arg, int err);
static void page_release(struct scan *s);
static bool bucket_check_next(struct scan *s);
static void bucket_record_checked(void *arg, bool outdated, int err);
static void bucket_settings_checked(struct settings_check *q);

static void report(struct scan *s, struct loss loss) {
  s->losses++;
  s->caller->found(s->caller, &loss);
}

/* ---- the walk over pools and drives ---- */

int lost_scan_start(struct lost_scan *caller) {
  struct scan *s = calloc(1, sizeof *s + partition_count * (sizeof *s->lacking + 1));
  if (!s) return -ENOMEM;
  s->caller = caller;
  s->poll = caller->poll;
  s->o = caller->poll->o;
  s->at = &caller->at;
  s->wanted = (uint8_t *)(s->lacking + partition_count);
  scan_advance(s);
  return 0;
}

static void scan_advance(struct scan *s) {
  const bool enough =
      env_now_ms(s->o->env) > s->caller->until_ms || s->losses >= s->caller->losses_max;
  while (!enough && s->at->pool < s->poll->map->pool_count) {
    if (s->at->drive == SCAN_BUCKETS) {
      if (bucket_check_next(s)) return;
    } else if (scan_select_partitions(s)) {
      page_read(s);
      return;
    } else {
      scan_next_drive(s);
    }
  }
  scan_end(s, 0);
}

/* Marks the partitions to read from the drive, and returns whether there are any. */
static bool scan_select_partitions(struct scan *s) {
  const struct state_poll *c = s->poll;
  const unsigned pool = s->at->pool;
  const struct map_pool *mp = &c->map->pools[pool];
  bool any = false;
  memset(s->lacking, 0, partition_count * sizeof *s->lacking);
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; state_poll_votes(c, d) && heal_tally_next(&r, &t);)
      if (t.pool == pool && t.has_data) s->lacking[t.partition] |= t.missing;
  }
  for (unsigned part = 0; part < partition_count; part++) {
    const uint16_t *drives = placement_slots(c->placement, pool, part);
    uint32_t serving = 0;
    for (unsigned i = 0; i < mp->n; i++) serving |= (uint32_t)state_poll_votes(c, drives[i]) << i;
    serving &= ~placement_arriving(c->placement, pool, part);
    const bool reads = serving && drives[slots_first(serving)] == s->at->drive &&
                       slots_count(serving & ~s->lacking[part]) < mp->d;
    s->caller->partitions_unread += !serving && s->at->drive == 0 && !s->at->cursor_len;
    s->wanted[part] = reads ? 0 : WORK_NO_SLOT;
    any = any || reads;
  }
  return any;
}

static void scan_next_drive(struct scan *s) {
  struct scan_position *at = s->at;
  at->cursor_len = 0;
  if (++at->drive < s->poll->map->drive_count) return;
  at->drive = at->pool == MAP_POOL_SYSTEM ? SCAN_BUCKETS : 0;
  at->pool += at->pool != MAP_POOL_SYSTEM;
}

static void scan_end(struct scan *s, int err) {
  struct lost_scan *caller = s->caller;
  peer_call_release(&s->page.call);
  free(s);
  caller->done(caller, err);
}

/* ---- the bucket of a row ---- */

/* Stands in for a set of kofn's own documents. */
static const struct bucket_info *stand_in_for_set(struct scan_row *r, const struct id128 *uuid) {
  const struct lost_name name = lost_name_of(r->scan->caller->buckets, uuid);
  r->stand_in = bucket_system();
  r->stand_in.uuid = *uuid;
  memcpy(r->stand_in.name, name.text, sizeof name.text);
  return &r->stand_in;
}

/* Stands in for a bucket whose record is lost, if the row's erasure code tells the pool. It has the
 * name that `kofn rescue` gives it. */
static const struct bucket_info *stand_in_for_bucket(struct scan_row *r, const struct id128 *uuid) {
  const struct scan *s = r->scan;
  const struct cluster_map *map = s->poll->map;
  const struct id128 objects = space_uuid(uuid, SPACE_OBJECTS);
  if (!id128_eq(&objects, uuid)) return NULL;
  /* A bucket that moves has a second copy in another pool. */
  if (bucket_names_find_any(s->caller->buckets, uuid)) return NULL;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    if (profile_eq(&map->pools[i].profile, &r->check.row.profile) != (i == s->at->pool))
      return NULL;
  r->stand_in = (struct bucket_info){.name = "_",
                                     .uuid = *uuid,
                                     .pool = s->at->pool,
                                     .state = BUCKET_ACTIVE,
                                     .versioning = VERSIONING_SUSPENDED};
  id128_hex(uuid, r->stand_in.name + 1);
  return &r->stand_in;
}

/* Returns the bucket whose settings the row holds, or NULL. */
static const struct bucket_info *settings_owner(const struct scan_row *r) {
  const struct loss_check *q = &r->check;
  const struct bucket_info *b;
  struct id128 id;
  if (!id128_eq(&q->bucket->uuid, &bucket_settings_set) ||
      hex_decode(q->key, id.bytes, sizeof id.bytes) < 0)
    return NULL;
  for (size_t i = 0; (b = bucket_names_at(r->scan->caller->buckets, i)); i++)
    if (id128_eq(&b->settings, &id)) break;
  return b;
}

static struct loss loss_of(const struct scan_row *r) {
  const struct loss_check *q = &r->check;
  const struct bucket_info *owner = settings_owner(r);
  if (owner) return (struct loss){LOSS_SETTINGS, r->state, owner->name, r->err};
  const bool upload = !id128_is_zero(&q->upload);
  struct loss loss = {upload ? LOSS_UPLOAD : LOSS_VERSION,
                      r->state,
                      q->bucket->name,
                      r->err,
                      q->key,
                      .size = q->row.size};
  if (upload)
    id128_hex(&q->upload, loss.id);
  else if (q->row.keep)
    row_version_id(&q->row, loss.id);
  return loss;
}

/* ---- a page of rows ---- */

static void page_read(struct scan *s) {
  peer_call_release(&s->page.call);
  s->page.call = (struct peer_call){.done = page_answered};
  s->page.call.req =
      (struct peer_request){.verb = PEER_WORK,
                            .timeout_ms = s->o->peer_timeout_ms,
                            .work = {.list = WORK_ALL,
                                     .slots = slice_of(s->wanted, partition_count),
                                     .cursor = slice_of(s->at->cursor, s->at->cursor_len),
                                     .limit = SCAN_PAGE_ROWS}};
  peer_send(s->o->peers[s->at->drive], &s->page.call);
}

static void page_answered(struct peer_call *call) {
  struct scan *s = container_of(call, struct scan, page.call);
  struct byte_reader page = byte_reader_of(reply_body(call));
  struct peer_work e;
  int more;
  if (call->reply.err < 0) {
    scan_end(s, ERR_PEER_DOWN);
    return;
  }
  s->page.count = 0;
  while ((more = peer_work_next(&page, &e)) == 1 && s->page.count < SCAN_PAGE_ROWS)
    s->page.count += row_check(s, &s->page.rows[s->page.count], &e);
  const struct slice cursor = peer_keys_cursor(&page);
  s->page.garbled = more != 0 || cursor.len > sizeof s->at->cursor;
  s->at->cursor_len = s->page.garbled ? 0 : cursor.len;
  if (s->at->cursor_len) memcpy(s->at->cursor, cursor.data, cursor.len);
  s->page.pending = s->page.count + 1;
  page_release(s);
}

/* Returns false for a row that has nothing to lose, or is not of this pool. */
static bool row_check(struct scan *s, struct scan_row *r, const struct peer_work *e) {
  struct loss_check *q = &r->check;
  const bool upload = space_of(&e->bucket) == SPACE_UPLOADS;
  const struct id128 uuid = upload ? space_uuid(&e->bucket, SPACE_OBJECTS) : e->bucket;
  if (!e->chosen) return false;
  memset(r, 0, sizeof *r);
  r->scan = s;
  q->bucket = space_is_of_bucket(&uuid) ? bucket_names_find(s->caller->buckets, &uuid)
                                        : stand_in_for_set(r, &uuid);
  q->poll = s->poll;
  q->key = e->key;
  q->done = row_checked;
  if (row_decode(e->row, &e->bucket, e->key, &q->row) < 0 || q->row.kind != ROW_PUT) return false;
  if (!q->bucket && s->at->pool != MAP_POOL_SYSTEM) q->bucket = stand_in_for_bucket(r, &uuid);
  if (!q->bucket || q->bucket->pool != s->at->pool) return false;
  if (upload ? upload_key_parse(e->key, &q->key, &q->upload) < 0 : !row_has_data(&q->row))
    return false;
  loss_check_start(q);
  return true;
}

static void row_checked(struct loss_check *q) {
  struct scan_row *r = container_of(q, struct scan_row, check);
  if (q->finding == FOUND_LOST && r->scan->caller->action == SCAN_FORGET) {
    if (r->scan->caller->note)
      r->scan->caller->note(r->scan->caller, q->bucket, q->key, row_noted, r);
    else
      row_noted(r, 0, (struct slice){0});
    return;
  }
  r->is_loss = q->finding != FOUND_READABLE;
  r->state = q->finding == FOUND_LOST ? LOSS_FINAL : LOSS_WAITING;
  page_release(r->scan);
}

static void row_noted(void *arg, int err, struct slice note) {
  if (err == 0) err = row_forget(arg, note);
  if (err < 0) row_forgotten(arg, err);
}

/* Each way spares what a client has written since. */
static int row_forget(struct scan_row *r, struct slice note) {
  struct object_layer *o = r->scan->o;
  const struct loss_check *q = &r->check;
  const struct object_version version = {!q->row.keep, q->row.op_id};
  if (!id128_is_zero(&q->upload))
    return upload_abort_start(o, q->bucket, q->key, &q->upload, row_forgotten, r);
  if (q->row.keep || q->bucket->versioning != VERSIONING_OFF)
    return object_kill_noted_start(o, q->bucket, q->key, &version, (struct object_kill_note){note},
                                   row_version_deleted, r);
  struct object_put_args args = {
      .bucket = q->bucket, .key = q->key, .kind = ROW_TOMB, .note = note};
  struct object_put *put;
  args.conditions = (struct write_conditions){
      .if_match = q->row.etag, .has_if_mtime = true, .if_mtime_ms = q->row.mtime_ms};
  return object_put_start(o, &args, row_deleted, r, &put);
}

static void row_deleted(void *arg, const struct object_put_result *result) {
  row_forgotten(arg, result->err);
}

static void row_version_deleted(void *arg, const struct object_kill_result *result) {
  row_forgotten(arg, result->err);
}

static void row_forgotten(void *arg, int err) {
  struct scan_row *r = arg;
  const struct loss_check *q = &r->check;
  if (err == 0)
    log_warn("admin", "%s/%.*s could never be read again, and is given up", q->bucket->name,
             (int)q->key.len, (const char *)q->key.data);
  const bool client_was_faster =
      err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION;
  const bool reported_with_bucket = err == 0 && settings_owner(r);
  r->is_loss = !client_was_faster && !reported_with_bucket;
  r->state = err == 0 ? LOSS_FORGOTTEN : LOSS_FINAL;
  r->err = err;
  page_release(r->scan);
}

/* After the last row, reports the losses in the order of the page. */
static void page_release(struct scan *s) {
  if (--s->page.pending > 0) return;
  for (const struct scan_row *r = s->page.rows; r < s->page.rows + s->page.count; r++)
    if (r->is_loss) report(s, loss_of(r));
  if (!s->at->cursor_len) scan_next_drive(s);
  if (s->page.garbled)
    scan_end(s, ERR_PROTOCOL);
  else
    scan_advance(s);
}

/* ---- the records and settings of buckets ---- */

static bool checks_settings(const struct scan *s) {
  return s->caller->action != SCAN_REPAIR && !id128_is_zero(&s->settings.bucket->settings);
}

/* Returns false after the last bucket, and turns to the next pool. */
static bool bucket_check_next(struct scan *s) {
  struct scan_position *at = s->at;
  const bool repairs = s->caller->action == SCAN_REPAIR, forgets = s->caller->action == SCAN_FORGET;
  const bool buckets_can_move = s->poll->map->pool_count > 2;
  for (const struct bucket_info *b; (b = bucket_names_at(s->caller->buckets, s->bucket_next++));) {
    const struct id128 identity = bucket_identity(&b->uuid);
    if (at->cursor_len && memcmp(&identity, at->cursor, sizeof identity) <= 0) continue;
    at->cursor_len = sizeof identity;
    memcpy(at->cursor, &identity, at->cursor_len);
    s->settings = (struct settings_check){s->o, b, forgets, bucket_settings_checked};
    if (buckets_can_move && instances_check_start(s->o, b, repairs, bucket_record_checked, s) == 0)
      return true;
    if (!checks_settings(s)) continue;
    settings_check_start(&s->settings);
    return true;
  }
  at->cursor_len = at->drive = 0;
  at->pool = repairs ? SCAN_POOL_END : at->pool + 1;
  return false;
}

static void bucket_record_checked(void *arg, bool outdated, int err) {
  struct scan *s = arg;
  const char *name = s->settings.bucket->name;
  const bool repaired = outdated && s->caller->action == SCAN_REPAIR && err == 0;
  if (repaired) log_warn("admin", "the record of bucket %s had lost a move, and is mended", name);
  if (outdated)
    report(s, (struct loss){LOSS_RECORD, repaired ? LOSS_REPAIRED : LOSS_OUTDATED, name, err});
  if (checks_settings(s))
    settings_check_start(&s->settings);
  else
    scan_advance(s);
}

static void bucket_settings_checked(struct settings_check *q) {
  struct scan *s = container_of(q, struct scan, settings);
  const char *name = q->bucket->name;
  const bool forgotten = q->lost && q->forgets && q->err == 0;
  if (forgotten) log_warn("admin", "the settings of bucket %s were lost, and are given up", name);
  if (q->lost)
    report(s, (struct loss){LOSS_SETTINGS, forgotten ? LOSS_FORGOTTEN : LOSS_FINAL, name, q->err});
  scan_advance(s);
}
