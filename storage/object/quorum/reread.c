/* reread.c: see reread.h. */
#include "storage/object/quorum/reread.h"

#include "config/base/sim_mutant.h"

static bool is_mark(const struct classification *c) {
  return c->verdict == VERDICT_UNDETERMINED && c->row.kind == ROW_KILLED;
}

bool reread_is_next_mark(const struct reread *r, const struct classification *c) {
  return is_mark(c) && version_cmp(&c->row.ver, &r->mark) < 0 && !MUTANT(MARKS_COUNTED);
}

void reread_note(struct reread *r, const struct object_layer *o, const struct key_place *place,
                 const struct classification *c) {
  const uint64_t now = env_now_ms(o->env);
  const bool next = reread_is_next_mark(r, c);
  if (next || (is_mark(c) && version_is_zero(&r->mark))) r->mark = c->row.ver;
  if (next || version_is_zero(&r->seen)) r->began_ms = r->changed_ms = now;
  if (version_cmp(&c->seen, &r->seen) > 0) r->changed_ms = now;
  version_raise(&r->seen, &c->seen);
  r->allowed = c->replies >= key_place_quorum(place) && now < r->changed_ms + REREAD_QUIET_MS &&
               now < r->began_ms + o->peer_timeout_ms;
}
