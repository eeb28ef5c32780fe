/* recheck.c: runs `kofn import --repair` for a store that release 0.4.0 has migrated, and turns its
 * report into lines of the log. All of this happens in a child. */
#include "config/config.h"
#include "server/client/answer.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"

struct recheck {
  struct import_watch watch;
  struct attempt *attempt;
  bool has_failures;
};

static void on_finding(struct import_watch *watch, const char *finding, const json_t *item) {
  const enum log_level level = strcmp(finding, "note") == 0 ? LOG_WARN : LOG_ERROR;
  container_of(watch, struct recheck, watch)->has_failures |=
      level == LOG_ERROR && strcmp(finding, "left") != 0;
  if (json_object_get(item, "key"))
    log_line(level, "move", "%s/%s, version %s: %s", text_of(item, "name"), text_of(item, "key"),
             text_of(item, "version_id"), text_of(item, "why"));
  else
    log_line(level, "move", "%s", text_of(item, "why"));
}

static void on_progress(struct import_watch *watch, const char *words) {
  move_progress_show(container_of(watch, struct recheck, watch)->attempt,
                     "checking the earlier migration: ", words);
}

static void on_ledger_open(struct import_watch *watch, const char *bucket, struct ledger *l) {
  const struct attempt *a = container_of(watch, struct recheck, watch)->attempt;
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

static int repair_run(struct attempt *a, bool disputed) {
  struct recheck r = {{on_finding, on_progress, .repair_ledger_open = on_ledger_open}, a};
  r.watch.repairs_disputed = disputed;
  transfer_child_prepare(a);
  log_info("move", "looking for objects that release 0.4.0 has misread from MinIO's drives");
  const int status = volumes_import(
      a->move->volumes, (struct cmd_args){.address = a->admin_address, .repair = "--repair"},
      &r.watch);
  const bool is_complete =
      r.watch.is_complete && a->record.concluded && has_only_migrated_buckets(a);
  a->shared->uncopied_after_repair = (is_complete ? 0 : a->record.uncopied) + r.has_failures;
  return status;
}

int recheck_run(struct attempt *a) {
  return repair_run(a, false);
}

/* Unlike the copy, the repair can put a version beneath newer ones. */
int recheck_finish(struct attempt *a) {
  const bool is_due = a->record.inherits_consent && a->shared->findings.drops_lock;
  return is_due && findings_permit_copy(a) ? repair_run(a, true) : CMD_OK;
}
