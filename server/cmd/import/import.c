/* import.c: puts the steps of `kofn import` in order.
 *
 *   read the source's users and settings -> plan them -+-> --plan:   count
 *                                                      +-> --verify: compare objects and access
 *                                                      +-> users, versioning, lock, encryption
 *                                                          -> objects -> the other settings
 *
 * What is left to do follows from the two stores, so a run that is killed needs no care. */
#include "server/cmd/import/import.h"

#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/random.h"
#include "config/config.h"
#include "server/catalog/plan.h"
#include "server/import/run.h"
#include "storage/loop/env_uv_fiber.h"

#define BUFFER_BYTES (64u << 20)

volatile sig_atomic_t import_stopped;

static void say(const struct import_run *r, const struct sentence *s) {
  if (!r->a->json) sentence_print("", s);
}

static bool lacks_keys(const struct import_run *r) {
  return json_array_size(json_object_get(r->s3, "encryption_keys")) == 0;
}

static void keys_check(struct import_run *r, const struct copy_progress *whole) {
  if (whole->encrypted && lacks_keys(r) && !r->refusal[0])
    snprintf(r->refusal, sizeof r->refusal,
             "the source has %llu encrypted version%s, and kofn has no encryption.keys; see `kofn "
             "config fields encryption`",
             (unsigned long long)whole->encrypted, whole->encrypted == 1 ? "" : "s");
}

/* `sum` may be NULL. */
static int refuse(struct import_run *r, const struct sentence *sum, json_t *totals) {
  import_report_found(r, totals);
  if (sum) say(r, sum);
  return import_report_error(r, CMD_REFUSED, "%s, because %s",
                             r->a->plan ? "an import would be refused" : "nothing is copied",
                             r->refusal);
}

/* Ends the text with what differs, and returns the exit status. */
static int verdict(struct import_run *r, struct sentence *s, const char *none, const char *some,
                   json_t *totals) {
  import_drives_report(r);
  import_report_found(r, totals);
  if (r->found.err < 0) return import_report_error(r, CMD_FAILED, "%s", err_words(r->found.err));
  if (r->watch) return CMD_OK;
  json_object_set_new(totals, "listed_only", json_boolean(r->skips_hidden));
  if (r->skips_hidden && !r->a->json)
    printf("not checked: MinIO lists no key a/b beside a key a, and %s.\n",
           !import_only_reads(r) ? "only --plan and --verify search for such keys"
           : r->a->listed_only   ? "--listed-only skips the search"
                                 : "the search needs admin:InspectData");
  if (r->report.findings)
    sentence_add(s, " %s: %llu; see above.", some, (unsigned long long)r->report.findings);
  else if (r->report.notes)
    sentence_add(s, " Notes on possible differences: %llu; see above.",
                 (unsigned long long)r->report.notes);
  else
    sentence_add(s, " %s%s.", none, r->skips_hidden ? " among the keys that MinIO lists" : "");
  say(r, s);
  return r->report.findings ? CMD_FAILED : CMD_OK;
}

static void sum_words(struct sentence *s, enum copy_mode mode, const struct copy_progress *sum,
                      json_t *totals) {
  sentence_add(s, "In all: ");
  import_report_words(s, mode, sum);
  sentence_add(s, ".");
  json_object_set_new(totals, "total", import_report_counts(sum));
}

/* ---- --plan ---- */

/* Returns what kofn holds already in the source's buckets. */
static long long bytes_held(const struct import_run *r) {
  _cleanup_(catalog_unrefp) json_t *use = cmd_ask_ok(r->a->address, "GET", "/admin/v1/quota");
  const json_t *bucket;
  long long bytes = 0;
  size_t i;
  json_array_foreach(json_object_get(use, "buckets"), i, bucket) {
    if (catalog_entry(r->found.catalog, CATALOG_BUCKETS, text_of(bucket, "name")))
      bytes += number_of(bucket, "bytes");
  }
  return bytes;
}

static _waits_ int run_plan(struct import_run *r, const json_t *changes, json_t *totals) {
  const json_t *summary = json_object_get(r->status, "summary"), *change;
  struct copy_progress whole;
  struct sentence s = {""};
  size_t i;
  json_array_foreach(changes, i, change) import_report_change(r, change, false);
  if (r->a->deletes && (import_target_open(r) != CMD_OK || import_deletions_confirm(r) != CMD_OK))
    return CMD_FAILED;
  if (import_walk(r, COPY_COUNT, false, nullptr, &whole) != CMD_OK) return CMD_FAILED;
  const long long held = bytes_held(r), room = number_of(summary, "free_bytes");
  const long long needed = MAX((long long)whole.bytes - held, 0);
  const bool is_upper_bound = json_is_null(json_object_get(summary, "usable_bytes")) &&
                              json_is_integer(json_object_get(summary, "used_bytes"));
  const bool known =
      json_is_integer(json_object_get(summary, "free_bytes")) && (needed > room || !is_upper_bound);
  sum_words(&s, COPY_COUNT, &whole, totals);
  if (known)
    sentence_add(&s, " It %s: about %s more are needed, and there is room for %s.",
                 needed <= room ? "fits" : "does not fit", bytes_words(needed).text,
                 bytes_words(room).text);
  else
    sentence_add(&s, " kofn cannot tell now how much room it has.");
  json_object_set_new(totals, "fits", known ? json_boolean(needed <= room) : json_null());
  json_object_set(totals, "free_bytes",
                  known ? json_object_get(summary, "free_bytes") : json_null());
  json_object_set_new(totals, "needed_bytes", json_integer(needed));
  keys_check(r, &whole);
  if (r->refusal[0]) return refuse(r, &s, totals);
  const int status =
      verdict(r, &s, "Everything can be imported", "Things that will stay behind", totals);
  return known && needed <= room ? status : CMD_FAILED;
}

/* ---- --verify ---- */

static void change_name(struct import_run *r, const json_t *change) {
  const bool lacks = catalog_change_is(change, "create");
  struct sentence s = {""};
  const json_t *field;
  size_t i;
  sentence_add(&s, lacks                                 ? "kofn lacks it"
                   : catalog_change_is(change, "delete") ? "an import would remove it"
                                                         : "an import would change");
  json_array_foreach(lacks ? nullptr : json_object_get(change, "fields"), i, field) {
    sentence_add(&s, "%s %s", i ? "," : "", text_of(field, "field"));
  }
  import_report_finding(r, lacks ? "missing" : "differs",
                        json_pack("{s:s, s:s, s:s}", "kind", text_of(change, "kind"), "name",
                                  text_of(change, "name"), "why", s.text));
}

static _waits_ int run_verify(struct import_run *r, const json_t *changes, json_t *totals) {
  const enum copy_mode mode = r->a->verify_bytes ? COPY_COMPARE_BYTES : COPY_COMPARE;
  const bool has_bar = !r->watch && isatty(STDERR_FILENO);
  struct copy_progress whole, sum;
  struct sentence s = {""};
  const json_t *change;
  size_t i;
  json_array_foreach(changes, i, change) change_name(r, change);
  int status = import_target_open(r);
  if (status == CMD_OK && has_bar) status = import_walk(r, COPY_COUNT, true, nullptr, &whole);
  if (status == CMD_OK) status = import_walk(r, mode, false, has_bar ? &whole : nullptr, &sum);
  if (status == CMD_OK && !r->a->objects_only && !r->volume)
    status = import_access_compare(r, totals);
  if (status != CMD_OK) return status;
  if (r->a->objects_only && !r->a->json && !r->watch)
    puts("access: not compared, nor are users and settings, because of --objects-only.");
  else if (r->volume && !r->a->json && !r->watch)
    puts("access: not compared, because that needs a running MinIO.");
  if (r->volume && sum.findings && !r->a->json && !r->watch)
    puts("If release 0.4.0 has imported these drives, --repair corrects what it has misread.");
  sum_words(&s, mode, &sum, totals);
  return verdict(r, &s, "Nothing differs", "Differences", totals);
}

/* ---- the plan for a watch ---- */

static _waits_ int run_watched_plan(struct import_run *r, const json_t *changes, json_t *totals) {
  struct copy_progress sum;
  const char *name;
  json_t *entry;
  size_t i;
  int status = CMD_OK;
  json_array_foreach(r->a->verify ? changes : nullptr, i, entry) change_name(r, entry);
  if (r->watch->scope == IMPORT_PLAN_ALL) {
    status = import_target_open(r);
    if (status == CMD_OK) status = import_walk(r, COPY_WRITE, false, nullptr, &sum);
  }
  if (status != CMD_OK) return status;
  json_object_foreach(catalog_entries(r->found.catalog, CATALOG_BUCKETS), name, entry) {
    if (r->watch->bucket_ended) r->watch->bucket_ended(r->watch, name);
  }
  return verdict(r, nullptr, nullptr, nullptr, totals);
}

/* ---- the import ---- */

static _waits_ int run_import(struct import_run *r, const json_t *changes, json_t *totals) {
  const bool may_refuse = lacks_keys(r) && !import_minio_lacks_kms(r);
  const bool counts = may_refuse || (!r->watch && isatty(STDERR_FILENO));
  struct copy_progress whole = {0}, sum;
  struct sentence s = {""};
  int status = counts ? import_walk(r, COPY_COUNT, true, nullptr, &whole) : CMD_OK;
  if (status == CMD_OK) keys_check(r, &whole);
  if (r->refusal[0]) return refuse(r, nullptr, totals);
  if (status == CMD_OK && may_refuse && r->report.findings)
    status = import_report_error(r, CMD_FAILED,
                                 "nothing is copied, because the unreadable data may be encrypted");
  if (status == CMD_OK) status = import_target_open(r);
  if (status == CMD_OK && r->a->deletes && !r->a->yes && !r->watch)
    status = import_deletions_confirm(r);
  if (status == CMD_OK) status = import_base_check(r, changes);
  if (status == CMD_OK) status = import_settings_apply(r, IMPORT_BEFORE_COPY);
  if (status == CMD_OK) status = import_walk(r, COPY_WRITE, false, counts ? &whole : nullptr, &sum);
  if (status == CMD_OK) status = import_settings_apply(r, IMPORT_AFTER_COPY);
  if (status != CMD_OK) return status;
  sum_words(&s, COPY_WRITE, &sum, totals);
  return verdict(r, &s, "Nothing is left behind", "Things left behind", totals);
}

/* ---- the command ---- */

static int options_check(struct import_run *r) {
  const struct cmd_args *a = r->a;
  const bool verifies = a->verify || a->verify_bytes;
  char size[64];
  if (verifies && (a->plan || a->deletes || a->force))
    return cmd_misused("import", "--verify only compares, and cannot be used with %s",
                       a->plan      ? a->plan
                       : a->deletes ? a->deletes
                                    : a->force);
  if (a->repair && (verifies || a->plan || a->deletes || a->force))
    return cmd_misused("import",
                       "--repair cannot be used with --plan, --verify, --delete or --force");
  /* The word would pass for a missing drive. */
  for (unsigned i = 0; a->verify && i < a->word_count; i++)
    if (strcmp(a->words[i], "bytes") == 0)
      return cmd_misused("import", "write --verify=bytes, or ./bytes for a drive of that name");
  if (!a->bandwidth) return CMD_OK;
  snprintf(size, sizeof size, "%s", a->bandwidth);
  if (strlen(size) > 2 && strcmp(size + strlen(size) - 2, "/s") == 0) size[strlen(size) - 2] = 0;
  if (config_parse_size(size, &r->bytes_per_second) == 0 && r->bytes_per_second > 0) return CMD_OK;
  return cmd_misused(r->command, "--bandwidth takes bytes per second such as 100MiB, and not `%s`",
                     a->bandwidth);
}

static void on_signal(int number) {
  import_stopped = 1;
}

void import_signals_catch(void) {
  const struct sigaction stop = {.sa_handler = on_signal, .sa_flags = SA_RESTART | SA_RESETHAND};
  sigaction(SIGINT, &stop, nullptr);
  sigaction(SIGTERM, &stop, nullptr);
}

_waits_ int import_confirm(struct import_run *r) {
  signal(SIGINT, SIG_DFL);
  signal(SIGTERM, SIG_DFL);
  import_target_close(r); /* No key of root stays behind if the answer is Ctrl-C. */
  if (!r->a->yes && !cmd_confirmed(r->command)) return CMD_REFUSED;
  import_signals_catch();
  fiber_sleep(0); /* The loop's clock has stood still. */
  return import_target_open(r);
}

static _waits_ void run_steps(void *arg) {
  struct import_run *r = arg;
  _cleanup_(catalog_unrefp) json_t *changes = nullptr;
  json_t *totals = json_object();
  r->began_ms = env_now_ms(fiber_env());
  int status = import_target_ask(r);
  if (status == CMD_OK) status = import_settings_read(r);
  if (status == CMD_OK) status = import_source_read(r);
  if (status == CMD_OK) status = import_settings_plan(r, &changes);
  if (status == CMD_OK && r->refusal[0] && !r->a->plan) status = refuse(r, nullptr, totals);
  /* From here on there are uploads to abort and a key to remove. A second signal ends it all. */
  import_signals_catch();
  if (status == CMD_OK)
    status = r->watch && r->watch->scope          ? run_watched_plan(r, changes, totals)
             : r->a->plan                         ? run_plan(r, changes, totals)
             : r->a->verify || r->a->verify_bytes ? run_verify(r, changes, totals)
                                                  : run_import(r, changes, totals);
  import_target_close(r);
  remote_close(TAKE(r->source));
  r->exit_status = import_report_end(r, status, totals);
}

static int run_on_loop(struct import_run *r, void (*steps)(void *r)) {
  struct cpu_lanes *lanes = nullptr;
  uv_loop_t loop;
  struct env_uv *env;
  signal(SIGPIPE, SIG_IGN);
  int err = uv_loop_init(&loop);
  if (err < 0) return import_report_error(r, CMD_FAILED, "%s", err_words(err));
  err = cpu_lanes_start(MIN(uv_available_parallelism(), 8), &lanes);
  if (err == 0) err = env_uv_open(&loop, lanes, BUFFER_BYTES, &env);
  if (err == 0) {
    env_uv_run_fiber(env, steps, r);
    uv_run(&loop, UV_RUN_NOWAIT);
    env_uv_close(env);
    uv_run(&loop, UV_RUN_NOWAIT);
  } else {
    r->exit_status = import_report_error(r, CMD_FAILED, "%s", err_words(err));
  }
  if (lanes) cpu_lanes_stop(lanes);
  uv_loop_close(&loop);
  return r->exit_status;
}

int import_run_steps(struct import_run *r, void (*steps)(void *r)) {
  if (!random_is_available()) return CMD_REFUSED;
  r->ended = json_object();
  r->late = json_object();
  r->report.buckets = json_object();
  r->report.changes = json_array();
  int status = options_check(r);
  if (status == CMD_OK) status = r->a->from_drives ? import_drives_open(r) : import_profile_read(r);
  if (status == CMD_OK && import_found_open(&r->found) < 0)
    status = import_report_error(r, CMD_FAILED, "out of memory");
  if (status == CMD_OK) status = run_on_loop(r, steps);
  json_t *all[] = {r->profile,  r->status,          r->s3,    r->cluster,        r->base,
                   r->recorded, r->ended,           r->usage, r->report.buckets, r->report.changes,
                   r->offered,  r->needs.variables, r->late};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  import_found_close(&r->found);
  import_drives_close(r);
  return status;
}

int import_watched(const struct cmd_args *a, struct import_watch *watch) {
  return import_run_steps(&(struct import_run){a, watch, "import"},
                          a->repair ? import_repair_steps : run_steps);
}

int cmd_import(const struct cmd_args *a) {
  return import_watched(a, nullptr);
}
