/* check.c: compares each copy, and the restored bucket, with the recovery point.
 *
 * A bucket lacks something, or is complete, or the point cannot tell. The restore succeeds only if
 * every bucket is complete. See docs/internals/points.md. */
#include "config/util/site_mutant.h"
#include "server/replicate/state/point.h"
#include "server/restore/run.h"

#define SILENT_VERSIONS_MAX 100000 /* A longer list is announced. */

/* ---- the copy ---- */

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
  return point_get(entry, "cut_ms") && !point_omits_replicas(entry);
}

/* A repair must not delete what only the backup lacks. */
static void deletions_block(struct restore *r, const json_t *source) {
  if (!r->run.o->deletes || restore_fills(r, source)) return;
  r->has_failures = true;
  restore_report(r, IMPORT_NOTE, text_of(source, "bucket"),
                 json_string("--delete would also delete the objects that its backup lacks"));
}

static void entry_report(struct restore *r, const json_t *entry, const struct tally *t) {
  const char *bucket = text_of(entry, "name");
  const long long time_ms = number_of(entry, "time_ms");
  if (!point_can_cut(&t->traits))
    restore_report(r, IMPORT_NOTE, bucket,
                   json_string("its copy keeps no history, so it may also have later changes"));
  if (time_ms != number_of(r->point, "time_ms"))
    restore_report(
        r, IMPORT_NOTE, bucket,
        catalog_words("it was behind, and has the earlier recovery point %s (@%lld.%03lld)",
                      moment_utc(time_ms).text, time_ms / 1000, time_ms % 1000));
  if (number_of(entry, "ahead"))
    restore_report(r, IMPORT_NOTE, bucket,
                   catalog_words("keys that kept changing may have a later state: at most %lld, "
                                 "such as %s",
                                 number_of(entry, "ahead"), text_of(entry, "ahead_key")));
  if (number_of(entry, "stripped"))
    restore_report(
        r, IMPORT_NOTE, bucket,
        catalog_words("versions whose tags or metadata the store has not kept: at most %lld",
                      number_of(entry, "stripped")));
  if (number_of(entry, "refused"))
    restore_report(r, IMPORT_MISSING, bucket,
                   catalog_words("keys that could not be replicated: %lld (data, tags or ACL)",
                                 number_of(entry, "refused")));
}

/* `kofn site resume` marks them as deleted. After that, only an --at from before shows later changes. */
static void later_report(struct restore *r, const json_t *source, const struct tally *t) {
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
  restore_report(r, IMPORT_NOTE, bucket, json_string(s.text));
}

/* Reports a loss and returns false, or else notes how the copy differs. */
static bool summary_report(struct restore *r, const json_t *source, const json_t *summary,
                           const struct tally *t) {
  const char *bucket = text_of(source, "bucket"), *target = text_of(source, "target");
  const uint64_t versions = point_get(summary, "versions");
  uint64_t missing = tally_missing(t, summary);
  if (!missing && t->traits.versioned) missing = tally_versions_missing(t, summary);
  if (missing && !SITE_MUTANT(summary_unchecked)) {
    restore_report(
        r, IMPORT_MISSING, bucket,
        catalog_words("%s lacks at least %llu of the versions that the bucket had at %s", target,
                      (unsigned long long)missing, moment_utc(number_of(summary, "time_ms")).text));
    deletions_block(r, source);
    return false;
  }
  if (json_object_get(summary, "sizes") && !tally_matches(t, summary))
    restore_report(r, IMPORT_NOTE, bucket,
                   catalog_words("%s has versions that the bucket did not have then", target));
  if (!t->traits.versioned && versions > point_get(summary, "objects"))
    restore_report(
        r, IMPORT_NOTE, bucket,
        catalog_words("%s has no versioning, so no noncurrent version comes back", target));
  return !missing;
}

/* Checks what was sent after the summary. Returns false after a loss. */
static _waits_ bool receipts_report(struct restore *r, const json_t *source,
                                    const struct receipts *sent, const struct tally *now) {
  const char *bucket = text_of(source, "bucket"), *target = text_of(source, "target");
  if (!receipts_missing(sent, 0) || SITE_MUTANT(receipts_unchecked)) return true;
  const unsigned long long missing = receipts_missing(
      sent, point_expiry_horizon(r->run.source, slice_str(strchr(target, '/') + 1), &now->traits));
  if (!missing) return true;
  restore_report(
      r, IMPORT_MISSING, bucket,
      catalog_words("%s lacks at least %llu of the versions that were sent since %s", target,
                    missing, moment_utc((int64_t)receipts_total(sent).date_ms).text));
  deletions_block(r, source);
  return false;
}

/* Returns why the point does not describe all that the copy must have, or NULL. */
static const char *entry_doubt(const json_t *entry, const struct tally *t) {
  if (!json_object_get(entry, "summary")) return "it had not been listed yet";
  if (point_entry_is_conclusive(entry)) return nullptr;
  if (point_omits_replicas(entry) && !json_object_get(json_object_get(entry, "summary"), "objects"))
    return "it has received replicas, which its backup omits";
  return point_can_cut(&t->traits)
             ? "it was changing, and not all that was sent since its last list could be counted"
             : "it was changing, and its copy keeps no history";
}

/* Returns why a copy whose numbers are large enough may still lack a version of the summary, or
 * NULL. A surplus can hide a loss, unless the copy is exactly as the summary has found it. */
static _waits_ const char *summary_doubt(const struct restore *r, const json_t *entry,
                                         const struct tally *t) {
  const json_t *summary = json_object_get(entry, "summary");
  const json_t *stored = json_object_get(summary, "snapshot");
  const struct slice target = slice_str(text_of(entry, "target"));
  const bool needs_all = t->traits.versioned && json_object_get(summary, "version_groups");
  /* Where the list includes later changes, an overwrite may have kept the size. */
  if (tally_matches(t, summary) && point_can_cut(&t->traits) && (t->traits.history || !needs_all))
    return nullptr;
  /* The lists may have taken a lost delete marker for an expired version. */
  if (point_get(stored, "excused") && t->objects > point_get(summary, "objects"))
    return "its copy expires versions early, and may have lost deletions";
  if (needs_all && t->has_tombstones) {
    const struct point_place place = restore_point_place(r, "");
    struct tally kept = *t;
    char why[WHY_BYTES];
    if (!tally_undeleted(&place, target, point_get(summary, "cut_ms"), &kept, why))
      return "its copy cannot be listed a second time";
    if (tally_versions_missing(&kept, summary)) return "its copy has too few noncurrent versions";
    if (tally_matches(t, summary) && kept.versions == point_get(summary, "versions"))
      return nullptr;
  }
  _cleanup_(snapshot_free) struct snapshot then = {.tally = *t};
  const struct tally_fingerprint *f = &then.tally.fingerprint;
  if (stored &&
      (f->all != point_get(stored, "all") || f->current != point_get(stored, "current"))) {
    snapshot_take(r->run.source, target, t->traits, stored, &then);
    if (!then.filter) return "its copy cannot be listed a second time";
  }
  if (!summary_lacks_nothing(summary) || f->current != point_get(stored, "current"))
    return "some of its objects have been replaced in its copy, or are lost";
  if (needs_all && (f->all != point_get(stored, "all") || point_get(stored, "pruned")))
    return "noncurrent versions have been removed from its copy";
  return nullptr;
}

static void doubt_set(json_t *source, const char *why) {
  if (why && !json_object_get(source, "doubt"))
    json_object_set_new(source, "doubt", json_string(why));
}

/* Has the filled bucket compared with its copy. The numbers are lower bounds, and prove no match.
 * The tally of another store includes the versions that tombstones delete. */
static void result_expect_copy(const struct restore *r, json_t *source, const struct tally *copy) {
  const json_t *bucket = catalog_entry(r->wanted, CATALOG_BUCKETS, text_of(source, "bucket"));
  const bool versioned = json_object_get(bucket, "versioning") != nullptr;
  if (copy->has_tombstones || text_of(source, "prefix")[0]) return;
  json_t *expected = alloc_checked(json_object());
  point_set(expected, "listed", copy->listed);
  point_set(expected, "objects", copy->objects);
  if (versioned && copy->traits.history) point_set(expected, "versions", copy->versions);
  tally_groups_store(copy, expected);
  json_object_set_new(source, "summary", expected);
}

_waits_ bool restore_point_check(struct restore *r, json_t *source) {
  const json_t *entry = entry_find(r, source);
  if (r->lacks_point || (entry && !point_get(entry, "cut_ms")) || point_get(entry, "refused"))
    deletions_block(r, source);
  if (!r->point) return true;
  json_t *summary = json_object_get(entry, "summary");
  const char *bucket = text_of(source, "bucket");
  const struct point_place place = restore_point_place(r, "");
  const struct slice target = slice_str(text_of(entry, "target"));
  const bool is_older = summary && point_get(summary, "cut_ms") != point_get(entry, "cut_ms");
  char why[WHY_BYTES];
  struct tally now, then;
  struct receipts sent;
  receipts_load(json_object_get(entry, "sent"), point_get(summary, "cut_ms"), &sent);
  if (entry ? !point_get(entry, "cut_ms")
            : restore_catalog_order(r) == 0 && restore_fills(r, source)) {
    restore_unfinished_report(r, bucket, "its first copy was unfinished");
    return true;
  }
  if (!entry) {
    doubt_set(source, "it is not in the recovery point, so whatever had arrived comes back");
    return true;
  }
  if (!tally_copy(&place, target, point_get(entry, "cut_ms"), &sent, &now, why) ||
      (is_older &&
       !tally_copy(&place, target, point_get(summary, "cut_ms"), nullptr, &then, why)) ||
      !snapshot_check(&place, target, summary, is_older ? &then : &now, why)) {
    restore_report(r, IMPORT_FAILED, bucket,
                   catalog_words("cannot read %s: %s", text_of(source, "target"), why));
    return false;
  }
  entry_report(r, entry, &now);
  later_report(r, source, &now);
  json_object_set(source, "has_later", json_boolean(now.later));
  doubt_set(source, entry_doubt(entry, &now));
  if ((!summary || is_older) && !point_can_cut(&now.traits)) {
    doubt_set(source, "its copy no longer keeps history");
    return true;
  }
  if ((!summary || is_older) && receipts_report(r, source, &sent, &now))
    result_expect_copy(r, source, &now);
  if (is_older && !receipts_match(&sent) && !SITE_MUTANT(receipts_unchecked))
    doubt_set(source, "its latest versions in the copy are not those that were sent");
  if (!summary) return true;
  if (tally_folders_take(is_older ? &then : &now, summary)) {
    json_object_set(source, "takes_folders", json_true());
    restore_report(
        r, IMPORT_NOTE, bucket,
        json_string(
            "its copy keeps one version of each folder, so later empty folders come back too"));
  }
  if (!summary_report(r, source, summary, is_older ? &then : &now)) return true;
  doubt_set(source, summary_doubt(r, entry, is_older ? &then : &now));
  if (!is_older && (point_can_cut(&now.traits) || !r->at_ms))
    json_object_set(source, "summary", summary);
  return true;
}

/* ---- the result ---- */

_waits_ void restore_result_check(struct restore *r, json_t *source, bool with_noncurrent) {
  const json_t *summary = json_object_get(source, "summary");
  const char *bucket = text_of(source, "bucket");
  char why[WHY_BYTES];
  struct tally t;
  if (!summary) return;
  if (point_get(summary, "listed") > SILENT_VERSIONS_MAX) {
    printf("bucket %s: comparing the result with the recovery point\n", bucket);
    fflush(stdout);
  }
  if (!tally_restored(remote_of(r->run.target), bucket, &t, why)) {
    restore_report(r, IMPORT_FAILED, bucket,
                   catalog_words("cannot list the restored bucket: %s", why));
    r->has_failures = true;
    return;
  }
  uint64_t missing = tally_missing(&t, summary);
  if (!missing && with_noncurrent) missing = tally_versions_missing(&t, summary);
  if (missing)
    restore_report(
        r, IMPORT_MISSING, bucket,
        catalog_words("versions of the recovery point that have not come back: at least %llu",
                      (unsigned long long)missing));
}

void restore_doubt_report(struct restore *r, json_t *source, bool has_findings) {
  json_t *doubt = json_object_get(source, "doubt");
  json_object_set(source, "is_complete", json_boolean(!doubt && !has_findings));
  if (!doubt || has_findings || SITE_MUTANT(doubt_unreported)) return;
  r->doubts++;
  restore_report(r, IMPORT_NOTE, text_of(source, "bucket"),
                 catalog_words("it is not known to be complete: %s", json_string_value(doubt)));
  deletions_block(r, source);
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
