/* restore_key.c: see restore_key.h.
 *
 *   read the old version -> is the newest like it? -> any Deny? -> write it again, or a marker
 *
 * The write has the condition that the version which the list showed is still the newest. The new
 * version has the bytes, parts, ETag, checksums, attributes and kind of encryption of the old one,
 * and the bucket's default retention. */
#include "server/admin/bucket/restore_key.h"

#include "codec/sum/digest.h"
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/identity/cipher_keys.h"
#include "server/s3/format/sse_seal.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/register.h"
#include "server/s3/object/copy.h"
#include "server/s3/report/report.h"
#include "storage/await/open.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/digests.h"
#include "storage/object/get/manifest.h"
#include "storage/protocol/attr_set.h"

static struct s3_change change_of(const struct restore_key *k, enum s3_event_type type) {
  const struct restore_scope *s = k->scope;
  return (struct s3_change){s->s3, nullptr, &s->bucket, s->settings, k->key, type, "kofn:restore"};
}

static struct write_conditions if_unchanged(const struct restore_key *k) {
  return (struct write_conditions){.if_none_match_any = k->newest.kind == VERSION_NONE,
                                   .has_if_newest = k->newest.kind != VERSION_NONE,
                                   .if_newest = k->newest.name.op_id};
}

/* ---- reading a version's metadata ---- */

struct source {
  /* It is the same for two versions that a client could tell apart only by id, date and lock. */
  uint8_t fingerprint[SHA256_LEN];
  const char *obstacle; /* why this host cannot read the bytes, or NULL */
  struct id128 op_id;
  uint64_t size;
  char etag[ETAG_BYTES_MAX + 1];
  bool foreign_etag;
  struct attr_set attrs; /* those that a new version takes over as they are */
  struct s3_sse sse;
  struct object_key cipher;  /* opens the bytes, unless sse.kind is S3_SSE_NONE */
  struct part_list manifest; /* empty unless it is wanted and the version has one */
};

static void source_free(struct source *s) {
  attr_set_free(&s->attrs);
  part_list_free(&s->manifest);
  explicit_bzero(s, sizeof *s);
}

/* Rows of the same attributes may have them in different orders, so the hashes are added up. */
static void fingerprint_add(struct source *s, struct slice name, struct slice value) {
  uint8_t hash[SHA256_LEN];
  hmac_sha256(name, value.len ? value : SLICE_LIT(""), hash);
  for (size_t i = 0; i < sizeof hash; i++) s->fingerprint[i] += hash[i];
}

/* A lock and a foreign id belong to their version, and a seal to its bytes. A public ACL that the
 * bucket would refuse today does not come back. */
static int source_take_attrs(struct source *s, const struct restore_key *k, const struct row *row) {
  struct slice sse = row_attr_find(row, S3_SSE_ATTR), acl = row_attr_find(row, S3_ACL_ATTR);
  int err = attr_set_of_row(&s->attrs, row, ATTR_FOREIGN);
  attr_set_drop(&s->attrs, SLICE_LIT(S3_LOCK_ATTR));
  attr_set_drop(&s->attrs, SLICE_LIT(S3_SSE_ATTR));
  if (acl.data && s3_acl_allowed(k->scope->settings, acl) != S3E_NONE)
    attr_set_drop(&s->attrs, SLICE_LIT(S3_ACL_ATTR));
  for (unsigned i = 0; err == 0 && i < s->attrs.count; i++)
    fingerprint_add(s, s->attrs.attrs[i].name, s->attrs.attrs[i].value);
  if (s3_sse_is_sealed(sse)) sse = slice_of(sse.data + S3_SSE_SEAL_LEN, sse.len - S3_SSE_SEAL_LEN);
  if (s3_sse_is_by_default(sse)) sse.len = 0; /* A plain version gets that when it comes back. */
  fingerprint_add(s, SLICE_LIT(S3_SSE_ATTR), sse);
  fingerprint_add(s, SLICE_LIT(":etag"), row->etag);
  fingerprint_add(s, SLICE_LIT(":size"), slice_of(&row->size, sizeof row->size));
  return err;
}

/* Finds the key to the bytes, or returns why there is none. */
static const char *source_unlock(struct source *s, const struct restore_key *k,
                                 const struct row *row) {
  static const struct s3_sse no_client_key;
  const struct restore_scope *scope = k->scope;
  const struct slice text = row_attr_find(row, S3_SSE_ATTR);
  const char *words = nullptr;
  if (s3_sse_is_client(text))
    return "it is encrypted with a client's key (SSE-C); copy that version with the key";
  if (s3_sse_open(scope->s3->config, text, &no_client_key, &s->sse, &words) != S3E_NONE)
    return "its encryption key is not among this host's encryption.keys";
  if (s->sse.kind == S3_SSE_NONE && !row->sealed) return nullptr;
  if (s3_seal_open(&s->sse, &scope->bucket.uuid, k->key, row, &s->cipher) < 0)
    return "its stored attributes fail authentication";
  return nullptr;
}

static _waits_ int source_read(const struct restore_key *k, const struct object_version *version,
                               bool wants_parts, struct source *s) {
  const struct restore_scope *scope = k->scope;
  _cleanup_(open_version_close) struct open_version v = {0};
  int err = await_open(scope->s3->objects, &scope->bucket, k->key, version, wants_parts, &v);
  struct fiber_wait wait = FIBER_WAIT(&v);
  s3_version_now(scope->s3, &scope->bucket, k->key, v.get, err, v.row, await_open_done, &wait);
  err = fiber_await(&wait, 0);
  if (err == 0) err = source_take_attrs(s, k, v.row);
  if (err < 0) return err;
  s->op_id = v.row->op_id;
  s->size = v.row->size;
  s->foreign_etag = s3_etag_is_foreign(v.row);
  if (v.row->etag.len) memcpy(s->etag, v.row->etag.data, MIN(v.row->etag.len, sizeof s->etag - 1));
  s->obstacle = source_unlock(s, k, v.row);
  if (!wants_parts || !v.row->manifest_len || s->obstacle) return 0;
  if (s->sse.kind != S3_SSE_NONE || v.row->sealed) object_get_cipher(v.get, &s->cipher);
  return await_version_parts(&v, &s->manifest);
}

/* ---- writing a version again ---- */

struct rewrite {
  const struct restore_key *k;
  const struct source *source;
  struct attr attrs[ATTR_COUNT_MAX + 2]; /* the source's, its encryption and its lock */
  unsigned attr_count;
  char sse_text[S3_SSE_TEXT_BYTES], lock_text[S3_LOCK_TEXT_BYTES]; /* empty: none */
  struct object_key cipher;
};

static void rewrite_wipe(struct rewrite *r) {
  explicit_bzero(r, sizeof *r);
}

/* The server's key is the old version's, unless that is moved: it may have leaked. The salt, and so
 * the object's key, is new. */
static _waits_ int rewrite_encrypt(struct rewrite *r) {
  const struct restore_scope *scope = r->k->scope;
  if (!r->source->sse.kind && s3_sse_default_kind(scope->s3->config) == S3_SSE_SERVER &&
      cipher_keys_await_current(scope->s3->config) < 0)
    return ERR_UNAVAILABLE;
  const struct config_cipher_key *current = s3_sse_key_find(scope->s3->config, SLICE_LIT(""));
  struct s3_sse chosen = r->source->sse, *sse = &chosen;
  s3_sse_default_apply(scope->s3->config, sse);
  if (sse->kind == S3_SSE_NONE) return 0;
  const struct key_fingerprint old = key_fingerprint_of(sse->key);
  struct id128 salt;
  if (cipher_key_moved(slice_str(old.hex)) && current &&
      cipher_key_verdict(current->key) == KEY_ACCEPTED) {
    snprintf(sse->name, sizeof sse->name, "%s", current->name);
    memcpy(sse->key, current->key, sizeof sse->key);
  }
  env_random(scope->s3->objects->env, &salt, sizeof salt);
  s3_sse_encode(sse, salt.bytes, r->sse_text);
  const struct slice text = s3_seal_begin(sse, &scope->bucket.uuid, r->k->key, &salt, r->sse_text);
  s3_seal_key(sse, &scope->bucket.uuid, r->k->key, text, &r->cipher);
  s3_digest_key_choose(scope->s3->objects, sse, &r->cipher.digests);
  explicit_bzero(sse, sizeof *sse);
  if (r->source->manifest.parts && r->cipher.digests.id[0]) /* An upload has no lock yet. */
    r->attrs[r->attr_count++] =
        (struct attr){SLICE_LIT(DIGESTS_UPLOAD_ATTR), slice_str(r->cipher.digests.id)};
  r->attrs[r->attr_count++] = (struct attr){SLICE_LIT(S3_SSE_ATTR), text};
  return 0;
}

/* Appends the bucket's default retention, which begins now, if it has one. */
static int rewrite_retain(struct rewrite *r, struct attr *attrs, unsigned *count) {
  struct s3_lock lock = {S3_LOCK_NONE};
  int err = s3_lock_default(&lock, &r->k->scope->settings->lock, wall_clock_retain_ms());
  if (err == 0 && lock.mode != S3_LOCK_NONE)
    attrs[(*count)++] = (struct attr){SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&lock, r->lock_text)};
  return err;
}

/* A copy of the whole object, or of one part. */
struct copy {
  struct rewrite *r;
  const struct s3_copy_part *part; /* NULL: the whole object */
  uint64_t offset, len;            /* of the part */
  enum checksum_kind long_sum;     /* is computed into `note`, unless it is CHECKSUM_KINDS */
  char note[CHECKSUM_TEXT_MAX + 1];
  bool source_replaced; /* by another "null" version */
  struct s3_copy *op;
  struct fiber_wait wait;
};

static enum s3_error copy_found(void *arg, struct object_get *get, const struct row *row,
                                struct object_put_args *put, uint64_t *offset, uint64_t *len) {
  struct copy *c = arg;
  struct rewrite *r = c->r;
  const struct source *s = r->source;
  c->source_replaced = !id128_eq(&row->op_id, &s->op_id);
  if (c->source_replaced) return S3E_INTERNAL;
  put->bucket = &r->k->scope->bucket;
  put->key = r->k->key;
  if (s->sse.kind != S3_SSE_NONE) object_get_cipher(get, &s->cipher);
  if (r->sse_text[0]) put->cipher_key = &r->cipher;
  if (c->part) {
    *offset = c->offset;
    *len = c->len;
    if (c->long_sum < CHECKSUM_KINDS) put->sums = 1u << c->long_sum;
    return S3E_NONE;
  }
  put->attrs = r->attrs;
  put->attr_count = r->attr_count;
  put->etag = slice_str(s->etag);
  put->conditions = if_unchanged(r->k);
  if (r->cipher.sealed) put->proof = s3_seal_proof_of(r->sse_text);
  return S3E_NONE;
}

static int copy_ended(void *arg, const struct object_put_sums *sums) {
  struct copy *c = arg;
  if (c->long_sum < CHECKSUM_KINDS) checksum_encode(c->long_sum, sums->of[c->long_sum], c->note);
  return 0;
}

static void copy_done(void *arg, enum s3_error refused, const struct object_put_result *result) {
  fiber_done(&((struct copy *)arg)->wait,
             result->err == 0 && refused ? ERR_SLOW_DOWN : result->err);
}

static void copy_cancel(void *arg) {
  s3_copy_cancel(((struct copy *)arg)->op);
}

static _waits_ int copy_run(struct copy *c) {
  const struct restore_key *k = c->r->k;
  const struct s3_copy_args args = {.source = &k->scope->bucket,
                                    .source_key = k->key,
                                    .version = &k->then.name,
                                    .part = c->part,
                                    .rehash = true, /* upload_choose compares the MD5s. */
                                    .change = change_of(k, S3_EVENT_COPY),
                                    .found = copy_found,
                                    .ended = copy_ended,
                                    .done = copy_done,
                                    .arg = c};
  c->wait = FIBER_WAIT(nullptr, copy_cancel, c);
  const int err = fiber_await(&c->wait, s3_copy_start(k->scope->s3, &args, &c->op));
  return c->source_replaced ? ERR_NO_SUCH_VERSION : err;
}

/* ---- an object in parts ---- */

/* Returns the object's checksum if it is too long for a manifest, and else CHECKSUM_KINDS. */
static enum checksum_kind long_sum_of(const struct rewrite *r) {
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++)
    for (unsigned i = 0; i < r->attr_count; i++)
      if (checksum_text_len(kind) > PART_NOTE_HEAD_BYTES_MAX &&
          slice_eq(r->attrs[i].name, slice_str(checksum_header(kind))))
        return kind;
  return CHECKSUM_KINDS;
}

static _waits_ int parts_copy(struct rewrite *r, const struct id128 *upload) {
  const struct part_list *list = &r->source->manifest;
  struct s3_copy_part part = {upload};
  struct copy c = {r, &part, .long_sum = long_sum_of(r)};
  for (const struct upload_part *p = list->parts; p < list->parts + list->count; p++) {
    const size_t note_len =
        c.long_sum < CHECKSUM_KINDS ? checksum_text_len(c.long_sum) : strlen(p->note);
    memcpy(c.note, p->note, sizeof c.note);
    part.number = p->number;
    part.note = slice_of(c.note, note_len);
    c.len = p->size;
    const int err = copy_run(&c);
    if (err < 0 || fiber_cancelled()) return err < 0 ? err : ERR_CANCELLED;
    c.offset += p->size;
  }
  return 0;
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
static int upload_choose(void *wait, const struct row *row, const struct upload_part *parts,
                         unsigned count, struct upload_choice *choice) {
  struct rewrite *r = ((struct fiber_wait *)wait)->op;
  const struct source *s = r->source;
  if (count != s->manifest.count) return ERR_BAD_DIGEST;
  choice->chosen = xcalloc(count, sizeof *choice->chosen);
  for (; choice->count < count; choice->count++) {
    const struct upload_part *was = &s->manifest.parts[choice->count];
    struct upload_part is = parts[choice->count];
    digests_toggle_part(&r->cipher.digests, &is);
    if (is.size != was->size || strcmp(is.md5, was->md5) != 0) return ERR_BAD_DIGEST;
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

static void upload_created(void *wait, int err, const struct id128 *upload) {
  if (err == 0) memcpy(((struct fiber_wait *)wait)->result, upload, sizeof *upload);
  fiber_done(wait, err);
}

static void upload_completed(void *wait, const struct upload_complete_result *result) {
  fiber_done(wait, result->err);
}

static _waits_ int upload_finish(struct rewrite *r, const struct id128 *upload) {
  const struct restore_key *k = r->k;
  const struct upload_complete_args args = {&k->scope->bucket, k->key, upload, if_unchanged(k),
                                            .choose = upload_choose};
  struct fiber_wait wait = FIBER_WAIT(nullptr, .op = r);
  return fiber_await(
      &wait, s3_change_complete(change_of(k, S3_EVENT_COPY), &args, upload_completed, &wait));
}

static _waits_ int rewrite_in_parts(struct rewrite *r) {
  struct object_layer *o = r->k->scope->s3->objects;
  const struct bucket_info *bucket = &r->k->scope->bucket;
  struct id128 upload;
  struct fiber_wait wait = FIBER_WAIT(&upload);
  int err = fiber_await(&wait, upload_create_start(o, bucket, r->k->key, r->attrs, r->attr_count,
                                                   upload_created, &wait));
  if (err < 0) return err;
  err = parts_copy(r, &upload);
  if (err == 0) err = upload_finish(r, &upload);
  if (err == 0) return 0;
  wait = FIBER_WAIT(nullptr);
  fiber_await(&wait, upload_abort_start(o, bucket, r->k->key, &upload, fiber_done, &wait));
  return err;
}

/* ---- the key ---- */

static _waits_ int version_write(const struct restore_key *k, const struct source *source) {
  _cleanup_(rewrite_wipe) struct rewrite r = {k, source, .attr_count = source->attrs.count};
  INVARIANT(!k->scope->dry_run);
  INVARIANT(!source->obstacle);
  memcpy(r.attrs, source->attrs.attrs, r.attr_count * sizeof *r.attrs);
  int err = rewrite_encrypt(&r);
  if (err == 0 && !source->manifest.parts) err = rewrite_retain(&r, r.attrs, &r.attr_count);
  if (err < 0) return err;
  if (r.attr_count > ATTR_COUNT_MAX) return ERR_TOO_LARGE;
  if (source->foreign_etag && r.attr_count < ATTR_COUNT_MAX)
    r.attrs[r.attr_count++] = (struct attr){SLICE_LIT(S3_FOREIGN_ETAG_ATTR), SLICE_LIT("1")};
  if (source->manifest.parts) return rewrite_in_parts(&r);
  return copy_run(&(struct copy){&r, .long_sum = CHECKSUM_KINDS});
}

static _waits_ int marker_write(const struct restore_key *k) {
  const struct object_put_args args = {
      .bucket = &k->scope->bucket, .key = k->key, .kind = ROW_TOMB, .conditions = if_unchanged(k)};
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  struct object_put *put;
  INVARIANT(!k->scope->dry_run);
  const struct s3_change change = change_of(k, S3_EVENT_DELETE);
  const int err = fiber_await(&wait, s3_change_put(change, &args, await_put_done, &wait, &put));
  if (err == 0) s3_report_deletion(&change, "S3.CREATE.DELETEMARKER");
  return err;
}

static struct restore_result result_of_error(int err) {
  if (err == ERR_PRECONDITION || err == ERR_CONFLICT) return (struct restore_result){RESTORE_RACED};
  return (struct restore_result){RESTORE_FAILED, err_words(err)};
}

bool restore_key_differs(const struct restore_key *k) {
  if (k->then.kind != VERSION_OBJECT) return k->newest.kind == VERSION_OBJECT;
  return !id128_eq(&k->then.name.op_id, &k->newest.name.op_id);
}

_waits_ struct restore_result restore_key_run(const struct restore_key *k) {
  const struct restore_scope *scope = k->scope;
  const bool existed = k->then.kind == VERSION_OBJECT;
  _cleanup_(source_free) struct source then = {0}, newest = {0};
  INVARIANT(restore_key_differs(k));
  INVARIANT(scope->bucket.versioning == VERSIONING_ENABLED); /* No write destroys a version. */
  int err = existed ? source_read(k, &k->then.name, !scope->dry_run, &then) : 0;
  if (err < 0) return result_of_error(err);
  if (existed && k->newest.kind == VERSION_OBJECT && strcmp(k->newest.etag, then.etag) == 0) {
    err = source_read(k, &k->newest.name, false, &newest);
    if (err < 0) return result_of_error(err == ERR_NO_SUCH_VERSION ? ERR_PRECONDITION : err);
    if (memcmp(newest.fingerprint, then.fingerprint, sizeof then.fingerprint) == 0)
      return (struct restore_result){RESTORE_UNCHANGED};
  }

  err = deny_check_restore(&scope->deny, k->key, existed ? &k->then.name : nullptr);
  if (err == ERR_REFUSED)
    return (struct restore_result){RESTORE_FAILED, "a policy denies this access key the change"};
  if (err < 0) return (struct restore_result){RESTORE_FAILED, err_words(err)};
  if (k->newest.mtime_ms > scope->began_ms) return (struct restore_result){RESTORE_RACED};
  if (then.obstacle) return (struct restore_result){RESTORE_FAILED, then.obstacle};
  if (fiber_cancelled()) return result_of_error(ERR_CANCELLED);

  if (!scope->dry_run) err = existed ? version_write(k, &then) : marker_write(k);
  if (err < 0) return result_of_error(err);
  return (struct restore_result){existed ? RESTORE_RESTORED : RESTORE_DELETED};
}
