/* may.c: see may.h. */
#include "server/s3/authorize/may.h"

#include "server/identity/policy/policy_actions.h"
#include "server/s3/authorize/closed.h"
#include "server/s3/authorize/minio.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/tags.h"

#define ARN_S3 "arn:aws:s3:::"
#define MAY_ARN_BYTES_MAX (sizeof ARN_S3 + S3_BUCKET_NAME_MAX + 1 + OBJECT_KEY_BYTES_MAX)

/* ---- the caller ---- */

static bool asks_as_owner(const struct s3_may *m) {
  return s3_identity_owns(m->op->identity, &m->bucket);
}

static struct policy_principal principal_of(const struct s3_identity *i) {
  if (!i) return (struct policy_principal){.anonymous = true};
  const struct principal *p = i->principal;
  /* A token passes for its parent, or a key would escape a Deny that names it by AssumeRole. */
  const char *access_key = i->parent_key[0] ? i->parent_key : i->access_key;
  /* A provider chooses the names of its people, who must not pass for the user of that name. */
  return (struct policy_principal){.name = slice_str(p->is_external ? nullptr : p->name),
                                   .canonical_id = slice_str(p->canonical_id),
                                   .access_key = slice_str(access_key)};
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

bool may_is_of_object(const char *action) {
  size_t len = strlen(action);
  return strncmp(action, "s3:GetObject", strlen("s3:GetObject")) == 0 ||
         (strstr(action, "Object") && len > 7 &&
          (strcmp(action + len - 3, "Acl") == 0 || strcmp(action + len - 7, "Tagging") == 0));
}

enum s3_acls may_acls(const struct s3_may *m) {
  if (s3_behaviour(m->bucket.dialect)->ignores_acls) return S3_ACLS_NONE;
  return s3_acls_in(m->op->s3, m->settings->text[S3_SECTION_OWNERSHIP]);
}

static unsigned acl_grants(const struct s3_may *m, struct slice acl, bool owner) {
  const struct s3_identity *i = m->op->identity;
  struct s3_grants_asker asker = {.canonical_id = i ? i->principal->canonical_id : nullptr,
                                  .owner = owner,
                                  .bucket_owner = asks_as_owner(m),
                                  .no_public = m->settings->ignore_acls};
  return may_acls(m) == S3_ACLS_NONE ? 0 : s3_grants_of(acl, &asker);
}

bool may_acl_allows(const struct s3_may *m, const char *action) {
  for (size_t i = 0; i < ARRAY_LEN(grants); i++) {
    if (strcmp(action, grants[i].action) != 0) continue;
    struct slice acl = m->settings->text[S3_SECTION_ACL];
    bool owner = asks_as_owner(m);
    unsigned granted = grants[i].of_object ? m->object_grants : acl_grants(m, acl, owner);
    return granted & grants[i].permission;
  }
  return false;
}

/* ---- what conditions see ---- */

uint64_t may_keys_used(const struct s3_op *op, const struct s3_settings *settings) {
  return policy_keys_used(settings ? settings->policy : nullptr) |
         s3_identity_keys_used(op->identity);
}

bool may_wants_tags(const struct s3_may *m) {
  return (m->settings->policy && policy_wants_tags(m->settings->policy)) ||
         s3_identity_wants_tags(m->op->identity);
}

void may_collect(struct s3_may *m, struct slice stored_tags) {
  struct s3_subject subject = {.op = m->op,
                               .bucket = &m->bucket,
                               .version = m->named ? &m->version : nullptr,
                               .item_etag = m->item_etag,
                               .stored_tags = stored_tags,
                               .copied_tags = m->copied_tags,
                               .is_source = m->action && !m->is_target,
                               .any_listing = m->any_listing};
  const uint64_t keys = may_keys_used(m->op, m->settings);
  s3_values_collect(&m->values, &subject, keys);
  if (keys) s3_minio_values_add(&m->values, &subject, keys);
  if (m->given) s3_values_override(&m->values, m->given);
}

void may_learn(struct s3_may *m, const struct row *row) {
  may_learn_attrs(m, row_attr_find(row, S3_OWNER_ATTR), row_attr_find(row, S3_ACL_ATTR),
                  row_attr_find(row, S3_TAGS_ATTR));
}

void may_learn_attrs(struct s3_may *m, struct slice owner, struct slice acl, struct slice tags) {
  const struct s3_identity *i = m->op->identity;
  m->foreign = owner.data && may_acls(m) == S3_ACLS_ALL;
  m->mine =
      m->foreign ? i && slice_eq(owner, slice_str(i->principal->canonical_id)) : asks_as_owner(m);
  m->object_grants = acl_grants(m, acl, m->mine);
  may_collect(m, tags);
}

/* ---- deciding ---- */

/* The owner can always mend a policy that denies all users, and "*" never opens it to others. */
static bool mends_policy(const char *action) {
  return strcmp(action, "s3:GetBucketPolicy") == 0 || strcmp(action, "s3:PutBucketPolicy") == 0 ||
         strcmp(action, "s3:DeleteBucketPolicy") == 0;
}

/* What policies are asked, and the texts to which that points. */
struct question {
  struct policy_request r;
  struct s3_minio_check minio; /* zero unless a policy of that dialect takes part */
  uint8_t arn[MAY_ARN_BYTES_MAX], path[MAY_ARN_BYTES_MAX];
};

/* Writes "bucket/key", and returns its length. */
static size_t path_write(struct slice bucket, struct slice key, uint8_t *out) {
  if (bucket.len > 0) memcpy(out, bucket.data, bucket.len);
  out[bucket.len] = '/';
  if (key.len > 0) memcpy(out + bucket.len + 1, key.data, key.len);
  return bucket.len + 1 + key.len;
}

static const struct policy_request *question_for_minio(struct question *q, const char *action) {
  q->r.minio.action = slice_str(action);
  q->r.minio.action_row = policy_action_row(q->r.minio.action);
  return &q->r;
}

static void question_init(struct question *q, const struct s3_may *m, const char *action,
                          struct slice key) {
  const struct slice name = slice_str(m->bucket.name);
  size_t len = strlen(ARN_S3);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(q->arn, ARN_S3, len);
  len += path_write(name, key, q->arn + len) - (key.len == 0);
  q->r = (struct policy_request){.principal = principal_of(m->op->identity),
                                 .action = slice_str(action),
                                 .action_row = policy_action_row(slice_str(action)),
                                 .resource = slice_of(q->arn, len),
                                 .values = m->values.items,
                                 .value_count = m->values.count,
                                 .by_name = mends_policy(action),
                                 .any_listing = m->any_listing,
                                 .bound = m->bound};
  q->minio = (struct s3_minio_check){nullptr};
  if (!s3_identity_has_minio_policy(m->op->identity) &&
      !(m->settings && m->settings->policy_dialect == DIALECT_MINIO))
    return;
  q->minio = s3_minio_check_for(m->op, action);
  if (q->minio.on_bucket) key.len = 0;
  q->r.minio.on_bucket = key.len == 0;
  /* MinIO's policies also cover a key that is stored with leading slashes. */
  while (s3_behaviour(m->bucket.dialect)->drops_leading_slashes && key.len > 1 &&
         key.data[0] == '/')
    key = slice_of(key.data + 1, key.len - 1);
  q->r.minio.path = slice_of(q->path, path_write(name, key, q->path));
  question_for_minio(q, q->minio.action);
}

static bool decided(struct s3_may *m, enum reason_source source, bool allowed) {
  m->why = (struct reason){source, allowed};
  return allowed;
}

static enum policy_verdict caller_verdict(struct s3_may *m, const struct policy_request *r) {
  const struct s3_identity *i = m->op->identity;
  decided(m, REASON_NO_ALLOW, false);
  return i ? s3_identity_judge(i, r, m->bucket.name, &m->why) : POLICY_NOTHING;
}

enum policy_verdict may_caller(struct s3_may *m, const char *action, struct slice key) {
  struct question q;
  question_init(&q, m, action, key);
  return caller_verdict(m, &q.r);
}

/* `why` keeps an earlier Allow unless the bucket's policy denies. */
static enum policy_verdict bucket_verdict(struct s3_may *m, const struct policy_request *r) {
  const struct s3_settings *c = m->settings;
  unsigned statement = 0;
  if (!c->policy) return POLICY_NOTHING;
  /* MinIO gives a user nothing that a bucket allows to all. */
  struct policy_request asked = *r;
  asked.by_name |= s3_identity_follows_minio(m->op->identity);
  enum policy_verdict verdict =
      s3_closed_denies(m, r) ? POLICY_DENY : policy_judge(c->policy, &asked, &statement);
  if (verdict == POLICY_NOTHING || (verdict == POLICY_ALLOW && m->why.allowed)) return verdict;
  /* Under RestrictPublicBuckets a public policy admits only the owner. */
  if (verdict == POLICY_ALLOW && c->restrict_public && policy_is_public(c->policy) &&
      !asks_as_owner(m)) {
    decided(m, REASON_PUBLIC_BLOCKED, false);
    return POLICY_NOTHING;
  }
  m->why = (struct reason){REASON_BUCKET_POLICY, verdict == POLICY_ALLOW, c->policy, statement};
  return verdict;
}

/* Only root and the caller's own policies give this right, so that no bucket's owner can. A key
 * that is limited to some buckets allows everything there, and so does not count. */
static bool may_import(struct s3_may *m, const struct policy_request *r) {
  const struct s3_identity *i = m->op->identity;
  if (caller_verdict(m, r) == POLICY_DENY || !i) return false;
  if (i->policy.kind == KEY_POLICY_BUCKETS) return decided(m, REASON_KEY_POLICY, false);
  const struct reason own = m->why;
  if (bucket_verdict(m, r) == POLICY_DENY) return false;
  m->why = own;
  return own.allowed || (i->principal->is_root && decided(m, REASON_ROOT, true));
}

static bool may_decide(struct s3_may *m, const char *action, const struct policy_request *r) {
  const struct s3_identity *i = m->op->identity;
  const bool root = i && i->principal->is_root;
  const bool minio = s3_behaviour(m->bucket.dialect)->policy_is_for_anonymous;
  const bool owner = m->foreign && may_is_of_object(action) ? m->mine || root : asks_as_owner(m);
  if (minio && !i && s3_minio_needs_signature(m->op)) return decided(m, REASON_ANONYMOUS, false);
  if (caller_verdict(m, r) == POLICY_DENY) return false;
  if (!(owner && r->by_name) && bucket_verdict(m, r) == POLICY_DENY) return false;
  if (m->why.allowed) return true;
  if (owner) return decided(m, root ? REASON_ROOT : REASON_OWNER, true);
  if (minio && i) return decided(m, REASON_MINIO_BUCKET, false);
  return may_acl_allows(m, action) && decided(m, REASON_ACL, true);
}

static bool caller_denies(struct s3_may *m, struct question *q, const char *minio_action) {
  return minio_action && m->op->identity &&
         s3_identity_denies(m->op->identity, question_for_minio(q, minio_action), &m->why);
}

bool may_action(struct s3_may *m, const char *action, struct slice key) {
  _uninitialized_ struct question q;
  question_init(&q, m, action, key);
  if (!q.r.action_row && strcmp(action, POLICY_IMPORT_ACTION) == 0) return may_import(m, &q.r);
  if (!may_decide(m, action, &q.r))
    return q.minio.or_else && may_decide(m, action, question_for_minio(&q, q.minio.or_else));
  if (q.minio.and_also && !may_decide(m, action, question_for_minio(&q, q.minio.and_also)))
    return false;
  return !caller_denies(m, &q, q.minio.undenied);
}

bool may_without_bucket(struct s3_may *m, const char *action) {
  if (!m->op->identity) return decided(m, REASON_ANONYMOUS, false);
  const struct principal *p = m->op->identity->principal;
  enum policy_verdict verdict = may_caller(m, action, m->key);
  if (verdict != POLICY_NOTHING) return verdict == POLICY_ALLOW;
  if (p->needs_policy && strcmp(action, "s3:ListAllMyBuckets") != 0)
    return decided(m, REASON_NO_POLICY, false);
  return decided(m, p->is_root ? REASON_ROOT : REASON_ANY_USER, true);
}

bool may_denied(struct s3_may *m, const char *action) {
  const struct s3_identity *i = m->op->identity;
  struct question q;
  question_init(&q, m, action, m->key);
  return (i && s3_identity_denies(i, &q.r, &m->why)) ||
         (m->settings && bucket_verdict(m, &q.r) == POLICY_DENY) ||
         caller_denies(m, &q, q.minio.undenied);
}
