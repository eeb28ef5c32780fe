/* minio_env.c: see minio_env.h. */
#include "server/minio/settings/minio_env.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"
#include "config/words.h"
#include "server/access/exposure.h"
#include "server/minio/settings/minio_value.h"
#include "server/minio/settings/minio_variables.h"
#include "server/s3/request/params.h"

#define WEBHOOK "MINIO_NOTIFY_WEBHOOK_"
#define SMALL_DISK_BYTES (UINT64_C(20) << 30)

struct translation {
  struct raw *raw;
  struct start_notes *notes;
  json_t *stored; /* may be NULL */
};

/* ---- fields ---- */

static int set_server(struct translation *t, const char *field, const char *text,
                      const char *from) {
  raw_put(&t->raw->singles[SECTION_SERVER], SECTION_SERVER, field, text, from);
  return 0;
}

static int take_text(struct translation *t, const char *field, struct minio_value *v) {
  return set_server(t, field, v->text, v->name);
}

static int take_port(struct translation *t, const char *field, struct minio_value *v) {
  char address[80];
  snprintf(address, sizeof address, ":%.64s", v->text);
  return set_server(t, field, address, v->name);
}

/* MinIO starts with a URL here, and then matches no request with it. */
static int take_domain(struct translation *t, const char *field, struct minio_value *v) {
  if (!strpbrk(v->text, ":/_*")) return take_text(t, field, v);
  start_note(t->notes, "%s is not a list of hostnames, and has no effect", v->name);
  return 0;
}

static int take_browser(struct translation *t, const char *field, struct minio_value *v) {
  bool on;
  if (minio_parse_bool(v->text, &on) < 0)
    return start_refuse(t->raw->error, "environment: %s: must be on or off", v->name);
  return on ? 0 : set_server(t, field, "off", v->name);
}

/* Adds a bucket, unless it has been named before. */
static int bucket_add(struct translation *t, const char *name, const char *anonymous,
                      const char *from) {
  struct raw_list *list = &t->raw->lists[SECTION_BUCKETS];
  const int at = schema_field_find(SECTION_BUCKETS, "name", strlen("name"));
  for (unsigned i = 0; i < list->count; i++)
    if (strcmp(list->items[i].values[at].text, name) == 0) return 0;
  if (list->count == CONFIG_BUCKETS_MAX)
    return start_refuse(t->raw->error, "%s: a start makes at most %d buckets", name,
                        CONFIG_BUCKETS_MAX);
  struct raw_item *item = raw_list_add(list, 0);
  raw_put(item, SECTION_BUCKETS, "name", name, from);
  raw_put(item, SECTION_BUCKETS, "anonymous", anonymous, from);
  return 0;
}

/* The value is like "photos:download,logs". */
static bool bucket_is_valid(const char *name, const char *anonymous) {
  return words_have("none download upload public", slice_str(anonymous)) &&
         s3_bucket_name_valid(slice_str(name));
}

/* MinIO itself ignores Bitnami's variable, so a mistake in it must not stop `minio server`. */
static int take_buckets(struct translation *t, const char *field, struct minio_value *v) {
  const bool lenient = slice_eq(slice_str(getenv("KOFN_STARTED_AS")), SLICE_LIT("minio"));
  struct start_names skipped = {""};
  int err = 0;
  for (char *left = v->text, *name; err == 0 && (name = strsep(&left, ",; \n"));) {
    char *colon = strchr(name, ':');
    if (colon) *colon = 0;
    const bool closed = !colon || !colon[1] || strcmp(colon + 1, "private") == 0;
    const char *anonymous = closed ? "none" : colon + 1;
    if (!name[0]) continue;
    if (lenient && !bucket_is_valid(name, anonymous))
      start_names_add(&skipped, name);
    else
      err = bucket_add(t, name, anonymous, v->name);
  }
  if (skipped.text[0])
    start_note(t->notes, "%s: skipping buckets with an invalid name or permission: %s", v->name,
               skipped.text);
  return err;
}

/* A session may be shorter than asked for, but never longer. */
static int take_session(struct translation *t, const char *field, struct minio_value *v) {
  const int at = schema_field_find(SECTION_SERVER, field, strlen(field));
  const uint64_t max_ms = schema_field_at(SECTION_SERVER, (unsigned)at)->max;
  char text[24];
  uint64_t ms;
  if (minio_parse_duration(v->text, &ms) < 0)
    return start_refuse(t->raw->error, "environment: %s: must be a time such as 1h30m", v->name);
  snprintf(text, sizeof text, "%llums", (unsigned long long)MIN(ms, max_ms));
  return set_server(t, field, text, v->name);
}

/* MinIO asks for credentials with every other value. */
static int take_metrics(struct translation *t, const char *field, struct minio_value *v) {
  return set_server(t, field, strcasecmp(v->text, "public") == 0 ? "true" : "false", v->name);
}

typedef int (*take_fn)(struct translation *t, const char *field, struct minio_value *v);
static const take_fn takers[MINIO_EFFECTS] = {
    [OBEY_TEXT] = take_text,       [OBEY_PORT] = take_port,       [OBEY_DOMAIN] = take_domain,
    [OBEY_BROWSER] = take_browser, [OBEY_BUCKETS] = take_buckets, [OBEY_SESSION] = take_session,
    [OBEY_METRICS] = take_metrics};

/* ---- webhooks: WEBHOOK + a key + "_ID", or without an id for the one named "_" ---- */

static const char *webhook_text(const struct translation *t, const char *name) {
  const char *text = minio_env_text(name);
  return text ? text : json_string_value(json_object_get(t->stored, name));
}

static int webhook_add(struct translation *t, const char *enable, const char *suffix) {
  struct raw_list *list = &t->raw->lists[SECTION_WEBHOOKS];
  char name[MINIO_NAME_BYTES];
  bool on;
  if (minio_parse_bool(webhook_text(t, enable), &on) < 0)
    return start_refuse(t->raw->error, "environment: %s: must be on or off", enable);
  if (!on) return 0;
  if (list->count == CONFIG_WEBHOOKS_MAX)
    return start_refuse(t->raw->error, "environment: %s: too many webhooks", enable);
  struct raw_item *item = raw_list_add(list, 0);
  raw_put(item, SECTION_WEBHOOKS, "name", suffix[0] ? suffix + 1 : "_", enable);
  raw_put(item, SECTION_WEBHOOKS, "format", "minio", enable);
  snprintf(name, sizeof name, WEBHOOK "ENDPOINT%.100s", suffix);
  if (!webhook_text(t, name))
    return start_refuse(t->raw->error, "environment: %s: %s is missing", enable, name);
  raw_put(item, SECTION_WEBHOOKS, "url", webhook_text(t, name), name);
  snprintf(name, sizeof name, WEBHOOK "AUTH_TOKEN%.100s", suffix);
  if (webhook_text(t, name)) raw_put(item, SECTION_WEBHOOKS, "secret", webhook_text(t, name), name);
  return 0;
}

/* Returns what follows ENABLE in the name of a webhook's switch, or NULL for any other name. */
static const char *webhook_suffix(const char *name) {
  if (strncmp(name, WEBHOOK "ENABLE", strlen(WEBHOOK "ENABLE")) != 0) return nullptr;
  name += strlen(WEBHOOK "ENABLE");
  return !name[0] || name[0] == '_' ? name : nullptr;
}

/* Unlike a variable, a stored target that kofn cannot take does not stop the start. */
static int webhook_add_stored(struct translation *t, const char *enable, const char *suffix) {
  char endpoint[MINIO_NAME_BYTES];
  bool on;
  snprintf(endpoint, sizeof endpoint, WEBHOOK "ENDPOINT%.100s", suffix);
  if (minio_parse_bool(webhook_text(t, enable), &on) < 0 || !on) return 0;
  const bool has_room = t->raw->lists[SECTION_WEBHOOKS].count < CONFIG_WEBHOOKS_MAX;
  if (has_room && webhook_text(t, endpoint)) return webhook_add(t, enable, suffix);
  start_note(t->notes, "MinIO's stored %s has no effect, because %s", enable,
             has_room ? "it has no usable endpoint" : "there are too many webhooks");
  return 0;
}

/* The variables' targets come first, so that KOFN_WEBHOOKS_N_* mean the same with stored ones. */
int minio_env_add_webhooks(struct raw *raw, json_t *stored, struct start_notes *notes) {
  struct translation t = {raw, notes, stored};
  char name[MINIO_NAME_BYTES];
  const char *key;
  json_t *unused;
  int err = 0;
  for (char *const *at = environ; err == 0 && minio_name_next(&at, name);) {
    const char *suffix = webhook_suffix(name);
    if (suffix) err = webhook_add(&t, name, suffix);
  }
  json_object_foreach(stored, key, unused) {
    const char *suffix = webhook_suffix(key);
    if (err == 0 && suffix && !minio_env_text(key)) err = webhook_add_stored(&t, key, suffix);
  }
  return err;
}

/* ---- directories as buckets ---- */

static bool has_files(const char *dir) {
  DIR *listing = opendir(dir);
  const struct dirent *entry = nullptr;
  while (listing && (entry = readdir(listing)) && entry->d_name[0] == '.') continue;
  const bool found = entry != nullptr;
  if (listing) closedir(listing);
  return found;
}

/* This stands for a directory that has got its bucket, and could not be removed. */
static struct path mark_of(const char *volume, const char *bucket) {
  char name[2 * S3_BUCKET_NAME_MAX];
  snprintf(name, sizeof name, VOLUME_BESIDE_MINIO "/bucket_%.*s", S3_BUCKET_NAME_MAX, bucket);
  return path_in(volume, name);
}

/* A marked directory that is empty again asks for its bucket again. */
static bool is_spent(const char *volume, const char *name) {
  return access(mark_of(volume, name).text, F_OK) == 0 &&
         access(path_in(volume, VOLUME_DRIVE "/" DRIVE_MARK).text, F_OK) == 0 &&
         rmdir(path_in(volume, name).text) < 0;
}

static int volume_add_buckets(struct translation *t, const char *volume) {
  struct dirent **entries = nullptr;
  char path[PATH_MAX];
  int err = 0;
  const int count = scandir(volume, &entries, nullptr, alphasort);
  for (int i = 0; i < count; i++) {
    const char *name = entries[i]->d_name;
    const int len = snprintf(path, sizeof path, "%s/%s/.", volume, name);
    if (err == 0 && len < (int)sizeof path && s3_bucket_name_valid(slice_str(name)) &&
        access(path, F_OK) == 0) {
      if (!is_spent(volume, name)) err = bucket_add(t, name, "none", nullptr);
      /* The notes on root's key come later, and need room. */
      if (t->notes->count < START_NOTES_MAX / 2 && has_files(path))
        start_note(t->notes,
                   "the files in %s/%s are not served as objects; upload them to the bucket %s",
                   volume, name, name);
    }
    free(entries[i]);
  }
  free((void *)entries);
  return err;
}

int minio_env_add_buckets(struct raw *raw, const struct dirs *volumes, struct start_notes *notes) {
  struct translation t = {raw, notes};
  int err = 0;
  for (unsigned i = 0; err == 0 && i < volumes->count; i++)
    err = volume_add_buckets(&t, volumes->paths[i]);
  return err;
}

void minio_env_spend_directories(const struct config *s) {
  const struct config_host *self = config_self(s);
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++) {
    struct path drive = path_in(d->path, "");
    const char *volume = dirname(drive.text);
    for (const struct config_bucket *b = s->buckets; b < s->buckets + s->bucket_count; b++) {
      if (rmdir(path_in(volume, b->name).text) == 0 || errno == ENOENT) {
        rmdir(mark_of(volume, b->name).text);
      } else {
        mkdir(path_in(volume, VOLUME_BESIDE_MINIO).text, 0755);
        mkdir(mark_of(volume, b->name).text, 0755);
      }
    }
  }
}

/* ---- all of it ---- */

/* kofn's reserve of 1 GiB would leave nothing of the small tmpfs that tests like to use. */
int minio_env_fit_reserve(struct raw *raw, const struct dirs *volumes) {
  uint64_t smallest = SMALL_DISK_BYTES;
  struct statvfs fs;
  char text[24];
  for (unsigned i = 0; i < volumes->count; i++)
    if (statvfs(volumes->paths[i], &fs) == 0 && fs.f_blocks > 0)
      smallest = MIN(smallest, (uint64_t)fs.f_blocks * fs.f_frsize);
  if (smallest == SMALL_DISK_BYTES) return 0;
  snprintf(text, sizeof text, "%llu", (unsigned long long)(smallest / 20));
  raw_put(&raw->singles[SECTION_DRIVE], SECTION_DRIVE, "reserve_bytes", text, nullptr);
  return 0;
}

/* ACLs have no effect in the dialect minio, so a host that asks for them keeps kofn's default. */
static int dialect_set(struct translation *t) {
  _cleanup_(minio_value_free) struct minio_value acls = {""};
  bool on = false;
  if (getenv("KOFN_SERVER_DIALECT")) return 0;
  int err = minio_value_read("KOFN_SERVER_ACLS", &acls, t->raw->error);
  if (err < 0) return err;
  if (!acls.text || value_parse_bool(acls.text, &on) < 0 || !on)
    return set_server(t, "dialect", "minio", nullptr);
  start_note(t->notes,
             "KOFN_SERVER_ACLS keeps server.dialect at aws: an ACL such as public-read takes "
             "effect in root's new buckets. Remove the variable for MinIO's access rules");
  return 0;
}

static int defaults_set(struct translation *t) {
  int err = dialect_set(t);
  if (err == 0) err = set_server(t, "cors_origins", "*", nullptr);
  /* No name ends so. Under kofn's default, minio.localhost would address a bucket. */
  if (err == 0) err = set_server(t, "domain", "invalid", nullptr);
  struct raw_item *drive = &t->raw->singles[SECTION_DRIVE];
  raw_put(drive, SECTION_DRIVE, "allow_any_filesystem", "true", nullptr);
  return err;
}

int minio_env_translate(struct raw *raw, struct start_notes *notes) {
  struct translation t = {raw, notes};
  int err = defaults_set(&t);
  for (const struct minio_variable *row = minio_variables; err == 0 && row->name; row++) {
    _cleanup_(minio_value_free) struct minio_value v = {""};
    if (!takers[row->effect]) continue;
    err = minio_value_read(row->name, &v, raw->error);
    if (err == 0 && v.text) err = takers[row->effect](&t, row->words, &v);
  }
  return err;
}

/* ---- keys ---- */

static int credential_read(const char *older, const char *name, size_t len_max,
                           struct minio_value *v, struct config_error *e) {
  int err = minio_value_read(name, v, e);
  if (err == 0 && !v->text) err = minio_value_read(older, v, e);
  if (err < 0 || !v->text) return err;
  bool fits = v->text[0] && strlen(v->text) <= len_max;
  for (const char *c = v->text; *c; c++) fits &= (unsigned char)*c >= 0x20 && *c != 0x7f;
  if (fits) return 0;
  return start_refuse(e, "environment: %s: must be one line of 1 to %zu bytes", v->name, len_max);
}

static int root_add(struct config *s, struct start_notes *notes, struct config_error *e) {
  _cleanup_(minio_value_free) struct minio_value user = {""}, secret = {""};
  int err =
      credential_read("MINIO_ACCESS_KEY", "MINIO_ROOT_USER", CONFIG_ACCESS_KEY_BYTES_MAX, &user, e);
  if (err == 0)
    err = credential_read("MINIO_SECRET_KEY", "MINIO_ROOT_PASSWORD", CONFIG_SECRET_BYTES_MAX,
                          &secret, e);
  if (err < 0 || (!user.text && !secret.text)) return err;
  for (unsigned i = 0; i < s->user_count; i++) {
    if (strcmp(s->users[i].name, "root") != 0) continue;
    start_note(notes, "%s has no effect, because KOFN_* variables give root's key",
               user.text ? user.name : secret.name);
    return 0;
  }
  if (!user.text || !secret.text)
    return start_refuse(e, "environment: %s: %s is missing", user.text ? user.name : secret.name,
                        user.text ? "MINIO_ROOT_PASSWORD" : "MINIO_ROOT_USER");
  if (strchr(user.text, ','))
    return start_refuse(e, "environment: %s: an access key with a comma cannot sign requests",
                        user.name);
  if (exposure_secret_is_public(secret.text))
    start_note(notes,
               "root has MinIO's default password, which is public; set "
               "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
  err = config_add_user(s, "root", user.text, secret.text);
  return err < 0 ? start_refuse(e, "cannot add root: %s", err_words(err)) : 0;
}

/* The value is NAME:BASE64. */
static int cipher_key_add(struct config *s, const struct minio_value *v, struct config_error *e) {
  struct config_cipher_key *keys = alloc_checked(realloc(s->encryption.keys, sizeof *keys));
  assert(s->encryption.key_count == 0); /* Only a file could have others. */
  s->encryption.keys = keys;
  s->encryption.key_count = 1;
  const char *colon = strchrnul(v->text, ':');
  *keys = (struct config_cipher_key){.name = xmemdup(v->text, (size_t)(colon - v->text))};
  if (*colon && value_is_name(keys->name, CONFIG_NAME_BYTES_MAX) &&
      value_parse_cipher_key(slice_str(colon + 1), keys->key) == 0)
    return 0;
  return start_refuse(e,
                      "environment: %s: must be NAME:KEY, with a name of A-Z a-z 0-9 . _ - and a "
                      "key as `openssl rand -base64 32` makes it",
                      v->name);
}

int minio_env_auto_encryption(bool has_key, const char *lack, bool *ret_on,
                              struct config_error *e) {
  _cleanup_(minio_value_free) struct minio_value v = {""};
  int err = minio_value_read("MINIO_KMS_AUTO_ENCRYPTION", &v, e);
  if (err == 0 && !v.text) err = minio_value_read("MINIO_SSE_AUTO_ENCRYPTION", &v, e);
  if (err < 0 || !v.text) return err;
  if (minio_parse_bool(v.text, ret_on) < 0)
    return start_refuse(e, "environment: %s: must be on or off", v.name);
  return *ret_on && !has_key ? start_refuse(e, "environment: %s: %s", v.name, lack) : 0;
}

int minio_env_add_keys(struct config *s, struct start_notes *notes,
                       struct config_error *ret_error) {
  _cleanup_(minio_value_free) struct minio_value key = {""};
  int err = root_add(s, notes, ret_error);
  if (err == 0) err = minio_value_read("MINIO_KMS_SECRET_KEY", &key, ret_error);
  if (err == 0 && key.text) err = cipher_key_add(s, &key, ret_error);
  return err < 0 ? err
                 : minio_env_auto_encryption(s->encryption.key_count > 0,
                                             "needs a key in MINIO_KMS_SECRET_KEY",
                                             &s->encryption.automatic, ret_error);
}
