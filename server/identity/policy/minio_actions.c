/* minio_actions.c: the actions that MinIO knows, and those that it checks in place of AWS's. */
#include "config/words.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_actions.h"

#define READ_POLICY "s3:GetBucketPolicy"
#define WRITE_POLICY "s3:PutBucketPolicy"

/* MinIO checks every other row of policy_actions under its own name. It lacks some of these
 * settings, which then need the right to the bucket's policy, as ACLs do. */
static const struct replaced_action {
  const char *aws, *minio;
  bool accepted; /* MinIO accepts AWS's name in a policy. */
} replaced[] = {
    {"s3:GetObjectVersion", "s3:GetObject", true},
    {"s3:DeleteObjectVersion", "s3:DeleteObject", true},
    {"s3:GetObjectVersionTagging", "s3:GetObjectTagging", true},
    {"s3:PutObjectVersionTagging", "s3:PutObjectTagging", true},
    {"s3:DeleteObjectVersionTagging", "s3:DeleteObjectTagging", true},
    {"s3:GetBucketCORS", "s3:GetBucketCors"},
    {"s3:PutBucketCORS", "s3:PutBucketCors"},
    {"s3:TagResource", "s3:PutBucketTagging"},
    {"s3:GetAccelerateConfiguration", READ_POLICY},
    {"s3:GetBucketAcl", READ_POLICY},
    {"s3:GetBucketLogging", READ_POLICY},
    {"s3:GetBucketOwnershipControls", READ_POLICY},
    {"s3:GetBucketPublicAccessBlock", READ_POLICY},
    {"s3:GetBucketRequestPayment", READ_POLICY},
    {"s3:GetBucketWebsite", READ_POLICY},
    {"s3:GetObjectAcl", READ_POLICY},
    {"s3:GetObjectVersionAcl", READ_POLICY},
    {"s3:DeleteBucketWebsite", WRITE_POLICY},
    {"s3:PutAccelerateConfiguration", WRITE_POLICY},
    {"s3:PutBucketAcl", WRITE_POLICY},
    {"s3:PutBucketLogging", WRITE_POLICY},
    {"s3:PutBucketOwnershipControls", WRITE_POLICY},
    {"s3:PutBucketPublicAccessBlock", WRITE_POLICY},
    {"s3:PutBucketRequestPayment", WRITE_POLICY},
    {"s3:PutBucketWebsite", WRITE_POLICY},
    {"s3:PutObjectAcl", WRITE_POLICY},
    {"s3:PutObjectVersionAcl", WRITE_POLICY},
};

/* MinIO's actions that have no row in policy_actions. "s3:*" counts as the name of one. */
static const char *const further[] = {
    "s3:*",
    "s3:DeleteBucketCors",
    "s3:ForceDeleteBucket",
    "s3:GetBucketCors",
    "s3:GetObjectVersionForReplication",
    "s3:HeadBucket",
    "s3:ListenBucketNotification",
    "s3:ListenNotification",
    "s3:PutBucketCors",
    "s3:PutObjectFanOut",
    "s3:ReplicateDelete",
    "s3:ReplicateObject",
    "s3:ReplicateTags",
    "s3:ResetBucketReplicationState",
    "s3:RestoreObject",
    "admin:ClusterInfo",
    "admin:DriveInfo",
    "admin:PoolInfo",
    "admin:PoolList",
    "admin:SetInfo",
};

/* Its fork Silo has these too. Only the first is for something that kofn does. */
static const char of_silo[] =
    "admin:ChangeMyPassword admin:DeltaSharing admin:DeltaSharingCreateShare "
    "admin:DeltaSharingCreateToken admin:DeltaSharingDeleteShare admin:DeltaSharingDeleteToken "
    "admin:DeltaSharingGetShare admin:DeltaSharingListShares admin:DeltaSharingListTokens "
    "admin:DeltaSharingUpdateShare admin:DriveList admin:InventoryControl admin:KMSBackup "
    "admin:KMSEnable admin:KMSKeyRotate admin:KMSRestore admin:NodeInfo admin:NodeList "
    "admin:ReadAPILogs admin:ReadAlerts admin:ReadAuditLogs admin:ReadErrorLogs "
    "admin:ServiceCordon admin:TablesReplicationAdd admin:TablesReplicationInfo "
    "admin:TablesReplicationRemove s3:GetBucketQOS s3:PutBucketQOS sts:AssumeRoleLDAPIdentity "
    "sts:AssumeRoleWithClientCertificate sts:AssumeRoleWithClientGrants "
    "sts:AssumeRoleWithCustomToken";

static const struct replaced_action *replaced_find(struct slice action) {
  for (size_t i = 0; i < ARRAY_LEN(replaced); i++)
    if (slice_eq(action, slice_str(replaced[i].aws))) return &replaced[i];
  return nullptr;
}

const char *minio_action_instead(struct slice action) {
  const struct replaced_action *row = replaced_find(action);
  return row ? row->minio : nullptr;
}

bool minio_action_exists(struct slice pattern) {
  const char *rest = of_silo;
  for (struct slice name; words_next(&rest, &name);)
    if (policy_like(pattern, name)) return true;
  for (size_t i = 0; i < ARRAY_LEN(further); i++)
    if (policy_like(pattern, slice_str(further[i]))) return true;
  for (const struct policy_action *a = policy_actions; a->name; a++) {
    if (!policy_like(pattern, slice_str(a->name))) continue;
    const struct replaced_action *row = replaced_find(slice_str(a->name));
    if (!row || row->accepted) return true;
  }
  return policy_action_is_outside_s3(pattern) && policy_action_is_elsewhere(pattern);
}

bool minio_action_listed(const struct statement *s, struct slice action) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(s->action, i)); i++) {
    if (policy_like(json_slice(one), action)) return true;
    if (slice_eq(action, SLICE_LIT("s3:GetObject")) &&
        slice_eq(json_slice(one), SLICE_LIT("s3:GetObjectVersion")))
      return true;
  }
  return false;
}
