/* write.c: see write.h. */
#include "server/xml/write.h"

#include <stdio.h>
#include <time.h>

static void xml_raw(struct byte_writer *w, const char *s) {
  put_bytes(w, slice_str(s));
}

void xml_prolog(struct byte_writer *w) {
  xml_raw(w, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
}

/* A page of a list has 14,000 tags, so each is appended in one piece. */
static inline void xml_tag(struct byte_writer *w, struct slice begin, const char *name, char end) {
  const struct slice text = slice_str(name);
  uint8_t *at = put_space(w, begin.len + text.len + 1);
  if (!at) return;
  memcpy(at, begin.data, begin.len);
  if (text.len) memcpy(at + begin.len, text.data, text.len);
  at[begin.len + text.len] = (uint8_t)end;
}

void xml_open(struct byte_writer *w, const char *name, const char *ns) {
  xml_tag(w, SLICE_LIT("<"), name, ns ? ' ' : '>');
  if (!ns) return;
  xml_raw(w, "xmlns=\"");
  xml_raw(w, ns);
  xml_raw(w, "\">");
}

void xml_begin(struct byte_writer *w, const char *root) {
  xml_prolog(w);
  xml_open(w, root, XML_S3_NAMESPACE);
}

void xml_close(struct byte_writer *w, const char *name) {
  xml_tag(w, SLICE_LIT("</"), name, '>');
}

unsigned utf8_sequence(struct slice s) {
  if (s.len == 0) return 0;
  uint8_t a = s.data[0];
  if (a < 0x80) return 1;
  unsigned len = a >= 0xf0 ? 4 : a >= 0xe0 ? 3 : 2;
  if (a < 0xc2 || a > 0xf4 || s.len < len) return 0;
  uint8_t b = s.data[1];
  uint8_t low = a == 0xe0 ? 0xa0 : a == 0xf0 ? 0x90 : 0x80;
  uint8_t high = a == 0xed ? 0x9f : a == 0xf4 ? 0x8f : 0xbf;
  if (b < low || b > high) return 0;
  for (unsigned i = 2; i < len; i++)
    if ((s.data[i] & 0xc0) != 0x80) return 0;
  return len;
}

bool utf8_valid(struct slice s) {
  while (s.len > 0) {
    unsigned n = utf8_sequence(s);
    if (n == 0) return false;
    s = slice_of(s.data + n, s.len - n);
  }
  return true;
}

/* XML 1.0, 2.2: tab, newline and return are the only control characters; U+FFFE and U+FFFF are none
 * either. */
static bool xml_char_allowed(const uint8_t *at, unsigned len) {
  if (len == 1) return *at >= 0x20 || *at == '\t' || *at == '\n' || *at == '\r';
  return !(len == 3 && at[0] == 0xef && at[1] == 0xbf && at[2] >= 0xbe);
}

static const char *const escapes[0x80] = {['&'] = "&amp;",  ['<'] = "&lt;",   ['>'] = "&gt;",
                                          ['"'] = "&quot;", ['\r'] = "&#13;", ['\n'] = "&#10;",
                                          ['\t'] = "&#9;"};

static void xml_escape(struct byte_writer *w, struct slice s, bool references) {
  char reference[sizeof "&#xffff;"];
  size_t plain = 0; /* bytes at the front that go out as they are */
  while (plain < s.len) {
    const uint8_t *at = s.data + plain;
    if (*at > '&' && *at < 0x80 && *at != '<' && *at != '>') { /* nearly every byte of a list */
      plain++;
      continue;
    }
    unsigned n = utf8_sequence(slice_of(at, s.len - plain));
    bool allowed = n > 0 && xml_char_allowed(at, n);
    const char *instead = !allowed ? "\xef\xbf\xbd" : n == 1 ? escapes[*at] : nullptr;
    if (!instead) {
      plain += n;
      continue;
    }
    if (!allowed && references && n > 0 && *at != 0) {
      snprintf(reference, sizeof reference, "&#x%x;", n == 1 ? *at : 0xfffeu | (at[2] & 1u));
      instead = reference;
    }
    put_bytes(w, slice_of(s.data, plain));
    xml_raw(w, instead);
    size_t skip = plain + MAX(n, 1u);
    s = slice_of(s.data + skip, s.len - skip);
    plain = 0;
  }
  put_bytes(w, s);
}

void xml_escaped(struct byte_writer *w, struct slice text) {
  xml_escape(w, text, false);
}

void xml_text_exact(struct byte_writer *w, const char *name, struct slice text) {
  xml_open(w, name, nullptr);
  xml_escape(w, text, true);
  xml_close(w, name);
}

void xml_text(struct byte_writer *w, const char *name, struct slice text) {
  xml_open(w, name, nullptr);
  xml_escaped(w, text);
  xml_close(w, name);
}

void xml_text_url(struct byte_writer *w, const char *name, struct slice text) {
  xml_open(w, name, nullptr);
  put_url(w, text, true);
  xml_close(w, name);
}

/* Writes at least `width` digits that end before `end`, and returns the first. printf and strftime
 * would take a twentieth of a list's time. */
static char *digits_before(char *end, uint64_t value, int width) {
  for (; width > 0 || value > 0; width--, value /= 10) *--end = (char)('0' + value % 10);
  return end;
}

static void xml_plain(struct byte_writer *w, const char *name, const char *begin, const char *end) {
  xml_open(w, name, nullptr);
  put_bytes(w, slice_of(begin, (size_t)(end - begin)));
  xml_close(w, name);
}

void xml_u64(struct byte_writer *w, const char *name, uint64_t value) {
  char text[20], *end = text + sizeof text;
  xml_plain(w, name, digits_before(end, value, 1), end);
}

void xml_bool(struct byte_writer *w, const char *name, bool value) {
  xml_text(w, name, slice_str(value ? "true" : "false"));
}

void xml_time(struct byte_writer *w, const char *name, uint64_t wall_ms) {
  time_t seconds = (time_t)(wall_ms / 1000);
  struct tm tm;
  char text[32], *end = text + sizeof text, *at = end;
  gmtime_r(&seconds, &tm);
  const struct {
    int value, width;
    char after;
  } parts[] = {{(int)(wall_ms % 1000), 3, 'Z'},
               {tm.tm_sec, 2, '.'},
               {tm.tm_min, 2, ':'},
               {tm.tm_hour, 2, ':'},
               {tm.tm_mday, 2, 'T'},
               {tm.tm_mon + 1, 2, '-'},
               {tm.tm_year + 1900, 4, '-'}};
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
    *--at = parts[i].after;
    at = digits_before(at, (unsigned)parts[i].value, parts[i].width);
  }
  xml_plain(w, name, at, end);
}

void xml_etag(struct byte_writer *w, const char *name, struct slice etag) {
  xml_open(w, name, nullptr);
  xml_raw(w, "&quot;");
  xml_escaped(w, etag);
  xml_raw(w, "&quot;");
  xml_close(w, name);
}

void put_text_utf8(struct byte_writer *out, const char *text) {
  struct slice left = slice_str(text);
  while (left.len > 0) {
    unsigned n = utf8_sequence(left);
    if (n > 0) {
      put_bytes(out, slice_of(left.data, n));
    } else {
      char hex[5];
      snprintf(hex, sizeof hex, "\\x%02x", left.data[0]);
      put_bytes(out, slice_str(hex));
    }
    n = MAX(n, 1u);
    left = slice_of(left.data + n, left.len - n);
  }
}
