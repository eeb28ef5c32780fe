/* receipts_test.c: what the receipts of a recovery point take for a loss. */
#include "server/replicate/state/receipts.h"

#include <criterion/criterion.h>

/* Each letter is a key, and each blank a cut. A capital is a version that may have been resent. */
static uint64_t missing(const char *sent, const char *found, uint64_t date_ms) {
  struct receipts r = {0};
  for (struct receipt_span s = {0, 1}; *sent; sent++) {
    s.resent += *sent != ' ' && *sent < 'a';
    if (*sent != ' ') receipt_sum_add(&s.sent, slice_of(&(char){(char)(*sent | ' ')}, 1), false);
    if (*sent != ' ' && sent[1]) continue;
    receipts_append(&r, s);
    s = (struct receipt_span){s.until_ms, s.until_ms + 1, s.until_ms};
  }
  json_auto_t *stored = receipts_json(&r);
  receipts_load(stored, 0, &r);
  for (uint64_t ms = 1; *found; ms += *found++ == ' ')
    if (*found != ' ') receipts_note_found(&r, slice_of(found, 1), false, ms);
  return receipts_missing(&r, date_ms);
}

Test(receipts, losses) {
  cr_assert_eq(missing("ab cd", "a d", 0), 2);
  cr_assert_eq(missing("ab cd", "abxy c", 0), 1, "a surplus in another span");
  cr_assert_eq(missing("ab cd", "ab cx", 0), 1, "another key in its place");
  cr_assert_eq(missing("ab A", " a", 0), 1, "only one was sent again");
  cr_assert_eq(missing("A bc", "a b", 0), 1, "lost after the resend");
}

Test(receipts, no_losses) {
  cr_assert_eq(missing("ab cd", "abb cd e", 0), 0, "late and later writes");
  cr_assert_eq(missing("ab cd", "abc d", 0), 0, "a slow clock");
  cr_assert_eq(missing("ab A", "b a", 0), 0, "sent again");
  cr_assert_eq(missing("ab cd", " cd", 1), 0, "expired");
}

Test(receipts, merged_spans) {
  const char *sent = "aa b c dd e f g h i j k l m n o p q r s t u v";
  cr_assert_eq(missing(sent, "aa b c dd e f g h i j k l m n o p q r s t u vx", 0), 0);
  cr_assert_eq(missing(sent, "", 0), 24);
}

Test(receipts, a_match_needs_every_marker_and_no_surplus) {
  struct receipts r = {0};
  struct receipt_span s = {0, 1};
  receipt_sum_add(&s.sent, SLICE_LIT("a"), true);
  receipts_append(&r, s);
  json_auto_t *stored = receipts_json(&r);
  receipts_load(stored, 0, &r);
  cr_assert(!receipts_match(&r));
  receipts_note_found(&r, SLICE_LIT("a"), true, 1);
  cr_assert(receipts_match(&r));
  receipts_note_found(&r, SLICE_LIT("b"), false, 1);
  cr_assert(!receipts_match(&r));
}
