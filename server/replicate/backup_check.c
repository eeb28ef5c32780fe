/* backup_check.c: tries whether a remote can take a backup, and says what to change if not.
 *
 *   the catalog's bucket -> a trial bucket -> lists -> a write -> other rights -> encryption
 *
 * Each write is one part of an upload that is aborted, so no object remains. The key of `kofn site
 * prepare` has known rights and could not delete a trial bucket, so it gets none. */
#include "codec/sum/digest.h"
#include "config/config.h"
#include "server/catalog/model.h"
#include "server/copy/format/facts.h"
#include "server/replicate/backup.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/settings_document.h"
#include "server/xml/write.h"

#define TRIAL_KEY "kofn-check"
#define ANSWER_ELEMENTS_MAX 64
#define RETENTION_MS 3600000
#define TAGS_XML "<Tagging xmlns=\"" XML_S3_NAMESPACE "\"><TagSet></TagSet></Tagging>"
#define HOLD_XML "<LegalHold xmlns=\"" XML_S3_NAMESPACE "\"><Status>OFF</Status></LegalHold>"

enum write_kind { WRITE_PLAIN, WRITE_ENCRYPTED, WRITE_RETAINED };

struct check {
  struct site *site;
  struct backup_findings *found;
  struct remote_call call;
  char locked[S3_BUCKET_NAME_MAX + 1]; /* a bucket of ours with object lock, or "" */
  bool imports;                        /* Writes take the import path of a kofn. */
  bool abort_denied;
};

static bool is_denied(const struct remote_call *call) {
  return code_is(call, "AccessDenied");
}

static void call_begin(struct check *c, const char *bucket) {
  remote_call_reset(&c->call);
  c->call = (struct remote_call){slice_str(bucket), .timeout_ms = BACKUP_REQUEST_MS};
}

/* Reports the failed call, and returns false. `rights` are what the request needs. */
static bool fail(struct check *c, const char *doing, const char *bucket, const char *rights) {
  const bool denied = is_denied(&c->call);
  const char *advice = denied ? "give the remote's key " : "";
  if (c->call.err < 0 || !c->call.code[0] || (c->call.status == 403 && !denied))
    advice = "`kofn config print` shows the remote's url and key";
  if (code_is(&c->call, "BucketAlreadyExists"))
    advice = "choose a catalog_bucket and a --bucket-prefix that are not taken there";
  json_array_append_new(
      c->found->problems,
      catalog_words("cannot %s the bucket %s at %s (%s)%s%s%s", doing, bucket, c->site->config->url,
                    c->call.err == ERR_CANCELLED ? "it does not answer" : c->call.words,
                    advice[0] ? "; " : "", advice, denied ? rights : ""));
  c->found->fatal = true;
  return false;
}

static _waits_ int locks_find(struct check *c) {
  _cleanup_(iter_free) struct iter it = {c->site->o};
  for (const struct bucket_info *b; !c->locked[0] && (b = iter_next_bucket(&it));) {
    _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
    if (b->versioning != VERSIONING_ENABLED || s3_is_backup_id(b->owner)) continue;
    const int err = await_settings(c->site->s3, b, &settings);
    if (err < 0 && err != ERR_NO_SUCH_BUCKET && err != ERR_CORRUPT) return err;
    if (err == 0 && settings->lock.on) memcpy(c->locked, b->name, sizeof c->locked);
  }
  return it.err;
}

/* ---- writes ---- */

static void upload_request(const struct check *c, struct remote_call *call, const char *param,
                           struct slice value) {
  call->key = SLICE_LIT(TRIAL_KEY);
  remote_call_param(call, param, value);
  if (!c->imports) return;
  remote_call_header(call, "x-kofn-import-time", SLICE_LIT("2000-01-01T00:00:00.000Z"));
  remote_call_header(call, "x-kofn-import-replica", SLICE_LIT("true"));
}

static void kind_headers(enum write_kind kind, struct remote_call *call) {
  char until[S3_LOCK_DATE_BYTES];
  if (kind == WRITE_ENCRYPTED) remote_call_header(call, FACT_SSE, SLICE_LIT("AES256"));
  if (kind != WRITE_RETAINED) return;
  s3_lock_date(env_date_ms(fiber_env()) + RETENTION_MS, until);
  remote_call_header(call, FACT_LOCK_MODE, SLICE_LIT("GOVERNANCE"));
  remote_call_header(call, FACT_LOCK_UNTIL, slice_str(until));
}

/* Leaves the answer to the part, or the failure, in c->call. */
static _waits_ bool write_try(struct check *c, const char *bucket, enum write_kind kind) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  REQUEST end = {slice_str(bucket), .timeout_ms = BACKUP_REQUEST_MS};
  call_begin(c, bucket);
  upload_request(c, &c->call, "uploads", SLICE_LIT(""));
  kind_headers(kind, &c->call);
  if (!await_remote_write(c->site->remote, REMOTE_POST, &c->call) ||
      xml_read(slice_of(c->call.answer.data, c->call.answer.len), ANSWER_ELEMENTS_MAX, &doc) < 0)
    return false;
  const struct slice found = xml_child_text(doc.root, "UploadId");
  _cleanup_free_ char *id = xmemdup(found.data, found.len);
  call_begin(c, bucket);
  remote_call_param(&c->call, "partNumber", SLICE_LIT("1"));
  upload_request(c, &c->call, "uploadId", slice_str(id));
  const bool written = site_send(c->site, &c->call, bucket, SLICE_LIT("0"));
  upload_request(c, &end, "uploadId", slice_str(id));
  await_remote_write(c->site->remote, REMOTE_DELETE, &end);
  c->abort_denied = is_denied(&end);
  return written;
}

/* Any client can have an object encrypted while the cluster has a key. */
static _waits_ void encryption_check(struct check *c, const char *bucket) {
  if (c->site->s3->config->encryption.key_count == 0) return;
  const bool written = write_try(c, bucket, WRITE_ENCRYPTED);
  if (written && remote_call_answer(&c->call, FACT_SSE).len) return;
  json_array_append_new(
      c->found->problems,
      catalog_words("encrypted objects would be copied unencrypted, or not at all if their request "
                    "or bucket asked for encryption, because %s does not encrypt (%s); at a "
                    "kofn, run `kofn site prepare` with --encryption and reload it, and at another "
                    "store enable SSE-S3",
                    c->site->config->name, written ? "it ignores the header" : c->call.words));
}

/* ---- the other rights ---- */

static void right_report(struct check *c, const char *effect, const char *right) {
  json_array_append_new(c->found->problems, catalog_words("%s; give the key of the remote %s %s",
                                                          effect, c->site->config->name, right));
}

static void object_call_begin(struct check *c, const char *bucket) {
  call_begin(c, bucket);
  c->call.key = SLICE_LIT(TRIAL_KEY);
}

static _waits_ bool change_is_denied(struct check *c, const char *bucket, const char *subresource,
                                     const char *xml) {
  object_call_begin(c, bucket);
  remote_call_param(&c->call, subresource, SLICE_LIT(""));
  return !site_send(c->site, &c->call, bucket, slice_str(xml)) && is_denied(&c->call);
}

/* Returns the id of the delete marker, or NULL. The caller frees it. */
static _waits_ char *deletion_check(struct check *c, const char *bucket) {
  object_call_begin(c, bucket);
  await_remote_write(c->site->remote, REMOTE_DELETE, &c->call);
  if (is_denied(&c->call)) right_report(c, "deletions would not be copied", "s3:DeleteObject");
  const struct slice marker = remote_call_answer(&c->call, "x-amz-version-id");
  return marker.len ? xmemdup(marker.data, marker.len) : nullptr;
}

/* Only a denial counts, because the object does not exist, and a store may lack tags or locks. */
static _waits_ void rights_check(struct check *c, const char *bucket) {
  if (c->abort_denied)
    right_report(c, "interrupted uploads would keep their space", "s3:AbortMultipartUpload");
  object_call_begin(c, bucket);
  await_remote_read(remote_of(c->site->remote), &c->call);
  if (is_denied(&c->call))
    right_report(c, "the copies could not be verified or restored", "s3:GetObject*");
  /* Without a delete marker, SeaweedFS looks for the object for 12 seconds in each change. */
  _cleanup_free_ char *marker = deletion_check(c, bucket);
  if (change_is_denied(c, bucket, "tagging", TAGS_XML))
    right_report(c, "tags would not be copied",
                 "s3:PutObjectTagging and s3:PutObjectVersionTagging");
  if (c->locked[0] && !write_try(c, bucket, WRITE_RETAINED) && is_denied(&c->call))
    right_report(c, "objects with a retention would not be copied", "s3:PutObjectRetention");
  if (c->locked[0] && change_is_denied(c, bucket, "legal-hold", HOLD_XML))
    right_report(c, "legal holds would not be copied", "s3:PutObjectLegalHold");
  if (!marker) return;
  object_call_begin(c, bucket);
  remote_call_param(&c->call, "versionId", slice_str(marker));
  await_remote_write(c->site->remote, REMOTE_DELETE, &c->call);
}

/* ---- the buckets ---- */

/* A bucket of that name in this cluster reveals a remote that leads back here. */
static _waits_ bool catalog_check(struct check *c, bool *ret_prepared) {
  const char *bucket = c->site->config->catalog_bucket;
  struct bucket_info own;
  const bool has_own = await_bucket_lookup_anew(c->site->o, slice_str(bucket), &own) == 0;
  const bool exists = site_probe(c->site, &c->call, bucket, has_own ? &own : nullptr, nullptr);
  *ret_prepared = remote_call_answer(&c->call, S3_BACKUP_HEADER).len > 0;
  if (!exists && !code_is(&c->call, "NoSuchBucket"))
    return fail(c, "read", bucket, "s3:Get* and s3:List*");
  if (!exists && !backup_make_bucket(c->site, &c->call, bucket, false))
    return fail(c, "create", bucket, "s3:CreateBucket and s3:PutBucketVersioning");
  return write_try(c, bucket, WRITE_PLAIN) || fail(c, "write to", bucket, "s3:PutObject");
}

static _waits_ bool trial_use(struct check *c, const char *bucket) {
  const char *remote = c->site->config->name;
  bool versioned = false;
  if (!site_probe(c->site, &c->call, bucket, nullptr, &versioned))
    return fail(c, "read", bucket, "s3:Get*");
  json_array_append_new(
      c->found->notes,
      catalog_words(versioned ? "kofn sets no expiry for old versions at %s, and the remote's key "
                                "may be able to delete them"
                              : "%s keeps no versions, so what is overwritten here is lost there, "
                                "and a restore brings back only the latest state",
                    remote));
  if (c->locked[0] && site_lacks_lock(c->site, bucket))
    json_array_append_new(
        c->found->problems,
        catalog_words("the copies of bucket %s would have no retention and no legal hold, because "
                      "%s has no object lock; use a store that has it",
                      c->locked, remote));
  call_begin(c, bucket);
  if (versioned) remote_call_param(&c->call, "versions", SLICE_LIT(""));
  remote_call_header(&c->call, S3_IMPORT_LIST, SLICE_LIT("true"));
  if (!await_remote_read(remote_of(c->site->remote), &c->call))
    return fail(c, "list", bucket, "s3:List*");
  c->imports = remote_call_answer(&c->call, S3_IMPORT_LIST).len > 0;
  if (!write_try(c, bucket, WRITE_PLAIN))
    return fail(c, "write to", bucket, c->imports ? "kofn:ImportObject" : "s3:PutObject*");
  if (!c->imports) rights_check(c, bucket); /* At a kofn, one right covers every write. */
  return true;
}

/* The name is always the same, so a key that cannot delete buckets leaves at most one. */
static _waits_ void trial_run(struct check *c) {
  const struct config_remote *remote = c->site->config;
  char bucket[S3_BUCKET_NAME_MAX + 1];
  uint8_t sum[SHA256_LEN];
  hmac_sha256(slice_str(remote->access_key), slice_str(remote->catalog_bucket), sum);
  snprintf(bucket, sizeof bucket, "%.*s" TRIAL_KEY "-%08x", BACKUP_PREFIX_BYTES_MAX,
           c->found->prefix, load_be32(sum));
  if (!backup_make_bucket(c->site, &c->call, bucket, c->locked[0]))
    fail(c, "create", bucket,
         "s3:CreateBucket, s3:PutBucketVersioning and s3:PutBucketObjectLockConfiguration, or at a "
         "kofn use `kofn site prepare`");
  else if (trial_use(c, bucket))
    encryption_check(c, bucket);
  call_begin(c, bucket);
  if (!await_remote_write(c->site->remote, REMOTE_DELETE, &c->call) && !c->found->fatal)
    json_array_append_new(c->found->notes, catalog_words("the check has left the bucket %s/%s",
                                                         remote->name, bucket));
}

_waits_ int backup_check(struct site *site, struct backup_findings *f) {
  struct check c = {site, f, {.timeout_ms = BACKUP_REQUEST_MS}};
  bool prepared = false;
  const int err = locks_find(&c);
  if (err == 0 && catalog_check(&c, &prepared)) {
    if (prepared)
      encryption_check(&c, site->config->catalog_bucket);
    else
      trial_run(&c);
  }
  if (!f->fatal)
    json_array_append_new(f->notes, json_string("objects with SSE-C are not backed up"));
  remote_call_reset(&c.call);
  return err;
}
