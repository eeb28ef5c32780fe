/* import.c: puts the steps of an import in order.
 *
 *   read the source's users and settings -> plan them -+-> --plan:   count
 *                                                      +-> --verify: compare objects and access
 *                                                      +-> users, versioning, lock, encryption
 *                                                          -> objects -> the other settings
 *
 * --finish is two such runs: an import with --delete, and then a comparison that ends with the
 * mark.
 *
 * What is left to do follows from the two stores, so a run that is killed needs no care. */
#include "server/import/import.h"

#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/random.h"
#include "server/catalog/plan.h"
#include "server/import/run.h"
#include "storage/loop/env_uv_fiber.h"

#define BUFFER_BYTES (64u << 20)

volatile sig_atomic_t import_stopped;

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
static int refuse(struct import_run *r, const struct sentence *sum) {
  import_report_found(r);
  if (sum) import_report_summary(r, "", "%s", sum->text);
  return import_report_error(r, CMD_REFUSED, "%s, because %s",
                             r->o->plan ? "an import would be refused" : "nothing is copied",
                             r->refusal);
}

/* Ends the report with what differs, and returns the exit status. */
static int verdict(struct import_run *r, struct sentence *s, const char *none, const char *some) {
  struct import_result *result = &r->result;
  import_drives_report(r);
  import_report_found(r);
  if (r->found.err < 0) return import_report_error(r, CMD_FAILED, "%s", err_words(r->found.err));
  if (r->o->in_place) return import_exit_status(r->o, result);
  result->has_verdict = true;
  if (result->skips_hidden)
    import_report_summary(r, nullptr, "not checked: MinIO lists no key a/b beside a key a, and %s.",
                          !import_only_reads(r) ? "only --plan and --verify search for such keys"
                          : r->o->listed_only   ? "--listed-only skips the search"
                                                : "the search needs admin:InspectData");
  if (result->findings)
    sentence_add(s, " %s: %llu; see above.", some, (unsigned long long)result->findings);
  else if (result->notes)
    sentence_add(s, " Notes on possible differences: %llu; see above.",
                 (unsigned long long)result->notes);
  else
    sentence_add(s, " %s%s.", none, result->skips_hidden ? " among the keys that MinIO lists" : "");
  import_report_summary(r, "", "%s", s->text);
  return import_exit_status(r->o, result);
}

static void total_keep(struct import_run *r, enum copy_mode mode, const struct copy_progress *sum,
                       struct sentence *s) {
  r->result.total = *sum;
  r->result.has_total = true;
  sentence_add(s, "In all: ");
  import_report_words(s, mode, sum);
  sentence_add(s, ".");
}

/* ---- --plan ---- */

static _waits_ int run_plan(struct import_run *r, const json_t *changes) {
  struct import_space *space = &r->result.space;
  const json_t *change;
  struct copy_progress whole;
  struct sentence s = {""};
  size_t i;
  json_array_foreach(changes, i, change) import_report_change(r, change, false);
  if (r->o->deletes && (import_target_open(r) != CMD_OK || import_deletions_confirm(r) != CMD_OK))
    return CMD_FAILED;
  if (import_walk(r, COPY_COUNT, false, nullptr, &whole) != CMD_OK) return CMD_FAILED;
  const bool one_by_one = r->beside_minio && r->of_minio && r->source;
  *space = import_space_plan(r, one_by_one);
  total_keep(r, COPY_COUNT, &whole, &s);
  if (one_by_one && space->verdict == IMPORT_DOES_NOT_FIT)
    sentence_add(&s,
                 " No order fits: there is room for %s, and kofn needs %s%s more. MinIO frees "
                 "deleted objects only after about five minutes.",
                 bytes_words(space->free_bytes).text,
                 space->free_bytes ? "" : "its drive.reserve_bytes and ",
                 bytes_words(space->needed_bytes - space->free_bytes).text);
  else if (one_by_one && space->verdict == IMPORT_FITS)
    sentence_add(&s, " It fits in this order, which takes at most %s of kofn's free %s.",
                 bytes_words(space->needed_bytes).text, bytes_words(space->free_bytes).text);
  else if (space->verdict != IMPORT_SPACE_UNKNOWN)
    sentence_add(&s, " It %s: about %s more are needed, and there is room for %s.",
                 space->verdict == IMPORT_FITS ? "fits" : "does not fit",
                 bytes_words(space->needed_bytes).text, bytes_words(space->free_bytes).text);
  else
    sentence_add(&s, " kofn cannot tell now how much room it has.");
  keys_check(r, &whole);
  if (r->refusal[0]) return refuse(r, &s);
  return verdict(r, &s, "Everything can be imported", "Things that will stay behind");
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
  import_report_finding(
      r, (struct import_finding){lacks ? IMPORT_MISSING : IMPORT_DIFFERS, text_of(change, "kind"),
                                 text_of(change, "name"), s.text});
}

static void limits_name(struct import_run *r, const struct copy_progress *sum) {
  if (r->o->objects_only || r->volume)
    import_report_summary(r, nullptr, "access: not compared, %s.",
                          r->o->objects_only
                              ? "nor are users and settings, because of --objects-only"
                              : "because that needs a running MinIO");
  if (r->volume && sum->findings)
    import_report_summary(
        r, nullptr,
        "If release 0.4.0 has imported these drives, --repair corrects what it has misread.");
}

static _waits_ int run_verify(struct import_run *r, const json_t *changes) {
  const enum copy_mode mode = r->o->verify_bytes ? COPY_COMPARE_BYTES : COPY_COMPARE;
  const bool has_bar = !r->o->in_place && isatty(STDERR_FILENO);
  struct copy_progress whole, sum;
  struct sentence s = {""};
  const json_t *change;
  size_t i;
  json_array_foreach(changes, i, change) change_name(r, change);
  int status = import_target_open(r);
  if (status == CMD_OK && has_bar) status = import_walk(r, COPY_COUNT, true, nullptr, &whole);
  if (status == CMD_OK) status = import_walk(r, mode, false, has_bar ? &whole : nullptr, &sum);
  if (status == CMD_OK && !r->o->objects_only && !r->volume) status = import_access_compare(r);
  if (status != CMD_OK) return status;
  if (!r->o->in_place) limits_name(r, &sum);
  total_keep(r, mode, &sum, &s);
  status = verdict(r, &s, "Nothing differs", "Differences");
  return r->o->finish && r->result.has_verdict ? import_finish(r) : status;
}

/* ---- the plan of a migration in place ---- */

static _waits_ int run_plan_in_place(struct import_run *r, const json_t *changes) {
  struct copy_progress sum;
  const char *name;
  json_t *entry;
  size_t i;
  int status = CMD_OK;
  json_array_foreach(r->o->verify ? changes : nullptr, i, entry) change_name(r, entry);
  if (r->o->scope == IMPORT_PLAN_ALL) {
    status = import_target_open(r);
    if (status == CMD_OK) status = import_walk(r, COPY_WRITE, false, nullptr, &sum);
  }
  if (status != CMD_OK) return status;
  json_object_foreach(catalog_entries(r->found.catalog, CATALOG_BUCKETS), name, entry) {
    if (r->hooks->bucket_ended) r->hooks->bucket_ended(r->hooks, name);
  }
  return verdict(r, nullptr, nullptr, nullptr);
}

/* ---- the import ---- */

static _waits_ int unknown_confirm(struct import_run *r) {
  const char *what;
  json_t *unused;
  if (r->o->in_place || r->o->yes || !json_object_size(r->found.unknown)) return CMD_OK;
  if (r->o->unattended) {
    import_report_found(r);
    return import_report_error(r, CMD_REFUSED,
                               "nothing is changed, because kofn does not understand all that the "
                               "source has; --yes imports without that");
  }
  puts("kofn does not understand the following, which may restrict a right or hold data:");
  json_object_foreach(r->found.unknown, what, unused) {
    printf("  ");
    print_text(what);
    putchar('\n');
  }
  puts("The import would go on without it.");
  return import_confirm(r);
}

/* A copy that stops half way would leave no room to move any bucket whole. */
static _waits_ int shared_disks_check(struct import_run *r) {
  const struct import_space space = import_space_plan(r, false);
  if (space.verdict != IMPORT_DOES_NOT_FIT || r->o->yes) return CMD_OK;
  return import_report_error(
      r, CMD_REFUSED,
      "nothing is copied, because that needs about %s, and the disks that kofn shares with MinIO "
      "have room for %s. --plan gives an order of the buckets, and --yes tries anyway, as for data "
      "that compresses well",
      bytes_words(space.needed_bytes).text, bytes_words(space.free_bytes).text);
}

static _waits_ int run_import(struct import_run *r, const json_t *changes) {
  const bool may_refuse = lacks_keys(r) && !import_minio_lacks_kms(r);
  const bool counts = may_refuse || r->beside_minio || (!r->o->in_place && isatty(STDERR_FILENO));
  struct copy_progress whole = {0}, sum;
  struct sentence s = {""};
  int status = counts ? import_walk(r, COPY_COUNT, true, nullptr, &whole) : CMD_OK;
  if (status == CMD_OK) keys_check(r, &whole);
  if (r->refusal[0]) return refuse(r, nullptr);
  if (status == CMD_OK && may_refuse && r->result.findings)
    status = import_report_error(r, CMD_FAILED,
                                 "nothing is copied, because the unreadable data may be encrypted");
  if (status == CMD_OK && r->beside_minio) status = shared_disks_check(r);
  if (status == CMD_OK) status = import_target_open(r);
  if (status == CMD_OK) status = unknown_confirm(r);
  if (status == CMD_OK && r->o->deletes && (!r->o->yes || r->o->finish) && !r->o->in_place)
    status = import_deletions_confirm(r);
  if (status == CMD_OK) status = import_base_check(r, changes);
  if (status == CMD_OK) status = import_settings_apply(r, IMPORT_BEFORE_COPY);
  if (status == CMD_OK) status = import_walk(r, COPY_WRITE, false, counts ? &whole : nullptr, &sum);
  if (status == CMD_OK) status = import_settings_apply(r, IMPORT_AFTER_COPY);
  if (status != CMD_OK || (r->o->finish && json_object_size(r->ended))) return status;
  total_keep(r, COPY_WRITE, &sum, &s);
  return verdict(r, &s, "Nothing is left behind", "Things left behind");
}

/* ---- the run ---- */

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
  if (!r->o->yes && !cmd_confirmed(r->command)) return CMD_REFUSED;
  import_signals_catch();
  fiber_sleep(0); /* The loop's clock has stood still. */
  return import_target_open(r);
}

static _waits_ void run_steps(void *arg) {
  struct import_run *r = arg;
  json_auto_t *changes = nullptr;
  r->began_ms = env_now_ms(fiber_env());
  int status = import_target_ask(r);
  if (status == CMD_OK) status = import_settings_read(r);
  if (status == CMD_OK) status = import_source_read(r);
  if (status == CMD_OK) status = import_settings_plan(r, &changes);
  if (status == CMD_OK && r->refusal[0] && !r->o->plan) status = refuse(r, nullptr);
  /* From here on there are uploads to abort and a key to remove. A second signal ends it all. */
  import_signals_catch();
  if (status == CMD_OK)
    status = r->mark                              ? import_finish(r)
             : r->o->scope                        ? run_plan_in_place(r, changes)
             : r->o->plan                         ? run_plan(r, changes)
             : r->o->verify || r->o->verify_bytes ? run_verify(r, changes)
                                                  : run_import(r, changes);
  import_target_close(r);
  remote_close(TAKE(r->source));
  r->exit_status = status;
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
    r->result.has_begun = true;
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
  r->counted = json_object();
  import_found_open(&r->found);
  int status = r->o->from ? import_profile_read(r) : import_drives_open(r);
  if (status == CMD_OK) status = run_on_loop(r, steps);
  json_t *all[] = {r->profile,  r->status,  r->s3,    r->cluster,     r->base,
                   r->recorded, r->ended,   r->usage, r->offered,     r->needs.variables,
                   r->late,     r->counted, r->mark,  r->beside_minio};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  import_found_close(&r->found);
  import_drives_close(r);
  return status;
}

int import_perform(const struct import_options *options, struct import_hooks *hooks,
                   struct import_result *result) {
  struct import_options o = *options;
  struct import_run r = {&o, hooks, "import"};
  if (o.finish) o.verify = o.verify_bytes = false;
  o.deletes |= o.finish;
  int status = import_run_steps(&r, o.repair ? import_repair_steps : run_steps);
  if (o.finish && status == CMD_OK && !r.result.more) {
    o.verify = true;
    o.verify_bytes = options->verify_bytes;
    o.deletes = o.force = o.reopen = false;
    r = (struct import_run){&o, hooks, "import"};
    status = import_run_steps(&r, run_steps);
  }
  *result = r.result;
  fflush(stdout);
  return status;
}
