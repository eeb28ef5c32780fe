/* stripe_reader.c: which chunks a window is read from, and what happens when they fail.
 *
 *   read -> buffer -> FETCH to enough slots -> all of them in -> verify, decode -> cb
 *                        ^      | failed, overdue                    | bad CRC
 *                        +------+------------------------------------+
 *
 * A drive answers at most once in a window, so every read ends. The buffer is decoded into only
 * when no call refers to it: a hedge's loser is cancelled and waited for; where it does not come
 * back (a stuck disk) the load is orphaned and the window is read again without that slot.
 *
 * A load that is *ahead* only asks once and collects. When the caller comes to its window, it asks
 * again for what has failed, so all decisions are made for one window at a time. */
#include "storage/object/quorum/stripe_reader.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/stripe_load.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/slots.h"

#define HEDGE_MS_MIN 50
#define HEDGE_MS_MAX 1000
#define HEDGE_LATENCY_TIMES 4
#define HEDGE_AHEAD_LATENCY_TIMES 32
#define CANCEL_WAIT_MS 50 /* for a cancelled call to come back */
#define GIVE_UP_MS 1000   /* beyond the peers' own deadline, which a stuck lane does not keep */
#define WINDOW_NOT_BEGUN UINT64_MAX
#define SLOW_WINDOWS 32 /* after so many windows a slow slot is tried again */

enum reader_state {
  READER_IDLE,
  READER_BUFFER,     /* waits for a buffer */
  READER_CANCELLING, /* no longer wants it, but is still in the queue */
  READER_LOAD,
  READER_ENDING, /* end_err is about to be delivered */
};

struct stripe_reader {
  struct object_layer *o;
  struct key_place place;
  struct stripe_geometry geometry;
  struct id128 data_id;
  struct codec *codec;
  struct seal seal;
  uint64_t sealed_size; /* 0: the units are delivered as they are stored */
  uint32_t healthy, want;
  uint32_t bad;  /* had a bad unit: used last */
  uint32_t gone; /* has no chunk: never used */
  uint32_t lost; /* could not be reached the last time */
  uint32_t slow; /* lost against a hedge */
  /* These slots did not return a cancelled call in this window. They are asked last, or the reader
   * would hedge to a silent drive and wait for it without end. */
  uint32_t stuck;
  uint32_t turned;    /* these slots move, and their other drive has been asked in this window */
  uint64_t window_ms; /* its first load began; WINDOW_NOT_BEGUN */
  unsigned windows;
  const uint8_t *inline_bytes[MAP_SLOTS_MAX]; /* the caller's */
  const uint32_t *inline_crcs[MAP_SLOTS_MAX];
  stripe_reader_cb cb;
  void *arg;
  enum reader_state state;
  uint64_t read_first, read_count;
  uint64_t read_end; /* behind the last stripe that was asked for or is expected */
  struct env_buf_wait wait;
  struct env_timer ending; /* delivers end_err from a clean stack */
  int end_err;
  struct stripe_load *load;
  struct flow *flow;
  struct list ahead; /* stripe_load: consecutive windows */
  unsigned ahead_count;
  unsigned loads; /* all of these, and orphans */
  bool waiting, closed, started;
};

static void reader_advance(struct stripe_reader *r);

static void reader_drop(struct stripe_reader *r) {
  if (!r->closed || r->loads > 0 || r->waiting) return;
  seal_end(&r->seal);
  r->o->running--;
  free(r);
}

/* An orphan ends when nothing refers to its buffer any more. */
static void load_drop(struct stripe_load *l) {
  struct stripe_reader *r = l->reader;
  if (l->pending || l->working) return;
  if (l->window.buf.data) env_buf_put(r->o->env, &l->window.buf);
  free(l);
  r->loads--;
  reader_drop(r);
}

static void load_cancel_calls(struct stripe_load *l) {
  slots_foreach(i, l->pending) peer_cancel(&l->fetch[i].call);
}

static void load_orphan(struct stripe_load *l) {
  l->orphan = true;
  env_timer_stop(l->reader->o->env, &l->hedge);
  env_timer_stop(l->reader->o->env, &l->stuck);
  load_cancel_calls(l);
  load_drop(l);
}

static struct stripe_load *ahead_take(struct stripe_reader *r) {
  if (r->ahead_count == 0) return nullptr;
  r->ahead_count--;
  r->flow->ahead--;
  return container_of(list_pop_front(&r->ahead), struct stripe_load, link);
}

static void ahead_drop(struct stripe_reader *r) {
  for (struct stripe_load *l; (l = ahead_take(r));) load_orphan(l);
}

static void reader_ending(struct env_timer *t) {
  struct stripe_reader *r = container_of(t, struct stripe_reader, ending);
  r->state = READER_IDLE;
  r->cb(r->arg, r->end_err, nullptr);
}

static void reader_end(struct stripe_reader *r, int err) {
  if (r->load) load_orphan(TAKE(r->load));
  ahead_drop(r);
  r->state = READER_ENDING;
  r->end_err = err;
  env_timer_start(r->o->env, &r->ending, 0);
}

static void reader_deliver(struct stripe_reader *r) {
  struct stripe_load *l = TAKE(r->load);
  struct stripe_window window = l->window;
  env_timer_stop(r->o->env, &l->hedge);
  env_timer_stop(r->o->env, &l->stuck);
  l->window.buf = (struct env_buf){0};
  r->state = READER_IDLE;
  r->started = true;
  if (r->flow) flow_pass_read(r->flow, env_now_ms(r->o->env), r->slow ? 0 : l->got);
  if (++r->windows % SLOW_WINDOWS == 0) r->slow = 0;
  r->loads++; /* the callee may close the reader */
  load_drop(l);
  r->cb(r->arg, 0, &window);
  r->loads--;
  reader_drop(r);
}

/* Ranks a slot as a source: smaller is better, and -1 means unusable. */
static int slot_rank(const struct stripe_reader *r, const struct stripe_load *l, unsigned slot) {
  const struct peer *peer = r->place.peers[slot];
  uint32_t bit = 1u << slot;
  if ((l->asked | r->gone) & bit) return -1;
  if (stripe_load_unit_count(l, slot) == 0) return -1; /* no bytes in this window */
  if (r->inline_bytes[slot]) return 0;
  int rank = r->healthy & bit ? 1 : 2;
  if (peer->suspect || (r->slow | r->place.slow) & bit) rank += 2;
  if (r->lost & bit) rank += 4;
  if (r->bad & bit) rank += 8;
  if (!peer->up) rank += 16;
  if (r->stuck & bit) rank += 32;
  return rank;
}
#define SLOT_RANK_GOOD 2 /* up, not suspect, not slow, not known to be bad */
#define SLOT_RANK_SLOW 4 /* at worst suspect or slow */

#define SLOT_RANK_MAX 64 /* all of the above together */

/* Prices a slot for codec_minimum: first by rank, then by whether it is wanted, then by speed.
 * Times within a factor of two count as equal, because decoding by XOR is worth more. */
static uint32_t slot_price(const struct stripe_reader *r, const struct stripe_load *l,
                           unsigned slot, unsigned rank) {
  if (l->want >> slot & 1) return (rank + 1) << 8;
  uint32_t us = r->place.peers[slot]->latency_us;
  return (rank + 1) << 8 | (1 + (us ? 32 - (unsigned)__builtin_clz(us) : 0));
}

/* Chooses the fewest and best slots that complete the window, given those in `got`. Returns 0 if
 * there are none. */
static uint32_t slots_next(const struct stripe_reader *r, const struct stripe_load *l,
                           uint32_t got) {
  uint32_t cost[MAP_SLOTS_MAX] = {0}, by_rank[SLOT_RANK_MAX + 1] = {0}, have = 0;
  for (unsigned i = 0; i < l->window.n; i++) {
    int rank = slot_rank(r, l, i);
    if (rank < 0) continue;
    by_rank[rank] |= 1u << i;
    cost[i] = slot_price(r, l, i, (unsigned)rank);
  }
  for (unsigned rank = 0; rank <= SLOT_RANK_MAX; rank++) {
    if (!by_rank[rank]) continue;
    have |= by_rank[rank];
    uint32_t sources = stripe_load_sources(l, got, have, cost);
    if (sources) return sources;
  }
  return 0;
}

/* A hard disk answers most windows of a long read from memory, and a few after it has read far
 * ahead. Those take many times its average, and a hedge would only give it more to do. */
static uint64_t hedge_after_ms(const struct stripe_load *l, unsigned slot) {
  const bool goes_on = l->fetch[slot].call.req.chunk.units_after > 0;
  const uint64_t times = goes_on ? HEDGE_AHEAD_LATENCY_TIMES : HEDGE_LATENCY_TIMES;
  const struct peer *peer = l->reader->place.peers[slot];
  uint64_t ms = peer->latency_us * times / 1000;
  return MIN(MAX(HEDGE_MS_MIN, ms) + peer_ramp_ms(peer), HEDGE_MS_MAX);
}

/* Returns the time at which the window fails, whatever is still pending. */
static uint64_t give_up_ms(const struct stripe_load *l) {
  return l->started_ms + l->reader->o->peer_timeout_ms + GIVE_UP_MS;
}

/* Arms the hedge timer for the pending call that becomes overdue first. */
static void hedge_arm(struct stripe_load *l) {
  struct env *env = l->reader->o->env;
  uint64_t now = env_now_ms(env), late = l->started_ms + HEDGE_MS_MAX;
  uint64_t due = now < late ? late : give_up_ms(l);
  slots_foreach(i, l->pending & ~l->overdue) {
    due = MIN(due, l->fetch[i].sent_ms + hedge_after_ms(l, i));
  }
  env_timer_start(env, &l->hedge, due > now ? due - now : 0);
}

static void hedge_fire(struct env_timer *t) {
  struct stripe_load *l = container_of(t, struct stripe_load, hedge);
  struct stripe_reader *r = l->reader;
  uint64_t now = env_now_ms(r->o->env);
  slots_foreach(i, l->pending & ~l->overdue) {
    if (now < l->fetch[i].sent_ms + hedge_after_ms(l, i)) continue;
    l->overdue |= 1u << i;
    r->slow |= 1u << i;
    STAT_ADD(r->o->stats.hedges, 1);
  }
  if (now >= give_up_ms(l))
    reader_end(r, ERR_UNAVAILABLE);
  else
    reader_advance(r);
}

static void fetch_note(struct stripe_load *l, unsigned slot, int err) {
  struct stripe_reader *r = l->reader;
  uint32_t bit = 1u << slot;
  bool may_turn = err < 0 && err != ERR_CANCELLED && !(r->turned & bit);
  struct peer *other = may_turn ? object_layer_other(r->o, &r->place, slot) : nullptr;
  if (err == 0) {
    l->got |= bit;
    stripe_load_arrived(l, slot);
    r->lost &= ~bit;
  } else if (other) {
    r->place.peers[slot] = other;
    r->turned |= bit;
    l->asked &= ~bit;
  } else if (err == ERR_NO_CHUNK || err == ERR_NOT_FOUND) {
    r->gone |= bit;
  } else if (err == ERR_CORRUPT) {
    r->bad |= bit;
  } else if (err != ERR_CANCELLED) {
    r->lost |= bit;
  } else if (l->settled) { /* It has lost a hedge, and is needed if a winner has a bad CRC. */
    l->asked &= ~bit;
    l->overdue &= ~bit;
  }
}

static void fetch_done(struct peer_call *call) {
  struct stripe_fetch *f = container_of(call, struct stripe_fetch, call);
  struct stripe_load *l = f->load;
  unsigned slot = call->req.slot;
  int err = call->reply.err;
  peer_call_release(call);
  struct stripe_reader *r = l->reader;
  flow_call_end(r->o, f->bytes);
  l->pending &= ~(1u << slot);
  if (l->orphan) {
    load_drop(l);
    return;
  }
  if (r->flow && err == 0 && !l->pending) flow_trip(r->flow, env_now_ms(r->o->env) - l->asked_ms);
  if (err < 0 && (l != r->load || f->peer != r->place.peers[slot]))
    l->asked &= ~(1u << slot);
  else
    fetch_note(l, slot, err);
  if (l == r->load) reader_advance(r);
}

static void fetch_start(struct stripe_load *l, unsigned slot) {
  struct stripe_reader *r = l->reader;
  struct stripe_fetch *f = &l->fetch[slot];
  l->asked |= 1u << slot;
  if (r->inline_bytes[slot]) {
    stripe_load_copy(l, slot, r->inline_bytes[slot], r->inline_crcs[slot]);
    return;
  }
  struct peer_request *req = &f->call.req;
  f->load = l;
  f->peer = r->place.peers[slot];
  f->call.done = fetch_done;
  struct slice reading = slice_of(r->place.reading.bytes, sizeof r->place.reading.bytes);
  if (id128_is_zero(&r->place.reading)) reading.len = 0;
  object_layer_request(r->o, &r->place, slot, reading, PEER_FETCH, &f->call);
  req->chunk.data_id = l->data_id;
  req->chunk.profile = l->geometry.profile;
  req->chunk.unit_first = l->window.first;
  req->unit_count = stripe_load_unit_count(l, slot);
  const uint64_t after = l->window.first + l->window.count;
  if (!l->overdue) req->chunk.units_after = MAX(r->read_end, after) - after;
  for (unsigned s = 0; s < req->unit_count; s++) {
    uint32_t len = stripe_unit_len(&l->geometry, l->window.first + s, slot);
    req->units[s] = (struct peer_unit){stripe_load_unit(l, s, slot), len, 0};
  }
  l->pending |= 1u << slot;
  f->sent_ms = env_now_ms(r->o->env);
  f->bytes = flow_call_begin(r->o, req);
  peer_send(r->place.peers[slot], &f->call);
}

/* Asks for the wanted chunks themselves if all are good sources, so that nothing has to be
 * decoded. */
static bool ask_wanted(struct stripe_load *l) {
  uint32_t lack = l->want & ~l->got & ~(l->pending & ~l->overdue);
  uint32_t ask = 0;
  for (unsigned i = 0; i < l->window.n; i++) {
    if (!(lack >> i & 1)) continue;
    if (stripe_load_unit_count(l, i) == 0) continue;
    int rank = slot_rank(l->reader, l, i);
    if (rank < 0 || rank > SLOT_RANK_GOOD) return false;
    ask |= 1u << i;
  }
  slots_foreach(i, ask) fetch_start(l, i);
  return true;
}

/* Where the network is slow or encrypted, a parity of this host replaces a data chunk that would
 * have to cross it. A full line makes its drives seem slow, which counts only if others would do.
 * A window that is in any other trouble is left to the usual choice. */
static void ask_local(struct stripe_reader *r, struct stripe_load *l) {
  uint32_t narrow = r->place.costly, local = 0, good = 0;
  if (l->asked || l->want != slots_all(l->geometry.profile.k) || r->place.background) return;
  for (unsigned i = 0; i < l->window.n; i++) {
    const int rank = slot_rank(r, l, i);
    const struct peer *peer = r->place.peers[i];
    if (l->want >> i & 1 && (rank <= 0 || rank > SLOT_RANK_SLOW || peer->suspect)) return;
    good |= (uint32_t)(rank > 0 && rank <= SLOT_RANK_GOOD) << i;
    narrow |= (uint32_t)peer->narrow << i;
    local |= (uint32_t)peer->local << i;
  }
  if (l->want & r->slow || (l->want & ~good && stripe_load_ready(l, good))) return;
  slots_foreach(i, stripe_load_swap(l, narrow, local & good)) fetch_start(l, i);
}

/* Starts as many sources as the window still needs. Returns false if there are not enough. */
static bool ask_enough(struct stripe_reader *r, struct stripe_load *l) {
  ask_local(r, l);
  while (!stripe_load_ready(l, l->got | (l->pending & ~l->overdue))) {
    if (ask_wanted(l)) {
      if (stripe_load_ready(l, l->got | (l->pending & ~l->overdue))) return true;
    }
    uint32_t sources = slots_next(r, l, l->got | (l->pending & ~l->overdue));
    if (!sources) return l->pending != 0; /* an overdue one may still answer */
    slots_foreach(i, sources) fetch_start(l, i);
  }
  return true;
}

/* A late window asks all spare slots, or each of m silent drives could take a hedge of its own. */
static void ask_spares(struct stripe_reader *r, struct stripe_load *l) {
  if (env_now_ms(r->o->env) < l->started_ms + HEDGE_MS_MAX) return;
  for (unsigned i = 0; i < l->window.n; i++) {
    int rank = slot_rank(r, l, i);
    if (rank >= 0 && rank <= SLOT_RANK_SLOW) fetch_start(l, i);
  }
}

/* Some parity unit is forged, and only more units can tell which. This asks all other slots, and
 * returns true while it is worth waiting for them. */
static bool ask_all(struct stripe_reader *r, struct stripe_load *l) {
  for (unsigned i = 0; i < l->window.n; i++)
    if (slot_rank(r, l, i) >= 0) fetch_start(l, i);
  return (l->got == l->doubted ? l->pending : l->pending & ~l->overdue) != 0;
}

static void load_worked(struct env_work *w) {
  struct stripe_load *l = container_of(w, struct stripe_load, work);
  struct stripe_reader *r = l->reader;
  l->working = false;
  STAT_ADD(r->o->stats.decoded_stripes, l->decoded);
  STAT_ADD(r->o->stats.crc_failures, l->crc_failures);
  r->bad |= l->failed;
  if (l->orphan)
    load_drop(l);
  else if (l->work_err < 0)
    reader_end(r, l->work_err == -ENOMEM ? ERR_SLOW_DOWN : ERR_UNAVAILABLE);
  else
    reader_advance(r);
}

static void load_work(struct stripe_load *l) {
  l->working = true;
  l->settled = false;
  l->work.run = stripe_load_run;
  l->work.done = load_worked;
  l->work.cost_bytes = stripe_load_cost(l);
  env_timer_stop(l->reader->o->env, &l->stuck);
  env_work(l->reader->o->env, &l->work);
}

static void buffer_start(struct stripe_reader *r);

/* A cancelled call holds the buffer: read the window again in another one. */
static void stuck_fire(struct env_timer *t) {
  struct stripe_load *l = container_of(t, struct stripe_load, stuck);
  struct stripe_reader *r = l->reader;
  r->slow |= l->pending;
  r->lost |= l->pending;
  r->stuck |= l->pending;
  load_orphan(TAKE(r->load));
  ahead_drop(r);
  buffer_start(r);
}

/* Cancels the remaining calls once the buffer holds enough, and waits for them. */
static void load_settle(struct stripe_load *l) {
  struct env *env = l->reader->o->env;
  env_timer_stop(env, &l->hedge);
  if (l->pending == 0) {
    load_work(l);
  } else if (!l->settled) {
    l->settled = true;
    env_timer_start(env, &l->stuck, CANCEL_WAIT_MS);
    load_cancel_calls(l);
  }
}

static void reader_advance(struct stripe_reader *r) {
  struct stripe_load *l = r->load;
  if (r->state != READER_LOAD || !l || l->working) return;
  if (l->complete) {
    reader_deliver(r);
    return;
  }
  if (l->doubted && !l->settled && ask_all(r, l)) {
    hedge_arm(l);
    return;
  }
  if (!stripe_load_ready(l, l->got)) ask_spares(r, l);
  bool hopeless = l->doubted && l->got == l->doubted;
  if (hopeless || (!stripe_load_ready(l, l->got) && !ask_enough(r, l))) {
    reader_end(r, ERR_UNAVAILABLE);
    return;
  }
  if (stripe_load_ready(l, l->got))
    load_settle(l);
  else
    hedge_arm(l);
}

/* Takes the buffer, which holds `stripes` stripes. Returns NULL without memory. */
static struct stripe_load *load_new(struct stripe_reader *r, struct env_buf *buf, uint64_t first,
                                    unsigned stripes) {
  unsigned n = r->place.n;
  struct stripe_load *l = calloc(1, sizeof *l + n * sizeof l->fetch[0]);
  if (!l) {
    env_buf_put(r->o->env, buf);
    return nullptr;
  }
  l->reader = r;
  l->asked_ms = env_now_ms(r->o->env);
  l->geometry = r->geometry;
  l->data_id = r->data_id;
  l->codec = r->codec;
  l->seal = &r->seal;
  l->sealed_size = r->sealed_size;
  l->want = r->want;
  l->window = (struct stripe_window){.buf = *buf,
                                     .first = first,
                                     .count = stripes,
                                     .n = n,
                                     .stride = stripe_unit_coded_len(&r->geometry, first)};
  l->hedge.fire = hedge_fire;
  l->stuck.fire = stuck_fire;
  r->loads++;
  return l;
}

/* Makes this the load that the caller waits for. Calls that went out ahead have queued behind the
 * earlier windows, so their time counts from now, unless their drive has lost a hedge since. */
static void load_begin(struct stripe_reader *r, struct stripe_load *l) {
  const uint64_t now = env_now_ms(r->o->env);
  if (r->window_ms == WINDOW_NOT_BEGUN) r->window_ms = now;
  l->started_ms = r->window_ms;
  l->overdue = l->pending & r->slow;
  slots_foreach(i, l->pending) l->fetch[i].sent_ms = now;
  r->load = l;
  r->state = READER_LOAD;
  reader_advance(r);
  if (r->load == l)
    stripe_reader_expect(r, r->read_first + l->window.count, r->read_count - l->window.count);
}

static void load_start(struct stripe_reader *r, struct env_buf *buf, unsigned stripes) {
  struct stripe_load *l = load_new(r, buf, r->read_first, stripes);
  if (l)
    load_begin(r, l);
  else
    reader_end(r, ERR_SLOW_DOWN);
}

static void buffer_ready(struct env_buf_wait *w, int err) {
  struct stripe_reader *r = container_of(w, struct stripe_reader, wait);
  struct env_buf buf = w->buf;
  r->waiting = false;
  r->o->starved -= !r->place.background;
  w->buf = (struct env_buf){0};
  if (err == 0 && r->state == READER_BUFFER) {
    load_start(r, &buf, 1);
    return;
  }
  if (err == 0) env_buf_put(r->o->env, &buf);
  if (r->closed)
    reader_drop(r);
  else
    reader_end(r, r->state == READER_CANCELLING ? ERR_CANCELLED : err);
}

static bool buffer_try(struct stripe_reader *r) {
  unsigned stripes = flow_window_stripes(r->flow, &r->geometry.profile, r->read_count);
  struct env_buf buf;
  size_t bytes = stripe_load_bytes(&r->geometry, r->read_first, stripes);
  if (!env_buf_try(r->o->env, bytes, &buf)) return false;
  load_start(r, &buf, stripes);
  return true;
}

/* Takes a whole window if one is free now, or else queues for one stripe. */
static void buffer_start(struct stripe_reader *r) {
  r->state = READER_BUFFER;
  if (buffer_try(r)) return;
  /* Before the first window the caller can still say 503; later a wait beats a broken answer. */
  r->wait.wait_ms = r->started ? 0 : r->o->buffer_wait_ms;
  r->wait.size = stripe_load_bytes(&r->geometry, r->read_first, 1);
  r->wait.yields = r->started && flow_is_slow(r->flow, env_now_ms(r->o->env));
  r->wait.ready = buffer_ready;
  r->waiting = true;
  r->o->starved += !r->place.background;
  if (env_buf_get(r->o->env, &r->wait)) buffer_ready(&r->wait, 0);
}

int stripe_reader_open(struct object_layer *o, const struct key_place *place, const struct row *row,
                       uint32_t healthy, uint32_t want, const struct stripe_reader_inline *chunks,
                       stripe_reader_cb cb, void *arg, struct stripe_reader **ret_reader) {
  struct codec *codec = object_layer_codec(o, place);
  if (!row_has_data(row)) return ERR_INVALID;
  struct stripe_geometry geometry = row_geometry(row);
  if (place->pool == MAP_POOL_SYSTEM) { /* The row may be from a time with other copies. */
    geometry.profile.technique = codec_profile(codec)->technique;
    geometry.profile.m = codec_profile(codec)->m;
  }
  const struct profile *a = &geometry.profile, *b = codec_profile(codec);
  if (a->technique != b->technique || a->k != b->k || a->m != b->m) return ERR_INVALID;
  assert(want != 0 && cb);
  struct stripe_reader *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  r->o = o;
  o->running++;
  r->place = *place;
  r->geometry = geometry;
  r->data_id = row->data_id;
  r->codec = codec;
  r->healthy = healthy;
  if (MUTANT(DAMAGED_IS_GONE) && place->background) r->gone = want;
  r->want = want;
  r->cb = cb;
  r->arg = arg;
  r->ending.fire = reader_ending;
  list_init(&r->ahead);
  for (unsigned i = 0; chunks && i < place->n; i++) {
    if (!chunks->bytes[i].data || !chunks->crcs[i]) continue;
    if (chunks->bytes[i].len != stripe_chunk_len(&r->geometry, i)) continue; /* fetched instead */
    r->inline_bytes[i] = chunks->bytes[i].data;
    r->inline_crcs[i] = chunks->crcs[i];
  }
  *ret_reader = r;
  return 0;
}

int stripe_reader_unseal(struct stripe_reader *r, const uint8_t key[CIPHER_KEY_LEN], unsigned part,
                         uint64_t size) {
  const struct id128 id = instance_blob(&r->place.bucket, &r->data_id);
  const struct seal_blob blob = stripe_seal_blob(&id, part);
  assert(stripe_sealed_len(&r->geometry.profile, size) == r->geometry.size);
  r->sealed_size = size;
  return seal_begin(&r->seal, key, &blob);
}

void stripe_reader_avoid(struct stripe_reader *r, uint32_t slots) {
  r->gone |= slots;
}

void stripe_reader_flow(struct stripe_reader *r, struct flow *flow) {
  r->flow = flow;
}

void stripe_reader_expect(struct stripe_reader *r, uint64_t first, uint64_t count) {
  r->read_end = first + count;
  if (r->ahead_count > 0) {
    const struct stripe_window *last =
        &container_of(r->ahead.prev, struct stripe_load, link)->window;
    count -= MIN(last->first + last->count - first, count);
    first = last->first + last->count;
  }
  while (count > 0 && r->flow) {
    unsigned stripes = (unsigned)MIN(count, stripe_load_stripes_max(&r->geometry.profile));
    size_t bytes = stripe_load_bytes(&r->geometry, first, stripes);
    struct env_buf buf;
    if (!flow_allows_read(r->flow, r->o, &r->place, bytes)) return;
    struct stripe_load *l =
        env_buf_try(r->o->env, bytes, &buf) ? load_new(r, &buf, first, stripes) : nullptr;
    if (!l) return;
    list_push_back(&r->ahead, &l->link);
    r->ahead_count++;
    r->flow->ahead++;
    (void)ask_enough(r, l);
    first += stripes;
    count -= stripes;
  }
}

bool stripe_reader_has_asked_all(const struct stripe_reader *r) {
  const struct stripe_load *l =
      r->ahead_count ? container_of(r->ahead.prev, struct stripe_load, link) : r->load;
  return l && l->window.first + l->window.count == r->read_first + r->read_count;
}

/* Goes on with the first load that is ahead. Returns false if there is none for this window. */
static bool read_adopt(struct stripe_reader *r) {
  struct stripe_load *l = ahead_take(r);
  if (l && l->window.first == r->read_first) {
    load_begin(r, l);
    return true;
  }
  if (l) load_orphan(l);
  ahead_drop(r);
  return false;
}

static void read_range(struct stripe_reader *r, uint64_t first, uint64_t count) {
  assert(r->state == READER_IDLE && !r->closed);
  assert(count > 0 && first + count <= r->geometry.stripe_count);
  r->read_first = first;
  r->read_count = count;
  r->read_end = first + count;
  r->stuck = 0;
  r->turned = 0;
  r->window_ms = WINDOW_NOT_BEGUN;
}

void stripe_reader_read(struct stripe_reader *r, uint64_t first, uint64_t count) {
  read_range(r, first, count);
  if (!read_adopt(r)) buffer_start(r);
}

bool stripe_reader_read_ahead(struct stripe_reader *r, uint64_t first, uint64_t count) {
  read_range(r, first, count);
  return read_adopt(r) || buffer_try(r);
}

void stripe_reader_cancel(struct stripe_reader *r) {
  if (r->state == READER_IDLE || r->state == READER_ENDING) return;
  if (!r->waiting) {
    reader_end(r, ERR_CANCELLED);
    return;
  }
  r->state = READER_CANCELLING;
  env_buf_cancel(r->o->env, &r->wait);
}

uint32_t stripe_reader_bad(const struct stripe_reader *r) {
  return r->bad | r->gone;
}

void stripe_reader_close(struct stripe_reader *r) {
  if (!r || r->closed) return;
  r->closed = true;
  env_timer_stop(r->o->env, &r->ending);
  if (r->waiting) env_buf_cancel(r->o->env, &r->wait);
  r->state = READER_IDLE;
  r->loads++;
  if (r->load) load_orphan(TAKE(r->load));
  ahead_drop(r);
  r->loads--;
  reader_drop(r);
}
