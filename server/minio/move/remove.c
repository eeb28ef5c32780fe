/* remove.c: see remove.h. */
#include "server/minio/move/remove.h"

#include <stdarg.h>

#include "server/admin/health/headline.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/minio/move/removal.h"

#define HEAL_POLLS_MAX 75
#define REMOVABLE_FILE "removable"
#define THIS_RUN_FILE "this-run"

/* ---- the checks ---- */

static _printf_(2, 3) int refuse(const struct removal *r, const char *format, ...) {
  char why[LOG_LINE_BYTES_MAX];
  va_list args;
  va_start(args, format);
  vsnprintf(why, sizeof why, format, args);
  va_end(args);
  r->options->found(&(struct removal_finding){REMOVAL_REFUSED, why});
  return CMD_REFUSED;
}

static int files_check(struct removal *r) {
  json_object_clear(r->record.stamps);
  for (unsigned i = 0; i < r->volumes.count; i++) {
    const char *volume = r->volumes.paths[i];
    const enum minio_files_state state = minio_files_state(volume);
    if (state == MINIO_FILES_NONE) continue;
    if (access(path_in(volume, MINIO_SYSTEM).text, W_OK) < 0)
      return refuse(r, "cannot write to %s/" MINIO_SYSTEM ": %s", volume, err_words(-errno));
    hash_set_add(r->record.stamps, minio_files_stamp(volume));
    const struct minio_survey survey = minio_files_survey(volume, r->on_disk);
    if (state == MINIO_FILES_PRESENT && !hash_set_has(r->record.fingerprints, survey.fingerprint))
      return refuse(
          r,
          "MinIO's files in %s have changed since the migration. Stop MinIO, and start `kofn "
          "server` once with KOFN_MOVE_AGAIN=on to migrate the changes",
          volume);
  }
  return CMD_OK;
}

/* While all drives are up, any write can leave one of them behind for a moment. */
static int health_check(const struct removal *r) {
  for (unsigned polls = 0;; polls++) {
    json_auto_t *status = cmd_ask_ok(r->options->address, "GET", "/admin/v1/status");
    if (!status) return CMD_FAILED;
    const char *verdict = text_of(json_object_get(status, "summary"), "storage_verdict");
    if (strcmp(verdict, "healthy") == 0) return CMD_OK;
    if (strcmp(verdict, "degraded") != 0 || status_has_drive_down(status) ||
        polls == HEAL_POLLS_MAX)
      return refuse(r, "the state of kofn is \"%s\"; " ADVICE_STATUS, verdict);
    usleep(ANSWER_POLL_US);
  }
}

/* Opens the sets on the volume where an earlier run has left them, or else on the first that
 * works. */
static int sets_open(struct removal *r) {
  int err = -ENOENT;
  for (unsigned pass = 0; pass < 2; pass++)
    for (unsigned i = 0; err < 0 && i < r->volumes.count; i++) {
      r->dir = path_in(r->volumes.paths[i], VOLUME_BESIDE_MINIO "/removal");
      err = (pass ? mkdir(r->dir.text, 0700) : access(r->dir.text, W_OK)) < 0 ? -errno : 0;
    }
  if (err < 0) return refuse(r, "cannot create %s: %s", r->dir.text, err_words(err));
  /* Until a volume is retired, MinIO may have run since the last decision. */
  if (!r->resumes) unlink(path_in(r->dir.text, REMOVABLE_FILE).text);
  unlink(path_in(r->dir.text, THIS_RUN_FILE).text);
  ledger_open(&r->removable, path_in(r->dir.text, REMOVABLE_FILE).text);
  ledger_open(&r->this_run, path_in(r->dir.text, THIS_RUN_FILE).text);
  r->this_run.hides_etags = true;
  move_state_discard(r->dir.text);
  err = move_state_restore(&r->volumes, &r->record, r->dir.text);
  if (err == -ENOENT) move_state_discard(r->dir.text);
  if (err == 0 || err == -ENOENT) return CMD_OK;
  return refuse(r, "cannot read the record of the migration: %s", err_words(err));
}

static int sets_error(const struct removal *r) {
  return r->removable.err < 0 ? r->removable.err : r->this_run.err;
}

static void sets_close(struct removal *r, bool is_interrupted) {
  ledger_close(&r->removable);
  ledger_close(&r->this_run);
  if (!r->dir.text[0]) return;
  move_state_discard(r->dir.text);
  unlink(path_in(r->dir.text, THIS_RUN_FILE).text);
  if (!is_interrupted) unlink(path_in(r->dir.text, REMOVABLE_FILE).text);
  rmdir(r->dir.text);
}

static int removal_check(struct removal *r) {
  struct config_error e;
  r->began_ns = file_clock_ns();
  r->resumes = minio_files_any_is(&r->volumes, MINIO_FILES_RETIRED);
  if (!r->record.served || !r->record.concluded || r->record.code[0])
    return refuse(
        r,
        "kofn could not migrate MinIO's files to the end. A `kofn server` without KOFN_MOVE_LATER "
        "says why, and tries again");
  struct path original;
  if (r->record.state_is_lost &&
      move_state_find_original(&r->volumes, &r->record, nullptr, r->options->trusts_record,
                               &original) == ORIGINAL_FOUND)
    return refuse(r,
                  "the record of the migration is back in %s. First restart `kofn server`, which "
                  "adds what release 0.4.0 has left out",
                  original.text);
  int status = health_check(r);
  if (status == CMD_OK) status = files_check(r);
  if (status != CMD_OK) return status;
  if (volumes_open_reader(&r->volumes, MINIO_RETIRED, &r->reader, &e) != 0)
    return refuse(r, "%s", e.text);
  if (sets_open(r) != CMD_OK) return CMD_REFUSED;
  if (removal_judge(r) != CMD_OK) return refuse(r, "not everything could be compared; see above");
  const int err = sets_error(r) < 0 ? sets_error(r) : file_system_sync(r->dir.text);
  if (err < 0) return refuse(r, "cannot write to %s: %s", r->dir.text, err_words(err));
  const char *objection = r->resumes ? nullptr : removal_objection(&r->record, &r->tally);
  if (objection) return refuse(r, "%s", objection);
  status = health_check(r); /* The reads may have found damage. */
  if (status == CMD_OK && !volumes_match_stamps(&r->volumes, &r->record))
    return refuse(r, "MinIO is running on these volumes");
  return status == CMD_OK ? files_check(r) : status; /* The comparison may have taken hours. */
}

/* ---- the removal ---- */

struct sweep {
  struct minio_removal files;
  struct removal *removal;
  bool fs_mode;
  struct path named; /* the last directory that stays */
};

static struct slice parent_of(struct slice path) {
  const uint8_t *slash = memrchr(path.data, '/', path.len);
  return slice_of(path.data, slash ? (size_t)(slash - path.data) : 0);
}

static void leftover_name(struct sweep *s, const char *volume, struct slice dir, bool is_judged) {
  struct removal *r = s->removal;
  struct path path;
  minio_path(path.text, "%s/%.*s", volume, (int)dir.len, (const char *)dir.data);
  if (strcmp(path.text, s->named.text) == 0) return;
  s->named = path;
  ++*(is_judged ? &r->tally.leftovers : &r->tally.unjudged);
  const char *why = is_judged
                        ? "it has leftovers that MinIO would not serve"
                        : "it has just changed, or is in no bucket that could be read completely";
  r->options->found(&(struct removal_finding){REMOVAL_KEPT_DIR, why, path.text});
}

/* A part lies in a data directory of its key, and the other files in the key's own directory. */
static bool file_goes(struct minio_removal *files, const char *volume, const char *path,
                      json_int_t changed_ns) {
  struct sweep *s = container_of(files, struct sweep, files);
  struct removal *r = s->removal;
  const bool is_part = !s->fs_mode && strncmp(strrchr(path, '/'), "/part.", strlen("/part.")) == 0;
  const struct slice dir = s->fs_mode ? slice_str(path) : parent_of(slice_str(path));
  const enum file_verdict verdict = removal_file_decide((struct file_facts){
      .is_kept = set_has(&r->this_run, LEDGER_KEPT, dir) ||
                 (is_part && set_has(&r->this_run, LEDGER_KEPT, parent_of(dir))),
      .is_released = set_has(&r->removable, LEDGER_REMOVABLE, slice_of(path, dir.len + is_part)),
      .is_late = changed_ns >= r->began_ns,
      .bucket_is_judged = json_object_getn(r->judged, path, strcspn(path, "/")),
      .fs_mode = s->fs_mode,
      .force = r->options->force});
  if (sets_error(r) < 0) return false;
  if (verdict == FILE_LEFTOVER || verdict == FILE_UNJUDGED)
    leftover_name(s, volume, dir, verdict == FILE_LEFTOVER);
  return verdict == FILE_GOES;
}

/* In FS mode an empty directory inside a bucket is an object. */
static bool dir_goes(struct minio_removal *files, const char *path) {
  const struct sweep *s = container_of(files, struct sweep, files);
  struct removal *r = s->removal;
  char room[PATH_MAX];
  if (!s->fs_mode || !strchr(path, '/')) return true;
  const struct slice key = slice_str(minio_path(room, "%s/", path));
  return set_has(&r->removable, LEDGER_REMOVABLE, key) &&
         !set_has(&r->this_run, LEDGER_KEPT, key) && sets_error(r) == 0;
}

static int sweep_failed(const struct removal *r, const char *path, int err) {
  r->options->found(&(struct removal_finding){REMOVAL_FAILED, err_words(err), path});
  return CMD_FAILED;
}

/* The settings go last, when it is known whether an object stays. */
static int volumes_sweep(struct removal *r, struct sweep *s, bool *ret_keeps) {
  char *const *paths = r->volumes.paths;
  r->record.is_retired = true;
  int status = CMD_OK, err = move_record_store(&r->volumes, &r->record);
  for (unsigned i = 0; i < r->volumes.count; i++) {
    if (err == 0 && minio_files_state(paths[i]) == MINIO_FILES_PRESENT)
      err = minio_files_retire(paths[i]);
    if (err < 0) return sweep_failed(r, paths[i], err);
  }
  for (unsigned i = 0; i < r->volumes.count; i++) {
    if (minio_files_state(paths[i]) == MINIO_FILES_NONE) continue;
    s->fs_mode = minio_files_are_fs_mode(paths[i]);
    err = minio_files_remove_objects(paths[i], &s->files);
    if (sets_error(r) < 0) return sweep_failed(r, r->dir.text, sets_error(r));
    if (err < 0) status = sweep_failed(r, s->files.failed.text, err);
  }
  if (status != CMD_OK) return status;
  *ret_keeps = removal_keeps_settings(&r->tally, r->options->force);
  for (unsigned i = 0; i < r->volumes.count; i++) {
    if (minio_files_state(paths[i]) != MINIO_FILES_NONE)
      err = minio_files_remove_system(paths[i], *ret_keeps);
    if (err < 0) return sweep_failed(r, paths[i], err);
  }
  return CMD_OK;
}

static int files_remove(struct removal *r, struct removal_result *ret) {
  const json_int_t before = r->record.minio_disk_bytes;
  struct sweep s = {{r->on_disk, file_goes, dir_goes}, r};
  char route[80];
  bool keeps = false;
  json_object_update(r->on_disk, r->record.buckets);
  if (volumes_sweep(r, &s, &keeps) != CMD_OK) return CMD_FAILED;
  r->record.minio_disk_bytes = 0;
  r->record.uncopied = keeps;
  for (unsigned i = 0; keeps && i < r->volumes.count; i++)
    r->record.minio_disk_bytes +=
        (json_int_t)MAX(minio_files_survey(r->volumes.paths[i], r->on_disk).disk_bytes, 1);
  const int err = move_record_store(&r->volumes, &r->record);
  if (err < 0) return sweep_failed(r, r->volumes.paths[0], err);
  *ret = (struct removal_result){REMOVAL_SWEPT, r->tally, before, r->record.minio_disk_bytes,
                                 s.files.foreign};
  snprintf(route, sizeof route, "/admin/v1/minio-files/removed?bytes=%lld",
           r->record.minio_disk_bytes);
  json_auto_t *answer = cmd_ask_ok(r->options->address, "POST", route);
  return answer && !keeps ? CMD_OK : CMD_FAILED;
}

int removal_run(const struct removal_options *options, struct removal_result *ret) {
  *ret = (struct removal_result){REMOVAL_UNFINISHED};
  json_auto_t *host = cmd_ask_ok(options->address, "GET", "/admin/v1/status"),
              *on_disk = json_object(), *judged = json_object();
  if (!host) return CMD_FAILED;
  const json_t *files = json_object_get(host, "minio_files"), *path;
  if (!json_is_object(files)) {
    ret->end = REMOVAL_NO_FILES;
    return CMD_OK;
  }
  struct removal r = {options, .on_disk = on_disk, .removable.fd = -1, .this_run.fd = -1,
                      .judged = judged};
  size_t i;
  json_array_foreach(json_object_get(files, "volumes"), i, path) {
    if (i < CONFIG_DRIVES_MAX)
      r.volumes.paths[r.volumes.count++] =
          xmemdup(json_string_value(path), json_string_length(path));
  }
  const int lock = move_lock(&r.volumes);
  move_record_load(&r.volumes, &r.record);
  int status;
  if (lock == -EWOULDBLOCK)
    status = refuse(&r, "another kofn is migrating or removing MinIO's files");
  else if (lock < 0 || r.record.serial == 0 || r.record.id != number_of(files, "move_id"))
    status =
        refuse(&r, "run this on the host's machine or in its container, as its user or as root");
  else
    status = removal_check(&r);
  if (status == CMD_OK) status = files_remove(&r, ret);
  const bool ended = ret->end == REMOVAL_SWEPT && ret->bytes_left == 0;
  sets_close(&r, r.record.is_retired && !ended);
  minio_volume_close(r.reader);
  if (lock >= 0) close(lock);
  move_record_free(&r.record);
  dirs_free(&r.volumes);
  return status;
}
