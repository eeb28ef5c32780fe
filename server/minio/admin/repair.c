/* repair.c: gives the dialect minio to the users and service accounts that an init script repeats.
 *
 * Releases without dialects stored them as aws. A change of dialect changes rights, so it happens
 * only if the caller could also make it with `kofn user set` or `kofn key set`. */
#include "server/identity/operator.h"
#include "server/minio/admin/handlers.h"

static void repair_done(struct madmin_call *call, json_t *found) {
  call->after_repair(call);
}

static void repair(struct madmin_call *call, enum directory_kind kind, const char *name) {
  json_t *in = json_pack("{s:s}", "dialect", dialect_name(DIALECT_MINIO));
  madmin_ask(call, (struct directory_request){kind, DIRECTORY_CHANGE, name, .in = in}, repair_done);
}

/* ---- users ---- */

/* A user that mc created has an access key of its own name, and that key has no label. */
static void user_has_key(struct madmin_call *call, json_t *key) {
  const char *user = madmin_text(key, "user");
  if (key && strcmp(user, madmin_text(key, "access_key")) == 0 && !madmin_text(key, "name")[0])
    repair(call, DIRECTORY_USERS, user);
  else
    repair_done(call, NULL);
}

static bool may_attach(const struct madmin_call *call) {
  const enum policy_verdict verdict = madmin_judge(call, "admin:AttachUserOrGroupPolicy");
  return verdict == POLICY_ALLOW ||
         (verdict == POLICY_NOTHING && madmin_may(call, "admin:UpdatePolicyAssociation"));
}

void madmin_repair_user(struct madmin_call *call, const json_t *user, madmin_step *next) {
  call->after_repair = next;
  if (json_is_false(json_object_get(user, "create_buckets")) && !madmin_entry_is_minio(user) &&
      may_attach(call))
    madmin_peek(call, DIRECTORY_KEYS, madmin_text(user, "name"), user_has_key);
  else
    next(call);
}

/* ---- service accounts ---- */

static bool same_field(const json_t *key, const json_t *asked, const char *field) {
  return json_equal(json_object_get(key, field), json_object_get(asked, field));
}

static bool same_policy(const json_t *key, const json_t *asked) {
  const char *stored = madmin_text(key, "policy"), *written = madmin_text(asked, "policy");
  if (strcmp(stored, written) == 0) return true;
  json_t *a = json_loads(stored, 0, NULL), *b = json_loads(written, 0, NULL);
  const bool same = json_equal(a, b);
  json_decref(a);
  json_decref(b);
  return same;
}

static bool may_update(const struct madmin_call *call, const json_t *key) {
  const struct s3_identity *caller = call->op->identity;
  return madmin_may(call, "admin:UpdateServiceAccount") && !s3_identity_is_limited(caller) &&
         (operator_is_root(caller) || strcmp(madmin_text(key, "user"), S3_ROOT_NAME) != 0);
}

void madmin_repair_key(struct madmin_call *call, const json_t *key, const json_t *asked,
                       madmin_step *next) {
  call->after_repair = next;
  if (madmin_is_service_account(key) && !madmin_entry_is_minio(key) && may_update(call, key) &&
      same_field(key, asked, "user") && same_field(key, asked, "secret_key") &&
      same_policy(key, asked))
    repair(call, DIRECTORY_KEYS, madmin_text(key, "access_key"));
  else
    next(call);
}
