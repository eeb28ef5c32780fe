/* buckets.c: makes, changes or deletes one bucket of a plan.
 *
 *   create or look up -> versioning -> the dialect and all settings in one step
 *
 * Versioning comes first, because object lock needs it. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/catalog/cluster/change.h"
#include "server/catalog/document.h"
#include "server/catalog/settings.h"
#include "server/s3/meta/new_bucket.h"
#include "storage/object/bucket/delete.h"
#include "storage/object/bucket/settings.h"

struct bucket_step {
  struct catalog_changing *c;
  const json_t *change;
  json_t *entry; /* with canonical ids in place of names; NULL for a deletion */
};

static void step_end(void *arg, int err, const struct bucket_info *info) {
  struct bucket_step s = *(struct bucket_step *)arg;
  free(arg);
  json_decref(s.entry);
  catalog_change_ended(s.c, s.change, err, NULL);
}

static int step_edit(void *arg, struct slice document, struct byte_writer *ret) {
  const struct bucket_step *s = arg;
  return catalog_settings_store(s->entry, document, ret);
}

static void step_versioned(void *arg, int err, const struct bucket_info *info) {
  struct bucket_step *s = arg;
  if (err < 0)
    step_end(s, err, NULL);
  else
    bucket_settings_change_dialect(s->c->o, info, catalog_dialect(s->entry), step_edit, step_end,
                                   s);
}

static void step_found(void *arg, int err, const struct bucket_info *info) {
  struct bucket_step *s = arg;
  const bool enables = strcmp(catalog_text(s->entry, "versioning"), "enabled") == 0;
  if (err < 0)
    step_end(s, err, NULL);
  else if (!s->entry)
    bucket_delete_same(s->c->o, info, step_end, s);
  else if (catalog_change_has(s->change, "versioning") ||
           (enables && info->versioning != VERSIONING_ENABLED))
    bucket_set_versioning(s->c->o, slice_str(info->name),
                          enables ? VERSIONING_ENABLED : VERSIONING_SUSPENDED,
                          enables ? NULL : &info->settings, step_versioned, s);
  else
    step_versioned(s, 0, info);
}

/* The plan holds only for the bucket and the settings that it has seen. Otherwise it could delete
 * another bucket of that name, or suspend the versioning of one that has got a lock. */
static void step_looked_up(void *arg, int err, const struct bucket_info *info) {
  struct bucket_step *s = arg;
  if (err == 0 && !catalog_stored_has_seen(s->c->stored, info)) err = ERR_CONFLICT;
  step_found(s, err, info);
}

static void step_create(struct bucket_step *s, struct slice name) {
  const struct cluster_map *map = s->c->o->map;
  const char *named = catalog_text(s->entry, "pool");
  const int pool = named[0] ? s3_new_bucket_pool(map, slice_str(named)) : (int)map->pool_default;
  if (pool < 0)
    step_end(s, ERR_CONFLICT, NULL);
  else
    bucket_create(s->c->o, name, (unsigned)pool, slice_str(catalog_text(s->entry, "owner")),
                  slice_str(catalog_text(s->entry, "location")), catalog_dialect(s->entry),
                  step_found, s);
}

void catalog_bucket_change(struct catalog_changing *c, const json_t *change) {
  const struct slice name = slice_str(catalog_text(change, "name"));
  const json_t *target = catalog_change_target(c, change);
  struct bucket_step *s = malloc(sizeof *s);
  if (!s) {
    catalog_change_ended(c, change, -ENOMEM, NULL);
    return;
  }
  *s = (struct bucket_step){c, change,
                            target ? catalog_bucket_translate(target, c->plan->ids) : NULL};
  if (target && !s->entry)
    step_end(s, -ENOMEM, NULL);
  else if (catalog_change_is(change, "create"))
    step_create(s, name);
  else
    bucket_lookup_anew(c->o, name, step_looked_up, s);
}
