/* source.c: see source.h.
 *
 *   the row -> its present tags and ACL -> the key of its encryption -> its parts */
#include "server/admin/bucket/source.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/format/sse_seal.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/register.h"

/* Rows of the same attributes may have them in different orders, so the hashes are added up. */
static void likeness_add(struct restore_source *s, struct slice name, struct slice value) {
  uint8_t hash[SHA256_LEN];
  hmac_sha256(name, value.len ? value : SLICE_LIT(""), hash);
  for (size_t i = 0; i < sizeof hash; i++) s->likeness[i] += hash[i];
}

/* A lock and a foreign id belong to their version, and a seal to its bytes. A public ACL that the
 * bucket would refuse today does not come back. */
static int source_take_attrs(struct restore_source *s, const struct row *row) {
  struct slice sse = row_attr_find(row, S3_SSE_ATTR), acl = row_attr_find(row, S3_ACL_ATTR);
  int err = attr_set_of_row(&s->attrs, row, ATTR_FOREIGN);
  attr_set_drop(&s->attrs, SLICE_LIT(S3_LOCK_ATTR));
  attr_set_drop(&s->attrs, SLICE_LIT(S3_SSE_ATTR));
  if (acl.data && s3_acl_allowed(s->scope->settings, acl) != S3E_NONE)
    attr_set_drop(&s->attrs, SLICE_LIT(S3_ACL_ATTR));
  for (unsigned i = 0; err == 0 && i < s->attrs.count; i++)
    likeness_add(s, s->attrs.attrs[i].name, s->attrs.attrs[i].value);
  if (s3_sse_is_sealed(sse)) sse = slice_of(sse.data + S3_SSE_SEAL_LEN, sse.len - S3_SSE_SEAL_LEN);
  likeness_add(s, SLICE_LIT(S3_SSE_ATTR), sse);
  likeness_add(s, SLICE_LIT(":etag"), row->etag);
  likeness_add(s, SLICE_LIT(":size"), slice_of(&row->size, sizeof row->size));
  return err;
}

/* Finds the key to the bytes, or returns why there is none. */
static const char *source_unlock(struct restore_source *s, const struct row *row) {
  static const struct s3_sse no_client_key;
  const struct restore_scope *scope = s->scope;
  const struct slice text = row_attr_find(row, S3_SSE_ATTR);
  const char *words = NULL;
  if (s3_sse_is_client(text))
    return "it is encrypted with a client's key (SSE-C); copy that version with the key";
  if (s3_sse_open(scope->s3->config, text, &no_client_key, &s->sse, &words) != S3E_NONE)
    return "its key is not among this host's encryption.keys";
  if (s->sse.kind == S3_SSE_NONE && !row->sealed) return NULL;
  if (s3_seal_open(&s->sse, &scope->bucket->uuid, scope->key, row, &s->cipher) < 0)
    return "its stored attributes fail authentication";
  object_get_cipher(s->get, &s->cipher);
  return NULL;
}

static void source_end(struct restore_source *s, int err) {
  if (s->get) object_get_close(TAKE(s->get));
  s->done(s, err);
}

static void source_has_parts(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct restore_source *s = arg;
  if (err == 0 && !(s->parts = calloc(count, sizeof *parts))) err = -ENOMEM;
  if (err == 0) memcpy(s->parts, parts, count * sizeof *parts);
  s->part_count = err == 0 ? count : 0;
  source_end(s, err);
}

static void source_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct restore_source *s = arg;
  s->get = err < 0 ? NULL : get;
  if (err == 0) err = source_take_attrs(s, row);
  if (err < 0) {
    source_end(s, err);
    return;
  }
  s->op_id = row->op_id;
  s->size = row->size;
  if (row->etag.len) memcpy(s->etag, row->etag.data, MIN(row->etag.len, sizeof s->etag - 1));
  s->obstacle = source_unlock(s, row);
  if (s->wants_parts && row->manifest_len && !s->obstacle)
    object_get_parts(get, source_has_parts, s);
  else
    source_end(s, 0);
}

static void source_found(void *arg, struct object_get *get, int err, const struct row *row) {
  const struct restore_scope *scope = ((struct restore_source *)arg)->scope;
  s3_version_now(scope->s3, scope->bucket, scope->key, get, err, row, source_known, arg);
}

static void source_never_read(void *arg, int err, bool sent_any) {}

int restore_source_read(struct restore_source *s) {
  static const struct object_get_ops ops = {source_found, source_never_read};
  const struct restore_scope *scope = s->scope;
  return object_get_version_start(scope->s3->objects, scope->bucket, scope->key, &s->version,
                                  s->wants_parts, &ops, s, &s->get);
}

void restore_source_clear(struct restore_source *s) {
  attr_set_free(&s->attrs);
  free(s->parts);
  explicit_bzero(s, sizeof *s);
}
