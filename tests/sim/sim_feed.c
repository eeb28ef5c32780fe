/* sim_feed.c: see sim_feed.h.
 *
 * Every gateway opens the feed of a strict consumer, and in some seeds that of one which compares.
 * They take their time, put changes back, and may stay away until all faults and moves are over.
 *
 * - A change that was acknowledged or read reaches each consumer, or a gap that began after it.
 * - The strict one has finished a change before it gets one of the key that began after the answer.
 * - If every drive shows its own votes, it gets no change that a client was told has not happened.
 */
#include "tests/sim/sim_feed.h"

#include "storage/object/feed/feed.h"
#include "storage/protocol/layout.h"

#define CONSUMERS 2
#define HANDS 3
#define SETTLE_TICKS_MAX 200

enum { STRICT, COMPARES };
static const char *const consumer_names[CONSUMERS] = {"strict", "compares"};

struct hand {
  struct sim_consumer *consumer;
  const struct feed_change *change;
  uint64_t taken;
  struct sim_event event;
};

struct sim_consumer {
  struct sim_gateway *gw;
  unsigned number;
  struct feed *feed;
  struct hand hands[HANDS];
};

/* The simulator runs one seed at a time. */
static struct {
  unsigned count;
  bool away;
  uint32_t limit;
  uint64_t compared; /* when the last comparison that was finished had begun */
  struct {
    bool owed, done[CONSUMERS];
    uint64_t began, acknowledged;
  } ops[SIM_OPS_MAX];
  struct byte_writer note;
} fed;

void consumers_plan(struct sim *s) {
  const bool wanted = sim_bias[0] ? strstr(sim_bias, "feed") != nullptr : s->seed % 7 == 3;
  byte_writer_free(&fed.note);
  memset(&fed, 0, sizeof fed);
  if (!wanted || s->script) return;
  const uint64_t turn = s->seed / 7 + s->seed % 7;
  fed.count = turn % 3 == 0 ? CONSUMERS : 1;
  fed.away = turn % 2;
  fed.limit = 1 + (uint32_t)(turn / 6 % 4);
}

/* ---- the writers ---- */

struct slice consumers_note(struct sim_op *op) {
  const struct sim *s = op->sim;
  if (fed.count == 0) return (struct slice){0};
  if (!fed.ops[op->id].began) fed.ops[op->id].began = op->in_parts ? op->hist->inv : op->inv;
  const uint8_t id = (uint8_t)op->id;
  static_assert(SIM_OPS_MAX <= 256, "the detail is one byte");
  fed.note.len = 0;
  fed.note.max = FEED_NOTE_BYTES_MAX;
  feed_note_put(&fed.note, &(struct feed_note){.kind = FEED_CREATED,
                                               .bucket = bucket_identity(&s->bucket.uuid),
                                               .bucket_name = slice_str(s->bucket.name),
                                               .detail = slice_of(&id, 1)});
  for (unsigned i = 0; i < CONSUMERS && i < fed.count; i++)
    feed_note_put_want(&fed.note,
                       &(struct feed_want){slice_str(consumer_names[i]), i == COMPARES, fed.limit});
  SIM_CHECK(!fed.note.failed);
  return slice_of(fed.note.data, fed.note.len);
}

void consumers_owe(struct sim_op *op, bool acknowledged) {
  if (!fed.ops[op->id].began) return;
  fed.ops[op->id].owed = true;
  if (acknowledged && !fed.ops[op->id].acknowledged)
    fed.ops[op->id].acknowledged = ++op->sim->stamp;
}

/* ---- the consumers ---- */

static void order_check(struct sim *s, const struct sim_op *op) {
  for (unsigned i = 0; i < s->op_count; i++) {
    const uint64_t acknowledged = fed.ops[i].acknowledged;
    if (s->ops[i]->key == op->key && acknowledged && acknowledged < fed.ops[op->id].began &&
        !fed.ops[i].done[STRICT])
      sim_fail(s, "the feed gives op%u before op%u is done", op->id, i);
  }
}

static void consumer_ready(void *arg);

static void hand_fire(struct sim_event *e) {
  struct hand *h = container_of(e, struct hand, event);
  struct sim_consumer *c = h->consumer;
  struct sim *s = c->gw->sim;
  const struct feed_change *change = TAKE(h->change);
  if (!s->calm && sim_chance(s, 0.15)) {
    feed_retry(c->feed, change, sim_below(s, 2000));
  } else {
    if (change->kind == FEED_GAP)
      fed.compared = MAX(fed.compared, h->taken);
    else
      fed.ops[change->detail.data[0]].done[c->number] = true;
    feed_done(c->feed, change);
  }
  consumer_ready(c);
}

static void hand_take(struct hand *h) {
  struct sim_consumer *c = h->consumer;
  struct sim *s = c->gw->sim;
  const struct feed_change *change = h->change;
  h->taken = ++s->stamp;
  sim_after(s, &h->event, c->gw->host, sim_below(s, 50 * SIM_MS), hand_fire);
  if (change->kind == FEED_GAP) {
    SIM_TRACE(s, "gw%u compares", c->gw->id);
    if (c->number == STRICT) sim_fail(s, "the strict consumer is told to compare");
    return;
  }
  SIM_CHECK(change->detail.len == 1 && change->detail.data[0] < s->op_count);
  const struct sim_op *op = s->ops[change->detail.data[0]];
  SIM_TRACE(s, "gw%u: %s takes op%u", c->gw->id, consumer_names[c->number], op->id);
  if (!slice_eq(change->key, slice_str(s->keys[op->key])))
    sim_fail(s, "the feed gives op%u with another key", op->id);
  if (c->number == STRICT) order_check(s, op);
}

static void consumer_ready(void *arg) {
  struct sim_consumer *c = arg;
  for (struct hand *h = c->hands; h < c->hands + HANDS; h++)
    if (!h->change && (h->change = feed_take(c->feed))) hand_take(h);
}

void consumers_open(struct sim_gateway *gw) {
  if (fed.count == 0 || fed.away || gw->dead || gw->consumers) return;
  gw->consumers = calloc(CONSUMERS, sizeof *gw->consumers);
  SIM_CHECK(gw->consumers);
  for (unsigned i = 0; i < CONSUMERS && i < fed.count; i++) {
    struct sim_consumer *c = &gw->consumers[i];
    const struct feed_args args = {consumer_names[i], 0, consumer_ready, c};
    *c = (struct sim_consumer){.gw = gw, .number = i};
    for (unsigned j = 0; j < HANDS; j++) c->hands[j].consumer = c;
    SIM_CHECK(feed_open(&gw->o, &args, &c->feed) == 0);
  }
}

void consumers_close(struct sim_gateway *gw) {
  for (struct sim_consumer *c = gw->consumers; c && c < gw->consumers + CONSUMERS; c++) {
    for (struct hand *h = c->hands; h < c->hands + HANDS; h++) {
      sim_stop(gw->sim, &h->event);
      if (h->change) feed_retry(c->feed, h->change, 0);
    }
    feed_close(c->feed);
  }
  free(TAKE(gw->consumers));
}

/* ---- the end ---- */

/* Twins write the same value, and a reader cannot tell which of them has. */
static void owe_what_was_read(struct sim *s) {
  for (const struct history *h = s->hist; h < s->hist + s->key_count; h++)
    for (const struct hist_op *read = h->ops; read < h->ops + h->count; read++)
      for (unsigned i = 0; read->kind == OP_GET && read->value && i < s->op_count; i++)
        if (s->ops[i]->kind == OP_PUT && s->ops[i]->value == read->value && !s->ops[i]->twinned)
          consumers_owe(s->ops[i], false);
}

/* Returns an operation that a consumer still lacks, or -1. */
static int op_lacking(const struct sim *s) {
  for (unsigned i = 0; i < s->op_count; i++) {
    if (!fed.ops[i].owed) continue;
    if (!fed.ops[i].done[STRICT]) return (int)i;
    if (fed.count > COMPARES && !fed.ops[i].done[COMPARES] && fed.compared < fed.ops[i].began)
      return (int)i;
  }
  return -1;
}

/* Returns a drive in use that has records in this table, or -1. */
static int drive_with(const struct sim *s, enum store_table table) {
  bool used[MAP_DRIVES_MAX];
  layout_drives_used(s->placement, used);
  for (unsigned i = 0; i < s->drive_count; i++)
    if (used[i] && !s->drives[i].out && s->drives[i].disk->tables[table].count) return (int)i;
  return -1;
}

/* A row that cannot be decided holds up its key, and the lease needs the system pool. */
static bool feed_may_stand_still(struct sim *s) {
  const struct map_pool *system = &copies_map(s, s->placement)->pools[MAP_POOL_SYSTEM];
  unsigned out = s->placement->moves[MAP_POOL_SYSTEM] != nullptr || s->placement->resize;
  for (unsigned i = 0; i < s->drive_count; i++) out += s->drives[i].out;
  if (out > system->n - system->w) return true;
  return (s->bucket_touched || !repair_can_finish(s)) && drive_with(s, STORE_UNDECIDED) >= 0;
}

void consumers_settle(struct sim *s) {
  if (fed.count == 0) return;
  owe_what_was_read(s);
  const bool exact = fed.away && !s->moves && !s->broken && repair_can_finish(s);
  fed.away = false;
  list_foreach(it, &s->gateways) consumers_open(container_of(it, struct sim_gateway, link));
  for (unsigned ticks = 0; !s->failed; ticks++) {
    const int op = op_lacking(s), drive = repair_can_finish(s) ? drive_with(s, STORE_FEED) : -1;
    if ((op < 0 && drive < 0) || (ticks >= 15 && feed_may_stand_still(s))) break;
    if (ticks > SETTLE_TICKS_MAX && op >= 0) sim_fail(s, "the feed never gives op%d", op);
    if (ticks > SETTLE_TICKS_MAX) sim_fail(s, "d%d keeps records of the feed", drive);
    sim_run_until(s, s->now_us + 1000 * SIM_MS);
  }
  for (unsigned i = 0; exact && i < s->op_count; i++) {
    const struct hist_op *write = s->ops[i]->hist;
    if (fed.ops[i].done[STRICT] && write && write->out != OUT_OK && write->out != OUT_MAYBE)
      sim_fail(s, "the feed gives op%u, which has not happened", i);
  }
  list_foreach(it, &s->gateways) consumers_close(container_of(it, struct sim_gateway, link));
  byte_writer_free(&fed.note);
  fed.count = 0;
}
