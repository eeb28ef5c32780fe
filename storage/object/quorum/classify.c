/* classify.c: docs/internals/protocol.md 5, from the newest version in sight to the oldest.
 *
 * Votes are rows, whatever has become of their chunks since: one rotten chunk must not make an
 * acknowledged version "provably not chosen". A row has two ways to be chosen: by the rule of its
 * first proposal, and by Q confirmations. It is dead only if the replies exclude both. */
#include "storage/object/quorum/classify.h"

#include <assert.h>

#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/protocol/slots.h"

static const struct peer_row *find_row(const struct peer_rows *rows, const struct version *ver) {
  for (unsigned i = 0; i < rows->count; i++)
    if (version_cmp(&rows->rows[i].row.ver, ver) == 0) return &rows->rows[i];
  return nullptr;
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
  uint32_t silent; /* the slots whose replies have ended by now */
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

/* The marks of a reply are sorted, the highest first. The walk has passed `passed` of them, and
 * the last of those is usually the one. */
static bool find_mark(const struct peer_rows *rows, unsigned passed, const struct id128 *op_id,
                      struct peer_killed *ret_killed) {
  unsigned low = 0, high = rows->killed_count;
  for (unsigned middle = passed - (passed > 0); low < high; middle = (low + high) / 2) {
    *ret_killed = peer_killed_at(rows, middle);
    int c = memcmp(&ret_killed->op_id, op_id, sizeof *op_id);
    if (c == 0) return true;
    if (c > 0)
      low = middle + 1;
    else
      high = middle;
  }
  return false;
}

/* Returns the slots that hold a killed version's mark, and tells whether one of them has its C
 * flag. */
static uint32_t find_marks(const struct walk *w, const struct id128 *op_id, bool *ret_sure) {
  const struct key_place *place = w->place;
  const struct key_replies *replies = w->replies;
  uint32_t slots = 0;
  *ret_sure = false;
  for (unsigned s = 0; s < place->n; s++) {
    struct peer_killed killed;
    if (!replies->replied[s] || !find_mark(&replies->rows[s], w->mark_at[s], op_id, &killed))
      continue;
    slots |= 1u << s;
    *ret_sure = *ret_sure || killed.chosen;
  }
  if (slots_count(slots) >= place->q || MUTANT(KILL_UNTOLD)) *ret_sure = true;
  if (id128_eq(op_id, &replies->settled_mark)) *ret_sure = true;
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

/* Returns the slots whose replies may have left out the mark of the version at the current place. A
 * drive that has a row of the version has no mark of it. */
static uint32_t mark_may_be_unsaid(const struct walk *w) {
  uint32_t slots = 0;
  for (unsigned s = 0; s < w->place->n && w->keep; s++) {
    const struct peer_rows *rows = &w->replies->rows[s];
    if (!w->replies->replied[s] || !rows->thinned) continue;
    bool lives = false;
    if (rows->killed_count > 0) {
      struct peer_killed first = peer_killed_at(rows, 0);
      lives = memcmp(&w->op_id, &first.op_id, sizeof first.op_id) > 0;
    }
    for (unsigned i = 0; i < rows->count; i++)
      lives = lives || id128_eq(&rows->rows[i].row.op_id, &w->op_id);
    if (!lives && !MUTANT(THINNED_IS_WHOLE)) slots |= 1u << s;
  }
  return slots;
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

/* Returns a copy of the row that still has the rule of its first proposal, or NULL. */
static const struct row *count_votes(const struct key_place *place,
                                     const struct key_replies *replies, const struct version *ver,
                                     struct classification *c) {
  const struct row *first = nullptr;
  c->acked = c->confirmed = c->doubted = c->flagged = c->healthy = 0;
  for (unsigned s = 0; s < place->n; s++) {
    if (!replies->replied[s]) continue;
    const struct peer_row *have = find_row(&replies->rows[s], ver);
    if (!have) continue;
    bool confirmed = have->row.rule == RULE_CONFIRMED;
    if (!confirmed) first = &have->row;
    if (confirmed && !have->doubted) c->confirmed |= 1u << s;
    if ((c->acked | c->doubted) == 0 || (confirmed && c->row.rule != RULE_CONFIRMED)) {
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
  return first;
}

static void note_seen(const struct key_place *place, const struct key_replies *replies,
                      struct classification *c) {
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_rows *rows = &replies->rows[s];
    if (!replies->replied[s]) continue;
    c->replies++;
    if (rows->thinned) c->buried = PEER_KILLED_MAX;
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
static uint32_t silent_below(const struct walk *w) {
  uint32_t slots = 0;
  for (unsigned s = 0; s < w->place->n; s++) {
    const struct peer_rows *rows = &w->replies->rows[s];
    if (!w->replies->replied[s] || !reply_ended(w->replies, s)) continue;
    if (version_cmp(&rows->rows[rows->count - 1].row.ver, &w->ver) >= 0) slots |= 1u << s;
  }
  return slots;
}

unsigned key_replies_find_probe(const struct key_replies *replies, const struct id128 *op_id) {
  unsigned i = 0;
  while (i < replies->probe_count && !id128_eq(&replies->probes[i].op_id, op_id)) i++;
  return i;
}

static struct mark_probe probe_of(const struct walk *w, const struct id128 *op_id) {
  const unsigned i = key_replies_find_probe(w->replies, op_id);
  return i < w->replies->probe_count ? w->replies->probes[i] : (struct mark_probe){0};
}

/* Gives the verdict that the mark must first reach Q drives, or those that missed it, before the
 * walk may go below it. */
static bool tell_first(const struct walk *w, const struct id128 *killed, bool keep,
                       struct classification *c) {
  bool sure;
  c->verdict = VERDICT_UNDETERMINED;
  c->acked = c->healthy = find_marks(w, killed, &sure);
  /* Sending a mark deletes the version, so some drive must have shown that mark. */
  INVARIANT(c->acked || probe_of(w, killed).marked);
  c->flagged = c->confirmed = 0;
  c->row = row_killed(killed, keep, 0);
  c->bytes = (struct slice){0};
  return true;
}

/* Records the replies that end at this killed version. */
static void walk_silence(struct walk *w, const struct id128 *killed) {
  unsigned before = slots_count(w->silent);
  w->silent = silent_below(w);
  if (slots_count(w->silent) > before) {
    w->untold = *killed;
    w->untold_keep = w->keep;
  }
}

/* The walk can skip a killed version once R repliers have reported what is below it, because they
 * meet every chosen version and every mark there. Returns true if there is a verdict. */
static bool judge_killed(struct walk *w, const struct id128 *killed, struct classification *c) {
  bool sure;
  find_marks(w, killed, &sure);
  walk_silence(w, killed);
  if (!sure) return tell_first(w, killed, w->keep, c);
  if (c->replies - slots_count(w->silent) >= w->place->r || MUTANT(KILL_ENDS_REPLY)) return false;
  return tell_first(w, &w->untold, w->untold_keep, c);
}

static void note_untold(const struct walk *w, const struct id128 *killed,
                        struct classification *c) {
  bool sure;
  uint32_t marks = find_marks(w, killed, &sure);
  for (unsigned s = 0; s < w->place->n; s++) {
    if (!w->replies->replied[s] || marks >> s & 1) continue;
    const struct peer_row *row = find_row(&w->replies->rows[s], &w->ver);
    if (row && !row->chosen) c->untold |= 1u << s;
  }
  c->untold_of = *killed;
}

/* Returns the slots that have not replied, and those that may still accept or confirm the row. */
static uint32_t may_vote(const struct walk *w) {
  uint32_t slots = 0;
  for (unsigned s = 0; s < w->place->n; s++) {
    if (!w->replies->replied[s] ||
        (version_cmp(&w->replies->rows[s].promised, &w->replies->under) < 0 &&
         !MUTANT(DEAD_UNPROMISED)))
      slots |= 1u << s;
  }
  return slots;
}

/* Returns the doubted rows that may have been votes. If all drives answer and the row cannot be
 * decoded, it was never chosen or is lost. A drive without its chunk then counts as a refusal,
 * because nothing else could ever decide the key. */
static uint32_t may_have_voted(const struct walk *w, const struct classification *c) {
  uint32_t chunks = c->healthy | (w->place->moving & (c->acked | c->doubted));
  bool hopeless = c->replies == w->place->n && slots_count(chunks) < w->place->d;
  uint32_t slots = c->doubted;
  slots_foreach(s, hopeless ? c->doubted : 0) {
    const struct peer_row *row = find_row(&w->replies->rows[s], &w->ver);
    if (row && row->chunk_state == CHUNK_MISSING) slots &= ~(1u << s);
  }
  return slots;
}

/* Returns whether the row is chosen if `votes` have accepted its first proposal and `confirmed`
 * have confirmed it. */
static bool is_enough(const struct key_place *place, const struct row *first, uint32_t votes,
                      uint32_t confirmed) {
  if (slots_count(confirmed) >= place->q) return true;
  if (!first) return false;
  if (first->rule == RULE_FIRST_W) return slots_count(votes) >= place->w_first;
  if (MUTANT(HOLDERS_COUNTED)) return slots_count(votes) >= place->q;
  return !(first->holders & ~votes);
}

/* Returns whether the row is chosen. A witness's row is a vote, but its lack proves nothing. */
static bool is_chosen(const struct walk *w, const struct row *first, uint32_t votes,
                      uint32_t confirmed) {
  assert(w->place->n > 0);
  const struct peer_row *row =
      w->replies->witness ? find_row(w->replies->witness, &w->ver) : nullptr;
  if (row && !row->doubted && !MUTANT(WITNESS_UNHEARD))
    *(row->row.rule == RULE_CONFIRMED ? &confirmed : &votes) |= 1u << (w->place->n - 1);
  return is_enough(w->place, first, votes, confirmed);
}

/* Judges the current place. Returns true if there is a verdict. */
static bool judge(const struct key_place *place, const struct walk *w, struct classification *c) {
  const struct row *first = count_votes(place, w->replies, &w->ver, c);
  uint32_t votes = MUTANT(CHUNKS_VOTE) ? c->healthy : c->acked, confirmed = votes & c->confirmed;
  if (MUTANT(NAIVE_READ) && slots_count(c->healthy) < place->d) return false;
  /* A confirmed row may have had the first rule before, or may have come only with BELOW. */
  if (c->flagged || is_chosen(w, first, votes & ~confirmed, confirmed) || MUTANT(NAIVE_READ)) {
    c->verdict = VERDICT_CHOSEN;
    return true;
  }
  /* A drive that doubts the row has copied it from anyone, and may have confirmed its own. */
  uint32_t doubted = may_have_voted(w, c), open = may_vote(w);
  votes |= open | (MUTANT(DOUBT_DISPROVES) ? 0 : doubted);
  confirmed |= open | (MUTANT(DOUBT_UNCONFIRMED) && first ? 0 : doubted);
  if (MUTANT(CONFIRMED_UNCOUNTED) && first) confirmed = 0;
  if (is_enough(place, first, votes, confirmed) && !MUTANT(ROLL_BACK)) {
    c->verdict = VERDICT_UNDETERMINED;
    return true;
  }
  if (is_enough(place, first, votes | w->silent, confirmed | w->silent) && !MUTANT(ROLL_BACK))
    return tell_first(w, &w->untold, w->untold_keep, c);
  /* Dead ones beyond the array are found again by the next look at the key. */
  if (c->dead_count < PEER_ROWS_MAX) c->dead[c->dead_count++] = w->ver;
  return false;
}

/* Judges a row whose mark is in no reply. Returns true if the walk ends here. */
static bool judge_unmarked(struct walk *w, struct classification *c) {
  if (!judge(w->place, w, c)) return false; /* It does not matter whether a dead row was killed. */
  if (c->row.kind == ROW_KILLED) return true;
  const struct mark_probe probe = probe_of(w, &w->op_id);
  const uint32_t unsaid = mark_may_be_unsaid(w) & ~probe.unmarked;
  if (!unsaid) return true;
  c->verdict = VERDICT_TOO_FEW;
  if (!probe.marked) {
    c->unsaid = unsaid;
    c->unsaid_of = w->op_id;
    return true;
  }
  /* The mark may be younger than the replies, and so may a write above it. The walk therefore goes
   * on only if R replies lack the row, since those alone would have led past it. */
  walk_silence(w, &w->op_id);
  if (c->replies - slots_count(w->silent | c->acked | c->doubted) >= w->place->r) return false;
  return tell_first(w, &w->op_id, true, c);
}

/* A drive never omits an unflagged mark, so those can fill a thinned reply. The verdict is then
 * the highest of them: sending it gets it flagged, and the next reply reaches further. Returns true
 * if there is such a verdict. */
static bool judge_overflow(const struct walk *w, struct classification *c) {
  const struct key_replies *replies = w->replies;
  const struct id128 *sent = &replies->settled_mark; /* Flags down to here are on their way. */
  struct peer_killed highest = {0};
  bool overflows = false;
  for (unsigned s = 0; s < w->place->n; s++)
    overflows |= replies->replied[s] && replies->rows[s].thinned && replies->rows[s].more;
  for (unsigned s = 0; s < w->place->n && overflows; s++) {
    for (unsigned i = 0; replies->replied[s] && i < replies->rows[s].killed_count; i++) {
      const struct peer_killed mark = peer_killed_at(&replies->rows[s], i);
      if (mark.chosen || (!id128_is_zero(sent) && memcmp(&mark.op_id, sent, sizeof *sent) >= 0))
        continue;
      if (memcmp(&mark.op_id, &highest.op_id, sizeof mark.op_id) > 0) highest = mark;
      break;
    }
  }
  return !id128_is_zero(&highest.op_id) && tell_first(w, &highest.op_id, highest.keep, c);
}

static void classify_rows(const struct key_place *place, const struct key_replies *replies,
                          struct classification *c) {
  *c = (struct classification){.verdict = VERDICT_TOO_FEW};
  note_seen(place, replies, c);
  if (c->replies < place->r && !MUTANT(ABSENT_BELOW_R)) return;

  struct walk w = {.place = place, .replies = replies};
  struct id128 null_gone = {{0}}; /* a "null" version that was killed: older ones went with it */
  while (walk_next(&w)) {
    bool sure;
    if (beyond_a_cut(place, replies, &w.ver)) return;
    if (find_marks(&w, &w.op_id, &sure)) {
      if (judge_killed(&w, &w.op_id, c)) return;
      c->buried++;
      if (!w.keep) null_gone = w.op_id;
    } else if (!w.keep && !id128_is_zero(&null_gone)) {
      if (judge_killed(&w, &null_gone, c)) return;
      note_untold(&w, &null_gone, c);
    } else if (judge_unmarked(&w, c)) {
      return;
    }
  }
  c->acked = c->confirmed = c->doubted = c->flagged = c->healthy = 0;
  if (!beyond_a_cut(place, replies, nullptr)) c->verdict = VERDICT_ABSENT;
}

void classify(const struct key_place *place, const struct key_replies *replies,
              struct classification *c) {
  classify_rows(place, replies, c);
  if (c->verdict == VERDICT_CHOSEN || c->verdict == VERDICT_ABSENT || c->replies < place->r) return;
  struct classification mark = {.verdict = VERDICT_TOO_FEW};
  note_seen(place, replies, &mark);
  if (judge_overflow(&(struct walk){.place = place, .replies = replies}, &mark)) *c = mark;
}
