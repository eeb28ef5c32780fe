/* transfer.c: runs the import for a move, first as a plan. All of this happens in children. */
#include <signal.h>

#include "config/config.h"
#include "config/util/format.h"
#include "server/catalog/model.h"
#include "server/identity/principal.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"

struct transfer {
  struct import_hooks hooks;
  struct attempt *attempt;
  enum import_scope scope;
  struct import_result result;
  json_t *ended;        /* the set of the buckets that the import has dealt with */
  const char *bucket;   /* that is being walked */
  struct ledger ledger; /* of that bucket */
  int ledger_err;       /* the first failure of any */
  bool fs_mode;
};

/* A volume without MinIO's files is one of its missing drives. */
int volumes_import(const struct dirs *volumes, struct import_options options,
                   struct import_hooks *hooks, struct import_result *ret_result) {
  options.in_place = true;
  options.drives = volumes->paths;
  options.drive_count = volumes->count;
  return import_perform(&options, hooks, ret_result);
}

bool volumes_match_stamps(const struct dirs *volumes, const struct move_record *r) {
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_files_state(volumes->paths[i]) == MINIO_FILES_PRESENT &&
        !hash_set_has(r->stamps, minio_files_stamp(volumes->paths[i])))
      return false;
  return true;
}

/* ---- the import's output ---- */

static ssize_t stream_log(void *level, const char *data, size_t len) {
  for (struct slice left = slice_of(data, len); left.len;) {
    const struct slice line = http_cut(&left, '\n');
    if (line.len) log_line(*(enum log_level *)level, "move", "%.*s", (int)line.len, line.data);
  }
  return (ssize_t)len;
}

static FILE *stream_open(enum log_level *level) {
  FILE *f = alloc_checked(fopencookie(level, "w", (cookie_io_functions_t){.write = stream_log}));
  setvbuf(f, nullptr, _IOLBF, 0);
  return f;
}

static struct transfer *transfer_of(struct import_hooks *hooks) {
  return container_of(hooks, struct transfer, hooks);
}

static void on_finding(struct import_hooks *hooks, const struct import_finding *f) {
  findings_add(transfer_of(hooks)->attempt, f);
}

static void on_progress(struct import_hooks *hooks, const struct import_progress *progress) {
  const struct transfer *t = transfer_of(hooks);
  move_progress_show(t->attempt,
                     t->scope == IMPORT_ALL ? "copying: " : "looking for changes: ", progress);
}

static void on_bucket_ended(struct import_hooks *hooks, const char *name) {
  json_object_set_new(transfer_of(hooks)->ended, name, json_true());
}

static bool key_was_rejected(struct transfer *t, struct slice key) {
  return ledger_is_marked(&t->ledger, LEDGER_REJECTED, &(struct copy_candidate){key});
}

/* What clients have done to a version after its migration is no conflict. A real conflict stays
 * one, or MinIO's side would arrive once clients have deleted theirs. */
static bool on_screen(struct import_hooks *hooks, struct copy_finding *f) {
  struct transfer *t = transfer_of(hooks);
  if (f->kind != COPY_CONFLICT && f->kind != COPY_MISSING) return true;
  if (key_was_rejected(t, f->key)) {
    f->words = "both sides have written it, and kofn has kept its own side before";
    f->version_id = SLICE_LIT("");
    return true;
  }
  if (f->had_arrived) {
    f->kind = COPY_NOTE;
    return f->has_copy;
  }
  if (f->kind == COPY_CONFLICT && t->scope == IMPORT_ALL)
    ledger_mark(&t->ledger, LEDGER_REJECTED, &(struct copy_candidate){f->key});
  return true;
}

/* ---- the ledgers ---- */

static void transfer_ledger_close(struct transfer *t) {
  if (t->ledger_err == 0) t->ledger_err = t->ledger.err;
  ledger_close(&t->ledger);
}

static void on_bucket_began(struct import_hooks *hooks, const char *name) {
  struct transfer *t = transfer_of(hooks);
  transfer_ledger_close(t);
  t->bucket = name;
  move_ledger_open(t->attempt->move->config->server.state_dir, name, &t->ledger);
  t->ledger.hides_etags = t->attempt->move->config->encryption.key_count > 0;
}

static void doubt_note(const struct transfer *t, const struct copy_candidate *v) {
  json_auto_t *key = catalog_words("%.*s", (int)v->key.len, (const char *)v->key.data);
  json_auto_t *id = catalog_words("%.*s", (int)v->version_id.len, (const char *)v->version_id.data);
  const char *why = "release 0.4.0 may have migrated wrong bytes, and they are not repaired";
  findings_add(t->attempt, &(struct import_finding){IMPORT_NOTE, "object", t->bucket, why,
                                                    json_string_value(key), json_string_value(id),
                                                    .is_unverified = true});
}

/* In FS mode a version has the time of its file, of which tar keeps only the seconds. */
static void on_arrived(struct import_hooks *hooks, const struct copy_candidate *version) {
  struct transfer *t = transfer_of(hooks);
  struct copy_candidate restored = *version;
  restored.time_ms -= restored.time_ms % 1000;
  ledger_add(&t->ledger, version);
  if (t->fs_mode) ledger_add(&t->ledger, &restored);
  if (ledger_is_marked(&t->ledger, LEDGER_DOUBTED, version)) doubt_note(t, version);
}

/* A ledger that fails must not let a deleted version through. The attempt then fails too. */
static bool on_had_arrived(struct import_hooks *hooks, const struct copy_candidate *version) {
  struct transfer *t = transfer_of(hooks);
  if (!t->attempt->record.served) return false;
  return ledger_has(&t->ledger, version) || key_was_rejected(t, version->key) || t->ledger.err < 0;
}

/* ---- the steps ---- */

void transfer_child_prepare(const struct attempt *a) {
  static enum log_level info = LOG_INFO, error = LOG_ERROR;
  const struct config *s = a->move->config;
  if (!a->only_checks) {
    stdout = stream_open(&info);
    stderr = stream_open(&error);
  }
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

/* Fills in `t`, of which the caller frees `ended`. */
static int transfer_import(struct attempt *a, enum import_scope scope, struct transfer *t) {
  /* Until kofn has served, it has nothing of its own, and becomes an exact copy. */
  const struct import_options options = {
      .address = a->admin_address,
      .force = !a->record.served,
      .deletes = !a->record.served || (scope == IMPORT_ALL && findings_order_deletion(a)),
      .scope = scope,
      .whole = &a->shared->counted,
      .volume_flags = a->only_checks ? MINIO_MAY_RUN : 0,
      .has_served = a->record.served};
  *t = (struct transfer){{.finding = on_finding,
                          .progress = on_progress,
                          .bucket_began = on_bucket_began,
                          .bucket_ended = on_bucket_ended,
                          .arrived = on_arrived,
                          .had_arrived = on_had_arrived,
                          .screen = on_screen},
                         .attempt = a,
                         .scope = scope,
                         .ended = json_object(),
                         .ledger.fd = -1,
                         .fs_mode = minio_files_are_fs_mode(a->move->volumes->paths[0])};
  transfer_child_prepare(a);
  const int status = volumes_import(a->move->volumes, options, &t->hooks, &t->result);
  transfer_ledger_close(t);
  if (status != CMD_OK || t->ledger_err == 0) return status;
  log_error("move", "cannot keep the record of the migrated versions: %s",
            err_words(t->ledger_err));
  return CMD_FAILED;
}

/* No directory with objects may pass unseen, whatever the import has made of it. */
static void buckets_check(const struct transfer *t) {
  const struct attempt *a = t->attempt;
  const char *name;
  json_t *unused;
  json_object_foreach(a->buckets_on_disk, name, unused) {
    if (json_object_get(t->ended, name) || !count_finds_news(a, name)) continue;
    const char *why = json_object_get(a->record.buckets, name)
                          ? "it was deleted in kofn, and MinIO has new objects in it"
                          : "its directory has objects that are not copied";
    json_auto_t *bucket = catalog_words("%s", name);
    findings_add(
        a, &(struct import_finding){IMPORT_UNSUPPORTED, "bucket", json_string_value(bucket), why});
  }
}

int transfer_plan(struct attempt *a) {
  struct transfer t;
  const int status =
      transfer_import(a, a->record.served ? IMPORT_PLAN_ALL : IMPORT_PLAN_SETTINGS, &t);
  if (status == CMD_OK) buckets_check(&t);
  json_decref(t.ended);
  a->shared->findings.has_deletions |= t.result.has_undeleted;
  findings_close_early(a);
  return status;
}

static int transfer_conclude(const struct transfer *t) {
  struct attempt *a = t->attempt;
  const struct move_findings *findings = &a->shared->findings;
  struct move_record *r = &a->record;
  if (!volumes_match_stamps(a->move->volumes, r)) {
    log_error("move", "MinIO has run on these volumes during the migration; stop it");
    return CMD_REFUSED;
  }
  buckets_check(t);
  json_object_update(r->buckets, t->ended);
  r->concluded = true;
  r->uncopied = (json_int_t)findings->uncopied + findings->has_unverified;
  r->versions = (json_int_t)a->shared->counted.versions;
  r->bytes = (json_int_t)a->shared->counted.bytes;
  findings_code(a, r->code);
  if (!attempt_state_store(a)) return CMD_FAILED;
  if (r->needs_recheck)
    log_warn("move", "the copy has ended, but the versions from release 0.4.0 are not verified");
  else if (findings->has_unverified)
    log_warn("move", "the copy has ended, but the versions in the notes above are not verified");
  else if (findings->count == 0)
    log_info("move", "everything is migrated and verified: %llu version%s",
             (unsigned long long)r->versions, r->versions == 1 ? "" : "s");
  return CMD_OK;
}

int transfer_run(struct attempt *a) {
  const struct copy_progress *to_copy = &a->shared->to_copy;
  struct transfer t;
  if (!findings_permit_copy(a)) return CMD_OK;
  log_info("move", "migrating %llu version%s with %s; kofn serves when that is done",
           (unsigned long long)to_copy->versions, to_copy->versions == 1 ? "" : "s",
           bytes_words((long long)to_copy->bytes).text);
  a->shared->next_line_ms = 0;
  int status = transfer_import(a, IMPORT_ALL, &t);
  if (status == CMD_OK) status = transfer_conclude(&t);
  json_decref(t.ended);
  return status;
}
