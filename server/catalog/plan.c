/* plan.c: see plan.h.
 *
 *   give new users their ids -> for each entry: fill in what it keeps, check it (rules.h), compare
 *                            -> prune, from buckets back to policies */
#include "server/catalog/plan.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/config.h"
#include "server/catalog/document.h"
#include "server/catalog/retired.h"
#include "server/catalog/rules.h"
#include "server/catalog/write.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"
#include "server/identity/users_root.h"
#include "server/s3/meta/acl.h"
#include "server/s3/replication/rules.h"

struct planner {
  struct catalog_case c;
  unsigned random_secrets;
  int err;
};

static void put(struct planner *p, json_t *into, const char *name, json_t *value) {
  if (name ? json_object_set_new(into, name, value) : json_array_append_new(into, value))
    p->err = -ENOMEM;
}

static void ids_give(struct planner *p) {
  const char *name;
  json_t *user, *ids = p->c.plan->ids;
  json_object_foreach(catalog_entries(p->c.wanted, CATALOG_USERS), name, user) {
    uint8_t sum[SHA256_LEN];
    char made[CONFIG_CANONICAL_ID_LEN + 1];
    const char *given = text_of(user, "canonical_id");
    if (json_object_get(ids, name)) continue;
    hmac_sha256(slice_of(&p->c.ground->seed, sizeof(struct id128)), slice_str(name), sum);
    hex_encode(sum, sizeof sum, made);
    put(p, ids, name, json_string(given[0] ? given : made));
  }
}

static void tombstone_plan(struct planner *p, const char *prefix, const char *name,
                           const char *text) {
  put(p, p->c.plan->removed, nullptr,
      json_pack("{s:s, s:s, s:s}", "prefix", prefix, "name", name, "text", text));
}

/* A tombstone could lock a configured holder out. Stored ones are checked only at creation. */
static void retired_plan(struct planner *p) {
  const struct catalog_stored *stored = p->c.ground->stored;
  const char *name;
  json_t *entry;
  size_t count = 0;
  json_object_foreach(json_object_get(p->c.wanted, CATALOG_RETIRED), name, entry) {
    if (catalog_retired_is_marker(name)) continue;
    if (catalog_name_is_configured(p->c.ground->config, name)) {
      if (catalog_name_is_configured(p->c.ground->config, text_of(entry, "access_key")))
        continue; /* It is the same user. */
      put(p, p->c.plan->notes, nullptr,
          catalog_words("the retired name %s is in the configuration, and its holder gets all that "
                        "is granted to that name",
                        name));
      continue;
    }
    const bool is_new = !json_object_get(stored->retired, name);
    const bool has_left =
        json_object_get(entry, "access_key") && !json_object_get(stored->admissions, name);
    _cleanup_free_ char *record = has_left ? json_dumps(entry, JSON_COMPACT) : nullptr;
    if (has_left) tombstone_plan(p, CONFIGURED_PREFIX, name, record);
    if (is_new) tombstone_plan(p, RETIRED_PREFIX, name, text_of(entry, "id"));
    count += is_new || has_left;
  }
  if (count)
    put(p, p->c.plan->notes, nullptr,
        catalog_words("the file adds %zu retired name%s", count, count == 1 ? "" : "s"));
}

enum revoked_turn { REVOKED_EARLY, REVOKED_LATE, REVOKED_IDS };

/* The order lets the next plan finish an interrupted one. An access key that gets a random secret
 * follows its tombstones, or that secret would pass for a revoked one. An id says that the cluster
 * has the revocation, so it comes last. */
static void revoked_plan(struct planner *p, enum revoked_turn turn) {
  const char *name;
  json_t *kind;
  json_object_foreach(json_object_get(p->c.revoked, CATALOG_REVOKED), name, kind) {
    const json_t *entry =
        json_object_getn(catalog_entries(p->c.wanted, CATALOG_KEYS), name, strcspn(name, "/"));
    const char *prefix = catalog_revoked_prefix(json_string_value(kind));
    const bool is_early = entry && !json_object_get(entry, "secret_key");
    if (strcmp(prefix, REVOCATION_PREFIX) == 0 ? turn == REVOKED_IDS
                                               : turn == (is_early ? REVOKED_EARLY : REVOKED_LATE))
      tombstone_plan(p, prefix, name, "{}");
  }
}

static void removed_plan(struct planner *p) {
  const json_t *known = json_object_get(p->c.ground->stored->catalog, CATALOG_REMOVED);
  struct catalog_plan *plan = p->c.plan;
  const char *name;
  json_t *id;
  json_object_foreach(json_object_get(p->c.wanted, CATALOG_REMOVED), name, id) {
    if (!json_equal(json_object_get(known, name), id) && !p->c.prune &&
        catalog_entry(p->c.ground->stored->catalog, CATALOG_USERS, name) &&
        !catalog_entry(p->c.wanted, CATALOG_USERS, name))
      put(p, plan->notes, nullptr,
          catalog_words("the file lists %s as removed, but the user of that name here keeps its "
                        "grants and folders; `kofn user rm` or --prune removes it",
                        name));
    if (!json_object_get(known, name) && !json_equal(id, json_object_get(plan->ids, name)))
      tombstone_plan(p, REMOVED_PREFIX, name, json_string_value(id));
  }
  const size_t count = json_array_size(plan->removed) - plan->removed_early;
  if (count)
    put(p, plan->notes, nullptr,
        catalog_words("the file adds %zu name%s to the list of removed users", count,
                      count == 1 ? "" : "s"));
}

/* ---- one entry ---- */

static void keep(struct planner *p, json_t *to, const char *field) {
  json_t *is = json_object_get(p->c.from, field);
  if (is && !json_object_get(to, field)) put(p, to, field, json_incref(is));
}

/* Returns whether a stored field cannot stay beside what the file says, which is in `to`. */
static bool is_displaced(const char *field, const json_t *is, const json_t *named,
                         const json_t *to) {
  if (strcmp(field, "acl") == 0 || strcmp(field, "grants") == 0)
    return json_object_get(named, "acl") || json_object_get(named, "grants") ||
           strcmp(text_of(to, "ownership"), S3_OWNER_ENFORCED) == 0;
  if (strcmp(field, "ownership") == 0 && strcmp(json_string_value(is), S3_OWNER_ENFORCED) == 0)
    return json_object_get(to, "acl") || json_object_get(to, "grants");
  if (strcmp(field, "days") == 0 || strcmp(field, "years") == 0)
    return json_object_get(named, "mode");
  if (strcmp(field, "transition_minimum") == 0) return !json_object_get(to, "lifecycle");
  if (strcmp(field, "create_buckets") == 0) return catalog_dialect(to) == DIALECT_MINIO;
  return strcmp(field, "key") == 0 && strcmp(text_of(to, "algorithm"), "AES256") == 0;
}

/* Gives the record `to` the fields of `from` that the file does not name. It descends into records
 * such as a quota, while a list or a table counts as one value. */
static void unnamed_keep(struct planner *p, const struct catalog_shape *record, const json_t *from,
                         const json_t *named, json_t *to) {
  for (const struct catalog_shape *f = record->of; f->name; f++) {
    json_t *is = json_object_get(from, f->name), *given = json_object_get(to, f->name);
    const json_t *inner = json_object_get(named, f->name);
    if (!is || is_displaced(f->name, is, named, to)) continue;
    if (!inner && !given) put(p, to, f->name, json_incref(is));
    if (!inner || f->kind != CATALOG_RECORD || f->list) continue;
    json_auto_t *merged = given ? json_copy(given) : json_object();
    unnamed_keep(p, f, is, inner, merged);
    if (!catalog_value_is_usual(f, merged)) put(p, to, f->name, TAKE(merged));
  }
}

/* Only a bucket stores an explicit `aws`; elsewhere that is the default. */
static void dialect_fill(struct planner *p, json_t *to) {
  if (catalog_dialect(to) == DIALECT_UNSET && catalog_dialect(p->c.from) == DIALECT_MINIO)
    put(p, p->c.plan->notes, nullptr,
        catalog_words("the %s %s keeps the dialect minio, because its entry names none",
                      catalog_entry_nouns[p->c.section], p->c.name));
  keep(p, to, "dialect");
  if (p->c.section != CATALOG_BUCKETS && catalog_dialect(to) == DIALECT_AWS)
    json_object_del(to, "dialect");
}

static bool is_backup_rule(const json_t *rule) {
  return slice_starts_with(slice_str(text_of(rule, "id")), SLICE_LIT(S3_BACKUP_RULE));
}

/* A file that declares a bucket must not end its backup, so stored backup rules prevail. */
static void backup_rules_keep(struct planner *p, json_t *to) {
  json_auto_t *rules = json_array();
  json_t *rule;
  size_t i;
  if (!catalog_case_changes(&p->c, "replication")) return;
  json_array_foreach(json_object_get(to, "replication"), i, rule) {
    if (!is_backup_rule(rule)) put(p, rules, nullptr, json_incref(rule));
  }
  const size_t declared = json_array_size(rules);
  json_array_foreach(json_object_get(p->c.from, "replication"), i, rule) {
    if (is_backup_rule(rule)) put(p, rules, nullptr, json_incref(rule));
  }
  if (json_array_size(rules) > declared) put(p, to, "replication", TAKE(rules));
}

/* ACLs are disabled in a new bucket, and stay so, unless its entry names an ACL or an ownership. */
static void ownership_fill(struct planner *p, json_t *to) {
  const bool enforced = p->c.from ? strcmp(text_of(p->c.from, "ownership"), S3_OWNER_ENFORCED) == 0
                                  : !p->c.ground->config->server.acls;
  if (enforced && !json_object_get(to, "ownership") && !json_object_get(to, "acl") &&
      !json_object_get(to, "grants"))
    put(p, to, "ownership", json_string(S3_OWNER_ENFORCED));
  if (strcmp(text_of(to, "ownership"), "none") == 0) json_object_del(to, "ownership");
}

static void bucket_fill(struct planner *p, json_t *to) {
  static const char *const lasting[] = {"owner", "pool", "location", "versioning", "object_lock"};
  const json_t *bound = json_object_get(p->c.ground->stored->moving, p->c.name);
  if (json_equal(bound, json_object_get(to, "pool"))) json_object_del(to, "pool");
  if (!json_object_get(to, "object_lock")) keep(p, to, "retention");
  for (size_t i = 0; i < ARRAY_LEN(lasting); i++) keep(p, to, lasting[i]);
  backup_rules_keep(p, to);
  ownership_fill(p, to);
  if (!p->c.from && !json_object_get(to, "owner"))
    put(p, to, "owner", json_string(p->c.usual_owner));
  if (strcmp(text_of(to, "versioning"), "off") == 0) json_object_del(to, "versioning");
  if (json_is_false(json_object_get(to, "object_lock"))) json_object_del(to, "object_lock");
}

/* Taking a user's last policy away must not give it more. In the dialect minio, only a policy
 * lets a user create buckets. */
static void user_fill(struct planner *p, json_t *to) {
  const bool may =
      json_object_get(to, "create_buckets") ||
      (catalog_user_creates_buckets(p->c.from) && catalog_dialect(to) != DIALECT_MINIO);
  if (catalog_user_set_creates_buckets(to, may && catalog_user_creates_buckets(to)) < 0)
    p->err = -ENOMEM;
}

static void field_add(struct planner *p, json_t *fields, const struct catalog_shape *shape,
                      const char *name, const json_t *from, const json_t *to) {
  put(p, fields, nullptr,
      json_pack("{s:s, s:o, s:o}", "field", name, "from",
                from ? catalog_value_words(shape, from) : json_null(), "to",
                to ? catalog_value_words(shape, to) : json_null()));
}

static void dialect_add(struct planner *p, json_t *fields) {
  const struct catalog_case *c = &p->c;
  const bool unset =
      !c->from || (c->section == CATALOG_BUCKETS && !json_object_get(c->from, "dialect"));
  if (!catalog_case_changes(c, "dialect")) return;
  put(p, fields, nullptr,
      json_pack("{s:s, s:s?, s:s}", "field", "dialect", "from",
                unset ? nullptr : dialect_name(catalog_dialect(c->from)), "to",
                dialect_name(catalog_dialect(c->to))));
}

static json_t *fields_changed(struct planner *p) {
  const struct catalog_case *c = &p->c;
  const struct catalog_shape *shape = catalog_entry_shape(c->section);
  json_t *fields = json_array();
  dialect_add(p, fields);
  if (shape->kind != CATALOG_RECORD) {
    json_auto_t *from = catalog_policy_document(c->from);
    json_auto_t *to = catalog_policy_document(c->to);
    if (!json_equal(from, to)) field_add(p, fields, shape, "document", from, to);
    return fields;
  }
  for (const struct catalog_shape *f = shape->of; f->name; f++) {
    if (strcmp(f->name, "dialect") == 0) continue;
    /* rules.c has compared an existing user's id, which the entry of root does not show. */
    if (!catalog_case_changes(c, f->name) || (c->from && strcmp(f->name, "canonical_id") == 0))
      continue;
    const json_t *from = json_object_get(c->from, f->name), *to = json_object_get(c->to, f->name);
    if (c->from && strcmp(f->name, "create_buckets") == 0) {
      from = json_boolean(catalog_user_creates_buckets(c->from));
      to = json_boolean(catalog_user_creates_buckets(c->to));
    }
    field_add(p, fields, f, f->name, from, to);
  }
  return fields;
}

static void change_add(struct planner *p, const char *action, json_t *fields) {
  if (p->c.section == CATALOG_POLICIES && builtin_policy_find(p->c.name) >= 0)
    put(p, p->c.plan->warnings, nullptr,
        catalog_words("policies.%s: %s", p->c.name,
                      p->c.to ? BUILTIN_OVERRIDE_WARNING : BUILTIN_RESTORE_WARNING));
  put(p, p->c.plan->changes, nullptr,
      json_pack("{s:s, s:s, s:s, s:o}", "action", action, "kind", catalog_entry_nouns[p->c.section],
                "name", p->c.name, "fields", fields));
}

static void entry_plan(struct planner *p, const char *name, const json_t *wanted) {
  struct catalog_case *c = &p->c;
  json_auto_t *plain = json_object();
  json_auto_t *to = json_copy((json_t *)wanted);
  if (!plain || !to) p->err = -ENOMEM;
  if (p->err < 0) return;
  c->name = name;
  c->from = catalog_entry(c->ground->stored->catalog, c->section, name);
  c->to = to;
  if (!c->from && c->section == CATALOG_USERS && catalog_user_stays(c->ground, name))
    c->from = plain;
  if (c->ground->named && c->section != CATALOG_POLICIES)
    unnamed_keep(p, catalog_entry_shape(c->section), c->from,
                 catalog_entry(c->ground->named, c->section, name), to);
  dialect_fill(p, to);
  if (c->section == CATALOG_USERS) user_fill(p, to);
  if (c->section == CATALOG_KEYS) keep(p, to, "secret_key");
  if (c->section == CATALOG_BUCKETS) bucket_fill(p, to);
  catalog_case_check(c);
  json_auto_t *fields = fields_changed(p);
  if (!c->from || !fields || json_array_size(fields) > 0) {
    change_add(p, c->from ? "change" : "create", TAKE(fields));
    put(p, catalog_entries(c->plan->target, c->section), name, json_incref(to));
    p->random_secrets +=
        c->section == CATALOG_KEYS && !c->from && !json_object_get(to, "secret_key");
  }
  c->from = c->to = nullptr;
}

/* ---- pruning ---- */

static bool has_root_key(const json_t *catalog) {
  const char *name;
  json_t *key;
  json_object_foreach(catalog_entries(catalog, CATALOG_KEYS), name, key) {
    if (strcmp(text_of(key, "user"), S3_ROOT_NAME) == 0 && json_object_get(key, "secret_key"))
      return true;
  }
  return false;
}

/* Returns why an entry that the catalog does not name is not deleted, or NULL. */
static const char *why_kept(const struct catalog_case *c, const json_t *is, bool root_keys_go) {
  const struct catalog_stored *stored = c->ground->stored;
  if (c->section == CATALOG_BUCKETS && json_object_get(stored->filled, c->name))
    return "it holds objects";
  if (c->section == CATALOG_BUCKETS && json_object_get(stored->moving, c->name))
    return "it is moving to another pool";
  if (c->section == CATALOG_KEYS && !root_keys_go && strcmp(text_of(is, "user"), S3_ROOT_NAME) == 0)
    return "it belongs to root, and the file has no access key with a secret for root";
  if (c->section == CATALOG_USERS && catalog_user_stays(c->ground, c->name))
    return "it is root, or a user of the configuration";
  return nullptr;
}

/* Notes it if the prune deletes the owner of a bucket that stays. */
static void owner_note(struct planner *p, const char *bucket, const json_t *is) {
  const struct catalog_case *c = &p->c;
  const char *owner = text_of(is, "owner");
  if (catalog_entry(c->ground->stored->catalog, CATALOG_USERS, owner) &&
      !catalog_entry(c->wanted, CATALOG_USERS, owner) && !catalog_user_stays(c->ground, owner))
    put(p, c->plan->notes, nullptr,
        catalog_words("the bucket %s loses its owner, %s, whom the file does not name", bucket,
                      owner));
}

static void section_prune(struct planner *p) {
  struct catalog_case *c = &p->c;
  const json_t *entries = catalog_entries(c->ground->stored->catalog, c->section);
  _cleanup_free_ const char **names = catalog_sorted_keys(entries);
  const bool root_keys_go = c->section == CATALOG_KEYS && has_root_key(c->wanted);
  if (!names) p->err = -ENOMEM;
  for (const char **name = names; name && *name; name++) {
    const json_t *is = json_object_get(entries, *name);
    const bool named = catalog_entry(c->wanted, c->section, *name) != nullptr;
    c->name = *name;
    const char *why = named ? nullptr : why_kept(c, is, root_keys_go);
    if (why)
      put(p, c->plan->notes, nullptr,
          catalog_words("the %s %s stays: %s", catalog_entry_nouns[c->section], *name, why));
    if (!named && !why)
      change_add(p, "delete", json_array());
    else if (c->section == CATALOG_BUCKETS)
      owner_note(p, *name, is);
  }
}

static void section_plan(struct planner *p) {
  const json_t *entries = catalog_entries(p->c.wanted, p->c.section);
  _cleanup_free_ const char **names = catalog_sorted_keys(entries);
  if (!names) p->err = -ENOMEM;
  for (const char **name = names; name && *name; name++)
    entry_plan(p, *name, json_object_get(entries, *name));
}

/* server.catalog_file may have created an access key before the cluster knew of its revocation. */
static void revived_keys_disable(struct planner *p) {
  struct catalog_case *c = &p->c;
  const bool root_keys_go = has_root_key(c->wanted);
  json_t *is;
  if (json_object_size(json_object_get(c->revoked, CATALOG_REVOKED)))
    put(p, c->plan->notes, nullptr, json_string("the file adds revocations of access keys"));
  json_object_foreach(catalog_entries(c->ground->stored->catalog, CATALOG_KEYS), c->name, is) {
    if (catalog_entry(c->wanted, CATALOG_KEYS, c->name) ||
        (c->prune && !why_kept(c, is, root_keys_go)) ||
        !catalog_revoked_has(c->wanted, c->name, text_of(is, "secret_key")))
      continue;
    if (!catalog_revoked_has(c->revoked, c->name, text_of(is, "secret_key"))) {
      if (!json_is_false(json_object_get(is, "enabled")))
        put(p, c->plan->notes, nullptr,
            catalog_words("the file revokes the access key %s, which stays enabled because it was "
                          "set again after a revocation here; `kofn key rm` removes it",
                          c->name));
      continue;
    }
    json_auto_t *disabled = json_copy(is);
    put(p, disabled, "enabled", json_false());
    entry_plan(p, c->name, disabled);
  }
}

int catalog_plan_make(const json_t *wanted, const struct catalog_ground *ground, bool prune,
                      struct catalog_plan *ret) {
  struct planner p = {{wanted, ground, prune, ret, S3_ROOT_NAME}};
  *ret = (struct catalog_plan){json_array(), catalog_new(), json_copy(ground->stored->ids),
                               json_array(), json_array(),  json_array(),
                               true,         json_array()};
  if (!ret->changes || !ret->target || !ret->ids || !ret->notes || !ret->warnings || !ret->problems)
    return -ENOMEM;
  if (ground->config->server.anonymous) s3_canonical_id_of("anonymous", p.c.usual_owner);
  ids_give(&p);
  json_auto_t *revoked = catalog_revoked_missing(wanted, ground->stored->catalog);
  p.c.revoked = revoked;
  revoked_plan(&p, REVOKED_EARLY);
  ret->removed_early = json_array_size(ret->removed);
  removed_plan(&p);
  retired_plan(&p);
  revoked_plan(&p, REVOKED_LATE);
  ret->removed_late = json_array_size(ret->removed);
  revoked_plan(&p, REVOKED_IDS);
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++) {
    p.c.section = (enum catalog_section)s;
    section_plan(&p);
    if (s == CATALOG_KEYS) revived_keys_disable(&p);
  }
  for (unsigned s = CATALOG_SECTIONS; prune && s-- > 0;) {
    p.c.section = (enum catalog_section)s;
    section_prune(&p);
  }
  if (p.random_secrets)
    put(&p, ret->notes, nullptr,
        catalog_words("the file gives no secret for %u new key%s; kofn generates one%s, and `kofn "
                      "catalog export --secrets` shows it",
                      p.random_secrets, p.random_secrets == 1 ? "" : "s",
                      p.random_secrets == 1 ? "" : " for each"));
  return p.err;
}

void catalog_plan_free(struct catalog_plan *plan) {
  json_t *all[] = {plan->changes,  plan->target,   plan->ids,    plan->notes,
                   plan->warnings, plan->problems, plan->removed};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  *plan = (struct catalog_plan){0};
}

enum catalog_section catalog_change_section(const json_t *change) {
  unsigned s = 0;
  while (s < CATALOG_BUCKETS && strcmp(catalog_entry_nouns[s], text_of(change, "kind")) != 0) s++;
  return (enum catalog_section)s;
}

bool catalog_change_is(const json_t *change, const char *action) {
  return strcmp(text_of(change, "action"), action) == 0;
}

bool catalog_change_has(const json_t *change, const char *field) {
  const json_t *one;
  size_t i;
  json_array_foreach(json_object_get(change, "fields"), i, one) {
    if (strcmp(text_of(one, "field"), field) == 0) return true;
  }
  return false;
}
