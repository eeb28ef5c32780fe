/* bucket.c: CreateBucket, HeadBucket, DeleteBucket, GetBucketLocation. */
#include "config/config.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/bucket/region.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/schema.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/dialect.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/new_bucket.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/request/answer.h"
#include "server/xml/read.h"
#include "storage/object/bucket/delete.h"

/* What a CreateBucket request asks for. */
struct bucket_put {
  struct slice acl, ownership, tags;
  bool lock;
  bool elsewhere; /* its LocationConstraint names another region than us-east-1 */
};

/* ---- PUT /bucket ---- */

static void bucket_put_answer(struct s3_op *op) {
  http_header_addf(op->req, "Location", "/%s", op->bucket_name);
  s3_answer(op, 200, (struct slice){nullptr, 0});
}

/* Answers an owner that creates its bucket again. That succeeds only in us-east-1. The bucket does
 * not change, so a request with another ACL is refused. */
static void bucket_put_again(struct s3_op *op) {
  const struct bucket_put *put = op->state;
  struct slice is = op->settings->text[S3_SECTION_ACL];
  bool other_acl = put->acl.data && !slice_eq(put->acl, is);
  bool elsewhere = put->elsewhere || !s3_region_first(op) ||
                   s3_region_elsewhere(op, slice_str(op->bucket.location));
  if (elsewhere)
    s3_answer_error(op, S3E_BUCKET_OWNED_BY_YOU);
  else if (other_acl || (put->lock && !op->settings->lock.on))
    s3_answer_error(op, s3_behaviour(op->bucket.dialect)->has_no_owner ? S3E_BUCKET_OWNED_BY_YOU
                                                                       : S3E_BUCKET_EXISTS);
  else if (put->tags.data)
    s3_answer_error(op, S3E_BUCKET_OWNED_BY_YOU);
  else
    bucket_put_answer(op);
}

static bool bucket_is_callers(const struct s3_op *op, const struct bucket_info *info) {
  return strcmp(info->owner, op->identity->principal->canonical_id) == 0 ||
         strcmp(info->owner, op->identity->principal->name) == 0;
}

/* MinIO's buckets have no owner, so it tells every caller that the bucket is its own. */
static void bucket_put_exists(struct s3_op *op) {
  const bool minio =
      s3_behaviour(op->bucket.dialect)->has_no_owner || s3_identity_follows_minio(op->identity);
  if (!bucket_is_callers(op, &op->bucket))
    s3_answer_error(op, minio ? S3E_BUCKET_OWNED_BY_YOU : S3E_BUCKET_EXISTS);
  else
    s3_settings_need(op, bucket_put_again);
}

static void bucket_put_done(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (info) op->bucket = *info;
  if (err == ERR_BUCKET_EXISTS && info)
    bucket_put_exists(op);
  else if (!s3_answer_failed(op, err, true))
    bucket_put_answer(op);
}

/* ---- what S3 can be asked for and kofn cannot: directory buckets, namespaces, what is to come
 * ---- */

static enum s3_error bucket_put_not_offered(struct s3_op *op, struct slice name) {
  return s3_refuse(op, S3E_NOT_IMPLEMENTED, "CreateBucket with %.*s is not offered by this server.",
                   (int)MIN(name.len, (size_t)64), (const char *)name.data);
}

/* Refuses a header that asks for a kind of bucket that kofn lacks. All buckets share the global
 * namespace. */
static enum s3_error bucket_put_check_headers(struct s3_op *op) {
  const struct http_request *req = op->req;
  for (unsigned i = 0; i < req->header_count; i++) {
    const struct http_header *h = &req->headers[i];
    bool global = slice_eq(h->name, SLICE_LIT("x-amz-bucket-namespace")) &&
                  slice_eq(h->value, SLICE_LIT("global"));
    bool known = global || slice_eq(h->name, SLICE_LIT("x-amz-bucket-object-lock-enabled"));
    if (slice_starts_with(h->name, SLICE_LIT("x-amz-bucket-")) && !known)
      return bucket_put_not_offered(op, h->name);
  }
  return S3E_NONE;
}

/* Does the same for the elements of the body. */
static enum s3_error bucket_put_check_elements(struct s3_op *op, const struct xml_doc *doc) {
  const struct xml_node *n = doc->root ? xml_child(doc->root, nullptr) : nullptr;
  while (n && (xml_is(n, "LocationConstraint") || xml_is(n, "Tags"))) n = xml_next(n, nullptr);
  return n ? bucket_put_not_offered(op, n->name) : S3E_NONE;
}

/* ---- what CreateBucket takes ---- */

/* Reads the initial settings from the headers. */
static enum s3_error bucket_put_headers(struct s3_op *op) {
  struct bucket_put *put = op->state;
  const struct http_request *req = op->req;
  struct slice locked = http_header_find(req, "x-amz-bucket-object-lock-enabled");
  if (locked.data && !http_slice_is(locked, "true") && !http_slice_is(locked, "false"))
    return S3E_INVALID_ARGUMENT;
  put->lock = locked.data && http_slice_is(locked, "true");
  if (s3_acl_is_ignored(op)) return S3E_NONE;
  put->ownership = http_header_find(req, "x-amz-object-ownership");
  const bool enforced = put->ownership.data ? slice_eq(put->ownership, SLICE_LIT(S3_OWNER_ENFORCED))
                                            : !op->s3->config->server.acls;
  enum s3_acls acls = enforced ? S3_ACLS_CANNED : s3_acls_in(op->s3, put->ownership);
  enum s3_error refused = s3_acl_headers(op, acls, req->headers, req->header_count, &put->acl);
  const bool known = !put->ownership.data || words_have(S3_OWNERSHIPS, put->ownership);
  if (!refused && !known) refused = S3E_INVALID_ARGUMENT;
  if (!refused && enforced && put->acl.len > 0) refused = S3E_INVALID_ACL_OWNERSHIP;
  return refused;
}

/* The pool that LocationConstraint names, the default one for a region, or a negative number. */
static int bucket_put_pool(struct s3_op *op, struct slice location) {
  const struct cluster_map *map = op->s3->objects->map;
  int pool = s3_new_bucket_pool(map, location);
  if (pool >= 0) return pool;
  bool here = location.len == 0 || s3_region_allowed(op, location);
  return here ? (int)map->pool_default : ERR_INVALID;
}

/* Reads <Tags> of the body into the form that GetBucketTagging returns. */
static enum s3_error bucket_put_tags(struct s3_op *op, const struct xml_doc *doc) {
  struct bucket_put *put = op->state;
  const struct xml_node *set = doc->root ? xml_child(doc->root, "Tags") : nullptr;
  struct s3_tags tags = {.max = S3_BUCKET_TAGS_MAX};
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  if (!set) return S3E_NONE;
  int err = s3_tags_from_set(&tags, set);
  op->refusal = tags.words;
  if (err < 0) return s3_tags_error(&tags);
  if (tags.count == 0) return S3E_NONE;
  s3_tags_xml(&tags, &w);
  if (!w.failed) put->tags = s3_attrs_keep(op, slice_of(w.data, w.len));
  return put->tags.data ? s3_authorize_bucket_tags(op) : S3E_SLOW_DOWN;
}

/* The pool is the one in x-kofn-pool, else the one that LocationConstraint names exactly, else the
 * default. */
static void bucket_put_body(struct s3_op *op, struct slice body) {
  struct bucket_put *put = op->state;
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct slice location = {nullptr, 0}, asked = http_header_find(op->req, "x-kofn-pool");
  enum s3_error refused = S3E_NONE;
  if (body.len > 0)
    refused = s3_xml_read(body, S3_NEW_BUCKET_ELEMENTS_MAX, "CreateBucketConfiguration", &doc);
  if (!refused) refused = bucket_put_check_elements(op, &doc);
  if (!refused) refused = bucket_put_tags(op, &doc);
  if (s3_answer_if_refused(op, refused)) return;
  if (doc.root) location = xml_child_text(doc.root, "LocationConstraint");
  int pool = bucket_put_pool(op, location);
  if (pool < 0 && s3_behaviour(s3_bucket_dialect_for(op))->takes_any_location) {
    location.len = 0;
    pool = bucket_put_pool(op, location);
  }
  if (pool < 0) {
    s3_answer_error(op, s3_region_first(op) ? S3E_INVALID_LOCATION : S3E_ILLEGAL_LOCATION);
    return;
  }
  if (asked.data) {
    int named = cluster_map_find_pool(op->s3->objects->map, location);
    pool = cluster_map_find_pool(op->s3->objects->map, asked);
    if (named > MAP_POOL_SYSTEM && named != pool) location.len = 0; /* it is not there */
  }
  if (pool <= MAP_POOL_SYSTEM || pool_is_removed(op->s3->objects->map, (unsigned)pool)) {
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT,
                          "x-kofn-pool does not name a pool of this cluster.");
    return;
  }
  put->elsewhere = s3_region_elsewhere(op, location);
  const struct s3_new_bucket wanted = {.name = slice_str(op->bucket_name),
                                       .owner = slice_str(op->identity->principal->canonical_id),
                                       .pool = (unsigned)pool,
                                       .dialect = s3_bucket_dialect_for(op),
                                       .lock = put->lock,
                                       .location = location,
                                       .acl = put->acl,
                                       .ownership = put->ownership,
                                       .tags = put->tags,
                                       .acls = op->s3->config->server.acls};
  if (s3_new_bucket_start(op->s3->objects, &wanted, bucket_put_done, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

void s3_bucket_put(struct s3_op *op) {
  if (s3_caller_is_backup(op)) {
    s3_bucket_put_backup(op);
    return;
  }
  /* Only its owner marks a bucket as a backup. Two sites would copy unmarked ones without end. */
  if (http_header_find(op->req, S3_BACKUP_HEADER).data && op->s3->config->remote_count) {
    s3_answer_error_words(op, S3E_INVALID_REQUEST,
                          "A kofn cluster that has its own remotes accepts a backup only with the "
                          "access key from `kofn site prepare`.");
    return;
  }
  if (s3_answer_if_refused(op, bucket_put_check_headers(op))) return;
  if (!s3_op_state_new(op, sizeof(struct bucket_put))) return;
  if (!s3_answer_if_refused(op, bucket_put_headers(op)))
    s3_body_read(op, S3_TAGS_XML_BYTES_MAX, bucket_put_body);
}

/* ---- HEAD, DELETE, ?location ---- */

void s3_bucket_head(struct s3_op *op) {
  http_header_add_slice(op->req, SLICE_LIT("x-amz-bucket-region"), s3_region_of(op, &op->bucket));
  http_header_add(op->req, "x-kofn-pool", op->s3->objects->map->pools[op->bucket.pool].name);
  http_header_add(op->req, "x-kofn-dialect", dialect_name(op->bucket.dialect));
  s3_answer(op, 200, (struct slice){nullptr, 0});
}

static void bucket_delete_done(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err == ERR_CONFLICT && op->bucket.move.phase != MOVE_NONE)
    s3_answer_error_words(op, S3E_OPERATION_ABORTED,
                          "The bucket cannot be deleted until its move to another pool has ended; "
                          "see `kofn bucket status`.");
  else if (!s3_answer_failed(op, err, true))
    s3_answer(op, 204, (struct slice){nullptr, 0});
}

void s3_bucket_delete(struct s3_op *op) {
  bucket_delete_same(op->s3->objects, &op->bucket, bucket_delete_done, op);
}

/* Answers with the bucket's LocationConstraint, else the server's region. S3 writes us-east-1 as an
 * empty one. */
void s3_bucket_location(struct s3_op *op) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  struct slice place = slice_str(op->bucket.location);
  if (place.len == 0) place = slice_str(op->s3->config->server.region);
  xml_begin(&w, "LocationConstraint");
  if (!slice_eq(place, SLICE_LIT(S3_REGION_FIRST))) xml_escaped(&w, place);
  xml_close(&w, "LocationConstraint");
  s3_answer_xml(op, &w);
}
