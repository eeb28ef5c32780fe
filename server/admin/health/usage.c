/* usage.c: reports of what buckets hold; see usage.h. */
#include "server/admin/health/usage.h"

#include <stdlib.h>

#include "server/admin/health/health.h"

/* A catalogue costs a read for each bucket, and heal takes reads for clients that it must yield
 * to. */
#define CATALOGUE_MS_PER_BUCKET 10
#define CATALOGUE_HEALING_MS 10000
#define CATALOGUE_WAIT_MS 1500 /* then the page goes on with the last one */

struct reporting {
  struct worker *worker;
  use_report_cb cb;
  void *arg;
  struct use_report *report;
  struct env_timer patience;
};

struct measured use_report_owner(const struct use_report *report, const char *owner) {
  struct measured sum = {.known = true, .exact = true};
  for (unsigned i = 0; i < report->catalogue->buckets; i++) {
    const struct measured *b = &report->of[i];
    if (strcmp(report->catalogue->entries[i].owner, owner) != 0) continue;
    usage_add(&sum.used, &b->used);
    sum.known = sum.known && b->known;
    sum.exact = sum.exact && b->exact;
    sum.changing = sum.changing || b->changing;
  }
  return sum;
}

static void report_measured(void *arg) {
  struct reporting *r = arg;
  struct catalogue *c = r->report->catalogue;
  for (unsigned i = c->buckets; i < c->count; i++)
    r->report->of[i] = use_report_owner(r->report, c->entries[i].owner);
  r->cb(r->arg, r->report);
  free(c);
  free(r->report);
  free(r);
}

void use_report_of(struct worker *w, struct catalogue *c, use_report_cb cb, void *arg) {
  struct reporting *r = malloc(sizeof *r);
  struct use_report *report = c ? malloc(sizeof *report + c->count * sizeof *report->of) : NULL;
  if (r && report) {
    *r = (struct reporting){.cb = cb, .arg = arg, .report = report};
    report->catalogue = c;
    for (unsigned i = 0; i < c->buckets; i++)
      report->of[i] = (struct measured){.uuid = c->entries[i].uuid, .pool = c->entries[i].pool};
    if (measure_start(&w->objects, report->of, c->buckets, report_measured, r) == 0) return;
  }
  free(c);
  free(report);
  free(r);
  cb(arg, NULL);
}

static void report_from_kept(struct worker *w, use_report_cb cb, void *arg) {
  struct catalogue *copy = w->catalogue ? malloc(catalogue_size(w->catalogue->count)) : NULL;
  if (copy) memcpy(copy, w->catalogue, catalogue_size(w->catalogue->count));
  use_report_of(w, copy, cb, arg);
}

static void polled_go_on(struct env_timer *t) {
  struct reporting *r = container_of(t, struct reporting, patience);
  if (r->cb) report_from_kept(r->worker, TAKE(r->cb), r->arg);
}

static void polled_has_catalogue(void *arg, int err, struct catalogue *c) {
  struct reporting *r = arg;
  env_timer_stop(r->worker->objects.env, &r->patience);
  free(r->worker->catalogue);
  r->worker->catalogue = c;
  r->worker->reads_catalogue = false;
  polled_go_on(&r->patience);
  free(r);
}

void use_report_polled(struct worker *w, bool healing, use_report_cb cb, void *arg) {
  const struct catalogue *kept = w->catalogue;
  struct object_layer *o = &w->objects;
  if (object_layer_level(o) < LEVEL_REPAIR ||
      admin_pool_up(w, MAP_POOL_SYSTEM) < o->map->pools[MAP_POOL_SYSTEM].r) {
    cb(arg, NULL);
    return;
  }
  uint64_t lasts_ms = kept ? (uint64_t)kept->buckets * CATALOGUE_MS_PER_BUCKET : 0;
  if (healing) lasts_ms += CATALOGUE_HEALING_MS;
  bool recent = kept && env_now_ms(o->env) - kept->read_ms < lasts_ms;
  struct reporting *r = recent || w->reads_catalogue ? NULL : malloc(sizeof *r);
  if (!r) {
    report_from_kept(w, cb, arg);
    return;
  }
  *r = (struct reporting){.worker = w, .cb = cb, .arg = arg, .patience.fire = polled_go_on};
  env_timer_start(o->env, &r->patience, CATALOGUE_WAIT_MS);
  w->reads_catalogue = true;
  int err = catalogue_read_start(o, NULL, polled_has_catalogue, r);
  if (err < 0) polled_has_catalogue(r, err, NULL);
}
