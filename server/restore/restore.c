/* restore.c: puts the steps of `kofn site restore` in order.
 *
 *   choose the catalog -> plan -> show and confirm repairs -> record -> users and bare buckets
 *   -> objects -> access keys, other settings and replication -> record
 *
 * The cluster keeps a record (restore_record.h), so that a killed run can be repeated
 * with the same catalog and time. The top level describes the rebuild of the site:
 *
 *   copy, at, at_ms, new_secrets   what was chosen
 *   point, latest                  the number of the recovery point or 0, and --latest
 *   began_ms                       when the first run began
 *   cluster, remote, point_ms      the restored cluster, its name for the store, the point's time
 *   unfinished, done, findings     the progress; `done` is the set that --bucket has finished
 *   done_findings                  what those runs could not restore
 *   filled                         see filled.c
 *   deleted                        {copy, at, at_ms, buckets}, while buckets of a living cluster
 *                                  are being created again */
#include "server/restore/restore.h"

#include "config/base/err.h"
#include "config/schema.h"
#include "config/util/clock.h"
#include "server/host/clock_watch.h"
#include "server/identity/principal.h"
#include "server/restore/run.h"
#include "server/s3/request/params.h"

#define RECORD "/admin/v1/site/restore"

static json_t *buckets_of(const json_t *catalog) {
  return catalog_entries(catalog, CATALOG_BUCKETS);
}

/* ---- the record ---- */

static int cluster_ask(struct restore *r) {
  const char *address = r->run.o->address;
  int status = import_target_ask(&r->run);
  if (status == CMD_OK) status = import_cluster_read(&r->run);
  if (status != CMD_OK) return status;
  if (cmd_ask(address, "GET", RECORD, nullptr, &r->record) != 200)
    return FAIL(r, "cannot read the record of restores: %s", text_of(r->record, "error"));
  json_auto_t *replication = cmd_ask_ok(address, "GET", "/admin/v1/replication");
  r->remotes = json_incref(json_object_get(replication, "remotes"));
  r->began_ms = (uint64_t)number_of(replication, "asked_ms");
  /* That may be the date of a waiting change from a fast clock. */
  r->repair_ms = MIN(r->began_ms, (uint64_t)number_of(replication, "answered_ms"));
  return replication ? CMD_OK : CMD_FAILED;
}

static int record_write(struct restore *r) {
  _cleanup_free_ char *body = alloc_checked(json_dumps(r->record, JSON_COMPACT));
  json_auto_t *answer = nullptr;
  if (cmd_ask(r->run.o->address, "POST", RECORD, body, &answer) == 200) return CMD_OK;
  return FAIL(r, "cannot record the restore in the cluster: %s", text_of(answer, "error"));
}

static void names_add(json_t *object, const char *member, json_t *entries) {
  const char *name;
  json_t *entry;
  if (!json_object_get(object, member)) json_object_set_new(object, member, json_object());
  json_object_foreach(entries, name, entry) {
    json_object_set(json_object_get(object, member), name, json_true());
  }
}

static int record_begin(struct restore *r) {
  json_auto_t *choice =
      json_pack("{s:s, s:s, s:I, s:I, s:b}", "copy", text_of(r->copy, "name"), "at",
                r->o->at ? r->o->at : "", "at_ms", (json_int_t)r->at_ms, "point",
                (json_int_t)number_of(r->point, "number"), "latest", r->o->latest);
  if (!r->rebuilds || !flag_of(r->record, "unfinished"))
    json_object_set_new(choice, "began_ms", json_integer((json_int_t)r->began_ms));
  if (r->rebuilds) {
    json_object_update(r->record, choice);
    json_object_set_new(r->record, "cluster", json_string(text_of(r->copy, "cluster")));
    json_object_set_new(r->record, "remote", json_string(text_of(r->copy, "remote")));
    json_object_set_new(r->record, "point_ms", json_integer(number_of(r->point, "time_ms")));
    if (text_of(r->copy, "imports")[0]) json_object_set(r->record, "imports", json_true());
    json_object_set(r->record, "unfinished", json_true());
    if (r->o->new_secrets) json_object_set(r->record, "new_secrets", json_true());
  } else {
    names_add(choice, "buckets", buckets_of(r->wanted));
    json_object_set(r->record, "deleted", choice);
  }
  return record_write(r);
}

static size_t buckets_left(const struct restore *r) {
  return json_object_size(buckets_of(r->catalog)) - json_object_size(buckets_of(r->wanted)) -
         json_object_size(json_object_get(r->record, "done"));
}

static _waits_ int record_end(struct restore *r) {
  const size_t left = r->rebuilds ? buckets_left(r) : 0;
  const long long earlier = number_of(r->record, "done_findings");
  if (!r->rebuilds) {
    json_object_del(r->record, "deleted");
  } else if (left && !(r->run.o->force && r->run.o->yes)) {
    json_object_set_new(r->record, "done_findings",
                        json_integer(earlier + (json_int_t)r->run.result.findings));
    names_add(r->record, "done", buckets_of(r->wanted));
    printf("Buckets still to restore: %zu. A run without --bucket does that.\n", left);
  } else {
    if (left) REPORT(r, IMPORT_MISSING, "*", "buckets that are given up: %zu", left);
    if (earlier)
      REPORT(r, IMPORT_MISSING, "*", "things that earlier runs could not restore: %lld", earlier);
    json_object_del(r->record, "done_findings");
    json_object_del(r->record, "unfinished");
    json_object_del(r->record, "done");
    json_object_set_new(r->record, "findings", json_integer((json_int_t)r->run.result.findings));
  }
  if (!flag_of(r->record, "unfinished")) json_object_del(r->record, "filled");
  return record_write(r);
}

/* The same words count as the same time, because "2h ago" moves on. */
static bool choice_is_repeated(const struct restore *r, const json_t *choice) {
  return slice_starts_with(slice_str(text_of(choice, "copy")), slice_str(r->o->catalog)) &&
         flag_of(choice, "latest") == r->o->latest &&
         (r->at_ms == (uint64_t)number_of(choice, "at_ms") ||
          (r->o->at && strcmp(r->o->at, text_of(choice, "at")) == 0));
}

/* ---- what to restore ---- */

static int names_read(struct restore *r, json_t *names) {
  for (const char **typed = r->run.o->buckets; typed && *typed; typed++) {
    const struct slice name = import_bucket_name(*typed);
    if (!s3_bucket_name_valid(name))
      return REFUSE(r, "`%s` is not a valid bucket name; a folder goes after --prefix", *typed);
    json_object_setn(names, (const char *)name.data, name.len, json_true());
  }
  return CMD_OK;
}

static _waits_ int catalog_find(struct restore *r, const json_t *choice) {
  const char *key_file = r->o->key_file;
  if (key_file) {
    const int len = value_read_secret(key_file, r->key_bytes);
    if (len < 0) return REFUSE(r, "cannot read the key in %s: %s", key_file, err_words(len));
    r->key = slice_of(r->key_bytes, (size_t)len);
  } else if (!r->key.len) {
    return REFUSE(r, "the catalog is encrypted; --key-file names the file with its catalog_key");
  }
  const int status = restore_catalog_find(r, choice ? text_of(choice, "copy") : r->o->catalog);
  return status == CMD_OK ? restore_point_find(r, choice) : status;
}

static bool set_has_all(const json_t *set, json_t *names) {
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) if (!json_object_get(set, name)) return false;
  return true;
}

/* Returns the choice of a run that this one continues, or NULL. A half-restored bucket that has
 * been deleted since no longer counts. */
static json_t *choice_find(struct restore *r, json_t *names) {
  json_t *deleted = json_object_get(r->record, "deleted"), *unused;
  json_t *pending = json_object_get(deleted, "buckets");
  const bool creates = !set_has_all(buckets_of(r->run.cluster), names);
  const char *name;
  r->rebuilds = flag_of(r->record, "unfinished") &&
                !(r->run.o->buckets && set_has_all(json_object_get(r->record, "done"), names));
  if (r->rebuilds) return r->record;
  json_object_foreach(pending, name, unused) {
    if (json_object_get(buckets_of(r->run.cluster), name) &&
        (creates || json_object_get(names, name)))
      return deleted;
  }
  return nullptr;
}

static _waits_ int choice_continue(struct restore *r, const json_t *choice, json_t *names) {
  json_t *pending = json_object_get(choice, "buckets"), *unused;
  const long long at_ms = number_of(choice, "at_ms");
  const bool needs_secrets = flag_of(choice, "new_secrets") && !json_object_get(choice, "done");
  struct sentence s = {""};
  const char *name;
  if (choice_is_repeated(r, choice) && set_has_all(names, pending) &&
      (r->o->new_secrets || !needs_secrets)) {
    r->at_ms = (uint64_t)at_ms;
    return catalog_find(r, choice);
  }
  sentence_add(&s, at_ms ? "--at %s" : "no --at", moment_utc(at_ms).text);
  if (flag_of(choice, "latest") || r->o->latest)
    sentence_add(&s, flag_of(choice, "latest") ? " --latest" : ", no --latest");
  json_object_foreach(pending, name, unused) sentence_add(&s, " --bucket %s", name);
  return REFUSE(r, "a restore from %s is unfinished; continue it with %s%s, or begin again %s",
                text_of(choice, "copy"), s.text, needs_secrets ? " and --new-secrets" : "",
                pending ? "after deleting what it has created" : "with empty drives");
}

static bool cluster_is_new(const struct restore *r) {
  const json_t *users = catalog_entries(r->run.cluster, CATALOG_USERS);
  return !json_object_size(buckets_of(r->run.cluster)) && !json_object_get(r->record, "copy") &&
         json_object_size(users) == (json_object_get(users, S3_ROOT_NAME) != nullptr) &&
         !restore_is_own(r, r->copy);
}

static _waits_ int catalog_choose(struct restore *r, json_t *names) {
  const json_t *choice = choice_find(r, names);
  if (choice) return choice_continue(r, choice, names);
  if (r->run.o->buckets && !r->o->key_file && !r->o->catalog &&
      set_has_all(buckets_of(r->run.cluster), names)) {
    r->lacks_key = !r->key.len;
    return r->at_ms && r->key.len ? restore_point_find(r, nullptr) : CMD_OK;
  }
  const char *filled = nullptr;
  if (!r->run.o->buckets && restore_filled_find(r, &filled) != CMD_OK) return CMD_FAILED;
  if (filled)
    return REFUSE(r,
                  "this cluster is in use: its bucket %s has objects. A whole site is restored "
                  "only into an empty cluster, and --bucket repairs a bucket of this one",
                  filled);
  const int status = catalog_find(r, nullptr);
  r->rebuilds = !r->run.o->buckets || cluster_is_new(r);
  return status;
}

static int bucket_choose(struct restore *r, const char *name) {
  const json_t *was = catalog_entry(r->catalog, CATALOG_BUCKETS, name);
  const json_t *is = catalog_entry(r->run.cluster, CATALOG_BUCKETS, name);
  const json_t *pending = json_object_get(json_object_get(r->record, "deleted"), "buckets");
  if (r->rebuilds && json_object_get(json_object_get(r->record, "done"), name)) {
    printf("bucket %s: restored by an earlier run, and left as it is\n", name);
    return CMD_OK;
  }
  if (is && !r->rebuilds && !json_object_get(pending, name))
    return restore_sources_add(r, name, json_object_get(was, "replication") ? was : is);
  /* A bucket is emptied before it is deleted, and its copy has followed that. */
  if (!was || (!r->at_ms && restore_is_own(r, r->copy)))
    return REFUSE(r, "there is no bucket `%s`; if it was deleted, give --at a time when it existed",
                  name);
  if (r->o->prefix)
    return REFUSE(r, "--prefix repairs a bucket that exists, and `%s` is gone", name);
  restore_bucket_want(r, name);
  return restore_sources_add(r, name, was);
}

static int work_choose(struct restore *r, const json_t *names) {
  _cleanup_free_ const char **sorted =
      alloc_checked(catalog_sorted_keys(r->run.o->buckets ? names : buckets_of(r->catalog)));
  int status = CMD_OK;
  if (r->at_ms)
    printf("Restoring to %s, which is %s.\n", moment_local((int64_t)r->at_ms).text,
           moment_utc((int64_t)r->at_ms).text);
  if (r->copy) {
    printf("The catalog is ");
    print_text(text_of(r->copy, "name"));
    printf(", copied %s.\n", moment_age(number_of(r->copy, "ms"), (int64_t)realtime_ms()).text);
  }
  if (r->rebuilds && !json_object_get(r->record, "done"))
    restore_accounts_want(r);
  else if (r->o->new_secrets && !(r->rebuilds && flag_of(r->record, "new_secrets")))
    return REFUSE(r, "this run restores no access keys, so --new-secrets would replace nothing");
  if (r->rebuilds && flag_of(r->copy, "incomplete"))
    REPORT(r, IMPORT_MISSING, "*",
           "the catalog lacks records that the lost cluster could not read");
  for (size_t i = 0; status == CMD_OK && sorted[i]; i++) status = bucket_choose(r, sorted[i]);
  if (!r->rebuilds) restore_names_want(r);
  if (!r->rebuilds && r->copy && !restore_is_own(r, r->copy)) restore_rules_drop(r);
  return status;
}

/* ---- the run ---- */

static uint64_t repair_print(struct restore *r, const struct copy_repair *repair,
                             const char *lead) {
  const uint64_t *n = repair->counts;
  json_object_set_new(
      r->facts, "repair",
      json_pack("{s:I, s:I, s:I, s:I}", "overwritten", (json_int_t)n[COPY_OVERWRITE], "created",
                (json_int_t)n[COPY_CREATE], "deleted", (json_int_t)n[COPY_DELETE], "put_back",
                (json_int_t)n[COPY_PUT_BACK]));
  printf(
      "%s%llu overwritten, %llu created, %llu deleted, and %llu put back with their version id.\n",
      lead, (unsigned long long)n[COPY_OVERWRITE], (unsigned long long)n[COPY_CREATE],
      (unsigned long long)n[COPY_DELETE], (unsigned long long)n[COPY_PUT_BACK]);
  return n[COPY_OVERWRITE] + n[COPY_CREATE] + n[COPY_DELETE] + n[COPY_PUT_BACK];
}

/* An object that has lost its chunks is still listed, so the comparison takes it for intact. */
static void unreadable_report(struct restore *r) {
  const json_t *pool;
  long long count = 0;
  size_t i;
  json_array_foreach(json_object_get(r->run.status, "pools"), i, pool) {
    count += number_of(pool, "unreadable");
  }
  if (count)
    REPORT(r, IMPORT_MISSING, "*",
           "this cluster has unreadable objects, which a repair brings back only after "
           "`kofn lost forget`");
}

static _waits_ void repair_begin(struct restore *r) {
  const struct clock_spread spread = {(uint64_t)number_of(r->run.status, "clocks_apart_ms"),
                                      (uint64_t)number_of(r->run.status, "clocks_behind_ms")};
  const uint64_t wait_ms = clock_spread_wait_ms(spread);
  r->repair_ms = r->repair_ms + wait_ms - spread.behind_ms;
  if (!wait_ms) return;
  fiber_sleep(0); /* The loop's clock has stood still. */
  fiber_sleep(wait_ms);
}

static _waits_ int buckets_repair(struct restore *r) {
  struct copy_repair repair;
  repair_begin(r);
  int status = restore_repair(r, COPY_COMPARE, &repair);
  if (status != CMD_OK) return status;
  if (r->has_failures && !r->run.o->force)
    return FAIL(
        r, "nothing is changed, because the comparison is incomplete; --force continues anyway");
  unreadable_report(r);
  const uint64_t changes = repair_print(r, &repair, "The plan: ");
  if (repair.counts[COPY_KEEP])
    printf("Keys that are kept although they are not in the backup: %llu. --delete deletes them.\n",
           (unsigned long long)repair.counts[COPY_KEEP]);
  if (!changes && !r->at_ms)
    puts(
        "The backup receives every change, including mistakes. --at chooses a time before the "
        "damage.");
  if (!changes || r->run.o->plan) return CMD_OK;
  if (r->run.o->unattended && !r->run.o->yes)
    return REFUSE(r, "nothing was changed, because --json asks no question; give --yes");
  status = import_confirm(&r->run);
  if (status == CMD_OK) status = restore_repair(r, COPY_WRITE, &repair);
  if (status == CMD_OK) repair_print(r, &repair, "Done: ");
  return status;
}

static void sum_print(struct restore *r, enum copy_mode mode) {
  struct sentence s = {"In all: "};
  r->run.result.total = r->sum;
  r->run.result.has_total = true;
  for (enum catalog_section section = CATALOG_USERS; section < CATALOG_SECTIONS; section++) {
    sentence_add_count(&s, (long long)json_object_size(catalog_entries(r->wanted, section)),
                       section == CATALOG_KEYS ? "access key" : catalog_entry_nouns[section]);
    sentence_add(&s, ", ");
  }
  import_report_words(&s, mode, &r->sum);
  sentence_add(&s, ".");
  sentence_print("", &s);
}

static bool has_keys(const struct restore *r) {
  return json_array_size(json_object_get(r->run.s3, "encryption_keys"));
}

static _waits_ int fill_plan(struct restore *r) {
  const json_t *summary = json_object_get(r->run.status, "summary");
  const json_t *room = json_object_get(summary, "free_bytes");
  const int status = restore_fill(r, COPY_COUNT);
  if (status != CMD_OK) return status;
  sum_print(r, COPY_COUNT);
  if (r->sum.encrypted && !has_keys(r))
    return REFUSE(r, "some objects are encrypted, and this cluster has no encryption.keys");
  if (!json_is_integer(room)) return CMD_OK;
  printf("There is room for %s%s.\n",
         json_is_null(json_object_get(summary, "usable_bytes")) ? "at most " : "",
         bytes_words(json_integer_value(room)).text);
  if (r->sum.bytes <= (uint64_t)json_integer_value(room) || flag_of(r->record, "unfinished"))
    return CMD_OK;
  return FAIL(r, "the backup is larger than the free space");
}

/* The backup tells only that something was imported, so `kofn import` must assume all was. */
static int imports_record(struct restore *r) {
  const char *name;
  json_t *unused;
  if (!text_of(r->copy, "imports")[0]) return CMD_OK;
  json_object_foreach(buckets_of(r->wanted), name, unused) {
    if (import_stopped) return FAIL(r, "interrupted");
    if (import_runs_add(&r->run, name, r->began_ms, true) != CMD_OK) return CMD_FAILED;
  }
  return CMD_OK;
}

static _waits_ int fill_steps(struct restore *r) {
  int status = restore_settings_send(r, RESTORE_BEFORE_OBJECTS);
  if (status == CMD_OK) status = imports_record(r);
  if (r->run.o->force) r->has_failures = false;
  if (status == CMD_OK) status = restore_fill(r, COPY_WRITE);
  if (status == CMD_OK && (!r->has_failures || r->run.o->force)) status = restore_copies_record(r);
  if (status != CMD_OK) return status;
  if (r->has_failures && !r->run.o->force)
    return FAIL(r, "the settings wait for a run without failures, or for --force");
  import_target_close(&r->run); /* The next copy of the catalog must not have its access key. */
  restore_filled_note(r);
  status = record_write(r);
  if (status == CMD_OK) status = restore_settings_send(r, RESTORE_AFTER_OBJECTS);
  return status == CMD_OK ? record_end(r) : status;
}

static _waits_ int fill_run(struct restore *r) {
  const bool replaces = r->o->new_secrets && !json_object_get(r->record, "done");
  int status = replaces ? restore_secrets_replace(r) : CMD_OK;
  if (status == CMD_OK) restore_filled_resume(r);
  if (status == CMD_OK) status = record_begin(r);
  if (status != CMD_OK) return status;
  if (fill_steps(r) != CMD_OK) {
    fflush(stdout);
    fputs("The restore is unfinished. The same command continues it.\n", stderr);
    return CMD_FAILED;
  }
  sum_print(r, COPY_WRITE);
  if (replaces)
    printf(
        "Every restored access key and password has a new secret, which is in %s.\n"
        "You must replace the secrets in the configuration, such as root.key, yourself.\n",
        r->o->new_secrets);
  restore_result_print(r);
  return CMD_OK;
}

static void facts_note(struct restore *r) {
  json_object_update_new(
      r->facts, json_pack("{s:s?, s:o?}", "catalog", text_if_set(r->copy, "name"), "point_ms",
                          json_incref(json_object_get(r->point, "time_ms"))));
}

static void resume_print(struct restore *r) {
  json_auto_t *now = cmd_ask_ok(r->run.o->address, "GET", "/admin/v1/replication");
  json_t *paused = alloc_checked(json_array()), *remote;
  size_t i;
  json_object_set_new(r->facts, "paused", paused);
  json_array_foreach(json_object_get(now, "remotes"), i, remote) {
    if (!flag_of(remote, "paused")) continue;
    json_array_append(paused, json_object_get(remote, "name"));
    printf("Nothing is sent to %s. Unless this is a drill, run `kofn site resume %s`.\n",
           text_of(remote, "name"), text_of(remote, "name"));
  }
}

static _waits_ int restore_run(struct restore *r) {
  json_auto_t *names = json_object();
  int status = names_read(r, names);
  if (status == CMD_OK) status = cluster_ask(r);
  if (status == CMD_OK && !r->run.o->buckets && json_object_get(r->record, "findings"))
    return REFUSE(r,
                  "a restore has already finished here, so nothing is tested or changed. A whole "
                  "restore needs empty drives, and --bucket repairs a bucket");
  if (status == CMD_OK) status = import_source_connect(&r->run);
  import_signals_catch();
  if (status == CMD_OK) status = import_target_open(&r->run);
  if (status == CMD_OK) status = catalog_choose(r, names);
  if (status == CMD_OK) facts_note(r);
  if (status == CMD_OK) status = work_choose(r, names);
  if (status == CMD_OK) status = restore_revived_check(r);
  if (status == CMD_OK) status = restore_expiry_check(r);
  const bool fills = r->rebuilds || json_object_size(buckets_of(r->wanted));
  if (status == CMD_OK && fills && text_of(r->copy, "encrypts")[0] && !has_keys(r) &&
      !r->run.o->force)
    status = REFUSE(r,
                    "the saved cluster encrypted its objects, and this has no encryption.keys; "
                    "add a key, or give --force to store them unencrypted");
  if (status == CMD_OK && import_stopped) status = FAIL(r, "interrupted");
  if (status == CMD_OK && (fills || r->at_ms)) restore_point_print(r);
  if (status == CMD_OK && fills) status = restore_settings_send(r, RESTORE_PLAN);
  if (status == CMD_OK && !r->rebuilds && json_array_size(r->sources) &&
      !set_has_all(buckets_of(r->wanted), names))
    status = buckets_repair(r);
  if (status == CMD_OK && fills) status = r->run.o->plan ? fill_plan(r) : fill_run(r);
  if (status != CMD_OK) return status;
  if (r->run.result.findings)
    printf("Things that %s restored: %llu; see above.\n", r->run.o->plan ? "cannot be" : "are not",
           (unsigned long long)r->run.result.findings);
  if (!r->run.o->plan) resume_print(r);
  return r->run.result.findings ? CMD_FAILED : CMD_OK;
}

static _waits_ void restore_main(void *arg) {
  struct restore *r = container_of(arg, struct restore, run);
  r->run.exit_status = restore_run(r);
  import_target_close(&r->run);
  remote_close(TAKE(r->run.source));
}

int restore_perform(const struct restore_options *options, struct import_hooks *hooks,
                    struct restore_result *result) {
  struct restore r = {{&options->import, hooks, "site"},
                      options,
                      options->at_ms,
                      .facts = json_object(),
                      .wanted = catalog_new(),
                      .sources = json_array()};
  if (options->config)
    r.run.configured = restore_remote_configured(options->config, options->import.from);
  if (r.run.configured) r.key = slice_str(r.run.configured->catalog_key);
  const int status = import_run_steps(&r.run, restore_main);
  *result = (struct restore_result){r.run.result, r.facts};
  explicit_bzero(r.key_bytes, sizeof r.key_bytes);
  explicit_bzero(&r.point_key, sizeof r.point_key);
  json_t *all[] = {r.remotes, r.record, r.copy, r.point, r.wanted, r.sources};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  return status;
}
