/* sim_repair.c: what heal and purge must have done once the faults have stopped. See sim.h.
 *
 * The checks read the disks themselves. A scrub is asked for only where a bit has flipped, so in
 * most seeds the queues alone must know of everything that a drive lacks. */
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/quota/limits.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_pull.h"

#define REPAIR_TICK_US (1000 * SIM_MS)
#define REPAIR_TICKS_MAX 400

bool repair_can_finish(const struct sim *s) {
  for (unsigned i = 0; i < s->drive_count; i++)
    if (s->drives[i].out) return false;
  return !pull_thin_may_rot(s);
}

/* An epoch without grace is a fault, and a drive may still be rejoining during the last reads. */
void repair_calm(struct sim *s) {
  s->maintenance.epoch_grace_ms = SIM_EPOCH_GRACE_MS;
  list_foreach(it, &s->gateways) {
    struct sim_gateway *gw = container_of(it, struct sim_gateway, link);
    if (gw->maintenance) gw->maintenance->options.epoch_grace_ms = SIM_EPOCH_GRACE_MS;
  }
}

/* Calls `each` for every row of a drive. The entry has its pool. */
static void rows_each(struct sim_drive *d,
                      void (*each)(struct sim_drive *, const struct peer_work *, void *),
                      void *arg) {
  struct peer_request req = {.verb = PEER_WORK,
                             .work = {.list = WORK_ALL, .limit = PEER_LIST_ENTRIES_MAX}};
  struct peer_reply reply;
  struct peer_work e;
  sim_at = d->host;
  drive_read(d->drive, &req, &reply);
  if (reply.err < 0) {
    sim_fail(d->sim, "d%u cannot walk its rows", d->index);
    return;
  }
  struct byte_reader r = byte_reader_of(slice_of(reply.body, reply.body_len));
  while (peer_work_next(&r, &e) > 0) {
    bool system = !space_is_of_bucket(&e.bucket);
    e.pool = (uint8_t)(system ? MAP_POOL_SYSTEM : d->sim->bucket.pool);
    if (!(e.type & (RECORD_BUCKET | RECORD_UPLOAD))) each(d, &e, arg);
  }
  free(reply.body);
}

static bool row_is_held(const struct sim_drive *d, const struct peer_work *e) {
  if (e->pool != MAP_POOL_SYSTEM && instance_of(&e->bucket) != instance_of(&d->sim->bucket.uuid))
    return false;
  return placement_slot_of(d->sim->placement, e->pool, placement_partition(&e->bucket, e->key),
                           d->index) >= 0;
}

static bool upload_is_needed(struct sim_drive *d, struct slice part, bool while_completing) {
  struct sim *s = d->sim;
  struct store_txn *txn;
  struct id128 upload;
  unsigned partition, number;
  bool needed = false;
  SIM_CHECK(part_key_parse(part, &partition, &upload, &number) == 0);
  SIM_CHECK(store_begin(d->drive->store, false, &txn) == 0);
  for (unsigned k = 0; k < s->key_count; k++) {
    uint8_t key[KEY_BYTES_MAX];
    struct key_ref reg = {.bucket = space_uuid(&s->bucket.uuid, SPACE_UPLOADS),
                          .key = slice_of(key, upload_key(slice_str(s->keys[k]), &upload, key))};
    struct upload_view u;
    SIM_CHECK(upload_view(txn, &reg, &u) == 0);
    bool completing = false;
    SIM_CHECK(while_completing || uploads_completing(txn, &u.object, &completing) == 0);
    needed = needed || u.named || (u.has_register && !completing);
  }
  store_abort(txn);
  return needed;
}

/* ---- whole ---- */

/* A flagged version that nothing has ended must be on all its drives, with intact chunks. */
static void row_check_whole(struct sim_drive *d, const struct peer_work *e, void *unused) {
  struct sim *s = d->sim;
  struct row row;
  if (!e->chosen || row_decode(e->row, &e->bucket, e->key, &row) < 0 || row_is_purged(&row)) return;
  if (!row_is_held(d, e)) return;
  /* The end of an upload moves only with its reminder, so a stray part waits for the purge. */
  if ((s->moves || s->migrates) && space_of(&e->bucket) == SPACE_PARTS &&
      !upload_is_needed(d, e->key, false))
    return;
  const struct placement *p = s->placement;
  const uint16_t *drives = placement_slots(p, e->pool, placement_partition(&e->bucket, e->key));
  int lacks = -1;
  for (unsigned slot = 0; slot < p->n[e->pool]; slot++) {
    struct peer_request req = {.verb = PEER_LOOK,

                               .slot = (uint8_t)slot,
                               .bucket = e->bucket,
                               .key = e->key,
                               .ver = e->ver,
                               .look.target = work_target(e),
                               .row = e->row};
    struct peer_reply reply, verified = {0};
    struct peer_look look;
    drive_read(s->drives[drives[slot]].drive, &req, &reply);
    SIM_CHECK(reply.err == 0 && peer_look_get(slice_of(reply.body, reply.body_len), &look) == 0);
    free(reply.body);
    if (look.ended) return;
    req.verb = PEER_VERIFY;
    req.verify = (struct verify_request){0};
    if (drives[slot] == d->index) drive_read(d->drive, &req, &verified);
    /* A drive makes the row at a version's own place by itself, right after a higher one. */
    bool placing = row.keep && s->drives[drives[slot]].disk->tables[STORE_DROP].count;
    if ((!look.bytes.len && !placing) || verified.err < 0) lacks = drives[slot];
  }
  if (lacks >= 0)
    sim_fail(s, "the poll says whole, but d%d lacks %.*s %llx", lacks, (int)e->key.len, e->key.data,
             (unsigned long long)e->ver.hlc);
}

static _waits_ void poll_whole(void *answer) {
  struct state_poll *c = state_poll_take(&sim_current->hosts[0].gateway->o, POLL_PATIENT);
  *(int *)answer = state_poll_whole(c) ? 1 : -1;
  state_poll_close(c);
}

bool repair_says_whole(struct sim *s) {
  static int answer;
  answer = 0;
  SIM_CHECK(fiber_start(s->hosts[0].gateway->o.env, nullptr, "poll", poll_whole, &answer) == 0);
  while (!answer && sim_next(s)) continue;
  return answer > 0;
}

static void row_count_unreadable(struct sim_drive *d, const struct peer_work *e, void *count) {
  *(unsigned *)count += !e->row.len;
}

/* Starts a scrub where a bit has flipped, and again while a row stays unreadable. */
void repair_scrub_rotten(struct sim *s, bool first) {
  for (struct sim_drive *d = s->drives; d < s->drives + s->drive_count; d++) {
    struct peer_request req = {
        .verb = PEER_MAINTAIN,
        .maintain = {.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_CHUNKS | SCRUB_HURRIES}};
    struct peer_reply reply;
    unsigned unreadable = 0;
    if (!drive_votes(d->drive) || (first && !d->rotten)) continue;
    rows_each(d, row_count_unreadable, &unreadable);
    if (!first && !unreadable) continue;
    SIM_CHECK(drive_batch_begin(d->drive) == 0);
    drive_batch_apply(d->drive, &req, &reply);
    SIM_CHECK(drive_batch_commit(d->drive) == 0);
    sim_run_until(s, s->now_us + 8 * REPAIR_TICK_US);
  }
}

void repair_check_whole(struct sim *s) {
  if (!repair_can_finish(s)) return;
  repair_scrub_rotten(s, true);
  for (unsigned ticks = 0; !s->failed && !repair_says_whole(s); ticks++) {
    if (ticks > REPAIR_TICKS_MAX) sim_fail(s, "the heal never ends");
    if (ticks % 16 == 15) repair_scrub_rotten(s, false);
    sim_run_until(s, s->now_us + REPAIR_TICK_US);
  }
  for (unsigned i = 0; i < s->drive_count && !s->failed; i++)
    rows_each(&s->drives[i], row_check_whole, nullptr);
}

/* ---- purged ---- */

struct leftover {
  const char *what;
  bool completing; /* an upload was left in the middle of its complete, and records wait for it */
};

static void row_check_purged(struct sim_drive *d, const struct peer_work *e, void *arg) {
  struct leftover *left = arg;
  enum key_space space = space_of(&e->bucket);
  struct row row;
  if (!row_is_held(d, e))
    left->what = "a row of a slot or instance that has moved";
  else if (!e->row.len || row_decode(e->row, &e->bucket, e->key, &row) < 0)
    left->what = "an unreadable row";
  else if (row_is_purged(&row))
    left->what = row.kind == ROW_KILLED ? "a mark" : "a tombstone";
  else if (d->sim->bucket_gone && e->pool != MAP_POOL_SYSTEM)
    left->what = "a row of a deleted bucket";
  else if (space == SPACE_PARTS && !upload_is_needed(d, e->key, true))
    left->what = "a part";
  else if (space == SPACE_UPLOADS && !slice_eq(row.etag, SLICE_LIT(UPLOAD_OPEN)))
    left->completing = true;
}

static const char *drive_leftover(struct sim_drive *d) {
  const struct disk_table *tables = d->disk->tables;
  struct leftover left = {0};
  if (tables[STORE_ASIDE].count) return "a chunk of its former life";
  rows_each(d, row_check_purged, &left);
  if (left.completing) return nullptr;
  if (left.what) return left.what;
  /* The records of an upload stay as long as its register, which may be open for good. */
  for (size_t i = 0; i < tables[STORE_PROMISED].count; i++) {
    const struct disk_entry *e = &tables[STORE_PROMISED].entries[i];
    if (load_be64(e->value) != UINT64_MAX) return "a promise";
    if (d->sim->late > 0 && !tables[STORE_PURGE].count) continue; /* MUTANTS.md, known limits */
    if (!upload_is_needed(d, slice_of(e->key + KEYS_CTX_BYTES, PARTS_PREFIX_LEN), true))
      return "the end or trace of an upload";
  }
  return !d->sim->uploads && tables[STORE_PURGE].count ? "an entry of the purge queue" : nullptr;
}

void repair_check_purged(struct sim *s) {
  /* Rows of a bucket whose deletion was cut short wait for the next request about it. */
  if (!repair_can_finish(s) || (s->bucket_touched && !s->bucket_gone)) return;
  for (unsigned ticks = 0, i = 0; i < s->drive_count && !s->failed; ticks++) {
    const char *left = drive_leftover(&s->drives[i]);
    if (!left) {
      i++;
      continue;
    }
    if (ticks > REPAIR_TICKS_MAX) sim_fail(s, "d%u keeps %s", i, left);
    if (ticks % 16 == 15) repair_scrub_rotten(s, false);
    sim_run_until(s, s->now_us + REPAIR_TICK_US);
  }
}
