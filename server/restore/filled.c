/* filled.c: remembers the buckets whose objects are complete, until the restore has finished.
 *
 * Their settings follow, which let clients and lifecycle rules change them. If a later step fails,
 * filling them again would report those changes as not restored. The record's member `filled` has:
 *
 *   buckets   when each one that --bucket has filled was created; one made anew does not count
 *   all       the latest such time of a whole rebuild, whose names might not fit into the record
 *   except    the buckets of that rebuild that are not known to be complete */
#include "server/restore/run.h"

#define EXCEPTIONS_MAX 100 /* With more, the next run fills all buckets again. */

static json_t *filled_of(const struct restore *r) {
  return json_object_get(r->record, "filled");
}

static bool was_filled(const struct restore *r, const char *bucket) {
  const long long own_ms = number_of(json_object_get(filled_of(r), "buckets"), bucket);
  const bool is_exception = flag_of(json_object_get(filled_of(r), "except"), bucket);
  const long long all_ms = r->rebuilds && !is_exception ? number_of(filled_of(r), "all") : 0;
  if (!own_ms && !all_ms) return false;
  const long long created_ms = (long long)import_bucket_created_ms(&r->run, bucket);
  return created_ms && (created_ms == own_ms || created_ms <= all_ms);
}

void restore_filled_resume(struct restore *r) {
  json_t *source;
  size_t i;
  json_array_foreach(r->sources, i, source) {
    const char *bucket = text_of(source, "bucket");
    if (!restore_fills(r, source) || !was_filled(r, bucket)) continue;
    json_object_set(source, "was_filled", json_true());
    json_object_set(source, "is_complete", json_true());
    printf(
        "bucket %s: filled by an earlier run; after this one, --bucket fetches any later writes "
        "to %s\n",
        bucket, text_of(source, "target"));
  }
}

void restore_filled_note(struct restore *r) {
  json_auto_t *except = alloc_checked(json_object());
  const char *name;
  json_t *source, *unused;
  size_t i;
  json_array_foreach(r->sources, i, source) {
    if (restore_fills(r, source) && !flag_of(source, "is_complete"))
      json_object_set(except, text_of(source, "bucket"), json_true());
  }
  if (r->has_failures || json_object_size(except) > EXCEPTIONS_MAX) return;
  if (!filled_of(r))
    json_object_set_new(r->record, "filled", alloc_checked(json_pack("{s:{}}", "buckets")));
  if (!r->run.o->buckets) json_object_set(filled_of(r), "except", except);
  json_t *times = r->run.o->buckets ? json_object_get(filled_of(r), "buckets") : filled_of(r);
  json_object_foreach(catalog_entries(r->wanted, CATALOG_BUCKETS), name, unused) {
    if (json_object_get(except, name)) continue;
    const char *member = r->run.o->buckets ? name : "all";
    const long long created_ms = (long long)import_bucket_created_ms(&r->run, name);
    json_object_set_new(times, member, json_integer(MAX(created_ms, number_of(times, member))));
  }
}
