/* copy_object.c: CopyObject: PUT with x-amz-copy-source.
 *
 *   source bucket -> source object: conditions, what is stored -> the bridge (copy.h) -> answer
 *                                  \-> only its attributes change: object_amend -> answer
 *
 * Source: Amazon S3 API reference, CopyObject. */
#include "server/s3/authorize/authorize.h"
#include "server/s3/authorize/may.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/copy.h"
#include "server/s3/object/copy_source.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/slow_answer.h"
#include "storage/object/quorum/latch.h"
#include "storage/protocol/instance.h"

struct copy_op {
  struct s3_copy_source source;
  struct write_conditions conditions;
  unsigned replaced; /* enum s3_attr_parts: not taken from the source */
  bool tags_denied;  /* A policy denies the caller the source's tags. */
  /* The copy computes a checksum on request, or if the source has a composite one or none. */
  bool sums;
  enum checksum_kind kind;
  char sum_text[CHECKSUM_TEXT_MAX + 1];
  struct s3_copy *copy;
  bool ended;                       /* The whole source is read, so the write may take effect. */
  struct object_put_result amended; /* the answer of a copy that keeps the chunks */
  bool queued;                      /* for the key's latch */
};

/* True for REPLACE; COPY is what no header means. */
static enum s3_error copy_directive(struct s3_op *op, const char *header, unsigned part,
                                    unsigned *replaced) {
  struct slice value = http_header_find(op->req, header);
  if (!value.data || slice_eq(value, SLICE_LIT("COPY"))) return S3E_NONE;
  if (!slice_eq(value, SLICE_LIT("REPLACE")))
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT, "A directive is COPY or REPLACE.");
  *replaced |= part;
  return S3E_NONE;
}

static bool copy_is_onto_itself(const struct s3_op *op, const struct copy_op *c) {
  return bucket_is_same(&c->source.info.uuid, &op->bucket.uuid) && slice_eq(c->source.key, op->key);
}

static bool copy_names_encryption(const struct s3_op *op) {
  return http_header_find(op->req, S3_SSE).data ||
         http_header_find(op->req, S3_SSE_COPY_CUSTOMER "algorithm").data ||
         http_header_find(op->req, S3_SSE_CUSTOMER "algorithm").data;
}

static enum s3_error copy_itself_check(struct s3_op *op, const struct copy_op *c) {
  bool changes = (c->replaced & ~(unsigned)S3_ATTRS_ACL) || c->sums ||
                 http_header_find(op->req, "x-amz-storage-class").data || copy_names_encryption(op);
  if (!copy_is_onto_itself(op, c) || changes || c->source.version.data) return S3E_NONE;
  op->refusal =
      "An object can be copied onto itself only with other metadata, tags, another storage class "
      "or encryption.";
  return S3E_INVALID_REQUEST;
}

static enum s3_error copy_sum_read(struct s3_op *op, struct copy_op *c) {
  struct slice algorithm = http_header_find(op->req, "x-amz-checksum-algorithm");
  c->sums = algorithm.data != nullptr;
  if (!c->sums || checksum_kind_of(algorithm, &c->kind) == 0) return S3E_NONE;
  op->refusal = S3_CHECKSUM_UNKNOWN;
  return S3E_INVALID_REQUEST;
}

/* The object's checksums: those of the source, for the bytes are the same, or another. */
static enum s3_error copy_sum_choose(struct s3_op *op, struct copy_op *c, const struct row *row) {
  bool composite = slice_eq(row_attr_find(row, S3_CHECKSUM_TYPE), SLICE_LIT("COMPOSITE"));
  for (unsigned kind = 0; kind < CHECKSUM_KINDS && composite && !c->sums; kind++) {
    c->kind = (enum checksum_kind)kind;
    c->sums = row_attr_find(row, checksum_header(c->kind)).data != nullptr;
  }
  if (!c->sums && !s3_attrs_have_checksum(row)) {
    c->kind = S3_CHECKSUM_DEFAULT;
    c->sums = s3_checksum_default_wanted(op);
  }
  if (!c->sums) return S3E_NONE;
  unsigned kept = 0;
  for (unsigned i = 0; i < op->write.attr_count; i++)
    if (!slice_starts_with(op->write.attrs[i].name, SLICE_LIT(CHECKSUM_PREFIX)))
      op->write.attrs[kept++] = op->write.attrs[i];
  op->write.attr_count = kept;
  return s3_attrs_add(op, slice_str(checksum_header(c->kind)),
                      slice_of(c->sum_text, checksum_text_len(c->kind)));
}

static int copy_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  c->ended = true;
  if (c->sums) checksum_encode(c->kind, sums->of[c->kind], c->sum_text);
  return 0;
}

static enum s3_error copy_tags_check(struct s3_op *op, const struct copy_op *c,
                                     const struct row *row) {
  struct slice tags = row_attr_find(row, S3_TAGS_ATTR);
  if (!tags.data || c->replaced & S3_ATTRS_TAGS) return S3E_NONE;
  if (!c->tags_denied) return s3_authorize_copied_tags(op, tags);
  op->refusal =
      "A policy denies reading the source's tags. To copy without them, send "
      "x-amz-tagging-directive: REPLACE.";
  return S3E_ACCESS_DENIED;
}

/* Checks the source, and collects the copy's attributes. */
static enum s3_error copy_prepare(struct s3_op *op, struct object_get *get, const struct row *row) {
  struct copy_op *c = op->state;
  op->write.attr_count = 0; /* of an attempt to keep the chunks */
  enum s3_error refused = s3_copy_source_check(op, &c->source, get, row);
  if (refused) return refused;
  if (row->size > OBJECT_BYTES_MAX)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           "One copy takes at most 5 GiB; larger objects are copied in parts.");
  refused = copy_itself_check(op, c);
  if (!refused) refused = copy_tags_check(op, c, row);
  const struct slice sse = row_attr_find(row, S3_SSE_ATTR);
  op->write.sse_least = sse.data && !s3_sse_is_by_default(sse);
  if (!refused)
    refused = s3_attrs_collect(op, op->req->headers, op->req->header_count,
                               c->replaced | S3_ATTRS_CLASS | S3_ATTRS_LOCK | S3_ATTRS_RETAIN);
  return refused ?: s3_attrs_copy(op, row, (S3_ATTRS_ALL & ~c->replaced) | S3_ATTRS_REWRITTEN);
}

static enum s3_error copy_found(void *arg, struct object_get *get, const struct row *row,
                                struct object_put_args *put, uint64_t *offset, uint64_t *len) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  enum s3_error refused = copy_prepare(op, get, row);
  if (!refused) refused = copy_sum_choose(op, c, row);
  if (refused) return refused;
  put->bucket = &op->bucket;
  put->key = op->key;
  put->attrs = op->write.attrs;
  put->attr_count = op->write.attr_count;
  put->sums = c->sums ? 1u << c->kind : 0;
  put->conditions = c->conditions;
  s3_sse_put(op, put);
  s3_op_note_size(op, row->size);
  s3_sse_answer(op);
  return s3_slow_begin(op, S3_SLOW_AFTER_MS) ? S3E_NONE : S3E_SLOW_DOWN;
}

static void copy_sum_xml(struct byte_writer *w, const struct attr *attr) {
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++) {
    if (!slice_eq(attr->name, slice_str(checksum_header((enum checksum_kind)kind)))) continue;
    xml_text(w, checksum_element((enum checksum_kind)kind), attr->value);
    const bool composite = memchr(attr->value.data, '-', attr->value.len);
    xml_text(w, "ChecksumType", slice_str(composite ? "COMPOSITE" : "FULL_OBJECT"));
  }
}

static void copy_answer(struct s3_op *op, const struct object_put_result *r) {
  if (r->err < 0) {
    s3_detail_put(op, r);
    s3_slow_error(op, s3_op_error(op, r->err, false), nullptr);
    return;
  }
  s3_version_header(op, r->keep, &r->op_id); /* too late where the answer has begun */
  if (s3_behaviour(op->bucket.dialect)->sends_etag_header)
    http_header_addf(op->req, "ETag", "\"%s\"", r->etag);
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_begin(&w, "CopyObjectResult");
  xml_time(&w, "LastModified", r->mtime_ms);
  xml_etag(&w, "ETag", slice_str(r->etag));
  for (unsigned i = 0; i < op->write.attr_count; i++) copy_sum_xml(&w, &op->write.attrs[i]);
  xml_close(&w, "CopyObjectResult");
  s3_slow_xml(op, &w);
}

static void copy_done(void *arg, enum s3_error refused, const struct object_put_result *r) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  c->copy = nullptr;
  if (refused)
    s3_slow_error(op, refused, op->refusal);
  else
    copy_answer(op, r);
}

static void copy_rewrite(struct s3_op *op) {
  struct copy_op *c = op->state;
  latch_free(TAKE(op->latch));
  struct s3_copy_args args = {.op = op,
                              .change = s3_change_by(op, op->key, S3_EVENT_COPY),
                              .source = &c->source.info,
                              .source_key = c->source.key,
                              .version = c->source.named ? &c->source.asked : nullptr,
                              .found = copy_found,
                              .ended = copy_ended,
                              .done = copy_done,
                              .arg = op};
  if (s3_copy_start(op->s3, &args, &c->copy) < 0) s3_answer_error(op, S3E_SLOW_DOWN);
}

/* ---- a copy onto itself that keeps the chunks ---- */

/* A new version and a replica's history need another op_id. A request that names an encryption
 * may be meant to get away from a leaked key. */
static bool copy_may_amend(const struct s3_op *op, const struct copy_op *c) {
  return copy_is_onto_itself(op, c) && !c->source.named && !c->sums &&
         op->bucket.versioning == VERSIONING_OFF && !op->settings->replication &&
         !copy_names_encryption(op);
}

/* Returns true if the copy is to be encrypted as the source is, and gives it the source's seal. */
static bool copy_keeps_seal(struct s3_op *op, const struct row *row) {
  const struct slice old = row_attr_find(row, S3_SSE_ATTR);
  for (struct attr *a = op->write.attrs; a < op->write.attrs + op->write.attr_count; a++) {
    if (!slice_eq(a->name, SLICE_LIT(S3_SSE_ATTR))) continue;
    if (!s3_sse_is_sealed(old) || old.len != a->value.len ||
        memcmp(old.data + S3_SSE_SEAL_LEN, a->value.data + S3_SSE_SEAL_LEN,
               old.len - S3_SSE_SEAL_LEN) != 0)
      return false;
    a->value = old;
    return true;
  }
  return !old.data;
}

static void copy_amended(void *arg, int err) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  c->amended.err = err == -ENOMEM ? ERR_SLOW_DOWN : err;
  const bool raced = err == ERR_PRECONDITION || err == ERR_OVERTAKEN || err == ERR_CONFLICT;
  if (raced && !op->gone) {
    copy_rewrite(op);
    return;
  }
  s3_sse_answer(op);
  copy_answer(op, &c->amended);
}

static int copy_amend_start(struct s3_op *op, const struct row *row) {
  struct copy_op *c = op->state;
  _cleanup_(byte_writer_free) struct byte_writer note = {};
  const struct s3_change change = s3_change_by(op, op->key, S3_EVENT_COPY);
  struct object_amend_args args = {.bucket = &op->bucket,
                                   .key = op->key,
                                   .op_id = row->op_id,
                                   .attrs = op->write.attrs,
                                   .attr_count = op->write.attr_count,
                                   .read = row->ver,
                                   .latch = op->latch,
                                   .mtime_ms = env_date_ms(op->s3->objects->env)};
  c->amended = (struct object_put_result){.op_id = row->op_id, .mtime_ms = args.mtime_ms};
  memcpy(c->amended.etag, row->etag.data, row->etag.len);
  s3_op_note_size(op, row->size);
  const int err = s3_change_note(&change, FEED_CREATED, &note, &args.note);
  return err < 0 ? err : object_amend_start(op->s3->objects, &args, copy_amended, op);
}

static void copy_itself_find(void *arg);

/* The rewrite reports whatever is wrong with the source or the conditions. */
static void copy_itself_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  if (err == 0 && !c->queued && latch_was_contended(op->latch)) { /* The row is about to change. */
    c->queued = true;
    object_get_close(get);
    copy_itself_find(op);
    return;
  }
  bool amends = err == 0 && !row->keep && !row_attr_find(row, ATTR_FOREIGN).data &&
                !write_conditions_unmet(&c->conditions, row);
  enum s3_error refused = op->gone ? S3E_INTERNAL : amends ? copy_prepare(op, get, row) : S3E_NONE;
  amends = amends && !refused && copy_keeps_seal(op, row);
  if (amends && copy_amend_start(op, row) < 0) refused = S3E_SLOW_DOWN;
  if (err == 0) object_get_close(get);
  if (refused)
    s3_answer_refusal(op, refused);
  else if (!amends)
    copy_rewrite(op);
}

static void copy_itself_find(void *arg) {
  static const struct object_get_ops ops = {copy_itself_found};
  struct s3_op *op = arg;
  const struct copy_op *c = op->state;
  struct object_get *get;
  if (c->queued && !latch_take_to_read(op->latch, copy_itself_find, op)) return;
  if (object_get_start(op->s3->objects, &op->bucket, op->key, false, &ops, op, &get) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void copy_begin(struct s3_op *op) {
  if (!copy_may_amend(op, op->state)) {
    copy_rewrite(op);
    return;
  }
  op->latch = latch_try_exclusive(op->s3->objects, op->bucket.pool, &op->bucket.uuid, op->key);
  copy_itself_find(op);
}

/* ---- the request ---- */

static void copy_tags_judged(void *arg, int err) {
  struct s3_op *op = arg;
  struct copy_op *c = op->state;
  c->tags_denied = err < 0;
  if (s3_answer_if_gone(op)) return;
  if (err == 0 || err == ERR_REFUSED)
    copy_begin(op);
  else
    s3_answer_error(op, s3_op_error(op, err, true));
}

/* S3's reference asks for no right to the source's tags, so only a Deny keeps them from a copy. */
static void copy_tags_judge(struct s3_op *op) {
  const struct s3_copy_source *s = &((const struct copy_op *)op->state)->source;
  const char *action = s->named ? "s3:GetObjectVersionTagging" : "s3:GetObjectTagging";
  may_start(&(struct s3_may){op, s->info, s->key, .action = action, .deny_only = true,
                             .cb = copy_tags_judged, .arg = op},
            s->named ? &s->asked : nullptr);
}

static void copy_cancel(struct s3_op *op) {
  struct copy_op *c = op->state;
  if (c->ended && op->settings->notification) return; /* Its event needs the outcome. */
  if (c->copy) s3_copy_cancel(c->copy);
}

static enum s3_error copy_read_headers(struct s3_op *op, struct copy_op *c) {
  enum s3_error refused = s3_copy_source_read(op, &c->source);
  if (!refused)
    refused = copy_directive(op, "x-amz-metadata-directive", S3_ATTRS_META, &c->replaced);
  if (!refused)
    refused = copy_directive(op, "x-amz-tagging-directive", S3_ATTRS_TAGS, &c->replaced);
  if (!refused) refused = copy_sum_read(op, c);
  return refused ? refused : s3_write_conditions(op, &c->conditions);
}

void s3_object_copy(struct s3_op *op) {
  struct copy_op *c = s3_op_state_new(op, sizeof *c);
  if (!c) return;
  op->running.cancel = copy_cancel;
  c->replaced = S3_ATTRS_ACL; /* a copy is private unless the request says otherwise */
  enum s3_error refused = copy_read_headers(op, c);
  if (s3_answer_if_refused(op, refused)) return;
  s3_copy_source_need(op, &c->source, c->replaced & S3_ATTRS_TAGS ? copy_begin : copy_tags_judge);
}
