/* quotas.c: sets the quotas of a plan.
 *
 *   list the buckets -> one batch of edits for each owner -> rest -> list again -> complete each
 *
 * An owner's quotas are one document that names its buckets (storage/object/quota/limits.h). A
 * change of each quota by itself would list all buckets each time, and race with its neighbours. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/catalog/cluster/change.h"
#include "storage/object/quota/limits.h"

#define PAGE 1000
#define OWNERS_AT_ONCE 32

struct wish {
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  const json_t *change;
  struct limits_edit edit;
};

struct owner {
  struct quotas *q;
  size_t first; /* of its wishes */
  struct limits_batch limits;
};

struct quotas {
  struct catalog_changing *c;
  void (*next)(struct batch *b, int err);
  bool completes; /* This is the second pass. */
  int first_err;
  struct env_timer rest;
  struct byte_writer listed; /* struct bucket_info, first by name, and later by owner */
  struct wish *wishes;
  struct limits_edit *edits; /* those of the wishes, side by side */
  struct owner *owners;
  size_t wish_count, owner_count;
};

static struct quotas *quotas_of(struct batch *b) {
  return container_of(b, struct catalog_changing, batch)->quotas;
}

static void quotas_end(struct quotas *q, int err) {
  struct catalog_changing *c = q->c;
  void (*next)(struct batch *, int) = q->next;
  byte_writer_free(&q->listed);
  free(q->wishes);
  free(q->edits);
  free(q->owners);
  free(TAKE(c->quotas));
  next(&c->batch, err);
}

/* ---- the wishes ---- */

/* A user that is made anew with an old canonical id finds the quota of that id. */
static bool change_sets_quota(const struct catalog_changing *c, const json_t *change) {
  const char *id = catalog_text(c->plan->ids, catalog_text(change, "name"));
  return catalog_change_has(change, "quota") ||
         (catalog_change_section(change) == CATALOG_USERS && catalog_change_is(change, "create") &&
          json_object_get(c->stored->quotas, id));
}

static void wish_add(struct quotas *q, const json_t *change) {
  static const char *const names[] = {[QUOTA_BYTES] = "bytes", [QUOTA_OBJECTS] = "objects"};
  const json_t *quota = json_object_get(catalog_change_target(q->c, change), "quota");
  const char *name = catalog_text(change, "name");
  struct wish *w = &q->wishes[q->wish_count++];
  w->change = change;
  for (unsigned i = 0; i < QUOTA_KINDS; i++) {
    const json_t *most = json_object_get(quota, names[i]);
    w->edit.sets[i] = true;
    w->edit.most.of[i] = most ? (uint64_t)json_integer_value(most) : QUOTA_NONE;
  }
  if (catalog_change_section(change) == CATALOG_BUCKETS) return;
  snprintf(w->edit.name, sizeof w->edit.name, "%s", name);
  snprintf(w->owner, sizeof w->owner, "%s", catalog_text(q->c->plan->ids, name));
}

static int name_against_bucket(const void *name, const void *bucket) {
  return strcmp(name, ((const struct bucket_info *)bucket)->name);
}

static int wishes_by_owner(const void *a, const void *b) {
  return strcmp(((const struct wish *)a)->owner, ((const struct wish *)b)->owner);
}

static int buckets_by_owner(const void *a, const void *b) {
  return strcmp(((const struct bucket_info *)a)->owner, ((const struct bucket_info *)b)->owner);
}

/* Finds the buckets of the wishes, and groups the wishes by owner. */
static int wishes_group(struct quotas *q, const struct bucket_info *buckets, size_t count) {
  for (struct wish *w = q->wishes; w < q->wishes + q->wish_count; w++) {
    if (catalog_change_section(w->change) != CATALOG_BUCKETS) continue;
    const char *name = catalog_text(w->change, "name");
    const struct bucket_info *b =
        count ? bsearch(name, buckets, count, sizeof *b, name_against_bucket) : NULL;
    if (!b) return ERR_CONFLICT;
    w->edit.bucket = b->uuid;
    memcpy(w->owner, b->owner, sizeof w->owner);
  }
  qsort(q->wishes, q->wish_count, sizeof *q->wishes, wishes_by_owner);
  for (size_t i = 0; i < q->wish_count; i++) {
    q->edits[i] = q->wishes[i].edit;
    if (i == 0 || wishes_by_owner(&q->wishes[i - 1], &q->wishes[i]) != 0)
      q->owners[q->owner_count++] = (struct owner){q, i, {.edits = &q->edits[i]}};
    q->owners[q->owner_count - 1].limits.edit_count++;
  }
  return 0;
}

static void owners_get_buckets(struct quotas *q, struct bucket_info *buckets, size_t count) {
  size_t at = 0;
  if (count) qsort(buckets, count, sizeof *buckets, buckets_by_owner);
  for (struct owner *o = q->owners; o < q->owners + q->owner_count; o++) {
    const char *id = q->wishes[o->first].owner;
    while (at < count && strcmp(buckets[at].owner, id) < 0) at++;
    o->limits.buckets = at < count ? &buckets[at] : NULL;
    for (o->limits.bucket_count = 0; at < count && strcmp(buckets[at].owner, id) == 0; at++)
      o->limits.bucket_count++;
  }
}

/* ---- the passes ---- */

static void owner_changed(void *arg, int err) {
  struct owner *o = arg;
  struct catalog_changing *c = o->q->c;
  const struct wish *wishes = &o->q->wishes[o->first];
  for (unsigned i = 0; err == 0 && i < o->limits.edit_count; i++) c->made(c, wishes[i].change);
  o->limits.edit_count = 0;
  catalog_change_ended(
      c, err < 0 ? wishes->change : NULL, err,
      err == ERR_TOO_LARGE ? "the quotas of one user cover at most 1900 buckets" : NULL);
}

static void owner_step(struct batch *b, size_t index) {
  struct quotas *q = quotas_of(b);
  struct owner *o = &q->owners[index];
  int err = limits_batch_start(q->c->o, q->wishes[o->first].owner, &o->limits, owner_changed, o);
  if (err < 0) owner_changed(o, err);
}

/* The second pass follows also after a race, because the next plan no longer sees what was set. */
static void pass_done(struct batch *b, int err) {
  struct quotas *q = quotas_of(b);
  if (!q->completes) q->first_err = err;
  if (q->completes || (err < 0 && err != ERR_CONFLICT)) {
    quotas_end(q, err < 0 ? err : q->first_err);
    return;
  }
  q->completes = true;
  env_timer_start(q->c->o->env, &q->rest, LIMITS_FRESH_MS);
}

static void pass_listed(void *arg, int err, const struct bucket_info *page, unsigned page_count,
                        bool truncated) {
  struct quotas *q = arg;
  struct catalog_changing *c = q->c;
  put_bytes(&q->listed, slice_of(page, page_count * sizeof *page));
  if (err == 0 && q->listed.failed) err = -ENOMEM;
  if (err == 0 && truncated && page_count > 0) {
    bucket_list_any(c->o, slice_str(page[page_count - 1].name), PAGE, pass_listed, q);
    return;
  }
  struct bucket_info *buckets = (void *)q->listed.data;
  const size_t count = q->listed.len / sizeof *buckets;
  if (err == 0 && !q->completes) err = wishes_group(q, buckets, count);
  if (err < 0) {
    quotas_end(q, err);
    return;
  }
  uint32_t dice;
  env_random(c->o->env, &dice, sizeof dice);
  owners_get_buckets(q, buckets, count);
  c->batch = (struct batch){q->owner_count, dice, OWNERS_AT_ONCE, c->stop, owner_step, pass_done};
  batch_run(&c->batch);
}

static void pass_begin(struct env_timer *t) {
  struct quotas *q = container_of(t, struct quotas, rest);
  q->listed.len = 0;
  bucket_list_any(q->c->o, (struct slice){0}, PAGE, pass_listed, q);
}

void catalog_quotas_change(struct catalog_changing *c, void (*next)(struct batch *b, int err)) {
  const json_t *change;
  size_t i, count = 0;
  json_array_foreach(c->plan->changes, i, change) count += change_sets_quota(c, change);
  struct quotas *q = c->quotas = count ? calloc(1, sizeof *q) : NULL;
  if (!q) {
    next(&c->batch, count ? -ENOMEM : 0);
    return;
  }
  *q = (struct quotas){.c = c, .next = next, .rest.fire = pass_begin, .listed.max = SIZE_MAX / 2};
  q->wishes = calloc(count, sizeof *q->wishes);
  q->edits = calloc(count, sizeof *q->edits);
  q->owners = calloc(count, sizeof *q->owners);
  if (!q->wishes || !q->edits || !q->owners) {
    quotas_end(q, -ENOMEM);
    return;
  }
  json_array_foreach(c->plan->changes, i, change) {
    if (change_sets_quota(c, change)) wish_add(q, change);
  }
  pass_begin(&q->rest);
}
