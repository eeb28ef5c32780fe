/* env.c: overrides the file's values with KOFN_SECTION_FIELD environment variables.
 *
 *   KOFN_SERVER_HOST=n2   KOFN_POOLS_0_STRIPE_UNIT=128KiB   KOFN_USERS_0_ACCESS_KEY=...
 *   KOFN_ROOT_ACCESS_KEY and KOFN_ROOT_SECRET_KEY: the user named "root", added where missing
 *
 * A variable that begins with a section's name and names no field is an error: a mistyped override
 * must not be ignored. Others are left alone: test harnesses set their own, and so does Kubernetes
 * (service_link.h). */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/service_link.h"
#include "config/schema.h"

#define ENV_PREFIX "KOFN_"
#define ENV_TEST_PREFIX "KOFN_TEST_"
#define ENV_NAME_BYTES_MAX 128
#define ENV_INDEX_DIGITS_MAX 4
#define ENV_TLS "server_tls"
#define ROOT_USER "root"

static const char *const env_ignored[] = {"KOFN_BIN", "KOFN_SOURCE_DIR", "KOFN_SWITCHES_BIN"};

/* Lower-cases a variable's name. Returns false if it is too long to name a field. */
static bool env_lower(const char *name, size_t len, char out[ENV_NAME_BYTES_MAX]) {
  if (len >= ENV_NAME_BYTES_MAX) return false;
  for (size_t i = 0; i < len; i++) out[i] = (char)tolower((unsigned char)name[i]);
  out[len] = 0;
  return true;
}

/* Writes the variable's name in lower case, without KOFN_. Returns false for other variables. */
static bool env_name(const char *variable, char out[ENV_NAME_BYTES_MAX]) {
  const char *equals = strchr(variable, '=');
  if (!equals || strncmp(variable, ENV_PREFIX, strlen(ENV_PREFIX)) != 0) return false;
  if (strncmp(variable, ENV_TEST_PREFIX, strlen(ENV_TEST_PREFIX)) == 0) return false;
  if (env_is_service_link(variable)) return false;
  size_t len = (size_t)(equals - variable);
  for (unsigned i = 0; i < ARRAY_LEN(env_ignored); i++) {
    if (slice_eq(slice_of(variable, len), slice_str(env_ignored[i]))) return false;
  }
  return env_lower(variable + strlen(ENV_PREFIX), len - strlen(ENV_PREFIX), out);
}

/* Splits "0_access_key" into the index 0 and the rest. */
static bool env_index(const char *text, unsigned *ret_index, const char **ret_rest) {
  unsigned index = 0, digits = 0;
  for (; text[digits] >= '0' && text[digits] <= '9'; digits++) {
    if (digits == ENV_INDEX_DIGITS_MAX) return false;
    index = index * 10 + (unsigned)(text[digits] - '0');
  }
  if (digits == 0 || text[digits] != '_') return false;
  *ret_index = index;
  *ret_rest = text + digits + 1;
  return true;
}

/* Splits `name` into a section and the text after the section's "_". */
static int env_section(const char *name, const char **ret_rest) {
  const size_t len = strcspn(name, "_");
  *ret_rest = name + len + 1;
  return name[len] ? schema_section_find(slice_of(name, len)) : ERR_NOT_FOUND;
}

/* Only the cluster's part has neither a line nor a variable (managed.h). */
static bool is_the_clusters(const struct raw_value *v) {
  return v->text && !v->line && !v->env;
}

static int env_set(struct raw *raw, enum section section, struct raw_item *item,
                   const struct place *p, const char *field, const char *text) {
  int at = schema_field_find(section, field, strlen(field));
  /* To ignore this one could end the encryption with MinIO's key. */
  if (section == SECTION_ENCRYPTION && strcmp(field, "automatic") == 0)
    return schema_refuse(raw, p, "remove it; with MinIO's key, set MINIO_KMS_AUTO_ENCRYPTION=on");
  if (at < 0 && schema_field_is_removed(section, field)) return 0;
  if (at < 0) return schema_refuse(raw, p, "there is no such field");
  const struct field *f = schema_field_at(section, (unsigned)at);
  if (f->type == FIELD_LIST) return schema_refuse(raw, p, "a list can be set only in the file");
  struct raw_value *v = &item->values[at];
  /* A secret and its file are twins. Any other field is its own. */
  struct raw_value *twin = v + (f->type == FIELD_SECRET) - (f->type == FIELD_SECRET_FILE);
  if (raw->proposal && (is_the_clusters(v) || is_the_clusters(twin)))
    return schema_refuse(raw, p, "it would override the cluster's value; remove one of the two");
  raw_set(v, field_trim(f, slice_str(text)), 0, p->env);
  /* A secret in the environment replaces a secret_file in the file, and vice versa. */
  if (!twin->env) raw_set(twin, (struct slice){0}, 0, nullptr);
  return 0;
}

static int env_root(struct raw *raw, const struct place *p, const char *field, const char *text) {
  struct raw_list *users = &raw->lists[SECTION_USERS];
  struct raw_item *root = nullptr;
  for (unsigned i = 0; i < users->count; i++) {
    const char *name = raw_get(&users->items[i], SECTION_USERS, "name")->text;
    if (name && strcmp(name, ROOT_USER) == 0) root = &users->items[i];
  }
  if (!root) {
    if (users->count == CONFIG_USERS_MAX) return schema_refuse(raw, p, "too many users");
    root = raw_list_add(users, 0);
    raw_put(root, SECTION_USERS, "name", ROOT_USER, nullptr);
  }
  return env_set(raw, SECTION_USERS, root, p, field, text);
}

/* `rest` follows KOFN_SERVER_TLS. The variable may add a pair to those of the file. */
static int env_tls(struct raw *raw, const struct place *p, const char *rest, const char *text) {
  struct raw_list *pairs = &raw->lists[SECTION_TLS];
  unsigned index;
  if (rest[0] != '_' || !env_index(rest + 1, &index, &rest) || index >= CONFIG_TLS_PAIRS_MAX)
    return schema_refuse(raw, p, "there is no such field (KOFN_SERVER_TLS_0_CERT_FILE is one)");
  while (pairs->count <= index) raw_list_add(pairs, 0);
  return env_set(raw, SECTION_TLS, &pairs->items[index], p, rest, text);
}

static int env_apply(struct raw *raw, const char *variable, const char *name) {
  char shown[ENV_NAME_BYTES_MAX + 8];
  const char *text = strchr(variable, '=') + 1, *field = nullptr;
  snprintf(shown, sizeof shown, "%.*s", (int)(text - 1 - variable), variable);
  struct place p = {SECTION_TOP, -1, -1, nullptr, 0, shown};

  if (schema_field_find(SECTION_TOP, name, strlen(name)) >= 0) {
    return env_set(raw, SECTION_TOP, &raw->singles[SECTION_TOP], &p, name, text);
  }
  if (strncmp(name, ROOT_USER "_", strlen(ROOT_USER) + 1) == 0) {
    return env_root(raw, &p, name + strlen(ROOT_USER) + 1, text);
  }
  if (strncmp(name, ENV_TLS, strlen(ENV_TLS)) == 0) {
    return env_tls(raw, &p, name + strlen(ENV_TLS), text);
  }
  int section = env_section(name, &field);
  if (section < 0) return 0;
  if (!schema_sections[section].is_list) {
    return env_set(raw, (enum section)section, &raw->singles[section], &p, field, text);
  }
  unsigned index;
  struct raw_list *list = &raw->lists[section];
  if (!env_index(field, &index, &field)) {
    char upper[ENV_NAME_BYTES_MAX] = "";
    for (size_t i = 0; name[i] != '_'; i++) upper[i] = (char)toupper((unsigned char)name[i]);
    return schema_refuse(raw, &p, "there is no such field (KOFN_%s_NUMBER_FIELD)", upper);
  }
  if (index >= list->count) {
    return schema_refuse(raw, &p, "%u is out of range (the file has %u, counted from 0)", index,
                         list->count);
  }
  return env_set(raw, (enum section)section, &list->items[index], &p, field, text);
}

/* Adds list items that only the environment defines. */
static void env_add_items(struct raw *raw, enum section section, char *const *environment) {
  char name[ENV_NAME_BYTES_MAX];
  for (char *const *it = environment; *it; it++) {
    const char *field;
    unsigned index;
    if (!env_name(*it, name) || env_section(name, &field) != (int)section) continue;
    if (!env_index(field, &index, &field) || index >= schema_sections[section].items_max) continue;
    while (raw->lists[section].count <= index) raw_list_add(&raw->lists[section], 0);
  }
}

int raw_read_env(struct raw *raw, char *const *environment) {
  env_add_items(raw, SECTION_USERS, environment);
  env_add_items(raw, SECTION_REMOTES, environment);
  env_add_items(raw, SECTION_OPENID, environment);
  int err = 0;
  char name[ENV_NAME_BYTES_MAX];
  for (char *const *it = environment; err == 0 && *it; it++) {
    if (env_name(*it, name)) err = env_apply(raw, *it, name);
  }
  return err;
}
