/* life.c: whether a drive may vote, and in which epochs (docs/repair.md, a drive that returns).
 *
 *   VOTES -> a host remembers a later transaction -> LOST -> WIPE -> SYNCING -> JOIN
 *
 * A LOST drive keeps all that it has until its peers have proven that they can replace it. This
 * file also keeps the record of the drive's scrub, because each return owes one. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"
#include "storage/protocol/wire/wire.h"

#define SYS_LIFE "life"
#define SYS_SCRUB "scrub"
#define LIFE_BYTES 34
/* A new life counts on so far above the old one that no memory of that can reach it. */
#define SERIAL_LEAP (1ull << 32)
#define EPOCH_NEW_LIFE_MIN (1u << 30)

int life_format_lost(struct store_txn *txn) {
  const uint8_t value[LIFE_BYTES] = {[16] = LEVEL_FIRST, [17] = STANDING_SYNCING};
  return store_put(txn, STORE_SYS, SLICE_LIT(SYS_LIFE), slice_of(value, sizeof value));
}

int life_load(struct drive *d, struct store_txn *txn) {
  struct slice v;
  uint32_t first = d->identity.epoch;
  d->life = (struct drive_life){.level = LEVEL_FIRST, .epoch_low = first, .epoch = first};
  int err = store_get(txn, STORE_SYS, SLICE_LIT(SYS_LIFE), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  struct byte_reader r = byte_reader_of(v);
  d->life.serial = get_u64(&r);
  d->life.epoch_low = get_u32(&r);
  d->life.epoch = get_u32(&r);
  d->life.level = get_u8(&r);
  d->life.standing = get_u8(&r);
  d->life.waves.low = get_u32(&r);
  d->life.waves.arrived = get_u32(&r);
  d->life.waves.evicted = get_u32(&r);
  d->life.waves.joined = get_u32(&r);
  atomic_store(&d->boot_serial, d->life.serial);
  atomic_store(&d->shown.serial, d->life.serial);
  /* A new index knows nothing of its former life. Counting on from the clock spares it a second
   * sync when a host that was away remembers that life. */
  if (d->life.serial == 0) atomic_store(&d->lost_serial, d->wall_ms() << 16);
  return r.failed || d->life.standing > STANDING_SYNCING ? ERR_CORRUPT : 0;
}

int life_store(struct drive *d) {
  struct drive_life *life = &d->batch.life;
  uint8_t value[LIFE_BYTES];
  store_be64(value, ++life->serial);
  store_be32(value + 8, life->epoch_low);
  store_be32(value + 12, life->epoch);
  value[16] = life->level;
  value[17] = life->standing;
  store_be32(value + 18, life->waves.low);
  store_be32(value + 22, life->waves.arrived);
  store_be32(value + 26, life->waves.evicted);
  store_be32(value + 30, life->waves.joined);
  return batch_put(d, STORE_SYS, SLICE_LIT(SYS_LIFE), slice_of(value, sizeof value));
}

void life_publish(struct drive *d) {
  uint64_t lost = atomic_load(&d->lost_serial);
  bool leapt = d->batch.life.serial - d->life.serial >= SERIAL_LEAP;
  d->life = d->batch.life;
  atomic_store(&d->shown.epochs, (uint64_t)d->life.epoch_low << 32 | d->life.epoch);
  atomic_store(&d->shown.wave_low, d->life.waves.low);
  atomic_store(&d->shown.arrived, d->life.waves.arrived);
  atomic_store(&d->shown.evicted, d->life.waves.evicted);
  atomic_store(&d->shown.level, d->life.level);
  atomic_store(&d->shown.standing, d->life.standing);
  atomic_store(&d->shown.serial, d->life.serial);
  if (d->life.standing == STANDING_VOTES) atomic_store(&d->written_off, false);
  if (leapt) atomic_store(&d->boot_serial, d->life.serial);
  if (leapt && lost < d->life.serial) atomic_compare_exchange_strong(&d->lost_serial, &lost, 0);
  if (d->committed) d->committed(d->committed_arg, d);
}

struct drive_life life_published(struct drive *d) {
  uint64_t epochs = atomic_load(&d->shown.epochs);
  return (struct drive_life){.epoch_low = (uint32_t)(epochs >> 32),
                             .epoch = (uint32_t)epochs,
                             .waves = {.low = atomic_load(&d->shown.wave_low),
                                       .arrived = atomic_load(&d->shown.arrived),
                                       .evicted = atomic_load(&d->shown.evicted)},
                             .level = atomic_load(&d->shown.level),
                             .standing = atomic_load(&d->shown.standing)};
}

bool drive_votes(const struct drive *d) {
  return !drive_failed(d) && !atomic_load(&d->lost_serial) &&
         atomic_load(&d->shown.standing) == STANDING_VOTES;
}

uint32_t drive_epoch(const struct drive *d) {
  return (uint32_t)atomic_load(&d->shown.epochs);
}

unsigned drive_level(const struct drive *d) {
  return atomic_load(&d->shown.level);
}

struct drive_serial drive_serial_of(const struct drive *d) {
  return (struct drive_serial){atomic_load(&d->shown.serial), d->identity.boot_nonce};
}

bool drive_doubt(struct drive *d, struct drive_serial heard) {
  if (heard.boot_nonce == d->identity.boot_nonce || heard.number <= atomic_load(&d->boot_serial))
    return false;
  uint64_t known = 0;
  while (known < heard.number &&
         !atomic_compare_exchange_weak(&d->lost_serial, &known, heard.number))
    continue;
  return known == 0;
}

void life_note_loss(struct drive *d) {
  struct drive_life *life = &d->batch.life;
  uint64_t lost = atomic_load(&d->lost_serial);
  if (!lost) return;
  life->standing = STANDING_LOST;
  life->serial = MAX(life->serial, lost) + SERIAL_LEAP;
  /* The drive has forgotten which epochs it has retired, so it leaves them all behind. */
  life->epoch = EPOCH_NEW_LIFE_MIN + (uint32_t)(d->store->ops->random(d->store) >> 34);
  life->epoch_low = life->epoch;
  d->batch.dirty = true;
}

int life_admits(const struct drive_life *life, struct drive *d, const struct peer_request *req,
                struct peer_reply *reply) {
  unsigned traits = peer_verb_traits(req->verb);
  bool votes = !atomic_load(&d->lost_serial) && life->standing == STANDING_VOTES;
  if ((traits & VERB_VOTES) && !votes && !MUTANT(VOTES_WHILE_SYNCING)) return ERR_NO_VOTE;
  if (!(traits & VERB_FENCED) && !((traits & VERB_PLACED) && req->epoch)) return 0;
  uint32_t epoch = (uint32_t)req->epoch, wave = epoch_wave(req->epoch);
  if ((req->epoch & EPOCH_ARRIVING) && life->waves.arrived < wave && !MUTANT(MOVE_WITHOUT_SYNC))
    return ERR_NO_VOTE;
  bool open = !(traits & VERB_FENCED) || (epoch >= life->epoch_low && epoch <= life->epoch);
  if (open && wave >= life->waves.low) return 0;
  reply->epoch = life->epoch;
  return ERR_STALE_EPOCH;
}

int drive_install(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct drive_life *life = &d->batch.life;
  d->batch.dirty = true;
  if (req->epoch == 0) {
    reply->install.opened = ++life->epoch;
    return 0;
  }
  uint32_t epoch = (uint32_t)req->epoch, wave = epoch_wave(req->epoch);
  if (epoch <= life->epoch && !MUTANT(NO_EPOCH)) life->epoch_low = MAX(life->epoch_low, epoch);
  if (!MUTANT(NO_WAVE)) life->waves.low = MAX(life->waves.low, wave);
  reply->install.intact = life->waves.joined < wave || MUTANT(CLONE_OF_LOST);
  reply->install.highest = d->batch.counters.highest;
  return 0;
}

/* ---- the scrub's record ---- */

struct scrub_state scrub_get(struct store_txn *txn) {
  struct slice v;
  if (store_get(txn, STORE_SYS, SLICE_LIT(SYS_SCRUB), &v) < 0) return (struct scrub_state){0};
  struct byte_reader r = byte_reader_of(v);
  struct scrub_state s = scrub_state_get(&r);
  return r.failed ? (struct scrub_state){0} : s;
}

static int scrub_put(struct drive *d, const struct scrub_state *s) {
  struct byte_writer w = {.max = 2 * WORK_CURSOR_BYTES_MAX};
  scrub_state_put(&w, s);
  int err =
      w.failed ? -ENOMEM : batch_put(d, STORE_SYS, SLICE_LIT(SYS_SCRUB), slice_of(w.data, w.len));
  byte_writer_free(&w);
  return err;
}

/* A scrub that begins again takes over the duties of the one that it replaces. */
int scrub_start(struct drive *d, unsigned flags) {
  struct scrub_state old = scrub_get(d->batch.txn);
  return scrub_put(d, &(struct scrub_state){.number = old.number + 1,
                                            .started_ms = d->wall_ms(),
                                            .finished_ms = old.finished_ms,
                                            .flags = (uint8_t)(old.flags | flags)});
}

static int scrub_note(struct drive *d, const struct peer_request *req) {
  struct scrub_state s = scrub_get(d->batch.txn);
  if (req->maintain.note.cursor.len > WORK_CURSOR_BYTES_MAX) return ERR_INVALID;
  if (s.number != req->maintain.note.scrub_number || !s.flags) return ERR_CONFLICT;
  s.cursor = req->maintain.note.cursor;
  s.rows += req->maintain.note.rows;
  s.findings += req->maintain.note.findings;
  if (s.cursor.len == 0) {
    if (s.flags & SCRUB_CHUNKS) s.finished_ms = d->wall_ms();
    s.flags = 0;
  }
  return scrub_put(d, &s);
}

/* ---- TEND ---- */

/* Gateways of the first level left gaps in the queues, so a drive with rows owes a compare. */
static int tend_level(struct drive *d) {
  if (d->batch.life.level >= LEVEL_REPAIR) return 0;
  d->batch.life.level = LEVEL_REPAIR;
  int err = drive_format_raise(d, LEVEL_REPAIR);
  if (err < 0) return err;
  return scrub_start(d, d->batch.counters.rows ? SCRUB_RUNS | SCRUB_HURRIES | SCRUB_OWED : 0);
}

static int chunks_set_aside(struct drive *d, enum store_table table) {
  struct index_key k = {0};
  struct slice v;
  int err;
  while ((err = keys_seek(d->batch.txn, table, &k, &v)) == 0) {
    err = batch_put(d, STORE_ASIDE, index_key_slice(&k), (struct slice){0});
    if (err < 0) return err;
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* Old rows must go, because their tombstones may have been purged. The chunks stay. */
static int tend_wipe(struct drive *d) {
  static const enum store_table tables[] = {STORE_ROWS,  STORE_UNDECIDED, STORE_PROMISED,
                                            STORE_HEAL,  STORE_DROP,      STORE_TRASH,
                                            STORE_PURGE, STORE_ALIAS};
  struct drive_batch *b = &d->batch;
  int err = 0;
  if (b->life.standing != STANDING_LOST) return 0;
  b->life.standing = STANDING_SYNCING;
  b->dirty = b->tallied = b->counters_changed = true;
  if (MUTANT(SYNC_KEEPS_ROWS)) return 0;
  b->counters.rows = 0;
  for (size_t i = 0; i < ARRAY_LEN(tables) && err == 0; i++)
    err = d->store->ops->clear(b->txn, tables[i]);
  if (err == 0) err = usage_forget(d);
  if (err == 0) err = chunks_set_aside(d, STORE_BLOB);
  if (err == 0) err = chunks_set_aside(d, STORE_INLINE);
  heal_tallies_free(d);
  for (unsigned i = 0; i < partition_count; i++) tickets_end(d, i);
  return err < 0 ? batch_break(d, err) : 0;
}

/* The floor stands for every promise that the slots' earlier holder may have given. */
static int tend_vote(struct drive *d, const struct peer_request *req, unsigned scrub_flags) {
  struct drive_waves *waves = &d->batch.life.waves;
  struct version joined = req->maintain.vote.floor;
  struct slice v;
  waves->arrived = MAX(waves->arrived, epoch_wave(req->epoch));
  if (!MUTANT(NO_WAVE)) waves->low = MAX(waves->low, waves->arrived);
  if (store_get(d->batch.txn, STORE_SYS, SLICE_LIT(SYS_JOINED), &v) == 0) {
    struct byte_reader r = byte_reader_of(v);
    struct version earlier = get_version(&r);
    version_raise(&joined, &earlier);
  }
  struct id128 value = version_as_id(&joined);
  int err = MUTANT(SYNC_WITHOUT_FLOOR) ? 0 : floor_raise(d, &req->maintain.vote.floor);
  if (err == 0)
    err = batch_put(d, STORE_SYS, SLICE_LIT(SYS_JOINED), slice_of(&value, sizeof value));
  if (err == 0) err = progress_drop(d, NULL); /* Movers have passed over these slots. */
  if (err == 0 && scrub_flags) err = scrub_start(d, SCRUB_RUNS | SCRUB_HURRIES | scrub_flags);
  return err < 0 ? batch_break(d, err) : 0;
}

static int tend_join(struct drive *d, const struct peer_request *req) {
  if (d->batch.life.standing != STANDING_SYNCING) return ERR_NO_VOTE;
  d->batch.life.standing = STANDING_VOTES;
  d->batch.life.waves.joined = epoch_wave(req->epoch);
  return tend_vote(d, req, SCRUB_CHUNKS | SCRUB_OWED);
}

/* The rows of a restored drive may be the last ones, and a rejoin would wipe them. */
static int tend_write_off(struct drive *d) {
  const unsigned standing = d->batch.life.standing;
  if (standing == STANDING_LOST && d->batch.counters.rows) return ERR_CONFLICT;
  atomic_store(&d->written_off, standing != STANDING_VOTES);
  return 0;
}

int drive_tend(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct drive_life *life = &d->batch.life;
  switch (req->maintain.op) {
    case MAINTAIN_LEVEL:
      return tend_level(d);
    case MAINTAIN_GC:
      if (life->standing != STANDING_VOTES || life->level < LEVEL_REPAIR) return ERR_NO_VOTE;
      return drive_tidy(d, req->maintain.keeps_chunks, &reply->maintain);
    case MAINTAIN_WIPE:
      return tend_wipe(d);
    case MAINTAIN_JOIN:
      return tend_join(d, req);
    case MAINTAIN_WRITE_OFF:
      return tend_write_off(d);
    case MAINTAIN_ARRIVE:
      if (life->standing != STANDING_VOTES) return ERR_NO_VOTE;
      return tend_vote(d, req, req->maintain.vote.owes_compare ? SCRUB_OWED : 0);
    case MAINTAIN_EVICTED:
      life->waves.evicted = MAX(life->waves.evicted, epoch_wave(req->epoch));
      d->batch.dirty = true;
      return 0;
    case MAINTAIN_SCRUB_START:
      return scrub_start(d,
                         SCRUB_RUNS | (req->maintain.scrub_flags & (SCRUB_CHUNKS | SCRUB_HURRIES)));
    case MAINTAIN_SCRUB_NOTE:
      return scrub_note(d, req);
    case MAINTAIN_BANDWIDTH:
      atomic_store(d->bandwidth, req->maintain.bytes_per_second);
      return 0;
    default:
      return ERR_INVALID;
  }
}
