/* reread.c: see reread.h. */
#include "storage/object/quorum/reread.h"

#include "config/base/sim_mutant.h"

void reread_note(struct reread *r, const struct object_layer *o, const struct key_place *place,
                 const struct classification *c) {
  const uint64_t now = env_now_ms(o->env);
  if (version_is_zero(&r->seen)) r->began_ms = now;
  if (version_cmp(&c->seen, &r->seen) > 0) r->changed_ms = now;
  version_raise(&r->seen, &c->seen);
  r->allowed = c->replies >= key_place_quorum(place) && now < r->changed_ms + REREAD_QUIET_MS &&
               now < r->began_ms + o->peer_timeout_ms;
}
