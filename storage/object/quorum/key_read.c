/* key_read.c: READ -> CLASSIFY -> (wait, confirm, READ again, RESOLVE, READ again).
 *
 * One round is one gather. A settle or RESOLVE cannot be called off, so a read that was closed
 * meanwhile stays until it reports. */
#include "storage/object/quorum/key_read.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/quorum/promise.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

struct key_read {
  struct object_layer *o;
  struct key_place place;
  uint8_t key[KEY_BYTES_MAX];
  size_t key_len;
  key_read_cb cb;
  void *arg;
  struct gather *gather; /* the running round */
  struct env_timer wait; /* how long an undetermined version may settle by itself */
  unsigned rounds;
  uint64_t round_ms; /* when the running round began */
  bool waited, resolving, closed;
  bool undecided; /* A verdict was UNDETERMINED. */
  bool any_kind;
  bool by_op; /* one version; op_id zero: the "null" version */
  bool by_name, place_only;
  bool killed; /* by name: the newest mark is a client's */
  struct id128 op_id;
  struct version under; /* of a promise round, or zero */
  uint32_t promised;    /* the slots that granted it, which the first round asks */
  struct id128 doubt;   /* the version that could not be decided */
};

static struct slice key_read_key(const struct key_read *read) {
  return slice_of(read->key, read->key_len);
}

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

static void key_read_advance(struct key_read *read);

static void key_read_step(void *arg, struct gather *g) {
  key_read_advance(arg);
}

static int key_read_round(struct key_read *read) {
  uint32_t all = read->promised && !read->rounds ? read->promised : gather_all(&read->place);
  struct gather_args args = {
      .place = &read->place,
      .key = key_read_key(read),
      .verb = PEER_READ,
      .ask = read->rounds ? all : gather_pick(&read->place, read->place.r, all),
      .spare = all,
      .hedge_ms = GATHER_HEDGE_MS,
      .by_op = read->by_op,
      .by_name = read->by_name,
      .op_id = read->op_id,
      .step = key_read_step,
      .arg = read};
  read->rounds++;
  read->waited = false;
  read->round_ms = env_now_ms(read->o->env);
  int err = gather_start(read->o, &args, &read->gather);
  if (err < 0) return err;
  read->gather->replies->under = read->under;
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
  if (err < 0) key_read_finish(read, ERR_UNAVAILABLE, NULL);
}

static void key_read_again(struct key_read *read) {
  gather_close(TAKE(read->gather));
  if (key_read_round(read) < 0) key_read_finish(read, ERR_UNAVAILABLE, NULL);
}

static void key_read_resolve(struct key_read *read) {
  env_timer_stop(read->o->env, &read->wait);
  gather_close(TAKE(read->gather));
  int err = read->rounds < KEY_READ_ROUNDS ? 0 : ERR_UNAVAILABLE;
  read->resolving = true;
  if (err == 0)
    err = object_resolve_version_start(read->o, read->place.pool, &read->place.bucket,
                                       key_read_key(read), read->by_op ? &read->doubt : NULL,
                                       key_read_resolved, read);
  if (err == 0) return;
  read->resolving = false;
  key_read_finish(read, ERR_UNAVAILABLE, NULL);
}

static void key_read_confirmed(void *arg, int err) {
  key_read_resolved(arg, 0);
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

/* Only silent holders keep the row from being decided. A confirmation breaks no PUT in flight, so
 * it begins at once. Returns false if RESOLVE must decide. */
static bool key_read_confirm(struct key_read *read, const struct classification *c) {
  struct slice key = key_read_key(read);
  if (settle_start_forward(read->o, &read->place, key, c, key_read_confirmed, read) < 0)
    return false;
  env_timer_stop(read->o->env, &read->wait);
  gather_close(TAKE(read->gather));
  read->resolving = true;
  return true;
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
    key_read_finish(read, none ? ERR_NO_SUCH_VERSION : 0, none ? NULL : &place);
    return true;
  }
  if (!gather_needs_op_id(read->gather, c)) return false;
  read->by_name = false;
  read->op_id = c->row.op_id;
  read->rounds--;
  key_read_again(read);
  return true;
}

static void key_read_advance(struct key_read *read) {
  struct gather *g = read->gather;
  struct classification c;
  classify(&read->place, g->replies, &c);
  if (read->by_name && key_read_named(read, &c)) return;
  bool shown = c.row.kind == ROW_PUT || read->any_kind || (read->by_op && c.row.marker);
  if (c.verdict == VERDICT_CHOSEN && shown) {
    key_read_finish(read, 0, &c.row);
    return;
  }
  if (c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_ABSENT) {
    key_read_finish(read, read->by_op ? ERR_NO_SUCH_VERSION : ERR_NO_SUCH_KEY, NULL);
    return;
  }
  bool undetermined = c.verdict == VERDICT_UNDETERMINED;
  if (undetermined) read->doubt = c.row.op_id;
  read->undecided = read->undecided || undetermined;
  if (c.replies >= read->place.r) gather_ask_more(g, g->spare);
  if (undetermined && key_read_waits(read, &c)) return;
  if (undetermined && c.row.rule == RULE_HOLDERS && read->rounds == 1 && key_read_confirm(read, &c))
    return;
  bool heard = c.replies >= read->place.r && (read->waited || !gather_expects(g));
  if (!gather_done(g) && !heard) return;
  if (c.replies < read->place.r) {
    key_read_finish(read, ERR_UNAVAILABLE, NULL);
    return;
  }
  /* This is usually a PUT in flight, which a RESOLVE would break, so we wait a moment and read
   * again. */
  if (read->rounds > 1)
    key_read_resolve(read);
  else if (read->waited)
    key_read_again(read);
}

static void key_read_waited(struct env_timer *timer) {
  struct key_read *read = container_of(timer, struct key_read, wait);
  read->waited = true;
  key_read_advance(read);
}

int key_read_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                   struct slice key, key_read_cb cb, void *arg, struct key_read **ret_read) {
  return key_read_version_start(o, pool, bucket, key, NULL, cb, arg, ret_read);
}

static int key_read_open(const struct key_read *how, struct slice key, struct key_read **ret_read) {
  struct key_read *read = malloc(sizeof *read);
  if (!read) return -ENOMEM;
  *read = *how;
  memcpy(read->key, key.data, key.len);
  read->key_len = key.len;
  read->wait.fire = key_read_waited;
  int err = key_read_round(read);
  if (err < 0) {
    free(read);
    return err;
  }
  read->o->running++;
  *ret_read = read;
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
                               .by_op = version != NULL,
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
