/* limit_text.c: reads a limit as people type it; see limits.h. */
#include <ctype.h>
#include <strings.h>

#include "storage/object/quota/limits.h"

#define LIMIT_DIGITS_MAX 19

/* Returns the factor of a unit such as "GB", "gib" or "G", which is binary as in df; or 0. */
static uint64_t unit_factor(const char *unit) {
  static const char letters[] = "KMGTP";
  if (!*unit || strcasecmp(unit, "B") == 0) return 1;
  const char *letter = strchr(letters, toupper((unsigned char)*unit++));
  bool decimal = strcasecmp(unit, "B") == 0;
  if (!letter || !(decimal || !*unit || !strcasecmp(unit, "i") || !strcasecmp(unit, "iB")))
    return 0;
  uint64_t factor = 1;
  for (const char *at = letters; at <= letter; at++) factor *= decimal ? 1000 : 1024;
  return factor;
}

bool quota_limit_parse(const char *text, bool is_size, uint64_t *ret_limit) {
  uint64_t number = 0, divisor = 1;
  unsigned digits = 0;
  bool point = false;
  if (strcmp(text, "none") == 0) {
    *ret_limit = QUOTA_NONE;
    return true;
  }
  for (; isdigit((unsigned char)*text) || (*text == '.' && !point); text++) {
    point = point || *text == '.';
    if (*text == '.') continue;
    if (++digits > LIMIT_DIGITS_MAX) return false;
    number = number * 10 + (uint64_t)(*text - '0');
    if (point) divisor *= 10;
  }
  uint64_t factor = is_size ? unit_factor(text + strspn(text, " +")) : !*text;
  if (!digits || !factor || (point && factor == 1)) return false;
  if (ckd_mul(&number, number, factor) || number / divisor > QUOTA_LIMIT_MAX) return false;
  *ret_limit = number / divisor;
  return true;
}
