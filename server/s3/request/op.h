/* op.h: one S3 request being answered; shared by the s3_*.c files and by nobody else.
 *
 * An op is made in s3_handle, goes through authenticate -> route -> bucket lookup -> authorize ->
 * its handler, and is freed by exactly one of s3_answer, s3_answer_error, s3_answer_done. When the
 * client goes away the running object operation is cancelled and the op ends through that
 * operation's callback.
 */
#ifndef KOFN_SERVER_S3_REQUEST_OP_H
#define KOFN_SERVER_S3_REQUEST_OP_H

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "server/access/users.h"
#include "server/s3/format/error.h"
#include "server/s3/format/lock.h"
#include "server/s3/format/sse.h"
#include "server/s3/request/authenticate.h"
#include "server/s3/request/front.h"
#include "server/s3/request/payload.h"
#include "server/xml/write.h"
#include "storage/object/memory_io.h"

#define S3_PARAMS_MAX 32
#define S3_PARAM_BYTES_MAX 4096 /* all decoded query parameters of a request */
#define S3_BUCKET_NAME_MAX 63
#define S3_META_BYTES_MAX 2048 /* x-amz-meta-*, names and decoded values */
#define S3_XML_BODY_BYTES_MAX (64u << 10)
#define S3_BODIES_BYTES_MAX (32u << 20) /* whole bodies that one loop holds at a time */
#define S3_ANSWER_BYTES_MAX (16u << 20)
#define S3_LIST_KEYS_MAX 1000

struct s3_param {
  struct slice name, value; /* decoded; in op->param_bytes */
};

/* One range of a GET, resolved against the size. */
struct s3_range {
  bool partial;
  uint64_t offset, len;
};

struct s3_op {
  struct s3 *s3;
  struct http_request *req;
  const struct s3_route *route;
  struct s3_identity *identity; /* who asks; NULL: a request that names nobody */
  struct users_wait wait;       /* for the identity */
  char bucket_name[S3_BUCKET_NAME_MAX + 1];
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice key; /* decoded; len 0: none */
  uint8_t param_bytes[S3_PARAM_BYTES_MAX];
  struct s3_param params[S3_PARAMS_MAX];
  unsigned param_count;
  struct bucket_info bucket;
  struct byte_writer body; /* the joined attribute values of a PUT */
  uint8_t *read_buf;       /* s3_body_read */
  size_t read_buf_len;
  void (*body_read)(struct s3_op *op, struct slice body);
  struct s3_settings *settings; /* of the bucket, once it was looked up; never NULL in a handler */
  void (*after_settings)(struct s3_op *op);
  void (*after_authorize)(struct s3_op *op);
  unsigned lock_asked; /* s3_authorize's: of what a write with a lock needs */
  bool hide_missing;   /* who may not list is not told what there is: AccessDenied for NoSuchKey */
  struct slice put_acl, put_ownership, put_tags; /* CreateBucket's */
  bool put_lock;
  bool put_elsewhere;      /* its LocationConstraint names a region that is not S3's first one */
  enum s3_section section; /* s3_settings_set's */
  struct slice section_text;
  int section_status;
  /* object operations, while they run */
  struct object_put *put;
  struct object_get *get;
  struct object_list *list;
  void *state;                      /* of a handler with more to remember; freed with the op */
  void (*cancel)(struct s3_op *op); /* the client is gone: what `state` runs; may be NULL */
  struct s3_slow *slow;             /* slow_answer.c's */
  struct attr attrs[ATTR_COUNT_MAX];
  unsigned attr_count;
  uint64_t read_len;
  const char *refusal; /* words for a refusal; NULL: the table's */
  bool gone;
  struct slice host_bucket; /* named by the Host header; data == NULL: by the path */
  /* What handlers read the body from: the request's own, or what stands in its place. */
  struct body *source;
  struct memory_body unnamed; /* of a body that was read to be hashed: */
  uint8_t *unnamed_bytes;
  void (*after_auth)(struct s3_op *op);
  struct s3_auth auth;
  uint8_t *hoisted; /* headers that stood in a presigned query */
  struct s3_payload payload;
  /* Of a form, which stand in the place of headers: what policies ask for. */
  const struct http_header *fields;
  unsigned field_count;
  struct s3_sse sse; /* how the data that is written or read is encrypted */
  char sse_etag[ID128_HEX_LEN + 1];
  bool sse_least; /* SSE-S3 where nothing is said: the copy of what was encrypted */
};

struct s3_route {
  enum http_method method;
  enum { S3_ON_SERVICE, S3_ON_BUCKET, S3_ON_OBJECT } on;
  const char *param;  /* the query parameter that selects it; NULL: none of the sub-resources */
  const char *name;   /* of the operation: "GetObject" */
  const char *action; /* "s3:GetObject"; NULL: the handler asks for what it does */
  bool lookup;        /* the bucket must exist: looked up before `run` */
  bool write;         /* a 60 s old cache entry is not good enough */
  void (*run)(struct s3_op *op); /* NULL: not offered, 501 */
  const char *header;            /* one that must be there; NULL: none */
  bool asks_itself;              /* `run` finds out who asks, and authorizes */
};

/* The row of the table, or NULL and what to answer. */
const struct s3_route *s3_route_find(const struct s3_op *op, enum s3_error *ret_error);

/* ---- authorization: after the bucket look-up; calls `next`, now or later, or answers ---- */
void s3_authorize(struct s3_op *op, void (*next)(struct s3_op *op));
/* The same where there is no bucket to look at: whether the key leaves it to its user. */
bool s3_authorize_bare(struct s3_op *op);
/* OPTIONS, which nobody signs. */
void s3_preflight(struct s3_op *op);
/* <Owner> (or another element) with ID and DisplayName of whoever a bucket says that it is owned by
 * (bucket_info.owner); and the two alone. */
void s3_owner_write(struct byte_writer *w, const struct s3_op *op, const char *element,
                    const char *owner);
void s3_owner_fields(struct byte_writer *w, const struct s3_op *op, const char *owner);
/* The canonical id alone. */
void s3_owner_id(const struct s3_op *op, const char *owner, char id[CONFIG_CANONICAL_ID_LEN + 1]);

/* ---- whole request bodies ---- */
/* Reads the body, at most `max_bytes`, holds Content-MD5, x-amz-content-sha256 and checksums
 * against it and calls `cb`, now or later; or answers with the error. `body` lives as long as the
 * op; without a body it is empty. Once per op. */
void s3_body_read(struct s3_op *op, size_t max_bytes,
                  void (*cb)(struct s3_op *op, struct slice body));

/* ---- answering: each frees the op ---- */
void s3_answer(struct s3_op *op, int status, struct slice body);
/* XML body in `w`, which is freed. */
void s3_answer_xml(struct s3_op *op, struct byte_writer *w);
void s3_answer_error(struct s3_op *op, enum s3_error e);
void s3_answer_error_words(struct s3_op *op, enum s3_error e, const char *words);
/* `refused` is an S3 error; the words are op->refusal, else the table's. */
void s3_answer_refusal(struct s3_op *op, int refused);
/* 501 with the name of the operation. */
void s3_answer_not_offered(struct s3_op *op);
/* With more elements in the document, as XML. */
void s3_answer_error_more(struct s3_op *op, enum s3_error e, const char *words, struct slice more);
/* After http_begin: ends the answer, or resets the connection where err < 0. */
void s3_answer_done(struct s3_op *op, int err);

/* ---- query ---- */
/* Value of a parameter; data == NULL when it is not there. */
struct slice s3_param(const struct s3_op *op, const char *name);
/* Parses the raw query into op->params. */
_must_check_ int s3_params_parse(struct s3_op *op);

bool s3_bucket_name_valid(struct slice name);
/* Appends where the request's object is: http://HOST/BUCKET/KEY (virtual_host.c). */
void s3_location(const struct s3_op *op, struct byte_writer *w);

/* ---- conditions and ranges (conditions.c, pure) ---- */
/* True where the list of entity tags in `header` ("*", quoted, bare, weak, &quot;) holds `etag`. */
bool s3_etag_matches(struct slice header, struct slice etag);
/* Removes quotes (also &quot; and &#34;) around one entity tag. */
struct slice s3_etag_bare(struct slice header);
/* For somebody who wants the object if it has changed since `date_ms`. A date to come says nothing,
 * as in S3: the clock of who sent it is ahead, and would hide what changes until then. */
bool s3_unchanged_since(uint64_t mtime_ms, uint64_t date_ms, uint64_t now_ms);
/* 0: go on; 304 or 412. RFC 9110, 13.2.2. */
int s3_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                  uint64_t now_ms);
/* The conditions of a write or delete. 0, or an S3 error. */
int s3_write_conditions(struct s3_op *op, struct write_conditions *ret);
/* 0; or -1: unsatisfiable (416). A malformed or multiple range means the whole object. */
int s3_range_parse(struct slice header, uint64_t size, struct s3_range *ret);

/* ---- handlers ---- */
void s3_service_list(struct s3_op *op); /* bucket/list_buckets.c */
void s3_bucket_put(struct s3_op *op);
void s3_bucket_head(struct s3_op *op);
void s3_bucket_delete(struct s3_op *op);
void s3_bucket_location(struct s3_op *op);
void s3_bucket_list(struct s3_op *op);
void s3_bucket_versions(struct s3_op *op);
void s3_bucket_versioning_get(struct s3_op *op);
/* object/acl.c */
void s3_get_object_acl(struct s3_op *op);
void s3_put_object_acl(struct s3_op *op);
/* bucket/settings.c */
void s3_get_tagging(struct s3_op *op);
void s3_get_policy(struct s3_op *op);
void s3_get_cors(struct s3_op *op);
void s3_get_ownership(struct s3_op *op);
void s3_get_public_access(struct s3_op *op);
void s3_get_lifecycle(struct s3_op *op);
void s3_get_bucket_acl(struct s3_op *op);
void s3_get_policy_status(struct s3_op *op);
void s3_get_accelerate(struct s3_op *op);
void s3_get_logging(struct s3_op *op);
void s3_put_off(struct s3_op *op);
void s3_get_notification(struct s3_op *op);
void s3_get_encryption(struct s3_op *op);
void s3_get_website(struct s3_op *op);
void s3_get_replication(struct s3_op *op);
void s3_get_object_lock(struct s3_op *op);
void s3_get_request_payment(struct s3_op *op);
void s3_put_tagging(struct s3_op *op);
void s3_put_policy(struct s3_op *op);
void s3_put_cors(struct s3_op *op);
void s3_put_ownership(struct s3_op *op);
void s3_put_public_access(struct s3_op *op);
void s3_put_lifecycle(struct s3_op *op);
void s3_put_encryption(struct s3_op *op);
void s3_put_object_lock(struct s3_op *op);
void s3_put_bucket_acl(struct s3_op *op);
void s3_delete_tagging(struct s3_op *op);
void s3_delete_policy(struct s3_op *op);
void s3_delete_cors(struct s3_op *op);
void s3_delete_ownership(struct s3_op *op);
void s3_delete_public_access(struct s3_op *op);
void s3_delete_lifecycle(struct s3_op *op);
void s3_delete_encryption(struct s3_op *op);
void s3_delete_nothing(struct s3_op *op);
void s3_bucket_versioning_put(struct s3_op *op);
void s3_object_put(struct s3_op *op);
void s3_object_post(struct s3_op *op);
/* POST of a multipart/form-data body: who sent it is said in the form. */
bool s3_is_form(const struct http_request *req);
void s3_object_copy(struct s3_op *op);
void s3_object_get(struct s3_op *op); /* and HEAD */
void s3_object_delete(struct s3_op *op);
void s3_objects_delete(struct s3_op *op);
void s3_object_tagging_get(struct s3_op *op);
void s3_object_tagging_put(struct s3_op *op);
void s3_object_tagging_delete(struct s3_op *op);
void s3_object_attributes(struct s3_op *op);
/* object/lock.c */
void s3_object_retention_get(struct s3_op *op);
void s3_object_retention_put(struct s3_op *op);
void s3_object_hold_get(struct s3_op *op);
void s3_object_hold_put(struct s3_op *op);
/* s3_upload*.c */
void s3_upload_create(struct s3_op *op);
void s3_upload_part(struct s3_op *op);
void s3_upload_part_copy(struct s3_op *op);
void s3_upload_complete(struct s3_op *op);
void s3_upload_abort(struct s3_op *op);
void s3_upload_parts(struct s3_op *op);
void s3_bucket_uploads(struct s3_op *op);

#endif
