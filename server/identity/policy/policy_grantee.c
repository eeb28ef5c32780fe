/* policy_grantee.c: see policy_grantee.h. */
#include "server/identity/policy/policy_grantee.h"

#include <strings.h>

#include "server/identity/policy/policy_parsed.h"

#define FOLDERS_MAX 32 /* Further ones, and one that is too long, become "*". */
#define FOLDER_BYTES_MAX 1024

struct grantee {
  struct slice name;
  bool any_case, may_be_key;
};

struct visit {
  bool (*found)(void *arg, struct grantee g); /* returns true to stop */
  void *arg;
};

/* Returns whether a condition key stands for the user's name. Only MinIO's dialect has several. */
static bool is_name_key(const struct policy *p, const char *key, size_t len) {
  static const char *const keys[] = {"aws:username", "aws:userid", "ldap:username"};
  for (size_t i = 0; i < (p->dialect == DIALECT_MINIO ? ARRAY_LEN(keys) : 1); i++)
    if (len == strlen(keys[i]) && strncasecmp(key, keys[i], len) == 0) return true;
  return false;
}

static bool values_visit(const json_t *values, struct grantee g, struct visit v) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(values, i)); i++) {
    const struct slice user = policy_arn_user(json_slice(one));
    g.name = json_slice(one);
    if (g.name.len && v.found(v.arg, user.data ? (struct grantee){user, g.any_case} : g))
      return true;
  }
  return false;
}

static bool statement_visit(const struct policy *p, const struct statement *s, struct visit v) {
  const char *test, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, test, keys) {
    if (s->allow == (strstr(test, "Not") != nullptr)) continue;
    json_object_foreach(keys, key, values) {
      if ((is_name_key(p, key, strlen(key)) || strcasecmp(key, "aws:PrincipalArn") == 0) &&
          values_visit(values, (struct grantee){.any_case = strstr(test, "IgnoreCase") != nullptr},
                       v))
        return true;
    }
  }
  return s->allow != s->not_principal && values_visit(json_object_get(s->principal, "AWS"),
                                                      (struct grantee){.may_be_key = true}, v);
}

static bool policy_visit(const struct policy *p, struct visit v) {
  for (unsigned i = 0; p && i < p->count; i++)
    if (statement_visit(p, &p->statements[i], v)) return true;
  return false;
}

static bool is_key(void *arg, struct grantee g) {
  return g.may_be_key && slice_eq(g.name, *(const struct slice *)arg);
}

static bool is_user(void *arg, struct grantee g) {
  const struct slice *name = arg;
  if (!g.any_case || g.name.len != name->len) return slice_eq(g.name, *name);
  return strncasecmp((const char *)g.name.data, (const char *)name->data, name->len) == 0;
}

bool policy_grants_to_name(const struct policy *p, struct slice name, bool of_key) {
  return policy_visit(p, (struct visit){of_key ? is_key : is_user, &name});
}

static bool append_fails(void *names, struct grantee g) {
  return json_array_append_new(names, json_stringn((const char *)g.name.data, g.name.len)) < 0;
}

json_t *policy_grantees(const struct policy *p) {
  json_auto_t *names = json_array();
  return policy_visit(p, (struct visit){append_fails, names}) ? nullptr : TAKE(names);
}

/* ---- folders ---- */

struct folders {
  const struct policy *policy;
  const char *name;
  json_t *list; /* NULL after a failure */
};

/* Appends `text` with the name filled in, and with a wildcard for any other variable. Returns
 * whether it has the name. */
static bool name_expand(const struct folders *f, const char *text, struct byte_writer *w) {
  bool has_name = false;
  if (!text) return false;
  for (const char *at, *end; (at = strstr(text, "${")) && (end = strchr(at, '}')); text = end + 1) {
    const bool is_name = is_name_key(f->policy, at + 2, strcspn(at + 2, ",}"));
    put_bytes(w, slice_of(text, (size_t)(at - text)));
    put_bytes(w, slice_str(is_name ? f->name : "*"));
    has_name |= is_name;
  }
  put_bytes(w, slice_str(text));
  return has_name;
}

static void folder_add(struct folders *f, const struct byte_writer *w) {
  const bool all = w->failed || !w->len || json_array_size(f->list) >= FOLDERS_MAX;
  json_auto_t *folder = all ? json_string("*") : json_stringn((const char *)w->data, w->len);
  for (size_t i = 0; i < json_array_size(f->list); i++)
    if (json_equal(json_array_get(f->list, i), folder)) return;
  if (json_array_append(f->list, folder) < 0) json_decref(TAKE(f->list));
}

/* Returns the i-th resource as BUCKET/KEY, or NULL after the last. */
static const char *resource_at(const struct statement *s, size_t i) {
  const char *arn = json_string_value(one_or_many(s->resource, i));
  return arn && strncmp(arn, ARN_S3, strlen(ARN_S3)) == 0 ? arn + strlen(ARN_S3) : arn;
}

/* A condition on anything but the prefix, such as a tag, can select any of the resources. */
static void condition_folders(struct folders *f, const struct statement *s, const char *key,
                              const char *value) {
  _cleanup_(byte_writer_free) struct byte_writer prefix = {.max = FOLDER_BYTES_MAX};
  const char *resource;
  if (json_array_size(f->list) > FOLDERS_MAX || !name_expand(f, value, &prefix)) return;
  for (size_t i = 0; (resource = resource_at(s, i)); i++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = FOLDER_BYTES_MAX};
    if (s->not_resource) resource = "*";
    name_expand(f, resource, &w);
    if (strcasecmp(key, "s3:prefix") == 0) {
      const char last = value[strlen(value) - 1];
      const uint8_t *slash = w.len ? memchr(w.data, '/', w.len) : nullptr;
      if (slash) w.len = (size_t)(slash - w.data);
      put_u8(&w, '/');
      name_expand(f, value, &w);
      put_bytes(&w, slice_str(last == '*' ? "" : last == '}' ? "/*" : "*"));
    }
    folder_add(f, &w);
  }
}

static void statement_folders(struct folders *f, const struct statement *s) {
  const char *test, *key, *resource;
  json_t *keys, *values;
  const json_t *one;
  for (size_t i = 0; s->allow != s->not_resource && (resource = resource_at(s, i)); i++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = FOLDER_BYTES_MAX};
    if (name_expand(f, resource, &w)) folder_add(f, &w);
  }
  json_object_foreach((json_t *)(uintptr_t)s->condition, test, keys) {
    if (s->allow == (strstr(test, "Not") != nullptr)) continue;
    json_object_foreach(keys, key, values) {
      for (size_t i = 0; (one = one_or_many(values, i)); i++)
        condition_folders(f, s, key, json_string_value(one));
    }
  }
}

/* A statement for listed users reaches a new user only as a grantee. */
static bool is_for_listed_users(const struct statement *s) {
  struct slice all = SLICE_LIT("*");
  return json_is_object(s->principal) && !s->not_principal &&
         !values_visit(json_object_get(s->principal, "AWS"), (struct grantee){0},
                       (struct visit){is_user, &all});
}

json_t *policy_folders(const struct policy *p, const char *name) {
  struct folders f = {p, name, json_array()};
  for (unsigned i = 0; p && (p->variables || p->dialect == DIALECT_MINIO) && i < p->count; i++)
    if (!is_for_listed_users(&p->statements[i])) statement_folders(&f, &p->statements[i]);
  return f.list;
}
