/* keys.c: the directory's handlers for access keys. See job.h.
 *
 * A key must never be a way to more rights than its maker has:
 * - Only root touches or sees the keys of root.
 * - A credential with a limit or an end makes no key, and widens none.
 * - A list of buckets opens them regardless of their owner, so only root gives one. For others it
 *   becomes
 *   the policy in JSON that limits the key to those buckets.
 * - A bucket's policy can name a user by a bare word, which also matches an access key. Users who
 *   manage their own keys therefore cannot choose the access key. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/directory/job.h"
#include "server/identity/users_root.h"
#include "server/xml/read.h"

#define PAIR_RULE                                                                               \
  "access_key and secret_key: both or none; 3 to 128 printable characters without space : / , " \
  "= and 8 to 256 printable characters"
#define USER_RULE "user: the name of a user"

enum reach { REACH_NONE, REACH_OWN, REACH_USERS, REACH_ALL };

/* ---- whose keys ---- */

/* MinIO lets a user create its own keys only if it has some policy, and never change them. */
static bool serves_itself(const struct job *j) {
  const struct principal *p = j->r.caller->principal;
  if (!directory_serves_own_keys(j->r.caller)) return false;
  if (p->dialect != DIALECT_MINIO) return true;
  return j->r.verb == DIRECTORY_CREATE ? p->grant_count > 0 : j->r.verb != DIRECTORY_CHANGE;
}

static enum reach reach_of(struct job *j, const char *action) {
  if (job_is_root(j)) return REACH_ALL;
  const enum policy_verdict verdict = job_judge(j, action);
  if (verdict == POLICY_ALLOW) return REACH_USERS;
  if (verdict == POLICY_NOTHING && serves_itself(j)) return REACH_OWN;
  job_needs(j, action);
  return REACH_NONE;
}

static bool reaches(const struct job *j, enum reach reach, const char *user, const char *id) {
  if (reach != REACH_OWN) return reach == REACH_ALL || strcmp(user, S3_ROOT_NAME) != 0;
  const struct principal *p = j->r.caller->principal;
  return strcmp(user, p->name) == 0 && (!id || strcmp(id, p->canonical_id) == 0);
}

static bool needs_user(struct job *j, enum reach reach, const char *user, const char *action) {
  if (reaches(j, reach, user, NULL)) return true;
  if (reach == REACH_OWN) return job_needs(j, action);
  return job_refuse(j, 403, "the keys of root need a key of root without a limit or an end");
}

static bool needs_no_limit(struct job *j) {
  return !j->r.caller || !s3_identity_is_limited(j->r.caller) ||
         job_refuse(j, 403, "a token, or a key with a limit or an end, cannot make or widen a key");
}

bool keys_scans_for_own(struct job *j) {
  const bool lists = j->r.verb == DIRECTORY_LIST && !j->r.name;
  if (j->r.kind != DIRECTORY_KEYS || (!lists && j->r.verb != DIRECTORY_CREATE)) return false;
  const char *action = lists ? "admin:ListServiceAccounts" : "admin:CreateServiceAccount";
  return job_judge(j, action) == POLICY_NOTHING && serves_itself(j);
}

/* ---- listing ---- */

static json_t *time_of(uint64_t wall_ms) {
  const time_t seconds = (time_t)(wall_ms / 1000);
  struct tm tm;
  char text[32];
  if (!wall_ms || !gmtime_r(&seconds, &tm)) return json_null();
  strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &tm);
  return json_string(text);
}

static void list_add(struct job *j, enum reach reach, const struct key_record *k, bool stored,
                     json_t *list) {
  if (!reaches(j, reach, k->user, k->canonical_id)) return;
  if (j->r.user && j->r.user[0] && strcmp(j->r.user, k->user) != 0) return;
  if (j->r.name && strcmp(j->r.name, k->access_key) != 0) return;
  const bool expired = k->expires_ms && env_wall_ms(j->o->env) >= k->expires_ms;
  json_t *entry = json_pack("{s:s, s:s, s:s, s:b, s:s, s:o, s:b, s:s}", "access_key", k->access_key,
                            "user", k->user, "policy", k->policy, "enabled", (int)k->enabled,
                            "name", k->name, "expires", time_of(k->expires_ms), "expired",
                            (int)expired, "source", stored ? "stored" : "configuration");
  if (k->description[0]) json_object_set_new(entry, "description", json_string(k->description));
  if (stored) json_object_set_new(entry, "created", json_integer((json_int_t)k->created_ms));
  if (j->r.secrets) json_object_set_new(entry, "secret_key", json_string(k->secret_key));
  job_append(j, list, job_describe_policy(j, entry, k->policy, k->dialect));
}

static void list_configured(struct job *j, enum reach reach, json_t *list) {
  const struct config *config = users_config(j->users);
  struct key_record k = {.enabled = true};
  for (unsigned i = 0; i < config->user_count; i++) {
    const struct config_user *u = &config->users[i];
    const struct config_key first = {u->access_key, u->secret_key, u->policy};
    for (unsigned n = 0; n <= u->key_count; n++) {
      const struct config_key *key = n == 0 ? &first : &u->keys[n - 1];
      snprintf(k.user, sizeof k.user, "%s", u->name);
      snprintf(k.access_key, sizeof k.access_key, "%s", key->access_key);
      snprintf(k.secret_key, sizeof k.secret_key, "%s", key->secret_key);
      snprintf(k.policy, sizeof k.policy, "%s", key->policy ? key->policy : "readwrite");
      list_add(j, reach, &k, false, list);
    }
  }
  explicit_bzero(k.secret_key, sizeof k.secret_key);
}

static void list_stored(struct job *j, enum reach reach, const char *access_key, json_t *list) {
  const struct slice text = job_read(j, ACCESS_KEY_PREFIX, access_key);
  struct key_record k;
  if (text.data && key_record_parse(text, &k) == 0) list_add(j, reach, &k, true, list);
  explicit_bzero(k.secret_key, sizeof k.secret_key);
}

static json_t *list_of(struct job *j, enum reach reach) {
  const json_t *names = j->r.name ? NULL : job_names(j, ACCESS_KEY_PREFIX);
  json_t *list = json_array();
  list_configured(j, reach, list);
  if (j->r.name && json_array_size(list) == 0) list_stored(j, reach, j->r.name, list);
  for (size_t i = 0; i < json_array_size(names); i++)
    list_stored(j, reach, json_string_value(json_array_get(names, i)), list);
  return list;
}

static bool has_name(struct job *j) {
  return (j->r.name && access_key_valid(slice_str(j->r.name))) ||
         job_refuse(j, 400, "access_key is missing or none");
}

void keys_list(struct job *j) {
  static const char action[] = "admin:ListServiceAccounts";
  const enum reach reach = reach_of(j, action);
  const char *user = j->r.user && j->r.user[0] ? j->r.user : NULL;
  if (reach == REACH_NONE || (user && !needs_user(j, reach, user, action))) return;
  if (user && strlen(user) > CONFIG_NAME_BYTES_MAX) job_refuse(j, 400, "user is no name");
  if (j->r.secrets && reach != REACH_ALL) job_refuse(j, 403, "only root may see secrets");
  if (j->status != 0 || (j->r.name && !has_name(j))) return;
  json_t *list = list_of(j, reach);
  if (j->r.name && json_array_size(list) == 0) job_refuse(j, 404, "no such key");
  if (j->r.secrets)
    job_audit(j, "ListSecrets", j->r.name ? j->r.name : "*",
              user && user_name_valid(user) ? user : NULL, NULL);
  job_answer_list(j, "keys", list);
}

/* ---- fields ---- */

/* The JSON form allows what the list does, except that it grants nothing. It is written
 * for AWS's rules, whatever dialect the key had. */
static bool list_to_json(struct job *j, const struct key_policy *list, struct key_record *k) {
  json_t *statements = json_pack("[{s:s, s:s, s:s}]", "Effect", "Allow", "Action",
                                 "s3:ListAllMyBuckets", "Resource", "*");
  for (int write = 0; write < 2; write++) {
    json_t *resources = json_array();
    for (unsigned i = 0; i < list->count; i++) {
      const char *name = list->buckets[i].name;
      if (list->buckets[i].write != write) continue;
      job_append(j, resources, json_sprintf("arn:aws:s3:::%s", name));
      job_append(j, resources, json_sprintf("arn:aws:s3:::%s/*", name));
    }
    if (json_array_size(resources) > 0)
      job_append(j, statements,
                 json_pack("{s:s, s:o, s:O}", "Effect", "Allow", "Action",
                           write ? json_string("s3:*") : json_pack("[s, s]", "s3:Get*", "s3:List*"),
                           "Resource", resources));
    json_decref(resources);
  }
  json_t *doc = json_pack("{s:o}", "Statement", statements);
  const size_t len = json_dumpb(doc, k->policy, sizeof k->policy - 1, JSON_COMPACT);
  json_decref(doc);
  if (len == 0 || len >= sizeof k->policy) return job_refuse(j, 503, "out of memory");
  k->policy[len] = 0;
  k->dialect = DIALECT_AWS;
  return j->status == 0;
}

/* Checks the policy, so that a stored one can always be read back. */
static bool take_policy(struct job *j, struct key_record *k) {
  struct key_policy words;
  struct policy *json = NULL;
  const char *why = NULL;
  const bool had_document = k->policy[0] == '{';
  if (!job_has(j, "policy") && !job_has(j, "dialect")) return true;
  if (!job_take_text(j, "policy", k->policy, sizeof k->policy,
                     "policy: it is a text of up to 4096 bytes"))
    return false;
  if (!k->policy[0]) snprintf(k->policy, sizeof k->policy, "readwrite");
  key_policy_trim(k->policy);
  if (k->policy[0] == '{' && !had_document && k->dialect != DIALECT_MINIO)
    k->dialect = users_config(j->users)->server.dialect;
  if (!job_take_dialect(j, &k->dialect)) return false;
  const int err = s3_key_policy_parse(k->policy, k->dialect, &words, &json, &why);
  const bool good = job_check_policy(j, err, why, json) &&
                    (policy_suits_old_hosts(json) || job_needs_level(j, "this policy"));
  policy_free(json);
  if (!good) return false;
  const bool gives_list = job_has(j, "policy") && words.kind == KEY_POLICY_BUCKETS;
  return !gives_list || job_is_root(j) || list_to_json(j, &words, k);
}

static bool take_end(struct job *j, struct key_record *k) {
  const json_t *value = json_object_get(j->r.in, "expires");
  if (json_is_null(value)) k->expires_ms = 0;
  if (!value || json_is_null(value)) return true;
  if (xml_timestamp(slice_str(json_string_value(value)), &k->expires_ms) < 0)
    return job_refuse(j, 400, "expires: a time such as 2030-01-31T12:00:00Z, or null");
  k->expires_ms = MAX(k->expires_ms, UINT64_C(1));
  return job_needs_level(j, "a key with an end");
}

static bool take_fields(struct job *j, struct key_record *k) {
  if (!take_policy(j, k) || !take_end(j, k) || !job_take_flag(j, "enabled", &k->enabled) ||
      !job_take_label(j, "name", k->name, sizeof k->name) ||
      !job_take_label(j, "description", k->description, sizeof k->description) ||
      !job_take_text(j, "secret_key", k->secret_key, sizeof k->secret_key, PAIR_RULE))
    return false;
  const bool unchanged = !job_has(j, "secret_key") || (!k->secret_key[0] && !k->access_key[0]);
  return unchanged ||
         (strlen(k->secret_key) >= 8 &&
          display_text_valid(k->secret_key, CONFIG_SECRET_BYTES_MAX)) ||
         job_refuse(j, 400, PAIR_RULE);
}

/* ---- making ---- */

static bool take_pair(struct job *j, enum reach reach, struct key_record *k) {
  if (!k->access_key[0] != !k->secret_key[0] ||
      (k->access_key[0] && !access_key_valid(slice_str(k->access_key))))
    return job_refuse(j, 400, PAIR_RULE);
  if (k->access_key[0] && reach == REACH_OWN)
    return job_refuse(j, 403, "only an operator may choose the access key; leave the pair out");
  if (!k->access_key[0]) {
    struct key_record made;
    key_record_random(j->o->env, &made);
    memcpy(k->access_key, made.access_key, sizeof k->access_key);
    memcpy(k->secret_key, made.secret_key, sizeof k->secret_key);
    explicit_bzero(made.secret_key, sizeof made.secret_key);
    return true; /* It is not read, so the write demands that there is none. */
  }
  if (users_configured_key(j->users, slice_str(k->access_key)))
    return job_refuse(j, 409, "the configuration has that access key");
  return !job_read(j, ACCESS_KEY_PREFIX, k->access_key).data ||
         job_refuse(j, 409, "there is one of that name already");
}

static bool find_user(struct job *j, enum reach reach, struct key_record *k) {
  const struct principal *configured = users_configured(j->users, k->user);
  struct user_record u;
  if (configured) {
    memcpy(k->canonical_id, configured->canonical_id, sizeof k->canonical_id);
  } else {
    const struct slice text = job_read(j, USER_KEY_PREFIX, k->user);
    if (!text.data) return job_refuse(j, 404, "no such user");
    if (user_record_parse(text, &u) < 0) return job_refuse(j, 503, "%s", err_words(ERR_CORRUPT));
    memcpy(k->canonical_id, u.canonical_id, sizeof k->canonical_id);
  }
  /* The caller may be a user who has just been removed, and its name given to another. */
  return reaches(j, reach, k->user, k->canonical_id) || job_refuse(j, 404, "no such user");
}

static bool has_room(struct job *j) {
  json_t *own = list_of(j, REACH_OWN);
  const size_t count = json_array_size(own);
  json_decref(own);
  return count < DIRECTORY_OWN_KEYS_MAX ||
         job_refuse(j, 409, "you have %d keys already; remove one first", DIRECTORY_OWN_KEYS_MAX);
}

static bool key_new(struct job *j, struct key_record *k) {
  static const char action[] = "admin:CreateServiceAccount";
  const enum reach reach = reach_of(j, action);
  const struct principal *caller = j->r.caller ? j->r.caller->principal : NULL;
  if (reach == REACH_NONE || !needs_no_limit(j)) return false;
  if (caller && !caller->is_external) memcpy(k->user, caller->name, sizeof k->user);
  if (!job_take_text(j, "user", k->user, sizeof k->user, USER_RULE) || !user_name_valid(k->user))
    return job_refuse(j, 400, USER_RULE);
  return needs_user(j, reach, k->user, action) &&
         job_take_text(j, "access_key", k->access_key, sizeof k->access_key, PAIR_RULE) &&
         take_fields(j, k) && take_pair(j, reach, k) && find_user(j, reach, k) &&
         (reach != REACH_OWN || has_room(j));
}

void keys_create(struct job *j) {
  struct key_record k = {.policy = "readwrite", .enabled = true};
  k.created_ms = env_wall_ms(j->o->env);
  if (key_new(j, &k)) {
    key_record_write(&k, &j->text);
    job_audit_policy(j, "CreateKey", k.access_key, k.user, k.policy, k.dialect);
    job_write(j, ACCESS_KEY_PREFIX, k.access_key, "created",
              json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "access_key", k.access_key, "secret_key",
                        k.secret_key, "user", k.user, "policy", k.policy, "name", k.name, "expires",
                        time_of(k.expires_ms)));
    job_describe_policy(j, j->answer, k.policy, k.dialect);
  }
  explicit_bzero(k.secret_key, sizeof k.secret_key);
}

/* ---- changing ---- */

/* A key out of the caller's reach is as one that does not exist. Root may remove a broken
 * record. */
static bool key_existing(struct job *j, const char *action, struct key_record *k) {
  const enum reach reach = reach_of(j, action);
  if (reach == REACH_NONE || !has_name(j)) return false;
  if (reach != REACH_OWN && users_configured_key(j->users, slice_str(j->r.name)))
    return job_refuse(j, 409, "the configuration has it: change it there");
  const struct slice text = job_read(j, ACCESS_KEY_PREFIX, j->r.name);
  const int err = text.data ? key_record_parse(text, k) : ERR_NO_SUCH_KEY;
  if (err == ERR_CORRUPT && reach == REACH_ALL)
    return j->r.verb == DIRECTORY_REMOVE || job_refuse(j, 503, "%s", err_words(err));
  return (err == 0 && reaches(j, reach, k->user, k->canonical_id)) ||
         job_refuse(j, 404, "no such key");
}

static bool may_widen(struct job *j, const struct key_record *k) {
  struct key_policy words;
  const bool opens = key_policy_parse(k->policy, &words) == 0 && words.kind == KEY_POLICY_BUCKETS;
  return needs_no_limit(j) &&
         (!opens || job_is_root(j) ||
          job_refuse(j, 403, "root has opened buckets to this key, so only root may renew it"));
}

static void key_change(struct job *j, struct key_record *k) {
  const bool policy = job_has(j, "policy") || job_has(j, "dialect");
  const bool terms = policy || job_has(j, "expires") || job_has(j, "secret_key");
  const bool more = terms || job_has(j, "name") || job_has(j, "description"),
             flag = job_has(j, "enabled");
  if (!more && !flag)
    job_refuse(
        j, 400,
        "enabled: true or false; or name, description, expires, policy, dialect or secret_key");
  if ((terms || (flag && k->enabled)) && !may_widen(j, k)) return;
  k->times_disabled += flag && !k->enabled;
  key_record_write(k, &j->text);
  job_audit_policy(j,
                   more         ? "ChangeKey"
                   : k->enabled ? "EnableKey"
                                : "DisableKey",
                   j->r.name, k->user, k->policy, k->dialect);
  job_write(j, ACCESS_KEY_PREFIX, j->r.name,
            more         ? "changed"
            : k->enabled ? "enabled"
                         : "disabled",
            json_pack("{s:s}", "status", "changed"));
  if (policy) job_describe_policy(j, j->answer, k->policy, k->dialect);
}

void keys_change(struct job *j) {
  struct key_record k = {.enabled = false};
  char secret[sizeof k.secret_key];
  if (key_existing(j, "admin:UpdateServiceAccount", &k)) {
    memcpy(secret, k.secret_key, sizeof secret);
    if (take_fields(j, &k)) {
      k.times_disabled += strcmp(secret, k.secret_key) != 0; /* This ends its tokens. */
      key_change(j, &k);
    }
  }
  explicit_bzero(secret, sizeof secret);
  explicit_bzero(k.secret_key, sizeof k.secret_key);
}

void keys_remove(struct job *j) {
  struct key_record k = {.enabled = false};
  if (key_existing(j, "admin:RemoveServiceAccount", &k)) {
    job_audit(j, "RemoveKey", j->r.name, k.user, k.policy);
    job_write(j, ACCESS_KEY_PREFIX, j->r.name, "removed", NULL);
  }
  explicit_bzero(k.secret_key, sizeof k.secret_key);
}
