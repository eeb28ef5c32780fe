/* classify.c: docs/protocol.md 5, from the newest version in sight to the oldest.
 *
 * Votes are rows, whatever has become of their chunks since: one rotten chunk must not make an
 * acknowledged version "provably not chosen". */
#include "storage/object/quorum/classify.h"

#include <assert.h>

#include "config/base/sim_mutant.h"
#include "storage/protocol/slots.h"

static const struct peer_row *find_row(const struct peer_rows *rows, const struct version *ver) {
  for (unsigned i = 0; i < rows->count; i++)
    if (version_cmp(&rows->rows[i].row.ver, ver) == 0) return &rows->rows[i];
  return NULL;
}

/* The walk from the newest version in sight to the oldest, through rows and marks alike. A mark
 * stands at the version that names it. */
struct walk {
  const struct key_place *place;
  const struct key_replies *replies;
  unsigned row_at[MAP_SLOTS_MAX], mark_at[MAP_SLOTS_MAX];
  struct version ver;
  struct id128 op_id;
  bool keep, has_row; /* has_row: not only a mark stands there */
  /* the last killed version that was passed and with which some reply had ended */
  struct id128 untold;
  bool untold_keep;
  unsigned silent; /* so many replies have ended by now */
};

static bool walk_row(const struct walk *w, unsigned s, struct version *ret_ver) {
  const struct peer_rows *rows = &w->replies->rows[s];
  if (!w->replies->replied[s] || w->row_at[s] == rows->count) return false;
  *ret_ver = rows->rows[w->row_at[s]].row.ver;
  return true;
}

static bool walk_mark(const struct walk *w, unsigned s, struct version *ret_ver) {
  const struct peer_rows *rows = &w->replies->rows[s];
  if (!w->replies->replied[s] || w->mark_at[s] == rows->killed_count) return false;
  struct peer_killed killed = peer_killed_at(rows, w->mark_at[s]);
  *ret_ver = version_of_id(&killed.op_id);
  return true;
}

/* Records what slot `s` has at the current place, and advances past it. */
static void walk_take(struct walk *w, unsigned s) {
  const struct peer_rows *rows = &w->replies->rows[s];
  struct version ver;
  if (walk_mark(w, s, &ver) && version_cmp(&ver, &w->ver) == 0) {
    struct peer_killed killed = peer_killed_at(rows, w->mark_at[s]++);
    if (!w->has_row) w->op_id = killed.op_id;
    if (!w->has_row) w->keep = killed.keep;
  }
  if (walk_row(w, s, &ver) && version_cmp(&ver, &w->ver) == 0) {
    const struct row *row = &rows->rows[w->row_at[s]++].row;
    w->has_row = true;
    w->op_id = row->op_id;
    w->keep = row->keep;
  }
}

static bool walk_next(struct walk *w) {
  bool found = false;
  struct version ver, highest = {0};
  for (unsigned s = 0; s < w->place->n; s++) {
    if (walk_row(w, s, &ver)) version_raise(&highest, &ver), found = true;
    if (walk_mark(w, s, &ver)) version_raise(&highest, &ver), found = true;
  }
  if (!found) return false;
  w->ver = highest;
  w->has_row = false;
  for (unsigned s = 0; s < w->place->n; s++) walk_take(w, s);
  return true;
}

/* Returns the slots that hold a killed version's mark, and tells whether one of them has its C
 * flag. */
static uint32_t find_marks(const struct key_place *place, const struct key_replies *replies,
                           const struct id128 *op_id, bool *ret_sure) {
  uint32_t slots = 0;
  *ret_sure = false;
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_rows *rows = &replies->rows[s];
    unsigned count = replies->replied[s] ? rows->killed_count : 0;
    for (unsigned i = 0; i < count; i++) {
      struct peer_killed killed = peer_killed_at(rows, i);
      if (!id128_eq(&killed.op_id, op_id)) continue;
      slots |= 1u << s;
      *ret_sure = *ret_sure || killed.chosen;
      break;
    }
  }
  if (slots_count(slots) >= place->w || MUTANT(KILL_UNTOLD)) *ret_sure = true;
  return slots;
}

/* A cut reply says nothing of what is older than its last row: not of `ver`, and not of versions
 * between its end and `ver` that only it may hold. ver NULL: older than everything. */
static bool beyond_a_cut(const struct key_place *place, const struct key_replies *replies,
                         const struct version *ver) {
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_rows *rows = &replies->rows[s];
    if (!replies->replied[s] || !rows->more) continue;
    if (!ver || rows->count == 0) return true;
    if (version_cmp(ver, &rows->rows[rows->count - 1].row.ver) < 0) return true;
  }
  return false;
}

/* The same chunk serves every version that carries its data_id (a value that was proposed again).
 */
static bool holds_chunk(const struct peer_rows *rows, const struct row *row) {
  for (unsigned i = 0; i < rows->count; i++) {
    const struct peer_row *have = &rows->rows[i];
    if (have->chunk_state == CHUNK_WHOLE && row_has_data(&have->row) &&
        id128_eq(&have->row.data_id, &row->data_id))
      return true;
  }
  return false;
}

static void count_votes(const struct key_place *place, const struct key_replies *replies,
                        const struct version *ver, struct classification *c) {
  c->acked = c->doubted = c->flagged = c->healthy = 0;
  for (unsigned s = 0; s < place->n; s++) {
    if (!replies->replied[s]) continue;
    const struct peer_row *have = find_row(&replies->rows[s], ver);
    if (!have) continue;
    if ((c->acked | c->doubted) == 0) {
      c->row = have->row;
      c->bytes = have->bytes;
    }
    if (have->doubted)
      c->doubted |= 1u << s;
    else
      c->acked |= 1u << s;
    if (have->chosen) c->flagged |= 1u << s;
  }
  for (unsigned s = 0; s < place->n; s++) {
    if (!replies->replied[s]) continue;
    bool healthy =
        row_has_data(&c->row) ? holds_chunk(&replies->rows[s], &c->row) : c->acked >> s & 1;
    if (healthy) c->healthy |= 1u << s;
  }
}

static void note_seen(const struct key_place *place, const struct key_replies *replies,
                      struct classification *c) {
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_rows *rows = &replies->rows[s];
    if (!replies->replied[s]) continue;
    c->replies++;
    version_raise(&c->seen, &rows->promised);
    version_raise(&c->seen, &rows->floor);
    if (rows->count > 0) version_raise(&c->seen, &rows->rows[0].row.ver);
    if (rows->killed_count > 0) {
      struct peer_killed killed = peer_killed_at(rows, 0);
      struct version named = version_of_id(&killed.op_id);
      version_raise(&c->seen, &named);
    }
  }
}

/* Whether the reply went no further than its last row, as the newest chosen one is what a key holds
 * (rows_add and list_is_last on the drive's side). Replies about one version leave nothing out. */
static bool reply_ended(const struct key_replies *replies, unsigned slot) {
  const struct peer_rows *rows = &replies->rows[slot];
  if (replies->by_op || rows->count == 0) return false;
  const struct peer_row *last = &rows->rows[rows->count - 1];
  if (!last->chosen || last->row.keep) return last->chosen;
  for (unsigned i = 0; i < rows->killed_count; i++)
    if (!peer_killed_at(rows, i).keep) return false;
  return true;
}

/* Repliers that say nothing of what is below this place: their reply ended with a version that is
 * there as far as they know, and was killed. */
static unsigned silent_below(const struct walk *w) {
  unsigned count = 0;
  for (unsigned s = 0; s < w->place->n; s++) {
    const struct peer_rows *rows = &w->replies->rows[s];
    if (!w->replies->replied[s] || !reply_ended(w->replies, s)) continue;
    count += version_cmp(&rows->rows[rows->count - 1].row.ver, &w->ver) >= 0;
  }
  return count;
}

/* Gives the verdict that the mark must first reach W drives, or those that missed it, before the
 * walk may go below it. */
static bool tell_first(const struct walk *w, const struct id128 *killed, bool keep,
                       struct classification *c) {
  bool sure;
  c->verdict = VERDICT_UNDETERMINED;
  c->acked = c->healthy = find_marks(w->place, w->replies, killed, &sure);
  c->flagged = 0;
  c->row = row_killed(killed, keep, 0);
  c->bytes = (struct slice){0};
  return true;
}

/* The walk may pass a killed version once R repliers have reported what is below it, because they
 * meet every chosen version and every mark there. Returns true if there is a verdict. */
static bool judge_killed(struct walk *w, const struct id128 *killed, struct classification *c) {
  bool sure;
  unsigned before = w->silent;
  find_marks(w->place, w->replies, killed, &sure);
  w->silent = silent_below(w);
  if (w->silent > before) {
    w->untold = *killed;
    w->untold_keep = w->keep;
  }
  if (!sure) return tell_first(w, killed, w->keep, c);
  if (c->replies - w->silent >= w->place->r || MUTANT(KILL_ENDS_REPLY)) return false;
  return tell_first(w, &w->untold, w->untold_keep, c);
}

static void note_untold(const struct walk *w, const struct id128 *killed,
                        struct classification *c) {
  bool sure;
  uint32_t marks = find_marks(w->place, w->replies, killed, &sure);
  for (unsigned s = 0; s < w->place->n; s++) {
    if (!w->replies->replied[s] || marks >> s & 1) continue;
    const struct peer_row *row = find_row(&w->replies->rows[s], &w->ver);
    if (row && !row->chosen) c->untold |= 1u << s;
  }
  c->untold_of = *killed;
}

/* Repliers that may still accept the row at this place. */
static unsigned may_accept(const struct walk *w, uint32_t acked) {
  unsigned count = 0;
  if (MUTANT(DEAD_UNPROMISED)) return 0;
  for (unsigned s = 0; s < w->place->n; s++)
    count += w->replies->replied[s] && !(acked >> s & 1) &&
             version_cmp(&w->replies->rows[s].promised, &w->replies->under) < 0;
  return count;
}

/* Counts the doubted rows that may have been votes. If all drives answer and the row cannot be
 * decoded, it was never chosen or is lost. A drive without its chunk then counts as a refusal,
 * because nothing else could ever decide the key. */
static unsigned may_have_voted(const struct walk *w, const struct classification *c) {
  uint32_t chunks = c->healthy | (w->place->moving & (c->acked | c->doubted));
  bool hopeless = c->replies == w->place->n && slots_count(chunks) < w->place->d;
  unsigned count = 0;
  slots_foreach(s, c->doubted) {
    const struct peer_row *row = find_row(&w->replies->rows[s], &w->ver);
    count += !(hopeless && row && row->chunk_state == CHUNK_MISSING);
  }
  return count;
}

/* Judges the current place. Returns true if there is a verdict. */
static bool judge(const struct key_place *place, const struct walk *w, struct classification *c) {
  count_votes(place, w->replies, &w->ver, c);
  unsigned votes = slots_count(MUTANT(CHUNKS_VOTE) ? c->healthy : c->acked);
  if (MUTANT(NAIVE_READ) && slots_count(c->healthy) < place->d) return false;
  if (c->flagged || votes >= place->w || MUTANT(NAIVE_READ)) {
    c->verdict = VERDICT_CHOSEN;
    return true;
  }
  unsigned hope =
      votes + may_have_voted(w, c) + place->n - c->replies + may_accept(w, c->acked | c->doubted);
  if (hope >= place->w && !MUTANT(ROLL_BACK)) {
    c->verdict = VERDICT_UNDETERMINED;
    return true;
  }
  if (hope + w->silent >= place->w && !MUTANT(ROLL_BACK))
    return tell_first(w, &w->untold, w->untold_keep, c);
  /* Dead ones beyond the array are found again by the next look at the key. */
  if (c->dead_count < PEER_ROWS_MAX) c->dead[c->dead_count++] = w->ver;
  return false;
}

void classify(const struct key_place *place, const struct key_replies *replies,
              struct classification *c) {
  *c = (struct classification){.verdict = VERDICT_TOO_FEW};
  note_seen(place, replies, c);
  if (c->replies < place->r && !MUTANT(ABSENT_BELOW_R)) return;

  struct walk w = {.place = place, .replies = replies};
  struct id128 null_gone = {{0}}; /* a "null" version that was killed: older ones went with it */
  while (walk_next(&w)) {
    bool sure;
    if (beyond_a_cut(place, replies, &w.ver)) return;
    if (find_marks(place, replies, &w.op_id, &sure)) {
      if (judge_killed(&w, &w.op_id, c)) return;
      c->buried++;
      if (!w.keep) null_gone = w.op_id;
    } else if (!w.keep && !id128_is_zero(&null_gone)) {
      if (judge_killed(&w, &null_gone, c)) return;
      note_untold(&w, &null_gone, c);
    } else if (judge(place, &w, c)) {
      return;
    }
  }
  c->acked = c->doubted = c->flagged = c->healthy = 0;
  if (!beyond_a_cut(place, replies, NULL)) c->verdict = VERDICT_ABSENT;
}
