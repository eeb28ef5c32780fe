/* record.c: what the cluster remembers of imports, whatever has become of their state files.
 *
 *   SECTION/NAME             the base of a user, key, group, policy or bucket (import/merge.h)
 *   objects/BUCKET/CREATED   {STAMP: SOURCE, ..., "newest_ms": N, "restored_ms": N}
 *   finished/BUCKET          {"created_ms", "before_ms", "source", "left"} (finish.c)
 *
 * A ledger is too large for the cluster. So before and after each copy, a random stamp goes first
 * into the ledger and then into the record. A ledger that lacks a stamp has missed a run. No run
 * has copied a version that is newer than "newest_ms" and than every lease.
 *
 * During a copy the stamp is a lease, RANDOM+EXPIRY_MS, which the run keeps replacing. Until that
 * expires, its run may be alive, so no other run removes the stamp or catches up with it.
 *
 * A run sends only the members that it changes, and the host merges them into the record. */
#include <errno.h>
#include <unistd.h>

#include "config/base/err.h"
#include "server/import/run.h"

#define ROUTE "/admin/v1/imports"
#define FINISHED "finished/"
#define BATCH_RECORDS 64
#define BATCH_BYTES (8u << 10) /* With one more record, a batch still fits a request. */
#define LEASE_MS 300000
#define LEASE_RENEW_MS 60000
#define STAMPS_MAX 100
#define NO_LEDGER "none" /* in place of the source */
#define NAME_BYTES 512

static int batch_send(struct import_run *r, const char *method, const json_t *batch, json_t *into) {
  _cleanup_free_ char *body = json_dumps(batch, JSON_COMPACT);
  json_auto_t *answer = nullptr;
  int status = body ? cmd_ask(r->o->address, method, ROUTE, body, &answer) : -ENOMEM;
  if (status == 200 && into && json_object_update(into, answer) < 0) status = -ENOMEM;
  if (status == 200) return CMD_OK;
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
    bytes += strlen(name) + json_dumpb(record, nullptr, 0, JSON_COMPACT);
    if (--left && json_object_size(batch) < BATCH_RECORDS && bytes < BATCH_BYTES) continue;
    if (batch_send(r, method, batch, into) != CMD_OK) return CMD_FAILED;
    json_object_clear(batch);
    bytes = 0;
  }
  return CMD_OK;
}

/* ---- users and settings ---- */

static json_t *entry_changes(json_t *old, json_t *entry) {
  json_t *changes = json_copy(entry), *hash;
  const char *field;
  json_object_foreach(old, field, hash) {
    if (!json_object_get(entry, field)) json_object_set(changes, field, json_null());
    if (json_equal(hash, json_object_get(entry, field))) json_object_del(changes, field);
  }
  return changes;
}

/* Adds a record for each of the catalog's entries that `except` does not have in the same form. */
static void entries_add(json_t *records, const json_t *catalog, const json_t *except,
                        bool as_null) {
  char path[NAME_BYTES];
  const char *name;
  json_t *entry;
  for (enum catalog_section s = 0; s < CATALOG_SECTIONS; s++)
    json_object_foreach(catalog_entries(catalog, s), name, entry) {
      json_t *old = catalog_entry(except, s, name);
      if (json_equal(entry, old)) continue;
      snprintf(path, sizeof path, "%s/%s", catalog_section_names[s], name);
      json_object_set_new(records, path, as_null ? json_null() : entry_changes(old, entry));
    }
}

int import_recorded_read(struct import_run *r) {
  json_auto_t *names = json_object(), *records = json_object();
  const char *path;
  json_t *record;
  entries_add(names, r->found.catalog, nullptr, true);
  entries_add(names, r->base, nullptr, true);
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
  return records_send(r, "PUT", records, nullptr);
}

/* ---- finished buckets ---- */

int import_marks_read(struct import_run *r, const json_t *buckets, bool quiet, json_t *marks) {
  json_auto_t *names = json_object(), *records = quiet ? nullptr : json_object();
  char path[NAME_BYTES];
  const char *name;
  json_t *record;
  json_object_foreach((json_t *)buckets, name, record) {
    snprintf(path, sizeof path, FINISHED "%s", name);
    json_object_set_new(names, path, json_null());
  }
  _cleanup_free_ char *body = quiet ? json_dumps(names, JSON_COMPACT) : nullptr;
  if (quiet ? cmd_ask(r->o->address, "POST", ROUTE, body, &records) != 200
            : records_send(r, "POST", names, records) != CMD_OK)
    return CMD_FAILED;
  json_object_foreach(records, name, record) {
    if (json_object_get(names, name)) json_object_set(marks, name + strlen(FINISHED), record);
  }
  return CMD_OK;
}

int import_mark_write(struct import_run *r, const char *bucket, json_t *mark) {
  char path[NAME_BYTES];
  snprintf(path, sizeof path, FINISHED "%s", bucket);
  json_auto_t *records = json_pack("{s:O}", path, mark);
  return batch_send(r, "PUT", records, nullptr);
}

/* ---- objects ---- */

bool import_ledger_has_stamp(struct ledger *l, const char *stamp) {
  return ledger_is_marked(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(stamp)});
}

/* Returns 0 if the stamp is no lease. */
static uint64_t stamp_expiry_ms(const char *stamp) {
  const char *plus = strchr(stamp, '+');
  return plus ? strtoull(plus + 1, nullptr, 10) : 0;
}

static void stamp_add(json_t *changes, const char *source, uint64_t expiry_ms,
                      char stamp[IMPORT_STAMP_BYTES]) {
  unsigned long long random;
  env_random(fiber_env(), &random, sizeof random);
  snprintf(stamp, IMPORT_STAMP_BYTES, "%016llx+%llu", random, (unsigned long long)expiry_ms);
  json_object_set_new(changes, stamp, json_string(source));
}

/* A new stamp replaces the run's own, and the expired ones of this source that the ledger has. */
static json_t *stamps_renew(const struct import_run *r, struct import_runs *runs, struct ledger *l,
                            json_t *old, bool as_lease) {
  char source[IMPORT_SOURCE_ID_BYTES];
  const bool is_full = json_object_size(old) >= STAMPS_MAX;
  const uint64_t now_ms = env_wall_ms(fiber_env());
  uint64_t last_expiry_ms = 0;
  json_t *changes = json_object(), *of;
  const char *stamp;
  import_source_id(r, source);
  if (runs->stamp[0]) json_object_set(changes, runs->stamp, json_null());
  json_object_foreach(old, stamp, of) {
    if (!json_is_string(of) || strcmp(stamp, runs->stamp) == 0) continue;
    last_expiry_ms = MAX(last_expiry_ms, stamp_expiry_ms(stamp));
    if (is_full || (stamp_expiry_ms(stamp) < now_ms && strcmp(json_string_value(of), source) == 0 &&
                    import_ledger_has_stamp(l, stamp)))
      json_object_set(changes, stamp, json_null());
  }
  runs->newest_ms = MAX(runs->newest_ms, MIN(last_expiry_ms, now_ms));
  /* One that no ledger has stands for them all. */
  if (is_full) stamp_add(changes, source, last_expiry_ms, runs->stamp);
  stamp_add(changes, source, as_lease ? now_ms + LEASE_MS : 0, runs->stamp);
  runs->renewed_ms = now_ms;
  /* After a power cut, the stamp must not vouch for entries that are lost. */
  if (l->err == 0 && fsync(l->fd) < 0) l->err = -errno;
  ledger_mark(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(runs->stamp)});
  if (l->err == 0 && fsync(l->fd) < 0) l->err = -errno;
  return changes;
}

/* *ret_record is NULL if there is none. */
static int runs_read(struct import_run *r, const struct import_runs *runs, json_t **ret_record) {
  json_auto_t *names = json_pack("{s:n}", runs->name), *records = json_object();
  if (batch_send(r, "POST", names, records) != CMD_OK) return CMD_FAILED;
  *ret_record = json_incref(json_object_get(records, runs->name));
  return CMD_OK;
}

/* Starts `runs` from the bucket's record. A `created_ms` of 0 is a failure to ask for it. */
static int runs_find(struct import_run *r, const char *bucket, uint64_t created_ms,
                     struct import_runs *runs, json_t **ret_record) {
  *runs = (struct import_runs){0};
  if (!created_ms)
    return import_report_error(r, CMD_FAILED, "the bucket %s: %s", bucket,
                               err_words(ERR_UNAVAILABLE));
  snprintf(runs->name, sizeof runs->name, "objects/%s/%llu", bucket,
           (unsigned long long)created_ms);
  if (runs_read(r, runs, ret_record) != CMD_OK) return CMD_FAILED;
  runs->is_recorded = *ret_record != nullptr;
  runs->newest_ms = (uint64_t)number_of(*ret_record, "newest_ms");
  runs->restored_ms = (uint64_t)number_of(*ret_record, "restored_ms");
  return CMD_OK;
}

/* Takes `changes`. */
static int runs_write(struct import_run *r, const struct import_runs *runs, json_t *changes) {
  json_object_set_new(changes, "newest_ms", json_integer((json_int_t)runs->newest_ms));
  json_object_set_new(changes, "restored_ms", json_integer((json_int_t)runs->restored_ms));
  json_auto_t *records = json_pack("{s:o}", runs->name, changes);
  return batch_send(r, "PUT", records, nullptr);
}

int import_runs_begin(struct import_run *r, const char *bucket, uint64_t created_ms,
                      struct ledger *l, struct import_runs *runs) {
  json_auto_t *record = nullptr;
  const char *stamp;
  json_t *source;
  if (runs_find(r, bucket, created_ms, runs, &record) != CMD_OK) return CMD_FAILED;
  runs->began_ms = env_wall_ms(fiber_env());
  if (!runs->newest_ms) runs->newest_ms = runs->began_ms;
  if (runs_write(r, runs, stamps_renew(r, runs, l, record, true)) != CMD_OK) return CMD_FAILED;
  runs->missed = json_object();
  json_object_foreach(record, stamp, source) {
    if (json_is_string(source) && !import_ledger_has_stamp(l, stamp))
      json_object_set(runs->missed, stamp, source);
  }
  return CMD_OK;
}

/* A failure stops no copy, because the lease outlasts several attempts. */
void import_runs_renew(struct import_run *r, struct import_runs *runs, struct ledger *l) {
  if (!runs->missed || env_wall_ms(fiber_env()) - runs->renewed_ms < LEASE_RENEW_MS) return;
  json_auto_t *records = json_pack("{s:o}", runs->name, stamps_renew(r, runs, l, nullptr, true));
  json_auto_t *answer = nullptr;
  _cleanup_free_ char *body = json_dumps(records, JSON_COMPACT);
  if (body) (void)!cmd_ask(r->o->address, "PUT", ROUTE, body, &answer);
}

int import_runs_end(struct import_run *r, struct import_runs *runs, struct ledger *l,
                    bool has_caught_up) {
  json_auto_t *missed = TAKE(runs->missed), *record = nullptr;
  const char *stamp;
  json_t *source;
  if (!missed) return CMD_OK;
  json_object_foreach(has_caught_up ? missed : nullptr, stamp, source) {
    if (stamp_expiry_ms(stamp) < runs->began_ms)
      ledger_mark(l, LEDGER_STAMP, &(struct copy_candidate){slice_str(stamp)});
  }
  if (runs_read(r, runs, &record) != CMD_OK) return CMD_FAILED;
  return runs_write(r, runs, stamps_renew(r, runs, l, record, false));
}

int import_runs_add(struct import_run *r, const char *bucket, uint64_t newest_ms, bool is_restore) {
  json_auto_t *record = nullptr;
  struct import_runs runs;
  const char *stamp;
  if (runs_find(r, bucket, import_bucket_created_ms(r, bucket), &runs, &record) != CMD_OK)
    return CMD_FAILED;
  json_t *changes = json_object(), *unused;
  json_object_foreach(record, stamp, unused) {
    if (strcmp(text_of(record, stamp), NO_LEDGER) == 0)
      json_object_set(changes, stamp, json_null());
  }
  stamp_add(changes, NO_LEDGER, 0, runs.stamp);
  runs.newest_ms = newest_ms;
  if (is_restore) runs.restored_ms = newest_ms;
  return runs_write(r, &runs, changes);
}

int import_bucket_was_restored(struct import_run *r, const char *bucket, bool *ret_restored) {
  json_auto_t *record = nullptr;
  struct import_runs runs;
  if (runs_find(r, bucket, import_bucket_created_ms(r, bucket), &runs, &record) != CMD_OK)
    return CMD_FAILED;
  *ret_restored = runs.restored_ms > 0;
  return CMD_OK;
}
