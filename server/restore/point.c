/* point.c: chooses the recovery point of a restore. See docs/internals/points.md. */
#include "server/replicate/state/point.h"

#include "config/config.h"
#include "config/util/clock.h"
#include "server/copy/history.h"
#include "server/copy/store/request.h"
#include "server/restore/run.h"
#include "server/s3/replication/rules.h"

struct point_place restore_point_place(const struct restore *r, const char *cluster) {
  const char *name = text_of(r->copy, "name");
  struct point_place place = {r->run.source, slice_of(name, strcspn(name, "/"))};
  if (!r->copy && r->run.configured) place.bucket = slice_str(r->run.configured->catalog_bucket);
  snprintf(place.cluster, sizeof place.cluster, "%.32s", cluster);
  return place;
}

/* The points of a backup that has been stopped say nothing about what other rules have copied. */
static bool catalog_has_backup(const struct restore *r) {
  json_auto_t *id = catalog_words(S3_BACKUP_RULE "%s:",
                                  r->copy ? text_of(r->copy, "remote") : r->run.configured->name);
  const json_t *catalog = r->copy ? r->catalog : r->run.cluster;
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
        restore_report(r, IMPORT_NOTE, name,
                       json_string("it was created after the recovery point"));
    } else if (!r->run.o->buckets && !json_object_get(buckets, name)) {
      restore_report(r, catalog_is_named(r) ? IMPORT_NOTE : IMPORT_MISSING, name,
                     json_string("the recovery point has it, but this catalog does not; restore it "
                                 "with --bucket and another --at"));
    }
  }
}

/* Changes to the point's catalog, unless that was copied after --at. */
static _waits_ int catalog_follow(struct restore *r, struct slice bucket, struct slice secret) {
  const int order = restore_catalog_order(r);
  if (!r->copy || !order || catalog_is_named(r) || restore_is_own(r, r->copy)) return CMD_OK;
  if (r->at_ms && (order < 0 || r->o->new_secrets)) return CMD_OK;
  json_auto_t *name =
      catalog_words("%.*s/%s", (int)bucket.len, bucket.data, text_of(r->point, "catalog"));
  if (order > 0)
    restore_report(r, IMPORT_NOTE, "*",
                   catalog_words("later changes of users, access keys and buckets are left out, "
                                 "including revocations; --catalog %s takes them",
                                 text_of(r->copy, "name")));
  json_decref(TAKE(r->copy));
  if (restore_catalog_find(r, json_string_value(name), secret) == CMD_OK) return CMD_OK;
  return FAIL(r, "the recovery point's catalog is missing; --latest restores without it");
}

/* Sets r->lacks_point, unless a release without points made the backup. */
static _waits_ bool absence_judge(struct restore *r, const struct point_place *place, char *why) {
  struct copy_store store = {&copy_store_s3, place->remote, .bucket = place->bucket};
  json_auto_t *later = nullptr;
  r->lacks_point = text_of(r->copy, "points")[0];
  if (!r->lacks_point || !r->at_ms) return true;
  if (store.ops->survey(&store, SLICE_LIT(POINTS_FOLDER), &store.traits, why)) return false;
  /* Without versions, a later point has overwritten the one of that time. */
  if (!store.traits.versioned && !point_find(place, (struct point_query){0}, &later, why))
    return false;
  r->lacks_point = !later;
  return true;
}

_waits_ int restore_point_find(struct restore *r, const json_t *choice, struct slice secret) {
  struct point_place place = restore_point_place(
      r, r->copy ? text_of(r->copy, "cluster") : text_of(r->run.status, "cluster_id"));
  /* A thief who has the catalog's key can backdate a point, but not its arrival. */
  const struct point_query query = {point_get(choice, "point"), r->at_ms,
                                    r->o->new_secrets ? r->at_ms : 0};
  char why[WHY_BYTES];
  if (!place.cluster[0] || r->o->latest || !catalog_has_backup(r)) return CMD_OK;
  struct catalog_key key;
  if (catalog_key_derive(secret, slice_str(place.cluster), &key) < 0)
    return FAIL(r, "out of memory");
  place.key = &key;
  bool ok = (choice && !query.number) || point_find(&place, query, &r->point, why);
  if (ok && !r->point) ok = absence_judge(r, &place, why);
  explicit_bzero(&key, sizeof key);
  if (!ok)
    return FAIL(r, "cannot read the recovery points: %s; --latest restores without them", why);
  if (choice && point_get(r->point, "number") != query.number)
    return FAIL(r, "the recovery point of the unfinished restore is gone; begin with empty drives");
  const int status = r->point && !choice ? catalog_follow(r, place.bucket, secret) : CMD_OK;
  if (status == CMD_OK && r->copy) buckets_match(r);
  return status;
}

/* A cluster that is lost soon after its own restore still has the points of its predecessor. */
void restore_unfinished_report(struct restore *r, const char *bucket, const char *cause) {
  const char *earlier = text_of(r->copy, "restored");
  restore_report(r, IMPORT_MISSING, bucket,
                 catalog_words("%s, so only what had arrived comes back", cause));
  if (earlier[0])
    restore_report(r, IMPORT_NOTE, bucket,
                   catalog_words("the lost cluster was itself restored; to repeat that restore, "
                                 "give --catalog %s and the same --at, if it had one",
                                 earlier));
}

void restore_point_print(struct restore *r) {
  const long long time_ms = number_of(r->point, "time_ms");
  if (r->point) {
    printf("The recovery point is %s (@%lld.%03lld), %s.\n", moment_utc(time_ms).text,
           time_ms / 1000, time_ms % 1000, moment_age(time_ms, (int64_t)realtime_ms()).text);
    if (r->at_ms && point_get(r->point, "stored_ms") > r->at_ms)
      printf("It arrived after --at, at %s. After a break-in, give %s.\n",
             moment_utc(number_of(r->point, "stored_ms")).text,
             r->rebuilds ? "--new-secrets" : "--latest");
    if (number_of(r->point, "unreadable"))
      restore_report(
          r, IMPORT_NOTE, "*",
          catalog_words("later recovery points that are damaged or have another key: %lld",
                        number_of(r->point, "unreadable")));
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
