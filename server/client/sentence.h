/* sentence.h: builds a sentence piece by piece, and prints it within the width of a terminal. */
#ifndef KOFN_SERVER_CLIENT_SENTENCE_H
#define KOFN_SERVER_CLIENT_SENTENCE_H

#include "config/util/format.h"

#define COLUMNS_MAX 100

/* It begins zeroed. */
struct sentence {
  char text[4096];
};

/* Appends as much as fits. Control characters, which a name may have, are escaped. */
void sentence_add(struct sentence *s, const char *fmt, ...) _printf_(2, 3);
/* Returns a new sentence with this text. */
struct sentence sentence_of(const char *fmt, ...) _printf_(1, 2);
/* These return and append "1 drive" or "2 drives". */
struct words plural_words(long long count, const char *noun);
void sentence_add_count(struct sentence *s, long long count, const char *noun);
/* Appends a time that is an estimate, such as "about 3 min". */
void sentence_add_estimate(struct sentence *s, long long seconds);
/* Shortens it to so many columns, the last of which are then "...". It leaves no part of
 * `a command`, which could do something else than the whole. */
void sentence_cut(struct sentence *s, size_t columns);

/* Counts the characters of UTF-8. */
size_t columns_of(const char *text);
/* Prints `lead` and the text, and indents further lines as far. It breaks lines between words, and
 * never inside `a command`, which thus stays fit to be copied even if it is longer than a line. */
void sentence_print(const char *lead, const struct sentence *s);

/* Returns true for a byte of a control character, of ASCII or from U+0080 to U+009F. */
bool is_control_byte(const char *text, size_t at);

#endif
