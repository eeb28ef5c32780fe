/* undecided.c: see undecided.h.
 *
 *   UNDECIDED on one drive -> READ of each key on its drives that vote -> CLASSIFY
 *
 * A kept version is read once more, by its op_id. */
#include "storage/maintain/lost/undecided.h"

#include "storage/await/await.h"
#include "storage/maintain/state/poll.h"
#include "storage/object/quorum/gather.h"
#include "storage/protocol/slots.h"

#define OVERDUE_MS 30000 /* The sweeps of all hosts have tried a row of this age several times. */

/* Returns whether enough drives reply, and yet CLASSIFY gets no verdict. The newest row of the
 * first drive that has an undecided one speaks for the key. */
static bool key_is_cut(const struct undecided_key *k, const struct gather *g, unsigned drive) {
  struct classification c;
  classify(&g->place, g->replies, &c);
  if (c.verdict != VERDICT_TOO_FEW || c.replies < g->place.r) return false;
  slots_foreach(s, g->replied) {
    const struct peer_rows *rows = &g->replies->rows[s];
    if (rows->count == 0 || rows->rows[0].chosen) continue;
    return g->place.peers[s]->drive == drive &&
           version_cmp(&rows->rows[0].row.ver, &k->entry.ver) == 0;
  }
  return false;
}

/* A kept version has an entry of its own. The first drive with the row speaks for the others. */
static bool key_is_stuck(struct undecided_key *k, const struct gather *g, unsigned drive) {
  struct classification c;
  classify(&g->place, g->replies, &c);
  if (c.verdict != VERDICT_UNDETERMINED || (c.row.keep && id128_is_zero(&k->entry.op_id)))
    return false;
  row_version_id(&c.row, k->id);
  const uint32_t holders = c.acked | c.doubted;
  if (!holders || g->place.peers[slots_first(holders)]->drive != drive) return false;
  if (k->entry.age_ms >= OVERDUE_MS && version_cmp(&c.row.ver, &k->entry.ver) == 0) return true;
  if (c.replies < g->o->map->pools[g->place.pool].q) return true;
  return row_has_data(&c.row) &&
         !codec_decodable(g->o->codecs[g->place.pool], c.healthy | (g->place.moving & holders));
}

/* Returns false for a kept version, which may stand below the rows of these replies. */
static bool key_is_plain(const struct undecided_key *k, const struct gather *g) {
  slots_foreach(s, g->replied) {
    const struct peer_rows *rows = &g->replies->rows[s];
    for (unsigned i = 0; i < rows->count; i++)
      if (version_cmp(&rows->rows[i].row.ver, &k->entry.ver) == 0) return !rows->rows[i].row.keep;
  }
  return false;
}

static void key_gathered(void *wait, struct gather *g) {
  if (!gather_done(g)) return;
  gather_stop(g);
  fiber_done(wait, 0);
}

/* Returns the replies of the key's voting drives, or NULL if none can be asked. */
static _waits_ struct gather *key_gather(const struct undecided_page *p,
                                         const struct peer_key_entry *e, bool by_op) {
  if (e->pool >= p->o->map->pool_count) return nullptr;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  struct key_place place = object_layer_place(p->o, e->pool, &e->bucket, e->key);
  struct gather_args args = {.place = &place,
                             .key = e->key,
                             .verb = PEER_READ,
                             .by_op = by_op,
                             .op_id = e->op_id,
                             .step = key_gathered,
                             .arg = &wait};
  struct gather *g;
  place.background = true;
  for (unsigned s = 0; s < place.n; s++) args.ask |= (uint32_t)p->votes[place.peers[s]->drive] << s;
  return args.ask && fiber_await(&wait, gather_start(p->o, &args, &g)) == 0 ? g : nullptr;
}

static _waits_ int key_judge(void *arg, size_t i) {
  struct undecided_page *p = arg;
  struct undecided_key *k = &p->keys[i];
  struct gather *g = key_gather(p, &k->entry, false);
  if (!g) return 0;
  const bool cut = k->entry.age_ms >= OVERDUE_MS && key_is_cut(k, g, p->drive);
  if (cut || key_is_plain(k, g)) {
    k->entry.op_id = (struct id128){{0}};
  } else {
    gather_close(g);
    g = key_gather(p, &k->entry, true);
  }
  k->found = cut || (g && key_is_stuck(k, g, p->drive));
  gather_close(g);
  return 0;
}

_waits_ int undecided_page_read(struct undecided_page *p, struct slice from) {
  p->call.req = (struct peer_request){
      .verb = PEER_UNDECIDED,
      .epoch = p->o->placement->epoch,
      .timeout_ms = p->o->peer_timeout_ms,
      .keys = {.cursor = from, .limit = UNDECIDED_PAGE, .age_ms = UNDECIDED_AGE_MS}};
  const int err = await_peer(p->o->peers[p->drive], &p->call);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(reply_body(&p->call));
  struct peer_key_entry e;
  size_t count = 0;
  int more;
  while ((more = peer_keys_next(&r, &e)) > 0 && count < UNDECIDED_PAGE) p->keys[count++].entry = e;
  p->next = peer_keys_cursor(&r);
  if (more != 0 || r.failed) return ERR_PROTOCOL;
  return fiber_for_each(count, UNDECIDED_PAGE, key_judge, p);
}

void undecided_page_close(struct undecided_page *p) {
  peer_call_release(&p->call);
}
