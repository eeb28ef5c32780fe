/* health.c: see health.h. Each request asks the drives anew.
 *
 *   the state of every drive, and the hosts' reports -> what the buckets hold
 *     -> the figures of each pool -> answer */
#include "server/admin/health/health.h"

#include <stdlib.h>

#include "server/admin/health/reports.h"
#include "server/admin/health/usage.h"

struct query {
  struct worker *worker;
  struct http_request *req;
  admin_health_cb answer;
  enum state_poll_kind kind;
  bool explains;

  unsigned pending; /* the poll and the reports */
  struct state_poll *poll;
  struct reports *reports;
};

static void query_polled(void *arg, struct state_poll *c);
static void query_usage(void *arg);
static void query_answer(void *arg, const struct use_report *use);

static void query_start(struct query wanted) {
  struct query *op = malloc(sizeof *op);
  wanted.reports = wanted.explains ? calloc(1, sizeof *wanted.reports) : NULL;
  wanted.pending = 1 + wanted.explains;
  if (op) *op = wanted;
  if (!op || (op->explains && !op->reports) ||
      state_poll_start(&op->worker->objects, op->kind, query_polled, op) < 0) {
    free(wanted.reports);
    free(op);
    admin_answer_words(wanted.req, 503, "out of memory");
    return;
  }
  if (op->explains) reports_ask(op->reports, op->worker, query_usage, op);
}

void admin_health_query(struct worker *w, struct http_request *req, enum state_poll_kind kind,
                        admin_health_cb answer) {
  query_start((struct query){w, req, answer, kind});
}

void admin_health_explain(struct worker *w, struct http_request *req, enum state_poll_kind kind,
                          admin_health_cb answer) {
  query_start((struct query){w, req, answer, kind, .explains = true});
}

static void query_polled(void *arg, struct state_poll *c) {
  struct query *op = arg;
  op->poll = c;
  query_usage(op);
}

static void query_usage(void *arg) {
  struct query *op = arg;
  if (--op->pending) return;
  if (op->kind == POLL_PATIENT)
    use_report_polled(op->worker, !state_poll_whole(op->poll), query_answer, op);
  else
    query_answer(op, NULL);
}

static void query_answer(void *arg, const struct use_report *use) {
  struct query op = *(struct query *)arg;
  struct state_poll *c = op.poll;
  struct health p = {.poll = c, .use = use, .reports = op.reports, .whole = state_poll_whole(c)};
  free(arg);
  if (c->map != c->o->map) { /* The answer looks up every drive and pool of the newer map. */
    state_poll_close(c);
    reports_free(op.reports);
    query_start(op);
    return;
  }
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    p.up[d] = admin_drive_up(op.worker, d);
    p.whole = p.whole && (p.up[d] || !c->o->used[d]);
    if (state_poll_votes(c, d)) p.healed_per_hour += c->drives[d].state.healed_per_hour;
  }
  for (unsigned i = 0; i < c->map->pool_count; i++) {
    if (pool_is_removed(c->map, i)) continue;
    state_poll_pool(c, i, p.up, &p.pools[i]);
    p.queued += p.pools[i].queued;
    p.aside += p.pools[i].aside;
  }
  if (op.reports) reports_add_own(op.reports, op.worker);
  if (op.reports) p.stranded = admin_stranded_count(c);
  op.answer(op.worker, op.req, &p);
  reports_free(op.reports);
  state_poll_close(c);
}

unsigned admin_pool_writable(const struct worker *w, const struct state_poll *c, unsigned pool) {
  bool writable[MAP_DRIVES_MAX];
  unsigned count = w->objects.map->pools[pool].n;
  for (unsigned d = 0; d < w->objects.map->drive_count; d++) {
    const struct polled_drive *of = &c->drives[d];
    writable[d] = admin_drive_up(w, d) && !(of->heard && (of->state.full || of->state.index_full));
  }
  while (!placement_covered(w->objects.placement, pool, writable, count)) count--;
  return count;
}
int64_t admin_pool_whole(const struct health *p, unsigned pool) {
  const struct pool_health *h = &p->pools[pool];
  uint64_t all = 0, degraded = h->unreadable;
  const struct map_pool *mp = &p->poll->map->pools[pool];
  bool away = h->layout_spare < (int)(mp->n - mp->d); /* That drive may have lost its chunks. */
  if (!p->use || h->unknown || away || pool == MAP_POOL_SYSTEM) return -1;
  for (unsigned i = 0; i < p->use->catalogue->buckets; i++) {
    const struct measured *b = &p->use->of[i];
    if (b->pool == pool && !b->known) return -1;
    if (b->pool == pool) all += b->used.blobs;
  }
  for (size_t spare = 0; spare < ARRAY_LEN(h->with_spare); spare++)
    degraded += h->with_spare[spare];
  return (int64_t)(all - MIN(all, degraded));
}
