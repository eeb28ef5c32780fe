/* keys.c: the directory's handlers for access keys. See txn.h.
 *
 * A key must never be a way to more rights than its maker has:
 * - Only root touches or sees the keys of root.
 * - A credential that has an inline policy or an expiry cannot create keys or extend their rights.
 * - A key does not record who has restricted it, so only an operator lifts a restriction.
 * - A list of buckets opens them regardless of their owner, so only root gives one. For other
 *   callers it becomes a JSON policy that only limits the key to those buckets.
 * - A bucket's policy can name a user by a bare word, which also matches an access key. Users who
 *   manage their own keys therefore cannot choose the access key. */
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/http/revision.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/directory/txn.h"
#include "server/identity/sts/revoked.h"
#include "server/identity/users_root.h"
#include "server/xml/read.h"

#define PAIR_RULE                                                                               \
  "access_key and secret_key: both or none; 3 to 128 printable characters without space : / , " \
  "= and 8 to 256 printable characters"
#define USER_RULE "user: the name of a user"

enum reach { REACH_NONE, REACH_OWN, REACH_USERS, REACH_ALL };

/* ---- whose keys ---- */

/* MinIO lets a user create its own keys only if it has some policy, and never change them. */
static bool serves_itself(const struct txn *t) {
  const struct principal *p = t->r.caller->principal;
  if (!directory_serves_own_keys(t->r.caller)) return false;
  if (p->dialect != DIALECT_MINIO) return true;
  return t->r.verb == DIRECTORY_CREATE ? p->grant_count > 0 : t->r.verb != DIRECTORY_CHANGE;
}

/* Returns whose keys the caller may use `action` on. REACH_NONE means that it has refused. */
static enum reach reach_of(struct txn *t, const char *action) {
  const bool is_root = txn_is_root(t);
  if (is_root || (txn_judge(t, action) == POLICY_NOTHING && serves_itself(t))) {
    t->authorized = true;
    return is_root ? REACH_ALL : REACH_OWN;
  }
  return txn_needs(t, action) ? REACH_USERS : REACH_NONE;
}

static bool reaches(const struct txn *t, enum reach reach, const char *user, const char *id) {
  if (reach != REACH_OWN) return reach == REACH_ALL || strcmp(user, S3_ROOT_NAME) != 0;
  const struct principal *p = t->r.caller->principal;
  return strcmp(user, p->name) == 0 && (!id || strcmp(id, p->canonical_id) == 0);
}

static bool needs_user(struct txn *t, enum reach reach, const char *user, const char *action) {
  if (reaches(t, reach, user, nullptr)) return true;
  if (reach == REACH_OWN) return txn_needs(t, action);
  return txn_refuse(
      t, DIRECTORY_DENIED,
      "root's access keys can be managed only with a root key that has no inline policy or expiry");
}

/* A host trusts a key for a second after it was revoked, which must not suffice to undo that. So
 * this also reads the caller's own key anew, if that is a stored one. */
static _waits_ bool needs_no_limit(struct txn *t) {
  const struct s3_identity *caller = t->r.caller;
  _cleanup_(key_record_wipe) struct key_record k;
  struct slice text;
  if (caller && s3_identity_is_limited(caller))
    return txn_refuse(t, DIRECTORY_DENIED,
                      "temporary credentials and access keys with an inline policy or an expiry "
                      "cannot create keys or extend their rights");
  if (!caller || !caller->life.key_created_ms) return true;
  if (!txn_read(t, ACCESS_KEY_PREFIX, caller->access_key, &text)) return false;
  return (text.data && key_record_parse(text, &k) == 0 && !k.expires_ms &&
          strcmp(k.policy, "readwrite") == 0 && k.created_ms == caller->life.key_created_ms &&
          k.times_disabled == caller->life.key_times_disabled) ||
         txn_refuse(t, DIRECTORY_DENIED, "your access key has just been revoked or restricted");
}

/* ---- listing ---- */

static json_t *time_of(uint64_t wall_ms) {
  return wall_ms ? json_string(time_iso(wall_ms).text) : json_null();
}

static void list_add(struct txn *t, enum reach reach, const struct key_record *k, bool stored,
                     json_t *list) {
  if (!reaches(t, reach, k->user, k->canonical_id)) return;
  if (t->r.user && t->r.user[0] && strcmp(t->r.user, k->user) != 0) return;
  if (t->r.name && strcmp(t->r.name, k->access_key) != 0) return;
  const bool expired = k->expires_ms && env_wall_ms(t->o->env) >= k->expires_ms;
  json_t *entry = json_pack("{s:s, s:s, s:s, s:b, s:s, s:o, s:b, s:s}", "access_key", k->access_key,
                            "user", k->user, "policy", k->policy, "enabled", (int)k->enabled,
                            "name", k->name, "expires", time_of(k->expires_ms), "expired",
                            (int)expired, "source", stored ? "stored" : "configuration");
  if (k->description[0]) json_object_set_new(entry, "description", json_string(k->description));
  if (stored) json_object_set_new(entry, "created", json_integer((json_int_t)k->created_ms));
  INVARIANT(!t->r.secrets || txn_is_root(t));
  if (t->r.secrets && k->secret_key[0])
    json_object_set_new(entry, "secret_key", json_string(k->secret_key));
  txn_append(t, list, txn_describe_policy(t, entry, k->policy, k->dialect));
}

static void list_configured(struct txn *t, enum reach reach, json_t *list) {
  const struct config *config = users_config(t->users);
  _cleanup_(key_record_wipe) struct key_record k = {.enabled = true};
  for (unsigned i = 0; i < config->user_count; i++) {
    const struct config_user *u = &config->users[i];
    const struct config_key first = {u->access_key, u->secret_key, u->policy};
    for (unsigned n = 0; n <= u->key_count; n++) {
      const struct config_key *key = n == 0 ? &first : &u->keys[n - 1];
      snprintf(k.user, sizeof k.user, "%s", u->name);
      snprintf(k.access_key, sizeof k.access_key, "%s", key->access_key);
      snprintf(k.secret_key, sizeof k.secret_key, "%s",
               users_configured_secret(t->users, key->access_key));
      snprintf(k.policy, sizeof k.policy, "%s", key->policy ? key->policy : "readwrite");
      list_add(t, reach, &k, false, list);
    }
  }
}

/* A key that is enabled itself does not work while its user is disabled. */
static _waits_ bool list_mark_disabled_users(struct txn *t, json_t *list, size_t first_stored) {
  json_t *entry;
  for (size_t i = first_stored; (entry = json_array_get(list, i)); i++)
    txn_want(t, USER_KEY_PREFIX, json_string_value(json_object_get(entry, "user")));
  if (!txn_fetch(t)) return false;
  for (size_t i = first_stored; (entry = json_array_get(list, i)); i++) {
    const char *name = json_string_value(json_object_get(entry, "user"));
    struct user_record u;
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) == 0 && !u.enabled)
      json_object_set_new(entry, "user_disabled", json_true());
  }
  return true;
}

/* Without its encryption key the secret stays empty, and the record can still be managed. */
static void secret_try_open(const struct txn *t, struct key_record *k) {
  if (key_record_open(k, users_config(t->users)) < 0) key_record_wipe(k);
}

static _waits_ bool list_fill(struct txn *t, enum reach reach, json_t *list) {
  list_configured(t, reach, list);
  const size_t configured = json_array_size(list);
  if (t->r.name && configured > 0) return true;
  json_auto_t *names = txn_scan(t, ACCESS_KEY_PREFIX, t->r.name);
  const char *name;
  NAMES_FOREACH(name, names) {
    _cleanup_(key_record_wipe) struct key_record k;
    if (key_record_parse(txn_doc(t, ACCESS_KEY_PREFIX, name), &k) < 0) continue;
    if (t->r.secrets) secret_try_open(t, &k);
    list_add(t, reach, &k, true, list);
  }
  return names && list_mark_disabled_users(t, list, configured);
}

static bool has_name(struct txn *t) {
  return (t->r.name && access_key_valid(slice_str(t->r.name))) ||
         txn_refuse(t, DIRECTORY_INVALID, "access_key is missing or invalid");
}

_waits_ bool keys_list(struct txn *t) {
  static const char action[] = "admin:ListServiceAccounts";
  const enum reach reach = reach_of(t, action);
  const char *user = t->r.user && t->r.user[0] ? t->r.user : nullptr;
  if (reach == REACH_NONE || (user && !needs_user(t, reach, user, action))) return false;
  if (user && strlen(user) > CONFIG_NAME_BYTES_MAX)
    return txn_refuse(t, DIRECTORY_INVALID, "user is not a valid name");
  if (t->r.secrets && reach != REACH_ALL)
    return txn_refuse(t, DIRECTORY_DENIED, "only root may see secrets");
  if (t->r.name && !has_name(t)) return false;
  if (!t->r.name && reach == REACH_OWN && !txn_wait_for_scan(t)) return false;
  json_auto_t *list = json_array();
  if (!list_fill(t, reach, list)) return false;
  if (t->r.name && json_array_size(list) == 0)
    return txn_refuse(t, DIRECTORY_NO_SUCH_KEY, "no such key");
  if (t->r.secrets)
    txn_audit(t, "ListSecrets", t->r.name ? t->r.name : "*",
              user && user_name_valid(user) ? user : nullptr, nullptr);
  return txn_answer_list(t, "keys", list);
}

/* ---- fields ---- */

/* The JSON form allows what the list does, except that it grants nothing. It is written
 * for AWS's rules, whatever dialect the key had. */
static bool list_to_json(struct txn *t, const struct key_policy *list, struct key_record *k) {
  json_t *statements = json_pack("[{s:s, s:s, s:s}]", "Effect", "Allow", "Action",
                                 "s3:ListAllMyBuckets", "Resource", "*");
  for (int write = 0; write < 2; write++) {
    json_auto_t *resources = json_array();
    for (unsigned i = 0; i < list->count; i++) {
      const char *name = list->buckets[i].name;
      if (list->buckets[i].write != write) continue;
      txn_append(t, resources, json_sprintf("arn:aws:s3:::%s", name));
      txn_append(t, resources, json_sprintf("arn:aws:s3:::%s/*", name));
    }
    if (json_array_size(resources) > 0)
      txn_append(t, statements,
                 json_pack("{s:s, s:o, s:O}", "Effect", "Allow", "Action",
                           write ? json_string("s3:*") : json_pack("[s, s]", "s3:Get*", "s3:List*"),
                           "Resource", resources));
  }
  json_auto_t *doc = json_pack("{s:o}", "Statement", statements);
  const size_t len = json_dumpb(doc, k->policy, sizeof k->policy - 1, JSON_COMPACT);
  if (len == 0 || len >= sizeof k->policy) return txn_fail(t, -ENOMEM);
  k->policy[len] = 0;
  k->dialect = DIALECT_AWS;
  return !t->result->error;
}

/* Checks the policy, so that a stored one can always be read back. */
static bool take_policy(struct txn *t, struct key_record *k) {
  struct key_policy words;
  struct policy *json = nullptr;
  const char *why = nullptr;
  const bool had_document = k->policy[0] == '{';
  if (!txn_has(t, "policy") && !txn_has(t, "dialect")) return true;
  if (!txn_take_text(t, "policy", k->policy, sizeof k->policy,
                     "policy: must be a string of up to 4096 bytes"))
    return false;
  if (!k->policy[0]) snprintf(k->policy, sizeof k->policy, "readwrite");
  key_policy_trim(k->policy);
  if (k->policy[0] == '{' && !had_document && k->dialect != DIALECT_MINIO)
    k->dialect = users_config(t->users)->server.dialect;
  if (!txn_take_dialect(t, &k->dialect)) return false;
  const int err = s3_key_policy_parse(k->policy, k->dialect, &words, &json, &why);
  const bool good = txn_check_policy(t, err, why, json);
  policy_free(json);
  if (!good) return false;
  const bool gives_list = txn_has(t, "policy") && words.kind == KEY_POLICY_BUCKETS;
  return !gives_list || txn_is_root(t) || list_to_json(t, &words, k);
}

static bool take_expiry(struct txn *t, struct key_record *k) {
  const json_t *value = json_object_get(t->r.in, "expires");
  if (json_is_null(value)) k->expires_ms = 0;
  if (!value || json_is_null(value)) return true;
  if (xml_timestamp(slice_str(json_string_value(value)), &k->expires_ms) < 0)
    return txn_refuse(t, DIRECTORY_INVALID,
                      "expires: a time such as 2030-01-31T12:00:00Z, or null");
  k->expires_ms = MAX(k->expires_ms, UINT64_C(1));
  return true;
}

static bool take_fields(struct txn *t, struct key_record *k) {
  if (!take_policy(t, k) || !take_expiry(t, k) || !txn_take_flag(t, "enabled", &k->enabled) ||
      !txn_take_label(t, "name", k->name, sizeof k->name) ||
      !txn_take_label(t, "description", k->description, sizeof k->description) ||
      !txn_take_text(t, "secret_key", k->secret_key, sizeof k->secret_key, PAIR_RULE))
    return false;
  const bool unchanged = !txn_has(t, "secret_key") || (!k->secret_key[0] && !k->access_key[0]);
  return unchanged ||
         (strlen(k->secret_key) >= 8 &&
          display_text_valid(k->secret_key, CONFIG_SECRET_BYTES_MAX)) ||
         txn_refuse(t, DIRECTORY_INVALID, PAIR_RULE);
}

/* A host that lacks the keys must not undo the encryption, unless they are lost on all hosts. */
static _waits_ void plaintext_check(struct txn *t, const char *access_key, json_t *answer) {
  if (users_config(t->users)->encryption.key_count) return;
  const struct plaintext_rule rule = cipher_keys_await_plaintext_rule();
  if (rule.finding == PLAINTEXT_UNCHECKED) {
    txn_fail(t, ERR_UNAVAILABLE);
  } else if (rule.finding == PLAINTEXT_KEY_LOST) {
    log_warn("encryption", "access key %s: " PLAINTEXT_WARNING, access_key);
    txn_warn(t, answer, json_string(PLAINTEXT_WARNING));
  } else if (rule.finding != PLAINTEXT_USUAL) {
    txn_refuse(
        t, DIRECTORY_NOT_ALLOWED,
        "this host has no encryption key for the secret, and host %s %s; add encryption.keys here "
        "and run `kofn reload`",
        rule.host,
        rule.finding == PLAINTEXT_HOST_SILENT ? "may have one but does not answer" : "has one");
  }
}

static _waits_ bool key_write(struct txn *t, const char *access_key, struct key_record *k,
                              const char *operation, const char *done, json_t *answer) {
  INVARIANT(txn_is_root(t) || strcmp(k->user, S3_ROOT_NAME) != 0);
  if (t->r.verb == DIRECTORY_CREATE || txn_has(t, "secret_key")) {
    plaintext_check(t, access_key, answer);
    int err = cipher_keys_await_current(users_config(t->users));
    if (err == ERR_REFUSED)
      txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                 "this host has a changed encryption key; see `kofn status`");
    if (err == 0) err = key_record_seal(k, users_config(t->users));
    if (err < 0) txn_fail(t, err);
  }
  key_record_write(k, &t->text);
  txn_audit_policy(t, operation, access_key, k->user, k->policy, k->dialect);
  return txn_write(t, ACCESS_KEY_PREFIX, access_key, done, answer);
}

/* ---- making ---- */

static _waits_ bool take_pair(struct txn *t, enum reach reach, struct key_record *k) {
  if (!k->access_key[0] != !k->secret_key[0] ||
      (k->access_key[0] && !access_key_valid(slice_str(k->access_key))))
    return txn_refuse(t, DIRECTORY_INVALID, PAIR_RULE);
  if (k->access_key[0] && reach == REACH_OWN)
    return txn_refuse(t, DIRECTORY_DENIED,
                      "only an operator may choose the access key; leave the pair out");
  if (!k->access_key[0]) {
    _cleanup_(key_record_wipe) struct key_record made;
    key_record_random(t->o->env, &made);
    memcpy(k->access_key, made.access_key, sizeof k->access_key);
    memcpy(k->secret_key, made.secret_key, sizeof k->secret_key);
    return true; /* The write fails if the access key exists. */
  }
  if (users_configured_key(t->users, slice_str(k->access_key)))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "this access key is defined in the configuration file");
  struct slice text;
  return txn_read(t, ACCESS_KEY_PREFIX, k->access_key, &text) &&
         (!text.data || txn_refuse_taken(t));
}

static _waits_ bool find_user(struct txn *t, enum reach reach, struct key_record *k) {
  const struct principal *configured = users_configured(t->users, k->user);
  struct user_record u;
  if (configured) {
    memcpy(k->canonical_id, configured->canonical_id, sizeof k->canonical_id);
  } else {
    struct slice text;
    if (!txn_read(t, USER_KEY_PREFIX, k->user, &text)) return false;
    if (!text.data) return txn_refuse(t, DIRECTORY_NO_SUCH_USER, "no such user");
    if (user_record_parse(text, &u) < 0) return txn_fail(t, ERR_CORRUPT);
    memcpy(k->canonical_id, u.canonical_id, sizeof k->canonical_id);
  }
  /* The caller may be a user who has just been removed, and its name given to another. */
  return reaches(t, reach, k->user, k->canonical_id) ||
         txn_refuse(t, DIRECTORY_NO_SUCH_USER, "no such user");
}

static _waits_ bool has_room(struct txn *t) {
  json_auto_t *own = json_array();
  if (!list_fill(t, REACH_OWN, own)) return false;
  return json_array_size(own) < DIRECTORY_OWN_KEYS_MAX ||
         txn_refuse(t, DIRECTORY_NOT_ALLOWED, "you have %d keys already; remove one first",
                    DIRECTORY_OWN_KEYS_MAX);
}

static _waits_ bool key_new(struct txn *t, struct key_record *k) {
  static const char action[] = "admin:CreateServiceAccount";
  const enum reach reach = reach_of(t, action);
  const struct principal *caller = t->r.caller ? t->r.caller->principal : nullptr;
  if (reach == REACH_NONE || !needs_no_limit(t)) return false;
  if (reach == REACH_OWN && !txn_wait_for_scan(t)) return false;
  if (caller && !caller->is_external) memcpy(k->user, caller->name, sizeof k->user);
  if (!txn_take_text(t, "user", k->user, sizeof k->user, USER_RULE) || !user_name_valid(k->user))
    return txn_refuse(t, DIRECTORY_INVALID, USER_RULE);
  return needs_user(t, reach, k->user, action) &&
         txn_take_text(t, "access_key", k->access_key, sizeof k->access_key, PAIR_RULE) &&
         take_fields(t, k) && take_pair(t, reach, k) && find_user(t, reach, k) &&
         (reach != REACH_OWN || has_room(t));
}

_waits_ bool keys_create(struct txn *t) {
  _cleanup_(key_record_wipe) struct key_record k = {.policy = "readwrite", .enabled = true};
  k.created_ms = env_wall_ms(t->o->env);
  if (!key_new(t, &k)) return false;
  const bool brings_name = txn_has(t, "access_key") && strcmp(k.access_key, k.user) != 0;
  if (brings_name && !tombstone_check_name(t, k.access_key, k.canonical_id, nullptr)) return false;
  INVARIANT(!t->r.caller || !s3_identity_is_limited(t->r.caller));
  json_t *answer = json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "access_key", k.access_key,
                             "secret_key", k.secret_key, "user", k.user, "policy", k.policy, "name",
                             k.name, "expires", time_of(k.expires_ms));
  txn_describe_policy(t, answer, k.policy, k.dialect);
  return key_write(t, k.access_key, &k, "CreateKey", "created", answer);
}

/* ---- changing ---- */

/* A key out of the caller's reach is as one that does not exist. Root may remove a broken
 * record. */
static _waits_ bool key_existing(struct txn *t, const char *action, struct key_record *k) {
  const enum reach reach = reach_of(t, action);
  if (reach == REACH_NONE || !has_name(t)) return false;
  if (reach != REACH_OWN && users_configured_key(t->users, slice_str(t->r.name)))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "it is defined in the configuration file; change it there");
  struct slice text;
  if (!txn_read(t, ACCESS_KEY_PREFIX, t->r.name, &text)) return false;
  const int err = text.data ? key_record_parse(text, k) : ERR_NO_SUCH_KEY;
  if (err == ERR_CORRUPT && reach == REACH_ALL)
    return t->r.verb == DIRECTORY_REMOVE || txn_fail(t, err);
  return (err == 0 && reaches(t, reach, k->user, k->canonical_id)) ||
         txn_refuse(t, DIRECTORY_NO_SUCH_KEY, "no such key");
}

static bool lifts_restriction(const struct key_record *old, const struct key_record *k) {
  return (k->enabled && !old->enabled) ||
         (old->expires_ms && (!k->expires_ms || k->expires_ms > old->expires_ms)) ||
         (strcmp(old->policy, "readwrite") != 0 &&
          (strcmp(old->policy, k->policy) != 0 ||
           (old->dialect == DIALECT_MINIO) != (k->dialect == DIALECT_MINIO)));
}

static _waits_ bool may_widen(struct txn *t, const struct key_record *k) {
  struct key_policy words;
  const bool opens = key_policy_parse(k->policy, &words) == 0 && words.kind == KEY_POLICY_BUCKETS;
  return needs_no_limit(t) &&
         (!opens || txn_is_root(t) ||
          txn_refuse(
              t, DIRECTORY_DENIED,
              "root has granted this access key access to buckets, so only root may renew it"));
}

_waits_ bool keys_change(struct txn *t) {
  static const char action[] = "admin:UpdateServiceAccount";
  _cleanup_(key_record_wipe) struct key_record old = {0};
  if (!key_existing(t, action, &old)) return false;
  struct revision expiry = {"none"};
  if (old.expires_ms)
    snprintf(expiry.text, sizeof expiry.text, "%.32s", time_iso(old.expires_ms).text);
  if (!revision_is_expected(t->r.req, expiry))
    return txn_refuse(t, DIRECTORY_STALE, "the key's expiry has changed since it was read");
  secret_try_open(t, &old);
  _cleanup_(key_record_wipe) struct key_record k = old;
  if (!take_fields(t, &k)) return false;
  const bool policy = txn_has(t, "policy") || txn_has(t, "dialect");
  const bool terms = policy || txn_has(t, "expires") || txn_has(t, "secret_key");
  const bool more = terms || txn_has(t, "name") || txn_has(t, "description");
  const bool flag = txn_has(t, "enabled");
  if (!more && !flag)
    return txn_refuse(
        t, DIRECTORY_INVALID,
        "enabled: true or false; or name, description, expires, policy, dialect or secret_key");
  if ((terms || (flag && k.enabled)) && !may_widen(t, &k)) return false;
  if (lifts_restriction(&old, &k) && !txn_is_root(t) && !txn_needs(t, action)) return false;
  if (!tombstone_write_change(t, &old, &k)) return false;

  /* Each of these revokes the tokens that the key has issued. */
  k.times_disabled += strcmp(old.secret_key, k.secret_key) != 0;
  k.times_disabled += flag && !k.enabled;
  const char *operation = more ? "ChangeKey" : k.enabled ? "EnableKey" : "DisableKey";
  const char *done = more ? "changed" : k.enabled ? "enabled" : "disabled";
  json_t *answer = json_pack("{s:s}", "status", "changed");
  if (policy) txn_describe_policy(t, answer, k.policy, k.dialect);
  return key_write(t, t->r.name, &k, operation, done, answer);
}

static _waits_ bool temporary_revoke(struct txn *t) {
  _cleanup_free_ char *changed = nullptr;
  struct slice text;
  if (!txn_read(t, "", REVOKED_DOCUMENT, &text)) return false;
  const int err = revoked_add(text, t->r.name, env_wall_ms(t->o->env), &changed);
  if (err == ERR_TOO_LARGE)
    return txn_refuse(
        t, DIRECTORY_NOT_ALLOWED,
        "%d temporary keys are revoked already; disable the access key that issues them",
        REVOKED_KEYS_MAX);
  if (err < 0) return txn_fail(t, err);
  if (!txn_write_ahead(t, "", REVOKED_DOCUMENT, slice_str(changed))) return false;
  if (t->too_full) return txn_fail(t, ERR_NO_SPACE);
  txn_audit(t, "RemoveKey", t->r.name, nullptr, nullptr);
  t->result->doc = alloc_checked(json_pack(
      "{s:s, s:[s]}", "status", "removed", "warnings",
      "temporary keys are not stored, so kofn cannot tell whether this one was ever issued"));
  return !t->result->error;
}

/* Only root revokes a temporary key, because its access key does not tell whose it is. */
_waits_ bool keys_remove(struct txn *t) {
  if (t->r.name && revoked_may_name(t->r.name) && txn_is_root(t) &&
      !users_configured_key(t->users, slice_str(t->r.name))) {
    struct slice stored;
    t->authorized = true;
    if (!txn_read(t, ACCESS_KEY_PREFIX, t->r.name, &stored)) return false;
    if (!stored.data) return temporary_revoke(t);
  }
  _cleanup_(key_record_wipe) struct key_record k = {0};
  if (!key_existing(t, "admin:RemoveServiceAccount", &k)) return false;
  secret_try_open(t, &k);
  if (!tombstone_write_key(t, &k)) return false;
  txn_audit(t, "RemoveKey", t->r.name, k.user, k.policy);
  json_t *answer = json_pack("{s:s}", "status", "removed");
  if (t->too_full && users_config(t->users)->server.catalog_file)
    json_object_set_new(
        answer, "warnings",
        json_pack("[s]", "the next start restores this access key if server.catalog_file has it"));
  return txn_write(t, ACCESS_KEY_PREFIX, t->r.name, "removed", answer);
}

/* Returns the status of a request that has root's rights. */
static _waits_ int status_of(const struct txn *t, struct directory_request request) {
  _cleanup_(directory_result_free) struct directory_result result;
  return directory_call(t->users, &request, &result);
}

/* The user is looked up after the scan, so that the keys of a new user of that name are safe. */
_waits_ bool keys_remove_orphans(struct txn *t, const char *user) {
  if (t->r.has_no_keys) return true;
  json_auto_t *names = txn_scan(t, ACCESS_KEY_PREFIX, nullptr);
  if (!names) return false;
  int status = status_of(t, (struct directory_request){DIRECTORY_USERS, DIRECTORY_LIST, user});
  if (status == 200) return true;
  const char *name;
  NAMES_FOREACH(name, names) {
    _cleanup_(key_record_wipe) struct key_record k;
    if (status != 200 && status != 404) break;
    if (key_record_parse(txn_doc(t, ACCESS_KEY_PREFIX, name), &k) == 0 &&
        strcmp(k.user, user) == 0 && !users_configured_key(t->users, slice_str(name)))
      status = status_of(t, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_REMOVE, name});
  }
  return status == 200 || status == 404 || txn_fail(t, ERR_UNAVAILABLE);
}
