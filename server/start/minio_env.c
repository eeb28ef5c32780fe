/* minio_env.c: see minio_env.h. Source: the settings that MinIO's and Bitnami's manuals list. */
#include "server/start/minio_env.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/trim.h"
#include "server/s3/request/params.h"

#define PREFIX "MINIO_"
#define FILE_SUFFIX "_FILE"
#define WEBHOOK "MINIO_NOTIFY_WEBHOOK_"
#define NAME_BYTES 160
#define VALUE_BYTES_MAX 16384
#define SMALL_DISK_BYTES (UINT64_C(20) << 30)

struct variable {
  char name[NAME_BYTES]; /* with _FILE if the value is from a file */
  char *text;            /* NULL: not set */
};

struct translation {
  struct raw *raw;
  struct start_notes *notes;
};

/* ---- values ---- */

static const char *env_text(const char *name) {
  const char *text = getenv(name);
  return text && trim(slice_str(text)).len > 0 ? text : NULL;
}

static void variable_free(struct variable *v) {
  if (v->text) explicit_bzero(v->text, strlen(v->text));
  free(TAKE(v->text));
}

static int variable_keep(struct variable *v, const char *text, struct config_error *e) {
  const struct slice meant = trim(slice_str(text));
  variable_free(v);
  v->text = strndup((const char *)meant.data, meant.len);
  return v->text ? 0 : start_refuse(e, "out of memory");
}

/* Leaves `v` as it is if the variable is not set. */
static int variable_read(const char *name, struct variable *v, struct config_error *e) {
  char path[PATH_MAX];
  struct variable in_file = {""};
  size_t len = 0;
  snprintf(in_file.name, sizeof in_file.name, "%.150s" FILE_SUFFIX, name);
  const char *file = env_text(in_file.name), *plain = env_text(name);
  if (file) snprintf(path, sizeof path, "%s%s", file[0] == '/' ? "" : "/run/secrets/", file);
  int err = file ? value_read_file(path, VALUE_BYTES_MAX, &in_file.text, &len) : -ENOENT;
  if (err == -ENOENT && !file && !plain) return 0;
  if (err == -ENOENT && plain) {
    snprintf(v->name, sizeof v->name, "%s", name);
    return variable_keep(v, plain, e);
  }
  if (err < 0)
    return start_refuse(e, "environment: %s: %s: %s", in_file.name, path,
                        next_file_error(err, path).text);
  memcpy(v->name, in_file.name, sizeof v->name);
  if (len == 0 || strlen(in_file.text) < len)
    err = start_refuse(e, "environment: %s: %s holds no text in UTF-8", v->name, path);
  else
    err = variable_keep(v, in_file.text, e);
  variable_free(&in_file);
  return err;
}

/* ---- fields ---- */

static int set(struct translation *t, enum section section, struct raw_item *item,
               const char *field, const char *text, const char *from) {
  return raw_put(item, section, field, text, from) < 0 ? schema_no_memory(t->raw) : 0;
}

static int set_server(struct translation *t, const char *field, const char *text,
                      const char *from) {
  return set(t, SECTION_SERVER, &t->raw->singles[SECTION_SERVER], field, text, from);
}

static int take_text(struct translation *t, const char *field, struct variable *v) {
  return set_server(t, field, v->text, v->name);
}

static int take_port(struct translation *t, const char *field, struct variable *v) {
  char address[80];
  snprintf(address, sizeof address, ":%.64s", v->text);
  return set_server(t, field, address, v->name);
}

/* MinIO starts with a URL here, and then matches no request with it. */
static int take_domain(struct translation *t, const char *field, struct variable *v) {
  if (!strpbrk(v->text, ":/_*")) return take_text(t, field, v);
  start_note(t->notes, "%s is no list of hostnames, and has no effect", v->name);
  return 0;
}

static int take_browser(struct translation *t, const char *field, struct variable *v) {
  bool on;
  if (value_parse_bool(v->text, &on) < 0)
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
  if (!item) return schema_no_memory(t->raw);
  int err = set(t, SECTION_BUCKETS, item, "name", name, from);
  return err < 0 ? err : set(t, SECTION_BUCKETS, item, "anonymous", anonymous, from);
}

/* The value is like "photos:download,logs". */
static int take_buckets(struct translation *t, const char *field, struct variable *v) {
  int err = 0;
  for (char *left = v->text, *name; err == 0 && (name = strsep(&left, ",; \n"));) {
    char *colon = strchr(name, ':');
    if (colon) *colon = 0;
    const bool closed = !colon || !colon[1] || strcmp(colon + 1, "private") == 0;
    if (name[0]) err = bucket_add(t, name, closed ? "none" : colon + 1, v->name);
  }
  return err;
}

/* To ignore this file would be to start with another password than the one in it. */
static int refuse_env_file(struct translation *t, const char *field, struct variable *v) {
  return start_refuse(t->raw->error,
                      "environment: MINIO_CONFIG_ENV_FILE: `kofn server` reads no such file; set "
                      "its variables instead, in Compose with env_file");
}

/* A later row overrides an earlier one. Rows without `take` are read by minio_env_add_keys. */
static const struct {
  const char *name;
  int (*take)(struct translation *t, const char *field, struct variable *v);
  const char *field; /* of the section `server` */
} variables[] = {
    {"MINIO_CONFIG_ENV", refuse_env_file},
    {"MINIO_ACCESS_KEY"},
    {"MINIO_SECRET_KEY"},
    {"MINIO_ROOT_USER"},
    {"MINIO_ROOT_PASSWORD"},
    {"MINIO_KMS_SECRET_KEY"},
    {"MINIO_DEFAULT_BUCKETS", take_buckets},
    {"MINIO_DOMAIN", take_domain, "domain"},
    {"MINIO_REGION", take_text, "region"},
    {"MINIO_REGION_NAME", take_text, "region"},
    {"MINIO_SITE_REGION", take_text, "region"},
    {"MINIO_API_CORS_ALLOW_ORIGIN", take_text, "cors_origins"},
    {"MINIO_SERVER_URL", take_text, "console_share_url"},
    {"MINIO_API_PORT_NUMBER", take_port, "s3_listen"},
    {"MINIO_ADDRESS", take_text, "s3_listen"},
    {"MINIO_CONSOLE_PORT_NUMBER", take_port, "console_listen"},
    {"MINIO_CONSOLE_ADDRESS", take_text, "console_listen"},
    {"MINIO_BROWSER", take_browser, "console_listen"},
};

/* ---- webhooks: WEBHOOK + a key + "_ID", or without an id for the one named "_" ---- */

static const struct {
  const char *key, *field;
} webhook_keys[] = {{"ENABLE", NULL}, {"ENDPOINT", "url"}, {"AUTH_TOKEN", "secret"}};

static int webhook_add(struct translation *t, const char *enable, const char *suffix) {
  struct raw_list *list = &t->raw->lists[SECTION_WEBHOOKS];
  char name[NAME_BYTES];
  bool on;
  if (value_parse_bool(env_text(enable), &on) < 0)
    return start_refuse(t->raw->error, "environment: %s: must be on or off", enable);
  if (!on) return 0;
  if (list->count == CONFIG_WEBHOOKS_MAX)
    return start_refuse(t->raw->error, "environment: %s: too many webhooks", enable);
  struct raw_item *item = raw_list_add(list, 0);
  if (!item) return schema_no_memory(t->raw);
  int err = set(t, SECTION_WEBHOOKS, item, "name", suffix[0] ? suffix + 1 : "_", enable);
  if (err == 0) err = set(t, SECTION_WEBHOOKS, item, "format", "minio", enable);
  for (size_t i = 1; err == 0 && i < ARRAY_LEN(webhook_keys); i++) {
    snprintf(name, sizeof name, WEBHOOK "%s%.100s", webhook_keys[i].key, suffix);
    const char *text = env_text(name);
    if (text)
      err = set(t, SECTION_WEBHOOKS, item, webhook_keys[i].field, text, name);
    else if (i == 1)
      err = start_refuse(t->raw->error, "environment: %s: %s is missing", enable, name);
  }
  return err;
}

/* Returns what follows the key in the name of a webhook's variable, or NULL. */
static const char *webhook_suffix(const char *name, const char *key) {
  if (strncmp(name, WEBHOOK, strlen(WEBHOOK)) != 0) return NULL;
  name += strlen(WEBHOOK);
  if (strncmp(name, key, strlen(key)) != 0) return NULL;
  name += strlen(key);
  return !name[0] || name[0] == '_' ? name : NULL;
}

/* Finds the next MINIO_* variable that is set. */
static bool name_next(char *const **at, char name[NAME_BYTES]) {
  while (**at) {
    const char *entry = *(*at)++;
    snprintf(name, NAME_BYTES, "%.*s", (int)MIN(strcspn(entry, "="), (size_t)NAME_BYTES - 1),
             entry);
    if (strncmp(name, PREFIX, strlen(PREFIX)) == 0 && env_text(name)) return true;
  }
  return false;
}

static int webhooks_add(struct translation *t) {
  char name[NAME_BYTES];
  int err = 0;
  for (char *const *at = environ; err == 0 && name_next(&at, name);) {
    const char *suffix = webhook_suffix(name, "ENABLE");
    if (suffix) err = webhook_add(t, name, suffix);
  }
  return err;
}

/* ---- which variables there are ---- */

static bool is_known(const char *name) {
  for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
    const size_t len = strlen(variables[i].name);
    if (strncmp(name, variables[i].name, len) != 0) continue;
    if (!name[len] || strcmp(name + len, FILE_SUFFIX) == 0) return true;
  }
  for (size_t i = 0; i < ARRAY_LEN(webhook_keys); i++)
    if (webhook_suffix(name, webhook_keys[i].key)) return true;
  return false;
}

bool minio_env_given(void) {
  char name[NAME_BYTES];
  for (char *const *at = environ; name_next(&at, name);)
    if (is_known(name)) return true;
  return false;
}

void minio_env_note_ignored(const char *why_all, struct start_notes *notes) {
  char name[NAME_BYTES], names[START_NOTE_BYTES - 2 * NAME_BYTES] = "";
  size_t len = 0;
  for (char *const *at = environ; len < sizeof names && name_next(&at, name);)
    if (why_all || !is_known(name))
      len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len ? ", " : "", name);
  if (len > 0)
    start_note(notes, "these variables have no effect, because %s: %s",
               why_all ? why_all : "kofn does not know them", names);
}

/* ---- directories as buckets ---- */

static bool has_files(const char *dir) {
  DIR *listing = opendir(dir);
  const struct dirent *entry = NULL;
  while (listing && (entry = readdir(listing)) && entry->d_name[0] == '.') continue;
  const bool found = entry != NULL;
  if (listing) closedir(listing);
  return found;
}

static int volume_add_buckets(struct translation *t, const char *volume) {
  struct dirent **entries = NULL;
  char path[PATH_MAX];
  int err = 0;
  const int count = scandir(volume, &entries, NULL, alphasort);
  for (int i = 0; i < count; i++) {
    const char *name = entries[i]->d_name;
    const int len = snprintf(path, sizeof path, "%s/%s/.", volume, name);
    if (err == 0 && len < (int)sizeof path && s3_bucket_name_valid(slice_str(name)) &&
        access(path, F_OK) == 0) {
      err = bucket_add(t, name, "none", NULL);
      /* The notes on root's key come later, and need room. */
      if (t->notes->count < START_NOTES_MAX / 2 && has_files(path))
        start_note(t->notes, "the files in %s/%s are no objects; upload them to the bucket %s",
                   volume, name, name);
    }
    free(entries[i]);
  }
  free((void *)entries);
  return err;
}

/* ---- all of it ---- */

/* kofn's reserve of 1 GiB would leave nothing of the small tmpfs that tests like to use. */
static int reserve_fit(struct translation *t, const struct dirs *volumes) {
  uint64_t smallest = SMALL_DISK_BYTES;
  struct statvfs fs;
  char text[24];
  for (unsigned i = 0; i < volumes->count; i++)
    if (statvfs(volumes->paths[i], &fs) == 0 && fs.f_blocks > 0)
      smallest = MIN(smallest, (uint64_t)fs.f_blocks * fs.f_frsize);
  if (smallest == SMALL_DISK_BYTES) return 0;
  snprintf(text, sizeof text, "%llu", (unsigned long long)(smallest / 20));
  return set(t, SECTION_DRIVE, &t->raw->singles[SECTION_DRIVE], "reserve_bytes", text, NULL);
}

/* ACLs have no effect in the dialect minio, so a host that asks for them keeps kofn's default. */
static int dialect_set(struct translation *t) {
  _cleanup_(variable_free) struct variable acls = {""};
  bool on = false;
  if (getenv("KOFN_SERVER_DIALECT")) return 0;
  int err = variable_read("KOFN_SERVER_ACLS", &acls, t->raw->error);
  if (err < 0) return err;
  if (!acls.text || value_parse_bool(acls.text, &on) < 0 || !on)
    return set_server(t, "dialect", "minio", NULL);
  start_note(t->notes,
             "KOFN_SERVER_ACLS keeps server.dialect at aws: an ACL such as public-read takes "
             "effect in root's new buckets. Remove the variable for MinIO's access rules");
  return 0;
}

static int defaults_set(struct translation *t) {
  int err = dialect_set(t);
  if (err == 0) err = set_server(t, "cors_origins", "*", NULL);
  /* No name ends so. Under kofn's default, minio.localhost would address a bucket. */
  if (err == 0) err = set_server(t, "domain", "invalid", NULL);
  struct raw_item *drive = &t->raw->singles[SECTION_DRIVE];
  return err < 0 ? err : set(t, SECTION_DRIVE, drive, "allow_any_filesystem", "true", NULL);
}

int minio_env_translate(struct raw *raw, const struct dirs *volumes, struct start_notes *notes) {
  struct translation t = {raw, notes};
  int err = defaults_set(&t);
  for (size_t i = 0; err == 0 && i < ARRAY_LEN(variables); i++) {
    _cleanup_(variable_free) struct variable v = {""};
    if (variables[i].take) err = variable_read(variables[i].name, &v, raw->error);
    if (err == 0 && v.text) err = variables[i].take(&t, variables[i].field, &v);
  }
  if (err == 0) err = webhooks_add(&t);
  if (err == 0 && volumes) err = reserve_fit(&t, volumes);
  for (unsigned i = 0; err == 0 && volumes && i < volumes->count; i++)
    err = volume_add_buckets(&t, volumes->paths[i]);
  return err;
}

/* ---- keys ---- */

static int credential_read(const char *older, const char *name, size_t len_max, struct variable *v,
                           struct config_error *e) {
  int err = variable_read(name, v, e);
  if (err == 0 && !v->text) err = variable_read(older, v, e);
  if (err < 0 || !v->text) return err;
  bool fits = v->text[0] && strlen(v->text) <= len_max;
  for (const char *c = v->text; *c; c++) fits &= (unsigned char)*c >= 0x20 && *c != 0x7f;
  if (fits) return 0;
  return start_refuse(e, "environment: %s: must be one line of 1 to %zu bytes", v->name, len_max);
}

static int root_add(struct config *s, struct start_notes *notes, struct config_error *e) {
  _cleanup_(variable_free) struct variable user = {""}, secret = {""};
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
    return start_refuse(e, "environment: %s: a signature cannot name a key with a comma",
                        user.name);
  if (strcmp(secret.text, "minioadmin") == 0 || strcmp(secret.text, "miniosecret") == 0)
    start_note(notes,
               "root has MinIO's default password, which is public; set "
               "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
  err = config_add_user(s, "root", user.text, secret.text);
  return err < 0 ? start_refuse(e, "cannot add root: %s", err_words(err)) : 0;
}

/* The value is NAME:BASE64. */
static int cipher_key_add(struct config *s, const struct variable *v, struct config_error *e) {
  struct config_cipher_key *keys = reallocarray(s->encryption.keys, 1, sizeof *keys);
  if (!keys) return start_refuse(e, "out of memory");
  assert(s->encryption.key_count == 0); /* Only a file could have others. */
  s->encryption.keys = keys;
  s->encryption.key_count = 1;
  const char *colon = strchrnul(v->text, ':');
  *keys = (struct config_cipher_key){.name = strndup(v->text, (size_t)(colon - v->text))};
  if (!keys->name) return start_refuse(e, "out of memory");
  if (*colon && value_is_name(keys->name, CONFIG_NAME_BYTES_MAX) &&
      value_parse_cipher_key(slice_str(colon + 1), keys->key) == 0)
    return 0;
  return start_refuse(e,
                      "environment: %s: must be NAME:KEY, with a name of A-Z a-z 0-9 . _ - and a "
                      "key as `openssl rand -base64 32` makes it",
                      v->name);
}

int minio_env_add_keys(struct config *s, struct start_notes *notes,
                       struct config_error *ret_error) {
  struct variable key = {""};
  int err = root_add(s, notes, ret_error);
  if (err == 0) err = variable_read("MINIO_KMS_SECRET_KEY", &key, ret_error);
  if (err == 0 && key.text) err = cipher_key_add(s, &key, ret_error);
  variable_free(&key);
  return err;
}
