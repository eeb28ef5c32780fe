/* caches.c: see caches.h. */
#include "storage/object/caches.h"

#include <stdatomic.h>

#include "config/base/err.h"
#include "storage/object/layer.h"

static struct cache_trust *trust_of(struct object_layer *o) {
  return o->trust ? o->trust : &o->own_trust;
}

int caches_hear(struct cache_trust *trust, struct cache_notice notice, unsigned host_count,
                uint64_t now_ms) {
  _Atomic uint64_t *from_ms = &trust->from_ms[notice.kind];
  uint64_t was_ms = *from_ms;
  while (was_ms <= now_ms && !atomic_compare_exchange_weak(from_ms, &was_ms, now_ms + 1)) continue;
  return host_count > notice.host_count ? ERR_STALE_EPOCH : 0;
}

void caches_void_own(struct object_layer *o, enum cached kind) {
  caches_hear(trust_of(o), (struct cache_notice){kind}, 0, env_now_ms(o->env));
}

uint64_t caches_trusted_from(struct object_layer *o, enum cached kind) {
  return trust_of(o)->from_ms[kind];
}

uint64_t caches_now_ms(struct object_layer *o, enum cached kind, uint64_t age_max_ms) {
  return MAX(env_now_ms(o->env), caches_trusted_from(o, kind) + age_max_ms);
}
