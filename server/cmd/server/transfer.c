/* transfer.c: runs the import for a move, turns its report into lines of the log, and keeps count
 * of what it has not taken over. All of this happens in a child. */
#include <signal.h>
#include <uv.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/cmd/answer.h"
#include "server/cmd/server/steps.h"
#include "server/identity/principal.h"
#include "server/minio/drives/system.h"
#include "server/minio/drives/volume.h"
#include "server/start/minio_files.h"

#define FIRST_LINE_MS 1000
#define LINE_EVERY_MS 10000
#define NAMED_MAX 100000 /* Beyond this, the verification may name a finding a second time. */

struct transfer {
  struct import_watch watch;
  struct attempt *attempt;
  enum { COUNTING, COPYING, VERIFYING } phase;
  uint64_t next_line_ms;
  json_t *named;    /* the set of the findings' hashes */
  json_t *verified; /* the set of the buckets that were compared to their end */
  uint64_t findings, findings_hash, uncopied;
};

/* A volume without MinIO's files is one of its missing drives. */
int volumes_import(const struct dirs *volumes, struct cmd_args args, struct import_watch *watch) {
  args.command = "import";
  args.from_drives = "--from-drives";
  args.words = (char **)volumes->paths;
  args.word_count = volumes->count;
  return import_watched(&args, watch);
}

bool volumes_match_stamps(const struct dirs *volumes, const struct move_record *r) {
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_files_state(volumes->paths[i]) == MINIO_FILES_PRESENT &&
        !hash_set_has(r->stamps, minio_files_stamp(volumes->paths[i])))
      return false;
  return true;
}

bool finding_is_failure(const char *finding) {
  return strcmp(finding, copy_finding_name(COPY_FAILED)) == 0 ||
         strcmp(finding, copy_finding_name(COPY_UNSUPPORTED)) == 0;
}

/* A code that stays in a Compose file accepts nothing else later. It begins with a letter, so that
 * YAML does not take it for a number. */
static void attempt_set_code(struct attempt *a, uint64_t findings_hash) {
  snprintf(a->record.code, sizeof a->record.code, "k%07x",
           (unsigned)((a->fingerprint + findings_hash) & 0xfffffff));
}

/* ---- the import's output ---- */

static ssize_t stream_log(void *level, const char *data, size_t len) {
  for (size_t at = 0; at < len;) {
    const char *end = memchr(data + at, '\n', len - at);
    const size_t line_len = end ? (size_t)(end - data) - at : len - at;
    if (line_len) log_line(*(enum log_level *)level, "move", "%.*s", (int)line_len, data + at);
    at += line_len + 1;
  }
  return (ssize_t)len;
}

static FILE *stream_open(enum log_level *level) {
  FILE *f = alloc_checked(fopencookie(level, "w", (cookie_io_functions_t){.write = stream_log}));
  setvbuf(f, NULL, _IOLBF, 0);
  return f;
}

/* Returns false if an earlier phase has named the same thing. `detail` may be "". */
static bool is_new(struct transfer *t, const json_t *item, const char *detail, uint64_t *ret_hash) {
  struct sentence s = {""};
  uint8_t sum[SHA256_LEN];
  sentence_add(&s, "%s %s/%s %s %s", text_of(item, "kind"), text_of(item, "name"),
               text_of(item, "key"), text_of(item, "version_id"), detail);
  sha256(s.text, strlen(s.text), sum);
  *ret_hash = load_be64(sum);
  if (hash_set_has(t->named, *ret_hash)) return false;
  if (json_object_size(t->named) < NAMED_MAX) hash_set_add(t->named, *ret_hash);
  return true;
}

static void on_finding(struct import_watch *watch, const char *finding, const json_t *item) {
  struct transfer *t = container_of(watch, struct transfer, watch);
  const bool is_note = strcmp(finding, "note") == 0, of_object = json_object_get(item, "key");
  uint64_t hash;
  /* The copy has named what MinIO has deleted. The rest was written by kofn's clients. */
  if (t->phase == VERIFYING && t->attempt->record.served && strcmp(finding, "extra") == 0) return;
  t->uncopied +=
      finding_is_failure(finding) || (of_object && !is_note && !t->attempt->record.served);
  if (!is_new(t, item, of_object && !is_note ? "" : text_of(item, "why"), &hash)) return;
  struct sentence s = {""};
  sentence_add(&s, "%s: %s %s%s%s%s%s: %s", finding, text_of(item, "kind"), text_of(item, "name"),
               of_object ? "/" : "", text_of(item, "key"),
               json_object_get(item, "version_id") ? ", version " : "", text_of(item, "version_id"),
               text_of(item, "why"));
  log_line(is_note ? LOG_WARN : LOG_ERROR, "move", "%s", s.text);
  if (is_note) return;
  t->findings++;
  t->findings_hash += hash;
}

static void progress_show(struct transfer *t, const char *words) {
  static const char *const leads[] = {
      "counting: ", "step 1 of 2, copying: ", "step 2 of 2, verifying: "};
  struct move_shared *shared = t->attempt->shared;
  const uint64_t now_ms = uv_hrtime() / 1000000;
  const unsigned next = !shared->progress_at;
  snprintf(shared->progress[next], MOVE_PROGRESS_BYTES, "%s%s", leads[t->phase], words);
  shared->progress_at = next;
  if (t->next_line_ms == 0) t->next_line_ms = now_ms + FIRST_LINE_MS;
  if (now_ms < t->next_line_ms) return;
  log_info("move", "%s", shared->progress[next]);
  t->next_line_ms = now_ms + LINE_EVERY_MS;
}

static void on_progress(struct import_watch *watch, const char *words) {
  progress_show(container_of(watch, struct transfer, watch), words);
}

static void on_counted(void *t, const struct minio_size *size) {
  char words[64];
  snprintf(words, sizeof words, "%llu version%s so far", (unsigned long long)size->versions,
           size->versions == 1 ? "" : "s");
  progress_show(t, words);
}

static void on_bucket(struct import_watch *watch, const char *name) {
  struct transfer *t = container_of(watch, struct transfer, watch);
  if (t->phase == VERIFYING) json_object_set_new(t->verified, name, json_true());
}

/* ---- the steps ---- */

void transfer_child_prepare(const struct attempt *a) {
  static enum log_level info = LOG_INFO, error = LOG_ERROR;
  const struct config *s = a->move->config;
  stdout = stream_open(&info);
  stderr = stream_open(&error);
  signal(SIGTERM, SIG_DFL);
  setenv("XDG_STATE_HOME", s->server.state_dir, 1);
  setenv("no_proxy", "*", 1);
  unsetenv("AWS_CA_BUNDLE");
  /* A key that the import made for itself would outlast a killed container. */
  for (unsigned i = 0; i < s->user_count; i++) {
    if (strcmp(s->users[i].name, S3_ROOT_NAME) != 0) continue;
    setenv("KOFN_ROOT_ACCESS_KEY", s->users[i].access_key, 1);
    setenv("KOFN_ROOT_SECRET_KEY", s->users[i].secret_key, 1);
  }
}

static struct transfer transfer_open(struct attempt *a) {
  transfer_child_prepare(a);
  return (struct transfer){
      {on_finding, on_progress, on_bucket}, a, .named = json_object(), .verified = json_object()};
}

/* A forgotten key must stop the move, because the versions that it would skip could not be put
 * beneath newer ones later. The import's own check gives way to --force. */
static bool key_is_missing(struct minio_volume *volume) {
  json_auto_t *config = NULL;
  struct config_error e;
  if (minio_system_read_json(volume, "config/config.json", &config, &e) != -ENOKEY) return false;
  log_error("move", "%s. With an external KMS, run `kofn import` from a running MinIO", e.text);
  return true;
}

/* The first start fixes the pool's protection, so a forgotten directory must stop it. */
static bool directory_is_missing(const struct attempt *a, const struct minio_volume *volume) {
  const unsigned had = minio_volume_drive_count(volume), given = a->move->volumes->count;
  if (a->record.served || given >= had) return false;
  log_error("move",
            "MinIO had %u drives, and the command names only %u. Name all of them. For a "
            "drive that is lost, name an empty directory in its place, best on a new disk",
            had, given);
  return true;
}

int transfer_count(struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  struct minio_secrets secrets;
  struct minio_volume *volume;
  struct minio_size size;
  struct transfer t = {.attempt = a, .phase = COUNTING};
  struct config_error e;
  signal(SIGTERM, SIG_DFL);
  log_info("move", "counting MinIO's versions");
  int err = minio_secrets_from_env(&secrets, &e);
  if (err == 0) err = minio_volume_open(volumes->paths, volumes->count, 0, &secrets, &volume, &e);
  if (err == 0 && (directory_is_missing(a, volume) || key_is_missing(volume))) return CMD_REFUSED;
  if (err == 0) err = minio_volume_measure(volume, on_counted, &t, &size, &e);
  if (err != 0) {
    log_error("move", "%s", e.text);
    return CMD_REFUSED;
  }
  if (size.unreadable)
    log_warn("move", "versions that cannot be read: %llu; the copy will name them, and then stop",
             (unsigned long long)size.unreadable);
  a->shared->counted = (struct copy_progress){.versions = size.versions, .bytes = size.bytes};
  return CMD_OK;
}

static void bucket_name(struct transfer *t, const char *finding, const char *name,
                        const char *why) {
  json_auto_t *item = json_pack("{s:s, s:s, s:s}", "kind", "bucket", "name", name, "why", why);
  on_finding(&t->watch, finding, item);
}

/* No directory with objects may pass unseen, whatever the import has made of it. */
static void buckets_check(struct transfer *t) {
  const struct attempt *a = t->attempt;
  const char *name;
  json_t *unused;
  json_object_foreach(a->buckets_on_disk, name, unused) {
    if (!json_object_get(t->verified, name) && !json_object_get(a->record.buckets, name))
      bucket_name(t, "unsupported", name, "its directory has objects that were not copied");
  }
  json_object_foreach(a->record.buckets, name, unused) {
    if (!json_object_get(t->verified, name))
      bucket_name(t, "differs", name, "one side has deleted it, and the other keeps it");
  }
}

static int transfer_conclude(struct transfer *t) {
  struct attempt *a = t->attempt;
  struct move_record *r = &a->record;
  if (!volumes_match_stamps(a->move->volumes, r)) {
    log_error("move", "MinIO has run on these volumes during the migration; stop it");
    return CMD_REFUSED;
  }
  buckets_check(t);
  json_object_update(r->buckets, t->verified);
  r->concluded = true;
  r->uncopied = (json_int_t)t->uncopied;
  r->versions = (json_int_t)a->shared->counted.versions;
  r->bytes = (json_int_t)a->shared->counted.bytes;
  r->code[0] = 0;
  if (t->findings) attempt_set_code(a, t->findings_hash);
  /* The import's ledgers keep a later attempt from bringing back what clients have deleted. */
  int err = file_system_sync(a->move->config->server.state_dir);
  if (err == 0) err = move_record_store(a->move->volumes, r);
  if (err < 0)
    log_error("move", "cannot write the record of the migration: %s", err_words(err));
  else if (!t->findings)
    log_info("move", "everything is migrated and verified: %llu version%s",
             (unsigned long long)r->versions, r->versions == 1 ? "" : "s");
  return err < 0 ? CMD_FAILED : CMD_OK;
}

int transfer_run(struct attempt *a) {
  struct transfer t = transfer_open(a);
  struct cmd_args copy = {.address = a->admin_address}, verify = copy;
  verify.verify_bytes = "--verify=bytes";
  /* Until kofn has served, it has nothing of its own, and becomes an exact copy. */
  if (!a->record.served) {
    copy.deletes = "--delete";
    copy.force = "--force";
  }
  t.watch.whole = &a->shared->counted;
  t.phase = COPYING;
  int status = volumes_import(a->move->volumes, copy, &t.watch);
  if (status != CMD_OK) return status;
  log_info("move", "the copy has ended; comparing every byte with MinIO's files");
  t.phase = VERIFYING;
  t.watch.volume_flags = MINIO_HASH_ALL_SHARDS;
  t.next_line_ms = 0;
  status = volumes_import(a->move->volumes, verify, &t.watch);
  return status == CMD_OK ? transfer_conclude(&t) : status;
}
