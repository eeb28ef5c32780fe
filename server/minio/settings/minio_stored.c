/* minio_stored.c: see minio_stored.h. */
#include "server/minio/settings/minio_stored.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "config/trim.h"
#include "config/url.h"
#include "server/identity/secret.h"
#include "server/json/member.h"
#include "server/minio/files/move_record.h"
#include "server/minio/settings/minio_value.h"

#define COPY_FILE "settings.json"
#define COPY_FORM "{s:I, s:b, s:i, s:i, s:o}"
#define PARITY "MINIO_STORAGE_CLASS_STANDARD"
#define CORS "MINIO_API_CORS_ALLOW_ORIGIN"
#define WEBHOOK "MINIO_NOTIFY_WEBHOOK_"
#define SET_DRIVES_MAX 16 /* in one erasure set of MinIO */

static const struct setting {
  const char *name;  /* A * at its end stands for the name of a target. */
  const char *usual; /* MinIO stores this by default; or NULL */
  enum section section;
  const char *field; /* that must accept the value; or NULL */
} settings[] = {
    {PARITY},
    {"MINIO_SITE_REGION", nullptr, SECTION_SERVER, "region"},
    {"MINIO_REGION_NAME", nullptr, SECTION_SERVER, "region"},
    {CORS, "*", SECTION_SERVER, "cors_origins"},
    {WEBHOOK "ENABLE*", "off"},
    {WEBHOOK "ENDPOINT*", nullptr, SECTION_WEBHOOKS, "url"},
    {WEBHOOK "AUTH_TOKEN*", nullptr, SECTION_WEBHOOKS, "secret"},
    {MINIO_STORED_ROOT_USER, nullptr, SECTION_USERS, "access_key"},
    {MINIO_STORED_ROOT_PASSWORD, "minioadmin", SECTION_USERS, "secret_key"},
};

static bool is_given(const char *name) {
  char of_file[2 * MINIO_NAME_BYTES];
  snprintf(of_file, sizeof of_file, "%s" MINIO_FILE_SUFFIX, name);
  return minio_env_text(name) || minio_env_text(of_file);
}

/* ---- what kofn can apply ---- */

static const char *setting_fault(const struct setting *row, const char *name, const char *text) {
  const char *fault = row->field ? schema_text_fault(row->section, row->field, text) : nullptr;
  if (fault || fnmatch(WEBHOOK "ENDPOINT*", name, 0) != 0) return fault;
  const char *target = name + strlen(WEBHOOK "ENDPOINT");
  if (*target && schema_text_fault(SECTION_WEBHOOKS, "name", target + 1))
    return "belongs to a target whose name no webhook can have";
  return url_parse(text, &(struct url){0});
}

static json_t *settings_choose(json_t *found, struct start_notes *notes) {
  json_t *chosen = json_object(), *value;
  const char *name;
  for (const struct setting *row = settings; row < settings + ARRAY_LEN(settings); row++) {
    json_object_foreach(found, name, value) {
      const struct slice meant = trim(slice_str(json_string_value(value)));
      json_auto_t *kept = json_stringn((const char *)meant.data, meant.len);
      const char *text = json_string_value(kept);
      if (fnmatch(row->name, name, 0) != 0 || !text || !text[0]) continue;
      if (row->usual && strcmp(text, row->usual) == 0) continue;
      const char *fault = setting_fault(row, name, text);
      if (!fault)
        json_object_set(chosen, name, kept);
      else if (!is_given(name))
        start_note(notes, "MinIO's stored %s has no effect, because it %s", name, fault);
    }
  }
  if (!text_or_null(chosen, MINIO_STORED_ROOT_PASSWORD))
    json_object_del(chosen, MINIO_STORED_ROOT_USER);
  return chosen;
}

/* Notes the names that differ between two sets of variables, but never a value. */
static void differences_note(json_t *old, json_t *now, const char *words,
                             struct start_notes *notes) {
  json_auto_t *both = json_object();
  struct start_names names = {""};
  const char *name;
  json_t *unused;
  json_object_update(both, old);
  json_object_update(both, now);
  json_object_del(both, PARITY); /* The pool of a store that has served is fixed. */
  json_object_foreach(both, name, unused) {
    if (!json_equal(json_object_get(old, name), json_object_get(now, name)) && !is_given(name))
      start_names_add(&names, name);
  }
  if (names.text[0]) start_note(notes, "%s: %s", words, names.text);
}

/* ---- the pool ---- */

/* Returns -1 if there is no text, or if MinIO would refuse it. */
static int parity_parse(const char *text, unsigned drives) {
  if (!text || fnmatch("EC:[0-9]*", text, 0) != 0) return -1;
  const unsigned long parity = strtoul(text + strlen("EC:"), nullptr, 10);
  return parity <= MIN(drives, SET_DRIVES_MAX) / 2 ? (int)parity : -1;
}

static int parity_stored(const struct minio_stored *stored, unsigned drives) {
  return is_given(PARITY) ? -1 : parity_parse(text_or_null(stored->variables, PARITY), drives);
}

/* Up to five drives, MinIO's default is also kofn's. */
static void pool_choose(struct minio_stored *stored, unsigned drives) {
  _cleanup_(minio_value_free) struct minio_value given = {""};
  int parity = minio_value_read(PARITY, &given, &(struct config_error){""}) == 0 && given.text
                   ? parity_parse(given.text, drives)
                   : parity_stored(stored, drives);
  if (parity < 0 && drives >= 6) parity = drives >= 8 ? 4 : 3;
  const bool chooses = parity >= 0 && !getenv("KOFN_POOLS_0_K") && !getenv("KOFN_POOLS_0_M");
  stored->k = chooses ? (int)MIN(drives, SET_DRIVES_MAX) - parity : 0;
  stored->m = chooses ? parity : 0;
}

/* ---- kofn's copy ---- */

/* Returns the variables as they are stored. With a key, a secret becomes {"sealed": TEXT}. */
static json_t *variables_seal(json_t *variables, const struct config_cipher_key *key) {
  json_auto_t *stored = json_copy(variables);
  const char *name;
  json_t *value;
  json_object_foreach(variables, name, value) {
    const bool is_secret = strcmp(name, MINIO_STORED_ROOT_PASSWORD) == 0 ||
                           fnmatch(WEBHOOK "AUTH_TOKEN*", name, 0) == 0;
    if (!key || !is_secret || !json_is_string(value)) continue;
    _cleanup_free_ char *text = xcalloc(SECRET_SEALED_BYTES(json_string_length(value)), 1);
    if (secret_seal(key, name, json_string_value(value), text) < 0 ||
        json_object_set_new(stored, name, json_pack("{s:s}", "sealed", text)) < 0)
      return nullptr;
  }
  return TAKE(stored);
}

/* This precedes the configuration, which reports a malformed key. A secret that cannot be decrypted
 * stays as it is stored. */
static void variables_open(json_t *variables, struct start_notes *notes) {
  struct config_cipher_key key = {nullptr};
  struct config keys = {.encryption = {.keys = &key}};
  _cleanup_(minio_value_free) struct minio_value given = {""};
  struct config_error unused;
  if (minio_value_read("MINIO_KMS_SECRET_KEY", &given, &unused) == 0 && given.text) {
    const char *colon = strchr(given.text, ':');
    keys.encryption.key_count = colon && value_parse_cipher_key(slice_str(colon + 1), key.key) == 0;
  }
  const char *name;
  json_t *value;
  json_object_foreach(variables, name, value) {
    const char *sealed = text_or_null(value, "sealed");
    if (!sealed) continue;
    _cleanup_free_ char *plain = xcalloc(strlen(sealed) + 1, 1);
    if (secret_open(&keys, name, sealed, plain, strlen(sealed)) == 0)
      json_object_set_new(variables, name, json_string(plain));
    else if (!is_given(name))
      start_note(notes, "MinIO's stored %s needs the earlier MINIO_KMS_SECRET_KEY", name);
  }
  explicit_bzero(&key, sizeof key);
}

static void copy_take_if_newer(const char *volume, struct minio_stored *newest) {
  json_auto_t *doc = json_load_file(path_in(volume, VOLUME_BESIDE_MINIO "/" COPY_FILE).text, 0, 0);
  struct minio_stored s = {0};
  int applies = 0;
  if (json_unpack(doc, COPY_FORM, "serial", &s.serial, "applies", &applies, "k", &s.k, "m", &s.m,
                  "variables", &s.variables) < 0 ||
      s.serial <= newest->serial)
    return;
  s.applies = applies;
  minio_stored_free(newest);
  *newest = s;
  json_incref(newest->variables);
}

static bool any_is_formatted(const struct dirs *volumes) {
  return dirs_first_holding(volumes, VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE "/" DRIVE_MARK);
}

/* Formatted drives without a record may have clients' writes. */
static bool has_served(const struct dirs *volumes) {
  _cleanup_(move_record_free) struct move_record record;
  move_record_load(volumes, &record);
  return any_is_formatted(volumes) && (record.served || record.serial == 0);
}

void minio_stored_settle(const struct dirs *volumes, json_t *found, struct start_notes *notes,
                         struct minio_stored *ret) {
  const bool served = has_served(volumes);
  struct minio_stored s = {0};
  for (unsigned i = 0; i < volumes->count; i++) copy_take_if_newer(volumes->paths[i], &s);
  if (s.variables) variables_open(s.variables, notes);
  json_auto_t *now = found ? settings_choose(found, notes) : nullptr;
  if (!now && !served && !s.variables) now = json_object();
  if (now && !json_equal(now, s.variables)) {
    const bool applies = !served || s.variables;
    if (served && applies)
      differences_note(minio_stored_variables(&s), now,
                       "MinIO's stored settings have changed, and kofn follows them", notes);
    minio_stored_free(&s);
    s = (struct minio_stored){json_incref(now), applies, s.serial + 1, s.k, s.m};
  }
  if (!any_is_formatted(volumes)) {
    s.applies = s.is_first = true;
    s.serial++;
    pool_choose(&s, volumes->count);
  }
  if (!s.applies)
    differences_note(nullptr, s.variables,
                     "this store has served without these stored settings of MinIO, so they take "
                     "effect only if you set them as variables",
                     notes);
  s.has_served = served;
  s.is_beside_minio = true;
  *ret = s;
}

void minio_stored_settle_pool(const struct dirs *volumes, bool as_minio, struct minio_stored *ret) {
  struct minio_stored s = {.is_first = !dirs_first_holding(volumes, VOLUME_DRIVE "/" DRIVE_MARK)};
  struct minio_stored copy = {0};
  for (unsigned i = 0; i < volumes->count; i++) copy_take_if_newer(volumes->paths[i], &copy);
  if (s.is_first && as_minio) pool_choose(&s, volumes->count);
  if (!s.is_first) s = (struct minio_stored){.k = copy.k, .m = copy.m};
  s.serial = copy.serial + s.is_first;
  if (s.k || copy.variables) s.variables = json_object();
  minio_stored_free(&copy);
  *ret = s;
}

int minio_stored_save(const struct minio_stored *stored, const struct config *s) {
  if (!stored->variables) return 0;
  const struct config_host *self = config_self(s);
  json_auto_t *variables = variables_seal(stored->variables, secret_key_current(s));
  if (!variables) return -ENOMEM;
  json_auto_t *doc = json_pack(COPY_FORM, "serial", stored->serial, "applies", stored->applies, "k",
                               stored->k, "m", stored->m, "variables", TAKE(variables));
  int result = -ENOENT;
  for (unsigned i = 0; i < self->drive_count; i++) {
    struct path drive = path_in(self->drives[i].path, "");
    const char *dir = dirname(drive.text);
    const struct path hidden = path_in(dir, VOLUME_BESIDE_MINIO);
    if (!stored->is_beside_minio) mkdir(dir = hidden.text, 0755);
    json_auto_t *there = json_load_file(path_in(dir, COPY_FILE).text, 0, nullptr);
    const int err = json_equal(there, doc) ? 0 : json_file_replace_as(dir, COPY_FILE, doc, 0600);
    if (result < 0) result = err;
  }
  return result;
}

void minio_stored_free(struct minio_stored *stored) {
  json_decref(TAKE(stored->variables));
}

/* ---- the fields ---- */

json_t *minio_stored_variables(const struct minio_stored *stored) {
  return stored->applies ? stored->variables : nullptr;
}

/* The order is MinIO's. */
static const char *region_of(const json_t *variables) {
  const char *of_site = text_or_null(variables, "MINIO_SITE_REGION");
  if (is_given("MINIO_REGION") || is_given("MINIO_SITE_REGION")) return nullptr;
  if (of_site || is_given("MINIO_REGION_NAME")) return of_site;
  return text_or_null(variables, "MINIO_REGION_NAME");
}

static void pool_put(struct raw *raw, const char *field, int number) {
  char text[16];
  snprintf(text, sizeof text, "%d", number);
  raw_put(raw->lists[SECTION_POOLS].items, SECTION_POOLS, field, text, nullptr);
}

void minio_stored_translate(const struct minio_stored *stored, struct raw *raw) {
  const json_t *variables = minio_stored_variables(stored);
  const char *region = region_of(variables), *origins = text_or_null(variables, CORS);
  struct raw_item *server = &raw->singles[SECTION_SERVER];
  if (region) raw_put(server, SECTION_SERVER, "region", region, nullptr);
  if (origins && !is_given(CORS)) raw_put(server, SECTION_SERVER, "cors_origins", origins, nullptr);
  /* With fewer directories, the store has moved to another pool, or will name the missing one. */
  const unsigned drives = raw->lists[SECTION_HOSTS].items->sub.count;
  if (!stored->k || stored->k + stored->m > (int)drives) return;
  pool_put(raw, "k", stored->k);
  pool_put(raw, "m", stored->m);
}

int minio_stored_finish(const struct minio_stored *stored, struct config *s,
                        struct start_notes *notes, struct config_error *ret_error) {
  const json_t *variables = minio_stored_variables(stored);
  const char *user = text_or_null(variables, MINIO_STORED_ROOT_USER);
  const char *password = text_or_null(variables, MINIO_STORED_ROOT_PASSWORD);
  const unsigned parity = (unsigned)MAX(parity_stored(stored, config_self(s)->drive_count), 0);
  if (parity > s->pools[0].m && !stored->has_served)
    return start_refuse(ret_error,
                        "MinIO's stored parity is EC:%u, but %s the pool %u+%u. %s, or accept less "
                        "parity with " PARITY "=EC:%u",
                        parity,
                        stored->is_first ? "KOFN_POOLS_0_* choose" : "an earlier start has chosen",
                        s->pools[0].k, s->pools[0].m,
                        stored->is_first ? "Remove them"
                                         : "kofn has not served yet, so delete " VOLUME_BESIDE_MINIO
                                           " in every directory",
                        s->pools[0].m);
  if (parity > s->pools[0].m)
    start_note(notes,
               "MinIO's stored parity is EC:%u, but kofn's pool is %u+%u and survives the loss of "
               "fewer drives. The first start chooses the pool",
               parity, s->pools[0].k, s->pools[0].m);
  if (user && !password && s->user_count == 0)
    return start_refuse(ret_error,
                        "root's stored password cannot be decrypted; set the earlier "
                        "MINIO_KMS_SECRET_KEY, or MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
  return user && password && s->user_count == 0 ? config_add_user(s, "root", user, password) : 0;
}
