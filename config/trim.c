/* trim.c: see trim.h. */
#include "config/trim.h"

static const struct invisible {
  const char *bytes, *name;
} invisibles[] = {
    {" ", "a blank"},
    {"\t", "a tab"},
    {"\r", "a line break"},
    {"\n", "a line break"},
    {"\xef\xbb\xbf", "a byte order mark"},
    {"\xc2\xa0", "a no-break space"},
    {"\xe2\x80\x8b", "a zero-width space"},
};

static const struct invisible *invisible_at(struct slice text, bool end) {
  for (const struct invisible *i = invisibles; i < invisibles + ARRAY_LEN(invisibles); i++) {
    const size_t len = strlen(i->bytes);
    if (text.len >= len && memcmp(text.data + (end ? text.len - len : 0), i->bytes, len) == 0)
      return i;
  }
  return nullptr;
}

struct slice trim(struct slice text) {
  const struct invisible *i;
  while ((i = invisible_at(text, true))) text.len -= strlen(i->bytes);
  while ((i = invisible_at(text, false)))
    text = slice_of(text.data + strlen(i->bytes), text.len - strlen(i->bytes));
  return text;
}

struct slice trim_line_end(struct slice text) {
  while (text.len > 0 && (text.data[text.len - 1] == '\n' || text.data[text.len - 1] == '\r'))
    text.len--;
  return text;
}

const char *trim_finds(struct slice text, bool *ret_at_end) {
  const struct invisible *i = invisible_at(text, false);
  *ret_at_end = !i;
  if (!i) i = invisible_at(text, true);
  return i ? i->name : nullptr;
}
