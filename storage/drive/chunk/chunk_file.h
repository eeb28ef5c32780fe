/* chunk_file.h: the format of a chunk file. Even without the index or the cluster, the file
 * identifies its blob and chunk, and shows whether each unit is intact.
 *
 *   header, 4096 bytes  magic, version, data_id, index, profile, CRC
 *   units               unit u at 4096 + u * unit_bytes; only the last may be shorter
 *   trailer             lengths, CRC32C of every unit, bucket, key, digest; CRC and its length last
 *
 * Each unit's CRC is seeded with the blob id, the chunk index and the unit number. Integers are
 * big-endian. A file without a trailer was never sealed. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_CHUNK_FILE_H
#define KOFN_STORAGE_DRIVE_CHUNK_CHUNK_FILE_H

#include "config/base/bytes.h"
#include "config/cluster_map.h"
#include "storage/drive/store/store.h"
#include "storage/protocol/row.h"

#define CHUNK_HEADER_BYTES 4096
#define CHUNK_FORMAT 1
/* The smallest configurable stripe unit bounds the number of units, and so the trailer's size. */
#define CHUNK_UNIT_BYTES_MIN 4096
#define CHUNK_UNITS_MAX \
  (OBJECT_BYTES_MAX / CHUNK_UNIT_BYTES_MIN * 129 / 128) /* with the tags of a sealed object */
#define CHUNK_TRAILER_BYTES_MAX (CHUNK_UNITS_MAX * 4 + 4096)

/* Everything about a chunk but its bytes. */
struct chunk_info {
  struct id128 data_id;
  uint8_t index;
  struct profile profile;
  uint64_t unit_count;
  uint64_t len;   /* of all units together */
  uint32_t *crcs; /* unit_count entries, owned by the struct */
  struct id128 digest;
  uint64_t units_at; /* where the first unit lies in the file, once that was opened */
};

static inline uint64_t chunk_unit_offset(uint64_t unit, uint32_t unit_bytes) {
  return CHUNK_HEADER_BYTES + unit * unit_bytes;
}
static inline uint64_t chunk_unit_at(const struct chunk_info *info, uint64_t unit) {
  return info->units_at + unit * info->profile.unit_bytes;
}
/* Returns the length of a unit. Only the last one may be short. */
uint32_t chunk_unit_len(const struct chunk_info *info, uint64_t unit);
/* Computes the digest that a row holds for this chunk, from the table of CRCs. */
_must_check_ int chunk_info_digest(const struct chunk_info *info, struct id128 *ret_digest);

void chunk_header_encode(const struct chunk_info *info, uint8_t out[CHUNK_HEADER_BYTES]);
/* Fills data_id, index and profile, or returns ERR_CORRUPT. */
_must_check_ int chunk_header_decode(const uint8_t in[CHUNK_HEADER_BYTES],
                                     struct chunk_info *ret_info);

/* Appends the trailer to a writer. */
void chunk_trailer_put(struct byte_writer *w, const struct chunk_info *info,
                       const struct id128 *bucket, struct slice key);
/* Decodes a whole trailer. The caller frees ret_info->crcs. */
_must_check_ int chunk_trailer_decode(struct slice bytes, struct chunk_info *ret_info);

/* Opens a sealed file or an entry and reads its trailer, which must match `name`. The caller frees
 * ret_info->crcs. Returns ERR_CORRUPT if the trailer is missing or damaged. The header is not read,
 * because it only repeats information. */
_must_check_ int chunk_file_open(struct store *s, const struct chunk_name *name,
                                 struct store_file **ret_file, struct chunk_info *ret_info);

/* On a hard disk, starts to read `count` units from `first` on into the page cache, with the head
 * or trailer next to them. Of a long range it takes 4 to 8 MiB. It needs no chunk_info. */
void chunk_read_ahead(struct store_file *f, const struct chunk_name *name, uint32_t unit_bytes,
                      uint64_t first, uint64_t count);

#endif
