/* move.c: decides whether a start has to move anything, and runs the children; see move.h. */
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/host/supervisor.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"
#include "server/minio/settings/minio_value.h"

static bool variable_is_on(const char *name) {
  bool on;
  return getenv(name) && minio_parse_bool(getenv(name), &on) == 0 && on;
}

struct move_options move_options_from_env(void) {
  return (struct move_options){getenv(MOVE_ACCEPT) ? getenv(MOVE_ACCEPT) : "",
                               variable_is_on(MOVE_AGAIN), variable_is_on(MOVE_LATER),
                               variable_is_on(MOVE_TRUST)};
}

/* ---- what the volumes hold ---- */

static bool has_been_formatted(const struct config *s) {
  const struct config_host *self = config_self(s);
  for (unsigned i = 0; i < self->drive_count; i++)
    if (access(path_in(self->drives[i].path, DRIVE_MARK).text, F_OK) == 0) return true;
  return access(path_in(s->server.state_dir, "state.json").text, F_OK) == 0;
}

static void record_load(struct attempt *a) {
  struct move_record *r = &a->record;
  move_record_free(r);
  move_record_load(a->move->volumes, r);
  if (!has_been_formatted(a->move->config)) {
    r->served = r->concluded = r->needs_recheck = r->state_is_lost = r->inherits_consent = false;
    json_object_clear(r->buckets);
    json_decref(TAKE(r->state));
  } else if (r->serial == 0) {
    r->served = true; /* Without a record, assume that the drives have clients' writes. */
  }
  r->needs_recheck &= a->move->volumes->count > 1; /* One drive has only one shard to choose. */
}

static bool record_store(struct attempt *a) {
  const int err = move_record_store(a->move->volumes, &a->record);
  if (err < 0) log_error("move", "cannot write the record of the migration: %s", err_words(err));
  return err == 0;
}

static enum move_original original_state_find(const struct attempt *a, struct path *ret_dir) {
  const struct move *m = a->move;
  if (!minio_files_any_is(m->volumes, MINIO_FILES_PRESENT)) return ORIGINAL_NONE;
  return move_state_find_original(m->volumes, &a->record, m->config->server.state_dir,
                                  m->options.trusts_record, ret_dir);
}

/* Nothing was added while the state was missing, so it is still right. The repair is due again, and
 * so is the migration if MinIO's files have changed. A failing disk counts as still offline. */
static void original_state_adopt(struct attempt *a, const char *dir) {
  struct move_record *r = &a->record;
  const int err = move_state_adopt(dir, a->move->config->server.state_dir);
  if (err < 0)
    log_error("move", "cannot copy the record of the migration from %s: %s", dir, err_words(err));
  if (err < 0 || !r->state_is_lost) return;
  r->state_is_lost = false;
  r->needs_recheck = a->move->volumes->count > 1;
  r->concluded &= r->inherits_consent;
}

/* Only the state of release 0.4.0 can return. After any other loss, an empty set of files keeps an
 * outdated or partial state from being adopted. */
static void state_mark_lost(struct attempt *a, enum move_original original) {
  struct move_record *r = &a->record;
  const bool has_part =
      original == ORIGINAL_SPLIT || move_state_exists(a->move->config->server.state_dir);
  const bool may_return = original == ORIGINAL_DOUBTED || (r->serial && !r->state && !has_part);
  json_decref(r->state);
  r->state = r->served && !may_return ? json_object() : nullptr;
  r->state_is_lost = r->served;
  r->concluded &= r->served;
  if (r->served && has_part) record_store(a);
  if (original == ORIGINAL_SPLIT)
    log_warn("move",
             "release 0.4.0 has left records of separate migrations on several drives. None of "
             "them is complete, so kofn adds no objects that were left out");
  if (may_return && original != ORIGINAL_DOUBTED)
    log_warn(
        "move",
        "release 0.4.0 kept the record of its last migration on one drive, which may be missing. "
        "Without that record, kofn adds no objects that were left out. Restart with all drives");
}

/* Makes the state directory ready for the import, or finds that the import's state is lost. */
static bool state_load(struct attempt *a) {
  struct move_record *r = &a->record;
  const char *state_dir = a->move->config->server.state_dir;
  if (!has_been_formatted(a->move->config)) move_state_discard(state_dir);
  struct path dir;
  const enum move_original original = original_state_find(a, &dir);
  const bool adopts = original == ORIGINAL_FOUND && !move_state_exists(state_dir);
  if (original == ORIGINAL_FOUND) original_state_adopt(a, dir.text);
  r->state_is_lost |= original == ORIGINAL_DOUBTED || original == ORIGINAL_SPLIT;
  const int err = r->served || r->state ? move_state_restore(a->move->volumes, r, state_dir) : 0;
  if (err == -ENOENT) {
    state_mark_lost(a, original);
  } else if (err < 0) {
    log_error("move", "cannot read the record of the migration: %s", err_words(err));
  } else if (adopts) {
    attempt_state_store(a); /* Otherwise the next start would take the copy for a second state. */
  }
  return err == 0 || err == -ENOENT;
}

bool attempt_state_store(struct attempt *a) {
  const int err = move_state_store(a->move->volumes, &a->record, a->move->config->server.state_dir);
  if (err < 0) log_error("move", "cannot write the record of the migration: %s", err_words(err));
  return err == 0;
}

void volumes_survey(struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  struct move_record *r = &a->record;
  json_auto_t *now = json_object();
  bool changed = false;
  json_object_clear(r->stamps);
  r->minio_disk_bytes = 0;
  a->fingerprint = 0;
  for (unsigned i = 0; i < volumes->count && !attempt_is_stopping(a); i++) {
    const char *volume = volumes->paths[i];
    if (minio_files_state(volume) != MINIO_FILES_PRESENT) continue;
    log_info("move", "looking at MinIO's files in %s", volume);
    hash_set_add(r->stamps, minio_files_stamp(volume));
    const struct minio_survey survey = minio_files_survey(volume, a->buckets_on_disk);
    if (survey.err < 0)
      log_warn("move", "cannot read all of %s: %s", volume, err_words(survey.err));
    changed |= !hash_set_has(r->fingerprints, survey.fingerprint);
    hash_set_add(now, survey.fingerprint);
    a->fingerprint += survey.fingerprint;
    r->minio_disk_bytes += (json_int_t)survey.disk_bytes;
  }
  if (!changed) return;
  if (r->served)
    log_warn("move",
             "MinIO's files have changed since the migration. kofn adds what is new there, and "
             "keeps all that its own clients have written or deleted");
  r->concluded = r->inherits_consent = false;
  json_decref(r->fingerprints);
  r->fingerprints = json_incref(now);
}

/* ---- the steps ---- */

/* Nothing tells what clients have deleted, so nothing is copied again. */
static int attempt_without_state(struct attempt *a) {
  const char *why =
      "the record of what was migrated is lost, and another migration could bring back what was "
      "deleted or revoked in kofn. `kofn import --from-drives --plan` lists what MinIO's files "
      "add";
  findings_add(a, &(struct import_finding){IMPORT_LEFT, "source", "drives", why});
  findings_close_early(a);
  findings_code(a, a->record.code);
  a->record.concluded = true;
  a->record.uncopied = 1;
  return CMD_OK;
}

/* Returns CMD_OK also if it has ended with a question. */
static int attempt_copy(struct attempt *a, struct child count) {
  struct move_record *r = &a->record;
  r->concluded = false;
  r->code[0] = 0;
  if (r->state_is_lost) return attempt_without_state(a);
  if (!count.pid) count = child_start(a, "count", count_run);
  if (step_wait(a, count, nullptr) != CMD_OK || attempt_is_stopping(a)) return CMD_REFUSED;
  if (!space_suffices(a, &a->shared->to_copy)) {
    refusal_keep_space(a);
    return CMD_REFUSED;
  }
  if (!record_store(a)) return CMD_FAILED;
  const int status =
      steps_run_with_host(a, (step_fn *[]){transfer_plan, recheck_finish, transfer_run, nullptr});
  if (status != CMD_OK) return status;
  record_load(a);
  findings_code(a, r->code);
  return r->concluded || r->code[0] ? CMD_OK : CMD_FAILED;
}

/* An upgrade must not keep the host from serving, so a recheck that fails only stays due. */
static void attempt_recheck(struct attempt *a, enum move_recheck when) {
  struct move_record *r = &a->record;
  if (when == RECHECK_NOW)
    r->needs_recheck = steps_run_with_host(a, (step_fn *[]){recheck_run, nullptr}) != CMD_OK ||
                       attempt_is_stopping(a);
  if (!r->needs_recheck) r->uncopied = a->shared->uncopied_after_repair;
  if (!r->needs_recheck && (r->served ? attempt_state_store(a) : record_store(a))) return;
  r->needs_recheck = true;
  if (!attempt_is_stopping(a))
    log_error("move",
              "the objects that release 0.4.0 has migrated are not checked yet, and some may have "
              "wrong bytes; the next start tries again");
}

static int record_serving(struct attempt *a) {
  struct move_record *r = &a->record;
  const bool had_served = r->served;
  r->code[0] = 0;
  r->served = true;
  if (r->concluded) r->served_ns = a->began_ns;
  json_decref(TAKE(r->refusal));
  return attempt_state_store(a) || had_served ? CMD_OK : CMD_FAILED;
}

/* An attempt that has not ended cannot name what is missing, so there is nothing to accept. But
 * MinIO's files must not lock the operator out of data that only kofn has. The move may then be put
 * off, and stays due. */
static int attempt_failed(struct attempt *a, int status) {
  const bool may_wait = (a->record.served || !a->facts.has_source) && !a->host_refused;
  if (may_wait && a->move->options.later) {
    log_warn("move", "serving although the migration has failed, as " MOVE_LATER
                     " says. Objects of MinIO "
                     "may be missing, and every start that finds its files tries again");
    a->record.concluded = false;
    a->record.uncopied = 1;
    return record_serving(a);
  }
  log_error("move",
            "kofn does not serve, because the migration has failed; see above. MinIO's data is as "
            "it was, and the next `kofn server` resumes from here%s",
            may_wait ? ". To serve only what kofn has meanwhile, set " MOVE_LATER "=on" : "");
  return status;
}

static int attempt_migrate(struct attempt *a) {
  const struct move_options *o = &a->move->options;
  const bool has_source = a->facts.has_source;
  struct move_record *r = &a->record;
  struct child count = {0};
  /* If the copy is certain, its count need not wait for the survey. */
  if (has_source && !r->concluded && !r->state_is_lost) count = child_start(a, "count", count_run);
  volumes_survey(a);
  if (attempt_is_stopping(a)) return child_stop(&count, SIGTERM);
  if (move_is_accepted(r, o) && !o->again) return CMD_OK;
  json_decref(TAKE(r->refusal));
  if (has_source) return attempt_copy(a, count);
  log_error("move", "MinIO's files are gone, and the migration has not finished");
  return CMD_REFUSED;
}

static int attempt_run(struct attempt *a) {
  struct move_record *r = &a->record;
  const struct move_options *o = &a->move->options;
  a->facts.has_source = minio_files_any_is(a->move->volumes, MINIO_FILES_PRESENT);
  if (!state_load(a)) return CMD_FAILED;
  const enum move_recheck recheck = move_recheck_decide(r, o, a->facts);
  if (recheck != RECHECK_NONE) attempt_recheck(a, recheck);
  a->facts.matches_stamps = volumes_match_stamps(a->move->volumes, r);
  const int status =
      attempt_is_stopping(a) || move_is_current(r, o, a->facts) ? CMD_OK : attempt_migrate(a);
  if (attempt_is_stopping(a)) return CMD_OK;
  if (status != CMD_OK) return attempt_failed(a, status);
  if (!move_is_accepted(r, o)) {
    refusal_announce(a);
    record_store(a);
    return CMD_REFUSED;
  }
  if (r->code[0])
    log_warn("move", "serving in spite of the items that were listed, as " MOVE_ACCEPT " says");
  else if (r->inherits_consent && a->shared->findings.count)
    log_warn("move", "serving in spite of the listed items, since 0.4.0 has served this volume");
  return record_serving(a);
}

void attempt_share(struct attempt *a) {
  a->shared =
      mmap(nullptr, sizeof *a->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (a->shared == MAP_FAILED) alloc_checked(nullptr);
  signal(SIGCHLD, SIG_DFL);
}

static int attempt_run_locked(struct attempt *a) {
  struct move *m = a->move;
  attempt_share(a);
  if (placeholder_prepare(m)) m->placeholder = child_start(a, "placeholder", placeholder_run).pid;
  supervisor_moving();
  int status = CMD_REFUSED;
  const int lock = move_lock(m->volumes);
  if (lock >= 0) {
    record_load(a);
    status = attempt_run(a);
    if (a->record.serial == 0 && !a->record.served) volumes_remove_unused(m->volumes);
    close(lock);
  } else {
    log_error("move", "%s: %s", m->volumes->paths[0],
              lock == -EWOULDBLOCK ? "another kofn is migrating or removing MinIO's files"
                                   : err_words(lock));
  }
  if (attempt_is_stopping(a)) log_info("move", "stopped; the next start resumes from here");
  munmap(a->shared, sizeof *a->shared);
  return status;
}

/* Gives the record to a disk that has been replaced, or to all after release 0.4.0. */
static void state_spread(struct attempt *a) {
  if (a->record.minio_disk_bytes == 0 || move_state_is_everywhere(a->move->volumes, &a->record))
    return;
  const int lock = move_lock(a->move->volumes);
  if (lock < 0) return;
  record_load(a);
  if (state_load(a)) attempt_state_store(a);
  close(lock);
}

static json_t *status_of(const struct dirs *volumes, const struct move_record *r) {
  if (r->minio_disk_bytes == 0 || !(minio_files_any_is(volumes, MINIO_FILES_PRESENT) ||
                                    minio_files_any_is(volumes, MINIO_FILES_RETIRED)))
    return nullptr;
  json_t *paths = json_array();
  for (unsigned i = 0; i < volumes->count; i++) {
    _cleanup_free_ char *whole = realpath(volumes->paths[i], nullptr);
    if (whole) json_array_append_new(paths, json_string(whole));
  }
  return json_pack("{s:I, s:b, s:o, s:I}", "bytes", r->minio_disk_bytes, "all_copied",
                   r->uncopied == 0 && !r->needs_recheck && !r->state_is_lost, "volumes", paths,
                   "move_id", r->id);
}

int move_run(struct move *m) {
  json_auto_t *buckets = json_object();
  struct attempt a = {m, .buckets_on_disk = buckets};
  a.began_ns = file_clock_ns();
  record_load(&a);
  struct path unused;
  const enum move_original original = original_state_find(&a, &unused);
  if (original == ORIGINAL_DOUBTED)
    log_warn(
        "move",
        "a drive is missing, new or copied, and release 0.4.0 may have kept the record of another "
        "migration there, so kofn adds no objects that were left out. Restart with the "
        "original drives. If 0.4.0 has migrated only once, " MOVE_TRUST
        "=on uses the record "
        "that is left; otherwise that could bring back what was deleted or revoked");
  a.facts =
      (struct move_facts){.has_source = minio_files_any_is(m->volumes, MINIO_FILES_PRESENT),
                          .matches_stamps = volumes_match_stamps(m->volumes, &a.record),
                          .state_is_back = a.record.state_is_lost && original == ORIGINAL_FOUND};
  a.facts.refusal_stands = !a.facts.state_is_back && refusal_stands(&a);
  const enum move_start start = move_start_decide(&a.record, &m->options, a.facts);
  const bool settled = start == MOVE_SERVE;
  if (settled) state_spread(&a);
  if (m->options.again && minio_files_any_is(m->volumes, MINIO_FILES_RETIRED))
    log_warn("move", MOVE_AGAIN
             " has no effect after `kofn minio remove`; `kofn import "
             "--from-drives DIR... --objects-only` fetches the objects that were kept");
  const bool is_refused =
      start == MOVE_REPEAT_QUESTION || (start == MOVE_MEASURE_SPACE && !refusal_space_suffices(&a));
  if (is_refused) refusal_repeat(&a);
  const int status = settled ? CMD_OK : is_refused ? CMD_REFUSED : attempt_run_locked(&a);
  if (status == CMD_OK && !attempt_is_stopping(&a)) {
    INVARIANT(settled ||
              (a.record.served && (move_is_accepted(&a.record, &m->options) || m->options.later)));
    m->status = status_of(m->volumes, &a.record);
  }
  move_record_free(&a.record);
  return status;
}
