/* paths.c: see paths.h. */
#include "server/import/paths.h"

#include <strings.h>

#include "server/identity/policy/policy_cond.h"

#define ARN_S3 "arn:aws:s3:::"
#define KEY_BYTES_MAX 1024

struct search {
  struct import_found *f;
  const json_t *catalog;
  const char *bucket, *user;
  json_t *paths;
};

/* In a policy, one value may stand for a list of one. Returns NULL behind the last. */
static json_t *item_at(json_t *list, size_t i) {
  return json_is_array(list) ? json_array_get(list, i) : i == 0 ? list : nullptr;
}

/* Every variable becomes the user's name, which is right for the usual ones. */
static void pattern_add(const struct search *s, const char *pattern) {
  _cleanup_(byte_writer_free) struct byte_writer key = {.max = KEY_BYTES_MAX};
  size_t prefix_len = SIZE_MAX;
  for (const char *at = pattern; at && *at; at++) {
    const char *end = at[0] == '$' && at[1] == '{' ? strchr(at, '}') : nullptr;
    if (end) {
      put_bytes(&key, end == at + 3 ? slice_of(at + 2, 1) : slice_str(s->user));
      at = end;
    } else if (*at == '*' || *at == '?') {
      prefix_len = MIN(prefix_len, key.len);
      put_bytes(&key, slice_str(*at == '*' ? IMPORT_PROBE_NAME : "x"));
    } else {
      put_u8(&key, (uint8_t)*at);
    }
  }
  prefix_len = MIN(prefix_len, key.len);
  put_u8(&key, 0);
  if (!key.failed && key.len > 1)
    import_put(s->f, s->paths, (const char *)key.data,
               json_stringn((const char *)key.data, prefix_len));
}

/* Returns whether one of the resources may lie in the bucket. */
static bool resources_search(const struct search *s, json_t *resources) {
  bool found = false;
  for (size_t i = 0; item_at(resources, i); i++) {
    const char *arn = json_string_value(item_at(resources, i));
    if (!arn) continue;
    if (strncmp(arn, ARN_S3, strlen(ARN_S3)) == 0) arn += strlen(ARN_S3);
    const size_t len = strcspn(arn, "/");
    const bool by_name = memchr(arn, '$', len) && strstr(s->bucket, s->user);
    if (!by_name && !policy_fits(slice_of(arn, len), slice_str(s->bucket), nullptr, false))
      continue;
    found = true;
    if (arn[len]) pattern_add(s, arn + len + 1);
  }
  return found;
}

static void condition_search(const struct search *s, json_t *keys) {
  const char *key;
  json_t *values;
  json_object_foreach(keys, key, values) {
    for (size_t i = 0; strcasecmp(key, "s3:prefix") == 0 && item_at(values, i); i++)
      pattern_add(s, json_string_value(item_at(values, i)));
  }
}

static void policy_search(const struct search *s, const json_t *document) {
  json_t *statement, *keys;
  const char *test;
  for (size_t i = 0; (statement = item_at(json_object_get(document, "Statement"), i)); i++) {
    json_t *excepted = json_object_get(statement, "NotResource");
    resources_search(s, excepted);
    if (!resources_search(s, json_object_get(statement, "Resource")) && !excepted) continue;
    json_object_foreach(json_object_get(statement, "Condition"), test, keys) {
      condition_search(s, keys);
    }
  }
}

static void holder_search(const struct search *s, const json_t *holder) {
  const json_t *name;
  size_t i;
  json_array_foreach(json_object_get(holder, "policies"), i, name) {
    policy_search(s, catalog_entry(s->catalog, CATALOG_POLICIES, json_string_value(name)));
  }
}

void import_paths_find(struct import_found *f, const json_t *catalog, const char *access_key,
                       const char *bucket, json_t *paths) {
  const json_t *key = access_key ? catalog_entry(catalog, CATALOG_KEYS, access_key) : nullptr,
               *group;
  const json_t *user = catalog_entry(catalog, CATALOG_USERS, text_of(key, "user"));
  const struct search s = {f, catalog, bucket, key ? text_of(key, "user") : "anonymous", paths};
  size_t i;
  policy_search(&s, json_object_get(key, "policy"));
  holder_search(&s, user);
  json_array_foreach(json_object_get(user, "groups"), i, group) {
    holder_search(&s, catalog_entry(catalog, CATALOG_GROUPS, json_string_value(group)));
  }
  policy_search(&s, json_object_get(catalog_entry(catalog, CATALOG_BUCKETS, bucket), "policy"));
}
