/* resolve.c: RESOLVE(key) of docs/internals/protocol.md 6, for the sweep and for lists.
 *
 *   promise round -> CLASSIFY -> undetermined: settle at the promised version; the mark of a killed
 *                                version goes to its own place, and the round begins again
 *                             -> chosen: flag the rows that lack the C flag; discard the dead ones
 *                             -> absent: discard the dead ones
 *
 * Where several killed versions stand above what the key holds, that is proposed again above them:
 * so a key never has more of them there than a reply can name.
 *
 * A version below, which the caller names, is decided afterwards: what may be chosen is made so in
 * its own place, for a higher row is chosen by then and keeps the key's answer.
 *
 * Possibly chosen goes forward; provably not chosen goes back, under a promise. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/object.h"
#include "storage/object/quorum/oneway.h"
#include "storage/object/quorum/promise.h"
#include "storage/object/quorum/reread.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"

#define RESOLVE_BURIED_MAX 6 /* a list's entry of a key has room for few more */

struct object_resolve {
  struct object_layer *o;
  struct key_place place;
  struct slice key;
  struct promise promise;
  unsigned rounds;
  struct reread marks;
  bool next_mark; /* The settle passes on one of many marks, so its round does not count. */
  struct version discarded; /* the highest dead row of the last round that advanced */
  unsigned discarding;
  bool again;            /* once the dead rows are gone */
  bool raising, pushing; /* what the settle that goes on is for */
  bool told;             /* drives that missed a kill: once */
  struct version chosen; /* what the key holds; zero: nothing */
  /* the version below */
  bool by_op;
  struct id128 op_id;
  struct { /* of a foreign version that is undetermined; see twin_decide */
    struct version ver;
    bool looks; /* `look` asks for its twins */
    bool none;
  } twin;
  struct gather *look;
  struct env_timer patience;
  bool waited;
  object_resolve_cb cb;
  void *arg;
  uint8_t key_bytes[];
};

static void resolve_end(struct object_resolve *r, int err) {
  object_resolve_cb cb = r->cb;
  void *arg = r->arg;
  promise_close(&r->promise);
  latch_free(r->promise.latch);
  if (err == ERR_UNAVAILABLE) STAT_ADD(r->o->stats.unavailable, 1);
  r->o->running--;
  free(r);
  cb(arg, err);
}

static void resolve_finish(struct object_resolve *r);

static void resolve_settled(void *arg, int err) {
  struct object_resolve *r = arg;
  bool killed = err == ERR_CONFLICT || (err == 0 && r->pushing);
  bool again = err == ERR_PROMISED || killed;
  bool raising = r->raising;
  const bool advanced = err == 0 && r->next_mark;
  r->raising = r->pushing = r->next_mark = false;
  if (raising && err < 0) { /* what the key holds is decided all the same */
    resolve_finish(r);
  } else if (advanced) {
    r->rounds = 0;
    promise_start(&r->promise, 0);
  } else if (again && ++r->rounds < OBJECT_RESOLVE_TRIES) {
    promise_start(&r->promise, r->rounds);
  } else if (err < 0 || killed) {
    resolve_end(r, again ? ERR_CONFLICT : err);
  } else {
    resolve_finish(r);
  }
}

static void resolve_discarded(void *arg) {
  struct object_resolve *r = arg;
  if (--r->discarding > 0) return;
  if (!r->again) {
    resolve_finish(r);
    return;
  }
  r->again = false;
  promise_close(&r->promise);
  promise_start(&r->promise, r->rounds);
}

/* Q drives promised, but some hold more rows than fit a reply, and all rows in sight are dead. Once
 * those are discarded, the next round sees further. */
static bool resolve_is_cut(const struct object_resolve *r, int err) {
  const struct classification *c = &r->promise.base;
  return err == ERR_UNAVAILABLE && c->verdict == VERDICT_TOO_FEW && c->dead_count > 0;
}

/* Returns whether this round's dead rows are below those of all earlier rounds, and notes them. */
static bool resolve_advances(struct object_resolve *r) {
  const struct version *dead = &r->promise.base.dead[0];
  if (!version_is_zero(&r->discarded) && version_cmp(dead, &r->discarded) >= 0) return false;
  r->discarded = *dead;
  return true;
}

/* Rows below the chosen version are left to the heal, even on a drive that lacks that version. Such
 * a row may be a vote that a slow reader still counts, or hold the chosen version's chunk. */
static void resolve_decided(struct object_resolve *r) {
  struct classification *c = &r->promise.base;
  uint32_t silent = slots_all(r->place.n) & ~r->promise.gather->replied;
  uint32_t whole = (c->acked & c->healthy) | (MUTANT(SILENT_UNNAMED) && c->flagged ? silent : 0);
  if (c->verdict == VERDICT_CHOSEN) /* ignored where the row is not */
    commit_send_seen(r->o, &r->place, r->key, &c->row, whole,
                     (c->acked & ~c->flagged) | c->doubted | silent);
  slots_foreach(i, MUTANT(DISCARD_OLDER) ? r->promise.gather->replied & ~c->acked : 0) {
    const struct peer_rows *rows = &r->promise.gather->replies->rows[i];
    if (rows->count && c->dead_count == 0) c->dead[c->dead_count++] = rows->rows[0].row.ver;
  }
  r->discarding = 1; /* held until all are sent */
  for (unsigned i = 0; i < c->dead_count; i++) {
    struct peer_request discard = {
        .verb = PEER_DISCARD, .ver = c->dead[i], .discard.promised = r->promise.ver};
    STAT_ADD(r->o->stats.discards, 1);
    /* All drives get the DISCARD, and one that has not promised ignores it. We wait only for the
     * repliers. */
    (void)oneway_send(r->o, &r->place, r->key, &discard, silent, nullptr, nullptr);
    if (oneway_send(r->o, &r->place, r->key, &discard, r->promise.gather->replied,
                    resolve_discarded, r))
      r->discarding++;
  }
  resolve_discarded(r);
}

/* Proposes what the key holds, or a tombstone, above the killed versions. */
static int resolve_raise(struct object_resolve *r) {
  const struct classification *c = &r->promise.base;
  const struct version ver = r->promise.ver;
  struct row gone = {.kind = ROW_TOMB,
                     .op_id = version_as_id(&ver),
                     .profile = r->o->map->pools[r->place.pool].profile,
                     .mtime_ms = env_wall_ms(r->o->env)};
  bool holds = c->verdict == VERDICT_CHOSEN;
  const struct row row = holds ? settle_base(c) : gone;
  r->raising = true;
  int err = settle_start(r->o, &r->place, r->key, &row, &ver, 0, holds ? c->healthy : 0,
                         resolve_settled, r);
  if (err < 0) r->raising = false;
  return err;
}

/* Tells the drives that missed the end of an upload. The end is final, and nothing else would
 * decide their parts. */
static void resolve_over(struct object_resolve *r) {
  struct peer_request over = {.verb = PEER_DISCARD, .discard.ends_upload = true};
  STAT_ADD(r->o->stats.discards, 1);
  (void)oneway_send(r->o, &r->place, r->key, &over, slots_all(r->place.n), nullptr, nullptr);
  resolve_end(r, 0);
}

/* Sends the mark of a killed "null" version to the drives that hold an older one. */
static int resolve_tell(struct object_resolve *r) {
  struct row mark = row_killed(&r->promise.base.untold_of, false, env_wall_ms(r->o->env));
  r->told = r->pushing = true;
  return settle_start(r->o, &r->place, r->key, &mark, &mark.ver, 0, 0, resolve_settled, r);
}

static void resolve_promised(struct promise *p, int err) {
  struct object_resolve *r = container_of(p, struct object_resolve, promise);
  if (err == ERR_UPLOAD_OVER) {
    resolve_over(r);
    return;
  }
  if (resolve_is_cut(r, err) && (resolve_advances(r) || ++r->rounds < OBJECT_RESOLVE_TRIES)) {
    r->again = true;
    resolve_decided(r);
    return;
  }
  /* A mark can be flagged through its op_id even while the key itself has no verdict. */
  if (err == ERR_UNAVAILABLE && r->by_op && p->base.verdict == VERDICT_TOO_FEW && p->base.buried) {
    resolve_finish(r);
    return;
  }
  if (err < 0) {
    resolve_end(r, err);
    return;
  }
  const struct classification *c = &p->base;
  bool undetermined = c->verdict == VERDICT_UNDETERMINED;
  r->chosen = c->verdict == VERDICT_CHOSEN ? c->row.ver : undetermined ? p->ver : r->chosen;
  if (!undetermined && c->untold && !r->told) {
    err = resolve_tell(r);
    promise_close(p);
    if (err < 0) resolve_end(r, err);
    return;
  }
  /* Dead rows go first. Below a new row, a reader with fewer replies could make one a version. */
  bool raises = c->buried >= RESOLVE_BURIED_MAX && (!c->dead_count || MUTANT(RAISE_OVER_DEAD));
  if (!undetermined && raises && resolve_raise(r) == 0) {
    promise_close(p);
    return;
  }
  if (!undetermined) {
    /* Long replies may show more dead rows than one verdict names. */
    r->again = c->dead_count == ARRAY_LEN(c->dead) && resolve_advances(r);
    resolve_decided(r);
    return;
  }
  r->next_mark = reread_is_next_mark(&r->marks, c);
  reread_note(&r->marks, r->o, &r->place, c);
  r->pushing = c->row.kind == ROW_KILLED;
  if (r->pushing) r->chosen = (struct version){0};
  const struct row base = settle_base(c);
  err = settle_start(r->o, &r->place, r->key, &base, &p->ver, 0, c->healthy, resolve_settled, r);
  promise_close(p);
  if (err < 0) resolve_end(r, err);
}

/* ---- the version below ---- */

static void version_end(struct object_resolve *r, int err) {
  env_timer_stop(r->o->env, &r->patience);
  gather_close(TAKE(r->look));
  resolve_end(r, err);
}

/* Another resolver may have promised more, or a client may have killed the version. */
static void version_settled(void *arg, int err) {
  struct object_resolve *r = arg;
  bool again = err == ERR_PROMISED || err == ERR_CONFLICT;
  r->waited = false;
  if (again && ++r->rounds < OBJECT_RESOLVE_TRIES)
    promise_start(&r->promise, r->rounds);
  else
    version_end(r, again ? ERR_CONFLICT : err);
}

/* Discards a version that is provably not chosen. Q drives have promised above it and will refuse
 * it. */
static void version_discard(struct object_resolve *r, const struct classification *c) {
  for (unsigned i = 0; i < c->dead_count; i++) {
    struct peer_request discard = {
        .verb = PEER_DISCARD, .ver = c->dead[i], .discard.promised = r->promise.ver};
    STAT_ADD(r->o->stats.discards, 1);
    (void)oneway_send(r->o, &r->place, r->key, &discard, slots_all(r->place.n), nullptr, nullptr);
  }
}

/* Sends the chosen row to drives that have only an earlier, unchosen proposal of the version. Any
 * drive may store a chosen row. Returns false if no drive needs it. */
static bool version_catch_up(struct object_resolve *r, const struct classification *c) {
  bool stray = false;
  slots_foreach(i, r->look->replied & ~c->acked) {
    const struct peer_rows *rows = &r->look->replies->rows[i];
    for (unsigned j = 0; j < rows->count; j++) stray = stray || !rows->rows[j].chosen;
  }
  if (!stray || settle_start_below(r->o, &r->place, r->key, &c->row, &r->promise.ver, c->healthy,
                                   version_settled, r) < 0)
    return false;
  gather_close(TAKE(r->look));
  env_timer_stop(r->o->env, &r->patience);
  return true;
}

/* Sends a killed version's mark, or its flag, to the drives that lack it. Returns false if none
 * does. */
static bool version_tell(struct object_resolve *r) {
  bool keep = false;
  uint32_t aware = 0, unsure = 0;
  slots_foreach(i, r->look->replied) {
    const struct peer_rows *rows = &r->look->replies->rows[i];
    if (rows->killed_count == 0) continue;
    struct peer_killed killed = peer_killed_at(rows, 0);
    aware |= 1u << i;
    if (!killed.chosen) unsure |= 1u << i;
    keep = killed.keep;
  }
  struct row mark = row_killed(&r->op_id, keep, env_wall_ms(r->o->env));
  commit_send_seen(r->o, &r->place, r->key, &mark, aware, unsure);
  if (!(r->look->replied & ~aware)) return false;
  if (settle_start(r->o, &r->place, r->key, &mark, &mark.ver, aware, aware, version_settled, r) < 0)
    return false;
  gather_close(TAKE(r->look));
  env_timer_stop(r->o->env, &r->patience);
  return true;
}

static int version_settle(struct object_resolve *r, const struct classification *c) {
  if (c->row.kind == ROW_KILLED)
    return settle_start_forward(r->o, &r->place, r->key, c, version_settled, r);
  return settle_start_below(r->o, &r->place, r->key, &c->row, &r->promise.ver, c->healthy,
                            version_settled, r);
}

static void version_look(struct object_resolve *r, const struct id128 *twin_name);

/* Returns whether a version of this name that was written above `ver` has been killed. */
static bool twin_was_killed(const struct gather *g, const struct version *ver) {
  slots_foreach(i, g->replied) {
    if (g->replies->rows[i].killed_count == 0) continue;
    const struct peer_killed mark = peer_killed_at(&g->replies->rows[i], 0);
    const struct version named = version_of_id(&mark.op_id);
    if (version_cmp(&named, ver) > 0) return true;
  }
  return false;
}

/* A *twin* is another write of the same foreign version. One that was chosen above this row proves
 * that this row was not, which silent drives may hide now (docs/internals/foreign.md). */
static void twin_decide(struct object_resolve *r) {
  struct gather *g = r->look;
  struct classification c;
  classify(&r->place, g->replies, &c);
  if (c.verdict == VERDICT_TOO_FEW && !gather_done(g) && !r->waited) return;
  const bool found = c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_UNDETERMINED;
  const bool above =
      found && !id128_eq(&c.row.op_id, &r->op_id) && version_cmp(&c.row.ver, &r->twin.ver) > 0;
  if (twin_was_killed(g, &r->twin.ver) || (above && c.verdict == VERDICT_CHOSEN)) {
    version_discard(r, &(struct classification){.dead_count = 1, .dead = {r->twin.ver}});
    version_end(r, 0);
  } else if (c.verdict == VERDICT_TOO_FEW) {
    version_end(r, ERR_UNAVAILABLE);
  } else { /* An undetermined twin is decided first, and the caller then asks again. */
    if (above) r->op_id = c.row.op_id;
    r->twin.none = !above;
    version_look(r, nullptr);
  }
}

/* Returns true if the row has a foreign id, and its twins must be looked for first. */
static bool twin_look(struct object_resolve *r, const struct row *row) {
  struct foreign foreign;
  if (r->twin.none || row->kind == ROW_KILLED || !row_foreign(row, &foreign) || !foreign.id.len ||
      MUTANT(FOREIGN_TWIN_CONFIRMED))
    return false;
  r->twin.ver = row->ver;
  version_look(r, &foreign.name);
  return true;
}

static void version_decide(struct object_resolve *r) {
  struct gather *g = r->look;
  struct classification c;
  classify(&r->place, g->replies, &c);
  bool over = gather_done(g) || r->waited || (c.verdict != VERDICT_TOO_FEW && !gather_expects(g));
  if (c.verdict == VERDICT_CHOSEN && over) {
    commit_send_seen(r->o, &r->place, r->key, &c.row, c.acked & c.healthy,
                     (c.acked & ~c.flagged) | c.doubted);
    version_discard(r, &c);
    if (!version_catch_up(r, &c)) version_end(r, 0);
  } else if (!over) {
    return;
  } else if (c.verdict == VERDICT_ABSENT && c.buried && version_tell(r)) {
    return;
  } else if (c.verdict == VERDICT_ABSENT) {
    version_discard(r, &c);
    version_end(r, 0);
  } else if (c.verdict == VERDICT_TOO_FEW) {
    version_discard(r, &c); /* more places than a reply holds: the next look sees further */
    version_end(r, ERR_UNAVAILABLE);
  } else if (c.row.kind != ROW_KILLED && version_cmp(&r->chosen, &c.row.ver) <= 0) {
    version_end(r, ERR_UNAVAILABLE); /* by fewer replies than the promise round had */
  } else if (!twin_look(r, &c.row)) {
    int err = version_settle(r, &c);
    gather_close(TAKE(r->look));
    env_timer_stop(r->o->env, &r->patience);
    if (err < 0) version_end(r, err);
  }
}

static void version_step(void *arg, struct gather *g) {
  struct object_resolve *r = arg;
  if (r->twin.looks)
    twin_decide(r);
  else
    version_decide(r);
}

static void version_impatient(struct env_timer *timer) {
  struct object_resolve *r = container_of(timer, struct object_resolve, patience);
  r->waited = true;
  version_step(r, r->look);
}

/* Reads the version from all drives, or with `twin_name` its twins. */
static void version_look(struct object_resolve *r, const struct id128 *twin_name) {
  struct gather_args args = {.place = &r->place,
                             .key = r->key,
                             .verb = PEER_READ,
                             .ask = slots_all(r->place.n),
                             .by_op = true,
                             .by_name = twin_name != nullptr,
                             .op_id = twin_name ? *twin_name : r->op_id,
                             .step = version_step,
                             .arg = r};
  r->twin.looks = args.by_name;
  gather_close(TAKE(r->look));
  int err = gather_start(r->o, &args, &r->look);
  if (err < 0) {
    version_end(r, err);
    return;
  }
  r->look->replies->under = r->promise.ver;
  r->waited = false;
  r->patience.fire = version_impatient;
  env_timer_start(r->o->env, &r->patience, OBJECT_SUSPECT_MS);
}

/* Continues once the key is decided. */
static void resolve_finish(struct object_resolve *r) {
  promise_close(&r->promise);
  r->twin.none = false;
  if (r->by_op)
    version_look(r, nullptr);
  else
    resolve_end(r, 0);
}

int object_resolve_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                         struct slice key, const struct id128 *op_id, object_resolve_cb cb,
                         void *arg) {
  struct object_resolve *r = calloc(1, sizeof *r + key.len);
  if (!r) return -ENOMEM;
  r->o = o;
  r->key = slice_copy(r->key_bytes, key);
  r->place = object_layer_place(o, pool, bucket, r->key);
  r->promise = (struct promise){
      .o = o, .place = &r->place, .key = r->key, .done = resolve_promised, .thorough = true};
  if (!MUTANT(RESOLVE_UNLATCHED)) r->promise.latch = latch_new(o, &r->place, key, LATCH_EXCLUSIVE);
  r->by_op = op_id != nullptr;
  if (op_id) r->op_id = *op_id;
  r->cb = cb;
  r->arg = arg;
  o->running++;
  STAT_ADD(o->stats.resolves, 1);
  promise_start(&r->promise, 0);
  return 0;
}
