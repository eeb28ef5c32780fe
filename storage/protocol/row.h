/* row.h: a version's metadata, and its bytes on disk and wire (docs/internals/protocol.md 3).
 *
 * A row is the same on all N drives, and only its confirmation changes it. Its encoding ends with
 * the CRC32C of bucket uuid, key and the bytes before, so that a row under another key fails too.
 */
#ifndef KOFN_STORAGE_PROTOCOL_ROW_H
#define KOFN_STORAGE_PROTOCOL_ROW_H

#include "codec/stripe.h"
#include "config/base/bytes.h"
#include "storage/protocol/version.h"

#define ROW_BYTES_MAX 16384
#define ROW_FIXED_BYTES 83        /* the fields that every row has, with the CRC */
#define OBJECT_KEY_BYTES_MAX 1024 /* of an S3 key */
#define KEY_BYTES_MAX 1057        /* of what stands in an index: see upload_key.h */
#define ATTR_NAME_BYTES_MAX 256
#define ATTR_COUNT_MAX 128
#define ATTR_CLASS "x-amz-storage-class" /* Lists show this attribute, and the checksum. */
#define ATTR_CLASS_BYTES_MAX 64
#define ATTR_SUM_BYTES_MAX 128  /* of a checksum's name and value */
#define ATTR_FOREIGN ":foreign" /* Lists carry this one too; see struct foreign. */
#define VERSION_ID_BYTES_MAX 200
#define FOREIGN_BYTES_MAX (1 + 8 + 16 + VERSION_ID_BYTES_MAX)
#define ROW_LISTED_BYTES_MAX                                                                  \
  (12 + sizeof ATTR_CLASS + ATTR_CLASS_BYTES_MAX + ATTR_SUM_BYTES_MAX + sizeof ATTR_FOREIGN + \
   FOREIGN_BYTES_MAX)
#define ROW_LISTED_ALL_BYTES_MAX 2048 /* of attributes that a list carries whole, on request */
#define ETAG_BYTES_MAX 128
#define OBJECT_BYTES_MAX (5ull << 30) /* one PUT, as S3 */
#define MANIFEST_BYTES_MAX (1120u << 10)

/* ROW_KILLED: the version `op_id` of this key is deleted for good, wherever else rows of it may
 * stand (docs/internals/versioning.md). It stands at the version that op_id names. */
enum row_kind : uint8_t { ROW_PUT = 1, ROW_TOMB = 2, ROW_KILLED = 3 };

/* What makes a row chosen (docs/internals/protocol.md 5). No new row has the first rule. */
enum row_rule {
  RULE_FIRST_W,   /* as many drives have it as the pool's first W says */
  RULE_CONFIRMED, /* Q drives have it with this rule */
  RULE_HOLDERS,   /* all of its holders have it */
};

/* A stored header ("content-type", "x-amz-meta-a") or a bucket's field ("uuid"). Names are lower
 * case. */
struct attr {
  struct slice name, value;
};

/* All slices are borrowed: from the encoded row (row_decode) or from the caller (building). */
struct row {
  struct version ver;
  uint8_t kind;
  bool keep;   /* written while versioning was enabled: later writes do not drop it */
  bool marker; /* ROW_TOMB: a delete marker, which lists of versions show */
  bool sealed; /* the blob holds tags beside its bytes (stripe.h); never a manifest */
  uint8_t rule;
  uint32_t holders; /* slots; 0 with any rule but RULE_HOLDERS */
  /* This names the client's operation, also after a new proposal. It is the version of the first
   * proposal (version_as_id). */
  struct id128 op_id;
  struct id128 data_id; /* the immutable chunk set; zero for an empty object or a tombstone */
  struct profile profile;
  uint64_t size;
  /* If this is not 0, the `size` bytes are compressed to so many (codec/compress.h). */
  uint64_t compressed_len;
  /* If this is not 0, the object came in parts. data_id then names the upload (upload_key.h), and
   * its blob is a manifest of this length (get/manifest.h). */
  uint32_t manifest_len;
  uint64_t mtime_ms;                   /* wall clock: Last-Modified */
  struct slice etag;                   /* without quotes */
  struct id128 digests[MAP_SLOTS_MAX]; /* digest of each of the N chunks */
  unsigned attr_count;
  struct slice attrs_raw; /* encoded attributes; row_attr walks it */
  struct slice note;      /* for the feed (feed/note.h), or empty */
  uint64_t attrs_ms;      /* never stored: the time that object_get_set_attrs has given, or 0 */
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
/* These return the attributes that a list carries, as they are encoded: ATTR_CLASS, the checksum
 * and ATTR_FOREIGN. Each may be empty. */
struct slice row_listed_attrs(const struct row *row);
struct slice row_listed_sum(const struct row *row);
struct slice row_listed_foreign(const struct row *row);

/* A *foreign* version was first written at another store, and has come by an import or by
 * replication (docs/internals/foreign.md). Its row has this as ATTR_FOREIGN, and so has its mark
 * once it is killed. */
struct foreign {
  bool replica;
  bool repair;    /* Like a replica, it is written in spite of what clients have done. */
  bool null;      /* It is the "null" version, whatever the bucket's versioning says. */
  bool guarded;   /* A "null" version of a bucket with object lock replaces no foreign one. */
  bool withdrawn; /* of a mark: the version was deleted at its source, not by a client here */
  uint64_t mtime_ms;
  struct slice id;   /* the version id at the source; empty if it had none, or "null" */
  struct id128 name; /* version_id_name of the id, or a hash of the time; foreign_encode sets it */
};
struct slice foreign_encode(const struct foreign *foreign, uint8_t out[FOREIGN_BYTES_MAX]);
/* These return false if there is no such value. The result borrows from the argument. */
bool foreign_decode(struct slice value, struct foreign *ret_foreign);
bool row_foreign(const struct row *row, struct foreign *ret_foreign);
/* Makes this the only attribute of a mark or tombstone, which then borrows from `room`. */
void row_set_foreign(struct row *row, const struct foreign *foreign,
                     uint8_t room[ROW_LISTED_BYTES_MAX]);

/* A version id has 1 to VERSION_ID_BYTES_MAX printable ASCII characters, and no space. */
bool version_id_valid(struct slice id);
/* Returns the 16 bytes by which drives find a version id: its 32 hex digits, or else its hash. */
struct id128 version_id_name(struct slice id);
/* Writes the version id that clients know: the foreign one, "null", or the op_id in hex. */
void row_version_id(const struct row *row, char id[VERSION_ID_BYTES_MAX + 1]);

/* What a list says of an object's checksum. */
struct row_sum {
  bool known, composite;
  uint8_t kind; /* enum checksum_kind */
};
struct row_sum row_sum(const struct row *row);

/* The front of an encoded row. row_peek reads it without checking the CRC, for walks that skip most
 * rows, and returns ERR_CORRUPT for bytes that cannot be a row. */
struct row_peek {
  uint8_t kind;
  bool keep, marker;
  uint8_t rule;
  struct version ver;
  struct id128 op_id;
};
_must_check_ int row_peek(struct slice bytes, struct row_peek *ret_peek);
/* Works like row_peek and checks the CRC. Use it before drawing any conclusion, even that the row
 * is of another version. */
_must_check_ int row_peek_sound(struct slice bytes, const struct id128 *bucket, struct slice key,
                                struct row_peek *ret_peek);

/* Returns the mark of a killed version, whose ver equals its op_id. */
struct row row_killed(const struct id128 *op_id, bool keep, uint64_t mtime_ms);

static inline bool row_has_data(const struct row *row) {
  return row->kind == ROW_PUT && row->size > 0;
}
static inline void row_confirm(struct row *row) {
  row->rule = RULE_CONFIRMED;
  row->holders = 0;
}
/* Returns whether a chunk with this digest is the row's. A copy beyond the row's N has no digest
 * there, so the rebuild checks its bytes against the digest of the first chunk. */
static inline bool row_takes_digest(const struct row *row, unsigned slot,
                                    const struct id128 *digest) {
  if (slot < profile_n(&row->profile)) return id128_eq(digest, &row->digests[slot]);
  return profile_has_slot(&row->profile, slot);
}
/* Returns how many bytes are stored for the row's `size`, without the tags of a seal. */
static inline uint64_t row_stored_len(const struct row *row) {
  return row->compressed_len ?: row->size;
}
/* Returns a row whose object is the compressed form of this one's. */
struct row row_of_compressed(const struct row *row);
/* Returns the length of the blob under data_id. */
uint64_t row_blob_len(const struct row *row);
struct stripe_geometry row_geometry(const struct row *row);
/* Returns whether size, profile and data_id can be a sealed blob's. row_decode checks that. */
bool row_may_be_sealed(const struct row *row);
/* Returns whether the blob was sealed in another shape than its chunks have (codec/stripe.h). */
bool row_is_recoded(const struct row *row);

/* Returns whether the row only takes something away, so that the purge drops it in the end. */
static inline bool row_is_purged(const struct row *row) {
  return row->kind == ROW_KILLED || (row->kind == ROW_TOMB && !row->keep && !row->marker);
}

#endif
