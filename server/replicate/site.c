/* site.c: see site.h. */
#include "server/replicate/site.h"

#include <stdio.h>

#include "config/config.h"
#include "server/copy/format/facts.h"
#include "server/copy/store/request.h"
#include "server/replicate/state/damage.h"
#include "server/s3/meta/import.h"
#include "server/xml/write.h"
#include "storage/protocol/instance.h"

#define ANSWER_ELEMENTS_MAX 256
#define LOCK_QUERY_MS 20000

bool site_wants(const struct s3_replication *rules, unsigned target, uint64_t since_ms,
                const struct copy_candidate *version) {
  struct s3_tags tags;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  const bool known = !rules->targets[target].wants_tags || !version->tags.len ||
                     s3_tags_from_query(&tags, version->tags) == 0;
  const struct s3_replication_object object = {version->key, known ? &tags : nullptr,
                                               version->marker, version->time_ms < since_ms};
  return s3_replication_selects(rules, target, &object);
}

static _waits_ int source_damaged_since(struct copy *copy, uint64_t time_ms) {
  const struct s3 *s3 = copy->source.arg;
  return damage_since(s3->objects, time_ms);
}

struct copy site_copier(const struct site *site, const char *from, const char *to,
                        enum copy_mode mode) {
  return (struct copy){.source = {&copy_store_local, site->s3},
                       .target = site->remote,
                       .source_bucket = slice_str(from),
                       .target_bucket = slice_str(to),
                       .mode = mode,
                       .keys_max = DIV_UP(site->config->connections, 2),
                       .replica = true,
                       .catalog_bucket = site->config->catalog_bucket,
                       .damaged_since = source_damaged_since};
}

struct point_place site_point_place(const struct site *site) {
  struct point_place place = {remote_of(site->remote), slice_str(site->config->catalog_bucket),
                              &site->point_key};
  id128_hex(&site->s3->cluster_id, place.cluster);
  return place;
}

int call_error(const struct remote_call *call, char *why) {
  explain(OUTCOME_FAILED, why, "%s", call->words);
  return call_is_silent(call) ? ERR_PEER_DOWN : ERR_REFUSED;
}

_waits_ int site_point_put(struct site *site, struct point_key key, const struct byte_writer *body,
                           uint64_t *ret_etag_hash, char *why) {
  REQUEST call = {.key = slice_str(key.text)};
  if (body->failed) return -ENOMEM;
  if (!site_send(site, &call, site->config->catalog_bucket, written(body)))
    return call_error(&call, why);
  if (ret_etag_hash) *ret_etag_hash = s3_key_hash(remote_call_answer(&call, "etag"));
  return 0;
}

bool call_set_result(struct remote_call *call, int err) {
  remote_call_reset(call);
  call->err = err;
  if (err < 0) snprintf(call->words, sizeof call->words, "%s", err_words(err));
  return err == 0;
}

static void call_reuse(struct remote_call *call) {
  const uint64_t timeout_ms = call->timeout_ms;
  remote_call_reset(call);
  call->timeout_ms = timeout_ms;
}

_waits_ bool site_probe(struct site *site, struct remote_call *call, const char *bucket,
                        const struct bucket_info *source, bool *ret_versioned) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  char uuid[ID128_HEX_LEN + 1];
  const struct id128 identity = source ? bucket_identity(&source->uuid) : (struct id128){0};
  id128_hex(&identity, uuid);
  call_reuse(call);
  remote_call_header(call, S3_SOURCE_BUCKET, slice_str(uuid));
  call->bucket = slice_str(bucket);
  remote_call_param(call, "versioning", SLICE_LIT(""));
  if (!await_remote_read(remote_of(site->remote), call) && !(call->status == 501 && call->code[0]))
    return false;
  if (!ret_versioned) return true;
  *ret_versioned = xml_read(written(&call->answer), ANSWER_ELEMENTS_MAX, &doc) == 0 &&
                   slice_eq(xml_child_text(doc.root, "Status"), SLICE_LIT("Enabled"));
  return true;
}

_waits_ bool site_send(struct site *site, struct remote_call *call, const char *bucket,
                       struct slice body) {
  call->bucket = slice_str(bucket);
  if (body.len) request_set_body(call, body); /* Buckets with object lock demand Content-MD5. */
  return await_remote_write(site->remote, REMOTE_PUT, call);
}

_waits_ bool site_put(struct site *site, struct remote_call *call, const char *bucket,
                      const char *key, struct slice headers, struct slice body) {
  call_reuse(call);
  facts_put(headers, FACTS_HEADERS, &call->headers);
  call->key = slice_str(key);
  return site_send(site, call, bucket, body);
}

_waits_ bool site_make_bucket(struct site *site, struct remote_call *call, const char *bucket,
                              bool lock, bool for_backup) {
  char body[256] = "";
  const char *region = remote_region(remote_of(site->remote));
  if (strcmp(region, "us-east-1") != 0)
    snprintf(body, sizeof body,
             "<CreateBucketConfiguration xmlns=\"" XML_S3_NAMESPACE
             "\"><LocationConstraint>%.63s</LocationConstraint></CreateBucketConfiguration>",
             region);
  call_reuse(call);
  if (for_backup)
    remote_call_header(call, S3_BACKUP_HEADER, slice_str(site->config->catalog_bucket ?: "-"));
  if (lock) remote_call_header(call, "x-amz-bucket-object-lock-enabled", SLICE_LIT("true"));
  return site_send(site, call, bucket, slice_str(body));
}

/* Several hosts may try this at once. */
_waits_ bool site_make_catalog_bucket(struct site *site, struct remote_call *call) {
  return code_is(call, "NoSuchBucket") &&
         (site_make_bucket(site, call, site->config->catalog_bucket, false, false) ||
          call->status == 409);
}

bool site_lacks_feature(const struct remote_call *call) {
  return call->status == 400 || call->status == 405 || call->status == 501;
}

_waits_ bool site_lacks_lock(struct site *site, const char *bucket) {
  REQUEST call = {slice_str(bucket), .timeout_ms = LOCK_QUERY_MS};
  remote_call_param(&call, "object-lock", SLICE_LIT(""));
  await_remote_read(remote_of(site->remote), &call);
  return call.status == 404 || site_lacks_feature(&call);
}

_waits_ bool site_enable_lock(struct site *site, struct remote_call *call, const char *bucket) {
  call_reuse(call);
  remote_call_param(call, "object-lock", SLICE_LIT(""));
  return site_send(site, call, bucket,
                   SLICE_LIT("<ObjectLockConfiguration xmlns=\"" XML_S3_NAMESPACE
                             "\"><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                             "</ObjectLockConfiguration>"));
}

_waits_ bool site_enable_versioning(struct site *site, struct remote_call *call,
                                    const char *bucket) {
  call_reuse(call);
  remote_call_param(call, "versioning", SLICE_LIT(""));
  return site_send(site, call, bucket,
                   SLICE_LIT("<VersioningConfiguration xmlns=\"" XML_S3_NAMESPACE
                             "\"><Status>Enabled</Status></VersioningConfiguration>"));
}
