/* copy_source.c: see copy_source.h. */
#include "server/s3/object/copy_source.h"

#include "server/http/query.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/authorize/may.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/key/keys.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "server/s3/request/error_details.h"
#include "storage/object/digests.h"

#define SOURCE_BYTES_MAX (1 + S3_BUCKET_NAME_MAX + 1 + OBJECT_KEY_BYTES_MAX)

static enum s3_error source_parse(struct slice header, bool loose, struct s3_copy_source *ret) {
  static const char mark[] = "?versionId=";
  struct slice s = header;
  ret->version = (struct slice){nullptr, 0};
  const uint8_t *at = s.len ? memmem(s.data, s.len, mark, strlen(mark)) : nullptr;
  if (at) {
    size_t before = (size_t)(at - s.data);
    ret->version = slice_of(at + strlen(mark), s.len - before - strlen(mark));
    s.len = before;
  }
  if (loose && ret->version.len == 0) ret->version.data = nullptr;
  uint8_t plain[SOURCE_BYTES_MAX];
  int len = http_query_decode(s, plain, sizeof plain); /* Unlike in a path, '+' is a space. */
  if (len == ERR_TOO_LARGE) return S3E_KEY_TOO_LONG;
  if (len < 0 && !loose) return S3E_INVALID_ARGUMENT;
  ret->encoded = len < 0 ? SLICE_LIT("") : s;
  struct slice p = len < 0 ? s : slice_of(plain, (size_t)len);
  if (p.len && p.data[0] == '/') p = slice_of(p.data + 1, p.len - 1);
  const uint8_t *slash = p.len ? memchr(p.data, '/', p.len) : nullptr;
  if (!slash) return S3E_INVALID_ARGUMENT;
  struct slice bucket = slice_of(p.data, (size_t)(slash - p.data));
  struct slice key = slice_of(slash + 1, p.len - bucket.len - 1);
  if (key.len == 0 || memchr(key.data, 0, key.len)) return S3E_INVALID_ARGUMENT;
  if (key.len > OBJECT_KEY_BYTES_MAX) return S3E_KEY_TOO_LONG;
  if (!s3_bucket_name_valid(bucket)) return S3E_INVALID_BUCKET_NAME;
  memcpy(ret->bucket, bucket.data, bucket.len);
  ret->bucket[bucket.len] = 0;
  memcpy(ret->key_bytes, key.data, key.len);
  ret->key = slice_of(ret->key_bytes, key.len);
  return S3E_NONE;
}

enum s3_error s3_copy_source_parse(struct slice header, struct s3_copy_source *ret) {
  return source_parse(header, false, ret);
}

const char *s3_copy_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                               uint64_t now_ms) {
  struct slice match = http_header_find(req, "x-amz-copy-source-if-match");
  struct slice none_match = http_header_find(req, "x-amz-copy-source-if-none-match");
  struct slice before = http_header_find(req, "x-amz-copy-source-if-unmodified-since");
  struct slice after = http_header_find(req, "x-amz-copy-source-if-modified-since");
  uint64_t date_ms;
  if (match.data) {
    if (!s3_etag_matches(match, etag)) return "x-amz-copy-source-If-Match";
  } else if (before.data && http_date_parse(before, &date_ms) == 0) {
    if (mtime_ms / 1000 > date_ms / 1000) return "x-amz-copy-source-If-Unmodified-Since";
  }
  if (none_match.data)
    return s3_etag_matches(none_match, etag) ? "x-amz-copy-source-If-None-Match" : nullptr;
  if (after.data && http_date_parse(after, &date_ms) == 0 &&
      s3_unchanged_since(mtime_ms, date_ms, now_ms))
    return "x-amz-copy-source-If-Modified-Since";
  return nullptr;
}

/* ---- of a request ---- */

enum s3_error s3_copy_source_read(struct s3_op *op, struct s3_copy_source *source) {
  enum s3_error refused =
      source_parse(http_header_find(op->req, "x-amz-copy-source"),
                   s3_behaviour(op->bucket.dialect)->source_may_be_loose, source);
  if (refused == S3E_INVALID_ARGUMENT)
    op->refusal = "x-amz-copy-source names a bucket and a key, URL-encoded: BUCKET/KEY.";
  if (refused || !source->version.data) return refused;
  source->named = true;
  uint8_t id[VERSION_ID_BYTES_MAX]; /* Some clients encode a foreign id, and some leave its '+'. */
  const int len = http_percent_decode(source->version, id, sizeof id);
  if (len >= 0 && s3_version_parse(slice_of(id, (size_t)len), &source->asked) == 0) return S3E_NONE;
  op->refusal = "The source's versionId is not a version id.";
  return S3E_INVALID_ARGUMENT;
}

/* ---- the source's key ---- */

static bool source_has_plus(const struct s3_copy_source *source) {
  return s3_behaviour(source->info.dialect)->source_plus_is_literal &&
         memchr(source->encoded.data, '+', source->encoded.len);
}

/* MinIO reads + as itself. Clients that write it for a space work too, unless both keys exist. */
static _waits_ int source_read_plus(struct s3_copy_source *source, size_t sent_key_len) {
  struct s3 *s3 = source->op->s3;
  const struct slice encoded = source->encoded;
  uint8_t plain[SOURCE_BYTES_MAX];
  const int len = http_percent_decode(encoded, plain, sizeof plain);
  if (len < 0) return len;
  struct slice literal = slice_of(plain + (size_t)len - sent_key_len, sent_key_len);
  const int err = s3_key_normalise(s3, &source->info, &literal);
  if (err < 0) return err;
  if (!memmem(encoded.data, encoded.len, "%20", 3) && !memchr(encoded.data, ' ', encoded.len)) {
    const int has_literal = s3_key_is_stored(s3, &source->info, literal);
    if (has_literal < 0) return has_literal;
    const int has_spaced = has_literal ? 0 : s3_key_is_stored(s3, &source->info, source->key);
    if (has_spaced != 0) return MIN(has_spaced, 0);
  }
  memcpy(source->key_bytes, literal.data, literal.len);
  source->key.len = literal.len;
  return 0;
}

static _waits_ int source_normalise(void *arg) {
  struct s3_copy_source *source = arg;
  const size_t sent_key_len = source->key.len;
  const int err = s3_key_normalise(source->op->s3, &source->info, &source->key);
  return err == 0 && source_has_plus(source) ? source_read_plus(source, sent_key_len) : err;
}

/* ---- the right to read it ---- */

static void source_header_set(struct s3_op *op, struct slice value) {
  for (unsigned i = 0; i < op->req->header_count; i++)
    if (slice_eq(op->req->headers[i].name, SLICE_LIT("x-amz-copy-source")))
      op->req->headers[i].value = value;
}

/* A caller that may write the target may still be forbidden to read the source. */
static void source_authorized(void *arg, int err) {
  struct s3_copy_source *source = arg;
  struct s3_op *op = source->op;
  if (source->sent.data) source_header_set(op, source->sent);
  byte_writer_free(&source->respelled);
  if (err == 0 && !op->gone) {
    if (source->key_refusal)
      s3_answer_refusal(op, s3_key_error(op, source->key_refusal));
    else
      source->next(op);
    return;
  }
  enum s3_error e = err == ERR_REFUSED ? S3E_ACCESS_DENIED : s3_op_error(op, err, true);
  s3_answer_error(op, op->gone ? S3E_INTERNAL : e);
}

static void source_authorize(void *arg, int err) {
  struct s3_copy_source *source = arg;
  if (err < 0)
    source_authorized(source, err);
  else
    s3_may(source->op, &source->info, source->key, source->named ? &source->asked : nullptr,
           source->named ? "s3:GetObjectVersion" : "s3:GetObject", source_authorized, source);
}

/* A spelling that only the dialect understands must not get past a Deny on s3:x-amz-copy-source. */
static void source_authorize_spelling(struct s3_copy_source *source) {
  struct s3_op *op = source->op;
  const struct slice sent = http_header_find(op->req, "x-amz-copy-source");
  struct s3_copy_source strict;
  if (!s3_copy_source_parse(sent, &strict) && slice_eq(strict.key, source->key) &&
      strict.version.data == source->version.data) {
    source_authorize(source, 0);
    return;
  }
  struct byte_writer *w = &source->respelled;
  w->max = HTTP_HEAD_BYTES_MAX;
  if (slice_starts_with(sent, SLICE_LIT("/"))) put_u8(w, '/');
  put_bytes(w, slice_str(source->bucket));
  put_u8(w, '/');
  put_url(w, source->key, true);
  if (source->version.data) {
    put_bytes(w, SLICE_LIT("?versionId="));
    put_bytes(w, source->version);
  }
  if (w->failed) {
    source_authorized(source, ERR_SLOW_DOWN);
    return;
  }
  source->sent = sent;
  source_header_set(op, slice_of(w->data, w->len));
  may_start(&(struct s3_may){op, op->bucket, op->key, .action = "s3:PutObject", .deny_only = true,
                             .cb = source_authorize, .arg = source},
            nullptr);
}

/* From here on the source's bucket logs the request, also if it is denied. */
static void source_configured(void *arg, int err, struct s3_settings *settings) {
  struct s3_copy_source *source = arg;
  struct s3_op *op = source->op;
  const struct bucket_info *info = &source->info;
  bool part = s3_param(op, "uploadId").data;
  if (err == 0)
    op->log.source =
        (struct s3_log_subject){.operation = part ? "REST.COPY.PART_GET" : "REST.COPY.OBJECT_GET",
                                .bucket = info,
                                .settings = settings,
                                .key = source->key,
                                .version = source->version};
  if (s3_answer_if_gone(op) || s3_answer_failed(op, err, true)) return;
  struct slice expected = http_header_find(op->req, "x-amz-source-expected-bucket-owner");
  if (expected.data && !s3_behaviour(info->dialect)->has_no_owner &&
      !s3_identity_follows_minio(op->identity) && !slice_eq(expected, slice_str(info->owner))) {
    s3_op_note_reason(op,
                      "the source has another owner than x-amz-source-expected-bucket-owner names");
    s3_answer_error(op, S3E_ACCESS_DENIED);
    return;
  }
  /* There the "null" version is the object itself. */
  if (info->versioning == VERSIONING_OFF && source->asked.is_null) source->named = false;
  source_authorize_spelling(source);
}

static void source_normalised(void *arg, int err) {
  struct s3_copy_source *source = arg;
  source->key_refusal = s3_key_is_refusal(err) ? err : 0;
  if (err < 0 && !source->key_refusal)
    s3_answer_refusal(source->op, s3_key_error(source->op, err));
  else
    s3_settings_get(source->op->s3, &source->info, source_configured, source);
}

static void source_bucket_found(void *arg, int err, const struct bucket_info *info) {
  struct s3_copy_source *source = arg;
  if (err == ERR_NO_SUCH_BUCKET &&
      !s3_may_know_missing_bucket(source->op, source->bucket, source->key, "s3:GetObject")) {
    s3_op_note_reason(source->op, "the source's bucket does not exist, and no policy allows it");
    s3_answer_error(source->op, S3E_ACCESS_DENIED);
    return;
  }
  if (err < 0) {
    source_configured(source, err, nullptr);
    return;
  }
  source->info = *info;
  if (s3_key_may_change(info, source->key) || source_has_plus(source))
    s3_keys_run(source->op, source_normalise, source_normalised, source);
  else
    source_normalised(source, 0);
}

void s3_copy_source_need(struct s3_op *op, struct s3_copy_source *source,
                         void (*next)(struct s3_op *op)) {
  source->op = op;
  source->next = next;
  bucket_lookup(op->s3->objects, slice_str(source->bucket), false, source_bucket_found, source);
}

enum s3_error s3_copy_source_check(struct s3_op *op, const struct s3_copy_source *source,
                                   struct object_get *get, const struct row *row) {
  char id[S3_VERSION_ID_BYTES];
  op->log.source.has_size = true;
  op->log.source.size = row->size;
  enum s3_error refused = s3_sse_source(op, &source->info, source->key, get, row);
  if (refused) return refused;
  uint64_t now = env_wall_ms(op->s3->objects->env);
  const char *unmet = s3_copy_conditions(op->req, row->etag, row->mtime_ms, now);
  const char *in_doubt = unmet ? "x-amz-copy-source-if-match" : "x-amz-copy-source-if-none-match";
  if (http_header_find(op->req, in_doubt).data && object_get_etag_is_unknown(get))
    return s3_refuse_words(op, S3E_UNAVAILABLE,
                           "This host lacks the key that the ETag is encrypted with.");
  if (unmet) {
    s3_detail(op, "Condition", slice_str(unmet));
    return S3E_PRECONDITION;
  }
  if (source->info.versioning == VERSIONING_OFF) return S3E_NONE;
  row_version_id(row, id);
  http_header_add(op->req, "x-amz-copy-source-version-id", id);
  return S3E_NONE;
}
