/* batch.c: changes the writer's open transaction, and keeps its highest version and the floor. */
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

int batch_break(struct drive *d, int err) {
  if (d->batch.err == 0) d->batch.err = err;
  return err;
}

int batch_put(struct drive *d, enum store_table table, struct slice key, struct slice value) {
  d->batch.dirty = true;
  int err = store_put(d->batch.txn, table, key, value);
  return err < 0 ? batch_break(d, err) : 0;
}

int batch_del(struct drive *d, enum store_table table, struct slice key) {
  int err = store_del(d->batch.txn, table, key);
  if (err == ERR_NOT_FOUND) return 0;
  d->batch.dirty = true;
  return err < 0 ? batch_break(d, err) : 0;
}

int drive_clock_check(struct drive *d, const struct version *ver) {
  uint64_t known_ms = MAX(d->wall_ms(), d->batch.counters.highest.hlc >> VERSION_HLC_SHIFT);
  return (ver->hlc >> VERSION_HLC_SHIFT) > known_ms + VERSION_FUTURE_MS_MAX ? ERR_CLOCK : 0;
}

void drive_note_version(struct drive *d, const struct version *ver) {
  if (version_cmp(&d->batch.counters.highest, ver) >= 0) return;
  d->batch.counters.highest = *ver;
  d->batch.counters_changed = true;
}

int floor_raise(struct drive *d, const struct version *to) {
  struct version floor;
  struct id128 value = version_as_id(to);
  int err = floor_get(d->batch.txn, &floor);
  if (err < 0 || version_cmp(to, &floor) <= 0) return err;
  drive_note_version(d, to);
  return batch_put(d, STORE_PARTITION, SLICE_LIT(FLOOR_KEY), slice_of(value.bytes, sizeof value));
}

/* The floor moves in steps, so that most surveys write nothing. */
int floor_advance(struct drive *d, struct version *ret_floor) {
  uint64_t now = d->wall_ms(), old_ms = now - MIN(now, d->purge_after_ms);
  struct version to = {(old_ms - old_ms % (d->purge_after_ms / 8 + 1)) << VERSION_HLC_SHIFT, 0};
  if (version_cmp(&d->batch.counters.highest, &to) < 0 && !MUTANT(FLOOR_BY_CLOCK))
    to = d->batch.counters.highest;
  int err = floor_raise(d, &to);
  return err < 0 ? err : floor_get(d->batch.txn, ret_floor);
}

int promised_put(struct drive *d, const struct index_key *prefix, const struct version *ver) {
  const struct id128 value = version_as_id(ver);
  return batch_put(d, STORE_PROMISED, index_key_slice(prefix), slice_of(&value, sizeof value));
}

void batch_note_counts(struct drive *d) {
  struct store_txn *txn = d->batch.txn;
  atomic_store_explicit(&d->stats.rows, d->batch.counters.rows, memory_order_relaxed);
  atomic_store_explicit(&d->stats.undecided, store_count(txn, STORE_UNDECIDED),
                        memory_order_relaxed);
  atomic_store_explicit(&d->stats.heal_entries, store_count(txn, STORE_HEAL), memory_order_relaxed);
  atomic_store_explicit(&d->stats.trash_waiting, store_count(txn, STORE_TRASH),
                        memory_order_relaxed);
  atomic_store_explicit(&d->stats.purge_entries, store_count(txn, STORE_PURGE),
                        memory_order_relaxed);
  if (store_count(txn, STORE_DROP) > 0) d->drops_waiting = true;
}
