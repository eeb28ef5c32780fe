/* bucket.c: looks up and creates buckets.
 *
 * A bucket is a row of the system pool under its name, and only conditional writes change that row.
 * Each loop caches a bucket for a second, but never its absence. If a name belonged to another
 * bucket a moment ago, the creation is therefore acknowledged a second later. Until then a gateway
 * may still mean the old bucket, and would not find an object that was written to the new one.
 *
 * An apply that removes a pool closes it, waits until every loop of every host knows, and then
 * lists the buckets. A creation looks at its pool after its write, so one sees the other. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/allowance.h"
#include "storage/object/bucket/delete.h"
#include "storage/object/bucket/push.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/upload_key.h"

#define BUCKET_CREATE_TRIES 4
#define BUCKET_BACKOFF_MS 40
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
  struct key_read *read;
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
  lookup_report(l, l->err, l->err == 0 ? &l->info : NULL);
}

static void lookup_read(void *arg, int err, const struct row *row);

static void lookup_again(struct env_timer *timer) {
  struct bucket_lookup *l = container_of(timer, struct bucket_lookup, soon);
  l->began_ms = env_now_ms(l->o->env);
  if (++l->holds == BUCKET_HOLDS_MAX ||
      key_read_start(l->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(l->name), lookup_read, l,
                     &l->read) < 0)
    lookup_report(l, ERR_SLOW_DOWN, NULL);
}

/* A bucket is not cached around the switch to its new instance, so that reads follow at once. */
static void lookup_paused(struct bucket_lookup *l, const struct bucket_info *info) {
  bucket_cache_drop(l->o->buckets, slice_str(l->name));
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
    bucket_cache_store(l->o->buckets, &bucket.info, l->began_ms);
    if (bucket.revived) bucket_revive(l->o, &bucket);
    lookup_report(l, 0, &bucket.info);
    return;
  }
  if (err == 0 || err == ERR_NO_SUCH_KEY) {
    bucket_cache_drop(l->o->buckets, name);
    lookup_report(l, err == 0 ? ERR_BUCKET_DELETING : ERR_NO_SUCH_BUCKET, NULL);
    return;
  }
  bool known = !l->for_write && bucket_cache_find(l->o->buckets, name, env_now_ms(l->o->env),
                                                  BUCKET_CACHE_STALE_MS, &l->info);
  lookup_report(l, known ? 0 : err, known ? &l->info : NULL);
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
    cb(arg, -ENOMEM, NULL); /* the one answer that cannot wait */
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
    now =
        !anew && bucket_cache_find(o->buckets, name, l->began_ms, BUCKET_CACHE_FRESH_MS, &l->info);
  }
  if (!now) {
    if (for_write) lookup_expect_write(l, name);
    l->err =
        key_read_start(o, MAP_POOL_SYSTEM, &bucket_system_uuid, name, lookup_read, l, &l->read);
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
  struct object_layer *o;
  bucket_cb cb;
  void *arg;
  unsigned tries, holds;
  bool unknown;   /* a write of ours may still take effect */
  bool successor; /* of a deleted bucket of that name */
  struct env_timer soon;
  int err;
  struct key_read *read;
  struct bucket_write write;
  struct bucket_info other; /* the bucket that has the name; in the end the new one */
};

static void create_report(struct bucket_create *c, int err, const struct bucket_info *info) {
  if (err == 0) bucket_cache_store(c->o->buckets, info, env_now_ms(c->o->env));
  if (err == ERR_UNAVAILABLE && c->unknown) err = ERR_UNKNOWN_OUTCOME;
  c->o->running--;
  c->cb(c->arg, err, info);
  free(c);
}

static void create_undone(void *arg, int err, const struct bucket_info *info) {
  create_report(arg, ERR_UNAVAILABLE, NULL);
}

/* Acknowledges the bucket once it is sure that its pool stays. */
static void create_confirm(struct env_timer *timer) {
  struct bucket_create *c = container_of(timer, struct bucket_create, soon);
  struct object_layer *o = c->o;
  const uint8_t state = o->map->pools[c->other.pool].state;
  if (state == POOL_REMOVED)
    bucket_delete_same(o, &c->other, create_undone, c);
  else if (state == POOL_IN_USE)
    create_report(c, 0, &c->other);
  else if (++c->holds < BUCKET_HOLDS_MAX)
    env_timer_start(o->env, &c->soon, BUCKET_HOLD_MS);
  else
    create_report(c, ERR_UNKNOWN_OUTCOME, NULL);
}

static void create_made(struct bucket_create *c, const struct bucket_info *info) {
  c->other = *info;
  c->soon.fire = create_confirm;
  if (c->successor)
    env_timer_start(c->o->env, &c->soon, BUCKET_CACHE_FRESH_MS);
  else
    create_confirm(&c->soon);
}

static void create_look(struct bucket_create *c);

static void create_written(void *arg, const struct object_put_result *result) {
  struct bucket_create *c = arg;
  int err = result->err;
  c->unknown = c->unknown || err == ERR_UNKNOWN_OUTCOME;
  c->successor = c->successor || result->over_marker;
  if (err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_UNKNOWN_OUTCOME) {
    create_look(c); /* The register tells which bucket has the name. */
    return;
  }
  if (err == 0)
    create_made(c, &c->write.row.info);
  else
    create_report(c, err, NULL);
}

/* Continues after finishing a deletion that another gateway abandoned. */
static void create_cleared(void *arg, int err, const struct bucket_info *info) {
  struct bucket_create *c = arg;
  if (err == ERR_BUCKET_NOT_EMPTY)
    create_report(c, ERR_BUCKET_EXISTS, &c->other);
  else if (err == 0 || err == ERR_NO_SUCH_BUCKET || err == ERR_CONFLICT)
    create_look(c);
  else
    create_report(c, err, NULL);
}

static void create_read(void *arg, int err, const struct row *row) {
  struct bucket_create *c = arg;
  struct slice name = slice_str(c->write.row.info.name);
  struct bucket_row bucket;
  if (err == ERR_NO_SUCH_KEY) {
    err = bucket_write_start(c->o, &c->write, ROW_PUT, NULL, create_written, c);
    if (err < 0) create_report(c, err, NULL);
    return;
  }
  if (err == 0) err = bucket_row_parse(c->o, name, row, &bucket);
  if (err != 0) {
    create_report(c, err, NULL);
    return;
  }
  if (bucket_is_same(&bucket.info.uuid, &c->write.row.info.uuid)) {
    create_made(c, &bucket.info); /* our own write, whose answer was lost */
    return;
  }
  c->other = bucket.info;
  const uint8_t state = c->o->map->pools[bucket.info.pool].state;
  if (state == POOL_REMOVED)
    bucket_delete_same(c->o, &c->other, create_cleared, c);
  else if (state == POOL_CLOSED)
    create_report(c, ERR_UNAVAILABLE, NULL); /* That creation may yet be undone. */
  else if (bucket.info.state == BUCKET_DELETING)
    bucket_delete_resume(c->o, name, create_cleared, c);
  else
    create_report(c, ERR_BUCKET_EXISTS, &c->other);
}

static void create_soon(struct env_timer *timer) {
  struct bucket_create *c = container_of(timer, struct bucket_create, soon);
  int err = c->err;
  if (err == 0)
    err = key_read_start(c->o, MAP_POOL_SYSTEM, &bucket_system_uuid,
                         slice_str(c->write.row.info.name), create_read, c, &c->read);
  if (err < 0) create_report(c, err, NULL);
}

/* Reads the register after a random delay, which separates racing gateways and keeps the callback
 * out of the starting call. */
static void create_look(struct bucket_create *c) {
  uint64_t delay_ms = 0;
  if (c->tries > 0) env_random(c->o->env, &delay_ms, sizeof delay_ms);
  if (c->err == 0 && c->tries++ == BUCKET_CREATE_TRIES) c->err = ERR_CONFLICT;
  env_timer_start(c->o->env, &c->soon, delay_ms % BUCKET_BACKOFF_MS);
}

void bucket_create(struct object_layer *o, struct slice name, unsigned pool, struct slice owner,
                   struct slice location, enum dialect dialect, bucket_cb cb, void *arg) {
  struct bucket_create *c = calloc(1, sizeof *c);
  if (!c) {
    cb(arg, -ENOMEM, NULL);
    return;
  }
  c->o = o;
  c->cb = cb;
  c->arg = arg;
  c->soon.fire = create_soon;
  o->running++;
  struct bucket_info *info = &c->write.row.info;
  bool fits = bucket_name_fits(name) && owner.len < sizeof info->owner &&
              location.len < sizeof info->location && pool < o->map->pool_count &&
              pool != MAP_POOL_SYSTEM;
  c->err = !fits ? ERR_INVALID : o->map->pools[pool].state == POOL_IN_USE ? 0 : ERR_UNAVAILABLE;
  if (dialect != DIALECT_UNSET && object_layer_level(o) < LEVEL_DIALECTS) c->err = ERR_REFUSED;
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
  create_look(c);
}
