/* authorize.c: see authorize.h. */
#include "server/s3/authorize/authorize.h"

#include <stdlib.h>

#include "server/policy/policy.h"
#include "server/s3/authorize/actions.h"
#include "server/s3/authorize/values.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"

#define ARN_S3 "arn:aws:s3:::"
#define MAY_ARN_BYTES_MAX (sizeof ARN_S3 + S3_BUCKET_NAME_MAX + 1 + OBJECT_KEY_BYTES_MAX)

struct s3_may {
  struct s3_op *op;
  struct bucket_info bucket;
  struct slice key;
  struct object_version version;
  bool named; /* one version is asked for */
  const char *action;
  bool deny_only; /* The action needs no Allow. */
  bool is_target; /* This is the decision about the request's own action. */
  void (*cb)(void *arg, int err);
  void *arg;
  struct s3_settings *settings;
  struct slice item_etag, copied_tags;
  struct s3_values values;
  /* What the object itself says, once it was read. */
  int missing;        /* the error that says so */
  bool foreign, mine; /* The object is not the bucket owner's; it is the caller's. */
  unsigned object_grants;
};

/* ---- the caller ---- */

static bool asks_anonymous(const struct s3_op *op) {
  return !op->identity;
}

static bool asks_as_owner(const struct s3_op *op, const struct bucket_info *bucket) {
  return s3_identity_owns(op->identity, bucket);
}

static struct policy_principal principal_of(const struct s3_op *op) {
  const struct s3_identity *i = op->identity;
  if (!i) return (struct policy_principal){.anonymous = true};
  return (struct policy_principal){.name = slice_str(i->name),
                                   .canonical_id = slice_str(i->canonical_id),
                                   .access_key = slice_str(i->access_key)};
}

/* ---- what conditions see ---- */

/* Returns the keys that the bucket's policy or the access key's policy mentions. */
static uint64_t keys_used(const struct s3_op *op, const struct s3_settings *settings) {
  return policy_keys_used(settings ? settings->policy : NULL) |
         policy_keys_used(op->identity ? op->identity->json : NULL);
}

static const struct slice no_tags = {NULL, 0};

static void may_collect(struct s3_may *m, struct slice stored_tags) {
  struct s3_subject subject = {.op = m->op,
                               .bucket = &m->bucket,
                               .version = m->named ? &m->version : NULL,
                               .item_etag = m->item_etag,
                               .stored_tags = stored_tags,
                               .copied_tags = m->copied_tags};
  s3_values_collect(&m->values, &subject, keys_used(m->op, m->settings));
}

/* ---- deciding ---- */

/* The owner can always mend a policy that denies all users, and "*" never opens it to others. */
static bool mends_policy(const char *action) {
  return strcmp(action, "s3:GetBucketPolicy") == 0 || strcmp(action, "s3:PutBucketPolicy") == 0 ||
         strcmp(action, "s3:DeleteBucketPolicy") == 0;
}

/* What policies are asked; the resource stands in `arn`. */
static struct policy_request may_request(const struct s3_may *m, const char *action,
                                         struct slice key, uint8_t arn[MAY_ARN_BYTES_MAX]) {
  struct slice name = slice_str(m->bucket.name);
  size_t len = strlen(ARN_S3);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(arn, ARN_S3, len);
  if (name.len > 0) memcpy(arn + len, name.data, name.len);
  len += name.len;
  if (key.len > 0) {
    arn[len++] = '/';
    memcpy(arn + len, key.data, key.len);
    len += key.len;
  }
  return (struct policy_request){.principal = principal_of(m->op),
                                 .action = slice_str(action),
                                 .resource = slice_of(arn, len),
                                 .values = m->values.items,
                                 .value_count = m->values.count,
                                 .by_name = mends_policy(action)};
}

static enum s3_verdict key_verdict(const struct s3_may *m, const char *action, struct slice key) {
  uint8_t arn[MAY_ARN_BYTES_MAX];
  const struct s3_identity *i = m->op->identity;
  if (!i) return S3_VERDICT_NONE;
  if (!i->json) return s3_identity_verdict(i, action, m->bucket.name);
  struct policy_request r = may_request(m, action, key, arn);
  return s3_identity_json_verdict(i, &r);
}

static enum policy_verdict may_policy(struct s3_may *m, const char *action, struct slice key) {
  uint8_t arn[MAY_ARN_BYTES_MAX];
  const struct s3_settings *c = m->settings;
  if (!c->policy) return POLICY_NOTHING;
  struct policy_request r = may_request(m, action, key, arn);
  enum policy_verdict verdict = policy_eval(c->policy, &r);
  /* Under RestrictPublicBuckets a public policy admits only the owner. */
  if (verdict == POLICY_ALLOW && c->restrict_public && policy_is_public(c->policy) &&
      !asks_as_owner(m->op, &m->bucket))
    return POLICY_NOTHING;
  return verdict;
}

/* ---- ACLs ---- */

/* Actions that a grant allows; the other ones are for owners and policies. */
static const struct {
  const char *action;
  bool of_object; /* the object's ACL decides, not the bucket's */
  unsigned permission;
} grants[] = {{"s3:GetObject", true, S3_GRANT_READ},
              {"s3:GetObjectVersion", true, S3_GRANT_READ},
              {"s3:GetObjectAcl", true, S3_GRANT_READ_ACP},
              {"s3:GetObjectVersionAcl", true, S3_GRANT_READ_ACP},
              {"s3:PutObjectAcl", true, S3_GRANT_WRITE_ACP},
              {"s3:PutObjectVersionAcl", true, S3_GRANT_WRITE_ACP},
              {"s3:ListBucket", false, S3_GRANT_READ},
              {"s3:ListBucketVersions", false, S3_GRANT_READ},
              {"s3:ListBucketMultipartUploads", false, S3_GRANT_READ},
              {"s3:PutObject", false, S3_GRANT_WRITE},
              {"s3:DeleteObject", false, S3_GRANT_WRITE},
              {"s3:AbortMultipartUpload", false, S3_GRANT_WRITE},
              {"s3:ListMultipartUploadParts", false, S3_GRANT_WRITE},
              {"s3:GetBucketAcl", false, S3_GRANT_READ_ACP},
              {"s3:PutBucketAcl", false, S3_GRANT_WRITE_ACP}};

/* Returns whether the object's own owner and ACL decide this action. */
static bool is_of_object(const char *action) {
  size_t len = strlen(action);
  return strncmp(action, "s3:GetObject", strlen("s3:GetObject")) == 0 ||
         (strstr(action, "Object") && len > 7 &&
          (strcmp(action + len - 3, "Acl") == 0 || strcmp(action + len - 7, "Tagging") == 0));
}

static enum s3_acls may_acls(const struct s3_may *m) {
  return s3_acls_in(m->op->s3, m->settings->text[S3_SECTION_OWNERSHIP]);
}

static unsigned acl_grants(const struct s3_may *m, struct slice acl, bool owner) {
  const struct s3_identity *i = m->op->identity;
  struct s3_grants_asker asker = {.canonical_id = i ? i->canonical_id : NULL,
                                  .owner = owner,
                                  .bucket_owner = asks_as_owner(m->op, &m->bucket),
                                  .no_public = m->settings->ignore_acls};
  return may_acls(m) == S3_ACLS_NONE ? 0 : s3_grants_of(acl, &asker);
}

static bool acl_allows(const struct s3_may *m, const char *action) {
  for (size_t i = 0; i < ARRAY_LEN(grants); i++) {
    if (strcmp(action, grants[i].action) != 0) continue;
    struct slice acl = m->settings->text[S3_SECTION_ACL];
    bool owner = asks_as_owner(m->op, &m->bucket);
    unsigned granted = grants[i].of_object ? m->object_grants : acl_grants(m, acl, owner);
    return granted & grants[i].permission;
  }
  return false;
}

static bool may_action(struct s3_may *m, const char *action, struct slice key) {
  bool owner = asks_as_owner(m->op, &m->bucket);
  if (m->foreign && is_of_object(action))
    owner = m->mine || (m->op->identity && m->op->identity->is_root);
  enum s3_verdict key_says = key_verdict(m, action, key);
  if (key_says == S3_VERDICT_DENY) return false;
  if (owner && mends_policy(action)) return true;
  enum policy_verdict verdict = may_policy(m, action, key);
  if (verdict == POLICY_DENY) return false;
  bool allowed = verdict == POLICY_ALLOW || key_says == S3_VERDICT_ALLOW;
  return allowed || owner || acl_allows(m, action);
}

/* Returns whether a statement of either policy denies the action. */
static bool may_denied(struct s3_may *m, const char *action) {
  uint8_t arn[MAY_ARN_BYTES_MAX];
  const struct s3_identity *i = m->op->identity;
  struct policy_request r = may_request(m, action, m->key, arn);
  return (i && i->json && policy_eval(i->json, &r) == POLICY_DENY) ||
         (m->settings && may_policy(m, action, m->key) == POLICY_DENY);
}

static bool may_passes(struct s3_may *m) {
  return m->deny_only ? !may_denied(m, m->action) : may_action(m, m->action, m->key);
}

/* A caller that may list a key may learn that it is missing. */
static bool may_know(struct s3_may *m, struct slice key) {
  struct slice whole = {NULL, 0};
  if (keys_used(m->op, m->settings)) s3_values_add(&m->values, "s3:prefix", key);
  return m->values.err == 0 && may_action(m, "s3:ListBucket", whole);
}

static void may_report(struct s3_may *m, int err) {
  if (err == 0) err = m->values.err;
  if (err == 0 && !may_passes(m)) {
    /* A denied PUT or DELETE is denied whether or not the key exists. */
    bool told = m->missing < 0 && is_of_object(m->action) && may_know(m, m->key);
    err = told ? m->missing : ERR_REFUSED;
  }
  m->cb(m->arg, err);
  s3_settings_unref(m->settings);
  s3_values_free(&m->values);
  free(m);
}

static bool may_wants_tags(const struct s3_may *m) {
  const struct s3_identity *i = m->op->identity;
  return (m->settings->policy && policy_wants_tags(m->settings->policy)) ||
         (i && i->json && policy_wants_tags(i->json));
}

/* Takes the tags, ACL and owner from the object. */
static void may_learn(struct s3_may *m, const struct row *row) {
  struct slice owner = row_attr_find(row, S3_OWNER_ATTR);
  const struct s3_identity *i = m->op->identity;
  m->foreign = owner.data && may_acls(m) == S3_ACLS_ALL;
  m->mine = m->foreign ? i && slice_eq(owner, slice_str(i->canonical_id))
                       : asks_as_owner(m->op, &m->bucket);
  m->object_grants = acl_grants(m, row_attr_find(row, S3_ACL_ATTR), m->mine);
  may_collect(m, row_attr_find(row, S3_TAGS_ATTR));
}

static void may_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_may *m = arg;
  if (err == 0) {
    struct byte_writer *kept = &m->op->authorize.stored_tags;
    struct slice tags = row_attr_find(row, S3_TAGS_ATTR);
    may_learn(m, row);
    if (m->is_target && tags.data && may_wants_tags(m)) {
      kept->max = tags.len;
      put_bytes(kept, tags);
      if (kept->failed) err = ERR_SLOW_DOWN;
    }
    object_get_close(get);
  }
  if (err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION || err == ERR_DELETE_MARKER)
    m->missing = err;
  may_report(m, m->missing < 0 ? 0 : err);
}

static void may_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_may *m = arg;
  s3_version_now(m->op->s3, &m->bucket, m->key, get, err, row, may_known, m);
}

static void may_done(void *arg, int err, bool sent_any) {}

static const struct object_get_ops may_get_ops = {may_found, may_done};

/* The object is read only if it can change the verdict. */
static bool may_wants_object(struct s3_may *m) {
  if (m->key.len == 0) return false;
  if (may_wants_tags(m)) return true;
  return !m->deny_only && is_of_object(m->action) &&
         (may_acls(m) == S3_ACLS_ALL || !may_action(m, m->action, m->key));
}

static void may_configured(void *arg, int err, struct s3_settings *settings) {
  struct s3_may *m = arg;
  struct object_get *get;
  m->settings = settings;
  if (err < 0) {
    may_report(m, err);
    return;
  }
  may_collect(m, no_tags);
  if (!may_wants_object(m))
    may_report(m, 0);
  else if (object_get_version_start(m->op->s3->objects, &m->bucket, m->key,
                                    m->named ? &m->version : NULL, false, &may_get_ops, m,
                                    &get) < 0)
    may_report(m, ERR_SLOW_DOWN);
}

static void may_start(struct s3_may asked, const struct object_version *version) {
  struct s3_may *m = malloc(sizeof *m);
  if (!m) {
    asked.cb(asked.arg, ERR_SLOW_DOWN);
    return;
  }
  *m = asked;
  m->named = version != NULL;
  if (version) m->version = *version;
  s3_settings_get(m->op->s3, &m->bucket, may_configured, m);
}

void s3_may(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
            const struct object_version *version, const char *action,
            void (*cb)(void *arg, int err), void *arg) {
  s3_may_if_match(op, bucket, key, version, (struct slice){NULL, 0}, action, cb, arg);
}

void s3_may_if_match(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
                     const struct object_version *version, struct slice etag, const char *action,
                     void (*cb)(void *arg, int err), void *arg) {
  may_start((struct s3_may){.op = op,
                            .bucket = *bucket,
                            .key = key,
                            .item_etag = etag,
                            .action = action,
                            .cb = cb,
                            .arg = arg},
            version);
}

void s3_may_unless_denied(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
                          const struct object_version *version, const char *action,
                          void (*cb)(void *arg, int err), void *arg) {
  may_start((struct s3_may){.op = op,
                            .bucket = *bucket,
                            .key = key,
                            .action = action,
                            .deny_only = true,
                            .cb = cb,
                            .arg = arg},
            version);
}

/* ---- more about the request's own target, without I/O ---- */

/* The caller collects the values and frees them. A route without a look-up has no settings. */
static struct s3_may may_of_target(struct s3_op *op) {
  struct s3_may m = {.op = op, .bucket = op->bucket, .key = op->key, .settings = op->settings};
  memcpy(m.bucket.name, op->bucket_name, sizeof m.bucket.name);
  return m;
}

static bool authorize_may_know(struct s3_op *op) {
  struct s3_may m = may_of_target(op);
  may_collect(&m, no_tags);
  bool may = may_know(&m, op->key);
  s3_values_free(&m.values);
  return may;
}

/* Judges an action on what the request makes, so the owner and ACL of an object that it replaces
 * have no say. The grant WRITE includes the new object's ACL and tags, but not its lock. */
static bool may_bring(struct s3_may *m, const char *action) {
  if (key_verdict(m, action, m->key) == S3_VERDICT_DENY) return false;
  if (!m->settings || may_action(m, action, m->key)) return true;
  return is_of_object(action) && acl_allows(m, "s3:PutObject") && !may_denied(m, action);
}

/* Clients read the action from these words: Terraform then sets a new bucket's tags another way. */
static enum s3_error refuse_action(struct s3_op *op, const char *action) {
  STAT_ADD(op->s3->stats.unauthorized, 1);
  return s3_refuse(op, S3E_ACCESS_DENIED,
                   "The caller is not authorized to perform: %s on this resource.", action);
}

/* Each of `needed` must be allowed, and `undenied`, unless it is NULL, must not be denied. */
static enum s3_error authorize_more(struct s3_op *op, const char *const *needed, unsigned count,
                                    const char *undenied, struct slice copied_tags) {
  if (count == 0 && !undenied) return S3E_NONE;
  const struct byte_writer *stored = &op->authorize.stored_tags;
  struct s3_may m = may_of_target(op);
  m.copied_tags = copied_tags;
  may_collect(&m, slice_of(stored->data, stored->len));
  enum s3_error refused = m.values.err < 0 ? s3_op_error(op, m.values.err, true) : S3E_NONE;
  for (unsigned i = 0; i < count && !refused; i++)
    if (!may_bring(&m, needed[i])) refused = refuse_action(op, needed[i]);
  if (!refused && undenied && may_denied(&m, undenied)) refused = refuse_action(op, undenied);
  s3_values_free(&m.values);
  return refused;
}

enum s3_error s3_authorize_copied_tags(struct s3_op *op, struct slice tags) {
  static const char *const needed[] = {"s3:PutObjectTagging"};
  return authorize_more(op, needed, ARRAY_LEN(needed), "s3:PutObject", tags);
}

enum s3_error s3_authorize_bucket_tags(struct s3_op *op) {
  static const char *const needed[] = {"s3:TagResource"};
  return authorize_more(op, needed, ARRAY_LEN(needed), "s3:PutBucketTagging", no_tags);
}

bool s3_may_see(struct s3_op *op, const struct row *row, const char *action) {
  struct s3_may m = may_of_target(op);
  may_learn(&m, row);
  bool may = m.values.err == 0 && may_action(&m, s3_action_for_version(op, action), op->key);
  s3_values_free(&m.values);
  return may;
}

/* ---- the request itself ---- */

/* s3:GetObject gives an object's attributes, as HEAD does, unless their own action is denied. */
static enum s3_error authorize_further(struct s3_op *op) {
  const char *needed[S3_FURTHER_ACTIONS_MAX], *attributes = "s3:GetObjectAttributes";
  if (!s3_operation_is(op, "GetObjectAttributes"))
    return authorize_more(op, needed, s3_actions_further(op, needed), NULL, no_tags);
  enum s3_error refused = authorize_more(op, NULL, 0, attributes, no_tags);
  return refused ? refused
                 : authorize_more(op, NULL, 0, s3_action_for_version(op, attributes), no_tags);
}

static void authorize_done(void *arg, int err) {
  struct s3_op *op = arg;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  if (err == ERR_REFUSED) {
    STAT_ADD(op->s3->stats.unauthorized, 1);
    s3_answer_error(op, S3E_ACCESS_DENIED);
    return;
  }
  enum s3_error refused = err < 0 ? s3_op_error(op, err, true) : authorize_further(op);
  if (refused) {
    s3_answer_refusal(op, refused);
    return;
  }
  op->authorize.hide_missing = op->key.len > 0 && op->route->lookup && !authorize_may_know(op);
  op->authorize.next(op);
}

/* The client names the owner that it expects, lest it writes to a stranger's bucket. */
static bool is_expected_owner(const struct s3_op *op) {
  struct slice expected = http_header_find(op->req, "x-amz-expected-bucket-owner");
  return !expected.data || slice_eq(expected, slice_str(op->bucket.owner));
}

static void authorize_in_bucket(struct s3_op *op) {
  const char *action = s3_action_for_version(op, op->route->action);
  struct object_version version;
  bool named = false;
  /* The handler refuses what is no version id. */
  if (s3_version_asked(op, &version, &named) > 0) named = false;
  op->refusal = NULL;
  if (!is_expected_owner(op))
    authorize_done(op, ERR_REFUSED);
  else if (action)
    may_start((struct s3_may){.op = op,
                              .bucket = op->bucket,
                              .key = op->key,
                              .action = action,
                              .is_target = true,
                              .cb = authorize_done,
                              .arg = op},
              named ? &version : NULL);
  else
    authorize_done(op, asks_anonymous(op) && !op->settings->policy ? ERR_REFUSED : 0);
}

/* Without a bucket only the access key has a say. */
static bool authorize_bare(struct s3_op *op) {
  if (asks_anonymous(op)) return false;
  struct s3_may m = may_of_target(op);
  may_collect(&m, no_tags);
  bool may = m.values.err == 0 && key_verdict(&m, op->route->action, m.key) != S3_VERDICT_DENY;
  s3_values_free(&m.values);
  return may;
}

static void authorize_decide(struct s3_op *op, struct slice body) {
  if (op->route->lookup)
    authorize_in_bucket(op);
  else
    authorize_done(op, authorize_bare(op) ? 0 : ERR_REFUSED);
}

/* The body is read before the decision only if a policy asks about its contents. The limit is the
 * largest of those operations, and the handler applies its own afterwards. */
static void authorize_begin(struct s3_op *op) {
  if (op->settings && op->settings->cors) (void)s3_cors_answer(op->settings->cors, op->req, false);
  if (s3_values_need_body(op, keys_used(op, op->settings)))
    s3_body_read(op, S3_TAGS_XML_BYTES_MAX, authorize_decide);
  else
    authorize_decide(op, (struct slice){NULL, 0});
}

void s3_authorize(struct s3_op *op, void (*next)(struct s3_op *op)) {
  op->authorize.next = next;
  if (op->route->lookup)
    s3_settings_need(op, authorize_begin);
  else
    authorize_begin(op);
}

/* ---- OPTIONS, which clients do not sign ---- */

static void preflight_configured(struct s3_op *op) {
  struct slice none = {NULL, 0};
  if (!op->settings->cors)
    s3_answer_error_words(op, S3E_ACCESS_FORBIDDEN,
                          "CORSResponse: CORS is not enabled for this bucket.");
  else if (!s3_cors_answer(op->settings->cors, op->req, true))
    s3_answer_error_words(
        op, S3E_ACCESS_FORBIDDEN,
        "CORSResponse: This CORS request is not allowed. This is usually because the evaluation of "
        "Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers "
        "are not whitelisted by the resource's CORS spec.");
  else
    s3_answer(op, 200, none);
}

static void preflight_found_bucket(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  if (err < 0) {
    s3_answer_error(op, s3_op_error(op, err, true));
    return;
  }
  op->bucket = *info;
  s3_settings_need(op, preflight_configured);
}

void s3_preflight(struct s3_op *op) {
  struct slice method = http_header_find(op->req, "access-control-request-method");
  if (!http_header_find(op->req, "origin").data)
    s3_answer_error_words(op, S3E_BAD_REQUEST,
                          "Insufficient information. Origin request header needed.");
  else if (!method.data)
    s3_answer_error_words(op, S3E_BAD_REQUEST, "Invalid Access-Control-Request-Method: null");
  else if (!op->bucket_name[0])
    s3_answer_error(op, S3E_ACCESS_FORBIDDEN);
  else
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), false, preflight_found_bucket, op);
}
