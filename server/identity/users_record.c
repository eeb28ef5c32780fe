/* users_record.c: see users_record.h. */
#include "server/identity/users_record.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"

const struct id128 users_set = {
    {'k', 'o', 'f', 'n', ' ', 'u', 's', 'e', 'r', 's', ',', ' ', 'k', 'e', 'y', 's'}};

static bool name_valid(const char *name, size_t len_max, const char *signs) {
  size_t len = strlen(name);
  if (len == 0 || len > len_max) return false;
  for (const char *c = name; *c; c++) {
    bool letter = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z');
    if (!letter && (*c < '0' || *c > '9') && !strchr(signs, *c)) return false;
  }
  return true;
}

bool user_name_valid(const char *name) {
  return name_valid(name, CONFIG_NAME_BYTES_MAX, "._-@+");
}

bool link_name_valid(const char *name) {
  return name_valid(name, USERS_LINK_NAME_BYTES_MAX, "._-@+=:");
}

bool access_key_valid(struct slice key) {
  if (key.len < 3 || key.len > CONFIG_ACCESS_KEY_BYTES_MAX) return false;
  for (size_t i = 0; i < key.len; i++) {
    uint8_t c = key.data[i];
    if (c <= 0x20 || c >= 0x7f || strchr(":/,=", c)) return false;
  }
  return true;
}

bool canonical_id_valid(const char *id) {
  return strlen(id) == CONFIG_CANONICAL_ID_LEN &&
         strspn(id, "0123456789abcdef") == CONFIG_CANONICAL_ID_LEN;
}

bool display_text_valid(const char *text, size_t max) {
  size_t len = strlen(text);
  if (len == 0 || len > max) return false;
  for (const char *c = text; *c; c++)
    if ((uint8_t)*c < 0x20 || *c == 0x7f) return false;
  return true;
}

void users_key(const char *prefix, const char *name, char out[USERS_KEY_BYTES_MAX]) {
  snprintf(out, USERS_KEY_BYTES_MAX, "%s%s", prefix, name);
}

/* False where the text is missing or too long. */
static bool take_text(const json_t *doc, const char *name, char *out, size_t cap) {
  const json_t *value = json_object_get(doc, name);
  size_t len = json_string_length(value);
  if (!json_is_string(value) || len >= cap) return false;
  memcpy(out, json_string_value(value), len + 1);
  return strlen(out) == len;
}

static bool take_number(const json_t *value, uint64_t *out) {
  *out = (uint64_t)json_integer_value(value);
  return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool take_common(const json_t *doc, bool *enabled, uint64_t *created_ms) {
  const json_t *on = json_object_get(doc, "enabled");
  *enabled = json_is_true(on);
  return json_is_boolean(on) && take_number(json_object_get(doc, "created"), created_ms);
}

/* A field that is absent is empty. A malformed one must not count as empty: it may lead to a
 * Deny. */
static bool take_links(json_t *doc, const char *field, struct users_links *out) {
  json_t *links = json_object_get(doc, field), *id;
  const char *name;
  out->count = 0;
  if (links && (!json_is_object(links) || json_object_size(links) > USERS_LINKS_MAX)) return false;
  json_object_foreach(links, name, id) {
    struct users_link *link = &out->items[out->count++];
    if (!link_name_valid(name) || !take_number(id, &link->id)) return false;
    snprintf(link->name, sizeof link->name, "%s", name);
  }
  return true;
}

static bool take_dialect(const json_t *doc, enum dialect *out) {
  const json_t *name = json_object_get(doc, "dialect");
  *out = DIALECT_UNSET;
  return !name || dialect_parse(slice_str(json_string_value(name)), out) == 0;
}

static uint32_t take_times_disabled(const json_t *doc) {
  return (uint32_t)json_integer_value(json_object_get(doc, "times_disabled"));
}

static json_t *load(struct slice text) {
  if (text.len > USERS_TEXT_BYTES_MAX) return nullptr;
  return json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
}

int user_record_parse(struct slice text, struct user_record *ret) {
  struct user_record r = {.email = ""};
  json_auto_t *doc = load(text);
  bool ok = json_is_object(doc) && take_text(doc, "name", r.name, sizeof r.name) &&
            take_text(doc, "canonical_id", r.canonical_id, sizeof r.canonical_id) &&
            take_text(doc, "display_name", r.display_name, sizeof r.display_name) &&
            take_common(doc, &r.enabled, &r.created_ms) && take_dialect(doc, &r.dialect);
  if (ok && json_object_get(doc, "email")) ok = take_text(doc, "email", r.email, sizeof r.email);
  const json_t *creates = json_object_get(doc, "create_buckets");
  r.needs_policy = creates && !json_is_true(creates);
  ok = ok && take_links(doc, "policies", &r.policies) && take_links(doc, "groups", &r.groups);
  r.times_disabled = take_times_disabled(doc);
  if (!ok || !user_name_valid(r.name) || !canonical_id_valid(r.canonical_id)) return ERR_CORRUPT;
  *ret = r;
  return 0;
}

static bool take_secret(const json_t *doc, struct key_record *r) {
  if (!json_object_get(doc, "sealed_secret"))
    return take_text(doc, "secret_key", r->secret_key, sizeof r->secret_key) && r->secret_key[0];
  return take_text(doc, "sealed_secret", r->sealed_secret, sizeof r->sealed_secret) &&
         secret_is_sealed(r->sealed_secret);
}

int key_record_parse(struct slice text, struct key_record *ret) {
  struct key_record r = {.name = ""};
  struct key_policy policy;
  json_auto_t *doc = load(text);
  bool ok = json_is_object(doc) &&
            take_text(doc, "access_key", r.access_key, sizeof r.access_key) &&
            take_secret(doc, &r) && take_text(doc, "user", r.user, sizeof r.user) &&
            take_text(doc, "canonical_id", r.canonical_id, sizeof r.canonical_id) &&
            take_text(doc, "policy", r.policy, sizeof r.policy) &&
            take_common(doc, &r.enabled, &r.created_ms) && take_dialect(doc, &r.dialect);
  const json_t *expires = json_object_get(doc, "expires");
  if (ok && expires) ok = take_number(expires, &r.expires_ms) && r.expires_ms > 0;
  if (ok && json_object_get(doc, "name")) ok = take_text(doc, "name", r.name, sizeof r.name);
  if (ok && json_object_get(doc, "description"))
    ok = take_text(doc, "description", r.description, sizeof r.description);
  r.times_disabled = take_times_disabled(doc);
  ok = ok && access_key_valid(slice_str(r.access_key)) && user_name_valid(r.user) &&
       canonical_id_valid(r.canonical_id) && key_policy_parse(r.policy, &policy) == 0;
  if (ok) *ret = r;
  explicit_bzero(&r, sizeof r);
  return ok ? 0 : ERR_CORRUPT;
}

int group_record_parse(struct slice text, struct group_record *ret) {
  struct group_record r = {0};
  json_auto_t *doc = load(text);
  bool ok = take_number(json_object_get(doc, "id"), &r.id) &&
            take_common(doc, &r.enabled, &r.created_ms) && take_links(doc, "policies", &r.policies);
  if (ok) *ret = r;
  return ok ? 0 : ERR_CORRUPT;
}

int policy_record_parse(struct slice text, struct policy_record *ret) {
  json_auto_t *doc = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
  uint64_t id, created_ms;
  bool ok = take_number(json_object_get(doc, "id"), &id) &&
            take_number(json_object_get(doc, "created"), &created_ms) &&
            take_text(doc, "document", ret->document, sizeof ret->document) &&
            take_dialect(doc, &ret->dialect);
  if (!ok) return ERR_CORRUPT;
  ret->id = id;
  ret->created_ms = created_ms;
  return 0;
}

static void add(json_t *doc, const char *name, json_t *value, struct byte_writer *w) {
  if (json_object_set_new(doc, name, value) < 0) w->failed = true;
}

static void add_links(json_t *doc, const char *field, const struct users_links *links,
                      struct byte_writer *w) {
  if (links->count == 0) return;
  json_t *all = json_object();
  for (unsigned i = 0; i < links->count; i++)
    add(all, links->items[i].name, json_integer((json_int_t)links->items[i].id), w);
  add(doc, field, all, w);
}

static void write_doc(json_t *doc, uint32_t times_disabled, enum dialect dialect,
                      struct byte_writer *w) {
  if (dialect == DIALECT_MINIO) add(doc, "dialect", json_string(dialect_name(dialect)), w);
  if (times_disabled) add(doc, "times_disabled", json_integer(times_disabled), w);
  char *text = doc ? json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS) : nullptr;
  json_decref(doc);
  if (!text) {
    w->failed = true;
    return;
  }
  put_bytes(w, slice_str(text));
  explicit_bzero(text, strlen(text));
  free(text);
}

void user_record_write(const struct user_record *r, struct byte_writer *w) {
  json_t *doc = json_pack("{s:s, s:s, s:s, s:b, s:I}", "name", r->name, "canonical_id",
                          r->canonical_id, "display_name", r->display_name, "enabled",
                          (int)r->enabled, "created", (json_int_t)r->created_ms);
  if (r->email[0]) add(doc, "email", json_string(r->email), w);
  if (r->needs_policy) add(doc, "create_buckets", json_false(), w);
  add_links(doc, "policies", &r->policies, w);
  add_links(doc, "groups", &r->groups, w);
  write_doc(doc, r->times_disabled, r->dialect, w);
}

void key_record_write(const struct key_record *r, struct byte_writer *w) {
  const bool sealed = r->sealed_secret[0];
  json_t *doc =
      json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:I}", "access_key", r->access_key,
                sealed ? "sealed_secret" : "secret_key", sealed ? r->sealed_secret : r->secret_key,
                "user", r->user, "canonical_id", r->canonical_id, "policy", r->policy, "enabled",
                (int)r->enabled, "created", (json_int_t)r->created_ms);
  if (r->name[0]) add(doc, "name", json_string(r->name), w);
  if (r->description[0]) add(doc, "description", json_string(r->description), w);
  if (r->expires_ms) add(doc, "expires", json_integer((json_int_t)r->expires_ms), w);
  write_doc(doc, r->times_disabled, r->dialect, w);
}

void group_record_write(const struct group_record *r, struct byte_writer *w) {
  json_t *doc = json_pack("{s:I, s:b, s:I}", "id", (json_int_t)r->id, "enabled", (int)r->enabled,
                          "created", (json_int_t)r->created_ms);
  add_links(doc, "policies", &r->policies, w);
  write_doc(doc, 0, DIALECT_UNSET, w);
}

void policy_record_write(const struct policy_record *r, struct byte_writer *w) {
  write_doc(json_pack("{s:I, s:I, s:s}", "id", (json_int_t)r->id, "created",
                      (json_int_t)r->created_ms, "document", r->document),
            0, r->dialect, w);
}

int key_record_open(struct key_record *r, const struct config *s) {
  if (!r->sealed_secret[0]) return 0;
  return secret_open(s, r->access_key, r->sealed_secret, r->secret_key, sizeof r->secret_key);
}

int key_record_seal(struct key_record *r, const struct config *s) {
  const struct config_cipher_key *key = secret_key_in_force(s);
  r->sealed_secret[0] = 0;
  return key ? secret_seal(key, r->access_key, r->secret_key, r->sealed_secret) : 0;
}

void key_record_wipe(struct key_record *r) {
  explicit_bzero(r->secret_key, sizeof r->secret_key);
}

void record_text_free(struct byte_writer *w) {
  if (w->data) explicit_bzero(w->data, w->len);
  byte_writer_free(w);
}
