/* tombstones.c: what the directory remembers of removed users and revoked secrets. See txn.h.
 *
 *   removed/NAME             the canonical id of the last removed user of that name
 *   revoked/ACCESS_KEY/TAG   exists once that secret of the access key was removed or replaced
 *   term/ACCESS_KEY/TAG      exists once that expiry, or the inline policy readwrite, was replaced
 *
 * A tombstone is written before the change that it records, and is never deleted. If the change
 * then fails, the tombstone has no effect, because it is read only to bring something back. */
#include "server/identity/directory/tombstones.h"

#include "codec/sum/digest.h"
#include "config/util/format.h"
#include "server/identity/directory/txn.h"
#include "server/identity/policy/policy_grantee.h"
#include "storage/await/iter.h"

#define REMOVED_PREFIX "removed/"
#define REVOKED_PREFIX "revoked/"
#define TERM_PREFIX "term/"
#define PAIR_NAME_BYTES (CONFIG_ACCESS_KEY_BYTES_MAX + sizeof "/123456")
_Static_assert(sizeof REVOKED_PREFIX + PAIR_NAME_BYTES <= USERS_KEY_BYTES_MAX, "the name fits");

bool tombstones_are_kept(const struct txn *t) {
  return object_layer_level(t->o) >= LEVEL_SECRETS && !t->too_full;
}

static _waits_ int tombstone_exists(struct users *users, const char *prefix, const char *name) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  const int err = await_doc_read(users_layer(users), &users_set, slice_str(key), &doc);
  return err == 0 ? 1 : err == ERR_NO_SUCH_KEY ? 0 : err;
}

/* ---- access keys ---- */

/* The tag tells one key's secrets apart, but is too short to recover a secret from. */
static void pair_name(const char *access_key, const char *secret, char out[PAIR_NAME_BYTES]) {
  uint8_t mac[SHA256_LEN];
  hmac_sha256(slice_str(secret), slice_str(access_key), mac);
  snprintf(out, PAIR_NAME_BYTES, "%s/%02x%02x%02x", access_key, mac[0], mac[1], mac[2]);
}

static _waits_ bool pair_write(struct txn *t, const char *prefix, const char *value) {
  char name[PAIR_NAME_BYTES];
  if (!tombstones_are_kept(t) || t->r.at_start) return true;
  pair_name(t->r.name, value, name);
  return txn_write_ahead(t, prefix, name, SLICE_LIT("{}"));
}

static _waits_ int pair_exists(struct users *users, const char *prefix, const char *access_key,
                               const char *value) {
  char name[PAIR_NAME_BYTES];
  pair_name(access_key, value, name);
  return tombstone_exists(users, prefix, name);
}

_waits_ bool tombstone_write_secret(struct txn *t, const struct key_record *k) {
  return pair_write(t, REVOKED_PREFIX, k->secret_key);
}

_waits_ bool tombstone_write_change(struct txn *t, const struct key_record *old,
                                    const struct key_record *k) {
  if (strcmp(old->secret_key, k->secret_key) != 0 && !tombstone_write_secret(t, old)) return false;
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
  if (!tombstones_are_kept(t)) return true;
  const char *id = user_record_parse(record, &u) == 0 ? u.canonical_id : "unknown";
  return txn_write_ahead(t, REMOVED_PREFIX, t->r.name, slice_str(id));
}

/* Returns 1 or 0, or an error. In the dialect minio, a bucket's policy gives users nothing. */
static _waits_ int bucket_grants(struct txn *t, const struct bucket_info *b, const char *user) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  if (id128_is_zero(&b->settings) || b->dialect == DIALECT_MINIO) return 0;
  int err = await_bucket_settings_read(t->o, &b->settings, &doc);
  if (err < 0) return err;
  json_auto_t *settings = json_loadb((const char *)doc.text.data, doc.text.len, 0, NULL);
  const char *text = json_string_value(json_object_get(settings, "policy")), *why;
  if (!text) return settings ? 0 : ERR_CORRUPT;
  struct policy *policy = NULL;
  err = policy_parse(slice_str(text), b->dialect, &policy, &why);
  if (err < 0) return err;
  const bool grants = policy_grants_to_name(policy, slice_str(user));
  policy_free(policy);
  return grants;
}

_waits_ bool tombstone_check_user(struct txn *t, const struct user_record *u) {
  struct slice id;
  if (!txn_read(t, REMOVED_PREFIX, u->name, &id)) return false;
  if (!id.data || slice_eq(id, slice_str(u->canonical_id))) return true;
  _cleanup_(iter_free) struct iter it = {t->o};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    if (json_object_get(t->r.declared_buckets, b->name)) continue;
    const int grants = bucket_grants(t, b, u->name);
    t->retryable = grants == ERR_NO_SUCH_KEY; /* The settings have just been replaced. */
    if (grants < 0)
      return txn_refuse(t, DIRECTORY_UNAVAILABLE,
                        "cannot check the bucket %s for grants to a removed user of this name: %s",
                        b->name, err_words(grants));
    if (grants)
      return txn_refuse(t, DIRECTORY_NAME_GRANTED,
                        "the policy of the bucket %s grants access to a removed user of this name; "
                        "take the name out of it, or restore that user with the canonical id %.*s",
                        b->name, (int)id.len, (const char *)id.data);
  }
  return it.err == 0 || txn_fail(t, it.err);
}
