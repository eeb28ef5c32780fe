/* lineage.c: see lineage.h. */
#include "server/copy/format/lineage.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEX_DIGITS "0123456789abcdef"

void lineage_add(struct lineage *l, const char *predecessor) {
  const size_t step = LINEAGE_DIGITS + 1;
  if (strlen(l->replaced) + step >= sizeof l->replaced)
    memmove(l->replaced, l->replaced + step, sizeof l->replaced - step);
  const size_t len = strlen(l->replaced);
  snprintf(l->replaced + len, sizeof l->replaced - len, "%s%.*s", len ? "," : "", LINEAGE_DIGITS,
           predecessor);
}

static int64_t chosen_ms(const struct lineage *l, struct lineage_clocks now) {
  return (int64_t)(l->chosen_ms + now.target_ms - now.own_ms);
}

struct lineage_text lineage_format(const struct lineage *l, struct lineage_clocks now) {
  struct lineage_text out;
  snprintf(out.text, sizeof out.text, "%s/%" PRId64 "/%s", l->own, chosen_ms(l, now), l->replaced);
  return out;
}

static bool lists(const char *list, const char *id) {
  return memmem(list, strlen(list), id, LINEAGE_DIGITS) != nullptr;
}

/* Returns the ids within *ret_copy, or NULL if the text has another form. */
static const char *text_parse(struct slice text, struct lineage_text *ret_copy, int64_t *ret_ms) {
  const char *copy = ret_copy->text, *time = copy + ID128_HEX_LEN + 1;
  char *end;
  if (text.len <= ID128_HEX_LEN || text.len >= sizeof ret_copy->text) return nullptr;
  memcpy(ret_copy->text, text.data, text.len);
  ret_copy->text[text.len] = 0;
  if (strspn(copy, HEX_DIGITS) != ID128_HEX_LEN || copy[ID128_HEX_LEN] != '/') return nullptr;
  *ret_ms = strtoll(time, &end, 10);
  return end > time && *end == '/' && !end[1 + strspn(end + 1, HEX_DIGITS ",")] ? end + 1 : nullptr;
}

bool lineage_is_text(struct slice text) {
  struct lineage_text copy;
  int64_t since_ms;
  return text_parse(text, &copy, &since_ms) != nullptr;
}

struct slice lineage_take(struct slice *cache_control) {
  const struct slice all = *cache_control, none = SLICE_LIT("");
  const size_t name = strlen(LINEAGE_DIRECTIVE);
  if (all.len <= name || all.data[all.len - 1] != '"') return none;
  size_t at = all.len - 1;
  while (at > name && all.data[at - 1] != '"') at--;
  const struct slice text = slice_of(all.data + at, all.len - 1 - at);
  size_t before = at - name;
  if (memcmp(all.data + before, LINEAGE_DIRECTIVE, name) != 0 || !lineage_is_text(text))
    return none;
  while (before && isblank(all.data[before - 1])) before--;
  if (before && all.data[before - 1] != ',') return none;
  *cache_control = before ? slice_of(all.data, before - 1) : (struct slice){0};
  return text;
}

bool lineage_yields(const struct lineage *l, struct lineage_clocks now, struct slice text,
                    char ret_writer[ID128_HEX_LEN + 1]) {
  struct lineage_text theirs;
  int64_t since_ms;
  const char *ids = text_parse(text, &theirs, &since_ms);
  if (!ids) return false;
  snprintf(ret_writer, ID128_HEX_LEN + 1, "%.*s", ID128_HEX_LEN, theirs.text);
  if (strcmp(ret_writer, l->own) == 0) return false;
  if (!l->chosen_ms) return lists(ids, l->own);
  /* After a loss of the records, a predecessor takes over without knowing from whom. And no
   * take-over could overrule a time in the future. */
  return (lists(ids, l->own) || lists(l->replaced, ret_writer)) && since_ms > chosen_ms(l, now) &&
         since_ms <= (int64_t)now.target_ms;
}
