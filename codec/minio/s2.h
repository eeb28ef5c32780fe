/* s2.h: decodes the frames of S2, the extension of Snappy with which MinIO compresses.
 *
 *   frame   type (1) | length of the body (3, little-endian) | body */
#ifndef KOFN_CODEC_MINIO_S2_H
#define KOFN_CODEC_MINIO_S2_H

#include "config/base/bytes.h"

#define S2_HEADER_LEN 4
#define S2_BLOCK_BYTES_MAX (4u << 20)

/* Replaces the contents of `out` with the frame's bytes, of which padding and indexes have none.
 * Returns false if the frame is malformed or fails its CRC. */
bool s2_frame_decode(uint8_t type, struct slice body, struct byte_writer *out);

/* These read a little-endian integer of up to four bytes, and a varint of up to five. */
uint32_t get_le(struct byte_reader *r, unsigned len);
uint64_t get_uvarint(struct byte_reader *r);

#endif
