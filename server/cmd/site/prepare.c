/* prepare.c: the two commands that introduce a cluster to the kofn that keeps its backup.
 *
 *   `kofn site prepare` at the second site -> NAME.site -> `kofn site connect` at the first
 *
 * Both can be repeated. The key of the catalog is made at the first site, so that the second cannot
 * read its secrets. server/s3/bucket/backup.c gives new buckets their settings. */
#include <sys/stat.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/schema.h"
#include "config/url.h"
#include "server/catalog/parse.h"
#include "server/catalog/write.h"
#include "server/client/advice.h"
#include "server/cmd/change.h"
#include "server/cmd/site/config_file.h"
#include "server/managed/tree.h"
#include "server/s3/meta/import.h"
#include "server/s3/replication/rules.h"

#define SITE_NAME_LEN_MAX 40
#define DAY_MS 86400000u
#define KEEP_DAYS 30
#define KEEP_DAYS_MAX 36500
#define UPLOAD_DAYS 7

/* The user owns its buckets, which lets it read them and no others. The denials take away the rest
 * of an owner's rights. An import could backdate a copy of the catalog. */
#define POLICY                                                                                    \
  "{\"Version\": \"2012-10-17\", \"Statement\": ["                                                \
  "{\"Effect\": \"Allow\", \"Action\": [\"s3:CreateBucket\", \"kofn:ImportObject\"],"             \
  " \"Resource\": \"arn:aws:s3:::*\"},"                                                           \
  "{\"Effect\": \"Deny\", \"Resource\": \"*\", \"NotAction\": [\"s3:Get*\", \"s3:List*\","        \
  " \"s3:CreateBucket\", \"s3:PutObject\", \"s3:AbortMultipartUpload\", \"kofn:ImportObject\"]}," \
  "{\"Effect\": \"Deny\", \"Action\": \"s3:PutObject\", \"NotResource\": \"arn:aws:s3:::%s/*\"}," \
  "{\"Effect\": \"Deny\", \"Action\": \"kofn:ImportObject\","                                     \
  " \"Resource\": \"arn:aws:s3:::%s/*\"}]}"

struct prepare {
  const struct cmd_args *a;
  char user[64]; /* and the name of its policy and access key */
  char catalogs[64], output[PATH_MAX];
  long long keep_days; /* 0: as before */
};

static int options_read(struct prepare *p) {
  const struct cmd_args *a = p->a;
  const char *name = a->words[0];
  uint64_t keep_ms = 0;
  struct url url;
  struct stat is;
  snprintf(p->user, sizeof p->user, "backup-%.*s", SITE_NAME_LEN_MAX, name);
  snprintf(p->catalogs, sizeof p->catalogs, "%.*s-catalogs", SITE_NAME_LEN_MAX, name);
  snprintf(p->output, sizeof p->output, a->output ? "%s" : "%s.site", a->output ? a->output : name);
  if (strlen(name) > SITE_NAME_LEN_MAX || !s3_bucket_name_valid(slice_str(p->catalogs)))
    return cmd_misused("site", "a site's name has up to 40 lower-case letters, digits and hyphens");
  if (url_parse(a->url, &url) || strcmp(url.target, "/") != 0)
    return cmd_misused("site",
                       "--url needs this cluster's S3 address without a path, such as "
                       "https://backup.example.org:9000, not `%s`",
                       a->url);
  if (a->keep && (config_parse_time(a->keep, &keep_ms) < 0 || keep_ms == 0 || keep_ms % DAY_MS ||
                  keep_ms / DAY_MS > KEEP_DAYS_MAX))
    return cmd_misused("site", "--keep needs whole days from 1d to 36500d, not `%s`", a->keep);
  if (a->key_file && !a->encryption) return cmd_misused("site", "--key-file needs --encryption");
  p->keep_days = (long long)(keep_ms / DAY_MS);
  const bool exists = lstat(p->output, &is) == 0;
  json_auto_t *old =
      exists && S_ISREG(is.st_mode) ? json_load_file(p->output, 0, nullptr) : nullptr;
  if (exists && strcmp(text_of(old, "access_key"), p->user) != 0)
    return cmd_misused("site", "%s exists and is not this site's file; choose another --output",
                       p->output);
  return CMD_OK;
}

/* Returns an entry of `wanted`. One that the cluster has keeps what an operator has changed. */
static json_t *entry_add(json_t *wanted, const json_t *stored, enum catalog_section section,
                         const char *name, json_t *usual) {
  json_t *is = catalog_entry(stored, section, name);
  if (is) json_decref(usual);
  json_object_set_new(catalog_entries(wanted, section), name, is ? json_incref(is) : usual);
  return catalog_entry(wanted, section, name);
}

static json_t *catalog_make(struct prepare *p, const json_t *stored) {
  json_t *wanted = alloc_checked(catalog_new()), *bucket;
  json_auto_t *policy = alloc_checked(json_sprintf(POLICY, p->catalogs, p->catalogs));
  char secret[SECRET_HEX_BYTES], hash[2 * SHA256_LEN + 1];
  uint8_t sum[SHA256_LEN];
  const char *name;
  secret_draw(secret);
  /* A user that is removed and prepared again owns its buckets again. */
  hmac_sha256(SLICE_LIT(S3_BACKUP_ID_PREFIX), slice_str(p->user), sum);
  hex_encode(sum, sizeof sum, hash);
  json_auto_t *id = json_sprintf(S3_BACKUP_ID_PREFIX "%s", hash + strlen(S3_BACKUP_ID_PREFIX));
  json_object_set_new(catalog_entries(wanted, CATALOG_POLICIES), p->user,
                      json_loads(json_string_value(policy), 0, nullptr));
  /* The cluster refuses these fields if an unrelated user, key or bucket has the name. */
  json_object_update_new(entry_add(wanted, stored, CATALOG_USERS, p->user, json_object()),
                         json_pack("{s:O, s:[s]}", "canonical_id", id, "policies", p->user));
  json_object_set_new(
      entry_add(wanted, stored, CATALOG_KEYS, p->user, json_pack("{s:s}", "secret_key", secret)),
      "user", json_string(p->user));
  bucket = entry_add(wanted, stored, CATALOG_BUCKETS, p->catalogs, json_object());
  json_object_update_new(
      bucket, json_pack("{s:s, s:s, s:b, s:s}", "owner", p->user, "dialect", "aws", "object_lock",
                        true, "ownership", "BucketOwnerEnforced"));
  const json_t *old_rule = json_array_get(json_object_get(bucket, "lifecycle"), 0);
  const bool changes_all = p->keep_days != 0;
  if (!p->keep_days) p->keep_days = number_of(old_rule, "noncurrent_days");
  if (!p->keep_days) p->keep_days = KEEP_DAYS;
  json_object_foreach(catalog_entries(stored, CATALOG_BUCKETS), name, bucket) {
    if (changes_all && (strcmp(text_of(bucket, "owner"), p->user) == 0 ||
                        json_equal(json_object_get(bucket, "owner"), id)))
      entry_add(wanted, stored, CATALOG_BUCKETS, name, nullptr);
  }
  json_object_foreach(catalog_entries(wanted, CATALOG_BUCKETS), name, bucket) {
    json_object_set_new(bucket, "lifecycle",
                        json_pack("[{s:s, s:I, s:i}]", "id", "kofn-backup", "noncurrent_days",
                                  (json_int_t)p->keep_days, "abort_upload_days", UPLOAD_DAYS));
  }
  return wanted;
}

static int report_check(const json_t *report) {
  const json_t *problem = json_array_get(json_object_get(report, "problems"), 0);
  if (strcmp(text_of(report, "state"), "done") == 0) return CMD_OK;
  if (problem)
    return cmd_misused("site", "cannot prepare %s: %s", text_of(problem, "where"),
                       text_of(problem, "cause"));
  if (report) advice_print(ADVICE_STATUS, "kofn: %s", text_of(report, "error"));
  return CMD_FAILED;
}

/* Creates the user, its key and the catalog's bucket, and writes the file for the other site. */
static int access_prepare(struct prepare *p) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed stored = {0};
  json_auto_t *export =
      cmd_catalog_job(p->a->address, "GET", "/admin/v1/catalog?secrets=true", nullptr);
  if (report_check(export) != CMD_OK) return CMD_FAILED;
  if (catalog_parse(slice_str(text_of(export, "catalog")), nullptr, &stored) < 0)
    return advice_print("`kofn catalog export` shows it",
                        "kofn: this cluster's catalog is not understood");
  if (catalog_entry(stored.catalog, CATALOG_POLICIES, p->user) &&
      !catalog_entry(stored.catalog, CATALOG_USERS, p->user))
    return cmd_misused("site", "a policy %s exists already; remove it, or choose another name",
                       p->user);
  json_auto_t *wanted = catalog_make(p, stored.catalog);
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  text.failed |= catalog_write(wanted, true, &text) < 0;
  put_u8(&text, 0);
  json_auto_t *report = cmd_catalog_job(p->a->address, "POST", "/admin/v1/catalog/apply",
                                        alloc_checked(text.failed ? nullptr : text.data));
  const int result = report_check(report);
  if (result != CMD_OK) return result;
  json_auto_t *site =
      json_pack("{s:s, s:s, s:s, s:s}", "url", p->a->url, "access_key", p->user, "secret_key",
                text_of(catalog_entry(wanted, CATALOG_KEYS, p->user), "secret_key"),
                "catalog_bucket", p->catalogs);
  _cleanup_free_ char *file = alloc_checked(json_dumps(site, JSON_INDENT(2)));
  return private_file_write(p->output, file) ? CMD_OK : CMD_FAILED;
}

/* Appends "NAME: VALUE" as YAML, unless the value is NULL. */
static void field_put(struct byte_writer *w, const char *name, const json_t *value) {
  _cleanup_free_ char *quoted = json_dumps(value, JSON_ENCODE_ANY);
  if (!quoted) return;
  put_bytes(w, slice_str(name));
  put_bytes(w, SLICE_LIT(": "));
  put_bytes(w, slice_str(quoted));
  put_u8(w, '\n');
}

static bool lines_add(const struct config_file *f, const char *section, struct byte_writer *w) {
  put_u8(w, 0);
  return config_file_add(f, section, alloc_checked(w->failed ? nullptr : w->data));
}

/* Returns the path of NAME.key, which must be the same on all hosts, or prints why not. */
static json_t *shared_key(const struct config_file *f, const struct cmd_args *a, const char *name) {
  uint8_t given[CONFIG_SECRET_BYTES_MAX + 1];
  const int len = a->key_file ? value_read_secret(a->key_file, given) : 0;
  if (a->key_file && (len <= 0 || memchr(given, 0, (size_t)len)))
    cmd_misused("site", "%s: %s", a->key_file,
                len < 0 ? err_words(len) : "it holds no key as text");
  else if (!a->key_file && !config_file_provides_key(f, name))
    cmd_misused("site",
                "all hosts need the same %s.key; run this command on %s first, and then here with "
                "--key-file and a copy of that file",
                name, f->config->hosts[0].id);
  else
    return config_file_secret(f, name, a->key_file ? (const char *)given : nullptr, false);
  return nullptr;
}

static void next_steps_print(const struct config_file *f, const struct cmd_args *a,
                             const json_t *key_path) {
  const bool several = f->config->host_count > 1;
  if (several && !a->key_file)
    printf("Repeat this on the other hosts, with --key-file and a copy of %s.\n",
           json_string_value(key_path));
  printf("Run `systemctl reload kofn` or `kofn reload`%s.\n", several ? " on every host" : "");
}

/* Sets a field that names a key's file, to the content of --key-file or else to a new key. */
static int key_set(struct change *c, const char *path) {
  char drawn[SECRET_HEX_BYTES];
  secret_draw(drawn);
  return c->a->key_file ? change_set(c, path, c->a->key_file)
                        : change_put(c, path, tree_file_of(slice_str(drawn)));
}

static bool encryption_add_for_all(const struct cmd_args *a) {
  _cleanup_(change_free) struct change c = {a};
  if (change_begin(&c) || key_set(&c, "encryption.keys.backups.file") || change_commit(&c))
    return false;
  puts(
      "Keep the folder of `kofn config export DIR` elsewhere. Without its key, the objects here "
      "cannot be decrypted.");
  return true;
}

static bool encryption_prepare(const struct config_file *f, const struct cmd_args *a) {
  _cleanup_(byte_writer_free) struct byte_writer lines = {.max = CONFIG_FILE_BYTES_MAX};
  if (f->config->encryption.key_count) return true;
  if (f->config->cluster.managed) return encryption_add_for_all(a);
  json_auto_t *path = shared_key(f, a, "encryption");
  field_put(&lines, "keys:\n  - name: backups\n    file", path);
  if (!path || !lines_add(f, "encryption", &lines)) return false;
  next_steps_print(f, a, path);
  printf("Keep a copy of %s elsewhere. Without it, the objects here cannot be decrypted.\n",
         json_string_value(path));
  return true;
}

static void listener_check(const struct cmd_args *a) {
  json_auto_t *cluster = nullptr;
  struct url url;
  if (url_parse(a->url, &url) || value_is_loopback(url.hostname) ||
      cmd_ask(a->address, "GET", "/admin/v1/cluster", nullptr, &cluster) != 200 ||
      !flag_of(json_object_get(cluster, "s3"), "loopback_only"))
    return;
  advice_print("unless a proxy forwards that URL, change server.s3_listen and restart kofn",
               "kofn: warning: this host's S3 port listens only on loopback, so %s cannot reach %s",
               a->words[0], a->url);
}

int cmd_site_prepare(const struct cmd_args *a) {
  _cleanup_(config_file_free) struct config_file f = {""};
  struct prepare p = {a};
  if (options_read(&p) != CMD_OK || (a->encryption && !config_file_open(&f, a->config)))
    return CMD_REFUSED;
  const int result = access_prepare(&p);
  if (result != CMD_OK) return result;
  printf(
      "The key %s can add buckets and versions here, and can delete none.\n"
      "A version is kept for %lld day%s after %s has deleted or overwritten it.\n",
      p.user, p.keep_days, p.keep_days == 1 ? "" : "s", a->words[0]);
  if (a->encryption && !encryption_prepare(&f, a)) return CMD_FAILED;
  printf(
      "Take %s, which holds the access key, to %s. There, run `kofn site connect backup FILE`.\n",
      p.output, a->words[0]);
  listener_check(a);
  return CMD_OK;
}

/* ---- connect ---- */

static bool remote_add(const struct config_file *f, const struct cmd_args *a, const json_t *site,
                       const json_t *ca, const json_t *key_path, const json_t *catalog_key) {
  _cleanup_(byte_writer_free) struct byte_writer lines = {.max = SIZE_MAX / 2};
  json_auto_t *name = json_string(a->words[0]);
  field_put(&lines, "- name", name);
  field_put(&lines, "  url", json_object_get(site, "url"));
  field_put(&lines, "  ca_file", ca);
  field_put(&lines, "  access_key", json_object_get(site, "access_key"));
  field_put(&lines, "  secret_key_file", key_path);
  field_put(&lines, "  catalog_bucket", json_object_get(site, "catalog_bucket"));
  field_put(&lines, "  catalog_key_file", catalog_key);
  if (!lines_add(f, "remotes", &lines)) return false;
  next_steps_print(f, a, catalog_key);
  printf(
      "Then `kofn replicate add --all %s` starts the backup.\n"
      "Keep a copy of %s at a third place. Without it, the backup of users and settings cannot be "
      "decrypted.\n",
      a->words[0], json_string_value(catalog_key));
  return true;
}

static bool ca_file_add(const struct config_file *f, const char *remote, const json_t *ca) {
  _cleanup_(byte_writer_free) struct byte_writer line = {.max = CONFIG_FILE_BYTES_MAX};
  field_put(&line, "ca_file", ca);
  put_u8(&line, 0);
  return config_file_add_to_remote(f, remote, alloc_checked(line.failed ? nullptr : line.data));
}

static int remote_add_for_all(const struct cmd_args *a, const json_t *site, bool known) {
  static const char *const fields[] = {"url", "access_key", "secret_key", "catalog_bucket"};
  _cleanup_(change_free) struct change c = {a};
  char path[TREE_PATH_BYTES];
  char *field = path + snprintf(path, sizeof path / 2, "remotes.%s.", a->words[0]);
  int result = change_begin(&c);
  for (size_t i = 0; result == CMD_OK && i < ARRAY_LEN(fields); i++) {
    snprintf(field, sizeof path / 2, "%s", fields[i]);
    result = change_set(&c, path, text_of(site, fields[i]));
  }
  snprintf(field, sizeof path / 2, "ca_file");
  if (result == CMD_OK && a->ca_file) result = change_set(&c, path, a->ca_file);
  snprintf(field, sizeof path / 2, "catalog_key_file");
  if (result == CMD_OK && !known) result = key_set(&c, path);
  if (result == CMD_OK) result = change_commit(&c);
  if (result == CMD_OK && !known)
    printf(
        "`kofn replicate add --all %s` starts the backup.\n"
        "Keep the folder of `kofn config export DIR` at a third place. Without its key, the backup "
        "of users and settings cannot be decrypted.\n",
        a->words[0]);
  return result;
}

int cmd_site_connect(const struct cmd_args *a) {
  _cleanup_(config_file_free) struct config_file f = {""};
  const char *name = a->words[0], *file = a->words[1];
  json_error_t e;
  if (!value_is_name(name, CONFIG_NAME_BYTES_MAX) || strcmp(name, "catalog") == 0)
    return cmd_misused("site", "a remote cannot be called `%s`; try `backup`", name);
  json_auto_t *site =
      strcmp(file, "-") == 0 ? json_loadf(stdin, 0, &e) : json_load_file(file, 0, &e);
  if (!site && json_error_code(&e) == json_error_cannot_open_file)
    return cmd_misused("site", "%s", e.text);
  if (!text_of(site, "url")[0] || !text_of(site, "access_key")[0] ||
      !text_of(site, "secret_key")[0] || !text_of(site, "catalog_bucket")[0])
    return cmd_misused("site", "%s is not a file that `kofn site prepare` has written", file);
  if (!config_file_open(&f, a->config)) return CMD_REFUSED;
  const struct config_remote *known = s3_remote_find(f.config, name);
  _cleanup_free_ char *ca_path = a->ca_file ? realpath(a->ca_file, nullptr) : nullptr;
  json_auto_t *ca = json_string(ca_path ? ca_path : a->ca_file);
  const bool managed = f.config->cluster.managed;
  if (known &&
      ((!managed && ca && known->ca_file && strcmp(known->ca_file, json_string_value(ca)) != 0) ||
       strcmp(known->url, text_of(site, "url")) != 0 ||
       strcmp(known->access_key, text_of(site, "access_key")) != 0))
    return cmd_misused(
        "site",
        "%s has a remote %s with another url, key or ca_file; edit it, or choose another name",
        f.path, name);
  if (managed && known && known->catalog_key && a->key_file)
    return cmd_misused("site", "the remote %s has a catalog key already; leave out --key-file",
                       name);
  if (managed) return remote_add_for_all(a, site, known && known->catalog_key);
  const bool needs_key = !known || a->key_file;
  json_auto_t *catalog_key = needs_key ? shared_key(&f, a, "catalog") : nullptr;
  if (needs_key && !catalog_key) return CMD_REFUSED;
  /* Only the file that has this remote's present secret may get its new one. */
  json_auto_t *present = known ? config_file_secret(&f, name, known->secret_key, false) : nullptr;
  if (known && !present) return CMD_REFUSED;
  json_auto_t *key_path =
      config_file_secret(&f, name, text_of(site, "secret_key"), known != nullptr);
  if (!key_path) return CMD_FAILED;
  if (!known) return remote_add(&f, a, site, ca, key_path, catalog_key) ? CMD_OK : CMD_FAILED;
  if (ca && !known->ca_file && !ca_file_add(&f, name, ca)) return CMD_FAILED;
  printf(
      "%s has the remote %s already. Every host needs %s as its secret_key_file, and a reload.\n",
      f.path, name, json_string_value(key_path));
  return CMD_OK;
}
