/* mint.c: makes new versions, and adopts those that drives report (docs/internals/protocol.md 2).
 *
 * Below LEVEL_VERSION_CLOCK, drives refuse a version that is far ahead of their wall clock. A
 * gateway then ignores its version clock, and goes above such a version only for that one key. */
#include <stdatomic.h>

#include "config/base/sim_mutant.h"
#include "storage/object/layer.h"
#include "storage/object/version_clock.h"

static bool uses_version_clock(const struct object_layer *o) {
  return object_layer_level(o) >= LEVEL_VERSION_CLOCK || MUTANT(VERSION_CLOCK_EARLY);
}

/* Returns the highest hlc that may count for all keys. The end or trace of an upload reads as a
 * promise above it. */
static uint64_t hlc_limit(const struct object_layer *o) {
  if (uses_version_clock(o)) return MUTANT(SENTINEL_ADOPTED) ? UINT64_MAX : VERSION_HLC_MAX;
  return ((object_layer_version_ms(o) + VERSION_FUTURE_MS_MAX + 1) << VERSION_HLC_SHIFT) - 1;
}

/* This saturates, so that a sentinel cannot wrap round to the oldest version. */
static uint64_t hlc_after(uint64_t hlc) {
  return hlc == UINT64_MAX ? hlc : hlc + 1;
}

uint64_t object_layer_version_ms(const struct object_layer *o) {
  const uint64_t wall_ms = env_wall_ms(o->env);
  if (!uses_version_clock(o)) return wall_ms;
  const uint64_t clock_ms = env_version_ms(o->env, 0);
  if (wall_ms > VERSION_WALL_MS_MAX && !MUTANT(WALL_UNBOUNDED)) return clock_ms;
  return MAX(clock_ms, wall_ms);
}

struct version object_layer_mint(struct object_layer *o, const struct version *seen) {
  struct version v = {.hlc = object_layer_version_ms(o) << VERSION_HLC_SHIFT};
  if (o->hlc_last.hlc <= hlc_limit(o)) v.hlc = MAX(v.hlc, hlc_after(o->hlc_last.hlc));
  /* The clock alone does not order the writes of two loops within a millisecond. */
  const uint64_t host_hlc = o->host_hlc ? atomic_load(o->host_hlc) : 0;
  if (host_hlc <= hlc_limit(o)) v.hlc = MAX(v.hlc, hlc_after(host_hlc));
  if (seen) v.hlc = MAX(v.hlc, hlc_after(seen->hlc));
  if (MUTANT(WALL_CLOCK)) v.hlc = env_wall_ms(o->env) << VERSION_HLC_SHIFT;
  env_random(o->env, &v.nonce, sizeof v.nonce);
  if (MUTANT(SAME_VERSION)) v.nonce = 0;
  object_layer_saw(o, &v);
  return v;
}

static void host_saw(_Atomic uint64_t *host_hlc, uint64_t hlc, uint64_t limit) {
  uint64_t known = atomic_load(host_hlc);
  while ((known < hlc || known > limit) && !atomic_compare_exchange_weak(host_hlc, &known, hlc))
    continue;
}

void object_layer_saw(struct object_layer *o, const struct version *seen) {
  const uint64_t limit = hlc_limit(o);
  if (o->hlc_last.hlc > limit) o->hlc_last = (struct version){0}; /* The wall clock went back. */
  if (seen->hlc > limit || version_cmp(seen, &o->hlc_last) <= 0) return;
  o->hlc_last = *seen;
  if (o->host_hlc) host_saw(o->host_hlc, seen->hlc, limit);
  (void)env_version_ms(o->env, seen->hlc >> VERSION_HLC_SHIFT);
}
