/* found.c: see found.h. */
#include "server/import/found.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "server/catalog/document.h"
#include "server/catalog/parse.h"
#include "server/catalog/write.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"

void import_found_open(struct import_found *f) {
  json_t **sets[] = {&f->left,     &f->notes, &f->warnings, &f->kms_keys,
                     &f->webhooks, &f->minor, &f->unknown};
  *f = (struct import_found){alloc_checked(catalog_new()), alloc_checked(catalog_new())};
  for (size_t i = 0; i < ARRAY_LEN(sets); i++) *sets[i] = alloc_checked(json_object());
}

void import_found_close(struct import_found *f) {
  json_t *all[] = {f->catalog,  f->named,    f->left,  f->notes,  f->warnings,
                   f->kms_keys, f->webhooks, f->minor, f->unknown};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  *f = (struct import_found){0};
}

void import_put(struct import_found *f, json_t *into, const char *name, json_t *value) {
  if (name ? json_object_set_new(into, name, value) : json_array_append_new(into, value))
    f->err = -ENOMEM;
}

void import_use(struct import_found *f, json_t *names, struct slice name) {
  const char *text = name.len ? (const char *)name.data : "";
  if (json_object_setn_new_nocheck(names, text, name.len, json_true()) < 0) f->err = -ENOMEM;
}

/* ---- remarks ---- */

void import_remark(struct import_found *f, json_t *into, enum catalog_section section,
                   const char *name, const char *fmt, ...) {
  char why[2 * CATALOG_WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(why, sizeof why, fmt, args);
  va_end(args);
  json_auto_t *id = catalog_words("%d %s %s", (int)section, name, why);
  if (!id)
    f->err = -ENOMEM;
  else
    import_put(f, into, json_string_value(id),
               json_pack("{s:s, s:o, s:o}", "kind", catalog_entry_nouns[section], "name",
                         catalog_words("%s", name), "why", catalog_words("%s", why)));
}

void import_leave_as(struct import_found *f, bool minor, enum catalog_section section,
                     const char *name, const char *fmt, ...) {
  char why[2 * CATALOG_WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(why, sizeof why, fmt, args);
  va_end(args);
  import_remark(f, f->left, section, name, "%s", why);
  if (minor) import_remark(f, f->minor, section, name, "%s", why);
}

void import_unknown(struct import_found *f, const char *fmt, ...) {
  char what[CATALOG_WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(what, sizeof what, fmt, args);
  va_end(args);
  import_use(f, f->unknown, slice_str(what));
}

/* ---- entries ---- */

json_t *import_entry_settle(enum catalog_section section, const char *name, const json_t *entry,
                            struct import_fault *ret_fault) {
  json_auto_t *alone = catalog_new();
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  *ret_fault = (struct import_fault){"", "out of memory"};
  if (json_object_set(catalog_entries(alone, section), name, (json_t *)entry) < 0 ||
      catalog_write(alone, true, &text) < 0)
    return nullptr;
  if (catalog_parse(slice_of(text.data, text.len), nullptr, &parsed) == 0)
    return json_incref(catalog_entry(parsed.catalog, section, name));
  const json_t *problem = json_array_get(parsed.problems, 0);
  const char *where = text_of(problem, "where");
  const size_t at = strlen(catalog_section_names[section]) + strlen(name) + 2;
  if (strlen(where) > at)
    snprintf(ret_fault->field, sizeof ret_fault->field, "%.*s", (int)strcspn(where + at, "."),
             where + at);
  if (problem) snprintf(ret_fault->words, sizeof ret_fault->words, "%s", text_of(problem, "cause"));
  return nullptr;
}

static bool is_builtin(enum catalog_section section, const char *name) {
  return section == CATALOG_POLICIES && builtin_policy_find(name) >= 0;
}

/* A built-in policy needs no entry, but must not stand in for an override that is left out. */
static bool is_lacking(const struct import_found *f, enum catalog_section section,
                       const char *name) {
  return !catalog_entry(f->catalog, section, name) &&
         (!is_builtin(section, name) || catalog_entry(f->named, section, name));
}

/* Returns the name of an entry that this one refers to and that was left out, or NULL. */
static const char *lacked_by(const struct import_found *f, const json_t *entry,
                             enum catalog_section *ret_section) {
  const char *user = text_of(entry, "user");
  const json_t *link;
  size_t i;
  for (unsigned s = CATALOG_POLICIES; s <= CATALOG_GROUPS; s++) {
    *ret_section = (enum catalog_section)s;
    json_array_foreach(json_object_get(entry, catalog_section_names[s]), i, link) {
      const char *name = json_string_value(link);
      if (is_lacking(f, *ret_section, name)) return name;
    }
  }
  *ret_section = CATALOG_USERS;
  const bool there = !user[0] || strcmp(user, S3_ROOT_NAME) == 0;
  return there || catalog_entry(f->catalog, CATALOG_USERS, user) ? nullptr : user;
}

static bool leave_if_lacking(struct import_found *f, enum catalog_section section, const char *name,
                             const json_t *entry) {
  enum catalog_section of;
  const char *lacked = section == CATALOG_POLICIES ? nullptr : lacked_by(f, entry, &of);
  if (lacked)
    import_leave(f, section, name, "it needs the %s %s, which is left out", catalog_entry_nouns[of],
                 lacked);
  return lacked;
}

/* A bucket can do without any setting but those that decide how its objects are stored, and
 * who may read them. */
static bool may_lack(enum catalog_section section, const char *field) {
  return section == CATALOG_BUCKETS && field[0] && strcmp(field, "versioning") != 0 &&
         strcmp(field, "object_lock") != 0 && strcmp(field, "encryption") != 0 &&
         strcmp(field, "dialect") != 0;
}

/* Without its rules, a bucket only keeps more and announces less. */
static void field_leave(struct import_found *f, enum catalog_section section, const char *name,
                        const char *field, const char *why) {
  const bool minor = section == CATALOG_BUCKETS &&
                     (strcmp(field, "lifecycle") == 0 || strcmp(field, "notifications") == 0);
  import_leave_as(f, minor, section, name, "%s%s%s", field, field[0] ? ": " : "", why);
}

/* Returns false if the bucket lacks the field. Without a policy's Deny, public ACLs could open more
 * than they do at the source. */
static bool setting_remove(struct import_found *f, const char *name, json_t *bucket,
                           const char *field) {
  static const char block[] = "public_access_block";
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  const json_t *policy = strcmp(field, "policy") == 0 ? json_object_get(bucket, field) : nullptr;
  if (policy && catalog_document_write(policy, &text) < 0) f->err = -ENOMEM;
  if (text.len && memmem(text.data, text.len, "Deny", strlen("Deny")) &&
      catalog_dialect(bucket) != DIALECT_MINIO) {
    if (!json_object_get(bucket, block)) import_put(f, bucket, block, json_object());
    import_put(f, json_object_get(bucket, block), "ignore_public_acls", json_true());
    import_leave(f, CATALOG_BUCKETS, name,
                 "it ignores public ACLs, because a policy with a Deny is left out");
  }
  return json_object_del(bucket, field) == 0;
}

void import_add(struct import_found *f, enum catalog_section section, const char *name,
                json_t *entry) {
  struct import_fault fault;
  json_t *settled = nullptr;
  if (!entry) f->err = -ENOMEM;
  while (entry && !(settled = import_entry_settle(section, name, entry, &fault))) {
    field_leave(f, section, name, fault.field, fault.words);
    if (!may_lack(section, fault.field) || !setting_remove(f, name, entry, fault.field)) break;
  }
  json_decref(entry);
  if (settled && !leave_if_lacking(f, section, name, settled))
    import_put(f, catalog_entries(f->catalog, section), name, TAKE(settled));
  json_decref(settled);
  import_put(f, catalog_entries(f->named, section), name,
             json_boolean(catalog_entry(f->catalog, section, name)));
}

bool import_list_has(const json_t *list, struct slice text) {
  const json_t *one;
  size_t i;
  json_array_foreach(list, i, one) {
    if (slice_eq(text, slice_str(json_string_value(one)))) return true;
  }
  return false;
}

/* `is` is what `spared` has under the entry's name. */
static bool is_spared(const struct import_found *f, const json_t *spared, const json_t *is,
                      const json_t *entry) {
  const json_t *link;
  size_t i;
  for (unsigned n = CATALOG_POLICIES; n <= CATALOG_GROUPS; n++) {
    const enum catalog_section s = (enum catalog_section)n;
    json_array_foreach(json_object_get(entry, catalog_section_names[s]), i, link) {
      const char *name = json_string_value(link);
      if (is_lacking(f, s, name) && (catalog_entry(spared, s, name) || is_builtin(s, name)) &&
          !import_list_has(json_object_get(is, catalog_section_names[s]), slice_str(name)))
        return false;
    }
  }
  return is != nullptr;
}

static void entry_remove(struct import_found *f, enum catalog_section section, const char *name) {
  import_put(f, catalog_entries(f->named, section), name, json_false());
  json_object_del(catalog_entries(f->catalog, section), name);
}

void import_drop(struct import_found *f, enum catalog_section section, const char *name,
                 const json_t *spared, const char *why) {
  const char *other;
  json_t *entry;
  void *next;
  import_leave(f, section, name, "%s", why);
  entry_remove(f, section, name);
  for (unsigned n = section + 1; n < CATALOG_BUCKETS; n++) {
    const enum catalog_section s = (enum catalog_section)n;
    json_object_foreach_safe(catalog_entries(f->catalog, s), next, other, entry) {
      if (!is_spared(f, spared, catalog_entry(spared, s, other), entry) &&
          leave_if_lacking(f, s, other, entry))
        entry_remove(f, s, other);
    }
  }
}

/* A name may have dots too, so the path "buckets.a.b" is tried as a field first. */
bool import_drop_problem(struct import_found *f, const json_t *problem, bool anyway) {
  const char *where = text_of(problem, "where"), *cause = text_of(problem, "cause");
  char name[CATALOG_WORDS_BYTES];
  for (unsigned n = 0; n < CATALOG_SECTIONS; n++) {
    const enum catalog_section s = (enum catalog_section)n;
    const size_t len = strlen(catalog_section_names[s]);
    if (strncmp(where, catalog_section_names[s], len) != 0 || where[len] != '.') continue;
    snprintf(name, sizeof name, "%s", where + len + 1);
    char *dot = strrchr(name, '.');
    if (dot) *dot = 0;
    json_t *entry = dot ? catalog_entry(f->catalog, s, name) : nullptr;
    if (dot && !json_object_get(entry, dot + 1) && catalog_entry(f->named, s, where + len + 1))
      *TAKE(dot) = '.';
    if (!catalog_entry(f->named, s, name)) return false;
    if (dot && (may_lack(s, dot + 1) ||
                (anyway && s == CATALOG_BUCKETS && json_object_get(entry, dot + 1)))) {
      field_leave(f, s, name, dot + 1, cause);
      setting_remove(f, name, entry, dot + 1);
    } else if (s == CATALOG_BUCKETS && !anyway) {
      return false;
    } else if (catalog_entry(f->catalog, s, name)) {
      import_drop(f, s, name, nullptr, cause);
    }
    return true;
  }
  return false;
}
