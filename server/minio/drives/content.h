/* content.h: reads the bytes of a version.
 *
 *   k shards with good hashes -> a block -> [decrypt a package] -> [decompress a frame] -> bytes
 *
 * Each stage keeps its last result, and gives its bytes by their offset in the part.
 *
 * A shard's hash does not tell whether the shard is in its right place. So unless the version
 * proves itself (format/version.h), each block must also agree with all of its parity. */
#ifndef KOFN_SERVER_MINIO_DRIVES_CONTENT_H
#define KOFN_SERVER_MINIO_DRIVES_CONTENT_H

#include "server/minio/drives/key.h"

/* The caller sets the first paragraph, of which the last two are optional, and zeroes the rest. */
struct minio_content {
  struct minio_volume *volume;
  const struct minio_key *key;
  const struct minio_version *version;
  struct config_error *error;
  struct minio_seek_point seek; /* It follows the reads, and may be kept for a later reader. */
  bool doubts_etag;             /* The ETag does not count as evidence. */

  bool unproven; /* Nothing confirms some of the bytes that were given. */

  const struct minio_part *part; /* that is open */
  uint64_t part_offset, part_stored_offset;
  uint64_t prefetched; /* The drives have been asked for the part up to here. */
  uint8_t part_key[MINIO_KEY_LEN];
  struct minio_shard_file {
    bool tried, is_inline;
    int fd; /* or the error */
  } files[MINIO_SHARDS_MAX];
  struct minio_stage {
    uint64_t offset;
    struct byte_writer bytes;
    struct byte_writer
        input; /* for parity, or for input that spans two results of the stage before */
  } block, package, frame;
  uint64_t next_frame_offset;
};

/* Gives at least one byte from `offset` on, valid until the next call. After a failure the reader
 * can only be closed. */
_must_check_ int minio_content_at(struct minio_content *c, uint64_t offset,
                                  struct slice *ret_bytes);
/* Lets the drives begin to read the version's start, and does not wait for them. */
void minio_content_prefetch(struct minio_content *c);
/* Appends the whole version to an empty writer. */
_must_check_ int minio_content_read_all(struct minio_content *c, struct byte_writer *out);
void minio_content_close(struct minio_content *c);
/* Estimates the memory that a reader of the version takes. */
size_t minio_content_memory(const struct minio_version *v);
/* Returns how many shards have their full size in every part, up to `wanted`. If that is fewer, `e`
 * names a file. A version without files has all that are wanted. */
unsigned minio_shard_files_count(const struct minio_volume *volume, const struct minio_key *key,
                                 const struct minio_version *v, unsigned wanted,
                                 struct config_error *e);

#endif
