/* checksum.h: the checksums that an S3 client may send with a body, behind one interface. A new
 * algorithm is a member of enum checksum_kind and a row of the table in checksum.c.
 *
 * A value is bytes, most significant first, and base64 in text. The CRCs of two pieces combine to
 * that of the whole without its bytes, which is what a multipart upload's FULL_OBJECT checksum
 * needs; the hashes do not. Sources: RFC 1952 8 (CRC32), RFC 3720 B.4 (CRC32C), NVM Express NVM
 * command set 1.0, 5.2.1.3.4 (CRC64NVME); Adler, crc32_combine of zlib, for the arithmetic. */
#ifndef KOFN_CODEC_SUM_CHECKSUM_H
#define KOFN_CODEC_SUM_CHECKSUM_H

#include "codec/sum/digest.h"

#define CHECKSUM_PREFIX "x-amz-checksum-" /* of headers and of stored attributes */
#define CHECKSUM_LEN_MAX 64
#define CHECKSUM_TEXT_MAX 88 /* base64 of the longest, without a NUL */

enum checksum_kind {
  CHECKSUM_CRC32,
  CHECKSUM_CRC32C,
  CHECKSUM_CRC64NVME,
  CHECKSUM_SHA1,
  CHECKSUM_SHA256,
  CHECKSUM_SHA512,
  CHECKSUM_MD5,
  CHECKSUM_XXHASH64,
  CHECKSUM_XXHASH3,
  CHECKSUM_XXHASH128,
  CHECKSUM_KINDS
};

/* These return the spellings of an algorithm. */
const char *checksum_name(enum checksum_kind kind);      /* "crc32" */
const char *checksum_algorithm(enum checksum_kind kind); /* "CRC32" */
const char *checksum_header(enum checksum_kind kind);    /* "x-amz-checksum-crc32" */
const char *checksum_element(enum checksum_kind kind);   /* "ChecksumCRC32" */
/* In any case ("CRC32C" as clients write the algorithm); ERR_INVALID where it is none. */
_must_check_ int checksum_kind_of(struct slice name, enum checksum_kind *ret_kind);
size_t checksum_len(enum checksum_kind kind);
/* Returns the length of a value in base64. */
size_t checksum_text_len(enum checksum_kind kind);

/* A running checksum: begin, update in order, then end or abort. */
struct checksum {
  enum checksum_kind kind;
  uint64_t crc;
  struct digest digest;
  void *xxhash; /* the state of libxxhash */
};
_must_check_ int checksum_begin(struct checksum *c, enum checksum_kind kind);
void checksum_update(struct checksum *c, const void *data, size_t len);
/* Writes checksum_len(kind) bytes and releases it. */
void checksum_end(struct checksum *c, uint8_t *out);
/* Frees a checksum without a result. It is safe on a zeroed or ended one. */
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
