/* sentence.c: see sentence.h. */
#include "server/client/sentence.h"

#include <stdarg.h>
#include <stdio.h>

#define ESCAPE_BYTES 4
#define DOTS "..."

bool is_control_byte(const char *text, size_t at) {
  const uint8_t *c = (const uint8_t *)text + at;
  if (*c == 0xc2) return c[1] >= 0x80 && c[1] < 0xa0;
  return *c < ' ' || *c == 0x7f || (at > 0 && c[-1] == 0xc2 && *c >= 0x80 && *c < 0xa0);
}

void sentence_add(struct sentence *s, const char *fmt, ...) {
  char piece[sizeof s->text];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(piece, sizeof piece, fmt, ap);
  va_end(ap);
  size_t len = strlen(s->text);
  for (size_t i = 0; piece[i] && len + ESCAPE_BYTES < sizeof s->text; i++)
    len += (size_t)snprintf(s->text + len, ESCAPE_BYTES + 1,
                            is_control_byte(piece, i) ? "\\x%02x" : "%c", (uint8_t)piece[i]);
}

struct sentence sentence_of(const char *fmt, ...) {
  struct sentence plain, s = {""};
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(plain.text, sizeof plain.text, fmt, ap);
  va_end(ap);
  sentence_add(&s, "%s", plain.text);
  return s;
}

struct words plural_words(long long count, const char *noun) {
  struct words w;
  snprintf(w.text, sizeof w.text, "%lld %s%s", count, noun, count == 1 ? "" : "s");
  return w;
}

void sentence_add_count(struct sentence *s, long long count, const char *noun) {
  sentence_add(s, "%s", plural_words(count, noun).text);
}

void sentence_add_estimate(struct sentence *s, long long seconds) {
  const long long minutes = (seconds + 30) / 60, hours = (minutes + 30) / 60;
  if (seconds < 90)
    sentence_add(s, "about %lld s", seconds);
  else if (minutes < 90)
    sentence_add(s, "about %lld min", minutes);
  else if (hours < 48)
    sentence_add(s, "about %lld h", hours);
  else
    sentence_add(s, "about %lld days", (hours + 12) / 24);
}

static bool begins_character(char c) {
  return ((uint8_t)c & 0xc0) != 0x80;
}

size_t columns_of(const char *text) {
  size_t count = 0;
  for (; *text; text++) count += begins_character(*text);
  return count;
}

/* Returns the bytes of the first `columns` characters. */
static size_t bytes_of_columns(const char *text, size_t columns) {
  size_t len = 0;
  for (; text[len]; len++)
    if (begins_character(text[len]) && columns-- == 0) break;
  return len;
}

void sentence_cut(struct sentence *s, size_t columns) {
  if (columns_of(s->text) <= columns) return;
  char *end = s->text + bytes_of_columns(s->text, columns - strlen(DOTS)), *command = nullptr;
  for (char *at = s->text; at < end; at++)
    if (*at == '`') command = command ? nullptr : at;
  memcpy(command ? command : end, DOTS, sizeof DOTS);
}

/* Returns the bytes of the text's first line. */
static size_t line_length(const char *text, size_t columns) {
  const size_t fits = bytes_of_columns(text, columns);
  size_t last = 0, at = 0;
  if (!text[fits]) return fits;
  for (; text[at] && (at <= fits || !last); at++) {
    const char *end = text[at] == '`' ? strchr(text + at + 1, '`') : nullptr;
    if (end) at = (size_t)(end - text);
    if (text[at] == ' ' && at) last = at;
  }
  if (!last) last = at;
  return last > fits && text[0] != '`' ? fits : last;
}

void sentence_print(const char *lead, const struct sentence *s) {
  const size_t indent = columns_of(lead);
  const char *text = s->text;
  fputs(lead, stdout);
  do {
    const size_t len = line_length(text, COLUMNS_MAX - indent);
    printf("%.*s\n", (int)len, text);
    text += len + strspn(text + len, " ");
    if (*text) printf("%*s", (int)indent, "");
  } while (*text);
}
