/* users_record.c: see users_record.h. */
#include "server/identity/users_record.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"

const struct id128 users_set = {
    {'k', 'o', 'f', 'n', ' ', 'u', 's', 'e', 'r', 's', ',', ' ', 'k', 'e', 'y', 's'}};

bool user_name_valid(const char *name) {
  size_t len = strlen(name);
  if (len == 0 || len > CONFIG_NAME_BYTES_MAX) return false;
  for (const char *c = name; *c; c++) {
    bool letter = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z');
    if (!letter && (*c < '0' || *c > '9') && !strchr("._-", *c)) return false;
  }
  return true;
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

static bool take_common(const json_t *doc, bool *enabled, uint64_t *created_ms) {
  const json_t *on = json_object_get(doc, "enabled"), *at = json_object_get(doc, "created");
  if (!json_is_boolean(on) || !json_is_integer(at) || json_integer_value(at) < 0) return false;
  *enabled = json_is_true(on);
  *created_ms = (uint64_t)json_integer_value(at);
  return true;
}

static uint32_t take_times_disabled(const json_t *doc) {
  return (uint32_t)json_integer_value(json_object_get(doc, "times_disabled"));
}

static json_t *load(struct slice text) {
  if (text.len > USERS_TEXT_BYTES_MAX) return NULL;
  return json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
}

int user_record_parse(struct slice text, struct user_record *ret) {
  struct user_record r = {.email = ""};
  json_t *doc = load(text);
  bool ok = json_is_object(doc) && take_text(doc, "name", r.name, sizeof r.name) &&
            take_text(doc, "canonical_id", r.canonical_id, sizeof r.canonical_id) &&
            take_text(doc, "display_name", r.display_name, sizeof r.display_name) &&
            take_common(doc, &r.enabled, &r.created_ms);
  if (ok && json_object_get(doc, "email")) ok = take_text(doc, "email", r.email, sizeof r.email);
  r.times_disabled = take_times_disabled(doc);
  json_decref(doc);
  if (!ok || !user_name_valid(r.name) || !canonical_id_valid(r.canonical_id)) return ERR_CORRUPT;
  *ret = r;
  return 0;
}

int key_record_parse(struct slice text, struct key_record *ret) {
  struct key_record r;
  struct key_policy policy;
  json_t *doc = load(text);
  bool ok = json_is_object(doc) &&
            take_text(doc, "access_key", r.access_key, sizeof r.access_key) &&
            take_text(doc, "secret_key", r.secret_key, sizeof r.secret_key) &&
            take_text(doc, "user", r.user, sizeof r.user) &&
            take_text(doc, "canonical_id", r.canonical_id, sizeof r.canonical_id) &&
            take_text(doc, "policy", r.policy, sizeof r.policy) &&
            take_common(doc, &r.enabled, &r.created_ms);
  r.times_disabled = take_times_disabled(doc);
  json_decref(doc);
  ok = ok && access_key_valid(slice_str(r.access_key)) && user_name_valid(r.user) &&
       canonical_id_valid(r.canonical_id) && r.secret_key[0] &&
       key_policy_parse(r.policy, &policy) == 0;
  if (ok) *ret = r;
  explicit_bzero(&r, sizeof r);
  return ok ? 0 : ERR_CORRUPT;
}

static void write_doc(json_t *doc, uint32_t times_disabled, struct byte_writer *w) {
  if (times_disabled &&
      json_object_set_new(doc, "times_disabled", json_integer(times_disabled)) < 0)
    w->failed = true;
  char *text = doc ? json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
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
  if (doc && r->email[0]) json_object_set_new(doc, "email", json_string(r->email));
  write_doc(doc, r->times_disabled, w);
}

void key_record_write(const struct key_record *r, struct byte_writer *w) {
  write_doc(
      json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:I}", "access_key", r->access_key, "secret_key",
                r->secret_key, "user", r->user, "canonical_id", r->canonical_id, "policy",
                r->policy, "enabled", (int)r->enabled, "created", (json_int_t)r->created_ms),
      r->times_disabled, w);
}
