/* words.h: the value of a FIELD_WORDS: words with commas or blanks between them. */
#ifndef KOFN_CONFIG_WORDS_H
#define KOFN_CONFIG_WORDS_H

#include "config/base/base.h"

/* Takes the next word from *text, which may be NULL. Returns false at the end. */
static inline bool words_next(const char **text, struct slice *ret_word) {
  if (!*text) return false;
  const char *begin = *text + strspn(*text, ", ");
  *text = begin + strcspn(begin, ", ");
  *ret_word = slice_of(begin, (size_t)(*text - begin));
  return ret_word->len > 0;
}

static inline bool words_have(const char *text, struct slice word) {
  for (struct slice one; words_next(&text, &one);)
    if (slice_eq(one, word)) return true;
  return false;
}

#endif
