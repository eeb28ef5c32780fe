/* checksum.h: the checksums that an S3 client may send with a body, in one shape: CRC32, CRC32C,
 * CRC64NVME, SHA-1, SHA-256.
 *
 * A value is bytes, most significant first, and base64 in text. The CRCs of two pieces combine to
 * that of the whole without its bytes, which is what a multipart upload's FULL_OBJECT checksum
 * needs; the hashes do not. Sources: RFC 1952 8 (CRC32), RFC 3720 B.4 (CRC32C), NVM Express NVM
 * command set 1.0, 5.2.1.3.4 (CRC64NVME); Adler, crc32_combine of zlib, for the arithmetic. */
#ifndef KOFN_CODEC_SUM_CHECKSUM_H
#define KOFN_CODEC_SUM_CHECKSUM_H

#include "codec/sum/digest.h"

#define CHECKSUM_LEN_MAX 32
#define CHECKSUM_TEXT_MAX 44 /* base64 of the longest, without a NUL */

enum checksum_kind {
  CHECKSUM_CRC32,
  CHECKSUM_CRC32C,
  CHECKSUM_CRC64NVME,
  CHECKSUM_SHA1,
  CHECKSUM_SHA256,
  CHECKSUM_KINDS
};

/* "crc32", "crc32c", "crc64nvme", "sha1", "sha256": the end of x-amz-checksum-*. */
const char *checksum_name(enum checksum_kind kind);
/* In any case ("CRC32C" as clients write the algorithm); ERR_INVALID where it is none. */
_must_check_ int checksum_kind_of(struct slice name, enum checksum_kind *ret_kind);
size_t checksum_len(enum checksum_kind kind);

/* A running checksum: begin, update in order, then end or abort. */
struct checksum {
  enum checksum_kind kind;
  uint64_t crc;
  struct digest digest;
};
_must_check_ int checksum_begin(struct checksum *c, enum checksum_kind kind);
void checksum_update(struct checksum *c, const void *data, size_t len);
/* Writes checksum_len(kind) bytes and releases it. */
void checksum_end(struct checksum *c, uint8_t *out);
/* Safe on a zeroed or ended one. */
void checksum_abort(struct checksum *c);

/* True for the CRCs. */
bool checksum_combines(enum checksum_kind kind);
/* `acc` (of the bytes before) becomes the checksum of those and the next_len bytes whose own
 * checksum is `next`. The checksum of no bytes at all is zero: what `acc` starts from. */
void checksum_combine(enum checksum_kind kind, uint8_t *acc, const uint8_t *next,
                      uint64_t next_len);

/* Base64 of exactly checksum_len(kind) bytes, or ERR_INVALID. */
_must_check_ int checksum_decode(enum checksum_kind kind, struct slice text, uint8_t *out);
/* Writes base64 and a NUL; out has CHECKSUM_TEXT_MAX + 1 bytes. */
void checksum_encode(enum checksum_kind kind, const uint8_t *value, char *out);

/* Continues the CRC32 `crc`, which is 0 at the start. */
uint32_t crc32_gzip(uint32_t crc, const void *data, size_t len);

#endif
