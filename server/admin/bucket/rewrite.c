/* rewrite.c: see rewrite.h.
 *
 *   in one piece:  copy, under the conditions
 *   in parts:      begin an upload -> copy part after part -> complete, under the conditions
 *                                                          -> after a failure: abort */
#include "server/admin/bucket/rewrite.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/format/sse_seal.h"
#include "server/s3/object/copy.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/get/manifest.h"

struct rewrite {
  const struct restore_source *source;
  const struct restore_scope *scope;
  struct write_conditions conditions;
  object_put_cb cb;
  void *arg;
  struct object_put_result result;
  struct s3_copy *copy;
  bool cancelled;

  struct attr attrs[ATTR_COUNT_MAX + 2]; /* the source's, its encryption and its lock */
  unsigned attr_count;
  char sse_text[S3_SSE_TEXT_BYTES], lock_text[S3_LOCK_TEXT_BYTES]; /* empty: none */
  struct object_key cipher;

  struct {
    struct id128 id;
    unsigned at;     /* the index of the part that is being copied */
    uint64_t offset; /* of that part */
    struct s3_copy_part part;
    char note[CHECKSUM_TEXT_MAX + 1];
    enum checksum_kind long_sum; /* what the manifest has no room for, or CHECKSUM_KINDS */
  } upload;
};

static void rewrite_free(struct rewrite *r) {
  explicit_bzero(r, sizeof *r);
  free(r);
}

static void rewrite_report(struct rewrite *r) {
  r->cb(r->arg, &r->result);
  rewrite_free(r);
}

/* ---- what the new version gets of its own ---- */

/* The server's key is the old version's, but the salt, and so the object's key, is new. */
static void rewrite_encrypt(struct rewrite *r) {
  const struct restore_scope *scope = r->scope;
  const struct s3_sse *sse = &r->source->sse;
  struct id128 salt;
  env_random(scope->s3->objects->env, &salt, sizeof salt);
  struct slice text = s3_sse_encode(sse, salt.bytes, r->sse_text);
  if (object_layer_level(scope->s3->objects) >= LEVEL_REPAIR)
    text = s3_seal_begin(sse, &scope->bucket->uuid, scope->key, &salt, r->sse_text);
  s3_seal_key(sse, &scope->bucket->uuid, scope->key, text, &r->cipher);
  r->attrs[r->attr_count++] = (struct attr){SLICE_LIT(S3_SSE_ATTR), text};
}

/* Appends the bucket's default retention, which begins now, if it has one. */
static int rewrite_retain(struct rewrite *r, struct attr *attrs, unsigned *count) {
  struct s3_lock lock = {S3_LOCK_NONE};
  int err = s3_lock_default(&lock, &r->scope->settings->lock, wall_clock_retain_ms());
  if (err == 0 && lock.mode != S3_LOCK_NONE)
    attrs[(*count)++] = (struct attr){SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&lock, r->lock_text)};
  return err;
}

/* ---- one copy: of the object, or of a part ---- */

static enum s3_error copy_found(void *arg, struct object_get *get, const struct row *row,
                                struct object_put_args *put, uint64_t *offset, uint64_t *len) {
  struct rewrite *r = arg;
  const struct restore_source *s = r->source;
  if (!id128_eq(&row->op_id, &s->op_id)) { /* Another "null" version has taken its place. */
    r->result.err = ERR_NO_SUCH_VERSION;
    return S3E_INTERNAL;
  }
  put->bucket = r->scope->bucket;
  put->key = r->scope->key;
  if (r->sse_text[0]) {
    object_get_cipher(get, &s->cipher);
    put->cipher_key = &r->cipher;
  }
  if (s->parts) {
    *offset = r->upload.offset;
    *len = s->parts[r->upload.at].size;
    if (r->upload.long_sum < CHECKSUM_KINDS) put->sums = 1u << r->upload.long_sum;
    return S3E_NONE;
  }
  put->attrs = r->attrs;
  put->attr_count = r->attr_count;
  put->etag = slice_str(s->etag);
  put->conditions = r->conditions;
  if (r->cipher.sealed) put->proof = s3_seal_proof_of(r->sse_text);
  return S3E_NONE;
}

static int copy_ended(void *arg, const struct object_put_sums *sums) {
  struct rewrite *r = arg;
  const enum checksum_kind kind = r->upload.long_sum;
  if (kind < CHECKSUM_KINDS) checksum_encode(kind, sums->of[kind], r->upload.note);
  return 0;
}

static void upload_advance(struct rewrite *r);

static void copy_done(void *arg, enum s3_error refused, const struct object_put_result *result) {
  struct rewrite *r = arg;
  r->copy = NULL;
  if (r->result.err == 0) r->result = *result;
  if (r->result.err == 0 && refused) r->result.err = r->cancelled ? ERR_CANCELLED : ERR_SLOW_DOWN;
  if (!r->source->parts) {
    rewrite_report(r);
    return;
  }
  r->upload.offset += r->source->parts[r->upload.at++].size;
  upload_advance(r);
}

static int copy_start(struct rewrite *r) {
  const struct s3_copy_args args = {.source = r->scope->bucket,
                                    .source_key = r->scope->key,
                                    .version = &r->source->version,
                                    .part = r->source->parts ? &r->upload.part : NULL,
                                    .change = restore_change(r->scope, S3_EVENT_COPY),
                                    .found = copy_found,
                                    .ended = copy_ended,
                                    .done = copy_done,
                                    .arg = r};
  return s3_copy_start(r->scope->s3, &args, &r->copy);
}

/* ---- an object in parts ---- */

static void upload_aborted(void *arg, int err) {
  rewrite_report(arg);
}

static void upload_give_up(struct rewrite *r) {
  const struct restore_scope *scope = r->scope;
  if (upload_abort_start(scope->s3->objects, scope->bucket, scope->key, &r->upload.id,
                         upload_aborted, r) < 0)
    rewrite_report(r);
}

static int upload_seal(struct rewrite *r, const struct upload_part *parts,
                       struct upload_choice *choice) {
  uint8_t *manifest;
  size_t len;
  int err = manifest_encode(parts, choice->chosen, choice->count, &manifest, &len);
  if (err < 0) return err;
  const struct id128 digest = manifest_digest(slice_of(manifest, len));
  free(manifest);
  s3_seal_complete(r->sse_text, &r->cipher, r->source->size, &digest);
  choice->attrs[choice->attr_count++] =
      (struct attr){SLICE_LIT(S3_SSE_ATTR), slice_str(r->sse_text)};
  return 0;
}

/* The parts must be those of the old version, since the new one takes over its ETag and sums. */
static int upload_choose(void *arg, const struct row *row, const struct upload_part *parts,
                         unsigned count, struct upload_choice *choice) {
  struct rewrite *r = arg;
  const struct restore_source *s = r->source;
  if (count != s->part_count) return ERR_BAD_DIGEST;
  if (!(choice->chosen = calloc(count, sizeof *choice->chosen))) return -ENOMEM;
  for (; choice->count < count; choice->count++) {
    const struct upload_part *is = &parts[choice->count], *was = &s->parts[choice->count];
    if (is->size != was->size || strcmp(is->md5, was->md5) != 0) return ERR_BAD_DIGEST;
    choice->chosen[choice->count] = choice->count;
  }
  memcpy(choice->etag, s->etag, sizeof choice->etag);
  for (const struct attr *a = s->attrs.attrs; a < s->attrs.attrs + s->attrs.count; a++) {
    if (!slice_starts_with(a->name, SLICE_LIT(CHECKSUM_PREFIX))) continue;
    if (choice->attr_count + 2 == ARRAY_LEN(choice->attrs)) return ERR_TOO_LARGE;
    choice->attrs[choice->attr_count++] = *a;
  }
  int err = r->cipher.sealed ? upload_seal(r, parts, choice) : 0;
  return err < 0 ? err : rewrite_retain(r, choice->attrs, &choice->attr_count);
}

static void upload_completed(void *arg, const struct upload_complete_result *result) {
  struct rewrite *r = arg;
  r->result = (struct object_put_result){
      .err = result->err, .op_id = result->op_id, .keep = result->keep, .size = result->size};
  memcpy(r->result.etag, result->etag, sizeof r->result.etag);
  if (result->err < 0)
    upload_give_up(r);
  else
    rewrite_report(r);
}

static int upload_next(struct rewrite *r) {
  const struct restore_scope *scope = r->scope;
  if (r->cancelled) return ERR_CANCELLED;
  if (r->upload.at == r->source->part_count) {
    const struct upload_complete_args args = {scope->bucket, scope->key, &r->upload.id,
                                              r->conditions, .choose = upload_choose};
    return s3_change_complete(restore_change(scope, S3_EVENT_COPY), &args, upload_completed, r);
  }
  const struct upload_part *part = &r->source->parts[r->upload.at];
  const size_t note_len = r->upload.long_sum < CHECKSUM_KINDS
                              ? checksum_text_len(r->upload.long_sum)
                              : strlen(part->note);
  memcpy(r->upload.note, part->note, sizeof r->upload.note);
  r->upload.part =
      (struct s3_copy_part){&r->upload.id, part->number, slice_of(r->upload.note, note_len)};
  return copy_start(r);
}

static void upload_advance(struct rewrite *r) {
  if (r->result.err == 0) r->result.err = upload_next(r);
  if (r->result.err < 0) upload_give_up(r);
}

static void upload_created(void *arg, int err, const struct id128 *upload) {
  struct rewrite *r = arg;
  r->result.err = err;
  if (err < 0) {
    rewrite_report(r);
    return;
  }
  r->upload.id = *upload;
  upload_advance(r);
}

static int upload_begin(struct rewrite *r) {
  const struct restore_scope *scope = r->scope;
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++)
    for (unsigned i = 0; i < r->attr_count; i++)
      if (checksum_text_len(kind) > PART_NOTE_HEAD_BYTES_MAX &&
          slice_eq(r->attrs[i].name, slice_str(checksum_header(kind))))
        r->upload.long_sum = kind;
  return upload_create_start(scope->s3->objects, scope->bucket, scope->key, r->attrs, r->attr_count,
                             upload_created, r);
}

/* ---- the start ---- */

int rewrite_start(const struct restore_source *source, const struct write_conditions *conditions,
                  object_put_cb cb, void *arg, struct rewrite **ret_rewrite) {
  struct rewrite *r = malloc(sizeof *r);
  if (!r) return -ENOMEM;
  *r = (struct rewrite){source, source->scope, *conditions, cb, arg};
  r->upload.long_sum = CHECKSUM_KINDS;
  r->attr_count = source->attrs.count;
  memcpy(r->attrs, source->attrs.attrs, r->attr_count * sizeof *r->attrs);
  if (source->sse.kind != S3_SSE_NONE) rewrite_encrypt(r);
  int err = source->parts ? 0 : rewrite_retain(r, r->attrs, &r->attr_count);
  if (err == 0 && r->attr_count > ATTR_COUNT_MAX) err = ERR_TOO_LARGE;
  if (err == 0) err = source->parts ? upload_begin(r) : copy_start(r);
  if (err < 0)
    rewrite_free(r);
  else
    *ret_rewrite = r;
  return err;
}

void rewrite_cancel(struct rewrite *r) {
  r->cancelled = true;
  if (r->copy) s3_copy_cancel(r->copy);
}
