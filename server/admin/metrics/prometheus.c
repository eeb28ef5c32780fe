/* prometheus.c: see prometheus.h. */
#include "server/admin/metrics/prometheus.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/xml/write.h"

#define NUMBER_BYTES 32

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

static void put_label(struct byte_writer *out, bool first, const char *label, const char *text) {
  struct byte_writer utf8 = {.max = out->max};
  put_text_utf8(&utf8, text);
  put_text(out, first ? "{" : ",");
  put_text(out, label);
  put_text(out, "=\"");
  put_escaped(out, slice_of(utf8.data, utf8.len), "\\\"");
  put_text(out, "\"");
  out->failed |= utf8.failed;
  byte_writer_free(&utf8);
}

/* `labels` and `le` may be NULL. */
static void put_sample(struct byte_writer *out, const char *name, const char *suffix,
                       const char *const *labels, const char *le, const char *value) {
  size_t i = 0;
  put_text(out, name);
  put_text(out, suffix);
  for (; labels && labels[i]; i += 2) put_label(out, i == 0, labels[i], labels[i + 1]);
  if (le) put_label(out, i == 0, "le", le);
  put_text(out, i > 0 || le ? "} " : " ");
  put_text(out, value);
  put_text(out, "\n");
}

static const char *count_text(uint64_t count, char out[NUMBER_BYTES]) {
  snprintf(out, NUMBER_BYTES, "%" PRIu64, count);
  return out;
}

static const char *seconds_text(uint64_t ns, char out[NUMBER_BYTES]) {
  snprintf(out, NUMBER_BYTES, "%.15g", (double)ns / 1e9);
  return ns == UINT64_MAX ? "+Inf" : out;
}

void metric_labelled(struct byte_writer *out, const char *name, const char *const *labels,
                     uint64_t value) {
  char number[NUMBER_BYTES];
  put_sample(out, name, "", labels, nullptr, count_text(value, number));
}

void metric_sample(struct byte_writer *out, const char *name, const char *label, const char *text,
                   uint64_t value) {
  metric_labelled(out, name, LABELS(label, text), value);
}

void metric_single(struct byte_writer *out, const char *name, const char *type, const char *help,
                   uint64_t value) {
  metric_head(out, name, type, help);
  metric_labelled(out, name, nullptr, value);
}

void metric_signed(struct byte_writer *out, const char *name, const char *const *labels,
                   double value) {
  char number[NUMBER_BYTES];
  snprintf(number, sizeof number, "%.15g", value);
  put_sample(out, name, "", labels, nullptr, number);
}

void metric_histogram(struct byte_writer *out, const char *name, const char *const *labels,
                      const struct histogram *h) {
  char number[NUMBER_BYTES], le[NUMBER_BYTES];
  uint64_t count = 0;
  for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
    count += h->counts[i];
    put_sample(out, name, "_bucket", labels, seconds_text(histogram_bounds_ns[i], le),
               count_text(count, number));
  }
  put_sample(out, name, "_sum", labels, nullptr, seconds_text(h->sum_ns, number));
  put_sample(out, name, "_count", labels, nullptr, count_text(count, number));
}
