/* undecided.c: see undecided.h.
 *
 *   UNDECIDED on one drive -> READ of each key on its drives that vote -> CLASSIFY
 *
 * A kept version is read once more, by its op_id. */
#include "storage/maintain/lost/undecided.h"

#include "config/base/err.h"
#include "storage/maintain/state/poll.h"
#include "storage/object/quorum/gather.h"
#include "storage/protocol/slots.h"

static void page_step(struct undecided_page *p) {
  if (--p->pending == 0) p->done(p, p->call.reply.err);
}

/* A kept version has an entry of its own. The first drive with the row speaks for the others. */
static bool key_is_stuck(struct undecided_key *k, const struct gather *g) {
  struct classification c;
  classify(&g->place, g->replies, &c);
  if (c.verdict != VERDICT_UNDETERMINED || (c.row.keep && id128_is_zero(&k->entry.op_id)))
    return false;
  row_version_id(&c.row, k->id);
  const uint32_t holders = c.acked | c.doubted;
  if (!holders || g->place.peers[slots_first(holders)]->drive != k->page->drive) return false;
  if (c.replies < object_layer_quorum(g->o, g->place.pool)) return true;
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

static void key_judge(struct undecided_key *k, bool by_op);

static void key_gathered(void *arg, struct gather *g) {
  struct undecided_key *k = arg;
  if (!gather_done(g)) return;
  const bool by_op = g->replies->by_op, plain = !by_op && key_is_plain(k, g);
  if (plain) k->entry.op_id = (struct id128){{0}};
  if (plain || by_op)
    k->found = key_is_stuck(k, g);
  else
    key_judge(k, true);
  gather_close(g);
  page_step(k->page);
}

static void key_judge(struct undecided_key *k, bool by_op) {
  struct undecided_page *p = k->page;
  const struct peer_key_entry *e = &k->entry;
  if (e->pool >= p->o->map->pool_count) return;
  struct key_place place = object_layer_place(p->o, e->pool, &e->bucket, e->key);
  struct gather_args args = {.place = &place,
                             .key = e->key,
                             .verb = PEER_READ,
                             .by_op = by_op,
                             .op_id = e->op_id,
                             .step = key_gathered,
                             .arg = k};
  struct gather *g;
  place.background = true;
  for (unsigned s = 0; s < place.n; s++) args.ask |= (uint32_t)p->votes[place.peers[s]->drive] << s;
  if (args.ask && gather_start(p->o, &args, &g) == 0) p->pending++;
}

static void page_read(struct peer_call *call) {
  struct undecided_page *p = container_of(call, struct undecided_page, call);
  struct byte_reader r = byte_reader_of(reply_body(call));
  struct peer_key_entry e;
  int more = call->reply.err;
  p->pending = 1;
  for (unsigned i = 0; more >= 0 && (more = peer_keys_next(&r, &e)) > 0; i++) {
    if (i == UNDECIDED_PAGE) break;
    p->keys[i] = (struct undecided_key){.entry = e, .page = p};
    key_judge(&p->keys[i], false);
  }
  if (more == 0) p->next = peer_keys_cursor(&r);
  if (call->reply.err == 0 && (more != 0 || r.failed)) call->reply.err = ERR_PROTOCOL;
  page_step(p);
}

void undecided_page_start(struct undecided_page *p, unsigned drive, struct slice from) {
  undecided_page_close(p);
  memset(p->keys, 0, sizeof p->keys);
  p->next = (struct slice){0};
  p->drive = drive;
  p->call = (struct peer_call){.done = page_read};
  p->call.req = (struct peer_request){
      .verb = PEER_UNDECIDED,
      .epoch = p->o->placement->epoch,
      .timeout_ms = p->o->peer_timeout_ms,
      .keys = {.cursor = from, .limit = UNDECIDED_PAGE, .age_ms = UNDECIDED_AGE_MS}};
  peer_send(p->o->peers[drive], &p->call);
}

void undecided_page_close(struct undecided_page *p) {
  peer_call_release(&p->call);
}
