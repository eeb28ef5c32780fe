/* version.h: turns a record into the version that MinIO's clients would see. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_VERSION_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_VERSION_H

#include "server/copy/format/facts.h"
#include "server/minio/drives/format/decrypt.h"

/* The start of a frame in a compressed part. Decoding can begin there. All zero is valid. */
struct minio_seek_point {
  unsigned part;
  uint64_t offset, compressed_offset;
};

/* It owns all that it points to. */
struct minio_version {
  char id[MINIO_ID_BYTES];
  uint64_t time_ns, size;
  unsigned position;
  bool marker;
  enum minio_state {
    MINIO_READABLE,
    MINIO_UNSUPPORTED, /* The drives and the secrets are not enough to read it. */
    MINIO_DAMAGED,
  } state;
  char *problem; /* NULL if it is readable */
  bool checksum_is_unreadable;
  struct byte_writer facts;
  struct byte_writer part_checksums; /* in binary, one for each part; or empty */

  struct minio_part *parts;
  struct minio_shard *shards;
  unsigned part_count, shard_count, set, k, block_size;
  bool compressed, encrypted, has_part_keys;
  /* A copy onto itself has dropped the mark of compression. MinIO serves the compressed bytes, with
   * the ETag and the checksum of the plain ones. */
  bool stays_compressed;
  bool misnumbered;      /* Release 0.4.0 went by EcIndex, and so may have decoded it wrongly. */
  unsigned missed_locks; /* FACTS_HOLD and FACTS_RETENTION, if other drives have stricter ones */
  uint8_t key[MINIO_KEY_LEN];
  struct minio_seek_point last_seek;
};

/* Fills in all but the set and the shards. `path` is BUCKET/KEY. */
struct minio_version minio_version_of(const struct minio_record *r, const char *path,
                                      const struct minio_secrets *secrets);
/* Returns true if a copy into kofn can succeed only with the right bytes, so that the reader needs
 * no parity: kofn checks an ETag or a checksum, the encryption is authenticated, or the bytes do
 * not have to be put together from shards. */
bool minio_version_proves_itself(const struct minio_version *v);
/* The same for a version whose ETag has turned out not to be the MD5 of its bytes. */
bool minio_version_proves_itself_without_etag(const struct minio_version *v);
void minio_version_reject(struct minio_version *v, enum minio_state state, const char *format, ...)
    _printf_(3, 4);
void minio_version_free(struct minio_version *v);

static inline struct slice minio_version_etag(const struct minio_version *v) {
  return remote_headers_find(written(&v->facts), "etag");
}

#endif
