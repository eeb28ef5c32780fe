/* health.c: takes a drive out of service, and says whether it has room left.
 *
 * An error that indicates a broken disk fails the drive, and every later operation returns
 * ERR_DRIVE_FAILED. The drive retries nothing, because the state of the disk is unknown after a
 * failed sync. */
#include <errno.h>
#include <stdio.h>

#include "storage/drive/index/index.h"
#include "storage/drive/index/reserve.h"
#include "storage/drive/index/warmer.h"
#include "storage/protocol/wire/wire.h"

#define INDEX_RESERVE_PART 10 /* a tenth of the index is kept for deletes, flags and heal */
#define INDEX_RESUME_PART 8   /* A full index takes objects again when an eighth is free. */
#define RECORD_FREE_BYTES_MIN (4u << 20) /* for a record of the system pool outside the index */

void drive_dismiss(struct drive *d, const char *why) {
  pthread_mutex_lock(&d->failure_mutex);
  if (!atomic_load(&d->failed)) {
    snprintf(d->failure, sizeof d->failure, "%s", why);
    atomic_store(&d->failed, true);
  }
  pthread_mutex_unlock(&d->failure_mutex);
}

int drive_fail(struct drive *d, const char *what, int err) {
  char why[sizeof d->failure];
  snprintf(why, sizeof why, "%s: %s (%s)", what, err_words(err), err_name(err));
  if (err == STORE_DAMAGED) d->damaged = true;
  drive_dismiss(d, err == STORE_DAMAGED ? "its index is damaged" : why);
  return ERR_DRIVE_FAILED;
}

bool drive_is_damaged(const struct drive *d) {
  return d->damaged;
}

bool drive_failed(const struct drive *d) {
  return atomic_load(&d->failed);
}

const char *drive_failure(const struct drive *d) {
  return atomic_load(&d->failed) ? d->failure : "";
}

int drive_guarded(struct drive *d, void (*fn)(void *arg), void *arg) {
  const long faults = warmer_faults(d->warmer);
  int err = d->store->ops->guarded(d->store, fn, arg);
  if (warmer_faults(d->warmer) != faults) warmer_step(d->warmer, d->now_ms());
  if (err == 0) return 0;
  atomic_store(&d->faulted, true);
  return drive_fail(d, "reading the index's map", err);
}

int drive_store_err(struct drive *d, const char *what, int err) {
  switch (err) {
    case STORE_OVERWRITTEN:
      drive_dismiss(d, "another program has overwritten `index/data.mdb` or `index/log`");
      return ERR_DRIVE_FAILED;
    case ERR_NOT_FOUND:
    case ERR_NO_SPACE:
    case ERR_CORRUPT:
    case -EMFILE:
    case -ENFILE:
    case -ENOMEM:
      return err;
    case -ENOSPC:
    case -EDQUOT:
      return ERR_NO_SPACE;
    default:
      return err >= 0 ? err : drive_fail(d, what, err);
  }
}

uint64_t drive_reserve(const struct drive *d, const struct store_space *space) {
  uint64_t bytes = MAX(space->total_bytes / RESERVE_PART, RESERVE_BYTES_MIN);
  if (space->has_quota) bytes = MIN(bytes, space->total_bytes / RESERVE_QUOTA_PART);
  if (d->reserve_bytes != UINT64_MAX) bytes = d->reserve_bytes;
  return bytes + (d->store->is_beside_minio ? space->total_bytes / RESERVE_MINIO_PART : 0);
}

bool drive_below_reserve(struct drive *d) {
  struct store_space space;
  if (d->store->ops->space(d->store, &space) < 0) return true;
  return space.lacks_inodes || space.free_bytes < drive_reserve(d, &space);
}

static bool index_has_less(struct drive *d, unsigned part) {
  struct store_space space;
  if (d->store->ops->space(d->store, &space) < 0) return true;
  return space.index_free_bytes < space.index_total_bytes / part;
}

/* An index shrinks by a few pages when its writes settle. Without the hysteresis, a drive that has
 * just refused objects would be reported ready, with room for one more. */
bool drive_index_full(struct drive *d) {
  const bool was_full = d->stats.index_full;
  const bool full = index_has_less(d, was_full ? INDEX_RESUME_PART : INDEX_RESERVE_PART);
  if (full != was_full) d->stats.index_full = full;
  return full;
}

bool drive_index_full_for_heal(struct drive *d) {
  return index_has_less(d, 2 * INDEX_RESERVE_PART);
}

/* The system pool may use the reserve, because making room can take a lifecycle rule, a policy or a
 * new layout. */
bool drive_refuses_data(struct drive *d, unsigned pool, bool in_index) {
  struct store_space space;
  if (d->store->ops->space(d->store, &space) < 0) return true;
  if (pool == MAP_POOL_SYSTEM && space.index_takes_records &&
      (in_index || space.free_bytes >= RECORD_FREE_BYTES_MIN))
    return false;
  const uint64_t free_bytes = space.free_bytes + (in_index ? space.index_untrimmed_bytes : 0);
  return space.lacks_inodes || free_bytes < drive_reserve(d, &space);
}

bool drive_index_refuses(struct drive *d, unsigned pool) {
  struct store_space space;
  if (!drive_index_full(d)) return false;
  return pool != MAP_POOL_SYSTEM || d->store->ops->space(d->store, &space) < 0 ||
         !space.index_takes_records;
}

bool request_is_of_client(const struct peer_request *req) {
  return (peer_verb_traits(req->verb) & VERB_CLIENT) && req->origin == ORIGIN_CLIENT;
}

/* The lanes count the time that clients wait for the disk. Cached requests hardly wait, but compete
 * with repair for the processors, so each millisecond in which one comes counts too. */
void drive_note_load(struct drive *d, const struct peer_request *req) {
  if (peer_verb_traits(req->verb) & VERB_CLIENT) d->stats.requests++;
  if (!request_is_of_client(req)) return;
  const uint64_t now = d->now_ms();
  if (d->stats.client_seen_ms != now && atomic_exchange(&d->stats.client_seen_ms, now) < now)
    d->stats.client_us += 1000;
}
