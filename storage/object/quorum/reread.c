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
  r->allowed = c->replies >= place->q && now < r->changed_ms + REREAD_QUIET_MS &&
               now < r->began_ms + o->peer_timeout_ms;
}

bool reread_is_young(const struct object_layer *o, const struct row *row) {
  return (row->ver.hlc >> VERSION_HLC_SHIFT) + o->peer_timeout_ms > object_layer_version_ms(o);
}

uint64_t reread_late_pause_ms(uint64_t waited_ms) {
  return MAX(waited_ms / 4, (uint64_t)REREAD_PAUSE_MS);
}
