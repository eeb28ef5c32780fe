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

/* Writes the error message. It quotes the value, truncated, unless the value is a secret. */
static int refuse_value(struct raw *raw, const struct field *f, const struct place *p,
                        const char *text, const char *what) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  schema_range(f, range);
  if (f->type == FIELD_SECRET) return schema_refuse(raw, p, "%s (%s)", what, range);
  return schema_refuse(raw, p, "\"%.64s\" %s (%s)", text, what, range);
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

static int fill_number(struct raw *raw, const struct field *f, const struct place *p,
                       const char *text, void *at) {
  char range[SCHEMA_RANGE_BYTES_MAX];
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
  if (err < 0) return refuse_value(raw, f, p, text, what);
  if (value < f->min || value > f->max)
    return schema_refuse(raw, p, "%.64s is out of range (%s)", text, schema_range(f, range));
  if (f->type == FIELD_POWER && (value & (value - 1)))
    return refuse_value(raw, f, p, text, "is not a power of two");
  if (f->type == FIELD_SIZE32 && value % 64 != 0) {
    return refuse_value(raw, f, p, text, "is not a multiple of 64");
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

static int fill_text(struct raw *raw, const struct field *f, const struct place *p,
                     const char *text, void *at) {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  if (f->type == FIELD_PATH) {
    if (value_clean_path(text, path) < 0)
      return refuse_value(raw, f, p, text, "is not a valid path");
    text = path;
  }
  char *copy = alloc_checked(strdup(text));
  if (f->type == FIELD_KEY_POLICY) key_policy_trim(copy);
  *(char **)at = copy;
  const char *fault = text_fault(f, copy);
  return fault ? refuse_value(raw, f, p, text, fault) : 0;
}

static int fill_choice(struct raw *raw, const struct field *f, const struct place *p,
                       const char *text, void *at) {
  bool on = false;
  int err = 0;
  if (f->type == FIELD_BOOL)
    err = value_parse_bool(text, at);
  else if (f->type == FIELD_DIALECT)
    err = dialect_parse(slice_str(text), at);
  else if (strcasecmp(text, "auto") == 0)
    *(enum config_switch *)at = CONFIG_AUTO;
  else if ((err = value_parse_bool(text, &on)) == 0)
    *(enum config_switch *)at = on ? CONFIG_ON : CONFIG_OFF;
  return err < 0 ? refuse_value(raw, f, p, text, "is not one of the choices") : 0;
}

static int fill_level(struct raw *raw, const struct field *f, const struct place *p,
                      const char *text, enum log_level *at) {
  char lower[16] = "";
  for (size_t i = 0; text[i] && i + 1 < sizeof lower; i++)
    lower[i] = (char)tolower((unsigned char)text[i]);
  int err = log_level_parse(strcmp(lower, "warning") == 0 ? "warn" : lower, at);
  return err < 0 ? refuse_value(raw, f, p, text, "is not a level") : 0;
}

static int fill_field(struct raw *raw, const struct field *f, const struct place *p,
                      const char *text, void *at) {
  switch (f->type) {
    case FIELD_LIST:
    case FIELD_SECRET_FILE:
      return 0; /* the callers handle these types */
    case FIELD_BOOL:
    case FIELD_DIALECT:
    case FIELD_SWITCH:
      return fill_choice(raw, f, p, text, at);
    case FIELD_NETWORKS:
      return networks_parse(raw, f, p, text, at);
    case FIELD_LEVEL:
      return fill_level(raw, f, p, text, at);
    case FIELD_UINT:
    case FIELD_POWER:
    case FIELD_SIZE:
    case FIELD_SIZE32:
    case FIELD_SIZE_AUTO:
    case FIELD_TIME:
      return fill_number(raw, f, p, text, at);
    default:
      return fill_text(raw, f, p, text, at);
  }
}

/* Reads a secret from the field itself or from the file that the next field names; giving both is
 * an error. Writes the bytes and a NUL to `out` and returns the length, or 0 if neither is set. */
static int fill_secret(struct raw *raw, const struct field *f, struct place p,
                       const struct raw_value *given, const struct raw_value *in_file,
                       uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  p.line = given->text ? given->line : in_file->line;
  p.env = given->text ? given->env : in_file->env;
  if (given->text && in_file->text) {
    return schema_refuse(raw, &p, "give it or %s_file, not both", f->name);
  }
  if (given->text) {
    const char *fault = bytes_fault(f, slice_str(given->text));
    if (fault) return refuse_value(raw, f, &p, "", fault);
    memcpy(out, given->text, strlen(given->text) + 1);
    return (int)strlen(given->text);
  }
  if (!in_file->text) return 0;

  const struct field *file_field = f + 1; /* the table puts them next to each other */
  p.field = file_field->name;
  if (value_clean_path(in_file->text, path) < 0) {
    return refuse_value(raw, file_field, &p, in_file->text, "is not a valid path");
  }
  int len = value_read_secret(path, out);
  if (len < 0 && len != ERR_TOO_LARGE) {
    return schema_refuse(raw, &p, "%s: %s", path, next_file_error(len, path).text);
  }
  const char *fault =
      len < 0 ? "has too many characters" : bytes_fault(f, slice_of(out, (size_t)len));
  if (fault) {
    char range[SCHEMA_RANGE_BYTES_MAX];
    explicit_bzero(out, CONFIG_SECRET_BYTES_MAX + 1);
    return schema_refuse(raw, &p, "%s: %s (%s)", path, fault, schema_range(f, range));
  }
  return len;
}

static int fill_section_secret(struct raw *raw, const struct field *f, struct place p,
                               const struct raw_item *item, unsigned at, void *base) {
  uint8_t secret[CONFIG_SECRET_BYTES_MAX + 1];
  int len = fill_secret(raw, f, p, &item->values[at], &item->values[at + 1], secret);
  if (len < 0) return len;
  int err = 0;
  if (field_is_cluster_secret(f)) {
    struct config *s = base;
    memcpy(s->cluster.secret, secret, (size_t)len);
    s->cluster.secret_len = (size_t)len;
  } else if (len > 0) {
    *(char **)(void *)((char *)base + f->offset) = alloc_checked(strdup((char *)secret));
  } else if (f->required) {
    char range[SCHEMA_RANGE_BYTES_MAX];
    err =
        schema_refuse(raw, &p, "is missing (%s; or give %s_file)", schema_range(f, range), f->name);
  }
  explicit_bzero(secret, sizeof secret);
  return err;
}

/* Stores all fields of one mapping in the struct at `base`. */
static int fill_item(struct raw *raw, struct place p, const struct raw_item *item, void *base) {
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
      err = fill_section_secret(raw, f, p, item, i, base);
    } else if (text) {
      err = fill_field(raw, f, &p, text, (char *)base + f->offset);
    } else if (f->required && f->type != FIELD_LIST) {
      err = schema_refuse(raw, &p, "is missing (%s)", schema_range(f, range));
    }
    if (err < 0) return err;
  }
  return 0;
}

static int list_missing(struct raw *raw, struct place p, const struct raw_list *list) {
  const struct section_row *row = &schema_sections[p.section];
  if (list->line > 0) p.line = list->line;
  return schema_refuse(raw, &p, "%s (a list of 1 to %u)",
                       list->line > 0 ? "is empty" : "is missing", row->items_max);
}

/* A user's name is stored in bucket rows and printed, so an access key can serve as the default
 * name only if it is a valid name. */
static int user_finish(struct raw *raw, struct place p, struct config_user *u) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  if (u->name) return 0;
  if (value_is_name(u->access_key, CONFIG_NAME_BYTES_MAX)) {
    u->name = alloc_checked(strdup(u->access_key));
    return 0;
  }
  p.field = "name";
  const int at = schema_field_find(SECTION_USERS, p.field, strlen(p.field));
  return schema_refuse(raw, &p, "is missing, and the access key is not a valid user name (%s)",
                       schema_range(schema_field_at(SECTION_USERS, (unsigned)at), range));
}

static int cipher_key_read(struct raw *raw, struct place p, const struct raw_item *item,
                           struct config_cipher_key *k) {
  p.field = "file";
  p.line = raw_get(item, SECTION_CIPHER_KEYS, p.field)->line;
  const int err = value_read_cipher_key(k->file, k->key);
  if (err == ERR_REFUSED)
    return schema_refuse(raw, &p, "%s: users other than its owner can read it%s", k->file,
                         next_step_words(NEXT_MAKE_PRIVATE, k->file).text);
  if (err == ERR_INVALID)
    return schema_refuse(raw, &p, "%s: holds no key (32 bytes, as base64 or 64 hex digits)",
                         k->file);
  return err < 0 ? schema_refuse(raw, &p, "%s: %s", k->file, next_file_error(err, k->file).text)
                 : 0;
}

/* Sets what follows from the other fields of an item. */
static int item_finish(struct raw *raw, struct place p, const struct raw_item *item, void *base) {
  if (p.section == SECTION_USERS) return user_finish(raw, p, base);
  if (p.section == SECTION_CIPHER_KEYS) return cipher_key_read(raw, p, item, base);
  if (p.section == SECTION_HOSTS) {
    struct config_host *h = base;
    if (!h->zone) h->zone = alloc_checked(strdup(h->id));
  } else if (p.section == SECTION_HOST_DRIVES) {
    struct config_drive *d = base;
    if (!d->name) d->name = alloc_checked(strdup(d->path));
  } else if (p.section == SECTION_POOLS) {
    struct config_pool *pool = base;
    if (!pool->technique) pool->technique = alloc_checked(strdup(technique_usual(pool->m)));
  }
  return 0;
}

/* Gives `owner` the array of a list, whose items have only their line numbers so far. */
static int list_make(struct raw *raw, struct place p, const struct raw_list *list, void *owner) {
  const struct section_row *row = &schema_sections[p.section];
  const bool takes_empty = row->parent == SECTION_TOP || p.section == SECTION_CLAIM_RULES;
  if (list->count == 0 && (row->required || (list->line > 0 && !takes_empty)))
    return list_missing(raw, p, list);
  if (list->count == 0 && p.section == SECTION_POOL_DRIVES) return 0; /* NULL stands for all. */
  char *array = xcalloc(list->count, row->item_bytes);
  memcpy((char *)owner + row->array_offset, &array, sizeof array);
  memcpy((char *)owner + row->count_offset, &list->count, sizeof list->count);
  for (unsigned i = 0; row->line_offset && i < list->count; i++)
    memcpy(array + i * row->item_bytes + row->line_offset, &list->items[i].line, sizeof(int));
  return 0;
}

/* Fills the list that the item at `p` holds, if its section has one. */
static int fill_inner_list(struct raw *raw, struct place p, const struct raw_list *list,
                           void *owner) {
  p.section = schema_inner_list(p.section);
  int err = p.section == SECTION_TOP ? 0 : list_make(raw, p, list, owner);
  for (unsigned i = 0; err == 0 && i < list->count; i++) {
    void *base = schema_item_at(p.section, owner, i);
    p.sub_index = (int)i;
    p.line = list->items[i].line;
    err = fill_item(raw, p, &list->items[i], base);
    if (err == 0) err = item_finish(raw, p, &list->items[i], base);
  }
  return err;
}

static int fill_list(struct raw *raw, struct place p, struct config *s) {
  const struct raw_list *list = &raw->lists[p.section];
  int err = list_make(raw, p, list, s);
  for (unsigned i = 0; err == 0 && i < list->count; i++) {
    const struct raw_item *item = &list->items[i];
    void *base = schema_item_at(p.section, s, i);
    p.index = (int)i;
    p.line = item->line;
    err = fill_item(raw, p, item, base);
    if (err == 0) err = fill_inner_list(raw, p, &item->sub, base);
    if (err == 0) err = item_finish(raw, p, item, base);
  }
  return err;
}

/* A list that is missing is reported before the faults of any other. */
static int fill_lists(struct raw *raw, struct config *s, int root_line) {
  static const enum section order[] = {SECTION_HOSTS,  SECTION_POOLS,    SECTION_USERS,
                                       SECTION_TLS,    SECTION_WEBHOOKS, SECTION_REMOTES,
                                       SECTION_OPENID, SECTION_BUCKETS,  SECTION_CIPHER_KEYS};
  struct place p = {SECTION_TOP, -1, -1, nullptr, root_line};
  int err = 0;
  for (size_t i = 0; i < ARRAY_LEN(order); i++) {
    p.section = order[i];
    if (schema_sections[p.section].required && raw->lists[p.section].count == 0)
      return list_missing(raw, p, &raw->lists[p.section]);
  }
  for (size_t i = 0; err == 0 && i < ARRAY_LEN(order); i++) {
    p.section = order[i];
    err = fill_list(raw, p, s);
  }
  return err;
}

int raw_fill(struct raw *raw, struct config *s) {
  const int root_line = raw->singles[SECTION_TOP].line;
  for (unsigned section = 0; section < SECTION_COUNT; section++) {
    if (schema_sections[section].is_list) continue;
    struct raw_item *item = &raw->singles[section];
    if (item->line == 0) item->line = root_line;
    struct place p = {(enum section)section, -1, -1, nullptr, item->line, nullptr};
    int err = fill_item(raw, p, item, s);
    if (err < 0) return err;
  }
  const struct raw_value *kernel =
      raw_get(&raw->singles[SECTION_CODEC], SECTION_CODEC, "xor_kernel");
  s->codec.xor_kernel_line = kernel->text && !kernel->env ? kernel->line : 0;
  return fill_lists(raw, s, root_line);
}
