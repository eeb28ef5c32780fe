/* values.c: see values.h. Each from_ function is a source in the table POLICY_S3_KEYS. */
#include "server/s3/authorize/values.h"

#include <errno.h>
#include <stdio.h>

#include "server/identity/policy/policy_keys.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/conditions.h"
#include "server/xml/read.h"

#define DAY_MS 86400000u

/* One row of the table, applied to one request. */
struct lookup {
  const char *key, *argument;
  const struct s3_op *op;
  const struct s3_subject *subject;
  struct s3_values *out;
};

static void give(const struct lookup *l, struct slice value) {
  s3_values_add(l->out, l->key, value);
}

static void give_text(const struct lookup *l, const char *text) {
  give(l, slice_str(text));
}

static void give_number(const struct lookup *l, uint64_t number) {
  char text[24];
  snprintf(text, sizeof text, "%llu", (unsigned long long)number);
  give_text(l, text);
}

bool s3_operation_is(const struct s3_op *op, const char *name) {
  return strcmp(op->route->name, name) == 0;
}

static uint64_t now_ms(const struct lookup *l) {
  return env_wall_ms(l->op->s3->objects->env);
}

struct slice s3_header_or_field(const struct s3_op *op, const char *name) {
  if (strcmp(name, "x-amz-tagging") == 0 && s3_operation_is(op, "CopyObject") &&
      !slice_eq(http_header_find(op->req, "x-amz-tagging-directive"), SLICE_LIT("REPLACE")))
    return (struct slice){nullptr, 0};
  if (!op->authorize.fields) return http_header_find(op->req, name);
  const char *field = name;
  if (strcmp(name, "x-amz-acl") == 0) field = "acl";
  if (strcmp(name, "x-amz-tagging") == 0) field = "tagging";
  return http_headers_find(op->authorize.fields, op->authorize.field_count, field);
}

/* ---- the signature ---- */

static enum s3_scheme scheme_of(const struct s3_auth *a) {
  if (!a->policy) return a->scheme;
  return a->policy->signature_v2.data ? S3_SCHEME_V2 : S3_SCHEME_V4;
}

static void from_auth_type(const struct lookup *l) {
  if (l->op->auth.policy)
    give_text(l, "POST");
  else if (l->op->identity)
    give_text(l, s3_auth_is_presigned(&l->op->auth) ? "REST-QUERY-STRING" : "REST-HEADER");
}

static void from_signature_version(const struct lookup *l) {
  enum s3_scheme scheme = scheme_of(&l->op->auth);
  if (scheme == S3_SCHEME_V4) give_text(l, "AWS4-HMAC-SHA256");
  if (scheme == S3_SCHEME_V2) give_text(l, "AWS");
}

/* Presigned URLs and forms have an age, in milliseconds. S3 defines it as 0 for version 2. */
static void from_signature_age(const struct lookup *l) {
  const struct s3_auth *a = &l->op->auth;
  uint64_t now = now_ms(l), signed_ms;
  if (!a->policy && !s3_auth_is_presigned(a)) return;
  if (scheme_of(a) == S3_SCHEME_V2)
    signed_ms = now;
  else if (!a->policy)
    signed_ms = a->v4.wall_ms;
  else if (sigv4_timestamp_parse(a->policy->date, &signed_ms) < 0)
    signed_ms = 0;
  give_number(l, now - MIN(now, signed_ms));
}

/* ---- the operation and its target ---- */

static void from_header(const struct lookup *l) {
  give(l, s3_header_or_field(l->op, l->argument));
}

static void from_key_id(const struct lookup *l) {
  give(l, s3_sse_key_name(s3_header_or_field(l->op, l->argument)));
}

static void from_param(const struct lookup *l) {
  give(l, s3_param(l->op, l->argument));
}

static void from_version(const struct lookup *l) {
  const struct object_version *version = l->subject->version;
  char id[S3_VERSION_ID_BYTES];
  if (version) {
    s3_version_text(version, id);
    give_text(l, id);
  } else if (l->op->key.len > 0) {
    give(l, s3_param(l->op, "versionId"));
  }
}

static void from_bucket_owner(const struct lookup *l) {
  if (l->subject->bucket->owner[0])
    give_text(l, l->subject->bucket->owner);
  else
    give_text(l, l->op->identity ? l->op->identity->principal->canonical_id : nullptr);
}

/* The steps of a multipart upload need s3:PutObject, but only the last one creates an object. */
static void from_creation(const struct lookup *l) {
  const struct s3_route *r = l->op->route;
  if (!r->action || strcmp(r->action, "s3:PutObject") != 0) return;
  give_text(l, !r->param || s3_operation_is(l->op, "CompleteMultipartUpload") ? "true" : "false");
}

/* Forms and DeleteObjects ignore conditional headers. */
static struct slice condition_header(const struct s3_op *op, const char *name) {
  if (op->route->on != S3_ON_OBJECT) return (struct slice){nullptr, 0};
  return s3_etag_bare(http_header_find(op->req, name));
}

static void from_if_match(const struct lookup *l) {
  struct slice etag = l->subject->item_etag;
  if (etag.len == 0) etag = condition_header(l->op, "if-match");
  if (etag.len > 0) give(l, etag);
}

/* Policies use this key to forbid overwriting, and only "*" prevents that. S3 refuses a write with
 * any other value; kofn accepts it, so it must not count here. */
static void from_if_none_match(const struct lookup *l) {
  struct slice etag = condition_header(l->op, "if-none-match");
  if (slice_eq(etag, SLICE_LIT("*"))) give(l, etag);
}

/* ---- object lock ---- */

/* Returns the lock that the request asks for. The handler refuses what does not parse here. */
static struct s3_lock lock_requested(const struct lookup *l) {
  const struct s3_op *op = l->op;
  struct s3_lock lock = {S3_LOCK_NONE};
  const char *words;
  bool no_memory = false;
  if (s3_operation_is(op, "PutObjectRetention")) {
    no_memory = s3_lock_retention_read(op->whole_body.verified, 0, &lock, &words) == S3E_SLOW_DOWN;
  } else if (s3_operation_is(op, "PutObjectLegalHold")) {
    no_memory = s3_lock_hold_read(op->whole_body.verified, &lock) == S3E_SLOW_DOWN;
  } else {
    struct slice until = s3_header_or_field(op, "x-amz-object-lock-retain-until-date");
    if (s3_lock_mode_parse(s3_header_or_field(op, "x-amz-object-lock-mode"), &lock.mode) < 0 ||
        s3_lock_date_parse(until, &lock.until_ms) < 0)
      lock.mode = S3_LOCK_NONE;
    if (s3_lock_hold_parse(s3_header_or_field(op, "x-amz-object-lock-legal-hold"), &lock.hold) < 0)
      lock.hold = S3_HOLD_UNSET;
  }
  if (no_memory) l->out->err = ERR_SLOW_DOWN;
  return lock;
}

static void from_legal_hold(const struct lookup *l) {
  struct s3_lock lock = lock_requested(l);
  if (lock.hold != S3_HOLD_UNSET) give_text(l, lock.hold == S3_HOLD_ON ? "ON" : "OFF");
}

static void from_lock_mode(const struct lookup *l) {
  struct s3_lock lock = lock_requested(l);
  if (lock.mode != S3_LOCK_NONE) give_text(l, s3_lock_mode_name(lock.mode));
}

static void from_lock_date(const struct lookup *l) {
  struct s3_lock lock = lock_requested(l);
  char date[S3_LOCK_DATE_BYTES];
  if (lock.mode == S3_LOCK_NONE) return;
  s3_lock_date(lock.until_ms, date);
  give_text(l, date);
}

/* The days are rounded up, so that a client's "now plus 30 days" is still 30 when it arrives. */
static void from_lock_days(const struct lookup *l) {
  struct s3_lock lock = lock_requested(l);
  uint64_t now = now_ms(l), left_ms = lock.until_ms - MIN(lock.until_ms, now);
  if (lock.mode != S3_LOCK_NONE) give_number(l, (left_ms + DAY_MS - 1) / DAY_MS);
}

/* ---- tags, and the body of CreateBucket ---- */

/* A key that ends in '/' gets each tag's value under the tag's name. Other keys get the names. */
static void give_tags(const struct lookup *l, const struct s3_tags *tags) {
  struct slice key = slice_str(l->key);
  for (unsigned i = 0; i < tags->count; i++) {
    if (key.data[key.len - 1] == '/')
      s3_values_append(l->out, key, tags->tags[i].key, tags->tags[i].value);
    else
      give(l, tags->tags[i].key);
  }
}

static void give_stored_tags(const struct lookup *l, struct slice stored) {
  _uninitialized_ struct s3_tags tags;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  if (s3_tags_decode(&tags, stored) == 0)
    give_tags(l, &tags);
  else
    l->out->err = ERR_CORRUPT;
}

static void from_existing_tags(const struct lookup *l) {
  give_stored_tags(l, l->subject->stored_tags);
}

static void from_request_tags(const struct lookup *l) {
  give_stored_tags(l, l->subject->copied_tags);
  bool in_body = s3_operation_is(l->op, "PutObjectTagging");
  struct slice text =
      in_body ? l->op->whole_body.verified : s3_header_or_field(l->op, "x-amz-tagging");
  _uninitialized_ struct s3_tags tags;
  if (!text.data) return;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  int err = in_body || l->op->authorize.fields ? s3_tags_from_xml(&tags, text)
                                               : s3_tags_from_query(&tags, text);
  if (err == 0) give_tags(l, &tags);
  if (err == -ENOMEM) l->out->err = ERR_SLOW_DOWN;
}

/* Gives the text of the element that the row names, or else the new bucket's tags. */
static void from_new_bucket(const struct lookup *l) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  if (!s3_operation_is(l->op, "CreateBucket")) return;
  int err = xml_read(l->op->whole_body.verified, S3_NEW_BUCKET_ELEMENTS_MAX, &doc);
  if (err == -ENOMEM) l->out->err = ERR_SLOW_DOWN;
  if (err < 0) return;
  if (l->argument) {
    give(l, xml_child_text(doc.root, l->argument));
    return;
  }
  const struct xml_node *set = xml_child(doc.root, "Tags");
  struct s3_tags tags = {.max = S3_BUCKET_TAGS_MAX};
  if (set && s3_tags_from_set(&tags, set) == 0) give_tags(l, &tags);
}

/* ---- the table ---- */

#define SOURCE_ROW(name, source, argument, traits) {name, argument, from_##source},
static const struct {
  const char *key, *argument;
  void (*from)(const struct lookup *l);
} sources[] = {POLICY_S3_KEYS(SOURCE_ROW)};

/* In a set of keys, those of the caller come first. */
#define ONE_ROW(name, source, argument, traits) 1,
#define CALLER_ROWS sizeof((char[]){POLICY_CALLER_KEYS(ONE_ROW)})

/* The sources that read the body, and the operation in which they do. */
static const struct {
  void (*from)(const struct lookup *l);
  const char *operation;
} body_readers[] = {{from_legal_hold, "PutObjectLegalHold"}, {from_lock_mode, "PutObjectRetention"},
                    {from_lock_date, "PutObjectRetention"},  {from_lock_days, "PutObjectRetention"},
                    {from_request_tags, "PutObjectTagging"}, {from_new_bucket, "CreateBucket"}};

bool s3_values_need_body(const struct s3_op *op, uint64_t keys) {
  if (keys & POLICY_SET_MINIO_TAGS && s3_operation_is(op, "PutObjectTagging")) return true;
  for (keys = (keys & POLICY_SET_AWS) >> CALLER_ROWS; keys; keys &= keys - 1)
    for (size_t i = 0; i < ARRAY_LEN(body_readers); i++)
      if (body_readers[i].from == sources[__builtin_ctzll(keys)].from &&
          s3_operation_is(op, body_readers[i].operation))
        return true;
  return false;
}

void s3_values_collect(struct s3_values *v, const struct s3_subject *s, uint64_t keys) {
  s3_values_free(v);
  if (!keys) return;
  s3_values_of_caller(v, keys, s->op->identity, s->op->req, env_wall_ms(s->op->s3->objects->env));
  for (keys = (keys & POLICY_SET_AWS) >> CALLER_ROWS; keys; keys &= keys - 1) {
    int row = __builtin_ctzll(keys);
    bool is_stored =
        sources[row].from == from_existing_tags || sources[row].from == from_bucket_owner;
    if (!s->op->req && !is_stored) continue;
    sources[row].from(&(struct lookup){sources[row].key, sources[row].argument, s->op, s, v});
  }
}
