/* fill.c: converts raw values into typed fields and checks each against its schema row. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/cluster_map.h"
#include "config/key_policy.h"
#include "config/schema.h"

struct fill {
  struct raw *raw;
  struct config *config;
};

/* Writes the error message. It quotes the value, truncated, unless the value is a secret. */
static int refuse_value(struct fill *fl, const struct field *f, const struct place *p,
                        const char *text, const char *what) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  schema_range(f, range);
  if (f->type == FIELD_SECRET) return schema_refuse(fl->raw, p, "%s (%s)", what, range);
  return schema_refuse(fl->raw, p, "\"%.64s\" %s (%s)", text, what, range);
}

static int refuse_number(struct fill *fl, const struct field *f, const struct place *p,
                         const char *text) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  schema_range(f, range);
  return schema_refuse(fl->raw, p, "%.64s is out of range (%s)", text, range);
}

static bool is_access_key(const struct field *f, const char *text) {
  size_t len = strlen(text);
  if (len < f->min || len > f->max) return false;
  for (const char *c = text; *c; c++) {
    if (*c <= 0x20 || *c >= 0x7f || strchr(":/,=", *c)) return false;
  }
  return true;
}

/* Says what keeps a secret or a free text from being taken, without showing any of it. */
static const char *bytes_fault(const struct field *f, struct slice text) {
  for (const uint8_t *c = text.data; c < text.data + text.len; c++) {
    if (*c == '\n' || *c == '\r') return "has a line break before its end";
    if (*c == '\t') return "holds a tab";
    if (*c == 0) return "holds a NUL byte; save it as UTF-8";
    if (*c < 0x20 || *c == 0x7f) return "holds a control character";
  }
  if (text.len == 0) return "is empty";
  return text.len < f->min   ? "has too few characters"
         : text.len > f->max ? "has too many characters"
                             : nullptr;
}

static bool is_hex(const char *text) {
  return text[strspn(text, "0123456789abcdef")] == 0;
}

static int fill_number(struct fill *fl, const struct field *f, const struct place *p,
                       const char *text, void *at) {
  uint64_t value = 0;
  int err;
  const char *what;
  if (f->type == FIELD_UINT || f->type == FIELD_POWER) {
    err = value_parse_uint(text, &value);
    what = "is not a whole number";
  } else if (f->type == FIELD_TIME) {
    err = config_parse_time(text, &value);
    what = "is not a time such as 500ms, 30s, 2m, 1h or 7d";
  } else {
    err = config_parse_size(text, &value);
    what = "is not a size such as 512, 64KiB, 1GiB or 2MB";
  }
  if (f->type == FIELD_SIZE_AUTO && strcasecmp(text, "auto") == 0) {
    *(uint64_t *)at = UINT64_MAX;
    return 0;
  }
  if (f->type == FIELD_POWER && strcasecmp(text, "auto") == 0) {
    *(unsigned *)at = 0;
    return 0;
  }
  if (err < 0) return refuse_value(fl, f, p, text, what);
  if (value < f->min || value > f->max) return refuse_number(fl, f, p, text);
  if (f->type == FIELD_POWER && (value & (value - 1)))
    return refuse_value(fl, f, p, text, "is not a power of two");
  if (f->type == FIELD_SIZE32 && value % 64 != 0) {
    return refuse_value(fl, f, p, text, "is not a multiple of 64");
  }
  if (f->type == FIELD_UINT || f->type == FIELD_POWER) {
    *(unsigned *)at = (unsigned)value;
  } else if (f->type == FIELD_SIZE32) {
    *(uint32_t *)at = (uint32_t)value;
  } else {
    *(uint64_t *)at = value;
  }
  return 0;
}

/* Checks the length and the characters of a comma-separated list of hostnames. */
static bool is_domains(const struct field *f, const char *text) {
  static const char allowed[] =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-, ";
  size_t len = strlen(text);
  return len >= f->min && len <= f->max && strspn(text, allowed) == len;
}

static const char *address_fault(const char *text) {
  return text[0] != '[' && strstr(text, "::") ? "needs brackets, as in \"[fd00::1]:9001\""
                                              : "is not an address";
}

/* A drive that has moved is named after its first path. */
static const char *former_path_fault(const char *text) {
  char clean[CONFIG_PATH_BYTES_MAX + 1];
  return value_clean_path(text, clean) >= 0 && strcmp(text, clean) == 0 ? nullptr : "is not a name";
}

static const char *text_fault(const struct field *f, const char *text) {
  char hostname[256];
  uint16_t port;
  switch (f->type) {
    case FIELD_NAME:
      if (f->section == SECTION_HOST_DRIVES && text[0] == '/') return former_path_fault(text);
      /* MinIO's clients know its unnamed target as "_". */
      if (f->section == SECTION_WEBHOOKS && strcmp(text, "_") == 0) return nullptr;
      if (text[0] && strchr("._-", text[0])) return "must begin with a letter or a digit";
      return value_is_name(text, f->max) ? nullptr : "is not a name";
    case FIELD_ACCESS_KEY:
      return is_access_key(f, text) ? nullptr : "is not an access key";
    case FIELD_TEXT:
    case FIELD_WORDS:
      return bytes_fault(f, slice_str(text));
    case FIELD_CANONICAL_ID:
      return strlen(text) == f->max && is_hex(text) ? nullptr : "is not a canonical id";
    case FIELD_KEY_POLICY:
      if (strlen(text) > f->max) return "is longer than 4096 bytes";
      return key_policy_parse(text, &(struct key_policy){0}) == 0 ? nullptr : "is not a policy";
    case FIELD_DRIVE_REF:
      return strlen(text) >= f->min && strlen(text) <= f->max && strchr(text, '/')
                 ? nullptr
                 : "is not a drive";
    case FIELD_ADDRESS:
    case FIELD_LISTEN:
      if (config_parse_address(text, hostname, &port) < 0) return address_fault(text);
      if (port < f->min) return "has a port that is out of range";
      return f->type == FIELD_ADDRESS && !hostname[0] ? "names no host" : nullptr;
    case FIELD_TECHNIQUE:
      return technique_find(text) >= 0 ? nullptr : "is not a technique";
    case FIELD_DOMAINS:
      return is_domains(f, text) ? nullptr : "is not a list of hostnames";
    default:
      return nullptr;
  }
}

const char *schema_text_fault(enum section section, const char *field, const char *text) {
  const int at = schema_field_find(section, field, strlen(field));
  const struct field *f = schema_field_at(section, (unsigned)at);
  return f->type == FIELD_SECRET ? bytes_fault(f, slice_str(text)) : text_fault(f, text);
}

static int fill_text(struct fill *fl, const struct field *f, const struct place *p,
                     const char *text, void *at) {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  if (f->type == FIELD_PATH) {
    if (value_clean_path(text, path) < 0)
      return refuse_value(fl, f, p, text, "is not a valid path");
    text = path;
  }
  char *copy = strdup(text);
  if (!copy) return schema_no_memory(fl->raw);
  if (f->type == FIELD_KEY_POLICY) key_policy_trim(copy);
  *(char **)at = copy;
  const char *fault = text_fault(f, copy);
  return fault ? refuse_value(fl, f, p, text, fault) : 0;
}

static int fill_switch(struct fill *fl, const struct field *f, const struct place *p,
                       const char *text, enum config_switch *at) {
  bool on;
  if (strcasecmp(text, "auto") == 0)
    *at = CONFIG_AUTO;
  else if (value_parse_bool(text, &on) == 0)
    *at = on ? CONFIG_ON : CONFIG_OFF;
  else
    return refuse_value(fl, f, p, text, "is not one of the choices");
  return 0;
}

static int fill_level(struct fill *fl, const struct field *f, const struct place *p,
                      const char *text, enum log_level *at) {
  char lower[16] = "";
  for (size_t i = 0; text[i] && i + 1 < sizeof lower; i++)
    lower[i] = (char)tolower((unsigned char)text[i]);
  int err = log_level_parse(strcmp(lower, "warning") == 0 ? "warn" : lower, at);
  return err < 0 ? refuse_value(fl, f, p, text, "is not a level") : 0;
}

static int fill_field(struct fill *fl, const struct field *f, const struct place *p,
                      const char *text, void *at) {
  switch (f->type) {
    case FIELD_LIST:
    case FIELD_SECRET_FILE:
      return 0; /* the callers handle these types */
    case FIELD_BOOL:
      return value_parse_bool(text, at) < 0
                 ? refuse_value(fl, f, p, text, "is not one of the choices")
                 : 0;
    case FIELD_DIALECT:
      return dialect_parse(slice_str(text), at) < 0
                 ? refuse_value(fl, f, p, text, "is not one of the choices")
                 : 0;
    case FIELD_SWITCH:
      return fill_switch(fl, f, p, text, at);
    case FIELD_NETWORKS:
      return networks_parse(fl->raw, p, text, at);
    case FIELD_LEVEL:
      return fill_level(fl, f, p, text, at);
    case FIELD_UINT:
    case FIELD_POWER:
    case FIELD_SIZE:
    case FIELD_SIZE32:
    case FIELD_SIZE_AUTO:
    case FIELD_TIME:
      return fill_number(fl, f, p, text, at);
    default:
      return fill_text(fl, f, p, text, at);
  }
}

/* Reads a secret from the field itself or from the file that the next field names; giving both is
 * an error. Writes the bytes and a NUL to `out` and returns the length, or 0 if neither is set. */
static int fill_secret(struct fill *fl, const struct field *f, struct place p,
                       const struct raw_value *given, const struct raw_value *in_file,
                       uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  p.field = f->name;
  p.line = given->text ? given->line : in_file->line;
  p.env = given->text ? given->env : in_file->env;
  if (given->text && in_file->text) {
    return schema_refuse(fl->raw, &p, "give it or %s_file, not both", f->name);
  }
  if (given->text) {
    const char *fault = bytes_fault(f, slice_str(given->text));
    if (fault) return refuse_value(fl, f, &p, "", fault);
    memcpy(out, given->text, strlen(given->text) + 1);
    return (int)strlen(given->text);
  }
  if (!in_file->text) return 0;

  const struct field *file_field = f + 1; /* the table puts them next to each other */
  p.field = file_field->name;
  if (value_clean_path(in_file->text, path) < 0) {
    return refuse_value(fl, file_field, &p, in_file->text, "is not a valid path");
  }
  int len = value_read_secret(path, out);
  if (len < 0 && len != ERR_TOO_LARGE) {
    return schema_refuse(fl->raw, &p, "%s: %s", path, next_file_error(len, path).text);
  }
  const char *fault =
      len < 0 ? "has too many characters" : bytes_fault(f, slice_of(out, (size_t)len));
  if (fault) {
    char range[SCHEMA_RANGE_BYTES_MAX];
    schema_range(f, range);
    explicit_bzero(out, CONFIG_SECRET_BYTES_MAX + 1);
    return schema_refuse(fl->raw, &p, "%s: %s (%s)", path, fault, range);
  }
  return len;
}

static int fill_section_secret(struct fill *fl, const struct field *f, struct place p,
                               const struct raw_item *item, unsigned at, void *base) {
  uint8_t secret[CONFIG_SECRET_BYTES_MAX + 1];
  int len = fill_secret(fl, f, p, &item->values[at], &item->values[at + 1], secret);
  if (len < 0) return len;
  int err = 0;
  if (field_is_cluster_secret(f)) {
    memcpy(fl->config->cluster.secret, secret, (size_t)len);
    fl->config->cluster.secret_len = (size_t)len;
  } else if (len > 0) {
    *(char **)(void *)((char *)base + f->offset) = alloc_checked(strdup((char *)secret));
  } else if (f->required) {
    char range[SCHEMA_RANGE_BYTES_MAX];
    schema_range(f, range);
    p.field = f->name;
    err = schema_refuse(fl->raw, &p, "is missing (%s; or give %s_file)", range, f->name);
  }
  explicit_bzero(secret, sizeof secret);
  return err;
}

/* Stores all fields of one mapping in the struct at `base`. */
static int fill_item(struct fill *fl, struct place p, const struct raw_item *item, void *base) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(p.section, i)) != nullptr; i++) {
    const struct raw_value *v = &item->values[i];
    const char *text = v->text ? v->text : f->def;
    int err = 0;
    p.field = f->name;
    p.env = v->env;
    p.line = v->text ? v->line : item->line;
    if (f->type == FIELD_SECRET) {
      p.line = item->line;
      p.env = nullptr;
      err = fill_section_secret(fl, f, p, item, i, base);
    } else if (text) {
      err = fill_field(fl, f, &p, text, (char *)base + f->offset);
    } else if (f->required && f->type != FIELD_LIST) {
      schema_range(f, range);
      err = schema_refuse(fl->raw, &p, "is missing (%s)", range);
    }
    if (err < 0) return err;
  }
  return 0;
}

static int list_missing(struct fill *fl, struct place p, const struct raw_list *list) {
  const struct section_row *row = &schema_sections[p.section];
  if (list->line > 0) p.line = list->line;
  return schema_refuse(fl->raw, &p, "%s (a list of 1 to %u)",
                       list->line > 0 ? "is empty" : "is missing", row->items_max);
}

static int fill_host(struct fill *fl, unsigned index, const struct raw_item *item) {
  struct config_host *h = &fl->config->hosts[index];
  struct place p = {SECTION_HOSTS, (int)index, -1, nullptr, item->line, nullptr};
  h->line = item->line;
  int err = fill_item(fl, p, item, h);
  if (err < 0) return err;
  p.section = SECTION_HOST_DRIVES;
  if (item->sub.count == 0) return list_missing(fl, p, &item->sub);
  h->drives = xcalloc(item->sub.count, sizeof *h->drives);
  h->drive_count = item->sub.count;
  for (unsigned i = 0; i < h->drive_count; i++) {
    p.sub_index = (int)i;
    p.line = item->sub.items[i].line;
    err = fill_item(fl, p, &item->sub.items[i], &h->drives[i]);
    if (err < 0) return err;
    struct config_drive *d = &h->drives[i];
    if (!d->name) d->name = alloc_checked(strdup(d->path));
  }
  if (!h->zone) h->zone = alloc_checked(strdup(h->id));
  return 0;
}

static int fill_pool(struct fill *fl, unsigned index, const struct raw_item *item) {
  struct config_pool *pool = &fl->config->pools[index];
  struct place p = {SECTION_POOLS, (int)index, -1, nullptr, item->line, nullptr};
  pool->line = item->line;
  int err = fill_item(fl, p, item, pool);
  if (err < 0) return err;
  if (!pool->technique) {
    unsigned technique = pool->m == 0   ? TECHNIQUE_NONE
                         : pool->m == 1 ? TECHNIQUE_XOR
                                        : TECHNIQUE_REED_SOL_VAN;
    pool->technique = alloc_checked(strdup(technique_name(technique)));
  }
  p.section = SECTION_POOL_DRIVES;
  if (item->sub.line > 0 && item->sub.count == 0) return list_missing(fl, p, &item->sub);
  if (item->sub.count == 0) return 0;
  pool->drives = xcalloc(item->sub.count, sizeof *pool->drives);
  pool->drive_count = item->sub.count;
  for (unsigned i = 0; i < pool->drive_count; i++) {
    p.sub_index = (int)i;
    p.line = item->sub.items[i].line;
    err = fill_item(fl, p, &item->sub.items[i], &pool->drives[i]);
    if (err < 0) return err;
  }
  return 0;
}

static int fill_user_keys(struct fill *fl, struct config_user *u, unsigned index,
                          const struct raw_list *keys) {
  struct place p = {SECTION_USER_KEYS, (int)index, -1, nullptr, 0, nullptr};
  p.line = keys->line;
  if (keys->line > 0 && keys->count == 0) return list_missing(fl, p, keys);
  if (keys->count == 0) return 0;
  u->keys = xcalloc(keys->count, sizeof *u->keys);
  u->key_count = keys->count;
  for (unsigned i = 0; i < u->key_count; i++) {
    p.sub_index = (int)i;
    p.line = u->keys[i].line = keys->items[i].line;
    int err = fill_item(fl, p, &keys->items[i], &u->keys[i]);
    if (err < 0) return err;
  }
  return 0;
}

static int fill_user(struct fill *fl, unsigned index, const struct raw_item *item) {
  struct config_user *u = &fl->config->users[index];
  struct place p = {SECTION_USERS, (int)index, -1, nullptr, item->line, nullptr};
  u->line = item->line;
  int err = fill_item(fl, p, item, u);
  if (err == 0) err = fill_user_keys(fl, u, index, &item->sub);
  if (err < 0) return err;
  if (u->name) return 0;
  /* A user's name is stored in bucket rows and printed, so an access key can serve as the default
   * name only if it is a valid name. */
  if (!value_is_name(u->access_key, CONFIG_NAME_BYTES_MAX)) {
    char range[SCHEMA_RANGE_BYTES_MAX];
    p.field = "name";
    schema_range(
        schema_field_at(SECTION_USERS, (unsigned)schema_field_find(SECTION_USERS, p.field, 4)),
        range);
    return schema_refuse(fl->raw, &p,
                         "is missing, and the access key is not a valid user name (%s)", range);
  }
  u->name = alloc_checked(strdup(u->access_key));
  return 0;
}

static int fill_cipher_key(struct fill *fl, struct config_cipher_key *k, unsigned index,
                           const struct raw_item *item) {
  struct place p = {SECTION_CIPHER_KEYS, (int)index, -1, nullptr, item->line, nullptr};
  k->line = item->line;
  int err = fill_item(fl, p, item, k);
  if (err < 0) return err;
  p.field = "file";
  p.line = item->values[schema_field_find(SECTION_CIPHER_KEYS, p.field, strlen(p.field))].line;
  err = value_read_cipher_key(k->file, k->key);
  if (err == ERR_REFUSED)
    return schema_refuse(fl->raw, &p, "%s: users other than its owner can read it%s", k->file,
                         next_step_words(NEXT_MAKE_PRIVATE, k->file).text);
  if (err == ERR_INVALID)
    return schema_refuse(fl->raw, &p, "%s: holds no key (32 bytes, as base64 or 64 hex digits)",
                         k->file);
  return err < 0 ? schema_refuse(fl->raw, &p, "%s: %s", k->file, next_file_error(err, k->file).text)
                 : 0;
}

static int fill_cipher_keys(struct fill *fl) {
  const struct raw_list *keys = &fl->raw->lists[SECTION_CIPHER_KEYS];
  struct place p = {SECTION_CIPHER_KEYS, -1, -1, nullptr, keys->line, nullptr};
  struct config *s = fl->config;
  if (keys->line > 0 && keys->count == 0) return list_missing(fl, p, keys);
  s->encryption.keys = xcalloc(keys->count, sizeof *s->encryption.keys);
  s->encryption.key_count = keys->count;
  int err = 0;
  for (unsigned i = 0; err == 0 && i < keys->count; i++)
    err = fill_cipher_key(fl, &s->encryption.keys[i], i, &keys->items[i]);
  return err;
}

static int fill_tls(struct fill *fl) {
  const struct raw_list *pairs = &fl->raw->lists[SECTION_TLS];
  struct place p = {SECTION_TLS, -1, -1, nullptr, pairs->line, nullptr};
  struct config *s = fl->config;
  if (pairs->count == 0) return pairs->line > 0 ? list_missing(fl, p, pairs) : 0;
  s->server.tls = xcalloc(pairs->count, sizeof *s->server.tls);
  s->server.tls_count = pairs->count;
  int err = 0;
  for (unsigned i = 0; err == 0 && i < pairs->count; i++) {
    p.index = (int)i;
    s->server.tls[i].line = pairs->items[i].line;
    err = fill_item(fl, p, &pairs->items[i], &s->server.tls[i]);
  }
  return err;
}

/* Fills the array of a list whose items have only plain fields. */
static int fill_plain_list(struct fill *fl, enum section section, void *items, size_t item_bytes) {
  const struct raw_list *list = &fl->raw->lists[section];
  int err = 0;
  for (unsigned i = 0; err == 0 && i < list->count; i++) {
    struct place p = {section, (int)i, -1, nullptr, list->items[i].line, nullptr};
    err = fill_item(fl, p, &list->items[i], (char *)items + i * item_bytes);
  }
  return err;
}

static int fill_provider(struct fill *fl, unsigned index, const struct raw_item *item) {
  struct config_provider *provider = &fl->config->providers[index];
  struct place p = {SECTION_OPENID, (int)index, -1, nullptr, item->line, nullptr};
  provider->rules = xcalloc(item->sub.count, sizeof *provider->rules);
  provider->rule_count = item->sub.count;
  int err = fill_item(fl, p, item, provider);
  for (unsigned i = 0; err == 0 && i < item->sub.count; i++) {
    p = (struct place){SECTION_CLAIM_RULES,     (int)index, (int)i, nullptr,
                       item->sub.items[i].line, nullptr};
    err = fill_item(fl, p, &item->sub.items[i], &provider->rules[i]);
  }
  return err;
}

static int fill_lists(struct fill *fl) {
  struct config *s = fl->config;
  struct raw *raw = fl->raw;
  const int root_line = raw->singles[SECTION_TOP].line;
  for (unsigned section = SECTION_TOP + 1; section < SECTION_COUNT; section++) {
    struct place p = {(enum section)section, -1, -1, nullptr, root_line, nullptr};
    const struct section_row *row = &schema_sections[section];
    if (row->is_list && row->parent == SECTION_TOP && row->required &&
        raw->lists[section].count == 0) {
      return list_missing(fl, p, &raw->lists[section]);
    }
  }
  const struct raw_list *hosts = &raw->lists[SECTION_HOSTS], *pools = &raw->lists[SECTION_POOLS];
  const struct raw_list *users = &raw->lists[SECTION_USERS];
  s->hosts = xcalloc(hosts->count, sizeof *s->hosts);
  s->pools = xcalloc(pools->count, sizeof *s->pools);
  s->users = xcalloc(users->count, sizeof *s->users);
  s->host_count = hosts->count;
  s->pool_count = pools->count;
  s->user_count = users->count;
  s->webhook_count = raw->lists[SECTION_WEBHOOKS].count;
  s->webhooks = xcalloc(s->webhook_count, sizeof *s->webhooks);
  s->remote_count = raw->lists[SECTION_REMOTES].count;
  s->remotes = xcalloc(s->remote_count, sizeof *s->remotes);
  s->provider_count = raw->lists[SECTION_OPENID].count;
  s->providers = xcalloc(s->provider_count, sizeof *s->providers);
  s->bucket_count = raw->lists[SECTION_BUCKETS].count;
  s->buckets = xcalloc(s->bucket_count, sizeof *s->buckets);
  int err = 0;
  for (unsigned i = 0; err == 0 && i < hosts->count; i++) err = fill_host(fl, i, &hosts->items[i]);
  for (unsigned i = 0; err == 0 && i < pools->count; i++) err = fill_pool(fl, i, &pools->items[i]);
  for (unsigned i = 0; err == 0 && i < users->count; i++) err = fill_user(fl, i, &users->items[i]);
  if (err == 0) err = fill_tls(fl);
  if (err == 0) err = fill_plain_list(fl, SECTION_WEBHOOKS, s->webhooks, sizeof *s->webhooks);
  if (err == 0) err = fill_plain_list(fl, SECTION_REMOTES, s->remotes, sizeof *s->remotes);
  for (unsigned i = 0; err == 0 && i < s->provider_count; i++)
    err = fill_provider(fl, i, &raw->lists[SECTION_OPENID].items[i]);
  if (err == 0) err = fill_plain_list(fl, SECTION_BUCKETS, s->buckets, sizeof *s->buckets);
  return err < 0 ? err : fill_cipher_keys(fl);
}

int raw_fill(struct raw *raw, struct config *s) {
  struct fill fl = {raw, s};
  const int root_line = raw->singles[SECTION_TOP].line;
  for (unsigned section = 0; section < SECTION_COUNT; section++) {
    if (schema_sections[section].is_list) continue;
    struct raw_item *item = &raw->singles[section];
    if (item->line == 0) item->line = root_line;
    struct place p = {(enum section)section, -1, -1, nullptr, item->line, nullptr};
    int err = fill_item(&fl, p, item, s);
    if (err < 0) return err;
  }
  const int at = schema_field_find(SECTION_CODEC, "xor_kernel", strlen("xor_kernel"));
  const struct raw_value *kernel = &raw->singles[SECTION_CODEC].values[at];
  s->codec.xor_kernel_line = kernel->text && !kernel->env ? kernel->line : 0;
  return fill_lists(&fl);
}
