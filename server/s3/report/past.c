/* past.c: see past.h.
 *
 *   record: u64 duration, bytes sent and size, u16 status, u8 "signed in", u8 "HTTP/1.0", the
 *           address, str16 for each of `texts`, and the query up to the end */
#include "server/s3/report/past.h"

#include <inttypes.h>
#include <pthread.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/clock.h"
#include "config/util/decimal.h"
#include "server/http/query.h"
#include "server/s3/report/trace.h"
#include "server/s3/report/trail.h"

#define TEXT_BYTES_MAX OBJECT_KEY_BYTES_MAX
#define USER_AGENT_BYTES_MAX 48
#define PAGE_MS_MAX 1000
#define PAGE_KEPT_MS 30000 /* if no poll fetches it */

enum { WRITES, READS, TRAILS };

struct search {
  struct s3_past *history;
  struct s3_trace_query query;
  struct trail_span spans[TRAILS]; /* all zero for the first page */
  size_t bytes_max;
  uint64_t began_ms;
  struct byte_writer page;
  _Atomic bool done; /* The thread touches nothing after it has set this. */
};

struct s3_past {
  const char *host_id;
  struct trail *trails[TRAILS];
  pthread_mutex_t lock;
  struct search *searches[S3_TRACE_SESSIONS_MAX];
};

/* ---- records ---- */

#define AT(member) offsetof(struct s3_record, member)
static const size_t texts[] = {AT(bucket),     AT(key),        AT(version),    AT(user),
                               AT(access_key), AT(parent_key), AT(request_id), AT(operation),
                               AT(error_code), AT(reason),     AT(method),     AT(path),
                               AT(user_agent), AT(host_header)};
/* A redacted query is at most eight times as long. */
static_assert((ARRAY_LEN(texts) + 8) * TEXT_BYTES_MAX + 256 < TRAIL_ENTRY_BYTES_MAX);

void s3_past_add(struct s3_past *h, const struct s3_record *r, bool is_write) {
  if (!h) return;
  uint8_t bytes[TRAIL_ENTRY_BYTES_MAX] _uninitialized_;
  struct byte_writer w = {bytes, TRAIL_HEAD_BYTES, sizeof bytes, sizeof bytes};
  put_u64(&w, r->total_ms);
  put_u64(&w, r->bytes_sent);
  put_u64(&w, r->size);
  put_u16(&w, (uint16_t)r->status);
  put_u8(&w, r->signed_in);
  put_u8(&w, r->protocol && strcmp(r->protocol, "HTTP/1.0") == 0);
  put_bytes(&w, slice_of(r->ip.bytes, sizeof r->ip.bytes));
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    struct slice text = *(const struct slice *)(const void *)((const char *)r + texts[i]);
    text.len = MIN(text.len, texts[i] == AT(user_agent) ? USER_AGENT_BYTES_MAX : TEXT_BYTES_MAX);
    put_str16(&w, s3_log_public(text));
  }
  s3_log_query(&w, slice_of(r->query.data, MIN(r->query.len, TEXT_BYTES_MAX)));
  trail_add(h->trails[is_write ? WRITES : READS], r->time_ms + r->total_ms, bytes, w.len);
}

static bool record_parse(const struct trail_reader *from, struct s3_record *r) {
  struct byte_reader in = byte_reader_of(from->entry);
  r->time_ms = from->time_ms;
  r->total_ms = get_u64(&in);
  r->bytes_sent = get_u64(&in);
  r->size = get_u64(&in);
  r->status = get_u16(&in);
  r->signed_in = get_u8(&in);
  r->protocol = get_u8(&in) ? "HTTP/1.0" : "HTTP/1.1";
  const struct id128 ip = get_id(&in);
  memcpy(r->ip.bytes, ip.bytes, sizeof r->ip.bytes);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++)
    *(struct slice *)(void *)((char *)r + texts[i]) = get_str16(&in);
  if (byte_reader_left(&in)) get_u8(&in); /* the question mark */
  r->query = get_bytes(&in, byte_reader_left(&in));
  return !in.failed;
}

/* ---- the thread of a page ---- */

/* Merges the trails by time. Returns false if it has reached the end of both. */
static bool page_fill(struct search *s, struct trail_reader readers[TRAILS]) {
  struct s3_record record = {.host_id = s->history->host_id};
  const size_t empty_len = s->page.len;
  bool has[] = {trail_read(&readers[WRITES]), trail_read(&readers[READS])};
  for (unsigned count = 1; has[WRITES] || has[READS]; count++) {
    const int next =
        !has[WRITES] || (has[READS] && readers[READS].time_ms < readers[WRITES].time_ms);
    if (s->page.len > s->bytes_max) return true;
    if (count % 4096 == 0 && monotonic_ms() - s->began_ms > PAGE_MS_MAX) return true;
    if (record_parse(&readers[next], &record) && s3_trace_query_matches(&s->query, &record)) {
      struct s3_log_line line = {.json = true};
      if (s->page.len > empty_len) put_u8(&s->page, ',');
      put_bytes(&s->page, s3_access_line(&record, nullptr, true, &line));
      s->page.failed |= line.w.failed;
      byte_writer_free(&line.w);
    }
    has[next] = trail_read(&readers[next]);
  }
  return false;
}

static void *page_thread(void *arg) {
  struct search *s = arg;
  struct trail_reader *r = xcalloc(TRAILS, sizeof *r), *w = &r[WRITES];
  char next[96] = "null", tail[256];
  for (unsigned i = 0; i < TRAILS; i++)
    trail_read_begin(&r[i], s->history->trails[i], s->spans[i], s->query.since_ms);
  put_bytes(&s->page, SLICE_LIT(",\"records\":["));
  if (page_fill(s, r))
    snprintf(next, sizeof next, "\"%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64 "\"", w->left.at,
             w->left.end, r[READS].left.at, r[READS].left.end);
  snprintf(tail, sizeof tail,
           "],\"next\":%s,\"writes_since_ms\":%" PRIu64 ",\"reads_since_ms\":%" PRIu64
           ",\"lost_ms\":%" PRIu64,
           next, w->began_ms, r[READS].began_ms, MAX(w->lost_ms, r[READS].lost_ms));
  put_bytes(&s->page, slice_str(tail));
  for (unsigned i = 0; i < TRAILS; i++) trail_read_end(&r[i]);
  free(r);
  s->done = true;
  return nullptr;
}

/* ---- polls ---- */

struct slice s3_past_cursor(struct slice query, const char *host_id) {
  for (struct slice name, value; http_query_next(&query, &name, &value);)
    if (slice_starts_with(name, SLICE_LIT("at.")) &&
        slice_eq(slice_of(name.data + 3, name.len - 3), slice_str(host_id)))
      return value;
  return (struct slice){0};
}

static bool cursor_parse(struct slice text, struct trail_span spans[TRAILS]) {
  uint64_t *const numbers[] = {&spans[0].at, &spans[0].end, &spans[1].at, &spans[1].end};
  for (size_t i = 0, at = 0; i < ARRAY_LEN(numbers); i++, at++) {
    const size_t from = at;
    while (at < text.len && text.data[at] != '.') at++;
    if (from >= text.len || !parse_decimal(slice_of(text.data + from, at - from), numbers[i]))
      return false;
  }
  return true;
}

static void search_free(struct search *s) {
  byte_writer_free(&s->page);
  free(s);
}

/* The caller holds the lock. The new thread inherits the loop's mask of signals. */
static int search_poll(struct s3_past *h, const struct search *wanted, struct byte_writer *reply) {
  struct search **vacant = nullptr;
  for (struct search **slot = h->searches; slot < h->searches + ARRAY_LEN(h->searches); slot++) {
    struct search *s = *slot;
    if (s && s->done && monotonic_ms() - s->began_ms > PAGE_KEPT_MS) search_free(TAKE(*slot));
    if (!*slot) vacant = slot;
    if (!*slot || strcmp(s->query.session, wanted->query.session) != 0) continue;
    if (!s->done) return 0;
    const bool is_wanted = memcmp(s->spans, wanted->spans, sizeof s->spans) == 0;
    if (is_wanted) put_bytes(reply, slice_of(s->page.data, s->page.len));
    const int err = s->page.failed ? -ENOMEM : 0;
    search_free(TAKE(*slot));
    return err;
  }
  if (!vacant) return ERR_BUSY;
  pthread_t thread;
  *vacant = xmemdup(wanted, sizeof *wanted);
  if (pthread_create(&thread, nullptr, page_thread, *vacant) == 0) return -pthread_detach(thread);
  search_free(TAKE(*vacant));
  return ERR_BUSY;
}

int s3_past_poll(struct s3_past *h, struct byte_reader *poll, struct byte_writer *reply) {
  if (!h) {
    put_bytes(reply, SLICE_LIT(",\"records\":[]"));
    return 0;
  }
  const size_t bytes_max = get_u32(poll);
  const struct slice query = get_bytes(poll, byte_reader_left(poll));
  struct search wanted = {h, .bytes_max = MIN(bytes_max, S3_TRACE_BUFFER_BYTES_MAX),
                          .began_ms = monotonic_ms(), .page.max = 2 * S3_TRACE_BUFFER_BYTES_MAX};
  if (s3_trace_query_parse(query, &wanted.query) ||
      (wanted.query.continues && !cursor_parse(s3_past_cursor(query, h->host_id), wanted.spans)))
    return ERR_INVALID;
  pthread_mutex_lock(&h->lock);
  const int err = search_poll(h, &wanted, reply);
  pthread_mutex_unlock(&h->lock);
  return err;
}

struct s3_past *s3_past_open(const char *state_dir, uint64_t bytes_max, const char *host_id) {
  struct s3_past *h = xcalloc(1, sizeof *h);
  h->host_id = host_id;
  pthread_mutex_init(&h->lock, nullptr);
  h->trails[WRITES] = trail_open(state_dir, "history-writes", bytes_max / 2);
  h->trails[READS] = trail_open(state_dir, "history-reads", bytes_max / 2);
  if (h->trails[WRITES] && h->trails[READS]) return h;
  s3_past_close(h);
  return nullptr;
}

void s3_past_close(struct s3_past *h) {
  if (!h) return;
  /* A page ends soon. If its disk hangs, the history is left to the end of the process. */
  const uint64_t deadline_ms = monotonic_ms() + 3 * PAGE_MS_MAX;
  for (struct search **slot = h->searches; slot < h->searches + ARRAY_LEN(h->searches); slot++) {
    for (; *slot && !(*slot)->done; usleep(1000))
      if (monotonic_ms() > deadline_ms) return;
    if (*slot) search_free(*slot);
  }
  for (unsigned i = 0; i < TRAILS; i++) trail_close(h->trails[i]);
  pthread_mutex_destroy(&h->lock);
  free(h);
}
