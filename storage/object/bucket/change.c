/* change.c: see change.h. */
#include "storage/object/bucket/change.h"

#include "storage/object/bucket/notice.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quorum/key_read.h"

#define CHANGE_JITTER_MS 40 /* A random delay separates racing gateways. */

struct row_read {
  struct fiber_wait wait;
  struct object_layer *o;
  struct slice name;
  struct bucket_row row;
};

static void row_read_done(void *arg, int err, const struct row *row) {
  struct row_read *r = arg;
  fiber_done(&r->wait, err < 0 ? err : bucket_row_parse(r->o, r->name, row, &r->row));
}

_waits_ int bucket_row_read(struct object_layer *o, const char *name, struct bucket_row *ret_row) {
  struct row_read r = {FIBER_WAIT(nullptr), o, slice_str(name)};
  const int err = fiber_await(&r.wait, key_read_start(o, MAP_POOL_SYSTEM, &bucket_system_uuid,
                                                      r.name, row_read_done, &r, nullptr));
  if (err == 0) *ret_row = r.row;
  return err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_BUCKET : err;
}

void bucket_put_done(void *wait, const struct object_put_result *result) {
  *(struct object_put_result *)((struct fiber_wait *)wait)->result = *result;
  fiber_done(wait, result->err);
}

_waits_ int bucket_row_swap(struct object_layer *o, struct bucket_row *row, uint8_t kind) {
  struct bucket_write write = {*row};
  struct object_put_result result;
  struct fiber_wait wait = FIBER_WAIT(&result);
  const int err =
      fiber_await(&wait, bucket_write_start(o, &write, kind, row->etag, bucket_put_done, &wait));
  if (err < 0) return err;
  *row = write.row;
  row->ver = result.ver;
  return 0;
}

static void change_report(struct env_timer *timer) {
  _cleanup_free_ struct bucket_change *c = container_of(timer, struct bucket_change, report);
  c->o->running--;
  c->cb(c->arg, c->err, c->err == 0 || c->err == ERR_BUCKET_EXISTS ? &c->row.info : nullptr);
}

static _waits_ void change_main(void *arg) {
  struct bucket_change *c = arg;
  fiber_shield(true);
  c->err = c->run(c);
  env_timer_start(c->o->env, &c->report, 0);
}

void bucket_change_start(const struct bucket_change *change, size_t size, bucket_change_fn *run) {
  assert(size >= sizeof *change);
  struct bucket_change *c = xmemdup(change, size);
  c->run = run;
  c->report.fire = change_report;
  c->o->running++;
  if (c->err == 0 && fiber_start(c->o->env, nullptr, "bucket", change_main, c) < 0)
    c->err = ERR_SLOW_DOWN;
  if (c->err < 0) env_timer_start(c->o->env, &c->report, 0);
}

_waits_ int bucket_change_retry(struct bucket_change *c, unsigned tries,
                                bucket_change_fn *attempt) {
  for (; tries > 0; tries--) {
    const int result = attempt(c);
    if (result != BUCKET_AGAIN) return result;
    uint64_t jitter;
    env_random(c->o->env, &jitter, sizeof jitter);
    fiber_sleep(jitter % CHANGE_JITTER_MS);
  }
  return ERR_CONFLICT;
}

_waits_ int bucket_change_swap(struct bucket_change *c, uint8_t kind) {
  const int err = bucket_row_swap(c->o, &c->row, kind);
  const bool lost = err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_NO_SUCH_KEY;
  c->unknown |= err == ERR_UNKNOWN_OUTCOME;
  return lost || err == ERR_UNKNOWN_OUTCOME ? BUCKET_AGAIN : err;
}

_waits_ void bucket_change_await_caches(struct bucket_change *c) {
  cache_drop(c->o->buckets, slice_str(c->row.info.name));
  caches_void(c->o, CACHED_BUCKETS);
}
