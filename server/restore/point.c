/* point.c: chooses the recovery point of a restore. See docs/internals/points.md. */
#include "server/replicate/state/point.h"

#include "config/config.h"
#include "config/util/clock.h"
#include "server/restore/choice.h"
#include "server/restore/run.h"
#include "server/s3/replication/rules.h"

struct point_place restore_point_place(const struct restore *r, const char *cluster) {
  const char *name = text_of(r->copy, "name");
  struct point_place place = {r->run.source, slice_of(name, strcspn(name, "/"))};
  if (!r->copy && r->run.configured) place.bucket = slice_str(r->run.configured->catalog_bucket);
  snprintf(place.cluster, sizeof place.cluster, "%.32s", cluster);
  return place;
}

bool restore_has_backup(const json_t *catalog, const char *remote) {
  json_auto_t *id = catalog_words(S3_BACKUP_RULE "%s:", remote);
  const char *name;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      if (slice_starts_with(slice_str(text_of(rule, "id")), slice_str(json_string_value(id))))
        return true;
    }
  }
  return false;
}

int restore_catalog_order(const struct restore *r) {
  const char *key = strchr(text_of(r->copy, "name"), '/');
  return strcmp(key ? key + 1 : "", text_of(r->point, "catalog"));
}

static bool catalog_is_named(const struct restore *r) {
  return r->o->catalog && strcmp(r->o->catalog, text_of(r->copy, "name")) == 0;
}

/* The catalog is not copied at the moment of the cut, so the two may have different buckets. */
static void buckets_match(struct restore *r) {
  json_t *buckets = catalog_entries(r->catalog, CATALOG_BUCKETS), *entry;
  const char *hex;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    const char *name = text_of(entry, "name");
    if (!json_object_get(entry, "cut_ms")) {
      if (point_get(entry, "created_ms") > point_get(r->point, "time_ms") &&
          (!catalog_is_named(r) || restore_catalog_order(r) <= 0) &&
          json_object_del(buckets, name) == 0)
        REPORT(r, IMPORT_NOTE, name, "it was created after the recovery point");
    } else if (!r->run.o->buckets && !json_object_get(buckets, name)) {
      REPORT(r, catalog_is_named(r) ? IMPORT_NOTE : IMPORT_MISSING, name,
             "the recovery point has it, but this catalog does not; restore it with --bucket and "
             "another --at");
    }
  }
}

static _waits_ int catalog_take(struct restore *r) {
  const struct slice bucket = restore_point_place(r, "").bucket;
  json_auto_t *name =
      catalog_words("%.*s/%s", (int)bucket.len, bucket.data, text_of(r->point, "catalog"));
  if (restore_catalog_find(r, json_string_value(name)) == CMD_OK) return CMD_OK;
  return FAIL(r, "the recovery point's catalog is missing; --latest restores without it");
}

/* Changes to the point's catalog, unless that was copied after --at. */
static _waits_ int catalog_follow(struct restore *r) {
  const int order = restore_catalog_order(r);
  if (!r->copy || !order || catalog_is_named(r) || restore_is_own(r, r->copy)) return CMD_OK;
  if (r->at_ms && (order < 0 || r->o->new_secrets)) return CMD_OK;
  if (order > 0)
    REPORT(r, IMPORT_NOTE, "*",
           "later changes of users, access keys and buckets are left out, including revocations; "
           "--catalog %s takes them",
           text_of(r->copy, "name"));
  return catalog_take(r);
}

/* Gives NULL if the cluster has no such point. */
static _waits_ int point_read(struct restore *r, const char *cluster, struct point_query query,
                              json_t **ret_point) {
  struct point_place place = restore_point_place(r, cluster);
  struct catalog_key key;
  char why[WHY_BYTES];
  if (catalog_key_derive(r->key, slice_str(place.cluster), &key) < 0)
    return FAIL(r, "out of memory");
  place.key = &key;
  const bool ok = point_find(&place, query, ret_point, why);
  explicit_bzero(&key, sizeof key);
  if (query.number && point_get(*ret_point, "number") != query.number)
    json_decref(TAKE(*ret_point));
  return ok ? CMD_OK
            : FAIL(r, "cannot read the recovery points: %s; --latest restores without them", why);
}

/* Sets r->lacks_point, unless a release without points made the backup. */
static _waits_ int absence_judge(struct restore *r, const char *cluster) {
  struct copy_store store = {&copy_store_s3, r->run.source,
                             .bucket = restore_point_place(r, "").bucket};
  json_auto_t *later = nullptr;
  char why[WHY_BYTES];
  r->lacks_point = text_of(r->copy, "points")[0];
  if (!r->lacks_point || !r->at_ms) return CMD_OK;
  if (store.ops->survey(&store, SLICE_LIT(POINTS_FOLDER), &store.traits, why))
    return FAIL(r, "cannot read the recovery points: %s", why);
  /* Without versions, a later point has overwritten the one of that time. */
  if (store.traits.versioned) return CMD_OK;
  const int status = point_read(r, cluster, (struct point_query){0}, &later);
  r->lacks_point = !later;
  return status;
}

/* If the origin's point has expired, or a store without versions has replaced it by a later one,
 * the point that was found already is the best that there is. */
static _waits_ int origin_follow(struct restore *r, const json_t *generation) {
  const bool is_writer = choice_is_writer(r->copy, generation);
  json_auto_t *point = nullptr;
  if (!choice_takes_origin(generation, is_writer ? r->point : nullptr)) return CMD_OK;
  const int status =
      point_read(r, text_of(generation, "origin"),
                 (struct point_query){point_get(generation, "origin_point")}, &point);
  if (status != CMD_OK || !point) return status;
  json_decref(r->point);
  r->point = TAKE(point);
  r->young_generation = number_of(generation, "number");
  return catalog_take(r);
}

_waits_ int restore_point_find(struct restore *r, const json_t *choice) {
  const char *cluster =
      r->copy ? text_of(r->copy, "cluster") : text_of(r->run.status, "cluster_id");
  /* A thief who has the catalog's key can backdate a point, but not its arrival. */
  const struct point_query query = {point_get(choice, "point"), r->at_ms,
                                    r->o->new_secrets ? r->at_ms : 0};
  /* The points of a backup that has been stopped say nothing about what other rules have copied. */
  const bool has_backup = r->copy ? flag_of(r->copy, "has_backup")
                                  : restore_has_backup(r->run.cluster, r->run.configured->name);
  if (!cluster[0] || r->o->latest || !has_backup) return CMD_OK;
  int status = choice && !query.number ? CMD_OK : point_read(r, cluster, query, &r->point);
  if (status == CMD_OK && query.number && !r->point)
    return FAIL(r, "the recovery point of the unfinished restore is gone; begin with empty drives");
  if (status == CMD_OK) status = origin_follow(r, json_object_get(r->copy, "generation"));
  if (status == CMD_OK && !r->point) status = absence_judge(r, cluster);
  if (status == CMD_OK && r->point && !choice) status = catalog_follow(r);
  if (status == CMD_OK && r->copy) buckets_match(r);
  return status;
}

void restore_unfinished_report(struct restore *r, const char *bucket, const char *cause) {
  REPORT(r, IMPORT_MISSING, bucket, "%s, so only what had arrived comes back", cause);
}

void restore_point_print(struct restore *r) {
  const long long time_ms = number_of(r->point, "time_ms");
  if (r->young_generation)
    printf(
        "The backup's last writer (generation %lld) has no recovery point with all buckets yet.\n"
        "This takes the point that it was restored from, with the users and secrets of that "
        "time.\n",
        r->young_generation);
  if (r->point) {
    printf("The recovery point is %s (@%lld.%03lld), %s.\n", moment_utc(time_ms).text,
           time_ms / 1000, time_ms % 1000, moment_age(time_ms, (int64_t)realtime_ms()).text);
    if (r->at_ms && point_get(r->point, "stored_ms") > r->at_ms)
      printf("It arrived after --at, at %s. After a break-in, give %s.\n",
             moment_utc(number_of(r->point, "stored_ms")).text,
             r->rebuilds ? "--new-secrets" : "--latest");
    if (number_of(r->point, "unreadable"))
      REPORT(r, IMPORT_NOTE, "*",
             "later recovery points that are damaged or have another key: %lld",
             number_of(r->point, "unreadable"));
  } else if (r->lacks_point) {
    restore_unfinished_report(r, "*",
                              r->at_ms ? "the backup had not reached a recovery point by --at"
                                       : "the backup has not reached its first recovery point");
  } else {
    printf("%s, so this restores whatever had arrived, unchecked.\n",
           r->o->latest   ? "--latest uses no recovery point"
           : r->lacks_key ? "Recovery points need --key-file"
                          : "There is no recovery point");
  }
}
