/* watch.c: see watch.h. */
#include "server/client/answer.h"
#include "server/cmd/import/import.h"

#define WATCH container_of(h, struct import_watch, hooks)

static void on_finding(struct import_hooks *h, const struct import_finding *f) {
  json_auto_t *item =
      json_pack("{s:s, s:s, s:s, s:s*, s:s*, s:b}", "kind", f->noun, "name", f->name, "why", f->why,
                "key", f->key, "version_id", f->version_id, "unverified", f->is_unverified);
  WATCH->finding(WATCH, import_finding_name(f->kind), item);
}

static void on_progress(struct import_hooks *h, const struct import_progress *p) {
  struct sentence s = {""};
  import_progress_words(&s, p);
  WATCH->progress(WATCH, s.text);
}

static void on_began(struct import_hooks *h, const char *name) {
  WATCH->bucket_began(WATCH, name);
}

static void on_ended(struct import_hooks *h, const char *name) {
  WATCH->bucket_ended(WATCH, name);
}

static void on_arrived(struct import_hooks *h, const struct copy_candidate *version) {
  WATCH->arrived(WATCH, version);
}

static bool on_had_arrived(struct import_hooks *h, const struct copy_candidate *version) {
  return WATCH->had_arrived(WATCH, version);
}

static bool on_screen(struct import_hooks *h, struct copy_finding *f) {
  return WATCH->screen(WATCH, f);
}

static void on_ledger(struct import_hooks *h, const char *bucket, struct ledger *l) {
  WATCH->repair_ledger_open(WATCH, bucket, l);
}

int import_watched(const struct cmd_args *a, struct import_watch *w) {
  struct import_options o;
  struct import_result result;
  if (cmd_import_options_read(a, &o) != CMD_OK) return CMD_REFUSED;
  o.in_place = true;
  o.scope = w->scope;
  o.whole = w->whole;
  o.volume_flags = w->volume_flags;
  o.has_served = w->has_served;
  o.repairs_disputed = w->repairs_disputed;
  w->hooks = (struct import_hooks){on_finding,
                                   w->progress ? on_progress : nullptr,
                                   .bucket_began = w->bucket_began ? on_began : nullptr,
                                   w->bucket_ended ? on_ended : nullptr,
                                   w->arrived ? on_arrived : nullptr,
                                   w->had_arrived ? on_had_arrived : nullptr,
                                   w->screen ? on_screen : nullptr,
                                   on_ledger};
  const int status = import_perform(&o, &w->hooks, &result);
  w->has_undeleted = result.has_undeleted;
  w->is_complete = result.repair.is_complete;
  return status;
}

void import_item_print(const char *finding, const json_t *item) {
  struct import_finding f = {0,
                             text_of(item, "kind"),
                             text_of(item, "name"),
                             text_of(item, "why"),
                             json_string_value(json_object_get(item, "key")),
                             json_string_value(json_object_get(item, "version_id"))};
  while (strcmp(import_finding_name(f.kind), finding) != 0) f.kind++;
  import_finding_print(&f);
}

void import_notices_watch(struct minio_volume *volume, struct import_watch *watch) {
  watch->hooks.finding = on_finding;
  import_notices_report(volume, &watch->hooks);
}
