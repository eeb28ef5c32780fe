/* trace.c: GET /admin/v1/trace polls one trace session on every host (server/s3/report/trace.h).
 *
 * The route keeps no state, and the gate checks the caller's rights at each poll. The hosts send
 * their records as JSON, which goes into the answer without being parsed. */
#include "server/s3/report/trace.h"

#include "server/admin/handlers.h"
#include "server/http/local_user.h"
#include "storage/net/frame.h"

#define POLL_TIMEOUT_MS 5000
#define RECORDS_BYTES_MAX (16u << 20) /* of all hosts together */

struct host_poll {
  char id[CONFIG_NAME_BYTES_MAX + 1]; /* empty for a host that was removed */
  struct fiber_wait wait;
  struct byte_writer reply;
};

static const char *poll_state(int err) {
  switch (err) {
    case 0:
      return "tracing";
    case ERR_PEER_DOWN:
      return "offline";
    case ERR_PROTOCOL: /* Releases up to 0.3.0 do not know the request. */
      return "unsupported";
    case ERR_BUSY:
      return "busy";
    default:
      return "silent";
  }
}

static void host_poll_start(struct worker *w, unsigned host, struct slice request,
                            struct host_poll *p) {
  const struct cluster_map *map = w->objects.map;
  struct byte_reader own = byte_reader_of(slice_of(request.data + 1, request.len - 1));
  snprintf(p->id, sizeof p->id, "%s", map->hosts[host].id);
  p->reply.max = FRAME_CONTROL_BYTES_MAX;
  p->wait = FIBER_WAIT(&p->reply);
  if (host == map->self)
    fiber_done(&p->wait, s3_trace_poll(w->host->logs.trace, &own, &p->reply));
  else if (w->peer_hosts[host])
    peer_host_control(w->peer_hosts[host], request, POLL_TIMEOUT_MS, await_control_done, &p->wait);
  else
    fiber_done(&p->wait, ERR_PEER_DOWN);
}

/* Appends the host's entry, and returns true if the poll has opened the session there. */
static _waits_ bool host_poll_finish(struct host_poll *p, struct byte_writer *out) {
  char head[sizeof p->id + 160];
  int err = fiber_await(&p->wait, 0);
  struct byte_reader r = byte_reader_of(slice_of(p->reply.data, p->reply.len));
  const bool opened = get_u8(&r);
  const unsigned long long started_ms = get_u64(&r);
  const unsigned long long matched = get_u64(&r);
  if (err == 0 && (r.failed || p->reply.failed)) err = ERR_INVALID;
  snprintf(head, sizeof head,
           "{\"host\":\"%s\",\"state\":\"%s\",\"started_ms\":%llu,\"matched\":%llu,\"records\":[",
           p->id, poll_state(err), started_ms, matched);
  put_bytes(out, slice_str(head));
  if (err == 0) put_bytes(out, get_bytes(&r, byte_reader_left(&r)));
  put_bytes(out, SLICE_LIT("]}"));
  byte_writer_free(&p->reply);
  return opened;
}

static void audit_start(struct worker *w, struct http_request *req) {
  const int uid = req->caller[0] ? -1 : http_peer_uid(req);
  if (uid >= 0) snprintf(req->caller, sizeof req->caller, "uid:%d", uid);
  admin_audit(w, req, "asked", &(struct admin_change){"GET", req->target});
}

_waits_ struct admin_reply admin_trace(struct worker *w, struct http_request *req) {
  const char *fault = s3_trace_query_check(req->query);
  if (fault) return admin_message(400, "%s", fault);
  const unsigned count = w->objects.map->host_count;
  _cleanup_(byte_writer_free) struct byte_writer request = {.max = FRAME_CONTROL_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = ADMIN_ANSWER_BYTES_MAX};
  _cleanup_free_ struct host_poll *polls = xcalloc(count, sizeof *polls);
  trace_request_begin(&request);
  put_u32(&request, RECORDS_BYTES_MAX / count);
  put_bytes(&request, req->query);
  if (request.failed) return admin_error(503, -ENOMEM);
  for (unsigned h = 0; h < count; h++)
    if (!w->objects.map->hosts[h].gone)
      host_poll_start(w, h, slice_of(request.data, request.len), &polls[h]);
  bool opened = false;
  put_bytes(&out, SLICE_LIT("{\"hosts\":["));
  for (unsigned h = 0, written = 0; h < count; h++) {
    if (!polls[h].id[0]) continue;
    if (written++) put_u8(&out, ',');
    opened |= host_poll_finish(&polls[h], &out);
  }
  put_bytes(&out, SLICE_LIT("]}"));
  if (opened) audit_start(w, req);
  if (out.failed) return admin_error(503, -ENOMEM);
  http_header_add(req, "Content-Type", "application/json");
  http_header_add(req, "Cache-Control", "no-store");
  http_respond(req, 200, slice_of(out.data, out.len));
  return ADMIN_ANSWERED;
}
