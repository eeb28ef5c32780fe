/* mint.c: makes new versions, and adopts those of the drives (docs/internals/protocol.md 2). */
#include <stdatomic.h>

#include "config/base/sim_mutant.h"
#include "storage/object/layer.h"
#include "storage/object/version_clock.h"

/* This saturates, so that a sentinel cannot wrap round to the oldest version. */
static uint64_t hlc_after(uint64_t hlc) {
  return hlc == UINT64_MAX ? hlc : hlc + 1;
}

uint64_t object_layer_version_ms(const struct object_layer *o) {
  const uint64_t wall_ms = env_wall_ms(o->env);
  const uint64_t clock_ms = env_version_ms(o->env, 0);
  if (wall_ms > VERSION_WALL_MS_MAX && !MUTANT(WALL_UNBOUNDED)) return clock_ms;
  return MAX(clock_ms, wall_ms);
}

struct version object_layer_mint(struct object_layer *o, const struct version *seen) {
  struct version v = {.hlc = object_layer_version_ms(o) << VERSION_HLC_SHIFT};
  v.hlc = MAX(v.hlc, hlc_after(o->hlc_last.hlc));
  /* The clock alone does not order the writes of two loops within a millisecond. */
  if (o->host_hlc) v.hlc = MAX(v.hlc, hlc_after(atomic_load(o->host_hlc)));
  if (seen) v.hlc = MAX(v.hlc, hlc_after(seen->hlc));
  if (MUTANT(WALL_CLOCK)) v.hlc = env_wall_ms(o->env) << VERSION_HLC_SHIFT;
  env_random(o->env, &v.nonce, sizeof v.nonce);
  if (MUTANT(SAME_VERSION)) v.nonce = 0;
  object_layer_saw(o, &v);
  return v;
}

static void host_saw(_Atomic uint64_t *host_hlc, uint64_t hlc) {
  uint64_t known = atomic_load(host_hlc);
  while (known < hlc && !atomic_compare_exchange_weak(host_hlc, &known, hlc)) continue;
}

void object_layer_saw(struct object_layer *o, const struct version *seen) {
  /* The end or trace of an upload reads as a higher promise, which must not count for all keys. */
  if (seen->hlc > VERSION_HLC_MAX && !MUTANT(SENTINEL_ADOPTED)) return;
  if (version_cmp(seen, &o->hlc_last) <= 0) return;
  o->hlc_last = *seen;
  if (o->host_hlc) host_saw(o->host_hlc, seen->hlc);
  (void)env_version_ms(o->env, seen->hlc >> VERSION_HLC_SHIFT);
}
