/* classify_test.c: the rule of docs/internals/protocol.md 5 against histories whose truth is known.
 *
 * A history is drawn, a part of the drives is asked, and what CLASSIFY says of their replies must
 * never contradict what was really acknowledged. A second test restates the rule by sets. */
#include "storage/object/quorum/classify.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/protocol/slots.h"

#define VERSIONS_MAX 6

static uint64_t random_state = 88172645463325252ull;
static unsigned random_below(unsigned bound) {
  random_state ^= random_state << 13;
  random_state ^= random_state >> 7;
  random_state ^= random_state << 17;
  return (unsigned)(random_state >> 20) % MAX(bound, 1u);
}

/* N, W of the table in docs/internals/protocol.md 1. */
static const struct {
  unsigned n, d, w;
} shapes[] = {{2, 1, 2}, {3, 2, 2}, {4, 2, 3}, {6, 4, 5}, {6, 2, 4},
              {9, 6, 7}, {1, 1, 1}, {3, 1, 2}, {5, 1, 3}};

static struct key_place place_of(unsigned shape) {
  unsigned n = shapes[shape].n, d = shapes[shape].d, w = shapes[shape].w, q = MAX(d, n / 2 + 1);
  return (struct key_place){.n = n, .d = d, .q = q, .w = w, .r = n - q + 1, .w_first = w};
}

static void add_row(struct peer_rows *rows, unsigned ver, bool chosen, uint8_t chunk) {
  rows->rows = rows->rows_room;
  struct peer_row *row = &rows->rows[rows->count++];
  *row = (struct peer_row){.chosen = chosen, .chunk_state = chunk};
  row->row.ver = (struct version){ver, 1};
  row->row.kind = ver % 3 ? ROW_PUT : ROW_TOMB;
  row->row.size = ver % 3;
  row->row.data_id.bytes[0] = ver % 3 ? (uint8_t)ver : 0;
}

struct history {
  struct key_place place;
  uint32_t acked[VERSIONS_MAX + 1];     /* who ever acked version v */
  uint32_t holders[VERSIONS_MAX + 1];   /* 0: it has RULE_FIRST_W */
  uint32_t confirmed[VERSIONS_MAX + 1]; /* some of `acked` */
  bool chosen[VERSIONS_MAX + 1];
  struct peer_rows rows[MAP_SLOTS_MAX]; /* what the drives hold now */
};

static bool is_chosen(const struct history *h, unsigned v, uint32_t acked, uint32_t confirmed) {
  if (slots_count(confirmed) >= h->place.q) return true;
  return h->holders[v] ? !(h->holders[v] & ~acked) : slots_count(acked) >= h->place.w;
}

/* Any set of drives acks any version, and any part of them confirms it. Only chosen rows get flags,
 * and a flag drops what is older. Some replies are cut short above their first flag. */
static void history_draw(struct history *h, bool cuts) {
  unsigned flag_from[MAP_SLOTS_MAX] = {0};
  memset(h, 0, sizeof *h);
  h->place = place_of(random_below(ARRAY_LEN(shapes)));
  unsigned n = h->place.n, bias = 1 + random_below(4);
  for (unsigned v = 1; v <= VERSIONS_MAX; v++) {
    for (unsigned s = 0; s < n; s++)
      if (random_below(4) < bias) h->acked[v] |= 1u << s;
    if (random_below(2)) h->holders[v] = random_below(1u << n);
    while (h->holders[v] && slots_count(h->holders[v]) < h->place.q)
      h->holders[v] |= 1u << random_below(n);
    if (random_below(2)) h->confirmed[v] = h->acked[v] & ~(1u << random_below(2 * n));
    h->chosen[v] = is_chosen(h, v, h->acked[v], h->confirmed[v]);
    for (unsigned s = 0; s < n; s++)
      if (h->chosen[v] && (h->acked[v] >> s & 1) && random_below(3) == 0) flag_from[s] = v;
  }
  for (unsigned s = 0; s < n; s++) {
    struct peer_rows *rows = &h->rows[s];
    for (unsigned v = VERSIONS_MAX; v >= 1 && v >= flag_from[s]; v--) {
      if (!(h->acked[v] >> s & 1)) continue;
      add_row(rows, v, v == flag_from[s], (uint8_t)random_below(3));
      struct row *row = &rows->rows[rows->count - 1].row;
      row->holders = h->holders[v];
      row->rule = row->holders ? RULE_HOLDERS : RULE_FIRST_W;
      if (h->confirmed[v] >> s & 1) row_confirm(row);
    }
    if (!cuts || rows->count < 2 || random_below(3)) continue;
    rows->count = 1 + random_below(rows->count - 1); /* the newest flagged row is always the last */
    rows->more = true;
  }
}

static struct key_replies *ask(const struct history *h, uint32_t asked) {
  struct key_replies *replies = calloc(1, sizeof *replies);
  cr_assert_not_null(replies);
  for (unsigned s = 0; s < h->place.n; s++) {
    if (!(asked >> s & 1)) continue;
    replies->replied[s] = true;
    replies->rows[s] = h->rows[s];
  }
  return replies;
}

static unsigned newest_chosen(const struct history *h) {
  for (unsigned v = VERSIONS_MAX; v >= 1; v--)
    if (h->chosen[v]) return v;
  return 0;
}

Test(classify, never_contradicts_what_was_acknowledged) {
  static struct history h;
  unsigned seen[VERDICT_UNDETERMINED + 1] = {0};
  for (unsigned round = 0; round < 60000; round++) {
    history_draw(&h, round % 2);
    uint32_t asked = random_below(1u << h.place.n);
    struct key_replies *replies = ask(&h, asked);
    struct classification c;
    classify(&h.place, replies, &c);
    seen[c.verdict]++;
    unsigned truth = newest_chosen(&h), said = (unsigned)c.row.ver.hlc;
    switch (c.verdict) {
      case VERDICT_CHOSEN:
        cr_assert_eq(said, truth);
        break;
      case VERDICT_ABSENT:
        cr_assert_eq(truth, 0);
        break;
      case VERDICT_UNDETERMINED:
        cr_assert_geq(said, truth);
        break;
      case VERDICT_TOO_FEW:
        break;
    }
    for (unsigned i = 0; i < c.dead_count; i++) cr_assert(!h.chosen[c.dead[i].hlc]);
    cr_assert_eq(c.replies, (unsigned)__builtin_popcount(asked));
    free(replies);
  }
  for (unsigned v = 0; v < ARRAY_LEN(seen); v++) cr_assert_gt(seen[v], 1000, "verdict %u", v);
}

/* The words of docs/internals/protocol.md 5, one version at a time, over plain sets. */
static enum verdict restate(const struct history *h, uint32_t asked, unsigned *ret_ver,
                            uint32_t *ret_acked) {
  unsigned r = (unsigned)__builtin_popcount(asked);
  if (r < h->place.r) return VERDICT_TOO_FEW;
  for (unsigned v = VERSIONS_MAX + 1; v-- > 0;) {
    uint32_t acked = 0, flagged = 0;
    for (unsigned s = 0; s < h->place.n; s++) {
      if (!(asked >> s & 1)) continue;
      const struct peer_rows *rows = &h->rows[s];
      for (unsigned i = 0; i < rows->count; i++) {
        acked |= (uint32_t)(rows->rows[i].row.ver.hlc == v) << s;
        flagged |= (uint32_t)(rows->rows[i].row.ver.hlc == v && rows->rows[i].chosen) << s;
      }
    }
    if (!acked && v > 0) continue;
    for (unsigned s = 0; s < h->place.n; s++)
      if ((asked >> s & 1) && h->rows[s].more &&
          h->rows[s].rows[h->rows[s].count - 1].row.ver.hlc > v)
        return VERDICT_TOO_FEW;
    *ret_ver = v;
    *ret_acked = acked;
    uint32_t silent = slots_all(h->place.n) & ~asked, confirmed = acked & h->confirmed[v];
    if (v == 0) return VERDICT_ABSENT;
    if (flagged || is_chosen(h, v, acked & ~confirmed, confirmed)) return VERDICT_CHOSEN;
    if (is_chosen(h, v, acked | silent, confirmed | silent)) return VERDICT_UNDETERMINED;
  }
  cr_assert(false);
  return VERDICT_ABSENT;
}

Test(classify, is_the_rule_as_written) {
  static struct history h;
  for (unsigned round = 0; round < 60000; round++) {
    history_draw(&h, round % 2);
    uint32_t asked = random_below(1u << h.place.n), acked = 0;
    unsigned ver = 0;
    struct key_replies *replies = ask(&h, asked);
    struct classification c;
    classify(&h.place, replies, &c);
    cr_assert_eq(c.verdict, restate(&h, asked, &ver, &acked));
    if (c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_UNDETERMINED) {
      cr_assert_eq(c.row.ver.hlc, ver);
      cr_assert_eq(c.acked, acked);
      cr_assert_eq(c.flagged & ~c.acked, 0);
    }
    free(replies);
  }
}

/* 4+2, five replies: one rotten chunk must not take a vote away. */
Test(classify, a_lost_chunk_is_still_a_vote) {
  struct history h = {.place = place_of(3)};
  for (unsigned s = 0; s < 5; s++) add_row(&h.rows[s], 4, false, s ? CHUNK_WHOLE : CHUNK_MISSING);
  struct key_replies *replies = ask(&h, 31);
  struct classification c;
  classify(&h.place, replies, &c);
  cr_assert_eq(c.verdict, VERDICT_CHOSEN);
  cr_assert(c.acked == 31 && c.healthy == 30);
  free(replies);
}

/* A value proposed again at a higher ver: the old row's chunk serves it, but is no vote for it. */
Test(classify, the_chunk_of_an_older_proposal_of_the_same_data_is_healthy) {
  struct history h = {.place = place_of(3)};
  for (unsigned s = 0; s < 4; s++) {
    if (s < 2) add_row(&h.rows[s], 5, true, CHUNK_WHOLE);
    add_row(&h.rows[s], 4, false, CHUNK_WHOLE);
    h.rows[s].rows[0].row.data_id.bytes[0] = 9;
    h.rows[s].rows[h.rows[s].count - 1].row.data_id.bytes[0] = 9;
  }
  struct key_replies *replies = ask(&h, 15);
  struct classification c;
  classify(&h.place, replies, &c);
  cr_assert(c.verdict == VERDICT_CHOSEN && c.row.ver.hlc == 5);
  cr_assert(c.acked == 3 && c.flagged == 3 && c.healthy == 15);
  free(replies);
}

Test(classify, a_chosen_tombstone_is_chosen_and_seen_covers_promises_and_floors) {
  struct history h = {.place = place_of(2)};
  for (unsigned s = 0; s < 4; s++) add_row(&h.rows[s], 3, true, CHUNK_WHOLE);
  h.rows[2].promised = (struct version){8, 8};
  h.rows[1].floor = (struct version){7, 9};
  struct key_replies *replies = ask(&h, 15);
  struct classification c;
  classify(&h.place, replies, &c);
  cr_assert(c.verdict == VERDICT_CHOSEN && c.row.kind == ROW_TOMB && c.healthy == 15);
  cr_assert(c.seen.hlc == 8 && c.seen.nonce == 8);
  free(replies);
}

Test(classify, a_reply_cut_to_nothing_proves_nothing) {
  struct history h = {.place = place_of(2)};
  h.rows[0].more = true;
  struct key_replies *replies = ask(&h, 15);
  struct classification c;
  classify(&h.place, replies, &c);
  cr_assert_eq(c.verdict, VERDICT_TOO_FEW);
  free(replies);
}

/* ---- killed versions ---- */

static void add_killed(struct peer_rows *rows, unsigned ver) {
  struct version named = {ver, 1};
  struct peer_killed killed = {version_as_id(&named), .keep = true, .chosen = true};
  peer_killed_put(rows->killed_room + (size_t)rows->killed_count++ * PEER_KILLED_BYTES, &killed);
  rows->killed = slice_of(rows->killed_room, (size_t)rows->killed_count * PEER_KILLED_BYTES);
}

static void add_kept(struct peer_rows *rows, unsigned ver) {
  add_row(rows, ver, true, CHUNK_WHOLE);
  struct row *row = &rows->rows[rows->count - 1].row;
  row->keep = true;
  row->op_id = version_as_id(&row->ver);
}

static struct classification said(const struct history *h, uint32_t asked) {
  struct key_replies *replies = ask(h, asked);
  struct classification c;
  for (unsigned s = 0; s < h->place.n; s++) {
    struct peer_rows *rows = &replies->rows[s];
    rows->killed.data = rows->killed_room;
  }
  classify(&h->place, replies, &c);
  c.row.ver = c.row.kind == ROW_KILLED ? version_of_id(&c.row.op_id) : c.row.ver;
  free(replies);
  return c;
}

/* 2+1. A drive that missed the kill of version 5 ends its reply there: of version 4, which was
 * killed too or is there, it says nothing. One more drive does not make a quorum for that. */
Test(classify, a_reply_that_ends_with_a_killed_version_does_not_count_below_it) {
  struct history h = {.place = place_of(1)};
  add_kept(&h.rows[0], 5);
  add_killed(&h.rows[1], 5);
  add_kept(&h.rows[1], 4);
  add_killed(&h.rows[2], 5);
  add_killed(&h.rows[2], 4);
  struct classification c = said(&h, 3);
  cr_assert(c.verdict == VERDICT_UNDETERMINED && c.row.kind == ROW_KILLED && c.row.ver.hlc == 5);
  c = said(&h, 5); /* "nothing" would be as rash */
  cr_assert(c.verdict == VERDICT_UNDETERMINED && c.row.kind == ROW_KILLED && c.row.ver.hlc == 5);
  c = said(&h, 6); /* all know of 5 now, and only one of them goes on below 4 */
  cr_assert(c.verdict == VERDICT_UNDETERMINED && c.row.kind == ROW_KILLED && c.row.ver.hlc == 4);
  h.rows[1].count = 0;
  add_killed(&h.rows[1], 4);
  c = said(&h, 6);
  cr_assert(c.verdict == VERDICT_ABSENT && c.buried == 2);
  c = said(&h, 7);
  cr_assert(c.verdict == VERDICT_ABSENT && c.buried == 2);
}

/* 2+2, all four asked. Two have the row; of the others one has not promised, and may take it yet.
 */
Test(classify, dead_is_what_no_drive_accepts_any_more) {
  struct history h = {.place = place_of(2)};
  struct key_replies *replies = ask(&h, 15);
  struct classification c;
  for (unsigned s = 0; s < 4; s++) {
    if (s < 2) add_row(&replies->rows[s], 4, false, CHUNK_WHOLE);
    replies->rows[s].promised = (struct version){s == 3 ? 5 : 6, 1};
  }
  replies->under = (struct version){6, 1};
  classify(&h.place, replies, &c);
  cr_assert(c.verdict == VERDICT_UNDETERMINED && c.row.ver.hlc == 4 && c.dead_count == 0);
  replies->rows[3].promised = replies->under;
  classify(&h.place, replies, &c);
  cr_assert(c.verdict == VERDICT_ABSENT && c.dead_count == 1 && c.dead[0].hlc == 4);
  free(replies);
}

/* A "null" version that was killed took the older ones along. A drive that missed that still has
 * one to decide, which no reader ever looks at: the resolver of the key is told. */
Test(classify, who_holds_an_older_null_version_has_to_hear_of_the_kill) {
  struct history h = {.place = place_of(1)};
  add_row(&h.rows[0], 4, false, CHUNK_WHOLE);
  for (unsigned s = 1; s < 3; s++) {
    struct version named = {5, 1};
    struct peer_killed killed = {version_as_id(&named), .keep = false, .chosen = true};
    add_killed(&h.rows[s], 5);
    peer_killed_put(h.rows[s].killed_room, &killed);
  }
  struct classification c = said(&h, 7);
  struct version of = version_of_id(&c.untold_of);
  cr_assert(c.verdict == VERDICT_ABSENT && c.buried == 1);
  cr_assert(c.untold == 1 && of.hlc == 5);
  add_killed(&h.rows[0], 5);
  cr_assert_eq(said(&h, 7).untold, 0);
}

static void add_version(struct peer_rows *rows, unsigned ver) {
  add_row(rows, ver, true, CHUNK_WHOLE);
  struct row *row = &rows->rows[rows->count - 1].row;
  row->keep = true;
  row->op_id = version_as_id(&row->ver);
}

/* The first drive says that version 7 is killed, and leaves out the marks below that. */
Test(classify, a_thinned_reply_vouches_only_for_its_own_and_for_newer_versions) {
  static const struct {
    unsigned other;
    enum verdict verdict;
  } cases[] = {{1, VERDICT_CHOSEN}, {4, VERDICT_TOO_FEW}, {10, VERDICT_CHOSEN}};
  static struct history h;
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct classification c;
    h = (struct history){.place = place_of(1)};
    struct peer_rows *thin = &h.rows[0];
    struct peer_killed first = {version_as_id(&(struct version){7, 1}), true, true};
    peer_killed_put(thin->killed_room, &first);
    thin->killed = slice_of(thin->killed_room, PEER_KILLED_BYTES);
    thin->killed_count = 1;
    thin->thinned = true;
    add_version(thin, 1);
    add_version(&h.rows[1], cases[i].other);
    struct key_replies *replies = ask(&h, 3);
    classify(&h.place, replies, &c);
    cr_assert_eq(c.verdict, cases[i].verdict, "version %u", cases[i].other);
    cr_assert(c.verdict != VERDICT_CHOSEN || c.row.ver.hlc == cases[i].other);
    free(replies);
  }
}
