/* sim_pull.c: hosts that go in the middle of writes, with their gateways, and stay away. See sim.h.
 *
 * These seeds have no other fault, so the pool must survive: every key and every list answers in
 * time, and writes go on where W drives are left. */
#include "tests/sim/sim_pull.h"

#include "storage/protocol/slots.h"
#include "tests/sim/sim.h"

#define PULL_PAUSE_US (90000 * SIM_MS) /* longer than the checks take */
#define PULL_ANSWER_US (2000 * SIM_MS) /* beyond the peers' timeout */
#define PULL_TICKS_MAX 1200

/* On a slow network, a write with a spare chunk is acknowledged while a drive still lacks it. That
 * object has not had all its chunks, and survives only what its W chunks do. */
unsigned pull_budget(const struct sim *s) {
  const struct map_pool *pool = &s->layout->map->pools[s->bucket.pool];
  unsigned drives = pool->n - pool->q, each = s->layout->drives_per_host;
  bool slow = s->slow > 0 || s->delay_us > 1000;
  if (slow && pool->w - pool->d >= each) drives = MIN(drives, pool->w - pool->d);
  return drives / each;
}

void pull_host(struct sim_host *h) {
  struct sim *s = h->sim;
  unsigned how = (unsigned)sim_below(s, 4);
  h->pulled = true;
  if (how < 2) {
    host_crash(h, how, UINT64_MAX);
  } else if (how == 2) {
    SIM_TRACE(s, "n%u is paused", h->index);
    h->paused_us = s->now_us + PULL_PAUSE_US;
  } else {
    SIM_TRACE(s, "n%u loses its cable", h->index);
    for (unsigned i = 0; i < s->host_count; i++)
      s->cut[i][h->index] = s->cut[h->index][i] = i != h->index;
  }
}

void pull_note_write(struct sim *s, const struct peer_request *req) {
  if (req->origin == ORIGIN_IMPORT || req->pool == MAP_POOL_SYSTEM ||
      id128_is_zero(&req->accept.data_id))
    return;
  struct sim_blob *b = s->blobs;
  while (b < s->blobs + s->blob_count && !id128_eq(&b->data_id, &req->accept.data_id)) b++;
  if (b == s->blobs + ARRAY_LEN(s->blobs)) return;
  if (b == s->blobs + s->blob_count)
    s->blobs[s->blob_count++] =
        (struct sim_blob){.data_id = req->accept.data_id, .pool = req->pool};
  if (req->verb == PEER_ACCEPT) b->slots |= 1u << req->slot;
}

static bool blob_is_thin(const struct sim *s, const struct sim_blob *b) {
  const struct map_pool *p = &s->layout->map->pools[b->pool];
  return slots_count(b->slots) >= p->q && slots_count(b->slots) < p->w;
}

bool pull_left_thin(const struct sim *s) {
  for (unsigned i = 0; i < s->blob_count; i++)
    if (blob_is_thin(s, &s->blobs[i])) return true;
  return false;
}

void pull_note_flip(struct sim *s) {
  for (unsigned i = 0; i < s->blob_count; i++) s->blobs[i].exposed = true;
}

bool pull_thin_may_rot(const struct sim *s) {
  for (unsigned i = 0; i < s->blob_count; i++)
    if (s->blobs[i].exposed && blob_is_thin(s, &s->blobs[i])) return true;
  return false;
}

/* A read may fail while others write its key, so the checks begin after the survivors' writes. */
static bool pull_clients_ended(const struct sim *s) {
  for (unsigned i = 0; i < s->op_count; i++) {
    const struct sim_op *op = s->ops[i];
    bool writes = op->kind != OP_GET && op->kind != OP_HEAD && op->kind != OP_LIST &&
                  op->kind != OP_LISTV && op->kind != OP_GETV;
    if (writes && !op->ended && !(op->gw && op->gw->host->pulled) && (op->gw || op->start.heap_at))
      return false;
  }
  return true;
}

void pull_check(struct sim *s) {
  const char *when = "although the pool survives the hosts that were pulled";
  const struct map_pool *pool = &s->layout->map->pools[s->bucket.pool];
  unsigned at = (unsigned)sim_below(s, s->host_count), away = 0;
  for (unsigned i = 0; i < PULL_TICKS_MAX && !pull_clients_ended(s); i++)
    sim_run_until(s, s->now_us + 50 * SIM_MS);
  while (s->hosts[at].pulled) at = (at + 1) % s->host_count;
  struct sim_host *h = &s->hosts[at];
  s->final_limit_us = h->gateway->o.peer_timeout_ms * SIM_MS + PULL_ANSWER_US;
  if (sim_chance(s, 0.5)) final_op(s, OP_LIST, 0, h, when);
  if (sim_chance(s, 0.5)) final_versions(s, h, when);
  for (unsigned k = 0; k < s->key_count; k++) final_op(s, OP_GET, k, h, when);
  for (unsigned i = 0; i < s->drive_count; i++) away += s->drives[i].host->pulled;
  if (pool->n - away >= pool->w) final_op(s, OP_PUT, 0, h, when);
  s->final_limit_us = 0;
}
