/* log_line.c: see log_line.h. */
#include "server/s3/format/log_line.h"

#include <stdio.h>
#include <strings.h>

#include "config/base/hex.h"
#include "config/util/format.h"
#include "server/http/query.h"

#define HIDDEN "REDACTED"

static const char *const shown_params[] = {"continuation-token",
                                           "delimiter",
                                           "encoding-type",
                                           "fetch-owner",
                                           "id",
                                           "key-marker",
                                           "list-type",
                                           "marker",
                                           "max-buckets",
                                           "max-keys",
                                           "max-parts",
                                           "max-uploads",
                                           "part-number-marker",
                                           "partNumber",
                                           "prefix",
                                           "start-after",
                                           "upload-id-marker",
                                           "uploadId",
                                           "version-id-marker",
                                           "versionId",
                                           "x-id",
                                           "Expires",
                                           "X-Amz-Algorithm",
                                           "X-Amz-Date",
                                           "X-Amz-Expires",
                                           "X-Amz-SignedHeaders"};
static const char *const secret_names[] = {"signature", "security-token", "customer-key",
                                           "identitytoken"};

static bool has_at(struct slice text, size_t at, const char *word) {
  size_t len = strlen(word);
  return len <= text.len - at && strncasecmp((const char *)text.data + at, word, len) == 0;
}

/* Returns whether a secret's name ends at `at`, before an equals sign that may be encoded. */
static bool secret_follows(struct slice text, size_t at) {
  bool encoded = text.data[at] == '%' && (has_at(text, at, "%3D") || has_at(text, at, "%25"));
  if (text.data[at] != '=' && !encoded) return false;
  for (size_t i = 0; i < ARRAY_LEN(secret_names); i++) {
    size_t len = strlen(secret_names[i]);
    if (len <= at && has_at(text, at - len, secret_names[i])) return true;
  }
  return false;
}

struct slice s3_log_public(struct slice text) {
  if (!text.len || (!memchr(text.data, '=', text.len) && !memchr(text.data, '%', text.len)))
    return text;
  for (size_t at = 0; at < text.len; at++)
    if (secret_follows(text, at)) return slice_of(text.data, at + (text.data[at] == '%' ? 3 : 1));
  return text;
}

static bool is_encoded(uint8_t c, enum s3_log_style style) {
  if (c == ' ' || c == '%') return style == S3_LOG_WORD;
  return c < ' ' || c > '~' || c == '"' || c == '\\';
}

static void put_value(struct byte_writer *w, enum s3_log_style style, struct slice value) {
  size_t from = 0, at = 0, most = MIN(value.len, S3_LOG_VALUE_BYTES_MAX);
  for (; at < most && !secret_follows(value, at); at++) {
    if (!is_encoded(value.data[at], style)) continue;
    put_bytes(w, slice_of(value.data + from, at - from));
    put_u8(w, '%');
    put_hex_byte(w, value.data[at], HEX_UPPER);
    from = at + 1;
  }
  if (at > from) put_bytes(w, slice_of(value.data + from, at - from));
  if (at < value.len) put_bytes(w, slice_str(at < most ? "=" HIDDEN : "..."));
}

static void put_name(struct s3_log_line *l, const char *name) {
  if (l->json) {
    put_bytes(&l->w, slice_str(l->w.len ? ",\"" : "{\""));
    put_bytes(&l->w, slice_str(name));
    put_bytes(&l->w, SLICE_LIT("\":"));
  } else if (l->w.len) {
    put_u8(&l->w, ' ');
  }
}

void s3_log_text(struct s3_log_line *l, const char *name, enum s3_log_style style,
                 struct slice value) {
  bool quoted = l->json ? value.len > 0 : style == S3_LOG_QUOTED;
  put_name(l, name);
  if (quoted) put_u8(&l->w, '"');
  put_value(&l->w, style, value.len ? value : slice_str(l->json ? "null" : "-"));
  if (quoted) put_u8(&l->w, '"');
}

void s3_log_number(struct s3_log_line *l, const char *name, uint64_t value) {
  char text[24];
  snprintf(text, sizeof text, "%llu", (unsigned long long)value);
  put_name(l, name);
  put_bytes(&l->w, slice_str(value != S3_LOG_NO_NUMBER ? text : l->json ? "null" : "-"));
}

void s3_log_time(struct s3_log_line *l, const char *name, uint64_t wall_ms) {
  const struct words time =
      l->json ? time_iso_ms(wall_ms) : time_words(wall_ms, "[%d/%b/%Y:%T +0000]");
  put_name(l, name);
  if (l->json) put_u8(&l->w, '"');
  put_bytes(&l->w, slice_str(time.text));
  if (l->json) put_u8(&l->w, '"');
}

static bool param_is_shown(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(shown_params); i++)
    if (slice_eq(name, slice_str(shown_params[i]))) return true;
  return false;
}

void s3_log_query(struct byte_writer *w, struct slice query) {
  struct slice name, value;
  size_t start = w->len;
  while (http_query_next(&query, &name, &value)) {
    if (w->len - start > S3_LOG_VALUE_BYTES_MAX) {
      put_bytes(w, SLICE_LIT("&..."));
      return;
    }
    put_u8(w, w->len == start ? '?' : '&');
    put_value(w, S3_LOG_QUOTED, name);
    if (value.data) put_u8(w, '=');
    if (value.len) put_value(w, S3_LOG_QUOTED, param_is_shown(name) ? value : SLICE_LIT(HIDDEN));
  }
}

void s3_log_request(struct s3_log_line *l, const char *name, struct slice method, struct slice path,
                    struct slice query, const char *protocol) {
  if (path.len == 0) {
    s3_log_text(l, name, S3_LOG_QUOTED, path);
    return;
  }
  put_name(l, name);
  put_u8(&l->w, '"');
  put_value(&l->w, S3_LOG_WORD, method);
  put_u8(&l->w, ' ');
  put_value(&l->w, S3_LOG_QUOTED, path);
  s3_log_query(&l->w, query);
  put_u8(&l->w, ' ');
  put_bytes(&l->w, slice_str(protocol));
  put_u8(&l->w, '"');
}

void s3_log_url(struct s3_log_line *l, const char *name, struct slice url) {
  size_t from = 0, end = 0;
  for (; end < url.len && url.data[end] != '?' && url.data[end] != '#'; end++)
    if (url.data[end] == '@') from = end + 1;
  s3_log_text(l, name, S3_LOG_QUOTED, url.len ? slice_of(url.data + from, end - from) : url);
}

struct slice s3_log_end(struct s3_log_line *l) {
  put_bytes(&l->w, slice_str(l->json ? "}\n" : "\n"));
  return slice_of(l->w.data, l->w.failed ? 0 : l->w.len);
}
