/* rules.c: see rules.h. */
#include "server/catalog/rules.h"

#include <stdarg.h>
#include <stdio.h>

#include "config/config.h"
#include "config/trim.h"
#include "server/catalog/entry.h"
#include "server/catalog/retired.h"
#include "server/catalog/settings.h"
#include "server/identity/builtin.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/principal.h"
#include "server/s3/format/sse.h"
#include "server/s3/meta/acl.h"
#include "server/s3/replication/rules.h"

static void problem(const struct catalog_case *c, const char *field, const char *cause) {
  char where[CATALOG_WORDS_BYTES];
  snprintf(where, sizeof where, "%s.%s%s%s", catalog_section_names[c->section], c->name,
           field ? "." : "", field ? field : "");
  catalog_problem_add(c->plan->problems, where, 0, cause);
}

static void warning(const struct catalog_case *c, const char *field, const char *words) {
  json_array_append_new(c->plan->warnings,
                        catalog_words("%s.%s%s%s: %s", catalog_section_names[c->section], c->name,
                                      field ? "." : "", field ? field : "", words));
}

static _printf_(3, 4) void refuse(const struct catalog_case *c, const char *field, const char *fmt,
                                  ...) {
  char cause[CATALOG_WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(cause, sizeof cause, fmt, args);
  va_end(args);
  c->plan->only_early = false;
  problem(c, field, cause);
}

bool catalog_user_stays(const struct catalog_ground *ground, const char *name) {
  return json_object_get(ground->stored->ids, name) &&
         (strcmp(name, S3_ROOT_NAME) == 0 || json_object_get(ground->stored->configured, name));
}

/* `user` is a name or a canonical id. */
static const char *id_of(const struct catalog_case *c, const char *user) {
  return json_object_get(c->plan->ids, user) ? text_of(c->plan->ids, user) : user;
}

static bool grants_differ(const struct catalog_case *c, const json_t *from, const json_t *to) {
  bool same = from && to && json_array_size(from) == json_array_size(to);
  for (size_t i = 0; same && i < json_array_size(to); i++) {
    const json_t *a = json_array_get(from, i), *b = json_array_get(to, i);
    same = strcmp(id_of(c, text_of(a, "user")), id_of(c, text_of(b, "user"))) == 0 &&
           strcmp(text_of(a, "group"), text_of(b, "group")) == 0 &&
           strcmp(text_of(a, "permission"), text_of(b, "permission")) == 0;
  }
  return !same;
}

bool catalog_case_changes(const struct catalog_case *c, const char *field) {
  const json_t *from = json_object_get(c->from, field), *to = json_object_get(c->to, field);
  if (c->from && strcmp(field, "create_buckets") == 0)
    return catalog_user_creates_buckets(c->from) != catalog_user_creates_buckets(c->to);
  if (from == to || json_equal(from, to)) return false;
  if (strcmp(field, "grants") == 0) return grants_differ(c, from, to);
  return strcmp(field, "owner") != 0 ||
         strcmp(id_of(c, text_of(c->from, field)), id_of(c, text_of(c->to, field))) != 0;
}

static bool is_set_anew(const struct catalog_case *c, const char *field) {
  return json_object_get(c->to, field) && catalog_case_changes(c, field);
}

/* ---- references ---- */

/* Returns the entry as it will be, if it exists afterwards. */
static const json_t *entry_after(const struct catalog_case *c, enum catalog_section section,
                                 const char *name) {
  const json_t *entry = catalog_entry(c->wanted, section, name);
  return entry || c->prune ? entry : catalog_entry(c->ground->stored->catalog, section, name);
}

static bool user_exists(const struct catalog_case *c, const char *name) {
  return entry_after(c, CATALOG_USERS, name) || catalog_user_stays(c->ground, name);
}

static void reference_check(const struct catalog_case *c, const char *field,
                            enum catalog_section to, const char *name) {
  if (to == CATALOG_USERS ? user_exists(c, name) || canonical_id_valid(name)
                          : entry_after(c, to, name) != nullptr)
    return;
  if (to == CATALOG_POLICIES && builtin_policy_find(name) >= 0) return;
  const bool pruned = catalog_entry(c->ground->stored->catalog, to, name);
  refuse(c, field, "the %s `%s` is %s", catalog_entry_nouns[to], name,
         pruned ? "not in the file, so --prune would delete it"
                : "neither in the file nor in the cluster");
}

static void links_check(const struct catalog_case *c, enum catalog_section to) {
  const char *field = catalog_section_names[to];
  const json_t *name;
  size_t i;
  json_array_foreach(json_object_get(c->to, field), i, name) {
    reference_check(c, field, to, json_string_value(name));
  }
}

/* ---- policies ---- */

static void bucket_policy_check(const struct catalog_case *c, const struct policy *policy) {
  struct policy_denied denied = {.statement = 0};
  if (!policy_within(policy, slice_str(c->name)))
    refuse(c, "policy", "a resource is neither arn:aws:s3:::%s nor an object in it", c->name);
  if (policy_dialect(policy) == DIALECT_MINIO) return;
  if (policy_allows_others(policy)) refuse(c, "policy", "Allow with NotPrincipal is not supported");
  while (policy_flaw_next_user(policy, &denied)) {
    char user[CONFIG_CANONICAL_ID_LEN + 2];
    snprintf(user, sizeof user, "%.*s", (int)denied.user.len, (const char *)denied.user.data);
    if (!user_exists(c, user) && !canonical_id_valid(user)) refuse(c, "policy", "%s", denied.words);
  }
}

/* Returns false after a refusal. An export of release 0.3.0 may have a policy with an unknown claim
 * and must still restore, so that flaw is only a warning. */
static bool statements_check(const struct catalog_case *c, const char *field,
                             const struct policy *policy, bool changes) {
  char words[POLICY_FLAW_BYTES];
  bool is_claim;
  for (unsigned cursor = 0; policy_warning_next(policy, &cursor, words);) warning(c, field, words);
  for (unsigned cursor = 0; policy_flaw_next(policy, &cursor, words, &is_claim);) {
    if (is_claim && policy_dialect(policy) != DIALECT_MINIO) {
      warning(c, field, words);
    } else if (changes) {
      refuse(c, field, "%s", words);
      return false;
    }
  }
  return true;
}

/* A stored policy that stays as it is gets its warnings, but is never refused. */
static void policy_check(const struct catalog_case *c, const char *field, const json_t *document,
                         bool changes) {
  struct policy *policy = nullptr;
  const char *why = nullptr;
  if (!catalog_is_document(document)) return;
  if (catalog_policy_parse(c->section, document, catalog_dialect(c->to), &policy, &why) < 0) {
    if (changes) refuse(c, field, "%s", why ? why : "out of memory");
    return;
  }
  if (statements_check(c, field, policy, changes) && changes && c->section == CATALOG_BUCKETS)
    bucket_policy_check(c, policy);
  policy_free(policy);
}

static void policy_field_check(const struct catalog_case *c) {
  policy_check(c, "policy", json_object_get(c->to, "policy"),
               catalog_case_changes(c, "policy") || catalog_case_changes(c, "dialect"));
}

static void named_policy_check(const struct catalog_case *c) {
  json_auto_t *document = catalog_policy_document(c->to);
  policy_check(c, nullptr, document, !json_equal(c->from, c->to));
}

/* ---- users and keys ---- */

static void user_check(const struct catalog_case *c) {
  const struct catalog_stored *stored = c->ground->stored;
  const char *id = text_of(c->to, "canonical_id"), *is = text_of(stored->ids, c->name);
  const bool configured = json_object_get(stored->configured, c->name);
  const char *name;
  const json_t *value;
  if (id[0] && is[0] && strcmp(id, is) != 0)
    refuse(c, "canonical_id", "it cannot change, and the cluster's user has %s", is);
  json_object_foreach(stored->configured, name, value) {
    if (!is[0] && strcmp(id, text_of(stored->ids, name)) == 0)
      refuse(c, "canonical_id", "the user `%s` of the configuration has it", name);
  }
  json_object_foreach((json_t *)c->to, name, value) {
    if (configured && strcmp(name, "quota") != 0 && strcmp(name, "canonical_id") != 0)
      refuse(c, name, "the configuration defines this user, so a catalog can give it only a quota");
  }
  if (!configured && strcmp(c->name, S3_ROOT_NAME) == 0 &&
      (json_object_get(c->to, "policies") || json_object_get(c->to, "groups") ||
       !catalog_user_creates_buckets(c->to)))
    refuse(c, nullptr, "root may do everything, and takes no policies or groups");
  if (!configured && strcmp(c->name, S3_ROOT_NAME) == 0 && is_set_anew(c, "dialect"))
    refuse(c, "dialect",
           "root has no dialect of its own; set server.dialect, or the dialect of its access key");
  if (catalog_dialect(c->to) == DIALECT_MINIO && catalog_user_creates_buckets(c->to))
    refuse(c, "create_buckets", "a user of the dialect minio needs a policy for that");
  links_check(c, CATALOG_GROUPS);
  links_check(c, CATALOG_POLICIES);
}

static void key_check(const struct catalog_case *c) {
  if (catalog_key_is_configured(c->ground->config, c->name))
    refuse(c, nullptr, "this access key is defined in the configuration file");
  if (c->from && catalog_case_changes(c, "user"))
    refuse(
        c, "user",
        "the key belongs to `%s`; to give it to another user, first remove it with `kofn key rm`",
        text_of(c->from, "user"));
  else
    reference_check(c, "user", CATALOG_USERS, text_of(c->to, "user"));
  policy_field_check(c);
  const json_t *entry = catalog_entry(c->wanted, CATALOG_KEYS, c->name);
  if (c->from && entry && !json_object_get(entry, "secret_key") &&
      catalog_revoked_has(c->revoked, c->name, text_of(c->from, "secret_key")))
    refuse(c, nullptr,
           "its secret in this cluster may be a revoked one; give the entry a secret_key, or first "
           "run `kofn key rm %s`",
           c->name);
  if (catalog_is_variable(text_of(c->to, "secret_key")))
    warning(c, "secret_key", "kofn does not expand variables, so this very text is the secret");
  const struct slice secret = slice_str(text_of(c->to, "secret_key"));
  if (trim(secret).len != secret.len)
    warning(c, "secret_key", "it begins or ends with white space, which counts as part of it");
}

/* ---- buckets ---- */

static void pool_check(const struct catalog_case *c) {
  const char *pool = text_of(c->to, "pool"), *name;
  const json_t *open = json_object_get(c->ground->pools, pool);
  char known[CATALOG_WORDS_BYTES / 2] = "";
  size_t len = 0;
  if (!is_set_anew(c, "pool")) return;
  if (open && c->from)
    refuse(c, "pool", "the bucket is in the pool `%s`; `kofn bucket move %s %s` moves it",
           text_of(c->from, "pool"), c->name, pool);
  else if (json_is_false(open))
    problem(c, "pool", "the pool is new, and cannot be used until all its drives are in service");
  if (open) return;
  json_object_foreach((json_t *)c->ground->pools, name, open) {
    if (len < sizeof known)
      len += (size_t)snprintf(known + len, sizeof known - len, "%s%s", len ? ", " : "", name);
  }
  refuse(c, "pool", "the cluster has no pool `%s` (it has: %s)", pool, known);
}

static void lasting_check(const struct catalog_case *c) {
  if (catalog_case_changes(c, "owner"))
    refuse(c, "owner", "the bucket belongs to `%s`; `kofn bucket set %s --owner USER` changes that",
           text_of(c->from, "owner"), c->name);
  if (catalog_case_changes(c, "location"))
    refuse(c, "location", "it cannot change, and the bucket has `%s`",
           text_of(c->from, "location"));
  if (json_object_get(c->from, "object_lock") && !json_object_get(c->to, "object_lock"))
    refuse(c, "object_lock", "it is on, and cannot be switched off");
  if (json_object_get(c->from, "versioning") && !json_object_get(c->to, "versioning"))
    refuse(c, "versioning", "once it has been enabled, it can only be `suspended`");
  else if (json_object_get(c->to, "object_lock") && is_set_anew(c, "versioning") &&
           strcmp(text_of(c->to, "versioning"), "enabled") != 0)
    refuse(c, "versioning", "the bucket has object lock, which needs versioning to be enabled");
}

/* Users change before buckets. In between, this owner would have the full access that it has
 * neither before nor after the apply. */
static void dialect_order_check(const struct catalog_case *c) {
  const char *owner = text_of(c->from, "owner");
  if (catalog_dialect(c->from) == DIALECT_UNSET && catalog_dialect(c->to) == DIALECT_MINIO &&
      catalog_dialect(catalog_entry(c->ground->stored->catalog, CATALOG_USERS, owner)) ==
          DIALECT_MINIO &&
      catalog_dialect(catalog_entry(c->wanted, CATALOG_USERS, owner)) == DIALECT_AWS)
    refuse(
        c, "dialect",
        "its owner `%s` would switch to the dialect aws before the bucket changes, and briefly get "
        "full access; run `kofn bucket set %s --dialect minio` first",
        owner, c->name);
}

static void notifications_check(const struct catalog_case *c) {
  const struct config *config = c->ground->config;
  const json_t *rule;
  size_t i;
  json_array_foreach(json_object_get(c->to, "notifications"), i, rule) {
    const struct slice name = catalog_rule_webhook(rule);
    bool found = false;
    for (unsigned n = 0; n < config->webhook_count; n++)
      found = found || slice_eq(name, slice_str(config->webhooks[n].name));
    if (!found)
      refuse(c, "notifications", "the configuration has no webhook `%.*s`", (int)name.len,
             (const char *)name.data);
  }
}

static void replication_check(const struct catalog_case *c) {
  const json_t *rule;
  size_t i;
  json_array_foreach(json_object_get(c->to, "replication"), i, rule) {
    struct s3_replication_target to;
    if (s3_replication_target_parse(slice_str(text_of(rule, "to")), &to) == 0 &&
        !s3_remote_find(c->ground->config, to.remote))
      refuse(c, "replication", "the configuration has no remote `%s`", to.remote);
  }
}

/* An export may name an author that has been removed, and must still restore. */
static void authors_check(const struct catalog_case *c) {
  const json_t *rule;
  size_t i;
  json_array_foreach(json_object_get(c->to, "replication"), i, rule) {
    const char *user = text_of(rule, "author"), *key = text_of(rule, "author_key");
    if (!user[0] && !key[0]) continue;
    if (!user_exists(c, user) || (key[0] && !entry_after(c, CATALOG_KEYS, key) &&
                                  !catalog_key_is_configured(c->ground->config, key)))
      warning(c, "replication",
              "a rule copies no object, because its author or author_key does not exist");
  }
}

static void logging_check(const struct catalog_case *c) {
  const char *name = text_of(json_object_get(c->to, "logging"), "bucket");
  const json_t *target = entry_after(c, CATALOG_BUCKETS, name);
  const json_t *is = catalog_entry(c->ground->stored->catalog, CATALOG_BUCKETS, name);
  reference_check(c, "logging", CATALOG_BUCKETS, name);
  if (!target || !catalog_case_changes(c, "logging")) return;
  const char *owner = text_of(is ? is : target, "owner");
  if (strcmp(id_of(c, owner[0] ? owner : c->usual_owner), id_of(c, text_of(c->to, "owner"))) != 0)
    refuse(c, "logging", "the bucket `%s` has another owner", name);
  if (json_object_get(json_object_get(target, "object_lock") ? target : is, "retention"))
    refuse(c, "logging", "the bucket `%s` has a default retention", name);
}

static void encryption_check(const struct catalog_case *c) {
  const json_t *rule = json_object_get(c->to, "encryption");
  const char *key = text_of(rule, "key");
  if (strcmp(text_of(rule, "blocked_types"), "SSE-C") == 0 && !json_object_get(rule, "algorithm"))
    return;
  if (!s3_sse_key_find(c->ground->config, slice_str(key)))
    refuse(c, "encryption", "encryption.keys of the configuration has no key%s%s",
           key[0] ? " named " : "", key);
}

static void acl_check(const struct catalog_case *c, const char *field) {
  if (is_set_anew(c, field) && strcmp(text_of(c->to, "ownership"), S3_OWNER_ENFORCED) == 0)
    refuse(c, field, "the bucket has ACLs switched off; add `ownership: ObjectWriter`");
  if (catalog_dialect(c->to) == DIALECT_MINIO && json_object_get(c->to, field))
    warning(c, field, "an ACL has no effect in the dialect minio; grant the access by a policy");
}

static void bucket_check(const struct catalog_case *c) {
  const json_t *grant;
  size_t i;
  if (!c->from || json_object_get(catalog_entry(c->wanted, c->section, c->name), "owner"))
    reference_check(c, "owner", CATALOG_USERS, text_of(c->to, "owner"));
  json_array_foreach(json_object_get(c->to, "grants"), i, grant) {
    if (json_object_get(grant, "user"))
      reference_check(c, "grants", CATALOG_USERS, text_of(grant, "user"));
  }
  acl_check(c, "acl");
  acl_check(c, "grants");
  pool_check(c);
  if (c->from) lasting_check(c);
  dialect_order_check(c);
  if (is_set_anew(c, "encryption")) encryption_check(c);
  policy_field_check(c);
  if (is_set_anew(c, "notifications")) notifications_check(c);
  if (is_set_anew(c, "replication")) replication_check(c);
  authors_check(c);
  if (json_object_get(c->to, "logging") && (c->prune || catalog_case_changes(c, "logging")))
    logging_check(c);
}

void catalog_case_check(const struct catalog_case *c) {
  char path[CATALOG_WORDS_BYTES];
  snprintf(path, sizeof path, "%s.%s", catalog_section_names[c->section], c->name);
  if (json_object_get(c->ground->stored->damaged, path))
    refuse(c, nullptr, "the cluster's record of it is damaged; remove that first");
  if (c->section == CATALOG_POLICIES) named_policy_check(c);
  if (c->section == CATALOG_GROUPS) links_check(c, CATALOG_POLICIES);
  if (c->section == CATALOG_USERS) user_check(c);
  if (c->section == CATALOG_KEYS) key_check(c);
  if (c->section == CATALOG_BUCKETS) bucket_check(c);
}
