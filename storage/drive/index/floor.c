/* floor.c: keeps the drive's highest version and its floor (docs/internals/repair.md, Floors).
 *
 * The floor follows the highest version at a distance of purge_after, by the monotonic clock. The
 * samples for that are kept in memory, so a start begins the wait again. */
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

/* The floor moves in so many steps for each purge_after, so that most surveys write nothing. */
#define FLOOR_STEPS 8
static_assert(DRIVE_FLOOR_SAMPLES > FLOOR_STEPS, "a sample must be old before its slot is reused");

static uint64_t floor_step_ms(const struct drive *d) {
  return d->purge_after_ms / FLOOR_STEPS + 1;
}

/* Brings d->floor.due up to date. */
static void floor_age_samples(struct drive *d, uint64_t now_ms) {
  for (unsigned i = 0; i < DRIVE_FLOOR_SAMPLES; i++)
    if (now_ms - d->floor.samples[i].at_ms >= d->purge_after_ms || MUTANT(FLOOR_AT_ONCE))
      version_raise(&d->floor.due, &d->floor.samples[i].highest);
  atomic_store_explicit(&d->floor.due_hlc, d->floor.due.hlc, memory_order_relaxed);
}

int drive_clock_check(struct drive *d, const struct version *ver) {
  if (!MUTANT(FUTURE_REFUSED)) return ver->hlc > VERSION_HLC_MAX ? ERR_CLOCK : 0;
  uint64_t known_ms = MAX(d->wall_ms(), d->batch.counters.highest.hlc >> VERSION_HLC_SHIFT);
  return (ver->hlc >> VERSION_HLC_SHIFT) > known_ms + VERSION_FUTURE_MS_MAX ? ERR_CLOCK : 0;
}

void drive_note_version(struct drive *d, const struct version *ver) {
  if (version_cmp(&d->batch.counters.highest, ver) >= 0 || ver->hlc > VERSION_HLC_MAX) return;
  d->batch.counters.highest = *ver;
  d->batch.counters_changed = true;
}

uint64_t drive_version_ms(const struct drive *d) {
  return d->counters.highest.hlc >> VERSION_HLC_SHIFT;
}

void floor_sample(struct drive *d) {
  const struct version *highest = &d->counters.highest;
  if (version_cmp(highest, &d->floor.samples[d->floor.newest].highest) <= 0) return;
  const uint64_t now_ms = d->now_ms();
  floor_age_samples(d, now_ms);
  d->floor.newest = (unsigned)(now_ms / floor_step_ms(d) % DRIVE_FLOOR_SAMPLES);
  d->floor.samples[d->floor.newest] = (struct floor_sample){now_ms, *highest};
}

int floor_raise(struct drive *d, const struct version *to) {
  struct version floor;
  struct id128 value = version_as_id(to);
  int err = floor_get(d->batch.txn, &floor);
  if (err < 0 || version_cmp(to, &floor) <= 0) return err;
  drive_note_version(d, to);
  return batch_put(d, STORE_PARTITION, SLICE_LIT(FLOOR_KEY), slice_of(value.bytes, sizeof value));
}

/* The stored floor alone tells no age: a rejoin raises it at once, and purges pass that on. */
bool floor_has_passed(const struct drive *d, struct store_txn *txn, const struct version *ver) {
  struct version floor;
  return ver->hlc <= d->floor.due_hlc && floor_get(txn, &floor) == 0 &&
         version_cmp(ver, &floor) <= 0;
}

bool floor_lags(const struct drive *d, struct store_txn *txn) {
  struct slice counters;
  if (store_get(txn, STORE_SYS, slice_str(SYS_COUNTERS), &counters) < 0) return false;
  struct byte_reader r = byte_reader_of(counters);
  const struct version highest = get_version(&r);
  return !floor_has_passed(d, txn, &highest);
}

int floor_advance(struct drive *d, struct version *ret_floor) {
  floor_age_samples(d, d->now_ms());
  struct version to = d->floor.due;
  if (MUTANT(FLOOR_BY_DATE)) to.hlc = MIN(to.hlc, d->wall_ms() << VERSION_HLC_SHIFT);
  int err = floor_raise(d, &to);
  return err < 0 ? err : floor_get(d->batch.txn, ret_floor);
}
