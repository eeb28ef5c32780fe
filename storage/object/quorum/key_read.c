/* key_read.c: READ -> CLASSIFY -> (wait, READ again, roll forward, RESOLVE, READ again).
 *
 * One round is one gather. A settle or RESOLVE cannot be called off, so a read that was closed
 * meanwhile stays until it reports. */
#include "storage/object/quorum/key_read.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/quorum/promise.h"
#include "storage/object/quorum/reread.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

struct key_read {
  struct object_layer *o;
  struct key_place place;
  uint8_t key_bytes[KEY_BYTES_MAX];
  struct slice key;
  key_read_cb cb;
  void *arg;
  struct gather *gather;     /* the running round */
  struct env_timer wait;     /* how long an undetermined version may settle by itself */
  struct id128 settled_mark; /* as in struct key_replies */
  struct reread reread;
  unsigned rounds;
  unsigned tries;    /* the rounds that count towards KEY_READ_ROUNDS */
  uint64_t round_ms; /* when the running round began */
  bool waited, pausing, resolving, closed;
  bool undecided; /* A verdict was UNDETERMINED, or a reply was cut. */
  bool any_kind;
  bool by_op; /* one version; op_id zero: the "null" version */
  bool by_name, place_only;
  bool killed; /* by name: the newest mark is a client's */
  struct id128 op_id;
  struct version under; /* of a promise round, or zero */
  uint32_t promised;    /* the slots that granted it, which the first round asks */
  struct id128 doubt;   /* the version that could not be decided */
};

static void key_read_free(struct key_read *read) {
  env_timer_stop(read->o->env, &read->wait);
  gather_close(read->gather);
  read->o->running--;
  free(read);
}

/* `row` is borrowed from the gather, which is closed after the callback. */
static void key_read_finish(struct key_read *read, int err, const struct row *row) {
  if (err == ERR_UNAVAILABLE) STAT_ADD(read->o->stats.unavailable, 1);
  if (!read->closed) read->cb(read->arg, err, row);
  key_read_free(read);
}

static void key_read_advance(void *arg, struct gather *g);

static int key_read_round(struct key_read *read) {
  uint32_t all = read->promised && !read->rounds ? read->promised : slots_all(read->place.n);
  struct gather_args args = {
      .place = &read->place,
      .key = read->key,
      .verb = PEER_READ,
      .ask = read->rounds ? all : gather_pick(&read->place, read->place.r, all),
      .spare = all,
      .hedge_ms = GATHER_HEDGE_MS,
      .by_op = read->by_op,
      .by_name = read->by_name,
      .op_id = read->op_id,
      .step = key_read_advance,
      .arg = read};
  read->rounds++;
  read->tries += !read->reread.allowed;
  read->waited = read->pausing = false;
  read->round_ms = env_now_ms(read->o->env);
  int err = gather_start(read->o, &args, &read->gather);
  if (err < 0) return err;
  read->gather->replies->under = read->under;
  read->gather->replies->settled_mark = read->settled_mark;
  env_timer_start(read->o->env, &read->wait, OBJECT_UNDETERMINED_MS);
  return 0;
}

static void key_read_resolved(void *arg, int err) {
  struct key_read *read = arg;
  read->resolving = false;
  if (read->closed) {
    key_read_free(read);
    return;
  }
  if (err == 0) err = key_read_round(read);
  if (err < 0) key_read_finish(read, ERR_UNAVAILABLE, nullptr);
}

static void key_read_again(struct key_read *read) {
  gather_close(TAKE(read->gather));
  if (key_read_round(read) < 0) key_read_finish(read, ERR_UNAVAILABLE, nullptr);
}

static void key_read_resolve(struct key_read *read) {
  env_timer_stop(read->o->env, &read->wait);
  gather_close(TAKE(read->gather));
  read->resolving =
      read->tries < KEY_READ_ROUNDS &&
      object_resolve_start(read->o, read->place.pool, &read->place.bucket, read->key,
                           read->by_op ? &read->doubt : nullptr, key_read_resolved, read) == 0;
  if (!read->resolving) key_read_finish(read, ERR_UNAVAILABLE, nullptr);
}

/* Goes on after a round that only a writer or RESOLVE can get past. A read under a promise belongs
 * to the writer itself. */
static void key_read_blocked(struct key_read *read) {
  if (read->promised) read->reread.allowed = false;
  if (!read->reread.allowed && read->rounds > 1) {
    key_read_resolve(read);
    return;
  }
  gather_stop(read->gather);
  read->pausing = true;
  env_timer_start(read->o->env, &read->wait, REREAD_PAUSE_MS);
}

/* Ends the read with the chosen row, or with NULL if there is none. */
static void key_read_answer(struct key_read *read, const struct row *row) {
  if (row && (row->kind == ROW_PUT || read->any_kind || (read->by_op && row->marker)))
    key_read_finish(read, 0, row);
  else
    key_read_finish(read, read->by_op ? ERR_NO_SUCH_VERSION : ERR_NO_SUCH_KEY, nullptr);
}

static void key_read_forwarded(void *arg, int err) {
  struct key_read *read = arg;
  struct classification c;
  classify(&read->place, read->gather->replies, &c);
  INVARIANT(c.verdict == VERDICT_UNDETERMINED && id128_eq(&c.row.op_id, &read->doubt));
  if (err == 0 && c.row.kind == ROW_KILLED) read->settled_mark = c.row.op_id;
  read->resolving = false;
  if (read->closed)
    key_read_free(read);
  else if (err < 0)
    key_read_blocked(read);
  else if (gather_forward_answers(read->gather, &c) && !MUTANT(LIST_HASTY))
    key_read_answer(read, &c.row);
  else
    key_read_again(read);
}

/* Returns whether a drive that may decide the row is still worth waiting for. */
static bool key_read_waits(struct key_read *read, const struct classification *c) {
  if (MUTANT(LIST_HASTY) && (read->rounds > 1 || c->row.rule != RULE_HOLDERS)) return false;
  struct env *env = read->o->env;
  uint64_t until = read->round_ms + settle_patience_ms(read->o, &read->place, c);
  if (!gather_expects(read->gather) || env_now_ms(env) >= until) return false;
  if (read->waited) env_timer_start(env, &read->wait, until - env_now_ms(env));
  return true;
}

/* Rolls an undetermined row forward, which breaks no write in flight. */
static void key_read_forward(struct key_read *read, const struct classification *c) {
  /* A local drive that hangs never times out. */
  const uint64_t now = env_now_ms(read->o->env), until = read->round_ms + read->o->peer_timeout_ms;
  if (gather_awaits_chunks(read->gather, c)) {
    if (now < until)
      env_timer_start(read->o->env, &read->wait, until - now);
    else
      key_read_finish(read, ERR_UNAVAILABLE, nullptr);
    return;
  }
  reread_note(&read->reread, read->o, &read->place, c);
  if (read->tries >= KEY_READ_ROUNDS ||
      settle_start_forward(read->o, &read->place, read->key, c, key_read_forwarded, read) < 0) {
    key_read_blocked(read);
    return;
  }
  env_timer_stop(read->o->env, &read->wait);
  gather_stop(read->gather);
  read->resolving = true;
}

/* Returns the newest mark in the replies to a READ by name, with a zero op_id if there is none. A
 * mark that has only been passed on does not say that it is withdrawn, so one that does counts. */
static struct peer_killed key_read_mark(const struct key_read *read) {
  struct peer_killed newest = {0};
  slots_foreach(s, read->gather->replied) {
    const struct peer_rows *rows = &read->gather->replies->rows[s];
    if (rows->killed_count == 0) continue;
    const struct peer_killed mark = peer_killed_at(rows, 0);
    const int c = memcmp(&mark.op_id, &newest.op_id, sizeof mark.op_id);
    if (c > 0 || (c == 0 && mark.withdrawn)) newest = mark;
  }
  return newest;
}

/* Returns true if a read by name has ended or has begun another round. */
static bool key_read_named(struct key_read *read, const struct classification *c) {
  const struct peer_killed mark = key_read_mark(read);
  read->killed = !id128_is_zero(&mark.op_id) && !mark.withdrawn;
  if (read->place_only && c->verdict != VERDICT_TOO_FEW) {
    const struct row place = {.op_id = c->verdict == VERDICT_ABSENT ? mark.op_id : c->row.op_id};
    const bool none = id128_is_zero(&place.op_id);
    key_read_finish(read, none ? ERR_NO_SUCH_VERSION : 0, none ? nullptr : &place);
    return true;
  }
  if (!gather_needs_op_id(read->gather, c)) return false;
  read->by_name = false;
  read->op_id = c->row.op_id;
  read->rounds--;
  read->tries -= !read->reread.allowed;
  key_read_again(read);
  return true;
}

static void key_read_advance(void *arg, struct gather *g) {
  struct key_read *read = arg;
  struct classification c;
  classify(&read->place, g->replies, &c);
  if (read->by_name && key_read_named(read, &c)) return;
  if (c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_ABSENT) {
    key_read_answer(read, c.verdict == VERDICT_CHOSEN ? &c.row : nullptr);
    return;
  }
  bool undetermined = c.verdict == VERDICT_UNDETERMINED;
  if (undetermined) read->doubt = c.row.op_id;
  read->undecided = read->undecided || undetermined;
  if (c.replies >= read->place.r) gather_ask_more(g, g->spare);
  if (undetermined) {
    if (key_read_waits(read, &c)) return;
    /* A row with holders lacks only silent drives. Any other gets a moment to arrive by itself. */
    if (c.row.rule == RULE_HOLDERS || read->rounds > 1)
      key_read_forward(read, &c);
    else if (read->waited)
      key_read_again(read);
  } else if (c.replies < read->place.r) {
    if (gather_done(g)) key_read_finish(read, ERR_UNAVAILABLE, nullptr);
  } else if (!gather_expects(g)) { /* A reply was cut off above the deciding row. */
    read->undecided = true;
    reread_note(&read->reread, read->o, &read->place, &c);
    key_read_blocked(read);
  } else { /* No reply says that a drive has become suspect. */
    env_timer_start(read->o->env, &read->wait, OBJECT_UNDETERMINED_MS);
  }
}

static void key_read_waited(struct env_timer *timer) {
  struct key_read *read = container_of(timer, struct key_read, wait);
  read->waited = true;
  if (read->pausing)
    key_read_again(read);
  else
    key_read_advance(read, read->gather);
}

int key_read_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                   struct slice key, key_read_cb cb, void *arg, struct key_read **ret_read) {
  return key_read_version_start(o, pool, bucket, key, nullptr, cb, arg, ret_read);
}

static int key_read_open(const struct key_read *how, struct slice key, struct key_read **ret_read) {
  struct key_read *read = malloc(sizeof *read);
  if (!read) return -ENOMEM;
  *read = *how;
  read->key = slice_copy(read->key_bytes, key);
  read->wait.fire = key_read_waited;
  int err = key_read_round(read);
  if (err < 0) {
    free(read);
    return err;
  }
  read->o->running++;
  if (ret_read) *ret_read = read;
  return 0;
}

int key_read_version_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                           struct slice key, const struct object_version *version, key_read_cb cb,
                           void *arg, struct key_read **ret_read) {
  if (key.len == 0 || key.len > KEY_BYTES_MAX) return ERR_INVALID;
  const bool named = version && !version->is_null;
  const struct key_read how = {.o = o,
                               .place = object_layer_place(o, pool, bucket, key),
                               .cb = cb,
                               .arg = arg,
                               .by_op = version != nullptr,
                               .by_name = named && version->by_name,
                               .op_id = named ? version->op_id : (struct id128){{0}}};
  return key_read_open(&how, key, ret_read);
}

int key_read_promised_start(const struct promise *p, const struct id128 *name, key_read_cb cb,
                            void *arg, struct key_read **ret_read) {
  const struct key_read how = {.o = p->o,
                               .place = *p->place,
                               .cb = cb,
                               .arg = arg,
                               .by_op = true,
                               .by_name = !id128_is_zero(name),
                               .op_id = *name,
                               .under = p->ver,
                               .promised = p->gather->replied};
  return key_read_open(&how, p->key, ret_read);
}

int key_read_newest_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                          struct slice key, key_read_cb cb, void *arg, struct key_read **ret_read) {
  int err = key_read_start(o, pool, bucket, key, cb, arg, ret_read);
  if (err == 0) (*ret_read)->any_kind = true;
  return err;
}

int key_read_place_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                         struct slice key, const struct id128 *name, key_read_cb cb, void *arg,
                         struct key_read **ret_read) {
  const struct object_version version = {.op_id = *name, .by_name = true};
  int err = key_read_version_start(o, pool, bucket, key, &version, cb, arg, ret_read);
  if (err == 0) (*ret_read)->place_only = true;
  return err;
}

bool key_read_was_killed(const struct key_read *read) {
  return read->killed;
}

bool key_read_is_undecided(const struct key_read *read) {
  return read->undecided;
}

void key_read_close(struct key_read *read) {
  if (!read) return;
  read->closed = true;
  if (!read->resolving) key_read_free(read);
}
