/* encoded_word.c: see encoded_word.h. Source: RFC 2047, 2, 4 and 6.2. */
#include "server/http/encoded_word.h"

static bool is_blank(uint8_t c) {
  return c == ' ' || c == '\t';
}

static size_t base64_len(struct slice text) {
  size_t n = text.len;
  while (n > 0 && text.data[n - 1] == '=') n--;
  return n * 3 / 4;
}

static size_t quoted_len(struct slice text) {
  size_t n = 0;
  for (size_t i = 0; i < text.len; n++) i += text.data[i] == '=' && i + 2 < text.len ? 3 : 1;
  return n;
}

/* The length of the encoded word that `text` begins with, and of what it stands for; 0: none. */
static size_t word_at(struct slice text, size_t *ret_decoded) {
  if (!slice_starts_with(text, SLICE_LIT("=?"))) return 0;
  size_t mark[3], marks = 0, i = 2;
  for (; i < text.len && marks < 3 && !is_blank(text.data[i]); i++)
    if (text.data[i] == '?') mark[marks++] = i;
  if (marks < 3 || mark[0] == 2 || mark[1] != mark[0] + 2) return 0;
  if (mark[2] + 1 >= text.len || text.data[mark[2] + 1] != '=') return 0;
  struct slice inner = slice_of(text.data + mark[1] + 1, mark[2] - mark[1] - 1);
  uint8_t coding = text.data[mark[0] + 1] | 0x20;
  if (coding != 'b' && coding != 'q') return 0;
  *ret_decoded = coding == 'b' ? base64_len(inner) : quoted_len(inner);
  return mark[2] + 2;
}

size_t encoded_text_len(struct slice text) {
  size_t total = 0, blanks = 0;
  bool behind_word = false;
  for (size_t i = 0; i < text.len;) {
    size_t decoded = 0;
    size_t len = word_at(slice_of(text.data + i, text.len - i), &decoded);
    if (len > 0) {
      total += decoded + (behind_word ? 0 : blanks); /* blanks between two words are no text */
      blanks = 0;
    } else if (is_blank(text.data[i])) {
      blanks++;
      i++;
      continue;
    } else {
      total += blanks + 1;
      blanks = 0;
      len = 1;
    }
    behind_word = decoded > 0;
    i += len;
  }
  return total + blanks;
}
