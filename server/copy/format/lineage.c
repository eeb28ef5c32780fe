/* lineage.c: see lineage.h. */
#include "server/copy/format/lineage.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define HEX_DIGITS "0123456789abcdef"
#define LINEAGE_DIRECTIVE "kofn-replaces=\""
#define LINEAGE_BYTES_MAX 216

bool lineage_is_text(struct slice text) {
  char copy[LINEAGE_BYTES_MAX], *end;
  const char *time = copy + ID128_HEX_LEN + 1;
  if (text.len <= ID128_HEX_LEN || text.len >= sizeof copy) return false;
  memcpy(copy, text.data, text.len);
  copy[text.len] = 0;
  if (strspn(copy, HEX_DIGITS) != ID128_HEX_LEN || copy[ID128_HEX_LEN] != '/') return false;
  (void)strtoll(time, &end, 10);
  return end > time && *end == '/' && !end[1 + strspn(end + 1, HEX_DIGITS ",")];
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
