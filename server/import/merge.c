/* merge.c: see merge.h. */
#include "server/import/merge.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "server/catalog/document.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"

#define WITH_ADVICE(m, why) ((m)->in_place ? (why) : why "; --force uses the source's value")
#define DOCUMENT "document" /* the one field of a policy */
#define EARLY_FIELDS 6      /* of a bucket */

/* The fields that a source can have. kofn keeps its own value of any other. */
static const char *const *const fields[CATALOG_SECTIONS] = {
    (const char *const[]){DOCUMENT, nullptr}, (const char *const[]){"enabled", "policies", nullptr},
    (const char *const[]){"dialect", "enabled", "create_buckets", "groups", "policies", nullptr},
    (const char *const[]){"dialect", "user", "name", "description", "secret_key", "enabled",
                          "expires", "policy", nullptr},
    (const char *const[]){"dialect", "versioning", "object_lock", "retention", "encryption",
                          "ownership", "quota", "tags", "acl", "grants", "public_access_block",
                          "policy", "lifecycle", "cors", "notifications", "logging", nullptr}};

/* One entry in its three states, of which each may be NULL. */
struct sides {
  struct import_merge *m;
  struct import_found *f;
  enum catalog_section section;
  const char *name;
  json_t *source, *cluster, *base;
};

static bool has_ownership(const json_t *entry, const char *kind) {
  return strcmp(text_of(entry, "ownership"), kind) == 0;
}

static json_t *value_of(json_t *entry, const char *field) {
  if (strcmp(field, "ownership") == 0 && has_ownership(entry, "none")) return nullptr;
  return strcmp(field, DOCUMENT) == 0 ? entry : json_object_get(entry, field);
}

static bool same(const json_t *a, const json_t *b) {
  return a == b || json_equal(a, b);
}

static json_t *hash_of(const struct sides *s, const json_t *value) {
  char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
  char hex[2 * SHA256_LEN + 1];
  uint8_t sum[SHA256_LEN];
  if (!text) s->f->err = -ENOMEM;
  hmac_sha256(slice_str(s->name), slice_str(text ? text : ""), sum);
  free(text);
  hex_encode(sum, sizeof sum / 2, hex);
  return json_string(hex);
}

static json_t *field_hash_of(const struct sides *s, const char *field, const json_t *value) {
  if (!value) return nullptr;
  if (!s->m->base_key || strcmp(field, "secret_key") != 0) return hash_of(s, value);
  json_auto_t *keyed = json_pack("[s, o]", s->m->base_key, hash_of(s, value));
  return hash_of(s, keyed);
}

/* The base may be from a run that had no key. */
static bool equals_base(const struct sides *s, json_t *entry, const char *field) {
  const json_t *value = value_of(entry, field);
  json_auto_t *hash = value ? hash_of(s, value) : nullptr;
  if (same(hash, json_object_get(s->base, field))) return true;
  json_auto_t *keyed = field_hash_of(s, field, value);
  return same(keyed, json_object_get(s->base, field));
}

/* A migration in place only writes the record, because its base is part of the host's state. */
static const json_t *record_of(const struct sides *s) {
  return s->m->in_place ? nullptr : catalog_entry(s->m->recorded, s->section, s->name);
}

static bool has_base(const struct sides *s, const char *field) {
  if (!equals_base(s, s->cluster, field)) return false;
  if (!record_of(s) || strcmp(field, "secret_key") == 0) return true;
  json_auto_t *hash = field_hash_of(s, field, value_of(s->cluster, field));
  return same(hash, json_object_get(record_of(s), field));
}

/* Returns true if a migration in place has imported this value before. */
static bool is_old_news(const struct sides *s, const char *field) {
  return s->m->in_place && s->base && equals_base(s, s->source, field);
}

/* A NULL value removes the member. */
static void member_set(const struct sides *s, json_t *object, const char *field, json_t *value) {
  if (value)
    import_put(s->f, object, field, value);
  else
    json_object_del(object, field);
}

/* Notes in the base's `entry` and in the record that kofn gets this value, which may be NULL. */
static void field_remember(const struct sides *s, json_t *entry, const char *field,
                           const json_t *value) {
  json_t *records = catalog_entries(s->m->next_recorded, s->section);
  member_set(s, entry, field, field_hash_of(s, field, value));
  if (!records) return;
  if (!json_object_get(records, s->name)) import_put(s->f, records, s->name, json_copy(entry));
  json_t *record = json_object_get(records, s->name);
  member_set(s, record, field, json_incref(json_object_get(entry, field)));
  json_object_del(record, "secret_key");
}

static bool is_minio(const json_t *entry) {
  return catalog_dialect(entry) == DIALECT_MINIO;
}

static bool field_differs(const struct sides *s, const char *field) {
  if (strcmp(field, "dialect") == 0) return is_minio(s->source) != is_minio(s->cluster);
  return !same(value_of(s->source, field), value_of(s->cluster, field));
}

/* Ownership has no effect in the dialect minio. Root and imported users do not rely on it, and an
 * owner that has only a canonical id is no user. */
static bool locks_owner_out(const struct sides *s, const char *field) {
  const char *owner = text_of(s->cluster, "owner");
  return strcmp(field, "dialect") == 0 && is_minio(s->source) && owner[0] &&
         strcmp(owner, S3_ROOT_NAME) != 0 && !canonical_id_valid(owner) &&
         !catalog_entry(s->m->base, CATALOG_USERS, owner) &&
         !is_minio(catalog_entry(s->m->cluster, CATALOG_USERS, owner));
}

static bool is_operators(const struct sides *s, const char *field) {
  return s->cluster && !s->m->force && field_differs(s, field) &&
         (!has_base(s, field) || locks_owner_out(s, field));
}

/* Returns the field whose value in kofn keeps this one from following the source, or NULL. A policy
 * must not come under another dialect than the one that it was written for. */
static const char *held_by(const struct sides *s, const char *field) {
  if (is_operators(s, field)) return field;
  if (!field_differs(s, field)) return nullptr;
  if (strcmp(field, "dialect") == 0 && value_of(s->cluster, "policy") && is_operators(s, "policy"))
    return "policy";
  if (strcmp(field, "policy") == 0 && value_of(s->source, "policy") && is_operators(s, "dialect"))
    return "dialect";
  return nullptr;
}

static void held_name(const struct sides *s, const char *field, const char *by) {
  if (locks_owner_out(s, by)) {
    import_leave(s->f, s->section, s->name,
                 WITH_ADVICE(s->m,
                             "%s is left unchanged, because the owner %s would lose its access in "
                             "the dialect minio"),
                 field, text_of(s->cluster, "owner"));
    return;
  }
  if (by == field) {
    import_leave(s->f, s->section, s->name, WITH_ADVICE(s->m, "%s has another value in kofn"),
                 field);
    return;
  }
  import_leave(s->f, s->section, s->name,
               WITH_ADVICE(s->m, "%s is left unchanged, because %s has another value in kofn"),
               field, by);
  if (!json_object_get(s->base, by)) s->m->lacks_base = true;
}

/* Versioning is suspended only behind the copy, and then stays so. */
static json_t *source_value(const struct sides *s, const char *field) {
  if (s->m->stage == IMPORT_BEFORE_COPY && strcmp(field, "versioning") == 0 &&
      json_object_get(s->source, field) &&
      !same(json_object_get(s->source, field), json_object_get(s->cluster, field)))
    return json_string("enabled");
  if (strcmp(field, "dialect") == 0 && !is_minio(s->source))
    return is_minio(s->cluster) ? json_string("aws") : json_incref(value_of(s->cluster, field));
  return json_incref(value_of(s->source, field));
}

/* kofn disables the ACLs of a new bucket, which is no conflict with a source without controls. */
static bool keeps_default(const struct sides *s, const char *field) {
  return strcmp(field, "ownership") == 0 && has_ownership(s->cluster, "BucketOwnerEnforced") &&
         !value_of(s->source, field) && !json_object_get(s->base, field) &&
         !(s->m->force && has_ownership(s->source, "none"));
}

static void entry_merge(const struct sides *s) {
  const bool early = s->section == CATALOG_BUCKETS && s->m->stage == IMPORT_BEFORE_COPY;
  json_t *to = s->cluster ? json_copy(s->cluster) : json_object();
  json_t *next = s->base && s->cluster ? json_copy(s->base) : json_object();
  bool changes = !s->cluster;
  if (!s->cluster) json_object_del(catalog_entries(s->m->next_recorded, s->section), s->name);
  for (size_t i = 0; fields[s->section][i]; i++) {
    const char *field = fields[s->section][i], *by = held_by(s, field);
    const bool published = strcmp(field, "policy") == 0 && value_of(s->cluster, field);
    if (early && i >= EARLY_FIELDS && !published) continue;
    if (keeps_default(s, field)) {
      if (early && has_ownership(s->source, "none") && !is_minio(s->cluster))
        import_note(s->f, s->section, s->name,
                    "its ACLs stay disabled in kofn, so objects with an ACL are refused; --force "
                    "enables them");
      continue;
    }
    if (by) {
      if (!is_old_news(s, field)) held_name(s, field, by);
      continue;
    }
    json_auto_t *value = source_value(s, field);
    changes = changes || !same(value, value_of(s->cluster, field));
    field_remember(s, next, field, value);
    if (s->section != CATALOG_POLICIES) {
      member_set(s, to, field, TAKE(value));
    } else {
      json_decref(to);
      to = TAKE(value);
    }
  }
  if (has_ownership(s->source, "none") && !json_object_get(to, "ownership"))
    import_put(s->f, to, "ownership", json_string("none"));
  import_put(s->f, catalog_entries(s->m->next, s->section), s->name, next);
  if (changes) import_put(s->f, catalog_entries(s->m->wanted, s->section), s->name, TAKE(to));
  json_decref(to);
}

static bool entry_differs(const struct sides *s) {
  for (const char *const *field = fields[s->section]; *field; field++)
    if (field_differs(s, *field)) return true;
  return false;
}

/* A new holder of a removed override would get the built-in rights, so import_drop must see it. */
static bool stays_removed_quietly(const struct sides *s) {
  if (s->cluster || s->m->force) return false;
  if (s->section == CATALOG_POLICIES && builtin_policy_find(s->name) >= 0) return false;
  for (const char *const *field = fields[s->section]; *field; field++)
    if (!is_old_news(s, *field)) return false;
  return true;
}

/* An entry that no import has made may be another person's, so it gets no keys and no members. */
static void entry_decide(const struct sides *s) {
  const bool stranger = s->section != CATALOG_BUCKETS && s->cluster && !s->base && entry_differs(s);
  if (stranger && !s->m->force) s->m->lacks_base = true;
  const bool removed = !s->cluster && (s->base || record_of(s));
  if (s->m->force || (!stranger && !removed))
    entry_merge(s);
  else if (stays_removed_quietly(s))
    json_object_del(catalog_entries(s->f->catalog, s->section), s->name);
  else
    import_drop(s->f, s->section, s->name, s->m->cluster,
                stranger ? WITH_ADVICE(s->m, "kofn has another one of this name")
                         : WITH_ADVICE(s->m, "it was removed from kofn after an import"));
}

/* An imported entry that this run must leave out would keep rights that the source may have taken
 * away. The base records the change, so a run that can take the entry enables it again. */
static void entry_disable(const struct sides *s) {
  if (!s->cluster || s->section == CATALOG_POLICIES || s->section == CATALOG_BUCKETS) return;
  import_leave(s->f, s->section, s->name, "it is disabled in kofn until it can be imported again");
  if (json_is_false(json_object_get(s->cluster, "enabled"))) return;
  json_t *to = json_copy(s->cluster);
  import_put(s->f, to, "enabled", json_false());
  import_put(s->f, catalog_entries(s->m->wanted, s->section), s->name, to);
  field_remember(s, catalog_entry(s->m->next, s->section, s->name), "enabled", json_false());
}

static void entry_delete(const struct sides *s) {
  if (s->cluster)
    import_put(s->f, catalog_entries(s->m->gone, s->section), s->name, json_incref(s->cluster));
  json_object_del(catalog_entries(s->m->next, s->section), s->name);
  json_object_del(catalog_entries(s->m->next_recorded, s->section), s->name);
}

static void entry_gone(const struct sides *s) {
  const bool deletes = s->m->deletes;
  bool unchanged = true;
  for (const char *const *field = fields[s->section]; *field; field++)
    unchanged = unchanged && has_base(s, *field);
  s->m->has_undeleted |= s->cluster && s->section != CATALOG_BUCKETS && !deletes && unchanged;
  const char *stays = s->section == CATALOG_BUCKETS ? "`kofn bucket rm` removes it"
                      : s->m->in_place && !unchanged && !s->m->force
                          ? "it was changed in kofn, which keeps it"
                      : !deletes && s->m->in_place ? "kofn still has it"
                      : !deletes                   ? "--delete removes it"
                      : !unchanged && !s->m->force ? "it was changed in kofn, so it needs --force"
                                                   : nullptr;
  if (s->cluster && stays)
    import_leave(s->f, s->section, s->name, "the source no longer has it; %s", stays);
  else
    entry_delete(s);
}

static bool has_policy(const struct sides *s, const json_t *holder) {
  return import_list_has(json_object_get(holder, "policies"), slice_str(s->name));
}

/* Returns a user that only kofn has, and to whom this override applies; or NULL. */
static const char *holder_only_in_kofn(const struct sides *s) {
  const char *name;
  json_t *user;
  json_object_foreach(catalog_entries(s->m->cluster, CATALOG_USERS), name, user) {
    if (!is_minio(user) || catalog_entry(s->f->named, CATALOG_USERS, name)) continue;
    if (has_policy(s, user)) return name;
    const json_t *groups = json_object_get(user, "groups");
    for (size_t i = 0; i < json_array_size(groups); i++) {
      const char *group = json_string_value(json_array_get(groups, i));
      if (has_policy(s, catalog_entry(s->m->cluster, CATALOG_GROUPS, group))) return name;
    }
  }
  return nullptr;
}

/* Deals with kofn's overrides of built-in policies that the source has in their default form. To
 * remove one changes the policy, and so needs no --delete. */
static void overrides_reset(struct import_merge *m, struct import_found *f) {
  struct sides s = {m, f, CATALOG_POLICIES};
  if (!m->knows_users || m->stage == IMPORT_AFTER_COPY) return;
  json_object_foreach(catalog_entries(m->cluster, s.section), s.name, s.cluster) {
    if (builtin_policy_find(s.name) < 0 || catalog_entry(f->named, s.section, s.name)) continue;
    s.base = catalog_entry(m->base, s.section, s.name);
    const char *holder = m->force || !has_base(&s, DOCUMENT) ? nullptr : holder_only_in_kofn(&s);
    if (holder) {
      char why[256];
      snprintf(why, sizeof why,
               WITH_ADVICE(
                   m,
                   "its override stays, because the user %s, whom the source lacks, would get the "
                   "built-in rights"),
               holder);
      import_drop(f, s.section, s.name, m->cluster, why);
    } else if (m->force || has_base(&s, DOCUMENT)) {
      entry_delete(&s);
    } else {
      m->lacks_base |= !s.base;
      import_drop(f, s.section, s.name, m->cluster,
                  WITH_ADVICE(m, "kofn overrides this built-in policy, and the source does not"));
    }
  }
}

static void section_merge(struct import_merge *m, struct import_found *f,
                          enum catalog_section section) {
  struct sides s = {m, f, section};
  void *next;
  json_object_foreach_safe(catalog_entries(f->catalog, section), next, s.name, s.source) {
    if (m->stage == IMPORT_AFTER_COPY && !json_object_get(m->ended, s.name)) continue;
    s.cluster = catalog_entry(m->cluster, section, s.name);
    s.base = catalog_entry(m->base, section, s.name);
    entry_decide(&s);
  }
}

/* Deals with what an earlier run has imported, and this one does not. */
static void section_sweep(struct import_merge *m, struct import_found *f,
                          enum catalog_section section) {
  struct sides s = {m, f, section};
  const bool known = section == CATALOG_BUCKETS ? m->knows_buckets : m->knows_users;
  if (!known || m->stage == IMPORT_AFTER_COPY) return;
  json_object_foreach(catalog_entries(m->base, section), s.name, s.base) {
    s.cluster = catalog_entry(m->cluster, section, s.name);
    if (catalog_entry(m->gone, section, s.name)) continue;
    if (!catalog_entry(f->named, section, s.name)) entry_gone(&s);
    if (json_is_false(catalog_entry(f->named, section, s.name))) entry_disable(&s);
  }
}

/* Names the buckets that imported users created in kofn before it had dialects. */
static void later_buckets_note(const struct import_merge *m, struct import_found *f) {
  const char *name;
  json_t *bucket;
  json_object_foreach(catalog_entries(m->cluster, CATALOG_BUCKETS), name, bucket) {
    const char *owner = text_of(bucket, "owner");
    if (catalog_dialect(bucket) == DIALECT_UNSET &&
        !catalog_entry(f->named, CATALOG_BUCKETS, name) &&
        is_minio(catalog_entry(f->catalog, CATALOG_USERS, owner)))
      import_note(f, CATALOG_BUCKETS, name,
                  "the imported user %s created it in kofn, and it follows AWS's rules, so public "
                  "ACLs take effect; run `kofn bucket set %s --dialect minio`",
                  owner, name);
  }
}

int import_merge(struct import_merge *m, struct import_found *f) {
  import_merge_free(m);
  m->wanted = catalog_new();
  m->gone = catalog_new();
  m->next = json_deep_copy(m->base);
  m->next_recorded = json_deep_copy(m->recorded);
  if (!m->wanted || !m->gone || !m->next || (m->recorded && !m->next_recorded)) return -ENOMEM;
  overrides_reset(m, f);
  for (unsigned s = m->stage == IMPORT_AFTER_COPY ? CATALOG_BUCKETS : 0; s < CATALOG_SECTIONS; s++)
    section_merge(m, f, (enum catalog_section)s);
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++) section_sweep(m, f, (enum catalog_section)s);
  if (m->knows_buckets) later_buckets_note(m, f);
  return f->err;
}

void import_merge_free(struct import_merge *m) {
  json_decref(TAKE(m->wanted));
  json_decref(TAKE(m->gone));
  json_decref(TAKE(m->next));
  json_decref(TAKE(m->next_recorded));
}
