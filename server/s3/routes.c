/* routes.c: the routing table: S3's operations by method, resource and sub-resource, each with its
 * name and the IAM action that it needs. The routes of bucket settings are made from
 * meta/settings_table.c. tests/cluster/bed/routes.py reads both tables.
 *
 * A row without a handler is an operation that kofn lacks; it is refused by name with 501. The
 * first match wins, so rows with more conditions come first. Source: Amazon S3 API reference;
 * service authorization reference, "Actions, resources, and condition keys for Amazon S3". */
#include "server/s3/routes.h"

#include "server/http/token.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "server/s3/understood.h"
#include "server/s3/upload/handlers.h"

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
/* Such a request is refused before it is authorized, so it has neither action nor handler. */
#define NOT_BUILT nullptr, BARE, nullptr

static const struct s3_route routes[] = {
    {GET, SERVICE, nullptr, "ListBuckets", "s3:ListAllMyBuckets", BARE, s3_service_list},

    {PUT, BUCKET, nullptr, "CreateBucket", "s3:CreateBucket", BARE, s3_bucket_put},
    {HEAD, BUCKET, nullptr, "HeadBucket", "s3:ListBucket", FIND, s3_bucket_head},
    {DELETE, BUCKET, nullptr, "DeleteBucket", "s3:DeleteBucket", FRESH, s3_bucket_delete},
    {GET, BUCKET, nullptr, "ListObjects", "s3:ListBucket", FIND, s3_bucket_list},
    {POST, BUCKET, nullptr, "PostObject", "s3:PutObject", FRESH, s3_object_post, nullptr, true},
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
    {POST, BUCKET, "delete", "DeleteObjects", nullptr, FRESH, s3_objects_delete},

    {GET, BUCKET, "abac", "GetBucketAbac", NOT_BUILT},
    {PUT, BUCKET, "abac", "PutBucketAbac", NOT_BUILT},
    {GET, BUCKET, "analytics", "GetBucketAnalyticsConfiguration", NOT_BUILT},
    {PUT, BUCKET, "analytics", "PutBucketAnalyticsConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "analytics", "DeleteBucketAnalyticsConfiguration", NOT_BUILT},
    {GET, BUCKET, "default-storage-class", "GetBucketDefaultStorageClass", NOT_BUILT},
    {PUT, BUCKET, "default-storage-class", "PutBucketDefaultStorageClass", NOT_BUILT},
    {GET, BUCKET, "intelligent-tiering", "GetBucketIntelligentTieringConfiguration", NOT_BUILT},
    {PUT, BUCKET, "intelligent-tiering", "PutBucketIntelligentTieringConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "intelligent-tiering", "DeleteBucketIntelligentTieringConfiguration",
     NOT_BUILT},
    {GET, BUCKET, "inventory", "GetBucketInventoryConfiguration", NOT_BUILT},
    {PUT, BUCKET, "inventory", "PutBucketInventoryConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "inventory", "DeleteBucketInventoryConfiguration", NOT_BUILT},
    {PUT, BUCKET, "metadataAnnotationTable", "UpdateBucketMetadataAnnotationTableConfiguration",
     NOT_BUILT},
    {GET, BUCKET, "metadataConfiguration", "GetBucketMetadataConfiguration", NOT_BUILT},
    {POST, BUCKET, "metadataConfiguration", "CreateBucketMetadataConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "metadataConfiguration", "DeleteBucketMetadataConfiguration", NOT_BUILT},
    {PUT, BUCKET, "metadataInventoryTable", "UpdateBucketMetadataInventoryTableConfiguration",
     NOT_BUILT},
    {PUT, BUCKET, "metadataJournalTable", "UpdateBucketMetadataJournalTableConfiguration",
     NOT_BUILT},
    {GET, BUCKET, "metadataTable", "GetBucketMetadataTableConfiguration", NOT_BUILT},
    {POST, BUCKET, "metadataTable", "CreateBucketMetadataTableConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "metadataTable", "DeleteBucketMetadataTableConfiguration", NOT_BUILT},
    {GET, BUCKET, "metrics", "GetBucketMetricsConfiguration", NOT_BUILT},
    {PUT, BUCKET, "metrics", "PutBucketMetricsConfiguration", NOT_BUILT},
    {DELETE, BUCKET, "metrics", "DeleteBucketMetricsConfiguration", NOT_BUILT},
    {GET, BUCKET, "session", "CreateSession", NOT_BUILT},

    {PUT, OBJECT, "uploadId", "UploadPartCopy", "s3:PutObject", FRESH, s3_upload_part_copy,
     "x-amz-copy-source"},
    {PUT, OBJECT, "uploadId", "UploadPart", "s3:PutObject", FRESH, s3_upload_part},
    {GET, OBJECT, "uploadId", "ListParts", "s3:ListMultipartUploadParts", FIND, s3_upload_parts},
    {POST, OBJECT, "uploadId", "CompleteMultipartUpload", "s3:PutObject", FRESH,
     s3_upload_complete},
    {DELETE, OBJECT, "uploadId", "AbortMultipartUpload", "s3:AbortMultipartUpload", FRESH,
     s3_upload_abort},
    {POST, OBJECT, "uploads", "CreateMultipartUpload", "s3:PutObject", FRESH, s3_upload_create},

    {PUT, OBJECT, nullptr, "CopyObject", "s3:PutObject", FRESH, s3_object_copy,
     "x-amz-copy-source"},
    {PUT, OBJECT, nullptr, "PutObject", "s3:PutObject", FRESH, s3_object_put},
    {GET, OBJECT, nullptr, "GetObject", "s3:GetObject", FIND, s3_object_get},
    {HEAD, OBJECT, nullptr, "HeadObject", "s3:GetObject", FIND, s3_object_get},
    {DELETE, OBJECT, nullptr, "DeleteObject", "s3:DeleteObject", FRESH, s3_object_delete},
    {GET, OBJECT, "acl", "GetObjectAcl", "s3:GetObjectAcl", FIND, s3_get_object_acl},
    {PUT, OBJECT, "acl", "PutObjectAcl", "s3:PutObjectAcl", FRESH, s3_put_object_acl},
    {GET, OBJECT, "annotation", "ListObjectAnnotations", "s3:GetObject", FIND,
     s3_object_annotations},
    {PUT, OBJECT, "annotation", "PutObjectAnnotation", NOT_BUILT},
    {DELETE, OBJECT, "annotation", "DeleteObjectAnnotation", NOT_BUILT},
    {GET, OBJECT, "attributes", "GetObjectAttributes", "s3:GetObject", FIND, s3_object_attributes},
    {PUT, OBJECT, "encryption", "UpdateObjectEncryption", NOT_BUILT},
    {GET, OBJECT, "legal-hold", "GetObjectLegalHold", "s3:GetObjectLegalHold", FIND,
     s3_object_hold_get},
    {PUT, OBJECT, "legal-hold", "PutObjectLegalHold", "s3:PutObjectLegalHold", FRESH,
     s3_object_hold_put},
    {GET, OBJECT, "part", "GetPart", NOT_BUILT},
    {PUT, OBJECT, "renameObject", "RenameObject", NOT_BUILT},
    {POST, OBJECT, "restore", "RestoreObject", NOT_BUILT},
    {GET, OBJECT, "retention", "GetObjectRetention", "s3:GetObjectRetention", FIND,
     s3_object_retention_get},
    {PUT, OBJECT, "retention", "PutObjectRetention", "s3:PutObjectRetention", FRESH,
     s3_object_retention_put},
    {POST, OBJECT, "select", "SelectObjectContent", NOT_BUILT},
    {GET, OBJECT, "tagging", "GetObjectTagging", "s3:GetObjectTagging", FIND,
     s3_object_tagging_get},
    {PUT, OBJECT, "tagging", "PutObjectTagging", "s3:PutObjectTagging", FRESH,
     s3_object_tagging_put},
    {DELETE, OBJECT, "tagging", "DeleteObjectTagging", "s3:DeleteObjectTagging", FRESH,
     s3_object_tagging_delete},
    {GET, OBJECT, "torrent", "GetObjectTorrent", NOT_BUILT},
};

const char *s3_route_sub_resource(struct slice name) {
  const struct s3_setting *setting = s3_setting_find(name);
  if (setting) return setting->sub_resource;
  for (size_t i = 0; i < ARRAY_LEN(routes); i++)
    if (routes[i].param && slice_eq(name, slice_str(routes[i].param))) return routes[i].param;
  return nullptr;
}

/* Returns the first sub-resource in the query that is not `besides`, or NULL. */
static const char *route_named(const struct s3_op *op, const char *besides) {
  for (unsigned i = 0; i < op->params.count; i++) {
    const char *sub = s3_route_sub_resource(op->params.items[i].name);
    if (sub && (!besides || strcmp(sub, besides) != 0)) return sub;
  }
  return nullptr;
}

/* Returns the sub-resource that the request selects, or NULL. */
static const char *route_selected(const struct s3_op *op) {
  const char *named = route_named(op, nullptr);
  if (named) return named;
  /* A part is read, and a version is read or deleted, through the object's own routes. Any other
   * use of these two matches no row, so that it cannot change the whole object by mistake. */
  bool reads = op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD;
  bool takes_version = op->key.len > 0 && (reads || op->req->method == HTTP_M_DELETE);
  if (!reads && s3_param(op, "partNumber").data) return "partNumber";
  if (!takes_version && s3_param(op, "versionId").data) return "versionId";
  return nullptr;
}

/* Compares two names but for case, '-' and '_'. */
static bool names_alike(struct slice name, const char *right) {
  for (size_t i = 0; right && i < name.len; i++) {
    if (name.data[i] == '-' || name.data[i] == '_') continue;
    right += *right == '-';
    if (!*right || http_lower(name.data[i]) != http_lower((uint8_t)*right++)) return false;
  }
  return right && !*right;
}

const char *s3_route_param_like(struct slice name) {
  if (names_alike(name, "versionId")) return "versionId";
  if (names_alike(name, "partNumber")) return "partNumber";
  for (size_t i = 0; i < ARRAY_LEN(routes); i++)
    if (names_alike(name, routes[i].param)) return routes[i].param;
  for (const struct s3_setting *s = s3_settings_table;
       s < s3_settings_table + s3_settings_table_count; s++)
    if (names_alike(name, s->sub_resource)) return s->sub_resource;
  return nullptr;
}

/* Without the parameter that was meant, a request would hit the whole bucket or current object. */
static enum s3_error route_check_spelling(struct s3_op *op) {
  for (unsigned i = 0; i < op->params.count; i++) {
    const struct slice name = op->params.items[i].name;
    const char *right = s3_route_param_like(name);
    if (right && !s3_param(op, right).data)
      return s3_refuse(op, S3E_INVALID_ARGUMENT, "The parameter %.*s must be spelled %s.",
                       (int)MIN(name.len, (size_t)64), (const char *)name.data, right);
  }
  return S3E_NONE;
}

static enum s3_error route_setting(struct s3_op *op, const struct s3_setting *s) {
  const char *sub = s->sub_resource;
  const struct s3_route made[] = {
      {GET, BUCKET, sub, s->get.name, s->get.action, FIND, s3_bucket_setting_get},
      {PUT, BUCKET, sub, s->put.name, s->put.action, FRESH,
       s->parse ? s3_bucket_setting_put : nullptr},
      {DELETE, BUCKET, sub, s->remove.name, s->remove.action, FRESH, s3_bucket_setting_delete}};
  for (size_t i = 0; i < ARRAY_LEN(made); i++) {
    if (made[i].method != op->req->method || !made[i].name) continue;
    op->setting_route = made[i];
    op->setting_route.setting = s;
    if (s == &s3_settings_table[S3_SECTION_LOGGING] && made[i].method == PUT)
      op->setting_route.run = s3_bucket_logging_put;
    if (s == &s3_settings_table[S3_SECTION_POLICY] && made[i].method == PUT)
      op->setting_route.run = s3_bucket_policy_put;
    op->route = &op->setting_route;
    return S3E_NONE;
  }
  return S3E_METHOD_NOT_ALLOWED;
}

enum s3_error s3_route_find(struct s3_op *op) {
  int on = op->key.len > 0 ? S3_ON_OBJECT : op->bucket_name[0] ? S3_ON_BUCKET : S3_ON_SERVICE;
  enum s3_error misspelled = route_check_spelling(op);
  if (misspelled) return misspelled;
  const char *sub = route_selected(op);
  bool other_method = false;
  const char *second = sub ? route_named(op, sub) : nullptr;
  if (second)
    return s3_refuse(op, S3E_INVALID_ARGUMENT, "Conflicting query string parameters: %s, %s", sub,
                     second);
  const struct s3_setting *setting =
      sub && on == S3_ON_BUCKET ? s3_setting_find(slice_str(sub)) : nullptr;
  if (setting) return route_setting(op, setting);
  for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
    const struct s3_route *r = &routes[i];
    bool same_sub = sub ? r->param && strcmp(r->param, sub) == 0 : !r->param;
    if ((int)r->on != on || !same_sub) continue;
    other_method = true;
    if (r->method != op->req->method) continue;
    if (r->header && !http_header_find(op->req, r->header).data) continue;
    enum s3_error refused = r->run ? s3_understood(op, r) : S3E_NONE;
    if (!refused) op->route = r;
    return refused;
  }
  /* The method may be right for a sub-resource that kofn does not know. */
  const struct s3_route none = {.method = op->req->method, .on = on, .name = "This request"};
  enum s3_error refused = sub ? S3E_NONE : s3_understood(op, &none);
  if (refused) return refused;
  return other_method || !sub ? S3E_METHOD_NOT_ALLOWED : S3E_NOT_IMPLEMENTED;
}
