/* record.c: what the cluster remembers of imports, whatever has become of their state files.
 *
 *   SECTION/NAME             the base of a user, key, group, policy or bucket (import/merge.h)
 *   objects/BUCKET/CREATED   {"stamps": {STAMP: SOURCE}, "newest_ms": N, "running": BOOL}
 *
 * A ledger is too large for the cluster. So before and after each copy, a random stamp goes first
 * into the ledger and then into the record. A ledger that lacks a stamp has missed a run. No run
 * has copied a version that is newer than "newest_ms", unless one is "running" or was killed. */
#include <errno.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "server/cmd/import/run.h"

#define ROUTE "/admin/v1/imports"
#define BATCH_RECORDS 64
#define BATCH_BYTES (8u << 10) /* With one more record, a batch still fits a request. */
#define STAMP_BYTES 8
#define STAMPS_MAX 100
#define NAME_BYTES 512

/* A host of an earlier release keeps no records. */
static int batch_send(struct import_run *r, const char *method, const json_t *batch, json_t *into) {
  _cleanup_free_ char *body = json_dumps(batch, JSON_COMPACT);
  json_auto_t *answer = NULL;
  int status = body ? cmd_ask(r->a->address, method, ROUTE, body, &answer) : -ENOMEM;
  if (status == 200 && into && json_object_update(into, answer) < 0) status = -ENOMEM;
  if (status == 200 || route_is_unknown(answer)) return CMD_OK;
  return import_report_error(r, CMD_FAILED, "cannot %s kofn's record of imports: %s",
                             into ? "read" : "write",
                             status < 0 ? err_words(status) : text_of(answer, "error"));
}

/* POST reads the named records into `into`, and PUT writes them. */
static int records_send(struct import_run *r, const char *method, json_t *records, json_t *into) {
  json_auto_t *batch = json_object();
  size_t left = json_object_size(records), bytes = 0;
  const char *name;
  json_t *record;
  json_object_foreach(records, name, record) {
    json_object_set(batch, name, record);
    bytes += strlen(name) + json_dumpb(record, NULL, 0, JSON_COMPACT);
    if (--left && json_object_size(batch) < BATCH_RECORDS && bytes < BATCH_BYTES) continue;
    if (batch_send(r, method, batch, into) != CMD_OK) return CMD_FAILED;
    json_object_clear(batch);
    bytes = 0;
  }
  return CMD_OK;
}

/* ---- users and settings ---- */

/* Adds a record for each of the catalog's entries that `except` does not have in the same form. */
static void entries_add(json_t *records, const json_t *catalog, const json_t *except,
                        bool as_null) {
  char path[NAME_BYTES];
  const char *name;
  json_t *entry;
  for (enum catalog_section s = 0; s < CATALOG_SECTIONS; s++)
    json_object_foreach(catalog_entries(catalog, s), name, entry) {
      if (json_equal(entry, catalog_entry(except, s, name))) continue;
      snprintf(path, sizeof path, "%s/%s", catalog_section_names[s], name);
      json_object_set(records, path, as_null ? json_null() : entry);
    }
}

int import_recorded_read(struct import_run *r) {
  json_auto_t *names = json_object(), *records = json_object();
  const char *path;
  json_t *record;
  if (r->watch) return CMD_OK; /* A migration in place keeps its state with the host's. */
  entries_add(names, r->found.catalog, NULL, true);
  entries_add(names, r->base, NULL, true);
  if (records_send(r, "POST", names, records) != CMD_OK) return CMD_FAILED;
  json_decref(r->recorded);
  r->recorded = catalog_new();
  json_object_foreach(records, path, record) {
    const size_t len = strcspn(path, "/");
    if (path[len])
      json_object_set(json_object_getn(r->recorded, path, len), path + len + 1, record);
  }
  return CMD_OK;
}

int import_recorded_write(struct import_run *r, const json_t *next) {
  json_auto_t *records = json_object();
  entries_add(records, r->recorded, next, true);
  entries_add(records, next, r->recorded, false);
  return records_send(r, "PUT", records, NULL);
}

/* ---- objects ---- */

bool import_ledger_has_stamp(struct ledger *l, const char *stamp) {
  return ledger_is_marked(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(stamp)});
}

static void stamp_make(char stamp[2 * STAMP_BYTES + 1]) {
  uint8_t bytes[STAMP_BYTES];
  env_random(fiber_env(), bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, stamp);
}

/* The new stamp replaces those of this source that the ledger has. */
static json_t *stamps_renew(const struct import_run *r, struct ledger *l, json_t *old) {
  char source[IMPORT_SOURCE_ID_BYTES], fresh[2 * STAMP_BYTES + 1];
  json_t *stamps = json_object(), *of;
  const char *stamp;
  import_source_id(r, source);
  json_object_foreach(old, stamp, of) {
    if (strcmp(text_of(old, stamp), source) != 0 || !import_ledger_has_stamp(l, stamp))
      json_object_set(stamps, stamp, of);
  }
  if (json_object_size(stamps) >= STAMPS_MAX) { /* One that no ledger has stands for them all. */
    json_object_clear(stamps);
    stamp_make(fresh);
    json_object_set_new(stamps, fresh, json_string(source));
  }
  stamp_make(fresh);
  json_object_set_new(stamps, fresh, json_string(source));
  /* After a power cut, the stamp must not vouch for entries that are lost. */
  if (l->err == 0 && fsync(l->fd) < 0) l->err = -errno;
  ledger_mark(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(fresh)});
  if (l->err == 0 && fsync(l->fd) < 0) l->err = -errno;
  return stamps;
}

/* *ret_record is NULL if there is none. */
static int runs_read(struct import_run *r, const struct import_runs *runs, json_t **ret_record) {
  json_auto_t *names = json_pack("{s:n}", runs->name), *records = json_object();
  if (batch_send(r, "POST", names, records) != CMD_OK) return CMD_FAILED;
  *ret_record = json_incref(json_object_get(records, runs->name));
  return CMD_OK;
}

static int runs_write(struct import_run *r, const struct import_runs *runs, struct ledger *l,
                      const json_t *old, bool running) {
  json_auto_t *records =
      json_pack("{s:{s:o, s:I, s:b}}", runs->name, "stamps",
                stamps_renew(r, l, json_object_get(old, "stamps")), "newest_ms",
                MAX((json_int_t)runs->newest_ms, number_of(old, "newest_ms")), "running", running);
  return batch_send(r, "PUT", records, NULL);
}

int import_runs_begin(struct import_run *r, const char *bucket, uint64_t created_ms,
                      struct ledger *l, struct import_runs *runs) {
  json_auto_t *record = NULL;
  const char *stamp;
  json_t *source;
  *runs = (struct import_runs){0};
  snprintf(runs->name, sizeof runs->name, "objects/%s/%llu", bucket,
           (unsigned long long)created_ms);
  if (runs_read(r, runs, &record) != CMD_OK) return CMD_FAILED;
  runs->is_recorded = record != NULL;
  runs->newest_ms = (uint64_t)number_of(record, "newest_ms");
  if (!json_is_false(json_object_get(record, "running")))
    runs->newest_ms = MAX(runs->newest_ms, env_wall_ms(fiber_env()));
  if (runs_write(r, runs, l, record, true) != CMD_OK) return CMD_FAILED;
  runs->missed = json_object();
  json_object_foreach(json_object_get(record, "stamps"), stamp, source) {
    if (!import_ledger_has_stamp(l, stamp)) json_object_set(runs->missed, stamp, source);
  }
  return CMD_OK;
}

int import_runs_end(struct import_run *r, struct import_runs *runs, struct ledger *l,
                    bool has_caught_up) {
  json_auto_t *missed = TAKE(runs->missed), *record = NULL;
  const char *stamp;
  json_t *source;
  if (!missed) return CMD_OK;
  json_object_foreach(has_caught_up ? missed : NULL, stamp, source) {
    ledger_mark(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(stamp)});
  }
  if (runs_read(r, runs, &record) != CMD_OK) return CMD_FAILED;
  return runs_write(r, runs, l, record, false);
}
