/* source.c: reads the source's buckets, their settings and its users.
 *
 * MinIO gives all that in two exports, if the key may ask for them. Any other store is asked for
 * each setting of each bucket, and has no users that S3 could show. */
#include <errno.h>

#include "codec/zip/zip.h"
#include "config/base/err.h"
#include "server/identity/principal.h"
#include "server/import/bucket.h"
#include "server/import/policy.h"
#include "server/import/run.h"
#include "server/import/users.h"
#include "server/minio/drives/system.h"
#include "server/s3/history/history.h"
#include "server/s3/request/params.h"

#define EXPORT_BYTES_MAX (64u << 20)
#define LIST_ELEMENTS_MAX (1u << 20)
#define LIST_PAGES_MAX 10000
#define PATIENCE_FIRST_MS 3000 /* A mistyped address is to be named soon. */
/* MinIO names this owner in every list, also through a proxy that hides its Server header. */
#define MINIO_OWNER "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4"

static int source_open(struct import_run *r, uint64_t patience_ms) {
  const struct remote_config config = {.url = text_of(r->profile, "url"),
                                       .region = text_if_set(r->profile, "region"),
                                       .access_key = text_of(r->profile, "access_key"),
                                       .secret_key = text_of(r->profile, "secret_key"),
                                       .session_token = text_if_set(r->profile, "token"),
                                       .ca_file = text_if_set(r->profile, "ca_file"),
                                       .bytes_per_second = r->o->bytes_per_second,
                                       .patience_ms = patience_ms};
  char words[REMOTE_WORDS_BYTES];
  remote_close(TAKE(r->source));
  if (remote_open(fiber_env(), &config, words, &r->source) == 0) return CMD_OK;
  return import_report_error(r, CMD_REFUSED, "--from %s: %s", config.url, words);
}

/* `what` is NULL if there has been no answer at all. */
static int source_failed(struct import_run *r, const char *what, const struct remote_call *call) {
  return import_report_error(r, CMD_FAILED, "cannot %s%s at %s: %s%s", what ? "read " : "reach",
                             what ? what : " the source", text_of(r->profile, "url"), call->words,
                             call->err == ERR_REFUSED ? " (see --from-cacert)" : "");
}

/* ---- which buckets ---- */

bool import_bucket_page_parse(struct slice xml, json_t *names, struct byte_writer *token,
                              bool *of_minio) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  if (xml_read(xml, LIST_ELEMENTS_MAX, &doc) < 0 || !xml_is(doc.root, "ListAllMyBucketsResult"))
    return false;
  const struct xml_node *owner = xml_child(doc.root, "Owner");
  const struct xml_node *buckets = xml_child(doc.root, "Buckets");
  if (owner && slice_eq(xml_child_text(owner, "ID"), SLICE_LIT(MINIO_OWNER))) *of_minio = true;
  for (const struct xml_node *n = buckets ? buckets->child : nullptr; n; n = n->next) {
    const struct slice name = xml_child_text(n, "Name");
    if (name.len && json_object_setn_new(names, (const char *)name.data, name.len, json_true()) < 0)
      return false;
  }
  token->len = 0;
  put_bytes(token, xml_child_text(doc.root, "ContinuationToken"));
  return !token->failed;
}

_waits_ int import_buckets_list(struct import_run *r, json_t *names) {
  _cleanup_(byte_writer_free) struct byte_writer token = {.max = 4096};
  for (unsigned page = 0; page < LIST_PAGES_MAX; page++) {
    REQUEST call = {.answer_bytes_max = EXPORT_BYTES_MAX};
    if (token.len) remote_call_param(&call, "continuation-token", slice_of(token.data, token.len));
    const bool ok = await_remote_read(r->source, &call);
    const struct slice server = remote_call_answer(&call, "server");
    r->found.of_silo = slice_eq(server, SLICE_LIT("Silo"));
    r->of_minio |= r->found.of_silo || slice_starts_with(server, SLICE_LIT("MinIO"));
    if (!ok && r->o->buckets && strcmp(call.code, "AccessDenied") == 0) return CMD_OK;
    if (!ok) return source_failed(r, "the list of buckets", &call);
    if (!import_bucket_page_parse(answer_of(&call), names, &token, &r->of_minio)) break;
    if (token.len == 0) return CMD_OK;
  }
  return import_report_error(r, CMD_FAILED,
                             "%s answers with no list of buckets, so it may not be the S3 port",
                             text_of(r->profile, "url"));
}

struct slice import_bucket_name(const char *typed) {
  if (strncmp(typed, "s3://", strlen("s3://")) == 0) typed += strlen("s3://");
  return slice_of(typed, strlen(typed) - (typed[0] && typed[strlen(typed) - 1] == '/'));
}

/* A key may be able to read a bucket that its list does not show. */
_waits_ int import_buckets_choose(struct import_run *r, json_t *names) {
  json_auto_t *listed = json_copy(names);
  json_object_clear(names);
  for (const char **typed = r->o->buckets; *typed; typed++) {
    REQUEST call = {.bucket = import_bucket_name(*typed), .head_only = true};
    const char *name = (const char *)call.bucket.data;
    const size_t len = call.bucket.len;
    if (!s3_bucket_name_valid(call.bucket))
      return import_report_error(
          r, CMD_REFUSED, "`%s` is not a valid bucket name: a name has " S3_BUCKET_NAME_RULE, name);
    if (r->volume ? !json_object_getn(listed, name, len)
                  : !await_remote_read(r->source, &call) && call.status == 404)
      return import_report_error(r, CMD_REFUSED, "the source has no bucket `%s`", name);
    if (json_object_setn_new(names, name, len, json_true()) < 0) return CMD_FAILED;
  }
  return CMD_OK;
}

/* Amazon lists the buckets of all regions, and redirects the requests for those of the others. */
static _waits_ void buckets_elsewhere_leave(struct import_run *r, json_t *names) {
  const char *name;
  json_t *unused;
  void *next;
  json_object_foreach_safe(names, next, name, unused) {
    REQUEST call = {.bucket = slice_str(name)};
    remote_call_param(&call, "versioning", SLICE_LIT(""));
    if (await_remote_read(r->source, &call) || call.status / 100 != 3) continue;
    import_leave(&r->found, CATALOG_BUCKETS, name,
                 "%s; import it in another run, with that endpoint in --from and with --bucket",
                 call.words);
    json_object_del(names, name);
  }
}

/* ---- their settings ---- */

static int document_take(struct import_run *r, struct import_bucket *b,
                         const struct import_document *d, struct slice text) {
  if (import_document_read(b, d, text)) return CMD_OK;
  return import_report_error(r, CMD_FAILED, "the source's %s of the bucket %s is malformed",
                             d->param ? d->param : d->file, b->name);
}

/* A setting that cannot be read may still be there, so kofn's stays as it is. */
static void setting_spare(const struct import_run *r, struct import_bucket *b, const char *field) {
  json_t *is = json_object_get(catalog_entry(r->cluster, CATALOG_BUCKETS, b->name), field);
  if (is) import_put(b->found, b->entry, field, json_incref(is));
}

static int document_load(struct import_run *r, struct import_bucket *b,
                         const struct import_document *d) {
  _cleanup_(byte_writer_free) struct byte_writer text = {0};
  struct config_error e;
  const int err = minio_bucket_read(r->volume, slice_str(b->name), d->file, &text, &e);
  if (err == -ENOENT) {
    import_leave(&r->found, CATALOG_BUCKETS, b->name,
                 "its settings are unknown, and older versions are copied only if it has "
                 "versioning in kofn: %s",
                 e.text);
    setting_spare(r, b, d->field);
    if (strcmp(d->field, "object_lock") == 0) setting_spare(r, b, "retention");
  } else if (err != 0) {
    return import_report_error(
        r, CMD_FAILED, "cannot read the settings of the bucket %s%s: %s", b->name,
        r->o->in_place ? "" : " (--bucket chooses others, and --objects-only needs none)", e.text);
  }
  return document_take(r, b, d, slice_of(text.data, text.len));
}

static _waits_ int document_ask(struct import_run *r, struct import_bucket *b,
                                const struct import_document *d) {
  REQUEST call = {.bucket = slice_str(b->name), .answer_bytes_max = EXPORT_BYTES_MAX};
  char what[128];
  remote_call_param(&call, d->param, SLICE_LIT(""));
  if (await_remote_read(r->source, &call)) return document_take(r, b, d, answer_of(&call));
  /* Stores differ in how they say that they lack a setting, or its whole kind. */
  const bool lacks = call.status == 404 || call.status == 405 || call.status == 501 ||
                     (call.status == 400 && !strstr(call.code, "Token"));
  if (call.err == 0 && lacks && strcmp(call.code, "NoSuchBucket") != 0) return CMD_OK;
  snprintf(what, sizeof what, "?%s of the bucket %.63s", d->param, b->name);
  if (d->needed || call.err < 0 || call.status != 403) return source_failed(r, what, &call);
  import_leave(&r->found, CATALOG_BUCKETS, b->name, "cannot read ?%s: %s", d->param, call.words);
  setting_spare(r, b, d->field);
  if (strcmp(d->field, "acl") == 0) setting_spare(r, b, "grants");
  return CMD_OK;
}

static _waits_ int document_unzip(struct import_run *r, struct import_bucket *b,
                                  const struct import_document *d, const struct zip *export) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = EXPORT_BYTES_MAX};
  char path[128];
  snprintf(path, sizeof path, "%.63s/%s", b->name, d->file);
  const int err = zip_read(export, slice_str(path), &text);
  /* The export of MinIO 2023-08 has no policies, and not each of Silo's need have CORS rules. */
  const bool asks = strcmp(d->field, "policy") == 0 || strcmp(d->field, "cors") == 0;
  if (err == ERR_NOT_FOUND) return asks ? document_ask(r, b, d) : CMD_OK;
  if (err == 0) return document_take(r, b, d, slice_of(text.data, text.len));
  return import_report_error(r, CMD_FAILED, "cannot read %s in MinIO's export: %s", path,
                             err_words(err));
}

static void export_check(struct import_run *r, const struct zip *export, const json_t *buckets) {
  struct slice path;
  for (uint64_t at = 0; zip_name_next(export, &at, &path) > 0;) {
    _cleanup_free_ char *text = xmemdup(path.data, path.len);
    const char *slash = strchrnul(text, '/'), *file = slash + (*slash != 0);
    bool is_known = !file[0] || strcmp(file, "bucket-targets.json") == 0;
    for (const struct import_document *d = import_documents; d->field; d++)
      is_known |= d->file && strcmp(d->file, file) == 0;
    if (!is_known && json_object_getn(buckets, text, (size_t)(slash - text)))
      import_unknown(&r->found, "the setting %s", text);
  }
}

static void metadata_check(struct import_run *r, const char *bucket) {
  _cleanup_(byte_writer_free) struct byte_writer name = {0};
  struct config_error e;
  if (minio_bucket_read(r->volume, slice_str(bucket), MINIO_UNKNOWN_SETTING, &name, &e) == 0 &&
      name.len)
    import_unknown(&r->found, "the setting %s/%.*s", bucket, (int)name.len, (char *)name.data);
}

/* kofn's catalog names a user of a grant, where S3 has its id. */
static json_t *names_by_id(const json_t *cluster) {
  json_t *names = json_object(), *user;
  const char *name;
  json_object_foreach(catalog_entries(cluster, CATALOG_USERS), name, user) {
    json_object_set_new(names, text_of(user, "canonical_id"), json_string(name));
  }
  return names;
}

static bool may_be_kofn(const struct remote_call *call) {
  return call->err < 0 || slice_starts_with(remote_call_answer(call, "server"), SLICE_LIT("kofn"));
}

/* Another kofn names the dialect in its answer to HeadBucket. */
static _waits_ int dialect_read(struct import_run *r, struct import_bucket *b) {
  REQUEST call = {.bucket = slice_str(b->name), .head_only = true};
  char what[128];
  snprintf(what, sizeof what, "the bucket %.63s", b->name);
  if (!r->of_minio && !await_remote_read(r->source, &call) && may_be_kofn(&call))
    return source_failed(r, what, &call);
  if (r->of_minio || slice_eq(remote_call_answer(&call, "x-kofn-dialect"), SLICE_LIT("minio")))
    import_put(b->found, b->entry, "dialect", json_string("minio"));
  return CMD_OK;
}

/* The origins are a setting of the whole server, so one bucket without CORS rules tells. */
static _waits_ int cors_probe(struct import_run *r, const struct import_bucket *b) {
  if (!json_object_get(b->entry, "dialect") || json_object_get(b->entry, "cors") ||
      r->needs.cors_open || r->needs.cors_restricted)
    return CMD_OK;
  REQUEST call = {.bucket = slice_str(b->name), .head_only = true};
  remote_call_header(&call, "origin", SLICE_LIT("https://kofn-import.invalid"));
  if (!await_remote_read(r->source, &call) && call.err < 0) return source_failed(r, nullptr, &call);
  r->needs.cors_open = remote_call_answer(&call, "access-control-allow-origin").len > 0;
  r->needs.cors_restricted = !r->needs.cors_open;
  return CMD_OK;
}

/* The rules of a backup bucket expire only what its source has deleted. In an ordinary bucket they
 * would also expire the versions that the source has kept. */
static _waits_ int backup_lifecycle_drop(struct import_run *r, struct import_bucket *b) {
  if (!json_object_get(b->entry, "lifecycle")) return CMD_OK;
  REQUEST call = {.bucket = slice_str(b->name)};
  char what[128];
  snprintf(what, sizeof what, "?versions of the bucket %.63s", b->name);
  remote_call_param(&call, "max-keys", SLICE_LIT("1"));
  remote_call_param(&call, "versions", SLICE_LIT(""));
  remote_call_header(&call, "x-kofn-import-list", SLICE_LIT("true"));
  /* A bucket that denies listing fails later, before its rules apply, and stops no other. */
  if (!await_remote_read(r->source, &call) && call.status != 403 && may_be_kofn(&call))
    return source_failed(r, what, &call);
  if (!remote_call_answer(&call, S3_HISTORY_KEPT).data) return CMD_OK;
  json_object_del(b->entry, "lifecycle");
  setting_spare(r, b, "lifecycle");
  import_note(&r->found, CATALOG_BUCKETS, b->name,
              "it is a backup, so its lifecycle rules are left out, and deleted and overwritten "
              "versions are copied too; `kofn site restore` rebuilds the original bucket. Do not "
              "replicate the import back into this bucket, where overwritten versions still "
              "expire; `kofn replicate add --all` chooses a new one");
  return CMD_OK;
}

/* `export` is NULL if there is none. */
static _waits_ int bucket_read(struct import_run *r, const char *name, const struct zip *export,
                               const json_t *users) {
  const json_t *there = catalog_entry(r->cluster, CATALOG_BUCKETS, name);
  json_auto_t *entry = json_object();
  struct import_bucket b = {&r->found,
                            name,
                            r->of_minio,
                            text_if_set(there, "owner") ? text_of(there, "owner") : S3_ROOT_NAME,
                            json_object_get(r->s3, "encryption_keys"),
                            json_object_get(r->s3, "webhooks"),
                            entry,
                            users};
  int status = dialect_read(r, &b);
  for (const struct import_document *d = import_documents; status == CMD_OK && d->field; d++) {
    if (r->of_minio && !d->file) continue;
    if (r->volume)
      status = document_load(r, &b, d);
    else if (export)
      status = document_unzip(r, &b, d, export);
    else if (d->param)
      status = document_ask(r, &b, d);
  }
  if (r->volume) metadata_check(r, name);
  if (r->of_minio && r->source && !export) {
    setting_spare(r, &b, "quota");
    import_leave(&r->found, CATALOG_BUCKETS, name,
                 "its quota is unknown, because MinIO does not export its buckets to this key");
  }
  if (status == CMD_OK && r->source && !r->of_minio) status = backup_lifecycle_drop(r, &b);
  if (status == CMD_OK && r->source) status = cors_probe(r, &b);
  if (status == CMD_OK) import_add(&r->found, CATALOG_BUCKETS, name, TAKE(entry));
  return status;
}

/* ---- MinIO's exports ---- */

/* A refusal leaves the call's answer empty. */
static _waits_ int export_ask(struct import_run *r, const char *key, struct remote_call *call) {
  if (!import_minio_ask(r, key, call)) return source_failed(r, key, call);
  if (!remote_call_ok(call)) call->answer.len = 0;
  return CMD_OK;
}

/* A run that does not know MinIO's root cannot tell which of root's keys MinIO still has. */
static void root_keys_spare(struct import_run *r) {
  const char *access_key = text_of(r->profile, "access_key");
  const json_t *own = catalog_entry(r->found.catalog, CATALOG_KEYS, access_key);
  const char *name;
  json_t *key;
  if (strcmp(text_of(own, "user"), S3_ROOT_NAME) == 0) return;
  if (r->volume && !own && catalog_entry(r->found.named, CATALOG_KEYS, access_key)) return;
  json_object_foreach(catalog_entries(r->cluster, CATALOG_KEYS), name, key) {
    if (strcmp(text_of(key, "user"), S3_ROOT_NAME) == 0)
      import_put(&r->found, catalog_entries(r->found.named, CATALOG_KEYS), name, json_true());
  }
}

static _waits_ void users_leave(struct import_run *r, const struct remote_call *call) {
  if (call->status != 500 || !strstr(call->words, "policies.json")) {
    import_leave(&r->found, CATALOG_USERS, "*", "MinIO does not export its users: %s", call->words);
    return;
  }
  import_leave(&r->found, CATALOG_USERS, "*",
               "MinIO exports no users while it cannot read one of its policies back, as happens "
               "with NotAction; write that policy with Action there, and run the command again");
  import_minio_policies_name(r);
}

/* If the export fails half way, MinIO still answers 200. The buckets do not wait for the users. */
static _waits_ int users_read(struct import_run *r) {
  REQUEST call = {0};
  if (export_ask(r, "admin/v3/export-iam", &call) != CMD_OK) return CMD_FAILED;
  if (call.answer.len == 0) {
    users_leave(r, &call);
    return CMD_OK;
  }
  const bool temporary = json_object_get(r->profile, "token");
  const int err = import_users_read(&r->found, answer_of(&call),
                                    temporary ? nullptr : text_of(r->profile, "access_key"),
                                    text_of(r->profile, "secret_key"));
  r->knows_users = err == 0;
  root_keys_spare(r);
  if (err == ERR_CORRUPT)
    import_leave(&r->found, CATALOG_USERS, "*",
                 "MinIO's export of its users is cut short or malformed; MinIO's log may say why");
  if (err == 0 || err == ERR_CORRUPT) return CMD_OK;
  return import_report_error(r, CMD_FAILED, "cannot read MinIO's export of its users: %s",
                             err_words(err));
}

static _waits_ int buckets_read(struct import_run *r, const json_t *names) {
  json_auto_t *users = names_by_id(r->cluster);
  REQUEST call = {0};
  struct zip export;
  int status =
      r->of_minio && r->source ? export_ask(r, "admin/v3/export-bucket-metadata", &call) : CMD_OK;
  if (status == CMD_OK && call.answer.len && zip_open(answer_of(&call), &export) < 0)
    return import_report_error(r, CMD_FAILED, "MinIO's export of its buckets is cut short");
  if (status == CMD_OK && call.answer.len) export_check(r, &export, names);
  _cleanup_free_ const char **sorted = catalog_sorted_keys(names);
  if (!sorted) r->found.err = -ENOMEM;
  for (const char **name = sorted; name && *name && status == CMD_OK; name++)
    status = bucket_read(r, *name, call.answer.len ? &export : nullptr, users);
  return status;
}

/* For --objects-only: the buckets are only named, and must be there. */
static int buckets_name(struct import_run *r, json_t *names) {
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (!catalog_entry(r->cluster, CATALOG_BUCKETS, name))
      return import_report_error(r, CMD_REFUSED,
                                 "kofn has no bucket `%s`, and --objects-only creates none; `kofn "
                                 "bucket create` does, or --bucket chooses others",
                                 name);
    import_put(&r->found, catalog_entries(r->found.catalog, CATALOG_BUCKETS), name, json_object());
  }
  return CMD_OK;
}

/* These two read all but the buckets' settings. */
static _waits_ int drives_read(struct import_run *r, json_t *names) {
  int status = import_drives_buckets_list(r, names);
  if (status == CMD_OK && r->o->buckets) status = import_buckets_choose(r, names);
  if (status == CMD_OK) status = import_drives_config_read(r);
  if (status != CMD_OK || r->o->objects_only) return status;
  import_drives_users_read(r);
  root_keys_spare(r);
  return CMD_OK;
}

_waits_ int import_source_connect(struct import_run *r) {
  REQUEST call = {.head_only = true};
  const int status = source_open(r, PATIENCE_FIRST_MS);
  if (status != CMD_OK) return status;
  if (!await_remote_read(r->source, &call) && call.err < 0) return source_failed(r, nullptr, &call);
  return source_open(r, 0);
}

static _waits_ int server_read(struct import_run *r, json_t *names) {
  int status = import_source_connect(r);
  if (status == CMD_OK) status = import_buckets_list(r, names);
  if (status == CMD_OK && r->o->buckets) status = import_buckets_choose(r, names);
  if (status == CMD_OK && !r->of_minio) buckets_elsewhere_leave(r, names);
  if (status == CMD_OK && r->of_minio && !r->o->objects_only) status = users_read(r);
  if (status == CMD_OK && r->of_minio && !r->o->objects_only) import_minio_config_read(r);
  if (status == CMD_OK && r->of_minio) import_minio_usage_read(r);
  return status;
}

_waits_ int import_source_read(struct import_run *r) {
  json_auto_t *names = json_object();
  int status = r->volume ? drives_read(r, names) : server_read(r, names);
  if (status == CMD_OK && !r->o->in_place) status = import_finished_skip(r, names);
  if (status == CMD_OK)
    status = r->o->objects_only ? buckets_name(r, names) : buckets_read(r, names);
  if (status == CMD_OK) status = import_drives_check(r);
  import_policies_warn(&r->found);
  r->offered = json_deep_copy(r->found.catalog);
  if (!r->offered) r->found.err = -ENOMEM;
  if (status == CMD_OK && r->found.err < 0)
    return import_report_error(r, CMD_FAILED, "%s", err_words(r->found.err));
  return status;
}
