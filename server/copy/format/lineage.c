/* lineage.c: see lineage.h. */
#include "server/copy/format/lineage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
  return memmem(list, strlen(list), id, LINEAGE_DIGITS) != NULL;
}

bool lineage_yields(const struct lineage *l, struct lineage_clocks now, struct slice text,
                    char ret_writer[ID128_HEX_LEN + 1]) {
  struct lineage_text theirs = {""};
  char *end;
  if (text.len <= ID128_HEX_LEN || text.len >= sizeof theirs.text) return false;
  memcpy(theirs.text, text.data, text.len);
  if (strspn(theirs.text, "0123456789abcdef") != ID128_HEX_LEN || theirs.text[ID128_HEX_LEN] != '/')
    return false;
  const int64_t since_ms = strtoll(theirs.text + ID128_HEX_LEN + 1, &end, 10);
  snprintf(ret_writer, ID128_HEX_LEN + 1, "%.*s", ID128_HEX_LEN, theirs.text);
  if (*end != '/' || strcmp(ret_writer, l->own) == 0) return false;
  if (!l->chosen_ms) return lists(end, l->own);
  /* After a loss of the records, a predecessor takes over without knowing from whom. And no
   * take-over could overrule a time in the future. */
  return (lists(end, l->own) || lists(l->replaced, ret_writer)) && since_ms > chosen_ms(l, now) &&
         since_ms <= (int64_t)now.target_ms;
}
