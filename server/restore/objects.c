/* objects.c: has server/copy fill or repair the buckets, from their copies as of --at.
 *
 * A kofn gives the history that it has recorded. Of any other store, the versions count that had
 * arrived by then.
 *
 * A copy without a history cannot be told that its newest versions are void, and the next restore
 * would bring them back. So a bucket is filled with all of such a copy, and then repaired back to
 * --at. Replication passes that on like any other change. */
#include "server/copy/history.h"
#include "server/copy/stamped.h"
#include "server/copy/store/history.h"
#include "server/replicate/state/point.h"
#include "server/restore/run.h"
#include "server/s3/format/lifecycle.h"

/* One copy at the second site. It must not move while it is read. */
struct view {
  struct copy_stamped stamped; /* for another store */
  struct copy_history history;
  bool of_kofn, versioned;
  struct copy_restore defaults;
  bool takes_folders; /* including later ones */
};

static struct slice bucket_of(const json_t *source) {
  return slice_str(strchr(text_of(source, "target"), '/') + 1);
}

static const json_t *entry_of(const struct restore *r, const json_t *source) {
  return catalog_entry(restore_fills(r, source) ? r->wanted : r->run.cluster, CATALOG_BUCKETS,
                       text_of(source, "bucket"));
}

static struct copy_restore defaults_of(const json_t *entry) {
  const json_t *sse = json_object_get(entry, "encryption");
  const json_t *lock = json_object_get(entry, "retention");
  const long long days = number_of(lock, "days") + 365 * number_of(lock, "years");
  return (struct copy_restore){slice_str(text_of(sse, "algorithm")), slice_str(text_of(sse, "key")),
                               slice_str(text_of(lock, "mode")), (uint64_t)days * DAY_MS};
}

/* ---- the copy as of a time ---- */

/* Only the stamp tells a replica from what a client has written after a failover. */
static _waits_ enum outcome stamp_find(struct copy_store *s, const struct copy_version *v,
                                       bool *ret_stamped, char *why) {
  _cleanup_(copy_object_clear) struct copy_object o = {s, v->key, v->id, v->size, v};
  const enum outcome outcome = copy_store_s3.describe(&o, DESCRIBE_HEAD, why);
  *ret_stamped = fact(&o, FACT_STAMP).len;
  return outcome == OUTCOME_UNSUPPORTED ? OUTCOME_OK : outcome;
}

static _waits_ enum outcome view_list(struct copy_store *s, struct slice prefix,
                                      const struct place *from, unsigned count_max,
                                      struct page *ret_page, char *why) {
  const uint64_t at_ms = container_of(s->ops, struct view, stamped.ops)->history.at_ms;
  const uint64_t clients_ms = container_of(s->ops, struct view, stamped.ops)->history.clients_ms;
  const bool takes_folders = container_of(s->ops, struct view, stamped.ops)->takes_folders;
  const enum outcome outcome = copy_store_s3.list(s, prefix, from, count_max, ret_page, why);
  if (outcome || !at_ms) return outcome;
  list_foreach_safe(it, &ret_page->versions) {
    const struct copy_version *v = version_of(it);
    bool is_replica = true;
    if (v->time_ms <= at_ms || (takes_folders && point_may_have_folder(&s->traits, v))) continue;
    if (!v->marker && v->time_ms <= clients_ms && stamp_find(s, v, &is_replica, why)) {
      page_free(ret_page);
      return OUTCOME_FAILED;
    }
    if (is_replica) version_drop(version_of(it));
  }
  return OUTCOME_OK;
}

static void view_close(struct view *v) {
  tombstones_unload(&v->stamped.tombstones);
}

/* A repair without --at is a failback, and takes the latest state. */
static bool uses_point(const struct restore *r, const json_t *source) {
  return r->at_ms || restore_fills(r, source);
}

/* Returns false after a finding. */
static _waits_ bool view_open(struct restore *r, const json_t *source, struct view *v,
                              struct copy *copy) {
  const char *bucket = text_of(source, "bucket"), *target = text_of(source, "target");
  struct copy_store store = {&copy_store_s3, r->run.source, .bucket = bucket_of(source),
                             .marks_imports = true};
  char why[WHY_BYTES];
  copy->prefix = slice_str(text_of(source, "prefix"));
  if (store.ops->survey(&store, copy->prefix, &store.traits, why)) {
    REPORT(r, IMPORT_FAILED, bucket, "cannot read %s: %s", target, why);
    return false;
  }
  if (r->at_ms && !store.traits.versioned) {
    REPORT(r, IMPORT_FAILED, bucket, "%s has no versioning, so it has no state for --at", target);
    return false;
  }
  *v = (struct view){{copy_stamped_ops(), view_list},
                     {copy_history_ops(), r->at_ms, store.traits.history},
                     store.traits.kofn && store.traits.versioned,
                     store.traits.versioned,
                     defaults_of(entry_of(r, source))};
  v->defaults.rights = flag_of(source, "complete");
  const uint64_t cut_ms = uses_point(r, source) ? restore_point_cut(r, source) : 0;
  if (cut_ms && point_can_cut(&store.traits)) {
    v->history.at_ms = cut_ms;
    v->history.clients_ms = r->at_ms ? r->at_ms : UINT64_MAX;
  }
  const char *catalog =
      r->copy ? text_of(r->copy, "name")
              : text_of(json_object_get(restore_remote_find(r, target), "catalog"), "bucket");
  if (!store.traits.kofn) v->stamped.tombstones.bucket = slice_of(catalog, strcspn(catalog, "/"));
  if (tombstones_load(&v->stamped.tombstones, &store, why)) {
    REPORT(r, IMPORT_FAILED, bucket, "cannot list its deletions: %s", why);
    return false;
  }
  r->has_history |= store.traits.history;
  copy->source =
      (struct copy_source){v->of_kofn ? &v->history.ops : &v->stamped.ops, r->run.source};
  copy->source_bucket = store.bucket;
  copy->target = r->run.target;
  copy->target_bucket = slice_str(bucket);
  copy->fits_target = true;
  /* At another store, a plain rule does not record that an ACL has been revoked. */
  v->defaults.rights &= store.traits.kofn ? store.traits.history : flag_of(source, "only_backup");
  /* A repair knows only today's rules. Only a point shows that no such rule ran at that time. */
  if (!store.traits.kofn && r->at_ms && !restore_fills(r, source) &&
      !restore_point_is_exclusive(r, source))
    v->defaults.rights = false;
  v->defaults.catalog_bucket = v->stamped.tombstones.bucket;
  v->defaults.at_ms = v->history.at_ms;
  copy->restore = &v->defaults;
  v->stamped.deleted_until_ms = cut_ms ? cut_ms : r->at_ms;
  return true;
}

static void view_report(struct restore *r, const json_t *source, const struct view *v) {
  const char *bucket = text_of(source, "bucket");
  const json_t *entry = entry_of(r, source);
  const bool has_tombstones = v->stamped.tombstones.filter != nullptr;
  if (has_tombstones && !v->versioned)
    REPORT(r, IMPORT_NOTE, bucket,
           "deleted objects are left out; `kofn import` can get them from %s",
           text_of(source, "target"));
  if (!v->history.recorded && !has_tombstones && (v->of_kofn || !r->point) &&
      json_object_get(entry, "versioning"))
    REPORT(r, IMPORT_NOTE, bucket, "%s has not recorded permanent deletions, so these are undone%s",
           text_of(source, "target"),
           flag_of(entry, "object_lock") ? "; object locks are restored as they are in the backup"
                                         : "");
  const char *ownership = text_of(entry, "ownership");
  if (ownership[0] ? strcmp(ownership, "BucketOwnerEnforced") != 0 : flag_of(r->run.s3, "acls"))
    REPORT(r, IMPORT_NOTE, bucket,
           "replicas have no object ACLs or owners%s objects are private and belong to the "
           "bucket's owner",
           v->defaults.rights ? " if they date from 0.4.0; such" : ", so restored");
  if (!v->versioned && !has_tombstones && !json_object_get(entry, "versioning"))
    REPORT(r, IMPORT_NOTE, bucket,
           "%s has no versioning and no record of a deletion, so any deleted objects come back",
           text_of(source, "target"));
  if (v->history.late_ms && !v->history.clients_ms)
    REPORT(r, IMPORT_NOTE, bucket,
           "versions with a date before --at are left out, because they arrived after it, the last "
           "one at %s",
           moment_utc((int64_t)v->history.late_ms).text);
}

static const char *client_write_protect(struct copy *copy, const struct copy_version *v) {
  if (v->imported || !copy_target_traits(copy)->exact) return nullptr;
  return "a client has written it during the restore, and that write stays";
}

static _waits_ int source_walk(struct restore *r, json_t *source, struct copy copy) {
  const char *bucket = text_of(source, "bucket");
  _cleanup_(view_close) struct view v = {0};
  const bool reports = !copy.repair || copy.mode != COPY_WRITE;
  const uint64_t earlier_findings = r->run.result.findings;
  if (!view_open(r, source, &v, &copy) ||
      (reports && uses_point(r, source) && !restore_point_check(r, source))) {
    r->has_failures = true;
    return CMD_OK;
  }
  v.takes_folders = flag_of(source, "takes_folders");
  struct copy back = copy;
  const uint64_t deletions = copy.repair ? copy.repair->counts[COPY_DELETE] : 0;
  const uint64_t at_ms = v.history.at_ms, findings = r->run.result.findings;
  const bool has_later = r->at_ms || flag_of(source, "has_later");
  const bool goes_back = has_later && !v.history.recorded && !copy.repair;
  if (goes_back) v.history.at_ms = 0;
  bool failed = false;
  int status = import_walk_one(&r->run, bucket, &copy, &r->sum, &failed);
  if (status == CMD_OK && goes_back && copy.mode == COPY_WRITE) {
    v.history.at_ms = at_ms;
    back.repair = &(struct copy_repair){UINT64_MAX, .protects = client_write_protect};
    status = import_walk_one(&r->run, bucket, &back, &(struct copy_progress){0}, &failed);
  }
  r->has_failures |= failed;
  if (status != CMD_OK) return status;
  /* What clients have deleted during a failover is rightly absent. */
  if (!copy.repair && copy.mode == COPY_WRITE && r->run.result.findings == findings &&
      !v.history.has_client_deletions)
    restore_result_check(r, source, v.versioned && !goes_back);
  const bool whole = !failed && r->run.result.findings == earlier_findings;
  json_object_set(source, "is_whole",
                  json_boolean(whole && !r->lacks_point && !flag_of(source, "has_expired")));
  if (reports) view_report(r, source, &v);
  json_object_set(source, "is_complete", json_boolean(whole));
  if (!copy.repair) import_report_bucket(&r->run, bucket, copy.mode, &copy.progress);
  if (copy.repair && copy.mode != COPY_WRITE && !copy.progress.keys && !copy.progress.findings) {
    /* A time before the first copy must not empty the bucket. */
    r->has_failures |= copy.repair->counts[COPY_DELETE] > deletions;
    REPORT(r, IMPORT_MISSING, bucket, "%s has no key%s %s", text_of(source, "target"),
           copy.prefix.len ? " with that prefix" : "",
           r->at_ms ? "at that time" : "now; --at chooses an earlier time");
  }
  return CMD_OK;
}

/* Returns UINT32_MAX if old versions do not expire, or if the store does not tell. */
static _waits_ uint32_t restore_kept_days(struct restore *r, const json_t *source) {
  REQUEST call = {.bucket = bucket_of(source)};
  const struct slice prefix = slice_str(text_of(source, "prefix"));
  uint32_t days = UINT32_MAX;
  remote_call_param(&call, "lifecycle", SLICE_LIT(""));
  const bool found = await_remote_read(r->run.source, &call);
  struct s3_lifecycle *rules = found ? s3_lifecycle_parse_foreign(written(&call.answer)) : nullptr;
  if (!rules) {
    if (code_is(&call, "NoSuchLifecycleConfiguration")) return days;
    REPORT(r, IMPORT_NOTE, text_of(source, "bucket"),
           "cannot tell whether old versions expire in %s: %s", text_of(source, "target"),
           found ? "its rules are not XML" : call.words);
    return days;
  }
  for (unsigned i = 0; i < s3_lifecycle_count(rules); i++) {
    const struct s3_lifecycle_rule *rule = s3_lifecycle_rule(rules, i);
    if (rule->enabled && rule->noncurrent_days &&
        (slice_starts_with(prefix, rule->prefix) || slice_starts_with(rule->prefix, prefix)))
      days = MIN(days, rule->noncurrent_days);
  }
  s3_lifecycle_free(rules);
  return days;
}

_waits_ int restore_expiry_check(struct restore *r) {
  const uint64_t age_days = r->at_ms ? (MAX(r->began_ms, r->at_ms) - r->at_ms) / DAY_MS : 0;
  bool expired = false;
  json_t *source;
  size_t i;
  json_array_foreach(age_days ? r->sources : nullptr, i, source) {
    const uint32_t days = restore_kept_days(r, source);
    if (age_days < days) continue;
    expired = true;
    json_object_set(source, "has_expired", json_true());
    REPORT(r, IMPORT_MISSING, text_of(source, "bucket"),
           "%s keeps deleted and overwritten versions only for %u day%s", text_of(source, "target"),
           days, days == 1 ? "" : "s");
  }
  if (!expired || r->run.o->force) return CMD_OK;
  return REFUSE(
      r, "versions of that time may have expired; give a later --at, or --force for what is left");
}

/* ---- filling ---- */

_waits_ int restore_filled_find(struct restore *r, const char **ret_bucket) {
  const char *name;
  json_t *entry;
  json_object_foreach(catalog_entries(r->run.cluster, CATALOG_BUCKETS), name, entry) {
    struct copy_store store = {&copy_store_s3, remote_of(r->run.target), .bucket = slice_str(name),
                               .is_target = true, .traits = {LIST_VERSIONS, .kofn = true}};
    _cleanup_(lister_free) struct lister l = {&store};
    char why[WHY_BYTES];
    if (lister_next(&l, 1, why)) *ret_bucket = name;
    if (l.outcome) return FAIL(r, "cannot list %s: %s", name, why);
    if (l.count) break;
  }
  return CMD_OK;
}

static bool is_only_source(const struct restore *r, size_t index) {
  const char *bucket = text_of(json_array_get(r->sources, index), "bucket");
  return strcmp(bucket, text_of(json_array_get(r->sources, index + 1), "bucket")) != 0 &&
         (index == 0 ||
          strcmp(bucket, text_of(json_array_get(r->sources, index - 1), "bucket")) != 0);
}

/* Names the backups of buckets that the catalog lacks. */
static _waits_ int strays_report(struct restore *r) {
  json_auto_t *strays = json_object();
  const int status = import_buckets_list(&r->run, strays);
  const char *name = text_of(r->copy, "name");
  json_t *entry, *rule;
  size_t i;
  json_object_deln(strays, name, strcspn(name, "/"));
  json_object_foreach(catalog_entries(r->catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      json_object_del(strays, strchr(text_of(rule, "to"), '/') + 1);
    }
  }
  json_object_foreach(strays, name, entry) {
    if (json_object_get(catalog_entry(r->catalog, CATALOG_BUCKETS, name), "replication")) {
      REPORT(r, IMPORT_NOTE, name,
             "its copy has another name; the second site's bucket of this name is not used");
      continue;
    }
    REPORT(r, IMPORT_NOTE, name,
           "it is at the second site but not in the catalog, so it is not restored. If it was "
           "deleted or lost, use --bucket with an earlier --at; if it is newer than the catalog, "
           "use `kofn import`");
  }
  return status;
}

/* A repeated run deletes what clients have deleted at the second site since the last one. */
_waits_ int restore_fill(struct restore *r, enum copy_mode mode) {
  int status = CMD_OK;
  json_t *source;
  size_t i;
  r->sum = (struct copy_progress){0};
  json_array_foreach(r->sources, i, source) {
    if (status == CMD_OK && restore_fills(r, source) && !flag_of(source, "was_filled"))
      status = source_walk(
          r, source,
          (struct copy){.mode = mode,
                        .deletes = flag_of(source, "complete") || is_only_source(r, i)});
  }
  return status == CMD_OK && r->has_history && !r->run.o->buckets ? strays_report(r) : status;
}

static int bucket_post(struct restore *r, const char *route, const char *bucket) {
  json_auto_t *path = catalog_words("/admin/v1/%s?bucket=%s", route, bucket), *answer = nullptr;
  if (cmd_ask(r->run.o->address, "POST", json_string_value(path), nullptr, &answer) == 200)
    return CMD_OK;
  return FAIL(r, "cannot record the restore of %s: %s", bucket, text_of(answer, "error"));
}

int restore_copies_record(struct restore *r) {
  const json_t *source;
  int status = CMD_OK;
  size_t i;
  json_array_foreach(r->sources, i, source) {
    const char *bucket = text_of(source, "bucket");
    if (status != CMD_OK || !restore_fills(r, source) || !flag_of(source, "complete") ||
        !flag_of(source, "is_whole") || text_of(source, "prefix")[0])
      continue;
    json_auto_t *query = catalog_words("%s&to=%s", bucket, text_of(source, "target"));
    status = bucket_post(r, "site/restore/whole", json_string_value(query));
    if (status == CMD_OK && !r->rebuilds && json_object_get(entry_of(r, source), "replication") &&
        flag_of(source, "only_backup"))
      status = bucket_post(r, "replication/resync", bucket);
  }
  return status;
}

/* ---- repairing ---- */

static void version_print(const char *lead, const struct copy_version *v) {
  printf("%s%s of %s", lead, v->marker ? "a delete marker" : bytes_words((long long)v->size).text,
         moment_utc((int64_t)v->time_ms).text);
}

static void change_print(struct copy *copy, enum copy_change change,
                         const struct copy_version *source, const struct copy_version *target) {
  static const char *const verbs[] = {[COPY_PUT_BACK] = "put back",
                                      [COPY_CREATE] = "create",
                                      [COPY_OVERWRITE] = "overwrite",
                                      [COPY_DELETE] = "delete"};
  if (change == COPY_KEEP) return;
  _cleanup_free_ char *key = xmemdup(source->key.data, source->key.len);
  import_bar_clear(copy->repair->arg);
  printf("%-9s %.*s/", verbs[change], (int)copy->target_bucket.len, copy->target_bucket.data);
  print_text(key);
  if (target) version_print(": ", target);
  if (change != COPY_DELETE) version_print(target ? " -> " : ": ", source);
  putchar('\n');
}

static _waits_ bool is_copy_of(struct copy_store *s, const struct copy_version *v,
                               const struct copy_version *original) {
  _cleanup_(copy_object_clear) struct copy_object o = {s, v->key, v->id, v->size, v};
  char why[WHY_BYTES];
  if (v->marker || v->size != original->size) return false;
  if (slice_eq(v->etag, original->etag)) return true;
  return !copy_store_s3.describe(&o, DESCRIBE_HEAD, why) &&
         slice_starts_with(fact(&o, FACT_STAMP), slice_str(align_stamp(original).text));
}

/* A failback deletes or replaces an object only if the backup has it as an older version. */
static _waits_ const char *unreplicated_protect(struct copy *copy, const struct copy_version *own) {
  const struct import_run *run = copy->repair->arg;
  struct copy_store store = {&copy_store_s3, run->source, .bucket = copy->source_bucket,
                             .traits = *copy_source_traits(copy)};
  _cleanup_(lister_free) struct lister l = {&store, own->key, .one_key = true};
  char why[WHY_BYTES];
  for (const struct copy_version *v; (v = lister_next(&l, PLAN_WINDOW, why));)
    if (is_copy_of(&store, v, own)) return nullptr;
  if (l.outcome) return "it stays, because its versions in the backup cannot be listed";
  return "it stays, because the backup has no copy of it; --force discards it if nothing fails";
}

_waits_ int restore_repair(struct restore *r, enum copy_mode mode, struct copy_repair *repair) {
  int status = CMD_OK;
  json_t *source;
  size_t i;
  *repair =
      (struct copy_repair){r->repair_ms, mode == COPY_WRITE ? nullptr : change_print, &r->run};
  /* A --force that gets past a failure is no consent to discard objects. */
  if (!r->at_ms && (!r->run.o->force || r->has_failures)) repair->protects = unreplicated_protect;
  json_array_foreach(r->sources, i, source) {
    if (status != CMD_OK || restore_fills(r, source)) continue;
    if (r->run.o->deletes && !flag_of(source, "complete"))
      return REFUSE(r, "--delete needs a complete replica, and the rule for %s leaves changes out",
                    text_of(source, "target"));
    status = source_walk(
        r, source, (struct copy){.mode = mode, .deletes = r->run.o->deletes, .repair = repair});
  }
  return status;
}
