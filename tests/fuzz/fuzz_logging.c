/* fuzz_logging.c: a stored BucketLoggingStatus reads back the same, and its audit line is JSON. */
#include <jansson.h>

#include "config/base/log.h"
#include "server/s3/format/logging.h"
#include "tests/fuzz/fuzz.h"

static void check_line(struct slice text) {
  char line[LOG_LINE_BYTES_MAX];
  const struct log_field fields[] = {{"key", text}, {"document", text}};
  const struct log_event e = {LOG_AUDIT, "s3", "changed", fields, ARRAY_LEN(fields)};
  size_t len = log_format(&e, false, line, sizeof line);
  FUZZ_CHECK(memchr(line, '\n', len) == line + len - 1);
  json_t *parsed =
      json_loadb(line, log_format(&e, true, line, sizeof line), JSON_ALLOW_NUL, nullptr);
  FUZZ_CHECK(parsed != nullptr);
  json_decref(parsed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 16u << 20};
  struct s3_logging sent, stored;
  const char *words;
  check_line(slice_of(data, size));
  if (s3_logging_read(slice_of(data, size), &sent, &w, &words) || !sent.target[0]) return 0;
  FUZZ_CHECK(s3_logging_read(slice_of(w.data, w.len), &stored, nullptr, &words) == S3E_NONE);
  FUZZ_CHECK(strcmp(sent.target, stored.target) == 0 && strcmp(sent.prefix, stored.prefix) == 0);
  FUZZ_CHECK(sent.keys == stored.keys);
  return 0;
}
