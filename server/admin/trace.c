/* trace.c: GET /admin/v1/trace polls one trace session on every host (server/s3/report/trace.h).
 *
 * The route keeps no state, and the gate checks the caller's rights at each poll. The hosts send
 * their records as JSON, which goes into the answer without being parsed. */
#include "server/s3/report/trace.h"

#include "server/admin/handlers.h"
#include "server/admin/request/broadcast.h"

#define RECORDS_BYTES_MAX (16u << 20) /* of all hosts together */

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

_waits_ struct admin_reply admin_trace(struct worker *w, struct http_request *req) {
  const char *fault = s3_trace_query_check(req->query);
  if (fault) return admin_message(400, "%s", fault);
  const unsigned count = w->objects.map->host_count;
  _cleanup_(byte_writer_free) struct byte_writer request = broadcast_request(OBSERVE_TRACE);
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  put_u32(&request, RECORDS_BYTES_MAX / count);
  put_bytes(&request, req->query);
  _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request);
  bool opened = false;
  put_bytes(&out, SLICE_LIT("{\"hosts\":["));
  for (unsigned h = 0; h < b->count; h++) {
    if (h) put_u8(&out, ',');
    opened |= host_put(&b->hosts[h], &out);
  }
  put_bytes(&out, SLICE_LIT("]}"));
  if (opened) admin_audit(w, req, "asked", &(struct admin_change){"GET", req->target});
  if (out.failed) return admin_error(503, -ENOMEM);
  http_header_add(req, "Content-Type", "application/json");
  http_header_add(req, "Cache-Control", "no-store");
  http_respond(req, 200, slice_of(out.data, out.len));
  return ADMIN_ANSWERED;
}
