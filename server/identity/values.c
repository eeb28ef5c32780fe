/* values.c: see values.h. Each from_ function is a source in the table POLICY_CALLER_KEYS. */
#include "server/identity/values.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/util/format.h"
#include "server/identity/policy/policy_keys.h"

#define FORWARDED_BYTES 512

/* One row of the table, applied to one request. */
struct lookup {
  const char *key, *argument;
  const struct principal *who;
  const struct http_request *req;
  uint64_t wall_ms;
  struct s3_values *out;
};

static bool is_inline(const struct s3_values *v, const uint8_t *text) {
  return (uintptr_t)text - (uintptr_t)v->text < sizeof v->text;
}

static bool make_room(struct s3_values *v) {
  if (!v->items) v->items = v->first;
  if (v->count < S3_VALUES_INLINE) return true;
  const bool moves = v->items == v->first;
  struct policy_value *items = realloc(moves ? nullptr : v->items, (v->count + 1) * sizeof *items);
  if (!items) return false;
  if (moves) memcpy(items, v->first, sizeof v->first);
  v->items = items;
  return true;
}

/* Key, suffix and value share one piece of memory, which starts at the key. */
void s3_values_append(struct s3_values *v, struct slice key, struct slice suffix,
                      struct slice value) {
  const size_t key_len = key.len + suffix.len, len = key_len + value.len;
  const bool fits = len < sizeof v->text - v->text_len;
  uint8_t *text = !make_room(v) ? nullptr : fits ? v->text + v->text_len : malloc(len);
  if (!text) {
    v->err = ERR_SLOW_DOWN;
    return;
  }
  if (fits) v->text_len += len;
  if (key.len) memcpy(text, key.data, key.len);
  if (suffix.len) memcpy(text + key.len, suffix.data, suffix.len);
  if (value.len) memcpy(text + key_len, value.data, value.len);
  v->items[v->count++] =
      (struct policy_value){slice_of(text, key_len), slice_of(text + key_len, value.len)};
}

void s3_values_add(struct s3_values *v, const char *key, struct slice value) {
  if (value.data) s3_values_append(v, slice_str(key), SLICE_LIT(""), value);
}

void s3_values_override(struct s3_values *v, const struct s3_values *given) {
  static const char *const views[] = {"", POLICY_MINIO_VIEW, POLICY_VERIFIED_VIEW};
  const unsigned own = v->count;
  for (unsigned g = 0; g < given->count; g++)
    for (size_t i = 0; i < ARRAY_LEN(views); i++)
      s3_values_append(v, slice_str(views[i]), given->items[g].key, given->items[g].value);
  for (unsigned i = 0; i < own; i++)
    for (unsigned g = own; g < v->count; g++)
      if (slice_eq(v->items[i].key, v->items[g].key)) v->items[i].key.len = 0;
}

void s3_values_free(struct s3_values *v) {
  for (unsigned i = 0; i < v->count; i++)
    if (!is_inline(v, v->items[i].key.data)) free((void *)(uintptr_t)v->items[i].key.data);
  if (v->items != v->first) free(v->items);
  v->items = nullptr;
  v->count = 0;
  v->err = 0;
  v->text_len = 0;
}

static void give(const struct lookup *l, const char *text) {
  s3_values_add(l->out, l->key, slice_str(text));
}

/* The date operators also read seconds since 1970. */
static void from_clock(const struct lookup *l) {
  char text[24];
  snprintf(text, sizeof text, "%llu", (unsigned long long)(l->wall_ms / 1000));
  give(l, text);
}

static void from_address(const struct lookup *l) {
  char text[IP_TEXT_BYTES];
  if (l->req && ip_is_known(&l->req->origin.ip)) give(l, ip_format(&l->req->origin.ip, text));
}

static void from_transport(const struct lookup *l) {
  if (l->req) give(l, l->req->origin.secure ? "true" : "false");
}

/* Plain HTTP has no TLS version, as on S3. A version that a proxy does not report counts as older
 * than any minimum that a policy demands. */
static void from_tls_version(const struct lookup *l) {
  char text[8];
  if (!l->req || !l->req->origin.secure) return;
  const struct http_origin *origin = &l->req->origin;
  snprintf(text, sizeof text, "%d.%d", origin->tls_version / 10, origin->tls_version % 10);
  give(l, text);
}

static void from_http_header(const struct lookup *l) {
  if (l->req) s3_values_add(l->out, l->key, http_header_find(l->req, l->argument));
}

static void from_principal_type(const struct lookup *l) {
  give(l, l->who ? "User" : "Anonymous");
}

static void from_user_name(const struct lookup *l) {
  if (l->who && l->who->name[0]) give(l, l->who->name);
}

/* Every user is an account, and the canonical id names both. */
static void from_user_id(const struct lookup *l) {
  if (l->who) give(l, l->who->canonical_id);
}

static void from_signed_constant(const struct lookup *l) {
  if (l->who) give(l, l->argument);
}

static void from_groups(const struct lookup *l) {
  for (unsigned i = 0; l->who && i < l->who->group_count; i++)
    s3_values_add(l->out, l->who->group_is_disabled[i] ? POLICY_KEY_DISABLED_GROUPS : l->key,
                  slice_str(l->who->groups[i]));
}

static void from_claims(const struct lookup *l) {
  const char *name;
  json_t *claims = l->who ? l->who->claims : nullptr, *claim;
  json_object_foreach(claims, name, claim) {
    const size_t count = json_is_array(claim) ? json_array_size(claim) : 1;
    for (size_t i = 0; i < count; i++) {
      const char *text = json_string_value(json_is_array(claim) ? json_array_get(claim, i) : claim);
      if (text) s3_values_append(l->out, slice_str(l->key), slice_str(name), slice_str(text));
    }
  }
}

#define SOURCE_ROW(name, source, argument, traits) {name, argument, from_##source},
static const struct {
  const char *key, *argument;
  void (*from)(const struct lookup *l);
} sources[] = {POLICY_CALLER_KEYS(SOURCE_ROW)};

/* ---- the values that differ in MinIO's dialect ---- */

/* A user's own key has the user's name, and every other key counts as an assumed role. A provider
 * chooses the names of its people, who must not pass for the user of that name. */
static void minio_user(struct s3_values *v, const struct s3_identity *caller) {
  const struct principal *who = caller ? caller->principal : nullptr;
  const char *type = "Anonymous";
  if (who) {
    const bool own_key = !caller->access_key[0] || strcmp(caller->access_key, who->name) == 0;
    const char *name = who->is_external ? who->canonical_id
                       : who->root_key  ? who->root_key
                                        : who->name;
    type = who->is_root ? "Account" : own_key ? "User" : "AssumedRole";
    s3_values_add(v, POLICY_MINIO_VIEW "aws:username", slice_str(name));
  }
  s3_values_add(v, POLICY_MINIO_VIEW "aws:principaltype", slice_str(type));
  const char *claim;
  json_t *claims = who ? who->claims : nullptr, *value;
  json_object_foreach(claims, claim, value) { /* MinIO ignores all lists but that of groups. */
    if (json_is_string(value))
      s3_values_append(v, SLICE_LIT(POLICY_MINIO_VIEW POLICY_KEY_CLAIM), slice_str(claim),
                       slice_str(json_string_value(value)));
  }
}

/* Returns the first client that a proxy's header names, without its port; or an empty text. */
static struct slice forwarded_for(const struct http_request *req, char room[FORWARDED_BYTES]) {
  struct slice header = http_header_find(req, "x-forwarded-for");
  if (header.len == 0) header = http_header_find(req, "x-real-ip");
  const bool has_names = header.len == 0;
  if (has_names) header = http_header_find(req, "forwarded");
  if (header.len == 0) return header;
  snprintf(room, FORWARDED_BYTES, "%.*s", (int)header.len, (const char *)header.data);
  char *at = has_names ? strcasestr(room, "for=") : room;
  if (!at) return SLICE_LIT("");
  at += has_names ? strlen("for=") : 0;
  at += strspn(at, "\"[");
  at[strcspn(at, "\"],; ")] = 0;
  return slice_of(at, strcspn(at, strchr(at, ':') == strrchr(at, ':') ? ":" : ""));
}

/* MinIO believes such a header from any sender. Behind a proxy that kofn was not told to trust, the
 * proxy's own address must not satisfy a condition for all clients. */
static void minio_origin(struct s3_values *v, const struct http_request *req, uint64_t wall_ms) {
  char text[FORWARDED_BYTES];
  s3_values_add(v, POLICY_MINIO_VIEW "aws:currenttime", slice_str(time_iso(wall_ms).text));
  if (!req) return;
  struct slice address = forwarded_for(req, text);
  if (address.len == 0 && ip_is_known(&req->origin.ip))
    address = slice_str(ip_format(&req->origin.ip, text));
  s3_values_add(v, POLICY_MINIO_VIEW "aws:sourceip", address);
}

void s3_values_of_caller(struct s3_values *v, uint64_t keys, const struct s3_identity *caller,
                         const struct http_request *req, uint64_t wall_ms) {
  const struct principal *who = caller ? caller->principal : nullptr;
  if (keys & POLICY_SET_MINIO_USER) minio_user(v, caller);
  if (keys & POLICY_SET_MINIO_ORIGIN) minio_origin(v, req, wall_ms);
  for (keys &= (UINT64_C(1) << ARRAY_LEN(sources)) - 1; keys; keys &= keys - 1) {
    int row = __builtin_ctzll(keys);
    sources[row].from(
        &(struct lookup){sources[row].key, sources[row].argument, who, req, wall_ms, v});
  }
}
