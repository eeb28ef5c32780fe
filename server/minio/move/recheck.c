/* recheck.c: runs the import's repair for a store that release 0.4.0 has migrated, and logs its
 * findings. All of this happens in a child. */
#include "config/config.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"

struct recheck {
  struct import_hooks hooks;
  struct attempt *attempt;
  struct import_result result;
  bool has_failures;
};

static void on_finding(struct import_hooks *hooks, const struct import_finding *f) {
  const enum log_level level = f->kind == IMPORT_NOTE ? LOG_WARN : LOG_ERROR;
  const bool is_failure = f->kind != IMPORT_NOTE && f->kind != IMPORT_LEFT;
  container_of(hooks, struct recheck, hooks)->has_failures |= is_failure;
  if (f->key)
    log_line(level, "move", "%s/%s, version %s: %s", f->name, f->key, f->version_id ?: "", f->why);
  else
    log_line(level, "move", "%s", f->why);
}

static void on_progress(struct import_hooks *hooks, const struct import_progress *progress) {
  move_progress_show(container_of(hooks, struct recheck, hooks)->attempt,
                     "checking the earlier migration: ", progress);
}

static void on_ledger_open(struct import_hooks *hooks, const char *bucket, struct ledger *l) {
  const struct attempt *a = container_of(hooks, struct recheck, hooks)->attempt;
  *l = (struct ledger){.fd = -1, .err = -ENOENT};
  if (a->record.state_is_lost) return; /* A ledger that is still there may be outdated. */
  move_ledger_open(a->move->config->server.state_dir, bucket, l);
  l->hides_etags = a->move->config->encryption.key_count > 0;
}

/* The repair does not see a directory that is no bucket, such as one with an invalid name. */
static bool has_only_migrated_buckets(const struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  bool result = true;
  for (unsigned i = 0; i < volumes->count; i++) {
    DIR *list = opendir(volumes->paths[i]);
    if (!list) return false;
    for (const struct dirent *entry; (entry = readdir(list));)
      result &= entry->d_name[0] == '.' || entry->d_type == DT_REG ||
                strcmp(entry->d_name, "lost+found") == 0 ||
                json_object_get(a->record.buckets, entry->d_name);
    closedir(list);
  }
  return result;
}

/* If so, the repair's own failures replace what the record has counted as not copied. */
static bool has_covered_all(const struct recheck *r) {
  return r->result.repair.is_complete && r->attempt->record.concluded &&
         has_only_migrated_buckets(r->attempt);
}

static int repair_run(struct attempt *a, bool disputed) {
  struct recheck r = {{on_finding, on_progress, .repair_ledger_open = on_ledger_open}, a};
  const struct import_options options = {
      .address = a->admin_address, .repair = true, .repairs_disputed = disputed};
  transfer_child_prepare(a);
  log_info("move", "looking for objects that release 0.4.0 has misread from MinIO's drives");
  const int status = volumes_import(a->move->volumes, options, &r.hooks, &r.result);
  a->shared->uncopied_after_repair =
      (has_covered_all(&r) ? 0 : a->record.uncopied) + r.has_failures;
  return status;
}

int recheck_run(struct attempt *a) {
  return repair_run(a, false);
}

/* Release 0.4.0 has left out a version whose lock only some drives have, such as a legal hold that
 * was set while one drive was offline. The operator has given the code that lets it in without. */
static bool may_add_disputed(const struct attempt *a) {
  return a->record.inherits_consent && a->shared->findings.drops_lock && findings_permit_copy(a);
}

/* Unlike the copy, the repair can put a version beneath newer ones. */
int recheck_finish(struct attempt *a) {
  return may_add_disputed(a) ? repair_run(a, true) : CMD_OK;
}
