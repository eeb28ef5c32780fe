/* settings.c: gives kofn the source's users and settings, as a catalog that the admin port applies.
 *
 *   export kofn's catalog -> merge (import/merge.h) -> plan or apply -> keep the new base
 *
 * The base is a file in the home of the user who runs the command, one for each pair of source and
 * cluster. Without it, a run takes every value that kofn has for an operator's, and the cluster's
 * record (record.c) tells what was removed. Release 0.4.0 has left none, and a backup has none,
 * so a run without the base also adds no rights if it finds the traces of an earlier import. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/util/file.h"
#include "server/catalog/parse.h"
#include "server/catalog/plan.h"
#include "server/catalog/write.h"
#include "server/copy/history.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"
#include "server/import/run.h"

#define OTHER_SOURCES_MAX 64

/* ---- the base ---- */

void import_source_id(const struct import_run *r, char out[IMPORT_SOURCE_ID_BYTES]) {
  const char *url = text_of(r->profile, "url");
  uint8_t sum[SHA256_LEN];
  const size_t len = strlen(url) - (url[0] && url[strlen(url) - 1] == '/');
  hmac_sha256(slice_str(text_of(r->status, "cluster_id")), slice_of(url, len), sum);
  hex_encode(sum, IMPORT_SOURCE_ID_BYTES / 2, out);
}

static bool state_path(const struct import_run *r, const char *end, char out[PATH_MAX]) {
  const char *state = cmd_env("XDG_STATE_HOME"), *home = cmd_env("HOME");
  char hex[IMPORT_SOURCE_ID_BYTES];
  import_source_id(r, hex);
  return (state || home) && snprintf(out, PATH_MAX, "%s%s/kofn/import-%s%s", state ? state : home,
                                     state ? "" : "/.local/state", hex, end) < PATH_MAX - 8;
}

static json_t *base_load(struct import_run *r) {
  char path[PATH_MAX];
  json_t *base = state_path(r, ".json", path) ? json_load_file(path, 0, nullptr) : nullptr;
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++)
    if (!json_is_object(catalog_entries(base, (enum catalog_section)s))) json_decref(TAKE(base));
  r->has_base_file = base != nullptr;
  return base ? base : catalog_new();
}

static void folders_make(char *path) {
  for (char *slash = path; (slash = strchr(slash + 1, '/'));) {
    *slash = 0;
    mkdir(path, 0700); /* Opening the file names the failure. */
    *slash = '/';
  }
}

static int base_write(const json_t *base, char *path) {
  _cleanup_free_ char *text = json_dumps(base, JSON_COMPACT);
  folders_make(path);
  return text ? file_replace(path, slice_str(text), 0600) : -ENOMEM;
}

/* A migration in place cannot do without the base. */
static int base_keep(struct import_run *r, json_t *next) {
  char path[PATH_MAX];
  if (json_equal(r->base, next)) return CMD_OK;
  json_decref(r->base);
  r->base = json_incref(next);
  if (r->discards_base) return CMD_OK;
  const bool has_path = state_path(r, ".json", path);
  const int err = has_path ? base_write(next, path) : -ENOENT;
  if (err < 0 && r->o->in_place)
    return import_report_error(r, CMD_FAILED, "cannot write %s: %s", path, err_words(err));
  if (err < 0)
    import_note(&r->found, CATALOG_USERS, "*",
                "a later run will not update changed users and settings without --force, because "
                "%s%s%s",
                has_path ? path : "HOME is not set", has_path ? ": " : "",
                has_path ? err_words(err) : "");
  return CMD_OK;
}

/* Returns what the admin port says of kofn's bucket, or NULL. */
static json_t *bucket_ask(const struct import_run *r, const char *bucket) {
  json_auto_t *report = nullptr;
  if (cmd_ask_about(r->o->address, "/admin/v1/buckets?bucket=", bucket, &report) != 200)
    return nullptr;
  return json_incref(json_array_get(json_object_get(report, "buckets"), 0));
}

uint64_t import_bucket_created_ms(const struct import_run *r, const char *bucket) {
  json_auto_t *row = bucket_ask(r, bucket);
  return (uint64_t)number_of(row, "created");
}

/* A bucket that has been made anew gets a new ledger. */
int import_ledger_path(const struct import_run *r, const char *bucket, char out[PATH_MAX]) {
  json_auto_t *row = bucket_ask(r, bucket);
  char end[128];
  if (!row) return ERR_UNAVAILABLE;
  snprintf(end, sizeof end, "-%s-%lld.copied", text_of(row, "name"), number_of(row, "created"));
  if (!state_path(r, end, out)) return -ENOENT;
  folders_make(out);
  return 0;
}

void import_ledger_open(const struct import_run *r, const char *bucket, struct ledger *l) {
  char path[PATH_MAX];
  *l = (struct ledger){.fd = -1, .err = import_ledger_path(r, bucket, path)};
  /* --repair would take an empty ledger for proof that nothing was copied. */
  if (l->err == 0 && (r->o->verify || r->o->verify_bytes) && access(path, F_OK) < 0)
    l->err = -errno;
  if (l->err == 0) ledger_open(l, path);
}

/* ---- the admin port ---- */

int import_cluster_read(struct import_run *r) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  json_auto_t *report =
      cmd_catalog_job(r->o->address, "GET", "/admin/v1/catalog?secrets=true", nullptr);
  if (!report) return CMD_FAILED;
  if (strcmp(text_of(report, "state"), "done") != 0)
    return import_report_error(r, CMD_FAILED, "cannot read kofn's users and buckets: %s",
                               text_of(report, "error"));
  if (catalog_parse(slice_str(text_of(report, "catalog")), nullptr, &parsed) < 0) {
    const json_t *problem = json_array_get(parsed.problems, 0);
    return import_report_error(r, CMD_FAILED, "cannot read kofn's catalog: %s: %s",
                               text_of(problem, "where"), text_of(problem, "cause"));
  }
  json_decref(r->cluster);
  r->cluster = TAKE(parsed.catalog);
  return CMD_OK;
}

int import_settings_read(struct import_run *r) {
  r->base = base_load(r);
  return import_cluster_read(r);
}

static bool catalog_is_empty(const json_t *catalog) {
  size_t count = 0;
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++)
    count += json_object_size(catalog_entries(catalog, (enum catalog_section)s));
  return count == 0;
}

/* Merges, and has the host plan or apply the result. Returns its report, or NULL after an error. */
static json_t *merge_send(struct import_run *r, struct import_merge *m, const char *path) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  int err = import_merge(m, &r->found);
  if (err == 0 && catalog_is_empty(m->wanted))
    return json_pack("{s:s, s:[]}", "state", "done", "changes");
  if (err == 0) err = catalog_write(m->wanted, true, &text);
  put_u8(&text, 0);
  if (err < 0 || text.failed) {
    import_report_error(r, CMD_FAILED, "cannot write the catalog: %s",
                        err_words(err < 0 ? err : ERR_TOO_LARGE));
    return nullptr;
  }
  json_t *report = cmd_catalog_job(r->o->address, "POST", path, (const char *)text.data);
  explicit_bzero(text.data, text.len);
  return report;
}

static struct import_merge merge_of(const struct import_run *r, enum import_stage stage) {
  /* `kofn minio remove` asks only what the source has in addition. */
  const bool minds_deletions = !(r->o->in_place && r->o->verify);
  return (struct import_merge){.cluster = r->cluster,
                               .base = r->base,
                               .recorded = r->recorded,
                               .stage = stage,
                               .ended = r->ended,
                               .knows_users = r->knows_users && minds_deletions,
                               .knows_buckets = !r->o->buckets && minds_deletions,
                               .force = r->o->force,
                               .deletes = r->o->deletes,
                               .in_place = r->o->in_place,
                               .base_key = text_if_set(r->profile, "base_key")};
}

static int report_failed(struct import_run *r, const json_t *report) {
  const json_t *problem = json_array_get(json_object_get(report, "problems"), 0);
  if (!report) return CMD_FAILED;
  return import_report_error(r, CMD_FAILED, "kofn rejects the users and settings: %s%s%s",
                             text_of(problem, "where"), problem ? ": " : "",
                             problem ? text_of(problem, "cause") : text_of(report, "error"));
}

/* Keys go before their users, and those before their groups and policies. */
static json_t *deletions_of(const json_t *gone) {
  json_t *changes = json_array(), *entry;
  const char *name;
  for (unsigned s = CATALOG_BUCKETS; s-- > 0;)
    json_object_foreach(catalog_entries(gone, (enum catalog_section)s), name, entry) {
      json_array_append_new(changes, json_pack("{s:s, s:s, s:s, s:[]}", "action", "delete", "kind",
                                               catalog_entry_nouns[s], "name", name, "fields"));
    }
  return changes;
}

/* ---- the plan ---- */

/* A host that has MinIO's variables has the key pair of MinIO's root in its configuration. */
static _waits_ bool pair_is_there(struct import_run *r, const char *where) {
  const char *access_key = text_of(r->profile, "access_key");
  if (strncmp(where, "keys.", strlen("keys.")) != 0 ||
      strcmp(where + strlen("keys."), access_key) != 0 || !import_target_knows_pair(r))
    return false;
  const json_t *key = catalog_entry(r->offered, CATALOG_KEYS, access_key);
  r->needs.has_root_pair = strcmp(text_of(key, "user"), S3_ROOT_NAME) == 0;
  return json_object_del(catalog_entries(r->found.catalog, CATALOG_KEYS), access_key) == 0;
}

static void refusal_keep(struct import_run *r, const json_t *problem) {
  if (!r->refusal[0])
    snprintf(r->refusal, sizeof r->refusal, "of %s: %s", text_of(problem, "where"),
             text_of(problem, "cause"));
}

/* Returns false if another plan would get no further. */
static _waits_ bool problems_drop(struct import_run *r, const json_t *problems) {
  json_auto_t *before = json_deep_copy(r->found.catalog);
  const json_t *one;
  size_t i;
  json_array_foreach(problems, i, one) {
    if (pair_is_there(r, text_of(one, "where")) || import_drop_problem(&r->found, one, false))
      continue;
    refusal_keep(r, one);
    import_drop_problem(&r->found, one, true);
  }
  if (!json_equal(before, r->found.catalog)) return true;
  refusal_keep(r, json_array_get(problems, 0));
  return false;
}

static void lost_base_note(struct import_run *r) {
  char path[PATH_MAX];
  import_note(
      &r->found, CATALOG_USERS, "*",
      "the state file (%s) is missing or does not explain all differences in kofn. If an earlier "
      "import created these users and settings, run this one as the same user on the same machine, "
      "with the same --from. If that file is gone or predates a site restore, --plan --force lists "
      "what would change, and --force imports the source's users and settings; it overwrites no "
      "object",
      state_path(r, ".json", path) ? path : "HOME is not set");
}

/* A plan names only some problems at a time. Each round leaves something out, so the loop ends. */
_waits_ int import_settings_plan(struct import_run *r, json_t **ret_changes) {
  if (r->o->objects_only) return CMD_OK;
  if (!r->o->in_place && import_recorded_read(r) != CMD_OK) return CMD_FAILED;
  _cleanup_(import_merge_free) struct import_merge m = merge_of(r, IMPORT_WHOLE);
  for (;;) {
    json_auto_t *report = merge_send(r, &m, "/admin/v1/catalog/plan");
    const json_t *problems = json_object_get(report, "problems");
    if (strcmp(text_of(report, "state"), "done") == 0) {
      *ret_changes = json_incref(json_object_get(report, "changes"));
      json_auto_t *deletions = deletions_of(m.gone);
      json_array_extend(*ret_changes, deletions);
      if (m.lacks_base && !r->o->in_place) lost_base_note(r);
      r->result.has_undeleted = m.has_undeleted;
      return CMD_OK;
    }
    if (!problems) return report_failed(r, report);
    if (!problems_drop(r, problems)) return CMD_OK;
  }
}

/* ---- a run without the base ---- */

/* The ledgers that imports from other addresses have left for one of kofn's buckets. */
struct others {
  struct ledger ledgers[OTHER_SOURCES_MAX];
  size_t count;
};

static void others_close(struct others *o) {
  while (o->count) ledger_close(&o->ledgers[--o->count]);
}

/* Returns false if there are none, or if they may not tell all that was copied. */
static bool others_open(const struct import_run *r, const char *bucket, struct others *o) {
  char folder[PATH_MAX], path[2 * PATH_MAX];
  if (import_ledger_path(r, bucket, folder) < 0) return false;
  char *own = strrchr(folder, '/');
  *own++ = 0;
  const size_t start = strlen("import-0123456789abcdef");
  DIR *dir = opendir(folder);
  if (!dir) return false;
  bool is_whole = true;
  for (const struct dirent *e; is_whole && (e = readdir(dir));) {
    if (strlen(e->d_name) < start || strcmp(e->d_name + start, own + start) != 0) continue;
    if (strcmp(e->d_name, own) == 0) continue;
    is_whole = o->count < OTHER_SOURCES_MAX;
    if (!is_whole) break;
    struct ledger *l = &o->ledgers[o->count++];
    snprintf(path, sizeof path, "%s/%s", folder, e->d_name);
    ledger_open(l, path);
    is_whole = !ledger_is_marked(l, LEDGER_LATE, &(struct copy_candidate){0});
  }
  closedir(dir);
  return is_whole && o->count;
}

/* Returns 1, 0 or an error. The copy of a "null" version may have an id of its own. */
static int others_have(struct others *o, const struct copy_version *v) {
  const struct copy_candidate as_listed = {v->key, v->id, v->time_ms, .etag = v->etag};
  const struct copy_candidate as_null = {v->key, SLICE_LIT("null"), v->time_ms, .etag = v->etag};
  for (struct ledger *l = o->ledgers; l < o->ledgers + o->count; l++) {
    if (ledger_has(l, &as_listed) || ledger_has(l, &as_null)) return 1;
    if (l->err < 0) return l->err;
  }
  return 0;
}

/* Returns whether the ledgers have all of kofn's imported versions, or none of the source's. */
static _waits_ bool others_explain(struct others *o, struct copy_store *store, bool is_kofn) {
  _cleanup_(lister_free) struct lister l = {store};
  char why[WHY_BYTES];
  for (const struct copy_version *v;
       !import_stopped && (v = lister_next(&l, LIST_PAGE_MAX, why));) {
    if (is_kofn && (!v->imported || v->replica)) continue;
    if (others_have(o, v) != (is_kofn ? 1 : 0)) return false;
  }
  return !import_stopped && !l.outcome;
}

static bool others_have_stamps(struct others *o, json_t *stamps) {
  const char *stamp;
  json_t *unused;
  json_object_foreach(stamps, stamp, unused) {
    size_t i = 0;
    while (i < o->count && !import_ledger_has_stamp(&o->ledgers[i], stamp)) i++;
    if (i == o->count) return false;
  }
  return true;
}

/* Another address alone proves nothing, because one source can have several. */
_waits_ bool import_is_of_other_sources(struct import_run *r, const char *bucket, json_t *stamps) {
  _cleanup_(others_close) struct others o = {0};
  if (!others_open(r, bucket, &o) || !others_have_stamps(&o, stamps)) return false;
  const struct copy_source from = import_copy_source(r);
  struct copy_store source = {from.ops, from.arg, .bucket = slice_str(bucket)};
  struct copy_store target = import_target_store(r, bucket);
  char why[WHY_BYTES];
  if (source.ops->survey(&source, SLICE_LIT(""), &source.traits, why)) return false;
  return others_explain(&o, &source, false) && (stamps || others_explain(&o, &target, true));
}

static _waits_ int bucket_has_imports(struct import_run *r, const char *bucket, bool *found) {
  struct copy_store store = import_target_store(r, bucket);
  _cleanup_(lister_free) struct lister l = {&store};
  char why[WHY_BYTES];
  for (const struct copy_version *v; !*found && (v = lister_next(&l, LIST_PAGE_MAX, why));) {
    if (import_stopped) return import_report_error(r, CMD_FAILED, "interrupted");
    *found = v->imported && !v->replica;
  }
  return l.outcome ? import_report_error(r, CMD_FAILED, "cannot list %s: %s", bucket, why) : CMD_OK;
}

/* Finds out whether a restored cluster has, or has removed, one of the source's users. */
static int restored_users_find(struct import_run *r, bool *found) {
  const json_t *removed = json_object_get(r->cluster, CATALOG_REMOVED);
  const char *name;
  json_t *unused;
  bool any = false;
  json_object_foreach(catalog_entries(r->offered, CATALOG_USERS), name, unused) {
    if (strcmp(name, S3_ROOT_NAME) != 0)
      any |= json_object_get(removed, name) || catalog_entry(r->cluster, CATALOG_USERS, name);
  }
  if (!any) return CMD_OK;
  json_auto_t *restore = cmd_ask_ok(r->o->address, "GET", "/admin/v1/site/restore");
  *found |= flag_of(restore, "imports");
  return restore ? CMD_OK : CMD_FAILED;
}

/* The key pair of the source's root is no trace by itself, because two sources may share it. */
static _waits_ int traces_find(struct import_run *r, bool everywhere, bool *found) {
  const json_t *key = catalog_entry(r->cluster, CATALOG_KEYS, text_of(r->profile, "access_key"));
  const bool has_pair = r->knows_users && strcmp(text_of(key, "user"), S3_ROOT_NAME) == 0;
  json_auto_t *names = json_object();
  const char *name;
  json_t *unused;
  int status = restored_users_find(r, found);
  json_object_update(names, catalog_entries(r->found.catalog, CATALOG_BUCKETS));
  if (status == CMD_OK && r->o->buckets && everywhere)
    status = r->volume ? import_drives_buckets_list(r, names) : import_buckets_list(r, names);
  json_object_foreach(names, name, unused) {
    if (status != CMD_OK || !catalog_entry(r->cluster, CATALOG_BUCKETS, name)) continue;
    *found |= has_pair;
    if (!*found) status = import_bucket_was_restored(r, name, found);
    if (status == CMD_OK && !*found && !import_is_of_other_sources(r, name, nullptr))
      status = bucket_has_imports(r, name, found);
  }
  return status;
}

/* Marks the buckets that an earlier import may have filled, and that have no ledger. If its base is
 * missing too, any bucket may be one that clients have emptied. */
static _waits_ int ledgers_check(struct import_run *r, bool lacks_base) {
  const char *name;
  json_t *unused;
  json_object_foreach(catalog_entries(r->found.catalog, CATALOG_BUCKETS), name, unused) {
    char path[PATH_MAX];
    struct ledger l;
    struct stat st;
    bool is_late = lacks_base;
    if (!catalog_entry(r->cluster, CATALOG_BUCKETS, name)) continue;
    const int err = import_ledger_path(r, name, path);
    if (err == ERR_UNAVAILABLE)
      return import_report_error(r, CMD_FAILED, "the bucket %s: %s", name, err_words(err));
    if (err == 0 && access(path, R_OK | W_OK) == 0 && stat(path, &st) == 0 && st.st_size > 0)
      continue;
    if (import_is_of_other_sources(r, name, nullptr)) continue;
    if (bucket_has_imports(r, name, &is_late) != CMD_OK) return CMD_FAILED;
    if (!is_late) continue;
    json_object_set_new(r->late, name, json_true());
    import_ledger_open(r, name, &l);
    ledger_mark(&l, LEDGER_LATE, &(struct copy_candidate){0});
    ledger_close(&l);
  }
  return CMD_OK;
}

/* A base says nothing about a bucket that was restored after it was written. */
static int restored_buckets_check(struct import_run *r, const json_t *changes) {
  const json_t *change;
  size_t i;
  json_array_foreach(changes, i, change) {
    const char *name = text_of(change, "name");
    bool restored = false;
    if (catalog_change_section(change) != CATALOG_BUCKETS ||
        !import_change_may_grant_or_expire(change) || catalog_change_is(change, "create") ||
        catalog_entry(r->base, CATALOG_BUCKETS, name))
      continue;
    if (import_bucket_was_restored(r, name, &restored) != CMD_OK) return CMD_FAILED;
    if (restored)
      return import_report_error(
          r, CMD_FAILED,
          "nothing is changed, because the settings of the restored bucket %s may have been "
          "restricted on purpose; use --objects-only or --force",
          name);
  }
  return CMD_OK;
}

_waits_ int import_base_check(struct import_run *r, const json_t *changes) {
  const uint64_t findings = r->result.findings;
  const json_t *change;
  char path[PATH_MAX];
  bool has_traces = false;
  size_t i;
  if (r->o->in_place) return CMD_OK;
  if (!r->has_base_file && traces_find(r, true, &has_traces) != CMD_OK) return CMD_FAILED;
  if (ledgers_check(r, has_traces) != CMD_OK) return CMD_FAILED;
  if (r->has_base_file) return r->o->force ? CMD_OK : restored_buckets_check(r, changes);
  if (r->o->force && !r->o->buckets) return CMD_OK;
  const bool has_path = state_path(r, ".json", path);
  if (!has_traces) {
    /* The file lets a killed first run resume. base_keep reports if it cannot be written. */
    if (has_path) (void)base_write(r->base, path);
    return CMD_OK;
  }
  r->discards_base = r->o->buckets != nullptr; /* The other buckets have not been checked. */
  if (r->o->force) return CMD_OK;
  if (r->o->buckets && !r->knows_users) { /* Only this bucket's settings can come back. */
    has_traces = false;
    if (traces_find(r, false, &has_traces) != CMD_OK) return CMD_FAILED;
    if (!has_traces) return CMD_OK;
  }
  json_array_foreach(changes, i, change) {
    /* A deleted bucket would return with all its objects. */
    if (import_change_may_grant_or_expire(change) ||
        (!r->o->buckets && catalog_change_is(change, "create")))
      import_report_finding(
          r, (struct import_finding){IMPORT_LEFT, text_of(change, "kind"), text_of(change, "name"),
                                     "it may have been removed or restricted in kofn on purpose"});
  }
  if (r->result.findings == findings) return CMD_OK;
  lost_base_note(r);
  import_report_found(r);
  return import_report_error(r, CMD_FAILED,
                             "nothing is changed, because the state file of an earlier import is "
                             "missing; --objects-only works without it. Import a new bucket with "
                             "--bucket NAME, and a source that was never imported with --force");
}

/* ---- the change ---- */

static int deletion_make(struct import_run *r, struct import_merge *m, const json_t *change) {
  const enum catalog_section section = catalog_change_section(change);
  const char *name = text_of(change, "name");
  json_auto_t *answer = nullptr;
  char path[ADMIN_PATH_BYTES_MAX];
  /* A built-in policy stays attached when its override is removed. */
  const bool is_override = section == CATALOG_POLICIES && builtin_policy_find(name) >= 0;
  snprintf(path, sizeof path, "/admin/v1/%s?%s%s=", catalog_section_names[section],
           is_override ? "force=true&" : "", section == CATALOG_KEYS ? "access_key" : "name");
  const int status = cmd_path_append(path, sizeof path, name)
                         ? cmd_ask(r->o->address, "DELETE", path, nullptr, &answer)
                         : ERR_TOO_LARGE;
  if (status < 0) return CMD_FAILED;
  if (status / 100 == 2 || status == 404) {
    import_report_change(r, change, true);
    return CMD_OK;
  }
  import_leave(&r->found, section, name, "cannot delete it: %s", text_of(answer, "error"));
  json_object_set(catalog_entries(m->next, section), name, catalog_entry(r->base, section, name));
  json_object_set(catalog_entries(m->next_recorded, section), name,
                  catalog_entry(r->recorded, section, name));
  return CMD_OK;
}

int import_settings_apply(struct import_run *r, enum import_stage stage) {
  if (r->o->objects_only) return CMD_OK;
  if (import_cluster_read(r) != CMD_OK || import_recorded_read(r) != CMD_OK) return CMD_FAILED;
  _cleanup_(import_merge_free) struct import_merge m = merge_of(r, stage);
  json_auto_t *report = merge_send(r, &m, "/admin/v1/catalog/apply");
  const json_t *change;
  size_t i;
  json_array_foreach(json_object_get(report, "changes"), i, change) {
    import_report_change(r, change, true);
  }
  if (strcmp(text_of(report, "state"), "done") != 0) return report_failed(r, report);
  json_auto_t *deletions = deletions_of(m.gone);
  json_array_foreach(deletions, i, change) {
    if (deletion_make(r, &m, change) != CMD_OK) return CMD_FAILED;
  }
  const int status = base_keep(r, m.next);
  return status == CMD_OK ? import_recorded_write(r, m.next_recorded) : status;
}
