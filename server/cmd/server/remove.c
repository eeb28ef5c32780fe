/* remove.c: `kofn minio remove` frees the space of MinIO's files after a move.
 *
 *   the files are those that were moved -> compare every byte -> the host is healthy
 *     -> retire every volume -> remove the files -> tell the host
 *
 * No file is removed before all volumes are retired, and MinIO cannot run after that. A run that
 * finds a retired volume compares again all that is still readable, because kofn may have lost data
 * since the interrupted run. */
#include <signal.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/format.h"
#include "server/cmd/advice.h"
#include "server/cmd/answer.h"
#include "server/cmd/server/steps.h"
#include "server/minio/drives/volume.h"

#define HELP "run `kofn help minio` for usage"
#define refuse(...) \
  (advice_print(HELP, "kofn minio: nothing is removed: " __VA_ARGS__), CMD_REFUSED)

struct removal {
  struct import_watch watch;
  const struct cmd_args *args;
  struct dirs volumes;
  struct move_record record;
  json_t *unverified; /* the set of the buckets with objects that have not been compared */
  uint64_t failures, differences;
};

/* ---- the checks ---- */

static int files_check(struct removal *r) {
  json_object_clear(r->record.stamps);
  for (unsigned i = 0; i < r->volumes.count; i++) {
    const char *volume = r->volumes.paths[i];
    if (minio_files_state(volume) != MINIO_FILES_PRESENT) continue;
    if (access(path_in(volume, MINIO_SYSTEM).text, W_OK) < 0)
      return refuse("cannot write to %s/" MINIO_SYSTEM ": %s", volume, err_words(-errno));
    hash_set_add(r->record.stamps, minio_files_stamp(volume));
    const struct minio_survey survey = minio_files_survey(volume, r->unverified);
    if (survey.err < 0) return refuse("cannot read all of %s: %s", volume, err_words(survey.err));
    if (!hash_set_has(r->record.fingerprints, survey.fingerprint))
      return refuse(
          "MinIO's files in %s have changed since the migration. Stop MinIO, and start `kofn "
          "server` once with KOFN_MOVE_AGAIN=on to migrate the changes",
          volume);
  }
  return CMD_OK;
}

static int health_check(const struct removal *r) {
  json_auto_t *status = cmd_ask_ok(r->args->address, "GET", "/admin/v1/status");
  if (!status) return CMD_FAILED;
  const char *verdict = text_of(json_object_get(status, "summary"), "storage_verdict");
  if (strcmp(verdict, "healthy") == 0) return CMD_OK;
  return refuse("the state of kofn is \"%s\"; " ADVICE_STATUS, verdict);
}

/* The move has verified users and settings. Those, and what only kofn has, may differ by now. */
static void on_finding(struct import_watch *watch, const char *finding, const json_t *item) {
  struct removal *r = container_of(watch, struct removal, watch);
  const bool of_version =
      json_object_get(item, "key") && strcmp(finding, "note") != 0 && strcmp(finding, "extra") != 0;
  /* The reader notes what it has passed over, such as a version that too few drives have. */
  const bool of_drives = strcmp(text_of(item, "kind"), "source") == 0;
  /* To serve without a user or a policy is not yet to give up its only copy. */
  const bool is_left = strcmp(finding, "left") == 0;
  if (finding_is_failure(finding))
    r->failures++;
  else if (of_version || of_drives || is_left)
    r->differences++;
  else
    return;
  import_finding_print(finding, item);
}

static void on_bucket(struct import_watch *watch, const char *name) {
  json_object_del(container_of(watch, struct removal, watch)->unverified, name);
}

static int removal_verify(struct removal *r, bool resumes) {
  const struct copy_progress whole = {.versions = (uint64_t)r->record.versions,
                                      .bytes = (uint64_t)r->record.bytes};
  const struct cmd_args verify = {.address = r->args->address,
                                  .endpoint = r->args->endpoint,
                                  .cacert = r->args->cacert,
                                  .verify_bytes = "--verify=bytes",
                                  .objects_only = resumes ? "--objects-only" : NULL};
  const char *name;
  json_t *unused;
  r->watch = (struct import_watch){on_finding, NULL, on_bucket, &whole,
                                   resumes ? MINIO_PARTLY_REMOVED : 0};
  const int status = volumes_import(&r->volumes, verify, &r->watch);
  r->watch.whole = NULL;
  signal(SIGINT, SIG_DFL);
  signal(SIGTERM, SIG_DFL);
  if (status != CMD_OK || r->failures) return refuse("not everything could be compared; see above");
  json_object_foreach(r->unverified, name, unused) {
    printf("missing: bucket %s: the host no longer has it\n", name);
    r->differences++;
  }
  fflush(stdout);
  if (r->differences && !r->args->force)
    return refuse(
        "MinIO's files may have the only copy of the items listed above. If MinIO had "
        "MINIO_KMS_SECRET_KEY, this command needs it too. If you need none of them, for instance "
        "because clients have deleted or replaced them in kofn, run `kofn minio remove --force`");
  return CMD_OK;
}

static int removal_check(struct removal *r) {
  bool resumes = false;
  for (unsigned i = 0; i < r->volumes.count; i++)
    resumes |= minio_files_state(r->volumes.paths[i]) == MINIO_FILES_RETIRED;
  if (!r->record.served || !r->record.concluded || r->record.code[0] || r->record.uncopied)
    return refuse(
        "MinIO's files have objects that kofn could not migrate. A `kofn server` with "
        "KOFN_MOVE_AGAIN=on names them, and tries again");
  int status = health_check(r);
  if (status == CMD_OK) status = files_check(r);
  if (status == CMD_OK) status = removal_verify(r, resumes);
  if (status == CMD_OK) status = health_check(r); /* The reads may have found damage. */
  if (status == CMD_OK && !volumes_match_stamps(&r->volumes, &r->record))
    return refuse("MinIO is running on these volumes");
  return status == CMD_OK ? files_check(r) : status; /* The comparison may have taken hours. */
}

/* ---- the removal ---- */

static int removal_failed(const char *volume, int err) {
  advice_print(HELP, "kofn minio: %s: %s; `kofn minio remove` resumes from here", volume,
               err_words(err));
  return CMD_FAILED;
}

static int removal_run(struct removal *r) {
  const struct words size = bytes_words(r->record.minio_disk_bytes);
  char *const *paths = r->volumes.paths;
  uint64_t kept = 0;
  int err = 0;
  for (unsigned i = 0; i < r->volumes.count; i++) {
    if (minio_files_state(paths[i]) == MINIO_FILES_PRESENT) err = minio_files_retire(paths[i]);
    if (err < 0) return removal_failed(paths[i], err);
  }
  for (unsigned i = 0; i < r->volumes.count; i++) {
    if (minio_files_state(paths[i]) != MINIO_FILES_NONE)
      err = minio_files_remove(paths[i], r->record.buckets, &kept);
    if (err < 0) return removal_failed(paths[i], err);
  }
  r->record.minio_disk_bytes = 0;
  err = move_record_store(&r->volumes, &r->record);
  if (err < 0) return removal_failed(paths[0], err);
  printf("MinIO's files are removed; they took %s.\n", size.text);
  if (kept)
    printf("Links and files that are not MinIO's stay in its buckets' directories: %llu.\n",
           (unsigned long long)kept);
  json_auto_t *answer = cmd_ask_ok(r->args->address, "POST", "/admin/v1/minio-files/removed");
  return answer ? CMD_OK : CMD_FAILED;
}

int cmd_minio_remove(const struct cmd_args *a) {
  json_auto_t *host = cmd_ask_ok(a->address, "GET", "/admin/v1/status"), *buckets = json_object();
  if (!host) return CMD_FAILED;
  const json_t *files = json_object_get(host, "minio_files"), *path;
  if (!json_is_object(files)) {
    puts("This host has no record of any MinIO files.");
    return CMD_OK;
  }
  struct removal r = {.args = a, .unverified = buckets};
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
    status = refuse("another kofn is migrating or removing MinIO's files");
  else if (lock < 0 || r.record.serial == 0 || r.record.id != number_of(files, "move_id"))
    status = refuse("run this on the host's machine or in its container, as its user or as root");
  else
    status = removal_check(&r);
  if (status == CMD_OK) status = removal_run(&r);
  if (lock >= 0) close(lock);
  move_record_free(&r.record);
  dirs_free(&r.volumes);
  return status;
}
