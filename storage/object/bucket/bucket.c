/* bucket.c: looks up and creates buckets.
 *
 * A bucket is a row of the system pool under its name, and only conditional writes change that row.
 * Each loop caches a bucket for a second, but never its absence. If a name belonged to another
 * bucket a moment ago, the creation therefore tells every host (notice.h). Until then a gateway may
 * still mean the old bucket, and would not find an object that was written to the new one.
 *
 * An apply that removes a pool closes it, waits until every loop of every host knows, and then
 * lists the buckets. A creation looks at its pool after its write, so one sees the other. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/allowance.h"
#include "storage/object/bucket/change.h"
#include "storage/object/bucket/delete.h"
#include "storage/object/bucket/push.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/upload_key.h"

#define BUCKET_CREATE_TRIES 4
#define BUCKET_HOLD_MS 100 /* between two looks of a write that waits for a move */
#define BUCKET_HOLDS_MAX 100

/* ---- lookup ---- */

struct bucket_lookup {
  struct object_layer *o;
  char name[BUCKET_NAME_BYTES_MAX + 1];
  bool for_write;
  bucket_cb cb;
  void *arg;
  struct env_timer soon;
  uint64_t began_ms;
  unsigned holds;
  int err; /* what `soon` reports */
  struct bucket_info info;
};

static void lookup_report(struct bucket_lookup *l, int err, const struct bucket_info *info) {
  l->o->running--;
  l->cb(l->arg, err, info);
  free(l);
}

static void lookup_soon(struct env_timer *timer) {
  struct bucket_lookup *l = container_of(timer, struct bucket_lookup, soon);
  lookup_report(l, l->err, l->err == 0 ? &l->info : nullptr);
}

static void lookup_read(void *arg, int err, const struct row *row);

static void lookup_again(struct env_timer *timer) {
  struct bucket_lookup *l = container_of(timer, struct bucket_lookup, soon);
  l->began_ms = env_now_ms(l->o->env);
  if (++l->holds == BUCKET_HOLDS_MAX ||
      key_read_start(l->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(l->name), lookup_read, l,
                     nullptr) < 0)
    lookup_report(l, ERR_SLOW_DOWN, nullptr);
}

/* A bucket is not cached around the switch to its new instance, so that reads follow at once. */
static void lookup_paused(struct bucket_lookup *l, const struct bucket_info *info) {
  cache_drop(l->o->buckets, slice_str(l->name));
  l->soon.fire = lookup_again;
  if (l->for_write)
    env_timer_start(l->o->env, &l->soon, BUCKET_HOLD_MS);
  else
    lookup_report(l, 0, info);
}

static void lookup_read(void *arg, int err, const struct row *row) {
  struct bucket_lookup *l = arg;
  struct bucket_row bucket;
  struct slice name = slice_str(l->name);
  if (err == 0) err = bucket_row_parse(l->o, name, row, &bucket);
  if (err == 0 &&
      (bucket.info.move.phase == MOVE_PAUSED || bucket.info.move.phase == MOVE_SWITCHED)) {
    lookup_paused(l, &bucket.info);
    return;
  }
  if (err == 0 && bucket.info.state == BUCKET_ACTIVE &&
      l->o->map->pools[bucket.info.pool].state == POOL_CLOSED) {
    lookup_paused(l, &bucket.info); /* The apply may have missed it, so it must stay empty. */
    return;
  }
  if (err == 0 && bucket.info.state == BUCKET_ACTIVE) {
    if (MUTANT(READ_DATED_AT_END)) l->began_ms = env_now_ms(l->o->env);
    bucket_cache_store(l->o->buckets, &bucket.info, l->began_ms);
    if (bucket.revived) bucket_revive(l->o, &bucket);
    lookup_report(l, 0, &bucket.info);
    return;
  }
  if (err == 0 || err == ERR_NO_SUCH_KEY) {
    cache_drop(l->o->buckets, name);
    lookup_report(l, err == 0 ? ERR_BUCKET_DELETING : ERR_NO_SUCH_BUCKET, nullptr);
    return;
  }
  bool known = !l->for_write && bucket_cache_find(l->o->buckets, name, env_now_ms(l->o->env),
                                                  BUCKET_CACHE_STALE_MS, &l->info);
  lookup_report(l, known ? 0 : err, known ? &l->info : nullptr);
}

/* A write needs its owner's quotas next. An old entry names the owner, which saves a round trip. */
static void lookup_expect_write(struct bucket_lookup *l, struct slice name) {
  struct allowances *all = l->o->allowances;
  struct bucket_info old;
  if (all && bucket_cache_find(l->o->buckets, name, l->began_ms, BUCKET_CACHE_STALE_MS, &old))
    all->expect(all, &old);
}

static void lookup_start(struct object_layer *o, struct slice name, bool for_write, bool anew,
                         bucket_cb cb, void *arg) {
  struct bucket_lookup *l = calloc(1, sizeof *l);
  if (!l) {
    cb(arg, -ENOMEM, nullptr); /* the one answer that cannot wait */
    return;
  }
  l->o = o;
  l->for_write = for_write;
  l->cb = cb;
  l->arg = arg;
  l->soon.fire = lookup_soon;
  l->began_ms = env_now_ms(o->env);
  o->running++;
  bool now = !bucket_name_fits(name);
  if (now) l->err = ERR_NO_SUCH_BUCKET;
  if (!now) {
    bucket_name_copy(l->name, name);
    now = !anew && bucket_cache_find_fresh(o, name, &l->info);
  }
  if (!now) {
    if (for_write) lookup_expect_write(l, name);
    l->err = key_read_start(o, MAP_POOL_SYSTEM, &bucket_system_uuid, name, lookup_read, l, nullptr);
    now = l->err < 0;
  }
  if (now) env_timer_start(o->env, &l->soon, 0);
}

void bucket_lookup(struct object_layer *o, struct slice name, bool for_write, bucket_cb cb,
                   void *arg) {
  lookup_start(o, name, for_write, false, cb, arg);
}

void bucket_lookup_anew(struct object_layer *o, struct slice name, bucket_cb cb, void *arg) {
  lookup_start(o, name, false, true, cb, arg);
}

/* ---- create ---- */

struct bucket_create {
  struct bucket_change change; /* Its row is that of the bucket that has the name. */
  struct bucket_write write;
  struct slice document; /* its first settings */
  bool successor;        /* of a deleted bucket of that name */
};

static _waits_ int create_write(struct bucket_create *create) {
  struct bucket_change *c = &create->change;
  struct object_put_result result = {0};
  struct fiber_wait wait = FIBER_WAIT(&result);
  struct id128 *settings = &create->write.row.info.settings;
  int err = create->document.len && id128_is_zero(settings)
                ? bucket_settings_store(c->o, create->document, settings)
                : 0;
  if (err < 0) return err;
  err = fiber_await(
      &wait, bucket_write_start(c->o, &create->write, ROW_PUT, nullptr, bucket_put_done, &wait));
  c->row = create->write.row;
  c->unknown |= err == ERR_UNKNOWN_OUTCOME;
  create->successor |= result.over_marker;
  const bool unsure = err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_UNKNOWN_OUTCOME;
  return unsure ? BUCKET_AGAIN : err;
}

static _waits_ int create_attempt(struct bucket_change *c) {
  struct bucket_create *create = container_of(c, struct bucket_create, change);
  const struct bucket_info *ours = &create->write.row.info, *found = &c->row.info;
  int err = bucket_row_read(c->o, ours->name, &c->row);
  if (err < 0) return err == ERR_NO_SUCH_BUCKET ? create_write(create) : err;
  if (bucket_is_same(&found->uuid, &ours->uuid)) return 0; /* Only the answer was lost. */
  const uint8_t state = c->o->map->pools[found->pool].state;
  if (state == POOL_CLOSED) return ERR_UNAVAILABLE; /* That creation may yet be undone. */
  if (state != POOL_REMOVED && found->state != BUCKET_DELETING) return ERR_BUCKET_EXISTS;

  /* Finish the deletion that another gateway has abandoned. */
  err = state == POOL_REMOVED ? bucket_undo_create(c->o, found) : bucket_delete_resume(c->o, found);
  if (err == ERR_BUCKET_NOT_EMPTY) return ERR_BUCKET_EXISTS;
  return err == 0 || err == ERR_NO_SUCH_BUCKET || err == ERR_CONFLICT ? BUCKET_AGAIN : err;
}

/* The bucket is acknowledged only once it is sure that its pool stays. */
static _waits_ int create_confirm(struct object_layer *o, const struct bucket_info *bucket) {
  for (unsigned holds = 1; o->map->pools[bucket->pool].state == POOL_CLOSED; holds++) {
    if (holds == BUCKET_HOLDS_MAX) return ERR_UNKNOWN_OUTCOME;
    fiber_sleep(BUCKET_HOLD_MS);
  }
  if (o->map->pools[bucket->pool].state == POOL_IN_USE) return 0;
  bucket_undo_create(o, bucket);
  return ERR_UNAVAILABLE;
}

static _waits_ int create_run(struct bucket_change *c) {
  const struct bucket_create *create = container_of(c, struct bucket_create, change);
  const uint64_t began_ms = env_now_ms(c->o->env);
  int err = bucket_change_retry(c, BUCKET_CREATE_TRIES, create_attempt);
  if (err < 0 && !c->unknown) bucket_settings_forget(c->o, &create->write.row.info.settings);
  if (err == 0 && create->successor) bucket_change_await_caches(c);
  if (err == 0) err = create_confirm(c->o, &c->row.info);
  if (err == 0) bucket_cache_store(c->o->buckets, &c->row.info, began_ms);
  return err == ERR_UNAVAILABLE && c->unknown ? ERR_UNKNOWN_OUTCOME : err;
}

void bucket_create(struct object_layer *o, struct slice name, unsigned pool, struct slice owner,
                   struct slice location, enum dialect dialect, struct slice document, bucket_cb cb,
                   void *arg) {
  struct bucket_create create = {{o, cb, arg}, .document = document};
  struct bucket_change *c = &create.change;
  struct bucket_info *info = &create.write.row.info;
  bool fits = bucket_name_fits(name) && owner.len < sizeof info->owner &&
              location.len < sizeof info->location && pool < o->map->pool_count &&
              pool != MAP_POOL_SYSTEM;
  c->err = !fits ? ERR_INVALID : o->map->pools[pool].state == POOL_IN_USE ? 0 : ERR_UNAVAILABLE;
  if (fits) {
    bucket_name_copy(info->name, name);
    if (owner.len) memcpy(info->owner, owner.data, owner.len);
    if (location.len) memcpy(info->location, location.data, location.len);
    info->pool = pool;
    info->dialect = dialect;
    info->state = BUCKET_ACTIVE;
    info->created_ms = env_date_ms(o->env);
    env_random(o->env, info->uuid.bytes, sizeof info->uuid.bytes);
    info->uuid = bucket_identity(&info->uuid);
  }
  bucket_change_start(c, sizeof create, create_run);
}
