/* match_test.c: the verdict on one key, for each kind of store. */
#include "server/replicate/manifest/match.h"

#include <criterion/criterion.h>
#include <ctype.h>

/* A version is two characters: a letter for its bytes, or '-' for a marker, and a digit for its
 * date. All objects have the same size, and the newest version comes first.
 *
 * Among the lines, a capital is the "null" version and '?' is unsure. Among the copies, a capital
 * is a client's, and '~' has an ETag of the store's own and no stamp. */
struct row_of_table {
  const char *rules; /* e: exact, c: only_current, o: has_order, w: whole */
  const char *lines, *copies;
  enum match_verdict verdict;
  const char *missing; /* the dates */
};

static const struct row_of_table table[] = {
    {"eow", "b2a1", "b2a1", MATCH_GOOD},
    {"eow", "", "", MATCH_GOOD},
    {"eow", "", "-2a1", MATCH_GOOD},
    {"eow", "B2", "b2a1", MATCH_GOOD},
    {"eow", "b3A2c1", "b3a2c1", MATCH_GOOD},
    {"eow", "a1B2", "b2a1", MATCH_GOOD},
    {"eow", "b2a1", "b2", MATCH_MISSING, "1"},
    {"eow", "b2a1", "", MATCH_MISSING, "12"},
    {"eow", "A2", "a1", MATCH_MISSING, "2"},
    {"eow", "-2a1", "a1", MATCH_MISSING, "2"},
    {"eow", "b2a1", "a1b2", MATCH_COVERED},
    {"eo", "b2a1", "a1b2", MATCH_COVERED},
    {"eo", "a1", "-2a1", MATCH_COVERED},
    {"eow", "a1", "b2a1", MATCH_COVERED},
    {"eo", "a1", "b2a1", MATCH_SURPLUS},
    {"eow", "", "a1", MATCH_REVIVED},
    {"eo", "", "a1", MATCH_SURPLUS},
    {"e", "a1", "-3b2a1", MATCH_GOOD},
    /* Clients have written at the second site. */
    {"eow", "", "A1", MATCH_GOOD},
    {"eow", "a1", "B2a1", MATCH_GOOD},
    {"eow", "A1", "B2", MATCH_GOOD},
    {"eow", "a1", "B2", MATCH_MISSING, "1"},
    {"eow", "A2", "B1", MATCH_MISSING, "2"},
    /* The key is ahead. */
    {"eow", "?2a1", "b2a1", MATCH_GOOD},
    {"eow", "?2a1", "b2", MATCH_MISSING, "1"},
    {"c", "?2a1", "", MATCH_GOOD},
    /* Another store has its own dates, and may drop markers. */
    {"ow", "c4-3-2a1", "c7-6a5", MATCH_GOOD},
    {"ow", "a2a1", "a4a3", MATCH_GOOD},
    {"ow", "a2a1", "a4", MATCH_MISSING, "1"},
    {"ow", "B2", "a3", MATCH_MISSING, "2"},
    {"o", "-2a1", "a3", MATCH_REVIVED},
    {"ow", "a1", "-3a2", MATCH_DELETED},
    {"ow", "b2a1", "~4~3", MATCH_GOOD},
    {"ow", "b2a1", "~4b3", MATCH_GOOD},
    {"ow", "b2a1", "~4", MATCH_MISSING, "1"},
    {"ow", "B3", "~2", MATCH_MISSING, "3"},
    /* It has no versions. */
    {"c", "b2a1", "b3", MATCH_GOOD},
    {"c", "-2a1", "", MATCH_GOOD},
    {"c", "b2a1", "c3", MATCH_MISSING, "2"},
};

static struct match_copy copy_of(const char *at) {
  const bool marker = at[0] == '-';
  return (struct match_copy){
      (uint64_t)(at[1] - '0'), marker ? 0 : 9,      marker ? 0 : (uint64_t)tolower(at[0]),
      .marker = marker,        isupper(at[0]) != 0, at[0] == '~'};
}

static struct manifest_line line_of(const char *at) {
  const struct match_copy c = copy_of(at);
  const enum line_state state = at[0] == '?' ? LINE_UNSURE : c.marker ? LINE_MARKER : LINE_OBJECT;
  return (struct manifest_line){SLICE_LIT("key"), .op_id = {{(uint8_t)at[1]}}, state,
                                c.by_client,      .time_ms = c.time_ms,        c.size,
                                c.etag_hash};
}

/* Matches the lines in batches of that size, and returns a bit for the date of each missing one. */
static unsigned row_match(const struct row_of_table *row, size_t batch, enum match_verdict *ret) {
  _cleanup_(match_free) struct match m = {{strchr(row->rules, 'e'), strchr(row->rules, 'c'),
                                           strchr(row->rules, 'o'), strchr(row->rules, 'w')}};
  const char *at = row->lines;
  unsigned missing = 0;
  do {
    for (; *at && m.count < batch; at += 2) {
      const struct manifest_line line = line_of(at);
      match_add_line(&m, &line);
    }
    match_begin(&m, !*at);
    for (const char *c = row->copies; *c; c += 2) {
      const struct match_copy copy = copy_of(c);
      match_add_copy(&m, &copy);
    }
    *ret = match_end(&m);
    for (size_t i = 0; i < m.count; i++)
      missing |= (unsigned)m.lines[i].missing << m.lines[i].line->time_ms;
    match_drop_lines(&m);
  } while (*at);
  return missing;
}

Test(match, table) {
  for (const struct row_of_table *row = table; row < table + ARRAY_LEN(table); row++) {
    enum match_verdict verdict;
    unsigned missing = 0;
    for (const char *date = row->missing; date && *date; date++) missing |= 1u << (*date - '0');
    cr_expect_eq(row_match(row, SIZE_MAX, &verdict), missing, "%s / %s", row->lines, row->copies);
    cr_expect_eq(verdict, row->verdict, "%s / %s: %d", row->lines, row->copies, verdict);
    if (strchr(row->rules, 'e'))
      cr_expect_eq(row_match(row, 1, &verdict), missing, "batches: %s / %s", row->lines,
                   row->copies);
  }
}

Test(match, a_stamp_names_the_original_whatever_the_etag) {
  for (char original = 'a'; original <= 'b'; original++) {
    _cleanup_(match_free) struct match m = {{.has_order = true}};
    const struct manifest_line line = line_of("B2");
    match_add_line(&m, &line);
    match_begin(&m, true);
    match_add_copy(&m, &(struct match_copy){3, 9, 'x', (uint64_t)original});
    cr_expect_eq(match_end(&m), original == 'b' ? MATCH_GOOD : MATCH_MISSING);
  }
}
