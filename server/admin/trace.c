/* trace.c: GET /admin/v1/trace polls one trace session on every host (server/s3/report/trace.h).
 * GET /admin/v1/history gets a page of a search from each host (server/s3/report/past.h).
 *
 * The routes keep no state, and the gate checks the caller's rights at each poll. The hosts send
 * their records as JSON, which goes into the answer without being parsed. */
#include "server/s3/report/trace.h"

#include "server/admin/handlers.h"
#include "server/admin/request/broadcast.h"
#include "server/s3/report/past.h"

#define RECORDS_BYTES_MAX (16u << 20) /* of all hosts together */
#define PAGE_WAIT_MS 10000
#define PAGE_POLL_MS 5

/* Appends the host's entry, and returns true if the poll has opened the session there. */
static bool host_put(const struct host_answer *p, struct byte_writer *out) {
  char head[sizeof p->id + 160];
  struct byte_reader r = byte_reader_of(p->bytes);
  const bool opened = get_u8(&r);
  const unsigned long long started_ms = get_u64(&r);
  const unsigned long long matched = get_u64(&r);
  const int err = p->err == 0 && r.failed ? ERR_INVALID : p->err;
  snprintf(head, sizeof head,
           "{\"host\":\"%s\",\"state\":\"%s\",\"started_ms\":%llu,\"matched\":%llu,\"records\":[",
           p->id, err < 0 ? broadcast_failure(err) : "tracing", started_ms, matched);
  put_bytes(out, slice_str(head));
  if (err == 0) put_bytes(out, get_bytes(&r, byte_reader_left(&r)));
  put_bytes(out, SLICE_LIT("]}"));
  return opened;
}

static struct byte_writer poll_of(const struct worker *w, const struct http_request *req,
                                  enum observe_topic topic) {
  struct byte_writer request = broadcast_request(topic);
  put_u32(&request, RECORDS_BYTES_MAX / w->objects.map->host_count);
  put_bytes(&request, req->query);
  return request;
}

/* Ends the list of hosts in `out`, and sends it. */
static struct admin_reply hosts_send(struct worker *w, struct http_request *req, bool is_first,
                                     struct byte_writer *out) {
  put_bytes(out, SLICE_LIT("]}"));
  if (is_first) admin_audit(w, req, "asked", &(struct admin_change){"GET", req->target});
  if (out->failed) return admin_error(503, -ENOMEM);
  http_header_add(req, "Content-Type", "application/json");
  http_header_add(req, "Cache-Control", "no-store");
  http_respond(req, 200, slice_of(out->data, out->len));
  return ADMIN_ANSWERED;
}

_waits_ struct admin_reply admin_trace(struct worker *w, struct http_request *req) {
  const char *fault = s3_trace_query_parse(req->query, &(struct s3_trace_query){0});
  if (fault) return admin_message(400, "%s", fault);
  _cleanup_(byte_writer_free) struct byte_writer request = poll_of(w, req, OBSERVE_TRACE);
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request, nullptr);
  bool opened = false;
  put_bytes(&out, SLICE_LIT("{\"hosts\":["));
  for (unsigned h = 0; h < b->count; h++) {
    if (h) put_u8(&out, ',');
    opened |= host_put(&b->hosts[h], &out);
  }
  return hosts_send(w, req, opened, &out);
}

static void page_put(struct byte_writer *out, const struct worker *w, unsigned host,
                     const char *state, struct slice members) {
  const struct cluster_map *map = w->objects.map;
  char head[CONFIG_NAME_BYTES_MAX + 80];
  uint64_t replaced_ms = UINT64_MAX; /* when all its drives were replaced, or 0 */
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host && !map->drives[d].gone)
      replaced_ms = MIN(replaced_ms, cluster_incarnation(w->host->cluster, d).term);
  snprintf(head, sizeof head, "%s{\"host\":\"%s\",\"state\":\"%s\",\"replaced_ms\":%llu",
           out->len && out->data[out->len - 1] == '}' ? "," : "", map->hosts[host].id, state,
           (unsigned long long)(replaced_ms == UINT64_MAX ? 0 : replaced_ms));
  put_bytes(out, slice_str(head));
  put_bytes(out, members);
  put_u8(out, '}');
}

_waits_ struct admin_reply admin_history(struct worker *w, struct http_request *req) {
  struct s3_trace_query q = {0};
  const char *fault = s3_trace_query_parse(req->query, &q);
  if (fault) return admin_message(400, "%s", fault);
  _cleanup_(byte_writer_free) struct byte_writer request = poll_of(w, req, OBSERVE_HISTORY);
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + PAGE_WAIT_MS;
  bool wanted[MAP_HOSTS_MAX] = {0};
  put_bytes(&out, SLICE_LIT("{\"hosts\":["));
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    const struct map_host *host = &w->objects.map->hosts[h];
    wanted[h] = !q.continues || s3_past_cursor(req->query, host->id).data;
    if (wanted[h] && host->gone) page_put(&out, w, h, "removed", SLICE_LIT(""));
  }
  for (bool waits = true, is_late = false; waits;) {
    _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request, wanted);
    waits = false;
    for (const struct host_answer *a = b->hosts; a < b->hosts + b->count; a++) {
      waits |= wanted[a->index] = a->err == 0 && !a->bytes.len && !is_late;
      if (!wanted[a->index])
        page_put(&out, w, a->index, a->bytes.len ? "ok" : broadcast_failure(a->err), a->bytes);
    }
    is_late = waits && (fiber_sleep(PAGE_POLL_MS) < 0 || env_now_ms(fiber_env()) > deadline_ms);
  }
  return hosts_send(w, req, !q.continues, &out);
}
