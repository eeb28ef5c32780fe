/* settings.c: brings back users, access keys and settings, as catalogs that the admin port applies.
 *
 * Before the objects, a bucket gets only the settings that its versions need. Nothing then expires,
 * announces, encrypts or refuses them, and without access keys and policies no client sees a bucket
 * that is half restored. */
#include "server/catalog/settings.h"

#include "config/base/err.h"
#include "server/catalog/document.h"
#include "server/catalog/retired.h"
#include "server/catalog/write.h"
#include "server/identity/policy/policy_parsed.h"
#include "server/identity/users_record.h"
#include "server/identity/users_root.h"
#include "server/restore/run.h"
#include "server/s3/format/sse.h"

/* A cluster that has written recovery points has also kept tombstones. */
static bool has_tombstones(const struct restore *r) {
  return text_of(r->copy, "points")[0];
}

void restore_names_want(struct restore *r) {
  if (json_object_size(catalog_entries(r->wanted, CATALOG_BUCKETS)) &&
      !(has_tombstones(r) && restore_is_own(r, r->copy)))
    catalog_retired_survey_buckets(r->catalog, r->run.cluster, r->wanted);
}

void restore_accounts_want(struct restore *r) {
  const char *name;
  json_t *entry, *removed = json_object_get(r->catalog, CATALOG_REMOVED);
  json_t *retired = json_object_get(r->catalog, CATALOG_RETIRED);
  json_t *revoked = json_object_get(r->catalog, CATALOG_REVOKED);
  if (revoked) json_object_set(r->wanted, CATALOG_REVOKED, revoked);
  if (retired) json_object_set(r->wanted, CATALOG_RETIRED, retired);
  if (!has_tombstones(r)) catalog_retired_survey(r->catalog, r->wanted);
  if (removed) json_object_set(r->wanted, CATALOG_REMOVED, removed);
  for (enum catalog_section s = 0; s < CATALOG_BUCKETS; s++)
    json_object_foreach(catalog_entries(r->catalog, s), name, entry) {
      if (s != CATALOG_KEYS || !import_key_is_temporary(entry))
        json_object_set_new(catalog_entries(r->wanted, s), name, json_deep_copy(entry));
    }
}

static bool key_is_disabled(const json_t *catalog, const json_t *key) {
  const json_t *user = catalog_entry(catalog, CATALOG_USERS, text_of(key, "user"));
  return json_is_false(json_object_get(key, "enabled")) ||
         json_is_false(json_object_get(user, "enabled"));
}

static bool lacks_revocations(const json_t *lost) {
  return json_object_size(json_object_get(lost, CATALOG_REVOKED)) >= CATALOG_REVOKED_MAX;
}

/* Prints what the lost cluster had taken from an access key of this one, and returns false if that
 * is nothing. A secret that the lost cluster still had is not revoked, despite any tombstone. */
static bool revoked_key_print(const struct restore *r, const json_t *lost, const char *name) {
  const json_t *cluster = r->run.cluster;
  const json_t *is = catalog_entry(cluster, CATALOG_KEYS, name);
  const json_t *was = catalog_entry(lost, CATALOG_KEYS, name);
  const char *expires = text_of(is, "expires"), *expired = text_of(was, "expires");
  /* A cluster in use has access keys of its own. */
  const bool is_unknown = r->rebuilds && lacks_revocations(lost) && !import_key_is_temporary(is);
  if (!json_equal(json_object_get(was, "secret_key"), json_object_get(is, "secret_key"))) {
    const bool is_listed = catalog_revoked_has(lost, name, text_of(is, "secret_key"));
    if (!is_listed && !is_unknown) return false;
    printf("access key %s: it %s revoked; run `kofn key rm %s`\n", name,
           is_listed ? "was" : "may have been", name);
    return true;
  }
  if (key_is_disabled(cluster, is)) return false;
  const json_t *policy = json_object_get(was, "policy");
  const bool has_old_date =
      strcmp(expires, expired) > 0 && catalog_revoked_has(lost, name, expires);
  if (key_is_disabled(lost, was))
    printf("access key %s: it or its user was disabled; run `kofn key disable %s`\n", name, name);
  else if (policy && !json_equal(policy, json_object_get(is, "policy")) &&
           !(r->run.o->force && json_object_get(is, "policy")))
    printf("access key %s: it had another inline policy; run `kofn key set %s` with --policy%s\n",
           name, name, json_object_get(is, "policy") ? ", or keep this one with --force" : "");
  else if (expired[0] && (!expires[0] || has_old_date))
    printf("access key %s: its expiry was %s; run `kofn key set %s` with --expires\n", name,
           expired, name);
  else
    return false;
  return true;
}

/* A wanted access key is overwritten. */
static size_t revoked_keys_print(const struct restore *r, const json_t *lost) {
  const char *name;
  json_t *entry;
  size_t count = 0;
  json_object_foreach(catalog_entries(r->run.cluster, CATALOG_KEYS), name, entry) {
    if (!catalog_entry(r->wanted, CATALOG_KEYS, name)) count += revoked_key_print(r, lost, name);
  }
  if (lacks_revocations(lost))
    puts(
        "warning: the backup lacks some revocations, because there were too many; take revoked "
        "access keys out of server.catalog_file");
  return count;
}

/* Only a stored user has an id here. */
static size_t removed_users_print(const struct restore *r, const json_t *lost) {
  const json_t *removed = json_object_get(lost, CATALOG_REMOVED);
  const char *name;
  json_t *entry;
  size_t count = 0;
  json_object_foreach(catalog_entries(r->run.cluster, CATALOG_USERS), name, entry) {
    if (catalog_entry(lost, CATALOG_USERS, name) || !json_object_get(removed, name) ||
        !json_object_get(entry, "canonical_id"))
      continue;
    printf("user %s: it was removed; run `kofn user rm %s`\n", name, name);
    count++;
  }
  return count;
}

/* A cluster whose accounts were restored has the tombstones, so only an operator can have brought
 * one back. A cluster in use gets its objects in any case, and its user may be another person. */
_waits_ int restore_revived_check(struct restore *r) {
  if (json_object_get(r->record, r->rebuilds ? "done" : "copy")) return CMD_OK;
  json_auto_t *catalogs = restore_predecessors_find(r);
  const json_t *lost;
  const char *filled = nullptr;
  size_t i, keys = 0, users = 0;
  json_array_foreach(catalogs, i, lost) {
    keys += revoked_keys_print(r, lost);
    users += removed_users_print(r, lost);
  }
  if (!keys && !users) return CMD_OK;
  if (!r->rebuilds && restore_filled_find(r, &filled) != CMD_OK) return CMD_FAILED;
  if (!filled)
    return REFUSE(r,
                  "this cluster has accounts that were revoked before the backup; revoke them as "
                  "shown above, or restore to empty drives before you set server.catalog_file");
  REPORT(r, keys ? IMPORT_DIFFERS : IMPORT_NOTE, "*",
         "the accounts above were revoked before the backup, but exist here");
  return CMD_OK;
}

static void stale_webhooks_drop(struct restore *r, const char *bucket, json_t *entry) {
  json_t *rules = json_object_get(entry, "notifications");
  for (size_t i = json_array_size(rules); i-- > 0;) {
    const struct slice name = catalog_rule_webhook(json_array_get(rules, i));
    if (import_list_has(json_object_get(r->run.s3, "webhooks"), name)) continue;
    REPORT(r, IMPORT_NOTE, bucket,
           "a notification rule is left out, because the webhook %.*s is not configured",
           (int)name.len, (const char *)name.data);
    json_array_remove(rules, i);
  }
  if (!json_array_size(rules)) json_object_del(entry, "notifications");
}

/* The log bucket may have changed since logging was set up. One that only waits for its own restore
 * is not stale. */
static void stale_logging_drop(struct restore *r, const char *bucket, json_t *entry) {
  const char *name = text_of(json_object_get(entry, "logging"), "bucket"), *why = nullptr;
  const json_t *logs = catalog_entry(r->catalog, CATALOG_BUCKETS, name);
  if (!logs)
    why = "had been deleted";
  else if (strcmp(text_of(logs, "owner"), text_of(entry, "owner")) != 0)
    why = "has another owner";
  else if (json_object_get(logs, "retention"))
    why = "has a default retention";
  if (!name[0] || !why) return;
  REPORT(r, IMPORT_NOTE, bucket, "its logging is left out, because the bucket %s %s", name, why);
  json_object_del(entry, "logging");
}

static bool user_is_gone(const struct restore *r, const char *name) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/users?name=";
  json_auto_t *answer = nullptr;
  return user_name_valid(name) && !canonical_id_valid(name) &&
         !catalog_entry(r->wanted, CATALOG_USERS, name) &&
         cmd_path_append(path, sizeof path, name) &&
         cmd_ask(r->run.o->address, "GET", path, nullptr, &answer) == 404;
}

/* A new Deny cannot have the ARN of a user that does not exist. The bare name is accepted, and also
 * holds for a later user of that name. */
static void stale_denials_rename(struct restore *r, const char *bucket, const json_t *entry) {
  const json_t *statements = json_object_get(json_object_get(entry, "policy"), "Statement"), *s,
               *arn;
  for (size_t i = 0; (s = one_or_many(statements, i)); i++) {
    const json_t *names = json_object_get(json_object_get(s, "Principal"), "AWS");
    if (strcmp(text_of(s, "Effect"), "Deny") != 0) continue;
    for (size_t n = 0; (arn = one_or_many(names, n)); n++) {
      const struct slice user = policy_arn_user(slice_str(json_string_value(arn)));
      _cleanup_free_ char *name = user.len ? xmemdup(user.data, user.len) : nullptr;
      if (!name || !user_is_gone(r, name)) continue;
      REPORT(r, IMPORT_NOTE, bucket,
             "its policy denies the deleted user %s, now by name instead of by ARN", name);
      json_string_set((json_t *)arn, name);
    }
  }
}

/* The name of a retired key stood for the current key, but only the lost cluster knew that. */
static void stale_key_drop(struct restore *r, const char *bucket, json_t *entry) {
  json_t *rule = json_object_get(entry, "encryption");
  const json_t *keys = json_object_get(r->run.s3, "encryption_keys");
  const char *id = text_of(rule, "key");
  if (rule && !json_array_size(keys) && r->run.o->force) {
    REPORT(r, IMPORT_MISSING, bucket,
           "its default encryption is left out, because encryption.keys is empty");
    json_object_del(entry, "encryption");
    return;
  }
  if (!id[0] || !json_array_size(keys) || import_list_has(keys, s3_sse_key_name(slice_str(id))))
    return;
  REPORT(r, IMPORT_NOTE, bucket,
         "it encrypts with the current key, because the key %s is not configured", id);
  json_object_del(rule, "key");
}

static void stale_pool_drop(struct restore *r, const char *bucket, json_t *entry) {
  const char *name = text_of(entry, "pool");
  const json_t *pool;
  size_t i;
  json_array_foreach(json_object_get(r->run.status, "pools"), i, pool) {
    if (strcmp(text_of(pool, "name"), name) == 0) return;
  }
  if (!name[0] || i == 0) return;
  REPORT(r, IMPORT_NOTE, bucket, "it goes to the default pool, because there is no pool %s", name);
  json_object_del(entry, "pool");
}

void restore_bucket_want(struct restore *r, const char *bucket) {
  json_t *entry = json_deep_copy(catalog_entry(r->catalog, CATALOG_BUCKETS, bucket));
  json_t *rules = json_object_get(entry, "replication");
  for (size_t i = json_array_size(rules); i-- > 0;) {
    const char *to = text_of(json_array_get(rules, i), "to");
    if (restore_remote_find(r, to)) continue;
    REPORT(r, IMPORT_NOTE, bucket,
           "it will not be replicated to %s, because that remote is not configured", to);
    json_array_remove(rules, i);
  }
  if (!json_array_size(rules)) json_object_del(entry, "replication");
  stale_webhooks_drop(r, bucket, entry);
  stale_logging_drop(r, bucket, entry);
  if (catalog_dialect(entry) != DIALECT_MINIO) stale_denials_rename(r, bucket, entry);
  stale_key_drop(r, bucket, entry);
  stale_pool_drop(r, bucket, entry);
  json_object_set_new(catalog_entries(r->wanted, CATALOG_BUCKETS), bucket, entry);
}

void restore_rules_drop(struct restore *r) {
  const char *bucket;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(r->wanted, CATALOG_BUCKETS), bucket, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      REPORT(r, IMPORT_NOTE, bucket,
             "its rule for %s is left out, because another cluster made that copy",
             text_of(rule, "to"));
    }
    json_object_del(entry, "replication");
  }
}

static int text_write(const json_t *catalog, struct byte_writer *text) {
  text->max = CATALOG_BYTES_MAX;
  const int err = catalog_write(catalog, true, text);
  put_u8(text, 0);
  return text->failed ? ERR_TOO_LARGE : err;
}

/* A secret that an earlier run has replaced stays, because it may have been handed out. */
int restore_secrets_replace(struct restore *r) {
  _cleanup_(record_text_free) struct byte_writer text = {0};
  json_auto_t *file = catalog_new();
  json_t *keys = catalog_entries(r->wanted, CATALOG_KEYS), *key;
  const char *name, *path = r->o->new_secrets;
  json_object_foreach(keys, name, key) {
    const char *secret = text_of(catalog_entry(r->run.cluster, CATALOG_KEYS, name), "secret_key");
    struct key_record generated;
    key_record_random(fiber_env(), &generated);
    if (!secret[0] || strcmp(secret, text_of(key, "secret_key")) == 0 ||
        catalog_revoked_has(r->catalog, name, secret))
      secret = generated.secret_key;
    json_object_set_new(key, "secret_key", alloc_checked(json_string(secret)));
    explicit_bzero(generated.secret_key, sizeof generated.secret_key);
  }
  json_object_set(file, catalog_section_names[CATALOG_KEYS], keys);
  int err = text_write(file, &text);
  if (err == 0) err = cmd_file_write(path, (const char *)text.data);
  return err < 0 ? REFUSE(r, "cannot write %s: %s", path, err_words(err)) : CMD_OK;
}

/* Without the bucket's policy and ownership, these would copy more than their author may read. */
static void authored_rules_drop(json_t *bucket) {
  json_t *rules = json_object_get(bucket, "replication");
  for (size_t i = json_array_size(rules); i-- > 0;)
    if (json_object_get(json_array_get(rules, i), "author")) json_array_remove(rules, i);
  if (!json_array_size(rules)) json_object_del(bucket, "replication");
}

/* In a living cluster the bucket gets its rules at once, or `replicate add --all` would give it a
 * new target. An import ignores the default retention. */
static void catalog_reduce(const struct restore *r, json_t *catalog) {
  static const char *const needed[] = {"owner",           "pool",       "location",
                                       "dialect",         "versioning", "object_lock",
                                       "leading_slashes", "compression"};
  const char *name, *field;
  json_t *entry, *value;
  void *next;
  json_object_clear(catalog_entries(catalog, CATALOG_KEYS));
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    json_object_foreach_safe(entry, next, field, value) {
      bool stays = !r->rebuilds && strcmp(field, "replication") == 0;
      for (size_t i = 0; i < ARRAY_LEN(needed); i++) stays |= strcmp(field, needed[i]) == 0;
      if (!stays) json_object_del(entry, field);
    }
    authored_rules_drop(entry);
    /* No restored ACL may take effect before the policy and the public access block do. */
    json_object_set_new(entry, "ownership", json_string("BucketOwnerEnforced"));
  }
  json_object_foreach(catalog_entries(catalog, CATALOG_USERS), name, entry) {
    json_object_del(entry, "quota");
  }
}

int restore_settings_send(struct restore *r, enum restore_stage stage) {
  _cleanup_(record_text_free) struct byte_writer text = {0};
  json_auto_t *catalog = alloc_checked(json_deep_copy(r->wanted));
  const char *path = stage == RESTORE_PLAN ? "/admin/v1/catalog/plan" : "/admin/v1/catalog/apply";
  const json_t *item;
  size_t i;
  const char *name;
  json_t *entry;
  /* A bucket that had no ownership controls must not get those of a new one. */
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    if (!json_object_get(entry, "ownership"))
      json_object_set_new(entry, "ownership", json_string("none"));
  }
  if (stage == RESTORE_BEFORE_OBJECTS) catalog_reduce(r, catalog);
  const int err = text_write(catalog, &text);
  if (err < 0) return FAIL(r, "cannot write the catalog: %s", err_words(err));
  json_auto_t *report = cmd_catalog_job(r->run.o->address, "POST", path, (const char *)text.data);
  if (!report) return CMD_FAILED;
  json_array_foreach(r->run.o->plan ? json_object_get(report, "changes") : nullptr, i, item) {
    import_report_change(&r->run, item, false);
  }
  json_array_foreach(json_object_get(report, "problems"), i, item) {
    struct sentence s = {""};
    sentence_add(&s, "%s: %s", text_of(item, "where"), text_of(item, "cause"));
    puts(s.text);
  }
  if (i > 0) return REFUSE(r, "this cluster cannot apply the catalog, for the reasons above");
  if (strcmp(text_of(report, "state"), "done") == 0) return CMD_OK;
  return FAIL(r, "cannot apply the catalog: %s", text_of(report, "error"));
}
