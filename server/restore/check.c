/* check.c: compares each copy, and the restored bucket, with the recovery point's manifest. See
 * docs/internals/points.md. */
#include "config/util/site_mutant.h"
#include "server/replicate/manifest/compare.h"
#include "server/restore/run.h"

constexpr uint64_t SILENT_VERSIONS_MAX = 100000; /* A longer list is announced. */

struct check {
  struct comparison c;
  struct point_place place;
  struct restore *r;
  json_t *source;
  uint64_t faults;
};

/* ---- the point's entry ---- */

static const json_t *entry_find(const struct restore *r, const json_t *source) {
  const char *hex, *target = strchr(text_of(source, "target"), '/') + 1;
  json_t *entry;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    if (strcmp(text_of(entry, "name"), text_of(source, "bucket")) == 0 &&
        (!json_object_get(entry, "target") || strcmp(text_of(entry, "target"), target) == 0))
      return entry;
  }
  return nullptr;
}

uint64_t restore_point_cut(const struct restore *r, const json_t *source) {
  return SITE_MUTANT(restore_takes_latest) ? 0 : point_get(entry_find(r, source), "cut_ms");
}

bool restore_point_is_exclusive(const struct restore *r, const json_t *source) {
  const json_t *entry = entry_find(r, source);
  return point_get(entry, "cut_ms") && !flag_of(entry, "omits_replicas");
}

/* A repair must not delete what only the backup lacks. */
static void deletions_block(struct restore *r, const json_t *source) {
  if (!r->run.o->deletes || restore_fills(r, source)) return;
  r->has_failures = true;
  REPORT(r, IMPORT_NOTE, text_of(source, "bucket"),
         "--delete would also delete the objects that its backup lacks");
}

static void entry_report(struct restore *r, const json_t *entry, const struct comparison *t) {
  const char *bucket = text_of(entry, "name");
  const long long time_ms = number_of(entry, "time_ms");
  if (!point_can_cut(&t->traits))
    REPORT(r, IMPORT_NOTE, bucket,
           "its copy keeps no history, so later changes may come back too; %s",
           t->traits.versioned ? "it is checked for the point's versions, not for their order"
                               : "it is checked only for the point's current objects");
  if (time_ms != number_of(r->point, "time_ms"))
    REPORT(r, IMPORT_NOTE, bucket,
           "it was behind, and has the earlier recovery point %s (@%lld.%03lld)",
           moment_utc(time_ms).text, time_ms / 1000, time_ms % 1000);
  if (number_of(entry, "ahead"))
    REPORT(r, IMPORT_NOTE, bucket,
           "keys that kept changing may have a later state: at most %lld, such as %s",
           number_of(entry, "ahead"), text_of(entry, "ahead_key"));
  if (number_of(entry, "stripped"))
    REPORT(r, IMPORT_NOTE, bucket,
           "versions whose tags or metadata the store has not kept: at most %lld",
           number_of(entry, "stripped"));
  if (number_of(entry, "refused"))
    REPORT(r, IMPORT_MISSING, bucket, "keys that could not be replicated: %lld (data, tags or ACL)",
           number_of(entry, "refused"));
}

/* `kofn site resume` marks later changes as deleted. Then only an earlier --at shows them. */
static void later_report(struct restore *r, const json_t *source, const struct comparison *t) {
  const char *bucket = text_of(source, "bucket");
  const unsigned long long count = t->later + t->later_tombstones;
  const json_t *choice = r->rebuilds ? r->record : json_object_get(r->record, "deleted");
  const long long ms = r->at_ms ? (long long)r->at_ms : number_of(choice, "began_ms");
  const char *which = r->at_ms ? "those that had arrived by --at" : "them too";
  struct sentence s = {""};
  if (!count) return;
  sentence_add(&s, "writes and deletions after the recovery point that are left out: %llu", count);
  if (r->run.o->plan || !restore_fills(r, source))
    sentence_add(&s, "; --latest takes %s", which);
  else if (point_can_cut(&t->traits))
    sentence_add(&s, "; `--bucket %s --latest --at @%lld.%03lld --delete` takes %s", bucket,
                 ms / 1000, ms % 1000, which);
  REPORT(r, IMPORT_NOTE, bucket, "%s", s.text);
}

/* ---- comparing ---- */

static void difference_report(struct comparison *c, enum match_verdict verdict, struct slice key,
                              const struct manifest_line *line) {
  static const char *const words[] = {
      [MATCH_MISSING] = "lacks this version of the recovery point",
      [MATCH_COVERED] = "has another current version than this one of the recovery point",
      [MATCH_DELETED] = "has a delete marker above this current version of the recovery point",
      [MATCH_REVIVED] = "has a current object, although the key was deleted at the recovery point"};
  struct check *k = container_of(c, struct check, c);
  char id[S3_VERSION_ID_BYTES] = "";
  if (line) line_version_id(line, id);
  json_auto_t *why = catalog_words(
      "%s %s", c->restored ? "the restored bucket" : text_of(k->source, "target"), words[verdict]);
  k->faults++;
  import_report_object(&k->r->run, IMPORT_MISSING, text_of(k->source, "bucket"), key, slice_str(id),
                       json_string_value(why));
}

/* Prepares the comparison of a copy with a manifest, which may be NULL. */
static void check_init(struct check *k, struct restore *r, json_t *source, const json_t *manifest,
                       uint64_t cut_ms) {
  const char *key = text_of(r->point, "key");
  *k = (struct check){
      {&k->place, manifest, r->run.source, slice_str(strchr(text_of(source, "target"), '/') + 1),
       cut_ms, .found = difference_report},
      restore_point_place(r, key + strlen(POINTS_FOLDER)),
      r,
      source};
  k->place.key = &r->point_key;
  r->has_point_key = r->has_point_key ||
                     catalog_key_derive(r->key, slice_str(k->place.cluster), &r->point_key) == 0;
  if (point_get(manifest, "versions") <= SILENT_VERSIONS_MAX) return;
  printf("bucket %s: comparing with the recovery point\n", text_of(source, "bucket"));
  fflush(stdout);
}

/* Without its manifest, a copy must still be searched for later versions. */
static _waits_ bool copy_compare(struct check *k, char *why) {
  const enum outcome outcome = comparison_run(&k->c, why);
  if (outcome != OUTCOME_GONE) return !outcome;
  REPORT(k->r, IMPORT_MISSING, text_of(k->source, "bucket"),
         "its list of versions cannot be checked: %s", why);
  check_init(k, k->r, k->source, nullptr, k->c.cut_ms);
  k->faults++;
  return !comparison_run(&k->c, why);
}

/* A point of 0.5.0 has the least numbers that the copy had at the cut of a summary. */
static _waits_ bool counts_compare(struct check *k, const json_t *summary, char *why) {
  const char *bucket = text_of(k->source, "bucket");
  const uint64_t objects = point_get(summary, "objects"), versions = point_get(summary, "versions");
  const bool is_older = point_get(summary, "cut_ms") != k->c.cut_ms;
  const bool can_count =
      json_object_get(summary, "objects") && (!is_older || point_can_cut(&k->c.traits));
  struct check then = *k;
  REPORT(k->r, IMPORT_NOTE, bucket, "its recovery point is from 0.5.0 and lists no versions, so %s",
         can_count ? "only their numbers are checked" : "it is not checked");
  if (!can_count) return true;
  if (is_older) check_init(&then, k->r, k->source, nullptr, point_get(summary, "cut_ms"));
  if (is_older && comparison_run(&then.c, why)) return false;
  k->c.needs_folders = then.c.later_folders && then.c.objects < objects + then.c.later_folders;
  k->faults = MAX(objects - MIN(objects, then.c.objects), point_get(summary, "lost"));
  if (then.c.traits.versioned)
    k->faults = MAX(k->faults, versions - MIN(versions, then.c.versions));
  if (k->faults)
    REPORT(k->r, IMPORT_MISSING, bucket,
           "%s lacks at least %llu of the versions that the bucket had at %s",
           text_of(k->source, "target"), (unsigned long long)k->faults,
           moment_utc(number_of(summary, "time_ms")).text);
  return true;
}

/* Notes how an intact copy differs, and leaves in "result" what the restored bucket must have. */
static void copy_report(const struct check *k) {
  const struct comparison *c = &k->c;
  const char *bucket = text_of(k->source, "bucket"), *target = text_of(k->source, "target");
  json_object_set(k->source, "has_later", json_boolean(c->later));
  json_object_set(k->source, "takes_folders", json_boolean(c->needs_folders));
  if (c->needs_folders)
    REPORT(k->r, IMPORT_NOTE, bucket,
           "its copy keeps one version of each folder, so later empty folders come back too");
  if (k->faults) deletions_block(k->r, k->source);
  if (k->faults || !c->manifest) return;
  if (c->surplus && point_can_cut(&c->traits))
    REPORT(k->r, IMPORT_NOTE, bucket, "%s has versions that the bucket did not have then", target);
  const json_t *wanted = catalog_entry(k->r->wanted, CATALOG_BUCKETS, bucket);
  if (!c->traits.versioned && json_object_get(wanted, "versioning"))
    REPORT(k->r, IMPORT_NOTE, bucket, "%s has no versioning, so no noncurrent version comes back",
           target);
  if (text_of(k->source, "prefix")[0]) return;
  if (!point_can_cut(&c->traits) && k->r->at_ms) return; /* That selects versions by their dates. */
  const bool is_alone = !c->has_client_writes && (c->traits.history || !c->later);
  json_object_set_new(
      k->source, "result",
      json_pack("{s:b, s:b, s:b, s:b}", "keeps_one_folder", c->keeps_one_folder, "exact",
                c->traits.history, "has_order", point_can_cut(&c->traits), "whole",
                is_alone && point_can_cut(&c->traits) && flag_of(c->manifest, "whole")));
}

_waits_ bool restore_point_check(struct restore *r, json_t *source) {
  const json_t *entry = entry_find(r, source), *manifest = json_object_get(entry, "manifest");
  const char *bucket = text_of(source, "bucket");
  char why[WHY_BYTES];
  struct check k;
  if (r->lacks_point || (r->point && !point_get(entry, "cut_ms")) || point_get(entry, "refused"))
    deletions_block(r, source);
  if (!r->point) return true;
  if (!point_get(entry, "cut_ms")) {
    const bool is_new = entry || (restore_catalog_order(r) == 0 && restore_fills(r, source));
    restore_unfinished_report(
        r, bucket, is_new ? "its first copy was unfinished" : "it is not in the recovery point");
    return true;
  }
  check_init(&k, r, source, SITE_MUTANT(manifest_unchecked) ? nullptr : manifest,
             point_get(entry, "cut_ms"));
  if (!copy_compare(&k, why) ||
      (!manifest && !counts_compare(&k, json_object_get(entry, "summary"), why))) {
    REPORT(r, IMPORT_FAILED, bucket, "cannot read %s: %s", text_of(source, "target"), why);
    return false;
  }
  entry_report(r, entry, &k.c);
  later_report(r, source, &k.c);
  copy_report(&k);
  return true;
}

/* ---- the result ---- */

/* Dates from another store may be those of its own clock, and so rule out no copy. */
_waits_ void restore_result_check(struct restore *r, json_t *source, bool with_noncurrent) {
  const json_t *result = json_object_get(source, "result");
  const struct match_rules rules = {flag_of(result, "exact"), !with_noncurrent,
                                    flag_of(result, "has_order"), flag_of(result, "whole"),
                                    INT64_MAX};
  char why[WHY_BYTES];
  struct check k;
  if (!result) return;
  check_init(&k, r, source, json_object_get(entry_find(r, source), "manifest"), 0);
  k.c.remote = remote_of(r->run.target);
  k.c.bucket = slice_str(text_of(source, "bucket"));
  k.c.restored = &rules;
  k.c.keeps_one_folder = flag_of(result, "keeps_one_folder");
  if (!comparison_run(&k.c, why)) return;
  REPORT(r, IMPORT_FAILED, text_of(source, "bucket"), "cannot check the restored bucket: %s", why);
  r->has_failures = true;
}

void restore_result_print(const struct restore *r) {
  json_auto_t *complete = alloc_checked(json_object());
  const size_t count = json_object_size(catalog_entries(r->wanted, CATALOG_BUCKETS));
  json_t *source;
  size_t i;
  if (!r->point || !count) return;
  json_array_foreach(r->sources, i, source) {
    if (restore_fills(r, source) && flag_of(source, "is_complete"))
      json_object_set(complete, text_of(source, "bucket"), json_true());
  }
  printf("Buckets that have everything of the recovery point: %zu of %zu.\n",
         json_object_size(complete), count);
}
