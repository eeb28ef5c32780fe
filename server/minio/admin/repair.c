/* repair.c: gives the dialect minio to the users and service accounts that an init script repeats.
 *
 * Releases without dialects stored them as aws. A change of dialect changes rights, so it happens
 * only if the caller could also make it with `kofn user set` or `kofn key set`. */
#include "server/identity/operator.h"
#include "server/minio/admin/handlers.h"

static _waits_ bool repair(struct madmin_call *call, enum directory_kind kind, const char *name) {
  return madmin_change(call, kind, name,
                       json_pack("{s:s}", "dialect", dialect_name(DIALECT_MINIO)));
}

/* ---- users ---- */

static bool may_attach(const struct madmin_call *call) {
  const enum policy_verdict verdict = madmin_judge(call, "admin:AttachUserOrGroupPolicy");
  return verdict == POLICY_ALLOW ||
         (verdict == POLICY_NOTHING && madmin_may(call, "admin:UpdatePolicyAssociation"));
}

_waits_ bool madmin_repair_user(struct madmin_call *call, const json_t *user) {
  const char *name = madmin_text(user, "name");
  json_auto_t *key = nullptr;
  if (!json_is_false(json_object_get(user, "create_buckets")) || madmin_entry_is_minio(user) ||
      !may_attach(call))
    return true;
  if (!madmin_peek(call, DIRECTORY_KEYS, name, &key)) return false;
  /* A user that mc created has an access key of its own name, and that key has no label. */
  const bool by_mc = strcmp(madmin_text(key, "user"), name) == 0 && !madmin_text(key, "name")[0];
  return !by_mc || repair(call, DIRECTORY_USERS, name);
}

/* ---- service accounts ---- */

static bool same_field(const json_t *key, const json_t *asked, const char *field) {
  return json_equal(json_object_get(key, field), json_object_get(asked, field));
}

static bool same_policy(const json_t *key, const json_t *asked) {
  const char *stored = madmin_text(key, "policy"), *written = madmin_text(asked, "policy");
  if (strcmp(stored, written) == 0) return true;
  json_auto_t *a = json_loads(stored, 0, nullptr);
  json_auto_t *b = json_loads(written, 0, nullptr);
  return json_equal(a, b);
}

static bool may_update(const struct madmin_call *call, const json_t *key) {
  const struct s3_identity *caller = call->op->identity;
  return madmin_may(call, "admin:UpdateServiceAccount") && !s3_identity_is_limited(caller) &&
         (operator_is_root(caller) || strcmp(madmin_text(key, "user"), S3_ROOT_NAME) != 0);
}

_waits_ bool madmin_repair_key(struct madmin_call *call, const json_t *key, const json_t *asked) {
  const bool due = madmin_is_service_account(key) && !madmin_entry_is_minio(key) &&
                   may_update(call, key) && same_field(key, asked, "user") &&
                   same_field(key, asked, "secret_key") && same_policy(key, asked);
  return !due || repair(call, DIRECTORY_KEYS, madmin_text(key, "access_key"));
}
