/* merge.c: see merge.h. */
#include "server/import/merge.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"

#define FORCE "--force takes the source's"
#define DOCUMENT "document" /* the one field of a policy */
#define EARLY_FIELDS 5      /* of a bucket */

/* The fields that a source can have. kofn keeps its own value of any other. */
static const char *const *const fields[CATALOG_SECTIONS] = {
    (const char *const[]){DOCUMENT, NULL}, (const char *const[]){"enabled", "policies", NULL},
    (const char *const[]){"enabled", "create_buckets", "groups", "policies", NULL},
    (const char *const[]){"user", "name", "description", "secret_key", "enabled", "expires",
                          "policy", NULL},
    (const char *const[]){"versioning", "object_lock", "retention", "encryption", "ownership",
                          "quota", "tags", "acl", "grants", "public_access_block", "policy",
                          "lifecycle", "cors", "notifications", "logging", NULL}};

/* One entry in its three states, of which each may be NULL. */
struct sides {
  struct import_merge *m;
  struct import_found *f;
  enum catalog_section section;
  const char *name;
  json_t *source, *cluster, *base;
};

static json_t *value_of(json_t *entry, const char *field) {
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

static bool has_base(const struct sides *s, const char *field) {
  const json_t *value = value_of(s->cluster, field);
  _cleanup_(catalog_unrefp) json_t *hash = value ? hash_of(s, value) : NULL;
  return same(hash, json_object_get(s->base, field));
}

/* A NULL value removes the member. */
static void member_set(const struct sides *s, json_t *object, const char *field, json_t *value) {
  if (value)
    import_put(s->f, object, field, value);
  else
    json_object_del(object, field);
}

/* Versioning is suspended only behind the copy, and then stays so. */
static json_t *source_value(const struct sides *s, const char *field) {
  if (s->m->stage == IMPORT_BEFORE_COPY && strcmp(field, "versioning") == 0 &&
      json_object_get(s->source, field) &&
      !same(json_object_get(s->source, field), json_object_get(s->cluster, field)))
    return json_string("enabled");
  return json_incref(value_of(s->source, field));
}

static void entry_merge(const struct sides *s) {
  const bool early = s->section == CATALOG_BUCKETS && s->m->stage == IMPORT_BEFORE_COPY;
  json_t *to = s->cluster ? json_copy(s->cluster) : json_object();
  json_t *next = s->base && s->cluster ? json_copy(s->base) : json_object();
  bool changes = !s->cluster;
  for (size_t i = 0; fields[s->section][i] && (!early || i < EARLY_FIELDS); i++) {
    const char *field = fields[s->section][i];
    _cleanup_(catalog_unrefp) json_t *value = source_value(s, field);
    const bool equal = same(value, value_of(s->cluster, field));
    if (!equal && s->cluster && !s->m->force && !has_base(s, field)) {
      if (!same(value_of(s->source, field), value_of(s->cluster, field)))
        import_leave(s->f, s->section, s->name, "%s has another value in kofn; " FORCE, field);
      continue;
    }
    changes = changes || !equal;
    member_set(s, next, field, value ? hash_of(s, value) : NULL);
    if (s->section != CATALOG_POLICIES) {
      member_set(s, to, field, TAKE(value));
    } else {
      json_decref(to);
      to = TAKE(value);
    }
  }
  import_put(s->f, catalog_entries(s->m->next, s->section), s->name, next);
  if (changes) import_put(s->f, catalog_entries(s->m->wanted, s->section), s->name, TAKE(to));
  json_decref(to);
}

static bool entry_differs(const struct sides *s) {
  for (const char *const *field = fields[s->section]; *field; field++)
    if (!same(value_of(s->source, *field), value_of(s->cluster, *field))) return true;
  return false;
}

/* An entry that no import has made may be another person's, so it gets no keys and no members. */
static void entry_decide(const struct sides *s) {
  const bool stranger = s->section != CATALOG_BUCKETS && s->cluster && !s->base && entry_differs(s);
  if (s->m->force || (!stranger && (s->cluster || !s->base)))
    entry_merge(s);
  else
    import_drop(s->f, s->section, s->name, s->m->cluster,
                stranger ? "kofn has another one of this name; " FORCE
                         : "it was removed from kofn after an import; " FORCE);
}

static void entry_gone(const struct sides *s) {
  bool unchanged = true;
  for (const char *const *field = fields[s->section]; *field; field++)
    unchanged = unchanged && has_base(s, *field);
  const char *stays = s->section == CATALOG_BUCKETS ? "`kofn bucket rm` removes it"
                      : !s->m->deletes              ? "--delete removes it"
                      : !unchanged && !s->m->force  ? "it was changed in kofn, so it needs --force"
                                                    : NULL;
  if (s->cluster && stays) {
    import_leave(s->f, s->section, s->name, "the source no longer has it; %s", stays);
    return;
  }
  if (s->cluster)
    import_put(s->f, catalog_entries(s->m->gone, s->section), s->name, json_incref(s->cluster));
  json_object_del(catalog_entries(s->m->next, s->section), s->name);
}

static void section_merge(struct import_merge *m, struct import_found *f,
                          enum catalog_section section) {
  struct sides s = {m, f, section};
  const bool known = section == CATALOG_BUCKETS ? m->knows_buckets : m->knows_users;
  void *next;
  json_object_foreach_safe(catalog_entries(f->catalog, section), next, s.name, s.source) {
    if (m->stage == IMPORT_AFTER_COPY && !json_object_get(m->ended, s.name)) continue;
    s.cluster = catalog_entry(m->cluster, section, s.name);
    s.base = catalog_entry(m->base, section, s.name);
    entry_decide(&s);
  }
  if (!known || m->stage == IMPORT_AFTER_COPY) return;
  json_object_foreach(catalog_entries(m->base, section), s.name, s.base) {
    s.cluster = catalog_entry(m->cluster, section, s.name);
    if (!catalog_entry(f->named, section, s.name)) entry_gone(&s);
  }
}

int import_merge(struct import_merge *m, struct import_found *f) {
  import_merge_free(m);
  m->wanted = catalog_new();
  m->gone = catalog_new();
  m->next = json_deep_copy(m->base);
  if (!m->wanted || !m->gone || !m->next) return -ENOMEM;
  for (unsigned s = m->stage == IMPORT_AFTER_COPY ? CATALOG_BUCKETS : 0; s < CATALOG_SECTIONS; s++)
    section_merge(m, f, (enum catalog_section)s);
  return f->err;
}

void import_merge_free(struct import_merge *m) {
  json_decref(TAKE(m->wanted));
  json_decref(TAKE(m->gone));
  json_decref(TAKE(m->next));
}
