/* incarnation.c: whether a drive may vote, and in which epochs (docs/internals/repair.md).
 *
 * Every transaction has a serial number, and the hosts remember the last one that they have seen.
 * A drive that starts with a lower number has lost writes. It then begins a new incarnation, which
 * has no vote until it has rejoined (maintain/rejoin.c).
 *
 * Two copies of a drive count through the same numbers, so the hosts also remember which boot made
 * that transaction. If the drive's own transaction of that number is from another boot, another
 * copy has served in its place, and the drive lacks that copy's votes.
 *
 * A drive may crash before it has recorded a loss. Until then, its serial must not displace the one
 * that proves the loss: see drive_serial_to_tell and drive_serial_to_remember. */
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"
#include "storage/protocol/wire/wire.h"
#include "storage/protocol/wire/work_local.h"

#define SYS_INCARNATION "life"
#define INCARNATION_BYTES 34
#define SYS_BOOTS "boots" /* the boot counter, then each boot's first serial and nonce */
/* After a loss the transaction counter jumps by this, above any value that peers remember. */
#define SERIAL_JUMP (1ull << 32)
/* No drive gains this much in a crash loop, and the rest of a jump still counts as a jump. */
#define SERIAL_OUT_OF_REACH (SERIAL_JUMP / 4)
#define EPOCH_AFTER_LOSS_MIN (1u << 30)
constexpr uint8_t DRIVE_LEVEL_FIRST = 1;

int incarnation_format_lost(struct store_txn *txn) {
  const uint8_t value[INCARNATION_BYTES] = {[16] = DRIVE_LEVEL_FIRST, [17] = VOTE_STATE_SYNCING};
  return store_put(txn, STORE_SYS, SLICE_LIT(SYS_INCARNATION), slice_of(value, sizeof value));
}

int incarnation_load(struct drive *d, struct store_txn *txn) {
  struct drive_incarnation *inc = &d->incarnation;
  struct slice v;
  uint32_t first = d->identity.epoch;
  *inc = (struct drive_incarnation){.level = DRIVE_LEVEL_FIRST, .epoch_low = first, .epoch = first};
  int err = store_get(txn, STORE_SYS, SLICE_LIT(SYS_INCARNATION), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  struct byte_reader r = byte_reader_of(v);
  inc->serial = get_u64(&r);
  inc->epoch_low = get_u32(&r);
  inc->epoch = get_u32(&r);
  inc->level = get_u8(&r);
  inc->vote_state = get_u8(&r);
  inc->tranches.low = get_u32(&r);
  inc->tranches.arrived = get_u32(&r);
  inc->tranches.evicted = get_u32(&r);
  inc->tranches.joined = get_u32(&r);
  atomic_store(&d->boot_serial, inc->serial);
  atomic_store(&d->published.serial, inc->serial);
  /* A new index does not know its last serial, so it takes one from the clock. That is above what
   * a host that was away remembers, which would otherwise force a second rejoin. */
  if (inc->serial == 0) atomic_store(&d->lost_serial, d->wall_ms() << 16);
  return r.failed || inc->vote_state > VOTE_STATE_SYNCING ? ERR_CORRUPT : 0;
}

/* An older release records no boots, so the record counts only if the last boot wrote it. */
static void boots_load(struct drive *d, struct slice stored) {
  struct byte_reader r = byte_reader_of(stored);
  if (get_u64(&r) + 1 != d->identity.boot_counter) return;
  const size_t len = MIN(byte_reader_left(&r), sizeof d->boots - d->boots_len);
  if (len) memcpy(d->boots + d->boots_len, stored.data + 8, len);
  d->boots_len += len;
}

int incarnation_boot(struct drive *d) {
  uint8_t value[8 + sizeof d->boots];
  struct slice stored;
  int err = store_get(d->batch.txn, STORE_SYS, SLICE_LIT(SYS_BOOTS), &stored);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  store_be64(d->boots, d->batch.incarnation.serial + 1);
  store_be64(d->boots + 8, d->identity.boot_nonce);
  d->boots_len = DRIVE_BOOT_BYTES;
  if (err == 0) boots_load(d, stored);
  store_be64(value, d->identity.boot_counter);
  memcpy(value + 8, d->boots, d->boots_len);
  return store_put(d->batch.txn, STORE_SYS, SLICE_LIT(SYS_BOOTS),
                   slice_of(value, 8 + d->boots_len));
}

int incarnation_store(struct drive *d) {
  struct drive_incarnation *inc = &d->batch.incarnation;
  uint8_t value[INCARNATION_BYTES];
  store_be64(value, ++inc->serial);
  store_be32(value + 8, inc->epoch_low);
  store_be32(value + 12, inc->epoch);
  value[16] = inc->level;
  value[17] = inc->vote_state;
  store_be32(value + 18, inc->tranches.low);
  store_be32(value + 22, inc->tranches.arrived);
  store_be32(value + 26, inc->tranches.evicted);
  store_be32(value + 30, inc->tranches.joined);
  return batch_put(d, STORE_SYS, SLICE_LIT(SYS_INCARNATION), slice_of(value, sizeof value));
}

struct drive_serial snapshot_serial(const struct drive *d, struct store_txn *txn) {
  struct slice v;
  if (store_get(txn, STORE_SYS, SLICE_LIT(SYS_INCARNATION), &v) < 0 || v.len < sizeof(uint64_t))
    return (struct drive_serial){0};
  return (struct drive_serial){load_be64(v.data), d->identity.boot_nonce};
}

void incarnation_publish(struct drive *d) {
  struct drive_incarnation *inc = &d->incarnation;
  uint64_t lost = atomic_load(&d->lost_serial);
  bool jumped = d->batch.incarnation.serial - inc->serial >= SERIAL_JUMP;
  *inc = d->batch.incarnation;
  atomic_store(&d->published.epochs, (uint64_t)inc->epoch_low << 32 | inc->epoch);
  atomic_store(&d->published.tranche_low, inc->tranches.low);
  atomic_store(&d->published.arrived, inc->tranches.arrived);
  atomic_store(&d->published.evicted, inc->tranches.evicted);
  atomic_store(&d->published.vote_state, inc->vote_state);
  atomic_store(&d->published.serial, inc->serial);
  if (inc->vote_state == VOTE_STATE_VOTING) atomic_store(&d->written_off, false);
  if (jumped) atomic_store(&d->boot_serial, inc->serial);
  if (jumped && lost < inc->serial) atomic_compare_exchange_strong(&d->lost_serial, &lost, 0);
  floor_sample(d);
  if (d->committed) d->committed(d->committed_arg, d);
}

struct drive_incarnation incarnation_published(struct drive *d) {
  uint64_t epochs = atomic_load(&d->published.epochs);
  return (struct drive_incarnation){.epoch_low = (uint32_t)(epochs >> 32),
                                    .epoch = (uint32_t)epochs,
                                    .tranches = {.low = atomic_load(&d->published.tranche_low),
                                                 .arrived = atomic_load(&d->published.arrived),
                                                 .evicted = atomic_load(&d->published.evicted)},
                                    .vote_state = atomic_load(&d->published.vote_state)};
}

bool drive_votes(const struct drive *d) {
  return !drive_failed(d) && !atomic_load(&d->lost_serial) &&
         atomic_load(&d->published.vote_state) == VOTE_STATE_VOTING;
}

uint32_t drive_epoch(const struct drive *d) {
  return (uint32_t)atomic_load(&d->published.epochs);
}

struct drive_serial drive_serial_of(const struct drive *d) {
  return (struct drive_serial){atomic_load(&d->published.serial), d->identity.boot_nonce};
}

bool drive_serial_jumped(uint64_t before, uint64_t now) {
  return now > before && now - before >= SERIAL_JUMP / 2;
}

struct slice drive_boots(const struct drive *d) {
  return slice_of(d->boots, d->boots_len);
}

/* Returns true if a drive with these boots, which has reached `serial`, did not make `heard`. A
 * transaction from before a jump does not count, because the drive rejoins after the jump. */
static bool made_by_copy(struct slice boots, uint64_t serial, struct drive_serial heard) {
  if (!heard.boot_nonce || MUTANT(COPY_UNNOTICED)) return false;
  if (drive_serial_jumped(heard.number, serial)) return false;
  struct byte_reader r = byte_reader_of(boots);
  while (byte_reader_left(&r) >= DRIVE_BOOT_BYTES) {
    const uint64_t first = get_u64(&r);
    const uint64_t nonce = get_u64(&r);
    if (first <= heard.number) return nonce != heard.boot_nonce;
  }
  return false;
}

struct drive_serial drive_serial_to_tell(const struct drive *d) {
  if (atomic_load(&d->lost_serial) && !MUTANT(LOSS_TELLS_SERIAL)) return (struct drive_serial){0};
  return drive_serial_of(d);
}

/* Keeping the copy's number would not do, because a crash loop pushes it out of the boots. */
struct drive_serial drive_serial_to_remember(struct drive_serial known, struct drive_serial told,
                                             struct slice boots) {
  if (told.number <= known.number) return known;
  if (!made_by_copy(boots, told.number, known) || MUTANT(COPY_FORGOTTEN)) return told;
  return (struct drive_serial){told.number + SERIAL_OUT_OF_REACH, known.boot_nonce};
}

static bool lacks_transaction(const struct drive *d, struct drive_serial heard) {
  const uint64_t boot_serial = atomic_load(&d->boot_serial);
  if (heard.boot_nonce == d->identity.boot_nonce) return false;
  return heard.number > boot_serial || made_by_copy(drive_boots(d), boot_serial, heard);
}

bool drive_doubt(struct drive *d, struct drive_serial heard) {
  if (!lacks_transaction(d, heard)) return false;
  uint64_t known = 0;
  while (known < heard.number &&
         !atomic_compare_exchange_weak(&d->lost_serial, &known, heard.number))
    continue;
  return known == 0;
}

void incarnation_note_loss(struct drive *d) {
  struct drive_incarnation *inc = &d->batch.incarnation;
  uint64_t lost = atomic_load(&d->lost_serial);
  if (!lost) return;
  inc->vote_state = VOTE_STATE_LOST;
  inc->serial = MAX(inc->serial, lost) + SERIAL_JUMP;
  /* The drive has forgotten which epochs it has retired, so it leaves them all behind. */
  inc->epoch = EPOCH_AFTER_LOSS_MIN + (uint32_t)(d->store->ops->random(d->store) >> 34);
  inc->epoch_low = inc->epoch;
  d->batch.dirty = true;
}

int incarnation_admits(const struct drive_incarnation *inc, struct drive *d,
                       const struct peer_request *req, struct peer_reply *reply) {
  if (req->verb == PEER_WORK && req->work.list == WORK_LOCAL_ROWS) return 0;
  unsigned traits = peer_verb_traits(req->verb);
  bool votes = !atomic_load(&d->lost_serial) && inc->vote_state == VOTE_STATE_VOTING;
  if ((traits & VERB_VOTES) && !votes && !MUTANT(VOTES_WHILE_SYNCING)) return ERR_NO_VOTE;
  if (!(traits & VERB_FENCED) && !((traits & VERB_PLACED) && req->epoch)) return 0;
  uint32_t epoch = (uint32_t)req->epoch, tranche = epoch_tranche(req->epoch);
  if ((req->epoch & EPOCH_ARRIVING) && inc->tranches.arrived < tranche &&
      !MUTANT(MOVE_WITHOUT_SYNC))
    return ERR_NO_VOTE;
  bool open = !(traits & VERB_FENCED) || (epoch >= inc->epoch_low && epoch <= inc->epoch);
  if (open && tranche >= inc->tranches.low) return 0;
  reply->epoch = inc->epoch;
  return ERR_STALE_EPOCH;
}
