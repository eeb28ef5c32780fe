/* routes.c: the routing table: every operation of S3 by method, resource and sub-resource, with
 * its name and the IAM action that it needs.
 *
 * A row without a handler is an operation that S3 has and kofn has not: 501 with its name. Of rows
 * that fit, the first counts, so those with more conditions stand first. Source: Amazon S3 API
 * reference; service authorization reference, "Actions, resources, and condition keys for Amazon
 * S3". */
#include "server/s3/routes.h"

#include <strings.h>

#include "server/s3/bucket/handlers.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/op.h"
#include "server/s3/upload/handlers.h"

/* Query parameters that select another resource than the object or bucket itself: never treat
 * `?acl` as the object. Where a request has two, the first of this list counts. */
static const char *const sub_resources[] = {"uploads",
                                            "part",
                                            "uploadId",
                                            "abac",
                                            "accelerate",
                                            "acl",
                                            "analytics",
                                            "annotation",
                                            "attributes",
                                            "cors",
                                            "default-storage-class",
                                            "delete",
                                            "encryption",
                                            "intelligent-tiering",
                                            "inventory",
                                            "legal-hold",
                                            "lifecycle",
                                            "location",
                                            "logging",
                                            "metadataAnnotationTable",
                                            "metadataConfiguration",
                                            "metadataInventoryTable",
                                            "metadataJournalTable",
                                            "metadataTable",
                                            "metrics",
                                            "notification",
                                            "object-lock",
                                            "ownershipControls",
                                            "policy",
                                            "policyStatus",
                                            "publicAccessBlock",
                                            "renameObject",
                                            "replication",
                                            "requestPayment",
                                            "restore",
                                            "retention",
                                            "select",
                                            "session",
                                            "tagging",
                                            "torrent",
                                            "versioning",
                                            "versions",
                                            "website",
                                            "partNumber",
                                            "versionId"};

#define SERVICE S3_ON_SERVICE
#define BUCKET S3_ON_BUCKET
#define OBJECT S3_ON_OBJECT
#define GET HTTP_M_GET
#define HEAD HTTP_M_HEAD
#define PUT HTTP_M_PUT
#define POST HTTP_M_POST
#define DELETE HTTP_M_DELETE
/* What has to be looked up first: nothing, the bucket, or the bucket with no answer of a minute ago
 * where no quorum is in reach. */
#define BARE false, false
#define FIND true, false
#define FRESH true, true
#define NOT_BUILT BARE, NULL

static const struct s3_route routes[] = {
    {GET, SERVICE, NULL, "ListBuckets", "s3:ListAllMyBuckets", BARE, s3_service_list},

    {PUT, BUCKET, NULL, "CreateBucket", "s3:CreateBucket", BARE, s3_bucket_put},
    {HEAD, BUCKET, NULL, "HeadBucket", "s3:ListBucket", FIND, s3_bucket_head},
    {DELETE, BUCKET, NULL, "DeleteBucket", "s3:DeleteBucket", FRESH, s3_bucket_delete},
    {GET, BUCKET, NULL, "ListObjects", "s3:ListBucket", FIND, s3_bucket_list},
    {POST, BUCKET, NULL, "PostObject", "s3:PutObject", FRESH, s3_object_post, NULL, true},
    {GET, BUCKET, "location", "GetBucketLocation", "s3:GetBucketLocation", FIND,
     s3_bucket_location},
    {GET, BUCKET, "versions", "ListObjectVersions", "s3:ListBucketVersions", FIND,
     s3_bucket_versions},
    {GET, BUCKET, "versioning", "GetBucketVersioning", "s3:GetBucketVersioning", FIND,
     s3_bucket_versioning_get},
    {PUT, BUCKET, "versioning", "PutBucketVersioning", "s3:PutBucketVersioning", FRESH,
     s3_bucket_versioning_put},
    {GET, BUCKET, "uploads", "ListMultipartUploads", "s3:ListBucketMultipartUploads", FIND,
     s3_bucket_uploads},
    {POST, BUCKET, "delete", "DeleteObjects", NULL, FRESH, s3_objects_delete},

    {GET, BUCKET, "abac", "GetBucketAbac", "s3:GetBucketAbac", NOT_BUILT},
    {PUT, BUCKET, "abac", "PutBucketAbac", "s3:PutBucketAbac", NOT_BUILT},
    {GET, BUCKET, "accelerate", "GetBucketAccelerateConfiguration", "s3:GetAccelerateConfiguration",
     FIND, s3_get_accelerate},
    {PUT, BUCKET, "accelerate", "PutBucketAccelerateConfiguration", "s3:PutAccelerateConfiguration",
     FRESH, s3_put_off},
    {GET, BUCKET, "acl", "GetBucketAcl", "s3:GetBucketAcl", FIND, s3_get_bucket_acl},
    {PUT, BUCKET, "acl", "PutBucketAcl", "s3:PutBucketAcl", FRESH, s3_put_bucket_acl},
    {GET, BUCKET, "analytics", "GetBucketAnalyticsConfiguration", "s3:GetAnalyticsConfiguration",
     NOT_BUILT},
    {PUT, BUCKET, "analytics", "PutBucketAnalyticsConfiguration", "s3:PutAnalyticsConfiguration",
     NOT_BUILT},
    {DELETE, BUCKET, "analytics", "DeleteBucketAnalyticsConfiguration",
     "s3:PutAnalyticsConfiguration", NOT_BUILT},
    {GET, BUCKET, "cors", "GetBucketCors", "s3:GetBucketCORS", FIND, s3_get_cors},
    {PUT, BUCKET, "cors", "PutBucketCors", "s3:PutBucketCORS", FRESH, s3_put_cors},
    {DELETE, BUCKET, "cors", "DeleteBucketCors", "s3:PutBucketCORS", FRESH, s3_delete_cors},
    {GET, BUCKET, "default-storage-class", "GetBucketDefaultStorageClass",
     "s3:GetBucketDefaultStorageClass", NOT_BUILT},
    {PUT, BUCKET, "default-storage-class", "PutBucketDefaultStorageClass",
     "s3:PutBucketDefaultStorageClass", NOT_BUILT},
    {GET, BUCKET, "encryption", "GetBucketEncryption", "s3:GetEncryptionConfiguration", FIND,
     s3_get_encryption},
    {PUT, BUCKET, "encryption", "PutBucketEncryption", "s3:PutEncryptionConfiguration", FRESH,
     s3_put_encryption},
    {DELETE, BUCKET, "encryption", "DeleteBucketEncryption", "s3:PutEncryptionConfiguration", FRESH,
     s3_delete_encryption},
    {GET, BUCKET, "intelligent-tiering", "GetBucketIntelligentTieringConfiguration",
     "s3:GetIntelligentTieringConfiguration", NOT_BUILT},
    {PUT, BUCKET, "intelligent-tiering", "PutBucketIntelligentTieringConfiguration",
     "s3:PutIntelligentTieringConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "intelligent-tiering", "DeleteBucketIntelligentTieringConfiguration",
     "s3:PutIntelligentTieringConfiguration", NOT_BUILT},
    {GET, BUCKET, "inventory", "GetBucketInventoryConfiguration", "s3:GetInventoryConfiguration",
     NOT_BUILT},
    {PUT, BUCKET, "inventory", "PutBucketInventoryConfiguration", "s3:PutInventoryConfiguration",
     NOT_BUILT},
    {DELETE, BUCKET, "inventory", "DeleteBucketInventoryConfiguration",
     "s3:PutInventoryConfiguration", NOT_BUILT},
    {GET, BUCKET, "lifecycle", "GetBucketLifecycleConfiguration", "s3:GetLifecycleConfiguration",
     FIND, s3_get_lifecycle},
    {PUT, BUCKET, "lifecycle", "PutBucketLifecycleConfiguration", "s3:PutLifecycleConfiguration",
     FRESH, s3_put_lifecycle},
    {DELETE, BUCKET, "lifecycle", "DeleteBucketLifecycle", "s3:PutLifecycleConfiguration", FRESH,
     s3_delete_lifecycle},
    {GET, BUCKET, "logging", "GetBucketLogging", "s3:GetBucketLogging", FIND, s3_get_logging},
    {PUT, BUCKET, "logging", "PutBucketLogging", "s3:PutBucketLogging", FRESH, s3_put_off},
    {PUT, BUCKET, "metadataAnnotationTable", "UpdateBucketMetadataAnnotationTableConfiguration",
     "s3:UpdateBucketMetadataAnnotationTableConfiguration", NOT_BUILT},
    {GET, BUCKET, "metadataConfiguration", "GetBucketMetadataConfiguration",
     "s3:GetBucketMetadataTableConfiguration", NOT_BUILT},
    {POST, BUCKET, "metadataConfiguration", "CreateBucketMetadataConfiguration",
     "s3:CreateBucketMetadataTableConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "metadataConfiguration", "DeleteBucketMetadataConfiguration",
     "s3:DeleteBucketMetadataTableConfiguration", NOT_BUILT},
    {PUT, BUCKET, "metadataInventoryTable", "UpdateBucketMetadataInventoryTableConfiguration",
     "s3:UpdateBucketMetadataInventoryTableConfiguration", NOT_BUILT},
    {PUT, BUCKET, "metadataJournalTable", "UpdateBucketMetadataJournalTableConfiguration",
     "s3:UpdateBucketMetadataJournalTableConfiguration", NOT_BUILT},
    {GET, BUCKET, "metadataTable", "GetBucketMetadataTableConfiguration",
     "s3:GetBucketMetadataTableConfiguration", NOT_BUILT},
    {POST, BUCKET, "metadataTable", "CreateBucketMetadataTableConfiguration",
     "s3:CreateBucketMetadataTableConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "metadataTable", "DeleteBucketMetadataTableConfiguration",
     "s3:DeleteBucketMetadataTableConfiguration", NOT_BUILT},
    {GET, BUCKET, "metrics", "GetBucketMetricsConfiguration", "s3:GetMetricsConfiguration",
     NOT_BUILT},
    {PUT, BUCKET, "metrics", "PutBucketMetricsConfiguration", "s3:PutMetricsConfiguration",
     NOT_BUILT},
    {DELETE, BUCKET, "metrics", "DeleteBucketMetricsConfiguration", "s3:PutMetricsConfiguration",
     NOT_BUILT},
    {GET, BUCKET, "notification", "GetBucketNotificationConfiguration", "s3:GetBucketNotification",
     FIND, s3_get_notification},
    {PUT, BUCKET, "notification", "PutBucketNotificationConfiguration", "s3:PutBucketNotification",
     FRESH, s3_put_off},
    {GET, BUCKET, "object-lock", "GetObjectLockConfiguration",
     "s3:GetBucketObjectLockConfiguration", FIND, s3_get_object_lock},
    {PUT, BUCKET, "object-lock", "PutObjectLockConfiguration",
     "s3:PutBucketObjectLockConfiguration", FRESH, s3_put_object_lock},
    {GET, BUCKET, "ownershipControls", "GetBucketOwnershipControls",
     "s3:GetBucketOwnershipControls", FIND, s3_get_ownership},
    {PUT, BUCKET, "ownershipControls", "PutBucketOwnershipControls",
     "s3:PutBucketOwnershipControls", FRESH, s3_put_ownership},
    {DELETE, BUCKET, "ownershipControls", "DeleteBucketOwnershipControls",
     "s3:PutBucketOwnershipControls", FRESH, s3_delete_ownership},
    {GET, BUCKET, "policy", "GetBucketPolicy", "s3:GetBucketPolicy", FIND, s3_get_policy},
    {PUT, BUCKET, "policy", "PutBucketPolicy", "s3:PutBucketPolicy", FRESH, s3_put_policy},
    {DELETE, BUCKET, "policy", "DeleteBucketPolicy", "s3:DeleteBucketPolicy", FRESH,
     s3_delete_policy},
    {GET, BUCKET, "policyStatus", "GetBucketPolicyStatus", "s3:GetBucketPolicyStatus", FIND,
     s3_get_policy_status},
    {GET, BUCKET, "publicAccessBlock", "GetPublicAccessBlock", "s3:GetBucketPublicAccessBlock",
     FIND, s3_get_public_access},
    {PUT, BUCKET, "publicAccessBlock", "PutPublicAccessBlock", "s3:PutBucketPublicAccessBlock",
     FRESH, s3_put_public_access},
    {DELETE, BUCKET, "publicAccessBlock", "DeletePublicAccessBlock",
     "s3:PutBucketPublicAccessBlock", FRESH, s3_delete_public_access},
    {GET, BUCKET, "replication", "GetBucketReplication", "s3:GetReplicationConfiguration", FIND,
     s3_get_replication},
    {PUT, BUCKET, "replication", "PutBucketReplication", "s3:PutReplicationConfiguration",
     NOT_BUILT},
    {DELETE, BUCKET, "replication", "DeleteBucketReplication", "s3:PutReplicationConfiguration",
     FRESH, s3_delete_nothing},
    {GET, BUCKET, "requestPayment", "GetBucketRequestPayment", "s3:GetBucketRequestPayment", FIND,
     s3_get_request_payment},
    {PUT, BUCKET, "requestPayment", "PutBucketRequestPayment", "s3:PutBucketRequestPayment", FRESH,
     s3_put_off},
    {GET, BUCKET, "session", "CreateSession", "s3:CreateSession", NOT_BUILT},
    {GET, BUCKET, "tagging", "GetBucketTagging", "s3:GetBucketTagging", FIND, s3_get_tagging},
    {PUT, BUCKET, "tagging", "PutBucketTagging", "s3:PutBucketTagging", FRESH, s3_put_tagging},
    {DELETE, BUCKET, "tagging", "DeleteBucketTagging", "s3:PutBucketTagging", FRESH,
     s3_delete_tagging},
    {GET, BUCKET, "website", "GetBucketWebsite", "s3:GetBucketWebsite", FIND, s3_get_website},
    {PUT, BUCKET, "website", "PutBucketWebsite", "s3:PutBucketWebsite", NOT_BUILT},
    {DELETE, BUCKET, "website", "DeleteBucketWebsite", "s3:DeleteBucketWebsite", FRESH,
     s3_delete_nothing},

    {PUT, OBJECT, "uploadId", "UploadPartCopy", "s3:PutObject", FRESH, s3_upload_part_copy,
     "x-amz-copy-source"},
    {PUT, OBJECT, "uploadId", "UploadPart", "s3:PutObject", FRESH, s3_upload_part},
    {GET, OBJECT, "uploadId", "ListParts", "s3:ListMultipartUploadParts", FIND, s3_upload_parts},
    {POST, OBJECT, "uploadId", "CompleteMultipartUpload", "s3:PutObject", FRESH,
     s3_upload_complete},
    {DELETE, OBJECT, "uploadId", "AbortMultipartUpload", "s3:AbortMultipartUpload", FRESH,
     s3_upload_abort},
    {POST, OBJECT, "uploads", "CreateMultipartUpload", "s3:PutObject", FRESH, s3_upload_create},

    {PUT, OBJECT, NULL, "CopyObject", "s3:PutObject", FRESH, s3_object_copy, "x-amz-copy-source"},
    {PUT, OBJECT, NULL, "PutObject", "s3:PutObject", FRESH, s3_object_put},
    {GET, OBJECT, NULL, "GetObject", "s3:GetObject", FIND, s3_object_get},
    {HEAD, OBJECT, NULL, "HeadObject", "s3:GetObject", FIND, s3_object_get},
    {DELETE, OBJECT, NULL, "DeleteObject", "s3:DeleteObject", FRESH, s3_object_delete},
    {GET, OBJECT, "acl", "GetObjectAcl", "s3:GetObjectAcl", FIND, s3_get_object_acl},
    {PUT, OBJECT, "acl", "PutObjectAcl", "s3:PutObjectAcl", FRESH, s3_put_object_acl},
    {GET, OBJECT, "annotation", "GetObjectAnnotation", "s3:GetObjectAnnotation", NOT_BUILT},
    {PUT, OBJECT, "annotation", "PutObjectAnnotation", "s3:PutObjectAnnotation", NOT_BUILT},
    {DELETE, OBJECT, "annotation", "DeleteObjectAnnotation", "s3:DeleteObjectAnnotation",
     NOT_BUILT},
    {GET, OBJECT, "attributes", "GetObjectAttributes", "s3:GetObjectAttributes", FIND,
     s3_object_attributes},
    {PUT, OBJECT, "encryption", "UpdateObjectEncryption", "s3:UpdateObjectEncryption", NOT_BUILT},
    {GET, OBJECT, "legal-hold", "GetObjectLegalHold", "s3:GetObjectLegalHold", FIND,
     s3_object_hold_get},
    {PUT, OBJECT, "legal-hold", "PutObjectLegalHold", "s3:PutObjectLegalHold", FRESH,
     s3_object_hold_put},
    {GET, OBJECT, "part", "GetPart", "s3:GetObject", NOT_BUILT},
    {PUT, OBJECT, "renameObject", "RenameObject", "s3:PutObject", NOT_BUILT},
    {POST, OBJECT, "restore", "RestoreObject", "s3:RestoreObject", NOT_BUILT},
    {GET, OBJECT, "retention", "GetObjectRetention", "s3:GetObjectRetention", FIND,
     s3_object_retention_get},
    {PUT, OBJECT, "retention", "PutObjectRetention", "s3:PutObjectRetention", FRESH,
     s3_object_retention_put},
    {POST, OBJECT, "select", "SelectObjectContent", "s3:GetObject", NOT_BUILT},
    {GET, OBJECT, "tagging", "GetObjectTagging", "s3:GetObjectTagging", FIND,
     s3_object_tagging_get},
    {PUT, OBJECT, "tagging", "PutObjectTagging", "s3:PutObjectTagging", FRESH,
     s3_object_tagging_put},
    {DELETE, OBJECT, "tagging", "DeleteObjectTagging", "s3:DeleteObjectTagging", FRESH,
     s3_object_tagging_delete},
    {GET, OBJECT, "torrent", "GetObjectTorrent", "s3:GetObjectTorrent", NOT_BUILT},
};

static const char *route_sub_resource(const struct s3_op *op) {
  for (size_t i = 0; i < ARRAY_LEN(sub_resources); i++) {
    struct slice value = s3_param(op, sub_resources[i]);
    if (!value.data) continue;
    /* A version of the object, or a part of it, is read like the object. */
    bool reads = op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD;
    bool deletes = op->req->method == HTTP_M_DELETE;
    if (strcmp(sub_resources[i], "versionId") == 0 && op->key.len > 0 && (reads || deletes))
      continue;
    if (strcmp(sub_resources[i], "partNumber") == 0 && reads) continue;
    return sub_resources[i];
  }
  return NULL;
}

/* `?name` in a write that no row knows: a sub-resource of an S3 to come. The object itself must not
 * be overwritten or deleted in its stead. Readers may put there what they like (`?v2`). */
static bool route_unheard_of(const struct s3_op *op) {
  if (op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD) return false;
  for (unsigned i = 0; i < op->params.count; i++) {
    struct slice name = op->params.items[i].name;
    bool header = name.len > 8 && (strncasecmp((const char *)name.data, "x-amz-", 6) == 0 ||
                                   strncasecmp((const char *)name.data, "content-", 8) == 0);
    if (slice_eq(name, SLICE_LIT("versionId"))) continue; /* its own error */
    if (op->params.items[i].value.len == 0 && !header) return true;
  }
  return false;
}

const struct s3_route *s3_route_find(const struct s3_op *op, enum s3_error *ret_error) {
  int on = op->key.len > 0 ? S3_ON_OBJECT : op->bucket_name[0] ? S3_ON_BUCKET : S3_ON_SERVICE;
  const char *sub = route_sub_resource(op);
  bool other_method = false;
  if (!sub && route_unheard_of(op)) {
    *ret_error = S3E_NOT_IMPLEMENTED;
    return NULL;
  }
  for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
    const struct s3_route *r = &routes[i];
    bool same_sub = sub ? r->param && strcmp(r->param, sub) == 0 : !r->param;
    if ((int)r->on != on || !same_sub) continue;
    other_method = true;
    if (r->method != op->req->method) continue;
    if (r->header && !http_header_find(op->req, r->header).data) continue;
    return r;
  }
  *ret_error = other_method || !sub ? S3E_METHOD_NOT_ALLOWED : S3E_NOT_IMPLEMENTED;
  return NULL;
}
