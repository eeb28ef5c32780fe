/* point.c: chooses the recovery point of a restore, and checks each copy against it.
 * See docs/internals/points.md. */
#include "config/config.h"
#include "config/util/clock.h"
#include "config/util/site_mutant.h"
#include "server/cmd/site/restore.h"
#include "server/copy/history.h"
#include "server/copy/store/request.h"
#include "server/replicate/owner.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/replication/rules.h"

#define PAGE_VERSIONS 1000
#define EXPIRY_SLACK_MS 3600000    /* for the clocks of the sites, and for slow uploads */
#define SILENT_VERSIONS_MAX 100000 /* A longer list is announced. */

struct point_place restore_point_place(const struct restore *r, const char *cluster) {
  const char *name = text_of(r->copy, "name");
  struct point_place place = {r->run.source, slice_of(name, strcspn(name, "/"))};
  if (!r->copy && r->run.configured) place.bucket = slice_str(r->run.configured->catalog_bucket);
  snprintf(place.cluster, sizeof place.cluster, "%.32s", cluster);
  return place;
}

/* ---- choosing ---- */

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

/* Returns the order in time of the chosen catalog and the point's own, like strcmp. */
static int catalog_order(const struct restore *r) {
  const char *key = strchr(text_of(r->copy, "name"), '/');
  return strcmp(key ? key + 1 : "", text_of(r->point, "catalog"));
}

static bool catalog_is_named(const struct restore *r) {
  return r->run.a->catalog && strcmp(r->run.a->catalog, text_of(r->copy, "name")) == 0;
}

/* The catalog is not copied at the moment of the cut, so the two may have different buckets. */
static void buckets_match(struct restore *r) {
  json_t *buckets = catalog_entries(r->catalog, CATALOG_BUCKETS), *entry;
  const char *hex;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    const char *name = text_of(entry, "name");
    if (!json_object_get(entry, "cut_ms")) {
      if (point_get(entry, "created_ms") > point_get(r->point, "time_ms") &&
          (!catalog_is_named(r) || catalog_order(r) <= 0) && json_object_del(buckets, name) == 0)
        restore_report(r, "note", name, json_string("it was created after the recovery point"));
    } else if (!r->run.a->bucket && !json_object_get(buckets, name)) {
      restore_report(r, catalog_is_named(r) ? "note" : "missing", name,
                     json_string("the recovery point has it, but this catalog does not; restore it "
                                 "with --bucket and another --at"));
    }
  }
}

/* Changes to the point's catalog, unless that was copied after --at. */
static _waits_ int catalog_follow(struct restore *r, struct slice bucket, struct slice secret) {
  const int order = catalog_order(r);
  if (!r->copy || !order || catalog_is_named(r) || restore_is_own(r, r->copy)) return CMD_OK;
  if (r->at_ms && (order < 0 || r->run.a->new_secrets)) return CMD_OK;
  json_auto_t *name =
      catalog_words("%.*s/%s", (int)bucket.len, bucket.data, text_of(r->point, "catalog"));
  if (order > 0)
    restore_report(r, "note", "*",
                   catalog_words("later changes of users, access keys and buckets are left out, "
                                 "including revocations; --catalog %s takes them",
                                 text_of(r->copy, "name")));
  json_decref(TAKE(r->copy));
  if (restore_catalog_find(r, json_string_value(name), secret) == CMD_OK) return CMD_OK;
  return FAIL(r, "the recovery point's catalog is missing; --latest restores without it");
}

/* Sets r->lacks_point, unless a release without points made the backup. Either the catalog or the
 * claim shows that: an upgrade copies no new catalog, and the claim may be refused or lost. */
static _waits_ bool absence_judge(struct restore *r, const struct point_place *place, char *why) {
  r->lacks_point = text_of(r->copy, "points")[0] || (r->has_claim && !r->at_ms);
  if (!r->has_claim || !r->at_ms) return true;
  const struct point_key key = claim_key(place);
  struct copy_store store = {&copy_store_s3, place->remote, .bucket = place->bucket};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(key.text), .one_key = true};
  json_auto_t *later = NULL;
  if (store.ops->survey(&store, l.prefix, &store.traits, why)) return false;
  /* Without versions, a later point has overwritten the one of that time. */
  if (!store.traits.versioned && !point_find(place, (struct point_query){0}, &later, why))
    return false;
  if (later) r->lacks_point = false;
  while (!later && !l.ended) {
    _cleanup_(versions_free) struct list page;
    list_init(&page);
    if (lister_fetch(&l, PAGE_VERSIONS, &page, why)) return false;
    list_foreach(it, &page) r->lacks_point |= version_of(it)->time_ms <= r->at_ms;
  }
  return true;
}

_waits_ int restore_point_find(struct restore *r, const json_t *choice, struct slice secret) {
  const struct cmd_args *a = r->run.a;
  struct point_place place = restore_point_place(
      r, r->copy ? text_of(r->copy, "cluster") : text_of(r->run.status, "cluster_id"));
  /* A thief who has the catalog's key can backdate a point, but not its arrival. */
  const struct point_query query = {point_get(choice, "point"), r->at_ms,
                                    a->new_secrets ? r->at_ms : 0};
  CALL call = {0};
  struct claim claim;
  char why[WHY_BYTES];
  const bool has_backup = catalog_has_backup(r);
  if (!place.cluster[0] || (!has_backup && !r->copy)) return CMD_OK;
  /* The backup may have begun after this catalog, and then has an owner all the same. */
  if (!claim_read(&place, &call, &claim) && (has_backup || call.status != 403))
    return FAIL(r, "cannot read who owns the backup: %s", call.words);
  r->has_claim = claim.text[0];
  if (a->latest || !has_backup) return CMD_OK;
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
static void unfinished_report(struct restore *r, const char *bucket, const char *cause) {
  const char *earlier = text_of(r->copy, "restored");
  restore_report(r, "missing", bucket,
                 catalog_words("%s, so only what had arrived comes back", cause));
  if (earlier[0])
    restore_report(r, "note", bucket,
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
          r, "note", "*",
          catalog_words("later recovery points that are damaged or have another key: %lld",
                        number_of(r->point, "unreadable")));
  } else if (r->lacks_point) {
    unfinished_report(r, "*",
                      r->at_ms ? "the backup had not reached a recovery point by --at"
                               : "the backup has not reached its first recovery point");
  } else {
    printf("%s, so this restores whatever had arrived, unchecked.\n",
           r->run.a->latest ? "--latest uses no recovery point"
           : r->lacks_key   ? "Recovery points need --key-file"
                            : "There is no recovery point");
  }
}

/* ---- checking ---- */

static const json_t *entry_find(const struct restore *r, const json_t *source) {
  const char *hex, *target = strchr(text_of(source, "target"), '/') + 1;
  json_t *entry;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    if (strcmp(text_of(entry, "name"), text_of(source, "bucket")) == 0 &&
        (!json_object_get(entry, "target") || strcmp(text_of(entry, "target"), target) == 0))
      return entry;
  }
  return NULL;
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
  if (!r->run.a->deletes || restore_fills(r, source)) return;
  r->has_failures = true;
  restore_report(r, "note", text_of(source, "bucket"),
                 json_string("--delete would also delete the objects that its backup lacks"));
}

static void entry_report(struct restore *r, const json_t *entry, const struct tally *t) {
  const char *bucket = text_of(entry, "name");
  const long long time_ms = number_of(entry, "time_ms");
  if (!point_can_cut(&t->traits))
    restore_report(r, "note", bucket,
                   json_string("its copy keeps no history, so it may also have later changes"));
  if (time_ms != number_of(r->point, "time_ms"))
    restore_report(
        r, "note", bucket,
        catalog_words("it was behind, and has the earlier recovery point %s (@%lld.%03lld)",
                      moment_utc(time_ms).text, time_ms / 1000, time_ms % 1000));
  if (number_of(entry, "ahead"))
    restore_report(r, "note", bucket,
                   catalog_words("keys that kept changing may have a later state: at most %lld, "
                                 "such as %s",
                                 number_of(entry, "ahead"), text_of(entry, "ahead_key")));
  if (number_of(entry, "stripped"))
    restore_report(
        r, "note", bucket,
        catalog_words("versions whose tags or metadata the store has not kept: at most %lld",
                      number_of(entry, "stripped")));
  if (number_of(entry, "refused"))
    restore_report(r, "missing", bucket,
                   catalog_words("keys that could not be replicated: %lld (data, tags or ACL)",
                                 number_of(entry, "refused")));
}

/* The new owner rewinds the backup. After that, only an --at from before shows later changes. */
static void later_report(struct restore *r, const json_t *source, const struct tally *t) {
  const char *bucket = text_of(source, "bucket");
  const unsigned long long count = t->later + t->later_tombstones;
  const json_t *choice = r->rebuilds ? r->record : json_object_get(r->record, "deleted");
  const long long ms = r->at_ms ? (long long)r->at_ms : number_of(choice, "began_ms");
  const char *which = r->at_ms ? "those that had arrived by --at" : "them too";
  struct sentence s = {""};
  if (!count) return;
  sentence_add(&s, "writes and deletions after the recovery point that are left out: %llu", count);
  if (r->run.a->plan || !restore_fills(r, source))
    sentence_add(&s, "; --latest takes %s", which);
  else if (r->is_trial)
    sentence_add(&s, "; --latest takes %s, on empty drives", which);
  else if (point_can_cut(&t->traits))
    sentence_add(&s, "; `--bucket %s --latest --at @%lld.%03lld --delete` takes %s", bucket,
                 ms / 1000, ms % 1000, which);
  restore_report(r, "note", bucket, json_string(s.text));
}

/* Reports a loss and returns false, or else reports what the summary cannot prove. */
static bool summary_report(struct restore *r, const json_t *source, const json_t *summary,
                           const struct tally *t) {
  const char *bucket = text_of(source, "bucket"), *target = text_of(source, "target");
  const uint64_t versions = point_get(summary, "versions");
  uint64_t missing = tally_missing(t, summary);
  if (!missing && t->traits.versioned) missing = tally_versions_missing(t, summary);
  if (missing && !SITE_MUTANT(summary_unchecked)) {
    restore_report(
        r, "missing", bucket,
        catalog_words("%s lacks at least %llu of the versions that the bucket had at %s", target,
                      (unsigned long long)missing, moment_utc(number_of(summary, "time_ms")).text));
    deletions_block(r, source);
    return false;
  }
  if (!json_object_get(summary, "sizes"))
    restore_report(
        r, "note", bucket,
        json_string(json_object_get(summary, "lost")
                        ? "keys that changed while it was counted are checked only for later losses"
                        : "it was changing, so a loss may go unnoticed"));
  else if (!tally_matches(t, summary))
    restore_report(r, "note", bucket,
                   catalog_words("%s has versions that the bucket did not have then, so a loss "
                                 "may go unnoticed",
                                 target));
  if (!t->traits.history && versions > point_get(summary, "objects") && t->versions != versions)
    restore_report(r, "note", bucket,
                   catalog_words("%s %s", target,
                                 t->traits.versioned
                                     ? "also keeps deleted versions, so the loss of a "
                                       "noncurrent one may go unnoticed"
                                     : "has no versioning, so no noncurrent version comes back"));
  return !missing;
}

/* Returns a date since which no replaced or deleted version can have expired in a copy. Rules that
 * cannot be read excuse no loss. */
static _waits_ uint64_t expiry_horizon(const struct restore *r, const char *target,
                                       const struct tally *copy) {
  REQUEST call = {.bucket = slice_str(strchr(target, '/') + 1)};
  struct s3_lifecycle *rules;
  const char *why;
  uint64_t days = UINT32_MAX;
  remote_call_param(&call, "lifecycle", SLICE_LIT(""));
  if (!await_remote_read(r->run.source, &call) ||
      s3_lifecycle_parse(slice_of(call.answer.data, call.answer.len), &rules, &why) != 0)
    return 0;
  for (unsigned i = 0; i < s3_lifecycle_count(rules); i++) {
    const struct s3_lifecycle_rule *rule = s3_lifecycle_rule(rules, i);
    if (rule->enabled && (rule->noncurrent_days || rule->noncurrent_keep))
      days = MIN(days, rule->noncurrent_days);
  }
  s3_lifecycle_free(rules);
  const uint64_t now_ms = MAX(copy->traits.date_ms, env_wall_ms(fiber_env())) + EXPIRY_SLACK_MS;
  return now_ms - MIN(now_ms, days * DAY_MS);
}

/* Checks what was sent after the summary, which may be NULL. Returns false after a loss. */
static _waits_ bool receipts_report(struct restore *r, const json_t *source, const json_t *summary,
                                    const struct receipts *sent, const struct tally *now) {
  const char *bucket = text_of(source, "bucket"), *target = text_of(source, "target");
  const struct receipt_span all = receipts_total(sent);
  const bool is_short = receipts_missing(sent, 0) && !SITE_MUTANT(receipts_unchecked);
  const unsigned long long missing =
      is_short ? receipts_missing(sent, expiry_horizon(r, target, now)) : 0;
  struct sentence s = {""};
  if (missing) {
    restore_report(r, "missing", bucket,
                   catalog_words("%s lacks at least %llu of the versions that were sent since %s",
                                 target, missing, moment_utc((int64_t)all.date_ms).text));
    deletions_block(r, source);
    return false;
  }
  if (summary)
    sentence_add(&s, "versions after its last summary, of %s, are only counted",
                 moment_utc(number_of(summary, "time_ms")).text);
  else
    sentence_add(&s, "it has no summary, so only its latest versions are counted");
  sentence_add(&s, ": %llu acknowledged, %llu found", (unsigned long long)all.sent.count,
               (unsigned long long)all.found.count);
  const bool in_doubt = is_short || all.sent.count > all.found.count;
  if (in_doubt)
    sentence_add(&s, "; the others are lost, unless they were %s",
                 is_short ? "deleted and have expired" : "sent again");
  restore_report(r, "note", bucket, json_string(s.text));
  if (in_doubt) deletions_block(r, source);
  return true;
}

/* Has the filled bucket compared with its copy. The numbers are lower bounds, and prove no match.
 * The tally of another store includes the versions that tombstones delete. */
static void result_expect_copy(const struct restore *r, json_t *source, const struct tally *copy) {
  const json_t *bucket = catalog_entry(r->wanted, CATALOG_BUCKETS, text_of(source, "bucket"));
  const bool versioned = json_object_get(bucket, "versioning") != NULL;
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
  if (entry ? !point_get(entry, "cut_ms") : catalog_order(r) == 0 && restore_fills(r, source)) {
    unfinished_report(r, bucket, "its first copy was unfinished");
    return true;
  }
  if (!entry) {
    restore_report(
        r, "note", bucket,
        json_string(
            "it is not in the recovery point, so whatever had arrived comes back, unchecked"));
    return true;
  }
  if (!tally_copy(&place, target, point_get(entry, "cut_ms"), &sent, &now, why) ||
      (is_older && !tally_copy(&place, target, point_get(summary, "cut_ms"), NULL, &then, why)) ||
      !snapshot_check(&place, target, summary, is_older ? &then : &now, why)) {
    restore_report(r, "failed", bucket,
                   catalog_words("cannot read %s: %s", text_of(source, "target"), why));
    return false;
  }
  entry_report(r, entry, &now);
  later_report(r, source, &now);
  json_object_set(source, "has_later", json_boolean(now.later));
  if ((!summary || is_older) && !point_can_cut(&now.traits)) {
    restore_report(r, "note", bucket, json_string("it has no summary to be checked against"));
    return true;
  }
  if ((!summary || is_older) && receipts_report(r, source, summary, &sent, &now))
    result_expect_copy(r, source, &now);
  if (!summary) return true;
  if (tally_folders_take(is_older ? &then : &now, summary)) {
    json_object_set(source, "takes_folders", json_true());
    restore_report(
        r, "note", bucket,
        json_string(
            "its copy keeps one version of each folder, so later empty folders come back too"));
  }
  if (summary_report(r, source, summary, is_older ? &then : &now) && !is_older &&
      (point_can_cut(&now.traits) || !r->at_ms))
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
    restore_report(r, "failed", bucket, catalog_words("cannot list the restored bucket: %s", why));
    r->has_failures = true;
    return;
  }
  uint64_t missing = tally_missing(&t, summary);
  if (!missing && with_noncurrent) missing = tally_versions_missing(&t, summary);
  if (missing)
    restore_report(
        r, "missing", bucket,
        catalog_words("versions of the recovery point that have not come back: at least %llu",
                      (unsigned long long)missing));
  json_object_set(source, "matches", json_boolean(!missing && tally_matches(&t, summary)));
}

void restore_result_print(const struct restore *r) {
  json_auto_t *others = alloc_checked(json_copy(catalog_entries(r->wanted, CATALOG_BUCKETS)));
  const size_t count = json_object_size(others);
  const char *name;
  json_t *item;
  size_t i;
  if (!r->point || !count) return;
  json_array_foreach(r->sources, i, item) {
    if (flag_of(item, "matches")) json_object_del(others, text_of(item, "bucket"));
  }
  printf("Buckets whose objects match the recovery point by name and size: %zu of %zu.\n",
         count - json_object_size(others), count);
  if (!json_object_size(others)) return;
  printf("Not known to be complete:");
  json_object_foreach(others, name, item) printf(" %s", name);
  putchar('\n');
}
