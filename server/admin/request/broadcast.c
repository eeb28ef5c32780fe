/* broadcast.c: see broadcast.h. */
#include "server/admin/request/broadcast.h"

#include "server/replicate/state/damage.h"
#include "storage/cluster/report.h"
#include "storage/net/frame.h"

#define TIMEOUT_MS 5000

struct byte_writer broadcast_request(enum observe_topic topic) {
  struct byte_writer request = {.max = FRAME_CONTROL_BYTES_MAX};
  observe_request_begin(&request);
  put_u8(&request, (uint8_t)topic);
  return request;
}

static void host_ask(struct worker *w, unsigned host, const struct byte_writer *request,
                     struct host_answer *a) {
  const struct cluster_map *map = w->objects.map;
  const struct slice bytes = slice_of(request->data, request->len);
  struct byte_reader own = byte_reader_of(bytes);
  get_u8(&own); /* the byte of observe_request_begin */
  snprintf(a->id, sizeof a->id, "%s", map->hosts[host].id);
  a->index = host;
  a->reply.max = FRAME_CONTROL_BYTES_MAX;
  a->wait = FIBER_WAIT(&a->reply);
  if (request->failed)
    fiber_done(&a->wait, -ENOMEM);
  else if (host == map->self)
    fiber_done(&a->wait, observe_answer(w->host, &own, &a->reply));
  else if (w->peer_hosts[host])
    peer_host_control(w->peer_hosts[host], bytes, TIMEOUT_MS, await_control_done, &a->wait);
  else
    fiber_done(&a->wait, ERR_PEER_DOWN);
}

_waits_ struct broadcast *broadcast_send(struct worker *w, const struct byte_writer *request,
                                         const bool wanted[MAP_HOSTS_MAX]) {
  const struct cluster_map *map = w->objects.map;
  struct broadcast *b = xcalloc(1, sizeof *b + map->host_count * sizeof *b->hosts);
  for (unsigned h = 0; h < map->host_count; h++)
    if (!map->hosts[h].gone && (!wanted || wanted[h]))
      host_ask(w, h, request, &b->hosts[b->count++]);
  for (struct host_answer *a = b->hosts; a < b->hosts + b->count; a++) {
    a->err = fiber_await(&a->wait, 0);
    if (a->err == 0 && a->reply.failed) a->err = -ENOMEM;
    a->bytes = a->err == 0 && a->reply.len ? slice_of(a->reply.data, a->reply.len) : SLICE_LIT("");
  }
  return b;
}

void broadcast_freep(struct broadcast **b) {
  for (unsigned i = 0; *b && i < (*b)->count; i++) byte_writer_free(&(*b)->hosts[i].reply);
  free(*b);
}

const char *broadcast_failure(int err) {
  switch (err) {
    case ERR_PEER_DOWN:
      return "offline";
    case ERR_BUSY:
      return "busy";
    default:
      return "silent";
  }
}

_waits_ int admin_damage_announce(struct worker *w) {
  const int err = damage_record_soon(&w->s3);
  if (err < 0) return err;
  _cleanup_(byte_writer_free) struct byte_writer request = broadcast_request(OBSERVE_DAMAGE);
  put_u16(&request, (uint16_t)w->objects.map->self);
  struct broadcast *answers = broadcast_send(w, &request, nullptr);
  broadcast_freep(&answers);
  return 0;
}
