/* manifest.h: the parts of an object that came in parts, as bytes under its data_id.
 *
 *   format u8 | count u32 | part: number u16, size u64, data_id 16, op_id 16, md5 16, note str8 ...
 *
 * Format 2 is that of an object with a compressed part. There each size is followed by the
 * compressed length, u64, or by 0.
 *
 * The row's CRC tables and digests cover it like any other data. Numbers ascend. */
#ifndef KOFN_STORAGE_OBJECT_GET_MANIFEST_H
#define KOFN_STORAGE_OBJECT_GET_MANIFEST_H

#include "storage/object/object.h"

/* Encodes the parts whose indexes are in `chosen`. The caller frees *ret_bytes. The errors are
 * ERR_INVALID and -ENOMEM. */
_must_check_ int manifest_encode(const struct upload_part *parts, const uint32_t *chosen,
                                 unsigned count, uint8_t **ret_bytes, size_t *ret_len);
/* Decodes a manifest into an array that the caller frees. Returns ERR_CORRUPT unless the parts add
 * up to `size`. */
_must_check_ int manifest_decode(struct slice bytes, uint64_t size, struct upload_part **ret_parts,
                                 unsigned *ret_count);
/* Returns the first half of the SHA-256 of a manifest, by which a seal names it. */
struct id128 manifest_digest(struct slice bytes);

#endif
