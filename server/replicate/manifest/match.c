/* match.c: see match.h. */
#include "server/replicate/manifest/match.h"

#include "config/base/alloc.h"
#include "config/util/site_mutant.h"

static void line_want(struct match *m, const struct manifest_line *line) {
  if (line->state == LINE_MARKER && (!m->rules.exact || m->rules.only_current)) return;
  if (m->count == m->capacity) {
    m->capacity = 2 * m->capacity + 1;
    m->lines = alloc_checked(reallocarray(m->lines, m->capacity, sizeof *m->lines));
  }
  m->lines[m->count++] = (struct match_line){line_clone(line)};
}

void match_add_line(struct match *m, const struct manifest_line *line) {
  m->unsure |= line->state == LINE_UNSURE;
  if (line->state > LINE_MARKER) return;
  if (!m->rules.only_current) line_want(m, line);
  if (m->current && memcmp(&line->op_id, &m->current->op_id, sizeof line->op_id) < 0) return;
  free(m->current);
  m->current = line_clone(line);
}

static int facts_cmp(const struct manifest_line *a, const struct manifest_line *b, bool by_date) {
  if (a->size != b->size) return a->size < b->size ? -1 : 1;
  if (a->etag_hash != b->etag_hash) return a->etag_hash < b->etag_hash ? -1 : 1;
  return by_date ? (a->time_ms < b->time_ms) - (a->time_ms > b->time_ms) : 0;
}

static int lines_cmp(const void *a, const void *b) {
  return facts_cmp(((const struct match_line *)a)->line, ((const struct match_line *)b)->line,
                   true);
}

void match_begin(struct match *m, bool is_last) {
  if (m->rules.only_current && is_last && m->current && !m->unsure && !m->count)
    line_want(m, m->current);
  if (m->count) qsort(m->lines, m->count, sizeof *m->lines, lines_cmp);
  for (size_t i = 0; i < m->count; i++) m->lines[i] = (struct match_line){m->lines[i].line, true};
  m->missing = m->count;
  m->is_last = is_last;
  m->has_top = m->top_is_listed = false;
  m->top = (struct match_copy){};
}

/* Returns the index of the first line that does not sort before these facts. */
static size_t lines_search(const struct match *m, const struct manifest_line *facts) {
  size_t low = 0;
  for (size_t high = m->count; low < high;) {
    const size_t middle = low + (high - low) / 2;
    if (facts_cmp(m->lines[middle].line, facts, m->rules.exact) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

/* Returns the next line with this ETag that has no sure copy yet, or NULL. */
static struct match_line *line_take(struct match *m, const struct match_copy *c, uint64_t hash) {
  const struct manifest_line facts = {.time_ms = c->time_ms, .size = c->size, .etag_hash = hash};
  const size_t first = lines_search(m, &facts);
  const size_t next = first < m->count ? first + m->lines[first].taken : first;
  if (next == m->count || facts_cmp(m->lines[next].line, &facts, m->rules.exact)) return nullptr;
  m->lines[first].taken++;
  return &m->lines[next];
}

static bool size_fits(const struct match *m, const struct match_copy *c,
                      const struct manifest_line *line) {
  return c->size == line->size && c->time_ms + m->rules.slack_ms >= line->time_ms;
}

/* Returns the newest missing line that the copy fits by its size, or NULL. */
static struct match_line *line_guess(const struct match *m, const struct match_copy *c) {
  struct match_line *best = nullptr;
  for (size_t i = lines_search(m, &(struct manifest_line){.size = c->size});
       i < m->count && m->lines[i].line->size == c->size; i++) {
    struct match_line *l = &m->lines[i];
    if (l->missing && size_fits(m, c, l->line) && (!best || l->line->time_ms > best->line->time_ms))
      best = l;
  }
  return best;
}

void match_add_copy(struct match *m, const struct match_copy *c) {
  struct match_line *l = c->original_hash ? line_take(m, c, c->original_hash) : nullptr;
  if (!l) l = line_take(m, c, c->etag_hash);
  if (!m->has_top) {
    m->top = *c;
    m->top_is_listed = l;
    m->has_top = true;
  }
  /* A copy that has taken this line by its size alone is free for another. */
  if (l ? l->by_size : c->by_size && !c->marker) {
    l = line_guess(m, c);
    if (l) l->by_size = true;
  }
  if (!l) return;
  l->missing = false;
  m->missing--;
}

static bool top_fits(const struct match *m, const struct manifest_line *line) {
  const struct match_copy *c = &m->top;
  if (c->marker || c->size != line->size || (m->rules.exact && c->time_ms != line->time_ms))
    return false;
  return c->etag_hash == line->etag_hash || c->original_hash == line->etag_hash ||
         (c->by_size && size_fits(m, c, line));
}

/* A restore includes what clients have written at the second site. `line` may be NULL. */
static bool client_has_replaced(const struct match *m, const struct manifest_line *line) {
  return m->top.by_client && (!line || m->top.time_ms > line->time_ms);
}

enum match_verdict match_end(struct match *m) {
  for (struct match_line *l = m->lines; m->missing && l < m->lines + m->count; l++) {
    const bool is_replaceable = l->line->is_null || l->line->replica || m->rules.only_current;
    if (!l->missing || !is_replaceable || !client_has_replaced(m, l->line)) continue;
    l->missing = false;
    m->missing--;
  }
  if (m->missing) return MATCH_MISSING;
  if (!m->is_last || !m->rules.has_order || m->unsure || !m->has_top ||
      client_has_replaced(m, m->current) || SITE_MUTANT(current_unchecked))
    return MATCH_GOOD;
  const bool has_object = m->current && m->current->state == LINE_OBJECT;
  if (has_object ? top_fits(m, m->current) : m->top.marker) return MATCH_GOOD;
  if (m->top.marker) return m->rules.exact ? MATCH_COVERED : MATCH_DELETED;
  if (!m->rules.whole && !m->top_is_listed) return MATCH_SURPLUS;
  return has_object ? MATCH_COVERED : MATCH_REVIVED;
}

void match_drop_lines(struct match *m) {
  while (m->count) free(m->lines[--m->count].line);
}

void match_free(struct match *m) {
  match_drop_lines(m);
  free(TAKE(m->lines));
  free(TAKE(m->current));
}
