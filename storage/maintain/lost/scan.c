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

#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/base/log.h"
#include "storage/await/await.h"
#include "storage/maintain/lost/check.h"
#include "storage/maintain/lost/register.h"
#include "storage/object/digests.h"
#include "storage/protocol/slots.h"

#define SCAN_PAGE_ROWS 64

struct scan_row {
  struct loss_subject subject;
  struct lost_scan *scan;
  struct bucket_info stand_in; /* for a row that no bucket of the list has */
  bool is_loss;
  enum loss_state state;
  int err;
};

static void report(struct lost_scan *s, struct loss loss) {
  s->losses++;
  s->found(s, &loss);
}

static bool piece_is_over(const struct lost_scan *s) {
  return env_now_ms(fiber_env()) > s->until_ms || s->losses >= s->losses_max || fiber_cancelled();
}

/* ---- the bucket of a row ---- */

/* Stands in for a set of kofn's own documents. */
static const struct bucket_info *stand_in_for_set(struct scan_row *r, const struct id128 *uuid) {
  const struct lost_name name = lost_name_of(r->scan->buckets, uuid);
  r->stand_in = bucket_of_set(uuid);
  memcpy(r->stand_in.name, name.text, sizeof name.text);
  return &r->stand_in;
}

/* Stands in for a bucket whose record is lost, if the row's erasure code tells the pool. It has the
 * name that `kofn rescue` gives it. */
static const struct bucket_info *stand_in_for_bucket(struct scan_row *r, const struct id128 *uuid) {
  const struct lost_scan *s = r->scan;
  const struct cluster_map *map = s->poll->map;
  const struct id128 objects = space_uuid(uuid, SPACE_OBJECTS);
  if (!id128_eq(&objects, uuid)) return nullptr;
  /* A bucket that moves has a second copy in another pool. */
  if (bucket_names_find_any(s->buckets, uuid)) return nullptr;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    if (profile_eq(&map->pools[i].profile, &r->subject.row.profile) != (i == s->at.pool))
      return nullptr;
  r->stand_in = (struct bucket_info){.name = "_",
                                     .uuid = *uuid,
                                     .pool = s->at.pool,
                                     .state = BUCKET_ACTIVE,
                                     .versioning = VERSIONING_SUSPENDED};
  id128_hex(uuid, r->stand_in.name + 1);
  return &r->stand_in;
}

/* Returns the bucket whose settings the row holds, or NULL. */
static const struct bucket_info *settings_owner(const struct scan_row *r) {
  const struct loss_subject *q = &r->subject;
  const struct bucket_info *b;
  struct id128 id;
  if (!id128_eq(&q->bucket->uuid, &bucket_settings_set) ||
      hex_decode(q->key, id.bytes, sizeof id.bytes) < 0)
    return nullptr;
  for (size_t i = 0; (b = bucket_names_at(r->scan->buckets, i)); i++)
    if (id128_eq(&b->settings, &id)) break;
  return b;
}

static struct loss loss_of(const struct scan_row *r) {
  const struct loss_subject *q = &r->subject;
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

/* ---- one row ---- */

/* Returns false for a row that has nothing to lose, or is not of this pool. */
static bool row_parse(struct lost_scan *s, struct scan_row *r, const struct peer_work *e) {
  struct loss_subject *q = &r->subject;
  const bool upload = space_of(&e->bucket) == SPACE_UPLOADS;
  const struct id128 uuid = upload ? space_uuid(&e->bucket, SPACE_OBJECTS) : e->bucket;
  if (!e->chosen) return false;
  memset(r, 0, sizeof *r);
  r->scan = s;
  q->bucket =
      space_is_of_bucket(&uuid) ? bucket_names_find(s->buckets, &uuid) : stand_in_for_set(r, &uuid);
  q->poll = s->poll;
  q->key = e->key;
  if (row_decode(e->row, &e->bucket, e->key, &q->row) < 0 || q->row.kind != ROW_PUT) return false;
  if (!q->bucket && s->at.pool != MAP_POOL_SYSTEM) q->bucket = stand_in_for_bucket(r, &uuid);
  if (!q->bucket || q->bucket->pool != s->at.pool) return false;
  return upload ? upload_key_parse(e->key, &q->key, &q->upload) == 0 : row_has_data(&q->row);
}

/* Each kind of deletion spares what a client has written since. */
static _waits_ int row_forget(const struct scan_row *r) {
  const struct loss_subject *q = &r->subject;
  struct object_layer *o = q->poll->o;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  INVARIANT(r->scan->action == SCAN_FORGET);
  INVARIANT(r->state == LOSS_FINAL);
  if (!id128_is_zero(&q->upload))
    return fiber_await(&wait,
                       upload_abort_start(o, q->bucket, q->key, &q->upload, fiber_done, &wait));
  _cleanup_(byte_writer_free) struct byte_writer bytes = {.max = SIZE_MAX / 2};
  int err = r->scan->note(r->scan, q->bucket, q->key, &bytes);
  if (err < 0) return err;
  const struct slice note = slice_of(bytes.data, bytes.len);
  if (q->row.keep || q->bucket->versioning != VERSIONING_OFF) {
    const struct object_version version = {!q->row.keep, q->row.op_id};
    err = object_kill_noted_start(o, q->bucket, q->key, &version, (struct object_kill_note){note},
                                  await_kill_done, &wait);
    return fiber_await(&wait, err);
  }
  struct object_put_args args = {
      .bucket = q->bucket, .key = q->key, .kind = ROW_TOMB, .note = note};
  char etag[ETAG_BYTES_MAX];
  args.conditions =
      (struct write_conditions){.if_match = digests_etag(&o->digest_keys, q->row.etag, etag),
                                .has_if_mtime = true,
                                .if_mtime_ms = q->row.mtime_ms};
  return await_put(o, &args, nullptr);
}

static _waits_ int row_check(void *rows, size_t i) {
  struct scan_row *r = (struct scan_row *)rows + i;
  const struct loss_subject *q = &r->subject;
  const enum finding finding = loss_check(q);
  r->is_loss = finding != FOUND_READABLE;
  r->state = finding == FOUND_LOST ? LOSS_FINAL : LOSS_WAITING;
  if (finding == FOUND_DAMAGED) r->state = LOSS_DAMAGED;
  if (finding != FOUND_LOST || r->scan->action != SCAN_FORGET) return 0;
  const int err = row_forget(r);
  if (err == 0)
    log_warn("admin", "%s/%.*s was permanently unreadable, and has been deleted", q->bucket->name,
             (int)q->key.len, (const char *)q->key.data);
  const bool client_was_faster =
      err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION;
  const bool reported_with_bucket = err == 0 && settings_owner(r);
  r->is_loss = !client_was_faster && !reported_with_bucket;
  r->state = err == 0 ? LOSS_FORGOTTEN : LOSS_FINAL;
  r->err = err;
  return 0;
}

/* ---- one drive ---- */

/* Marks the partitions to read from the drive with 0, and returns whether there are any. */
static bool partitions_select(struct lost_scan *s, uint8_t *wanted) {
  const struct state_poll *c = s->poll;
  const unsigned pool = s->at.pool;
  const struct map_pool *mp = &c->map->pools[pool];
  bool any = false;
  _cleanup_free_ uint32_t *lacking = xcalloc(partition_count, sizeof *lacking); /* slots */
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; state_poll_votes(c, d) && heal_tally_next(&r, &t);)
      if (t.pool == pool && t.has_data) lacking[t.partition] |= t.missing;
  }
  for (unsigned part = 0; part < partition_count; part++) {
    const uint16_t *drives = placement_slots(c->placement, pool, part);
    uint32_t serving = 0;
    for (unsigned i = 0; i < mp->n; i++) serving |= (uint32_t)state_poll_votes(c, drives[i]) << i;
    serving &= ~placement_arriving(c->placement, pool, part);
    const bool reads = serving && drives[slots_first(serving)] == s->at.drive &&
                       slots_count(serving & ~lacking[part]) < mp->d;
    s->partitions_unread += !serving && s->at.drive == 0 && !s->at.cursor_len;
    wanted[part] = reads ? 0 : WORK_NO_SLOT;
    any = any || reads;
  }
  return any;
}

static _waits_ int page_scan(struct lost_scan *s, const uint8_t *wanted) {
  struct object_layer *o = s->poll->o;
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_WORK,
       .timeout_ms = o->peer_timeout_ms,
       .work = {.list = WORK_ALL,
                .slots = slice_of(wanted, partition_count),
                .cursor = slice_of(s->at.cursor, s->at.cursor_len),
                .limit = SCAN_PAGE_ROWS}}};
  if (await_peer(o->peers[s->at.drive], &call) < 0) return ERR_PEER_DOWN;
  _cleanup_free_ struct scan_row *rows = xcalloc(SCAN_PAGE_ROWS, sizeof *rows);
  struct byte_reader page = byte_reader_of(reply_body(&call));
  size_t count = 0;
  int more;
  for (struct peer_work e; (more = peer_work_next(&page, &e)) == 1 && count < SCAN_PAGE_ROWS;)
    count += row_parse(s, &rows[count], &e);
  const struct slice cursor = peer_keys_cursor(&page);
  if (more != 0 || cursor.len > sizeof s->at.cursor) return ERR_PROTOCOL;
  scan_position_set_cursor(&s->at, cursor);
  const int err = fiber_for_each(count, SCAN_PAGE_ROWS, row_check, rows);
  for (size_t i = 0; i < count; i++)
    if (rows[i].is_loss) report(s, loss_of(&rows[i]));
  return err;
}

static _waits_ int drive_scan(struct lost_scan *s) {
  struct scan_position *at = &s->at;
  _cleanup_free_ uint8_t *wanted = xcalloc(partition_count, 1);
  for (bool more = partitions_select(s, wanted); more; more = at->cursor_len > 0) {
    const int err = page_scan(s, wanted);
    if (err < 0 || (at->cursor_len && piece_is_over(s))) return err;
  }
  at->cursor_len = 0;
  if (++at->drive < s->poll->map->drive_count) return 0;
  at->drive = at->pool == MAP_POOL_SYSTEM ? SCAN_BUCKETS : 0;
  at->pool += at->pool != MAP_POOL_SYSTEM;
  return 0;
}

/* ---- the records and settings of buckets ---- */

static _waits_ void bucket_check_move(struct lost_scan *s, const struct bucket_info *b) {
  const struct register_fault f = register_check_move(s->poll->o, b, s->action == SCAN_REPAIR);
  if (!f.found) return;
  const bool repaired = s->action == SCAN_REPAIR && f.err == 0;
  if (repaired)
    log_warn("admin",
             "the record of bucket %s was missing a move to another pool, and has been repaired",
             b->name);
  report(s, (struct loss){LOSS_RECORD, repaired ? LOSS_REPAIRED : LOSS_OUTDATED, b->name, f.err});
}

static _waits_ void bucket_check_settings(struct lost_scan *s, const struct bucket_info *b) {
  _cleanup_free_ char *substitute = s->substitute ? s->substitute(b->name) : nullptr;
  const struct register_fault f =
      register_check_settings(s->poll->o, b, s->action == SCAN_FORGET, substitute);
  if (!f.found) return;
  const bool forgotten = s->action == SCAN_FORGET && f.err == 0;
  if (forgotten)
    log_warn("admin", "the settings of bucket %s were lost, and have been reset", b->name);
  report(s, (struct loss){LOSS_SETTINGS, forgotten ? LOSS_FORGOTTEN : LOSS_FINAL, b->name, f.err});
}

static _waits_ void buckets_scan(struct lost_scan *s) {
  struct scan_position *at = &s->at;
  const bool buckets_can_move = s->poll->map->pool_count > 2;
  const struct bucket_info *b;
  for (size_t i = 0; (b = bucket_names_at(s->buckets, i)); i++) {
    const struct id128 identity = bucket_identity(&b->uuid);
    if (at->cursor_len && memcmp(&identity, at->cursor, sizeof identity) <= 0) continue;
    scan_position_set_cursor(at, slice_of(&identity, sizeof identity));
    if (buckets_can_move) bucket_check_move(s, b);
    if (s->action != SCAN_REPAIR) bucket_check_settings(s, b);
    if (piece_is_over(s)) return;
  }
  at->cursor_len = at->drive = 0;
  at->pool = s->action == SCAN_REPAIR ? SCAN_POOL_END : at->pool + 1;
}

_waits_ int lost_scan_run(struct lost_scan *s) {
  int err = 0;
  while (err == 0 && s->at.pool < s->poll->map->pool_count && !piece_is_over(s)) {
    if (s->at.drive == SCAN_BUCKETS)
      buckets_scan(s);
    else
      err = drive_scan(s);
  }
  return fiber_cancelled() ? ERR_CANCELLED : err;
}
