/* fuzz_log_line.c: whatever a client sends, a line of the access log keeps its fields. */
#include "server/s3/format/log_line.h"
#include "tests/fuzz/fuzz.h"

static void check_line(struct slice text, bool json) {
  struct s3_log_line l = {.w.max = S3_LOG_LINE_BYTES_MAX, .json = json};
  unsigned separators = 0;
  bool quoted = false;
  s3_log_text(&l, "word", S3_LOG_WORD, text);
  s3_log_text(&l, "quoted", S3_LOG_QUOTED, text);
  s3_log_request(&l, "request", text, text, text, "HTTP/1.1");
  s3_log_url(&l, "url", text);
  struct slice line = s3_log_end(&l);
  FUZZ_CHECK(line.len > 0 && line.data[line.len - 1] == '\n');
  for (size_t i = 0; i + 1 < line.len; i++) {
    uint8_t c = line.data[i];
    FUZZ_CHECK(c >= ' ' && c <= '~' && c != '\\');
    if (c == '"') quoted = !quoted;
    separators += !quoted && c == (json ? ',' : ' ');
  }
  FUZZ_CHECK(!quoted && separators == 3);
  byte_writer_free(&l.w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  check_line(slice_of(data, size), false);
  check_line(slice_of(data, size), true);
  return 0;
}
