/* trace.c: see trace.h. */
#include "server/s3/report/trace.h"

#include <ctype.h>
#include <pthread.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/clock.h"
#include "config/util/decimal.h"
#include "server/http/query.h"
#include "server/s3/request/params.h"

#define SESSION_IDLE_MS 30000
#define STATUS_DIGITS 3

struct trace_session {
  struct s3_trace_query query;
  uint64_t started_wall_ms, polled_ms, matched;
  size_t bytes_max;
  bool full;
  struct byte_writer records;
};

struct s3_trace {
  _Atomic unsigned count; /* changes only under the lock */
  pthread_mutex_t lock;
  struct trace_session sessions[S3_TRACE_SESSIONS_MAX];
};

/* ---- the query ---- */

static bool status_list_is_valid(const char *list) {
  for (;; list += STATUS_DIGITS + 1) {
    if (list[0] < '1' || list[0] > '5' || strspn(list, "0123456789xX") != STATUS_DIGITS)
      return false;
    if (list[STATUS_DIGITS] != ',') return !list[STATUS_DIGITS];
  }
}

static const char *query_set(struct s3_trace_query *q, struct slice name,
                             const char value[S3_TRACE_VALUE_BYTES]) {
  if (slice_eq(name, SLICE_LIT("session"))) {
    memcpy(q->session, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("user"))) {
    memcpy(q->user, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("access_key"))) {
    memcpy(q->access_key, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("object"))) {
    memcpy(q->object, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("since_ms"))) {
    if (!parse_decimal(slice_str(value), &q->since_ms)) return "since_ms is a number";
  } else if (slice_starts_with(name, SLICE_LIT("at."))) {
    q->continues = true;
  } else if (slice_eq(name, SLICE_LIT("bucket"))) {
    if (!s3_bucket_name_valid(slice_str(value))) return "the bucket's name is not valid";
    memcpy(q->bucket, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("status"))) {
    if (!status_list_is_valid(value)) return "the status is one or several such as 403 or 4xx,5xx";
    memcpy(q->status, value, S3_TRACE_VALUE_BYTES);
  } else if (slice_eq(name, SLICE_LIT("min_ms"))) {
    if (!parse_decimal(slice_str(value), &q->min_ms)) return "min_ms is a number of milliseconds";
  } else if (slice_eq(name, SLICE_LIT("stop")) && strcmp(value, "true") == 0) {
    q->stop = true;
  } else {
    return "the parameters are session, bucket, object, user, access_key, status, min_ms, "
           "since_ms, at.HOST and stop=true";
  }
  return nullptr;
}

const char *s3_trace_query_parse(struct slice query, struct s3_trace_query *q) {
  for (struct slice name, raw; http_query_next(&query, &name, &raw);) {
    char value[S3_TRACE_VALUE_BYTES] = "";
    const int len = http_query_decode(raw, (uint8_t *)value, sizeof value - 1);
    if (len <= 0 || strlen(value) != (size_t)len) return "a filter is empty, malformed or too long";
    const char *fault = query_set(q, name, value);
    if (fault) return fault;
  }
  return q->session[0] ? nullptr : "the parameter session is missing";
}

/* ---- the filter ---- */

static bool digit_matches(char pattern, int digit) {
  return !isdigit((unsigned char)pattern) || pattern - '0' == digit;
}

static bool status_matches(const char *list, int status) {
  for (;; list += STATUS_DIGITS + 1) {
    if (digit_matches(list[0], status / 100) && digit_matches(list[1], status / 10 % 10) &&
        digit_matches(list[2], status % 10))
      return true;
    if (!list[STATUS_DIGITS]) return false;
  }
}

static bool bucket_matches(struct slice bucket, const struct s3_record *r) {
  if (r->bucket.len) return slice_eq(r->bucket, bucket);
  /* A request that fails to authenticate ends before its path is parsed. */
  const size_t end = 1 + bucket.len;
  return r->path.len >= end && memcmp(r->path.data + 1, bucket.data, bucket.len) == 0 &&
         (r->path.len == end || r->path.data[end] == '/');
}

static bool key_matches(struct slice wanted, struct slice key) {
  return slice_eq(s3_log_public(wanted), s3_log_public(key));
}

static bool object_matches(struct slice object, const struct s3_record *r) {
  uint8_t path[S3_TRACE_VALUE_BYTES];
  if (!r->bucket.len) { /* as above */
    const int len = http_percent_decode(r->path, path, sizeof path);
    const uint8_t *slash = len > 1 ? memchr(path + 1, '/', (size_t)len - 1) : nullptr;
    return slash && (key_matches(object, slice_of(path + 1, (size_t)len - 1)) ||
                     key_matches(object, slice_of(slash + 1, (size_t)(path + len - slash - 1))));
  }
  const size_t skip = r->bucket.len + 1;
  return key_matches(object, r->key) ||
         (object.len > skip && object.data[skip - 1] == '/' &&
          slice_starts_with(object, r->bucket) &&
          key_matches(slice_of(object.data + skip, object.len - skip), r->key));
}

bool s3_trace_query_matches(const struct s3_trace_query *q, const struct s3_record *r) {
  return r->total_ms >= q->min_ms && r->time_ms >= q->since_ms &&
         (!q->status[0] || status_matches(q->status, r->status)) &&
         (!q->bucket[0] || bucket_matches(slice_str(q->bucket), r)) &&
         (!q->object[0] || object_matches(slice_str(q->object), r)) &&
         (!q->user[0] || slice_eq(slice_str(q->user), r->user)) &&
         (!q->access_key[0] || slice_eq(slice_str(q->access_key), r->access_key) ||
          slice_eq(slice_str(q->access_key), r->parent_key));
}

/* ---- sessions; the caller holds the lock ---- */

static void session_close(struct s3_trace *t, struct trace_session *s) {
  byte_writer_free(&s->records);
  *s = t->sessions[--t->count];
}

static void sessions_expire(struct s3_trace *t) {
  const uint64_t now_ms = monotonic_ms();
  for (unsigned i = t->count; i-- > 0;)
    if (now_ms - t->sessions[i].polled_ms > SESSION_IDLE_MS) session_close(t, &t->sessions[i]);
}

static void session_append(struct trace_session *s, struct slice record) {
  s->full = s->records.len + 1 + record.len > s->bytes_max;
  if (s->full || !record.len) return;
  if (s->records.len) put_u8(&s->records, ',');
  put_bytes(&s->records, record);
}

static int session_poll(struct s3_trace *t, const struct s3_trace_query *q, size_t bytes_max,
                        struct byte_writer *reply) {
  unsigned i = 0;
  while (i < t->count && strcmp(t->sessions[i].query.session, q->session) != 0) i++;
  if (i == S3_TRACE_SESSIONS_MAX) return ERR_BUSY;
  struct trace_session *s = &t->sessions[i];
  put_u8(reply, i == t->count);
  if (i == t->count) t->sessions[t->count++] = (struct trace_session){*q, realtime_ms()};
  put_u64(reply, s->started_wall_ms);
  put_u64(reply, s->matched);
  if (!s->records.failed) put_bytes(reply, slice_of(s->records.data, s->records.len));
  byte_writer_free(&s->records);
  s->records = (struct byte_writer){.max = S3_TRACE_BUFFER_BYTES_MAX};
  s->bytes_max = MIN(bytes_max, S3_TRACE_BUFFER_BYTES_MAX);
  s->full = false;
  s->polled_ms = monotonic_ms();
  if (q->stop) session_close(t, s);
  return 0;
}

/* ---- public ---- */

struct s3_trace *s3_trace_new(void) {
  struct s3_trace *t = xcalloc(1, sizeof *t);
  pthread_mutex_init(&t->lock, nullptr);
  return t;
}

void s3_trace_free(struct s3_trace *t) {
  if (!t) return;
  while (t->count) session_close(t, t->sessions);
  pthread_mutex_destroy(&t->lock);
  free(t);
}

bool s3_trace_is_on(const struct s3_trace *t) {
  return t && t->count > 0;
}

void s3_trace_add(struct s3_trace *t, const struct s3_record *r, const struct s3_outcome *o) {
  if (!s3_trace_is_on(t)) return;
  struct s3_log_line line = {.json = true};
  struct slice record = {0};
  pthread_mutex_lock(&t->lock);
  sessions_expire(t);
  for (struct trace_session *s = t->sessions; s < t->sessions + t->count; s++) {
    if (!s3_trace_query_matches(&s->query, r)) continue;
    s->matched++;
    if (s->full) continue;
    if (!record.data) record = s3_access_line(r, o, true, &line);
    session_append(s, record);
  }
  pthread_mutex_unlock(&t->lock);
  byte_writer_free(&line.w);
}

int s3_trace_poll(void *trace, struct byte_reader *poll, struct byte_writer *reply) {
  struct s3_trace *t = trace;
  struct s3_trace_query q = {0};
  const size_t bytes_max = get_u32(poll);
  if (s3_trace_query_parse(get_bytes(poll, byte_reader_left(poll)), &q)) return ERR_INVALID;
  pthread_mutex_lock(&t->lock);
  sessions_expire(t);
  const int err = session_poll(t, &q, bytes_max, reply);
  pthread_mutex_unlock(&t->lock);
  return err;
}
