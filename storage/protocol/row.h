/* row.h: a version's metadata, and its bytes on disk and wire (PROTOCOL.md 3).
 *
 * A row is immutable and the same on all N drives. Its encoding ends with the CRC32C of bucket
 * uuid, key and the bytes before, so that a row under another key fails too. */
#ifndef KOFN_STORAGE_PROTOCOL_ROW_H
#define KOFN_STORAGE_PROTOCOL_ROW_H

#include "codec/stripe.h"
#include "config/base/bytes.h"
#include "storage/protocol/version.h"

#define ROW_BYTES_MAX 16384
#define OBJECT_KEY_BYTES_MAX 1024 /* of an S3 key */
#define KEY_BYTES_MAX 1057        /* of what stands in an index: see upload_key.h */
#define ATTR_NAME_BYTES_MAX 256
#define ATTR_COUNT_MAX 128
#define ATTR_CLASS "x-amz-storage-class" /* the one attribute that lists show */
#define ATTR_CLASS_BYTES_MAX 64
#define ROW_LISTED_BYTES_MAX (4 + sizeof ATTR_CLASS + ATTR_CLASS_BYTES_MAX)
#define ETAG_BYTES_MAX 128
#define OBJECT_BYTES_MAX (5ull << 30) /* one PUT, as S3 */
#define MANIFEST_BYTES_MAX (1u << 20)

/* ROW_KILLED: the version `op_id` of this key is deleted for good, wherever else rows of it may
 * stand (PROTOCOL.md 6, versions). It stands at the version that op_id names. */
enum row_kind { ROW_PUT = 1, ROW_TOMB = 2, ROW_KILLED = 3 };

/* A stored header ("content-type", "x-amz-meta-a") or a bucket's field ("uuid"). Names are lower
 * case. */
struct attr {
  struct slice name, value;
};

/* All slices are borrowed: from the encoded row (row_decode) or from the caller (building). */
struct row {
  struct version ver;
  uint8_t kind;
  bool keep;            /* written while versioning was enabled: later writes do not drop it */
  bool marker;          /* ROW_TOMB: a delete marker, which lists of versions show */
  struct id128 op_id;   /* the client operation; survives a re-proposal. The version of its first
                           proposal (version_as_id), so that it can be found */
  struct id128 data_id; /* the immutable chunk set; zero for an empty object or a tombstone */
  struct profile profile;
  uint64_t size;
  /* Not 0: the object came in parts. data_id names the upload (upload_key.h), and under it stands
   * not the object but a manifest of so many bytes (manifest.h). */
  uint32_t manifest_len;
  uint64_t mtime_ms;                   /* wall clock: Last-Modified */
  struct slice etag;                   /* without quotes */
  struct id128 digests[MAP_SLOTS_MAX]; /* digest of each of the N chunks */
  unsigned attr_count;
  struct slice attrs_raw; /* encoded attributes; row_attr walks it */
};

/* Encodes `row` with `attrs` (attr_count of them; row->attr_count and attrs_raw are ignored) into a
 * malloc'ed buffer. With attrs == NULL the row's own attrs_raw is copied (re-proposal at another
 * ver). ERR_TOO_LARGE beyond ROW_BYTES_MAX. The caller frees *ret_bytes. */
_must_check_ int row_encode(const struct row *row, const struct attr *attrs, unsigned attr_count,
                            const struct id128 *bucket, struct slice key, uint8_t **ret_bytes,
                            size_t *ret_len);

/* Checks CRC and every field; ERR_CORRUPT otherwise. *ret_row borrows from `bytes`. */
_must_check_ int row_decode(struct slice bytes, const struct id128 *bucket, struct slice key,
                            struct row *ret_row);

/* Walks the attributes: start with *at = 0; false at the end. */
bool row_attr(const struct row *row, size_t *at, struct attr *ret_attr);
/* The named attribute's value, or an empty slice with data == NULL. */
struct slice row_attr_find(const struct row *row, const char *name);
/* What of attrs_raw a list carries: ATTR_CLASS, or nothing. */
struct slice row_listed_attrs(const struct row *row);

/* What stands at the front of an encoded row, without a look at its CRC: for walks through rows of
 * which most are of no interest. ERR_CORRUPT where it cannot be a row. */
struct row_peek {
  uint8_t kind;
  bool keep, marker;
  struct version ver;
  struct id128 op_id;
};
_must_check_ int row_peek(struct slice bytes, struct row_peek *ret_peek);
/* The same where something is concluded from it, also that the row is another's: checks the CRC. */
_must_check_ int row_peek_sound(struct slice bytes, const struct id128 *bucket, struct slice key,
                                struct row_peek *ret_peek);

/* The mark of a killed version: ver and op_id say the same. */
struct row row_killed(const struct id128 *op_id, bool keep, uint64_t mtime_ms);

static inline bool row_has_data(const struct row *row) {
  return row->kind == ROW_PUT && row->size > 0;
}
/* The bytes that stand under data_id. */
static inline uint64_t row_blob_len(const struct row *row) {
  return row->manifest_len ? row->manifest_len : row->size;
}
struct stripe_geometry row_geometry(const struct row *row);

#endif
