/* version.c: see version.h. */
#include "server/minio/drives/format/version.h"

#include <stdarg.h>

#include "codec/minio/s2.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "server/copy/format/layout.h"
#include "server/http/token.h"
#include "server/xml/read.h"

enum { SUM_OF_PARTS = 64, SUM_LISTS_PARTS = 128, SUM_FULL_OBJECT = 512 };

void minio_version_reject(struct minio_version *v, enum minio_state state, const char *format,
                          ...) {
  va_list args;
  free(v->problem);
  va_start(args, format);
  if (vasprintf(&v->problem, format, args) < 0) alloc_checked(nullptr);
  va_end(args);
  v->state = state;
  v->marker = false; /* A copy sends a marker without asking about it. */
}

void minio_version_free(struct minio_version *v) {
  free(v->problem);
  free(v->parts);
  free(v->shards);
  byte_writer_free(&v->facts);
  byte_writer_free(&v->part_checksums);
  explicit_bzero(v, sizeof *v);
}

static bool is_kms(const struct minio_record *r) {
  return minio_attr(r, MINIO_SSE "kms-sealed-key").data;
}

/* The parts still state their sizes before and after the compression. */
static bool compression_mark_is_lost(const struct minio_version *v, const struct minio_record *r) {
  bool sizes_differ = false;
  for (const struct minio_part *p = r->parts; p && p < r->parts + r->part_count; p++)
    sizes_differ |= p->size && p->size != p->stored_size;
  return sizes_differ && r->k && !v->compressed && !v->encrypted;
}

static bool sizes_set(struct minio_version *v, const struct minio_record *r) {
  const struct slice text = minio_attr(r, MINIO_INTERNAL "actual-size");
  uint64_t stored = 0, stated = 0;
  const bool is_stated = v->compressed && text.len && xml_number(text, INT64_MAX, &stated) == 0;
  v->parts = xmemdup(r->parts, r->part_count * sizeof *r->parts);
  v->part_count = r->part_count;
  for (struct minio_part *p = v->parts; p < v->parts + v->part_count; p++) {
    const uint64_t overhead =
        v->encrypted ? DIV_UP(p->stored_size, DARE_PACKAGE_BYTES) * DARE_OVERHEAD_BYTES : 0;
    if (overhead > p->stored_size) return false;
    if (!v->compressed) p->size = p->stored_size - overhead;
    if (is_stated && v->part_count == 1) p->size = stated;
    stored += p->stored_size;
    v->size += p->size;
  }
  return stored == r->stored_size && (is_stated ? stated == v->size : v->size || !stored);
}

static bool etag_add(struct minio_version *v, const struct minio_record *r) {
  _cleanup_(byte_writer_free) struct byte_writer md5 = {.max = MD5_LEN};
  struct slice etag = minio_attr(r, "etag");
  uint8_t sealed[MD5_LEN + DARE_OVERHEAD_BYTES];
  char text[2 * MD5_LEN + 1];
  if (v->encrypted && hex_decode(etag, sealed, sizeof sealed) == 0) {
    if (!is_kms(r) &&
        !minio_attr_decrypt(v->key, "SSE-etag", slice_of(sealed, sizeof sealed), &md5))
      return false;
    hex_encode(is_kms(r) ? sealed + sizeof sealed - MD5_LEN : md5.data, MD5_LEN, text);
    etag = slice_str(text);
  }
  if (etag.len) facts_add(&v->facts, SLICE_LIT("etag"), etag);
  return true;
}

/* The attribute is flags | checksum [| count of parts [| their checksums]]. */
static bool checksum_add(struct minio_version *v, struct slice stored) {
  static const unsigned flag_of[CHECKSUM_KINDS] = {[CHECKSUM_SHA256] = 2,
                                                   [CHECKSUM_SHA1] = 4,
                                                   [CHECKSUM_CRC32] = 8,
                                                   [CHECKSUM_CRC32C] = 16,
                                                   [CHECKSUM_CRC64NVME] = 256};
  _cleanup_(byte_writer_free) struct byte_writer plain = {.max = stored.len};
  char text[CHECKSUM_TEXT_MAX + 1];
  if (v->encrypted && !minio_attr_decrypt(v->key, "object-checksum", stored, &plain)) return false;
  struct byte_reader in = byte_reader_of(v->encrypted ? written(&plain) : stored);
  const uint64_t flags = get_uvarint(&in);
  enum checksum_kind kind = 0;
  while (kind < CHECKSUM_KINDS && !(flags & flag_of[kind])) kind++;
  if (kind == CHECKSUM_KINDS) return false;
  const struct slice sum = get_bytes(&in, checksum_len(kind));
  if (in.failed) return false;
  checksum_encode(kind, sum.data, text);
  facts_add(&v->facts, slice_str(checksum_header(kind)), slice_str(text));
  if (!(flags & SUM_OF_PARTS) || flags & SUM_FULL_OBJECT || kind == CHECKSUM_CRC64NVME) return true;
  facts_add(&v->facts, SLICE_LIT("x-amz-checksum-type"), SLICE_LIT("COMPOSITE"));
  v->part_checksums.max = v->part_count * sum.len;
  if (get_uvarint(&in) == v->part_count && flags & SUM_LISTS_PARTS)
    put_bytes(&v->part_checksums, get_bytes(&in, v->part_checksums.max));
  return true;
}

static bool facts_set(struct minio_version *v, const struct minio_record *r) {
  const struct slice key_name = minio_attr(r, MINIO_SSE "s3-kms-key-id");
  if (!etag_add(v, r)) return false;
  if (v->encrypted)
    facts_add(&v->facts, SLICE_LIT(FACT_SSE), slice_str(is_kms(r) ? "aws:kms" : "AES256"));
  if (is_kms(r) && key_name.len) facts_add(&v->facts, SLICE_LIT(FACT_KMS_KEY), key_name);
  const struct slice checksum = minio_attr(r, MINIO_INTERNAL "crc");
  v->checksum_is_unreadable = checksum.len && !v->stays_compressed && !checksum_add(v, checksum);
  for (unsigned i = 0; i < r->attr_count; i++) {
    const struct minio_attr *a = &r->attrs[i];
    if (!http_slice_is(a->name, "etag") && !http_slice_is(a->name, FACT_TAGS))
      facts_add(&v->facts, a->name, a->value);
  }
  return facts_add_tags(&v->facts, minio_attr(r, FACT_TAGS)) && !v->facts.failed;
}

static const char *unsupported_reason(const struct minio_record *r) {
  const struct slice compression = minio_attr(r, MINIO_INTERNAL "compression");
  if (r->type == MINIO_LEGACY)
    return "it has the format xl.json, from before mid-2020; import it from a running MinIO";
  if (minio_attr(r, MINIO_SSE "sealed-key").data)
    return "it is encrypted with a key that only its client has (SSE-C)";
  if (minio_record_is_tiered(r) &&
      !slice_starts_with(minio_attr(r, "x-amz-restore"), SLICE_LIT("ongoing-request=\"false\"")))
    return "its bytes are in a remote tier; import it from a running MinIO";
  if (compression.data && !slice_eq(compression, SLICE_LIT("klauspost/compress/s2")) &&
      !slice_eq(compression, SLICE_LIT("golang/snappy/LZ77")))
    return "it is compressed in an unknown format";
  return nullptr;
}

struct minio_version minio_version_of(const struct minio_record *r, const char *path,
                                      const struct minio_secrets *secrets) {
  struct minio_version v = {
      .time_ns = r->time_ns,
      .position = r->position,
      .marker = r->type == MINIO_MARKER,
      .k = r->k,
      .block_size = r->block_size,
      .compressed = minio_attr(r, MINIO_INTERNAL "compression").data,
      .encrypted = is_kms(r) || minio_attr(r, MINIO_SSE "s3-sealed-key").data ||
                   minio_attr(r, MINIO_SSE "iv").data,
      .has_part_keys = minio_attr(r, MINIO_INTERNAL "encrypted-multipart").data};
  minio_id_format(&r->id, v.id);
  if (v.marker) return v;
  v.stays_compressed = compression_mark_is_lost(&v, r);
  const bool sizes_fit = sizes_set(&v, r);
  const char *reason = unsupported_reason(r);
  if (!reason && v.encrypted) reason = minio_object_key(secrets, r, path, v.key);
  if (reason)
    minio_version_reject(&v, MINIO_UNSUPPORTED, "%s", reason);
  else if (!sizes_fit)
    minio_version_reject(&v, MINIO_DAMAGED, "its parts do not add up to its size");
  else if (!facts_set(&v, r))
    minio_version_reject(&v, MINIO_DAMAGED, "its ETag, tags or metadata are malformed");
  return v;
}

/* ---- evidence: this follows object_put and upload_prepare in server/copy ---- */

static bool parts_are_kept(const struct minio_version *v) {
  for (unsigned i = 0; i < v->part_count; i++)
    if (v->parts[i].size > PUT_BYTES_MAX) return false;
  return etag_parts(minio_version_etag(v)) == v->part_count;
}

static bool checksum_is_checked(const struct minio_version *v) {
  const struct stated_checksum sum = facts_checksum(written(&v->facts));
  if (!sum.value.data || parts_are_kept(v)) return sum.value.data;
  const bool in_one_put = !etag_parts(minio_version_etag(v)) && v->size <= PUT_BYTES_MAX;
  return !sum.composite && (in_one_put || checksum_combines(sum.kind));
}

bool minio_version_proves_itself_without_etag(const struct minio_version *v) {
  if (v->state != MINIO_READABLE) return false;
  return v->size == 0 || v->encrypted || v->k == 1 || checksum_is_checked(v);
}

bool minio_version_proves_itself(const struct minio_version *v) {
  uint8_t md5[MD5_LEN];
  if (v->state != MINIO_READABLE) return false;
  if (v->k == 0 || minio_version_proves_itself_without_etag(v)) return true; /* 0: FS mode */
  if (v->stays_compressed) return false;
  return etag_digest(minio_version_etag(v), md5) &&
         (!etag_parts(minio_version_etag(v)) || parts_are_kept(v));
}
