/* config.c: creates a config from a file or from a list of directories, and frees it.
 *
 * schema.h shows the steps that a value passes through. Each step has its own file. */
#include "config/config.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/managed.h"
#include "config/schema.h"
#include "config/topology.h"

#define LOCAL_HOST_ID "local"
#define LOCAL_ADDRESS "127.0.0.1:9001"
#define LOCAL_S3_LISTEN "127.0.0.1:9000"
#define LOCAL_POOL "default"

/* Applies the environment to `raw` and converts the result into a checked config. */
static int config_from_raw(struct raw *raw, struct config **ret_config) {
  struct config *s = xcalloc(1, sizeof *s);
  if (raw->file) s->file = alloc_checked(strdup(raw->file));
  int err = raw_is_managed(raw) ? raw_add_cluster_part(raw) : 0;
  if (err == 0) err = raw_read_env(raw, environ);
  if (err == 0) err = raw_fill(raw, s);
  if (err == 0) err = raw_check(raw, s);
  if (err < 0) {
    config_free(s);
    return err;
  }
  *ret_config = s;
  return 0;
}

int config_refuse_file(struct config_error *e, const char *path, const char *words) {
  snprintf(e->text, sizeof e->text, "%s: %.700s", path, words);
  return ERR_CONFIG;
}

static int text_parse(const char *path, struct slice text, bool any_host, const char *proposal,
                      struct config **ret_config, struct config_error *ret_error) {
  _cleanup_free_ struct raw *raw = xcalloc(1, sizeof *raw);
  raw->file = path;
  raw->any_host = any_host;
  raw->proposal = proposal;
  raw->error = ret_error;
  int err = raw_read_yaml(raw, (const char *)text.data, text.len);
  if (err == 0) err = config_from_raw(raw, ret_config);
  raw_free(raw);
  /* Whatever the error was, the caller prints the message and exits. */
  return err < 0 ? ERR_CONFIG : 0;
}

int config_from_text(const char *path, struct slice text, struct config **ret_config,
                     struct config_error *ret_error) {
  return text_parse(path, text, false, nullptr, ret_config, ret_error);
}

int config_from_shared_text(const char *path, struct slice text, struct config **ret_config,
                            struct config_error *ret_error) {
  return text_parse(path, text, true, nullptr, ret_config, ret_error);
}

int config_read_text(const char *path, char **ret_text, size_t *ret_len,
                     struct config_error *ret_error) {
  int err = value_read_file(path, CONFIG_FILE_BYTES_MAX, ret_text, ret_len);
  if (err == ERR_TOO_LARGE) return config_refuse_file(ret_error, path, "larger than 1 MiB");
  return err < 0 ? config_refuse_file(ret_error, path, next_file_error(err, path).text) : 0;
}

int config_load_proposal(const char *path, const char *proposal, struct config **ret_config,
                         struct config_error *ret_error) {
  char *text;
  size_t len;
  int err = config_read_text(path, &text, &len, ret_error);
  if (err < 0) return err;
  err = text_parse(path, slice_of(text, len), false, proposal, ret_config, ret_error);
  explicit_bzero(text, len);
  free(text);
  return err;
}

int config_load(const char *path, struct config **ret_config, struct config_error *ret_error) {
  return config_load_proposal(path, nullptr, ret_config, ret_error);
}

void raw_put(struct raw_item *item, enum section section, const char *field, const char *text,
             const char *env) {
  const int at = schema_field_find(section, field, strlen(field));
  assert(at >= 0);
  raw_set(&item->values[at], slice_str(text), 0, env);
}

/* Resolves the part of a path that exists, so that a lost drive such as ./d2/ keeps its name. */
static bool resolve_ancestor(const char *dir, char out[PATH_MAX]) {
  char head[PATH_MAX];
  size_t end = strlen(dir);
  while (end > 0 && dir[end - 1] == '/') end--;
  for (size_t at = end; end < PATH_MAX && at-- > 0;) {
    if (at > 0 && dir[at - 1] != '/') continue;
    memcpy(head, dir, at);
    head[at] = 0;
    if (!realpath(at ? head : ".", out)) continue;
    const size_t len = out[1] ? strlen(out) : 0;
    return snprintf(out + len, PATH_MAX - len, "/%.*s", (int)(end - at), dir + at) <
           (int)(PATH_MAX - len);
  }
  return false;
}

/* Makes the path absolute and resolves it if it exists, so that two names of one directory compare
 * equal. */
static int absolute_path(const char *dir, char out[PATH_MAX]) {
  char cwd[PATH_MAX];
  if (realpath(dir, out)) return 0;
  if (errno != ENOENT && errno != EACCES) return -errno;
  if (resolve_ancestor(dir, out)) return 0;
  if (dir[0] == '/') {
    int len = snprintf(out, PATH_MAX, "%s", dir);
    return len >= PATH_MAX ? -ENAMETOOLONG : 0;
  }
  if (!getcwd(cwd, sizeof cwd)) return -errno;
  int len = snprintf(out, PATH_MAX, "%s/%s", cwd, dir);
  return len < 0 || len >= PATH_MAX ? -ENAMETOOLONG : 0;
}

static int local_host(struct raw *raw, char *const *dirs, unsigned dir_count) {
  char path[PATH_MAX];
  struct raw_item *host = raw_list_add(&raw->lists[SECTION_HOSTS], 0);
  raw_put(host, SECTION_HOSTS, "id", LOCAL_HOST_ID, nullptr);
  raw_put(host, SECTION_HOSTS, "address", LOCAL_ADDRESS, nullptr);
  for (unsigned i = 0; i < dir_count; i++) {
    const int err = absolute_path(dirs[i], path);
    if (err < 0) return config_refuse_file(raw->error, dirs[i], next_file_error(err, dirs[i]).text);
    raw_put(raw_list_add(&host->sub, 0), SECTION_HOST_DRIVES, "path", path, nullptr);
  }
  return 0;
}

struct pool_shape pool_shape_for(unsigned dir_count) {
  static const struct pool_shape shapes[] = {{"1", "0"}, {"1", "1"}, {"2", "1"},
                                             {"2", "2"}, {"3", "2"}, {"4", "2"}};
  return shapes[MIN(dir_count, (unsigned)ARRAY_LEN(shapes)) - 1];
}

static void local_pool(struct raw *raw, unsigned dir_count) {
  const struct pool_shape shape = pool_shape_for(dir_count);
  struct raw_item *pool = raw_list_add(&raw->lists[SECTION_POOLS], 0);
  raw_put(pool, SECTION_POOLS, "name", LOCAL_POOL, nullptr);
  raw_put(pool, SECTION_POOLS, "k", shape.k, nullptr);
  raw_put(pool, SECTION_POOLS, "m", shape.m, nullptr);
}

int config_for_dirs_adjusted(char *const *dirs, unsigned dir_count,
                             int (*adjust)(struct raw *raw, void *arg), void *arg,
                             struct config **ret_config, struct config_error *ret_error) {
  if (dir_count < 1 || dir_count > CONFIG_DRIVES_MAX) {
    snprintf(ret_error->text, sizeof ret_error->text, "%u directories are out of range (1 to %d)",
             dir_count, CONFIG_DRIVES_MAX);
    return ERR_CONFIG;
  }
  _cleanup_free_ struct raw *raw = xcalloc(1, sizeof *raw);
  raw->error = ret_error;
  local_pool(raw, dir_count);
  raw_put(&raw->singles[SECTION_SERVER], SECTION_SERVER, "s3_listen", LOCAL_S3_LISTEN, nullptr);
  int err = local_host(raw, dirs, dir_count);
  if (err == 0 && adjust) err = adjust(raw, arg);
  if (err == -ENOMEM) schema_no_memory(raw);
  if (err == 0) err = config_from_raw(raw, ret_config);
  raw_free(raw);
  return err < 0 ? ERR_CONFIG : 0;
}

int config_for_dirs(char *const *dirs, unsigned dir_count, struct config **ret_config,
                    struct config_error *ret_error) {
  return config_for_dirs_adjusted(dirs, dir_count, nullptr, nullptr, ret_config, ret_error);
}

int config_add_user(struct config *s, const char *name, const char *access_key,
                    const char *secret_key) {
  if (s->user_count >= CONFIG_USERS_MAX) return ERR_TOO_LARGE;
  s->users = alloc_checked(reallocarray(s->users, s->user_count + 1, sizeof *s->users));
  s->users[s->user_count++] = (struct config_user){.name = alloc_checked(strdup(name)),
                                                   .access_key = alloc_checked(strdup(access_key)),
                                                   .secret_key = alloc_checked(strdup(secret_key)),
                                                   .policy = alloc_checked(strdup("readwrite"))};
  return 0;
}

const struct config_host *config_self(const struct config *s) {
  for (unsigned i = 0; i < s->host_count; i++) {
    if (s->server.host && strcmp(s->hosts[i].id, s->server.host) == 0) return &s->hosts[i];
  }
  return s->host_count == 1 ? &s->hosts[0] : nullptr;
}

bool config_address_is_loopback(const char *address) {
  char hostname[256];
  uint16_t port;
  struct ip ip;
  if (config_parse_address(address, hostname, &port) < 0) return false;
  return strcmp(hostname, "localhost") == 0 ||
         (ip_parse(slice_str(hostname), &ip) == 0 && ip_is_loopback(&ip));
}

static void secret_free(char *secret) {
  if (secret) explicit_bzero(secret, strlen(secret));
  free(secret);
}

/* Frees the strings that the schema lists for one section's struct. */
static void fields_free(enum section section, void *base) {
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(section, i)) != nullptr; i++) {
    switch (f->type) {
      case FIELD_SECRET:
        if (!field_is_cluster_secret(f)) secret_free(field_string(f, base));
        break;
      case FIELD_NAME:
      case FIELD_TEXT:
      case FIELD_CANONICAL_ID:
      case FIELD_KEY_POLICY:
      case FIELD_ACCESS_KEY:
      case FIELD_PATH:
      case FIELD_DRIVE_REF:
      case FIELD_ADDRESS:
      case FIELD_LISTEN:
      case FIELD_TECHNIQUE:
      case FIELD_DOMAINS:
      case FIELD_WORDS:
        free(field_string(f, base));
        break;
      default:
        break;
    }
  }
}

/* Frees a list whose items have no list of their own any more. */
static void list_free(enum section list, void *owner) {
  const struct section_row *row = &schema_sections[list];
  void *item;
  for (unsigned i = 0; (item = schema_item_at(list, owner, i)); i++) {
    fields_free(list, item);
    explicit_bzero(item, row->item_bytes); /* It may hold an encryption key. */
  }
  free(*(void **)(void *)((char *)owner + row->array_offset));
}

void config_free(struct config *s) {
  if (!s) return;
  for (enum section section = 0; section < SECTION_COUNT; section++) {
    const struct section_row *row = &schema_sections[section];
    if (!row->is_list) fields_free(section, s);
    if (!row->is_list || schema_sections[row->parent].is_list) continue;
    const enum section inner = schema_inner_list(section);
    void *item;
    for (unsigned i = 0; inner != SECTION_TOP && (item = schema_item_at(section, s, i)); i++)
      list_free(inner, item);
    list_free(section, s);
  }
  free(s->file);
  explicit_bzero(s, sizeof *s); /* the struct contains the cluster secret */
  free(s);
}

/* ---- sharing between threads ---- */

struct config *config_pin(const struct config *s) {
  if (s->owner) __atomic_add_fetch(&s->owner->pins, 1, __ATOMIC_RELAXED);
  return s->owner;
}

void config_unpin(struct config **pin) {
  struct config *owner = TAKE(*pin);
  if (owner && __atomic_sub_fetch(&owner->pins, 1, __ATOMIC_ACQ_REL) == 0) config_free(owner);
}

struct config *config_share(struct config *s) {
  s->owner = s;
  return config_pin(s);
}

void config_view_update(struct config *view, const struct config *shared) {
  struct config *former = view->owner;
  view->owner = config_pin(shared);
  view->remotes = shared->remotes;
  view->remote_count = shared->remote_count;
  view->webhooks = shared->webhooks;
  view->webhook_count = shared->webhook_count;
  view->providers = shared->providers;
  view->provider_count = shared->provider_count;
  view->encryption = shared->encryption;
  config_unpin(&former);
}
