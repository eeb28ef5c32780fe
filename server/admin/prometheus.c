/* prometheus.c: see prometheus.h. */
#include "server/admin/prometheus.h"

#include <stdio.h>

#include "server/xml/write.h"

static void put_text(struct byte_writer *out, const char *text) {
  put_bytes(out, slice_str(text));
}

/* `special` are the characters that get a backslash. */
static void put_escaped(struct byte_writer *out, struct slice text, const char *special) {
  for (size_t i = 0; i < text.len; i++) {
    uint8_t c = text.data[i];
    if (c == '\n') {
      put_text(out, "\\n");
      continue;
    }
    if (c && strchr(special, c)) put_u8(out, '\\');
    put_u8(out, c);
  }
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
      put_text(out, hex);
    }
    n = MAX(n, 1u);
    left = slice_of(left.data + n, left.len - n);
  }
}

void metric_head(struct byte_writer *out, const char *name, const char *type, const char *help) {
  put_text(out, "# HELP ");
  put_text(out, name);
  put_text(out, " ");
  put_escaped(out, slice_str(help), "\\");
  put_text(out, "\n# TYPE ");
  put_text(out, name);
  put_text(out, " ");
  put_text(out, type);
  put_text(out, "\n");
}

void metric_sample(struct byte_writer *out, const char *name, const char *label, const char *text,
                   uint64_t value) {
  char number[32];
  put_text(out, name);
  if (label) {
    struct byte_writer utf8 = {.max = out->max};
    put_text_utf8(&utf8, text);
    put_text(out, "{");
    put_text(out, label);
    put_text(out, "=\"");
    put_escaped(out, slice_of(utf8.data, utf8.len), "\\\"");
    put_text(out, "\"}");
    out->failed |= utf8.failed;
    byte_writer_free(&utf8);
  }
  snprintf(number, sizeof number, " %llu\n", (unsigned long long)value);
  put_text(out, number);
}
