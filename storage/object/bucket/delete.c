/* delete.c: deletes a bucket, or brings it back if it is not empty (docs/internals/protocol.md 12).
 *
 *   read -> [ACTIVE: look if empty -> CAS to DELETING] -> push DELETING to W of every partition
 *        -> look again -> empty: abort open uploads -> CAS to a tombstone
 *                      -> else:  CAS to ACTIVE, marked revived -> push ACTIVE
 *
 * The first look spares a bucket that has objects. It also settles undetermined keys, which is
 * impossible once W drives refuse ACCEPT and PROMISE. The second look decides, because after the
 * push no W drives can accept a new object. It asks only the drives that refuse: another drive
 * could accept a row right after it was asked, and so complete a write that the refusing drives had
 * accepted before.
 *
 * The gateway changes the register by compare-and-swap before it tells the drives. If two gateways
 * finish one deletion in different ways, one prevails and the other reads again.
 *
 * As in S3, open uploads do not keep a bucket alive, and none can complete once it has proven
 * empty. If the gateway cannot abort them all, some may be gone already. The bucket then stays
 * DELETING until the next request deletes or creates it. */
#include "storage/object/bucket/delete.h"

#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/object/bucket/change.h"
#include "storage/object/bucket/push.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/bucket_cache.h"
#include "storage/protocol/instance.h"

struct bucket_delete {
  struct bucket_change change;
  bool resume_only;
  bool same_only; /* It means the bucket with the uuid in `row`. */
  bool was_ours;  /* We saw this uuid in DELETING, so its absence is our success. */
};

static void objects_listed(void *wait, const struct object_list_result *r) {
  fiber_done(wait, r->err < 0 ? r->err : r->count > 0);
}

static void versions_listed(void *wait, const struct object_versions_result *r) {
  fiber_done(wait, r->err < 0 ? r->err : r->count > 0);
}

/* Versions and delete markers count as contents. `refuse` limits the drives to ask, or is NULL. */
static _waits_ int delete_check_empty(struct bucket_change *c, const bool *refuse) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  int found;
  if (c->row.info.versioning == VERSIONING_OFF) {
    struct object_list_args args = {.bucket = &c->row.info, .limit = 1, .frozen = refuse};
    found = fiber_await(&wait, object_list_start(c->o, &args, objects_listed, &wait, nullptr));
  } else {
    struct object_versions_args args = {.bucket = &c->row.info, .limit = 1, .frozen = refuse};
    found = fiber_await(&wait, object_versions_start(c->o, &args, versions_listed, &wait, nullptr));
  }
  return found < 0 ? ERR_UNAVAILABLE : found ? ERR_BUCKET_NOT_EMPTY : 0;
}

static _waits_ int delete_swap(struct bucket_change *c, uint8_t kind) {
  const int result = bucket_change_swap(c, kind);
  if (result == 0 && kind == ROW_TOMB) bucket_settings_forget(c->o, &c->row.info.settings);
  return result >= 0 ? result : result == ERR_BUCKET_DELETING ? ERR_CONFLICT : ERR_UNAVAILABLE;
}

static _waits_ int delete_set_state(struct bucket_change *c, enum bucket_state state) {
  c->row.info.state = state;
  c->row.revived = state == BUCKET_ACTIVE;
  return delete_swap(c, ROW_PUT);
}

/* Removes a DELETING bucket if it is empty, and revives it otherwise. */
static _waits_ int delete_decide(struct bucket_change *c) {
  INVARIANT(c->row.info.state != BUCKET_ACTIVE);
  const struct map_pool *pool = &c->o->map->pools[c->row.info.pool];
  bool have[MAP_DRIVES_MAX];
  int err = bucket_push(c->o, &c->row, MUTANT(DELETING_ON_R) ? pool->r : pool->w, have);
  if (err == ERR_CONFLICT) return BUCKET_AGAIN;
  err = err < 0 ? ERR_UNAVAILABLE : delete_check_empty(c, have);
  if (err < 0) {
    const int result = delete_set_state(c, BUCKET_ACTIVE);
    if (result != 0) return result;
    bucket_push(c->o, &c->row, c->o->map->pools[c->row.info.pool].w, nullptr);
    return err;
  }
  err = bucket_uploads_end(c->o, &c->row.info);
  return err < 0 ? ERR_UNAVAILABLE : delete_swap(c, ROW_TOMB);
}

static _waits_ int delete_attempt(struct bucket_change *c) {
  struct bucket_delete *d = container_of(c, struct bucket_delete, change);
  const struct bucket_info *bucket = &c->row.info;
  const struct id128 meant = bucket->uuid;
  int result = bucket_row_read(c->o, bucket->name, &c->row);
  if (result == ERR_NO_SUCH_BUCKET) return d->was_ours ? 0 : result;
  if (result < 0) return ERR_UNAVAILABLE;
  if ((d->was_ours || d->same_only) && !bucket_is_same(&bucket->uuid, &meant))
    return 0; /* It is gone, and the name is taken again. */
  const bool active = bucket->state == BUCKET_ACTIVE;
  if (active && (d->resume_only || d->was_ours || bucket->move.phase != MOVE_NONE))
    return ERR_CONFLICT;
  /* Such a bucket was made during the removal of its pool, and has never taken a write. */
  if (pool_is_removed(c->o->map, bucket->pool)) return delete_swap(c, ROW_TOMB);
  if (active) {
    result = delete_check_empty(c, nullptr);
    if (result == 0) result = delete_set_state(c, BUCKET_DELETING);
    if (result != 0) return result;
  }
  d->was_ours = true;
  return delete_decide(c);
}

static _waits_ int delete_run(struct bucket_change *c) {
  const int err = bucket_change_retry(c, BUCKET_CHANGE_TRIES, delete_attempt);
  if (err == 0) bucket_change_await_caches(c);
  bucket_cache_changed(c->o, slice_str(c->row.info.name));
  return err;
}

void bucket_delete(struct object_layer *o, struct slice name, bucket_cb cb, void *arg) {
  struct bucket_delete d = {{o, cb, arg, .err = bucket_name_fits(name) ? 0 : ERR_NO_SUCH_BUCKET}};
  if (d.change.err == 0) bucket_name_copy(d.change.row.info.name, name);
  bucket_change_start(&d.change, sizeof d, delete_run);
}

void bucket_delete_same(struct object_layer *o, const struct bucket_info *bucket, bucket_cb cb,
                        void *arg) {
  const struct bucket_delete d = {{o, cb, arg, {*bucket}}, .same_only = true};
  bucket_change_start(&d.change, sizeof d, delete_run);
}

_waits_ int bucket_undo_create(struct object_layer *o, const struct bucket_info *bucket) {
  struct bucket_delete d = {{o, .row.info = *bucket}, .same_only = true};
  return delete_run(&d.change);
}

_waits_ int bucket_delete_resume(struct object_layer *o, const struct bucket_info *bucket) {
  struct bucket_delete d = {{o, .row.info = *bucket}, .resume_only = true};
  return delete_run(&d.change);
}
