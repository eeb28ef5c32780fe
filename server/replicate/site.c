/* site.c: see site.h. */
#include "server/replicate/site.h"

#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/config.h"
#include "server/s3/meta/import.h"
#include "server/xml/write.h"
#include "storage/protocol/instance.h"

#define ANSWER_ELEMENTS_MAX 256

const struct id128 replicate_set = {
    {'k', 'o', 'f', 'n', ' ', 'r', 'e', 'p', 'l', 'i', 'c', 'a', 't', 'i', 'o', 'n'}};

bool site_wants(const struct s3_replication *rules, unsigned target, uint64_t since_ms,
                const struct copy_candidate *version) {
  struct s3_tags tags;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  const bool known = !rules->targets[target].wants_tags || !version->tags.len ||
                     s3_tags_from_query(&tags, version->tags) == 0;
  const struct s3_replication_object object = {version->key, known ? &tags : NULL, version->marker,
                                               version->time_ms < since_ms};
  return s3_replication_selects(rules, target, &object);
}

void site_ask_versioning(struct site *site, struct remote_call *call, const char *bucket,
                         const struct bucket_info *source) {
  char uuid[ID128_HEX_LEN + 1];
  const struct id128 identity = bucket_identity(&source->uuid);
  id128_hex(&identity, uuid);
  remote_call_header(call, S3_SOURCE_BUCKET, slice_str(uuid));
  call->bucket = slice_str(bucket);
  remote_call_param(call, "versioning", SLICE_LIT(""));
  remote_read(remote_of(site->remote), call);
}

bool site_answer_is_versioned(const struct remote_call *call) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {NULL};
  return xml_read(slice_of(call->answer.data, call->answer.len), ANSWER_ELEMENTS_MAX, &doc) == 0 &&
         slice_eq(xml_child_text(doc.root, "Status"), SLICE_LIT("Enabled"));
}

void site_put(struct site *site, struct remote_call *call, const char *bucket) {
  struct digest md5;
  uint8_t sum[MD5_LEN];
  char text[2 * MD5_LEN];
  if (call->body.len && digest_begin(&md5, DIGEST_MD5) == 0) {
    digest_update(&md5, call->body.data, call->body.len);
    digest_end(&md5, sum);
    base64_encode(sum, sizeof sum, text);
    remote_call_header(call, "content-md5", slice_str(text));
  }
  call->bucket = slice_str(bucket);
  remote_write(site->remote, REMOTE_PUT, call);
}

void site_make_bucket(struct site *site, struct remote_call *call, const char *bucket, bool lock,
                      char body[SITE_BODY_BYTES]) {
  snprintf(body, SITE_BODY_BYTES,
           "<CreateBucketConfiguration xmlns=\"" XML_S3_NAMESPACE
           "\"><LocationConstraint>%.63s</LocationConstraint></CreateBucketConfiguration>",
           site->config->region);
  if (strcmp(site->config->region, "us-east-1") != 0) call->body = slice_str(body);
  if (lock) remote_call_header(call, "x-amz-bucket-object-lock-enabled", SLICE_LIT("true"));
  site_put(site, call, bucket);
}

void site_enable_versioning(struct site *site, struct remote_call *call, const char *bucket) {
  call->body = SLICE_LIT("<VersioningConfiguration xmlns=\"" XML_S3_NAMESPACE
                         "\"><Status>Enabled</Status></VersioningConfiguration>");
  remote_call_param(call, "versioning", SLICE_LIT(""));
  site_put(site, call, bucket);
}
