/* tombstones.c: what the directory remembers of removed users and revoked secrets. See txn.h.
 *
 *   removed/NAME             the canonical id of the last removed user of that name
 *   retired/NAME             that of the holder of this access key or configured name, or "unknown"
 *   revoked/ACCESS_KEY/TAG   exists once that secret of the access key was removed or replaced
 *   term/ACCESS_KEY/TAG      exists once that expiry, or the inline policy readwrite, was replaced
 *   tombstone-id/ACCESS_KEY/ID   a random name for each under revoked/, which exports can show
 *
 * A tombstone is written before the change that it records, and is never deleted. If the change
 * then fails, the tombstone has no effect, because it is read only to bring something back. */
#include "server/identity/directory/tombstones.h"

#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "config/util/format.h"
#include "server/identity/directory/folders.h"
#include "server/identity/policy/policy_grantee.h"
#include "server/xml/read.h"
#include "storage/await/iter.h"

#define SURVEY_RETRY_MS 1000
#define SURVEY_RETRY_MS_MAX 600000
static_assert(sizeof REVOCATION_PREFIX + PAIR_NAME_BYTES <= USERS_KEY_BYTES_MAX, "the name fits");

static _waits_ int tombstone_exists(struct users *users, const char *prefix, const char *name) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_users_doc(users_layer(users), prefix, name, &doc);
  return err == 0 ? 1 : err == ERR_NO_SUCH_KEY ? 0 : err;
}

/* ---- access keys ---- */

static _waits_ bool pair_write(struct txn *t, const char *prefix, const char *value) {
  char name[PAIR_NAME_BYTES];
  if (t->too_full || t->r.at_start) return true;
  tombstone_pair_name(t->r.name, value, name);
  return txn_write_ahead(t, prefix, name, SLICE_LIT("{}"));
}

static _waits_ int pair_exists(struct users *users, const char *prefix, const char *access_key,
                               const char *value) {
  char name[PAIR_NAME_BYTES];
  tombstone_pair_name(access_key, value, name);
  return tombstone_exists(users, prefix, name);
}

static _waits_ bool secret_revoke(struct txn *t, const char *secret) {
  struct id128 id;
  char hex[ID128_HEX_LEN + 1];
  env_random(t->o->env, &id, sizeof id);
  id128_hex(&id, hex);
  return pair_write(t, REVOKED_PREFIX, secret) && pair_write(t, REVOCATION_PREFIX, hex);
}

_waits_ bool tombstone_write_key(struct txn *t, const struct key_record *k) {
  const char *id = k->canonical_id[0] ? k->canonical_id : UNKNOWN_ID;
  return (key_is_of_import(k->user, k->name) || secret_revoke(t, k->secret_key)) &&
         (t->too_full || txn_write_ahead(t, RETIRED_PREFIX, t->r.name, slice_str(id)));
}

_waits_ bool tombstone_write_change(struct txn *t, const struct key_record *old,
                                    const struct key_record *k) {
  if (strcmp(old->secret_key, k->secret_key) != 0 && !secret_revoke(t, old->secret_key))
    return false;
  if (old->expires_ms && old->expires_ms != k->expires_ms &&
      !pair_write(t, TERM_PREFIX, time_iso(old->expires_ms).text))
    return false;
  const bool restricts =
      strcmp(old->policy, "readwrite") == 0 && strcmp(k->policy, old->policy) != 0;
  return !restricts || pair_write(t, TERM_PREFIX, old->policy);
}

/* A secret that could not be read was recorded as the empty one, which stands for all. */
_waits_ int tombstone_has_secret(struct users *users, const char *access_key, const char *secret) {
  const int revoked = pair_exists(users, REVOKED_PREFIX, access_key, secret);
  return revoked ? revoked : pair_exists(users, REVOKED_PREFIX, access_key, "");
}

_waits_ int tombstone_has_term(struct users *users, const char *access_key, const char *term) {
  return pair_exists(users, TERM_PREFIX, access_key, term);
}

/* ---- users ---- */

_waits_ int tombstone_has_user(struct users *users, const char *name) {
  return tombstone_exists(users, REMOVED_PREFIX, name);
}

_waits_ bool tombstone_write_user(struct txn *t, struct slice record) {
  struct user_record u;
  const char *id = user_record_parse(record, &u) == 0 ? u.canonical_id : UNKNOWN_ID;
  return txn_write_ahead(t, REMOVED_PREFIX, t->r.name, slice_str(id));
}

/* ---- grants to a name that has lost its holder ---- */

/* The survey has yet to visit the buckets that were created before this time. 0 means none. */
static _Atomic uint64_t unsurveyed_before_ms;

/* Gives a JSON string, or nothing if the bucket lacks that section. */
static _waits_ int section_read(struct object_layer *o, const struct bucket_info *b,
                                const char *section, json_t **ret_text) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  if (id128_is_zero(&b->settings)) return 0;
  const int err = await_bucket_settings_read(o, &b->settings, &doc);
  if (err < 0) return err;
  json_auto_t *settings = json_loadb((const char *)doc.text.data, doc.text.len, 0, nullptr);
  json_t *text = json_object_get(settings, section);
  if (json_is_string(text)) *ret_text = json_incref(text);
  return settings ? 0 : ERR_CORRUPT;
}

/* Gives no policy in the dialect minio, where users get nothing from it. */
static _waits_ int bucket_policy_read(struct object_layer *o, const struct bucket_info *b,
                                      struct policy **ret_policy) {
  json_auto_t *text = nullptr;
  const char *why;
  if (b->dialect == DIALECT_MINIO) return 0;
  const int err = section_read(o, b, "policy", &text);
  if (!text) return err;
  return policy_parse(slice_str(json_string_value(text)), b->dialect, ret_policy, &why);
}

/* A rule copies with the rights of any user with its author's name (s3/replication/rules.h). */
static _waits_ int rules_grant(struct object_layer *o, const struct bucket_info *b,
                               const char *name) {
  json_auto_t *text = nullptr;
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  int err = section_read(o, b, "replication", &text);
  if (!text) return err;
  const struct slice xml = slice_str(json_string_value(text));
  err = xml_read(xml, (unsigned)(xml.len / strlen("<a/>")) + 1, &doc);
  if (err < 0) return err;
  for (const struct xml_node *n = xml_child(doc.root, "Rule"); n; n = xml_next(n, "Rule"))
    if (slice_eq(xml_child_text(n, "Author"), slice_str(name))) return GRANT_BY_RULE;
  return 0;
}

_waits_ int tombstone_bucket_grants(struct object_layer *o, const struct bucket_info *b,
                                    const char *name, bool of_key) {
  struct policy *policy = nullptr;
  int grants = bucket_policy_read(o, b, &policy);
  if (policy_grants_to_name(policy, slice_str(name), of_key)) grants = GRANT_BY_POLICY;
  if (!grants && !of_key) grants = rules_grant(o, b, name);
  if (!grants && !of_key) {
    const int found = folders_have_data(o, b, policy, name);
    grants = found > 0 ? GRANT_BY_FOLDER : found;
  }
  policy_free(policy);
  return grants;
}

static bool adopts_files(const struct txn *t) {
  return json_is_true(json_object_get(t->r.in, "adopt_files"));
}

/* Root restores a user by stating its id. A catalog also sends ids that it has generated. */
static bool states_id(const struct txn *t) {
  return json_string_length(json_object_get(t->r.in, "canonical_id")) && !t->r.declared_buckets;
}

/* `holder` is the canonical id that had the name, or empty. */
static _waits_ bool bucket_check(struct txn *t, const struct bucket_info *b, const char *name,
                                 struct slice holder, bool with_folders) {
  const bool of_key = t->r.kind == DIRECTORY_KEYS;
  const int grants = tombstone_bucket_grants(t->o, b, name, of_key);
  t->retryable = grants == ERR_NO_SUCH_KEY; /* The settings have just been replaced. */
  if (grants < 0)
    return txn_refuse(t, DIRECTORY_UNAVAILABLE,
                      "cannot check the bucket %s for grants to this name: %s", b->name,
                      err_words(grants));
  if (!grants || (grants == GRANT_BY_FOLDER && !with_folders)) return true;
  if (grants == GRANT_BY_FOLDER)
    return txn_refuse(
        t, DIRECTORY_NAME_GRANTED,
        "${aws:username} in the policy of the bucket %s may open the files of a removed "
        "user of this name; move them away, with old versions and uploads, or hand them over with "
        "`kofn user add %s --adopt-files`%s%.*s",
        b->name, name, holder.len ? ", or restore that user with the canonical id " : "",
        (int)holder.len, holder.len ? (const char *)holder.data : "");
  if (grants == GRANT_BY_RULE)
    return txn_refuse(t, DIRECTORY_NAME_GRANTED,
                      "a removed user of this name wrote a replication rule of the bucket %s; "
                      "remove or replace the rule%s%.*s",
                      b->name, holder.len ? ", or restore that user with the canonical id " : "",
                      (int)holder.len, holder.len ? (const char *)holder.data : "");
  if (holder.len && !of_key)
    return txn_refuse(t, DIRECTORY_NAME_GRANTED,
                      "the policy of the bucket %s grants access to a removed user of this name; "
                      "take the name out of it, or restore that user with the canonical id %.*s",
                      b->name, (int)holder.len, (const char *)holder.data);
  return txn_refuse(
      t, DIRECTORY_NAME_GRANTED,
      "the policy of the bucket %s grants access to this name, which another user may "
      "have had; take the name out of it until you have created the %s",
      b->name, of_key ? "access key" : "user");
}

_waits_ bool tombstone_check_name(struct txn *t, const char *name, const char *canonical_id,
                                  json_t *answer) {
  const bool of_key = t->r.kind == DIRECTORY_KEYS;
  uint64_t before_ms = unsurveyed_before_ms;
  txn_want(t, REMOVED_PREFIX, name);
  txn_want(t, RETIRED_PREFIX, name);
  if (!txn_fetch(t)) return false;
  const struct slice user = txn_doc(t, REMOVED_PREFIX, name),
                     key = txn_doc(t, RETIRED_PREFIX, name);
  const struct slice id = user.data && !(of_key && key.data) ? user : key;
  if (slice_eq(id, slice_str(canonical_id))) return true;
  const bool known = id.len == CONFIG_CANONICAL_ID_LEN;
  if (!known && !of_key && states_id(t)) return true;
  if (id.data) before_ms = UINT64_MAX;
  if (!before_ms) return true;
  _cleanup_(iter_free) struct iter it = {t->o};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    if (b->created_ms >= before_ms) continue;
    if (!json_object_get(t->r.declared_buckets, b->name)) {
      if (!bucket_check(t, b, name, known ? user : (struct slice){0}, id.data && !adopts_files(t)))
        return false;
    } else if (answer && id.data && tombstone_bucket_grants(t->o, b, name, of_key) != 0) {
      txn_warn(
          t, answer,
          json_sprintf(REUSED_NAME_WARNING "%s, and the new one gets its access to the bucket %s",
                       name, b->name));
    }
  }
  return it.err == 0 || txn_fail(t, it.err);
}

/* ---- users that an earlier release has removed ---- */

static _waits_ int survey_name(struct users *users, const char *name) {
  if ((!user_name_valid(name) && !access_key_valid(slice_str(name))) || canonical_id_valid(name))
    return 0;
  int exists = users_configured(users, name) ? 1 : tombstone_exists(users, USER_KEY_PREFIX, name);
  if (!exists) exists = tombstone_exists(users, REMOVED_PREFIX, name);
  if (!exists) exists = tombstone_exists(users, RETIRED_PREFIX, name);
  if (exists) return MIN(exists, 0);
  const int err = await_users_doc_write(users_layer(users), RETIRED_PREFIX, name,
                                        SLICE_LIT(UNKNOWN_ID), nullptr);
  return err == ERR_PRECONDITION ? 0 : err;
}

static _waits_ int survey_bucket(struct users *users, const struct bucket_info *b) {
  struct policy *policy = nullptr;
  const char *name;
  int err = bucket_policy_read(users_layer(users), b, &policy);
  json_auto_t *names = policy_grantees(policy);
  policy_free(policy);
  NAMES_FOREACH(name, names) {
    if (err == 0) err = survey_name(users, name);
  }
  return names ? err : -ENOMEM;
}

/* `kofn user rm` leaves the user's access keys behind. Root's first key precedes its user. */
static _waits_ int survey_keys(struct users *users) {
  _cleanup_(iter_free) struct iter it = {users_layer(users), .set = &users_set,
                                         .prefix = SLICE_LIT(ACCESS_KEY_PREFIX)};
  int failure = 0;
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    _cleanup_(doc_copy_free) struct doc_copy doc = {0};
    _cleanup_(key_record_wipe) struct key_record k = {0};
    int err = await_doc_read(it.o, &users_set, item->key, &doc);
    if (err == 0 && key_record_parse(doc.text, &k) == 0 && strcmp(k.user, S3_ROOT_NAME) != 0)
      err = survey_name(users, k.user);
    if (err < 0 && err != ERR_NO_SUCH_KEY) failure = err;
  }
  return it.err < 0 ? it.err : failure;
}

/* One pass over the buckets ends the guard of unsurveyed_before_ms, even if it has to be repeated.
 * One damaged bucket must not keep all users from being created. */
_waits_ int tombstones_survey(struct users *users) {
  static uint64_t before_ms; /* of the first call */
  _cleanup_(iter_free) struct iter it = {users_layer(users)};
  int failure = 0;
  if (!before_ms) unsurveyed_before_ms = before_ms = env_wall_ms(it.o->env);
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    const int err = b->created_ms < before_ms ? survey_bucket(users, b) : 0;
    if (err < 0) failure = err;
  }
  if (it.err < 0) return it.err;
  const int err = survey_keys(users);
  unsurveyed_before_ms = 0;
  return err < 0 ? err : failure;
}

/* ---- root's configured access keys ---- */

static _waits_ int survey_root(struct users *users, uint64_t before_ms) {
  _cleanup_(iter_free) struct iter it = {users_layer(users)};
  int failure = 0;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    json_auto_t *text = nullptr;
    int err = b->created_ms <= before_ms ? section_read(it.o, b, "policy", &text) : 0;
    if (err < 0) failure = err;
    if (!text || !root_keys_are_granted(users, slice_str(json_string_value(text)))) continue;
    err = root_keys_reserve(users);
    if (err == 0) log_info("server", "reserved root's access keys for the bucket %s", b->name);
    return err;
  }
  return it.err < 0 ? it.err : failure;
}

_waits_ void tombstones_survey_root(void *users) {
  if (!users_configured(users, S3_ROOT_NAME)) return;
  const uint64_t before_ms = env_wall_ms(fiber_env());
  for (unsigned retries = 0; survey_root(users, before_ms) < 0; retries++)
    if (fiber_sleep(backoff_ms(SURVEY_RETRY_MS, SURVEY_RETRY_MS_MAX, retries)) < 0) return;
}
