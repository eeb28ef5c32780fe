/* aws_chunked.h: the framing that S3 clients put inside a body (Content-Encoding aws-chunked, known
 * by an x-amz-content-sha256 that begins with STREAMING-), and the chain of its signatures. Pure.
 *
 *   400;chunk-signature=<64 hex>CRLF <1024 bytes> CRLF ... 0;chunk-signature=...CRLF CRLF   signed
 *   400CRLF <1024 bytes> CRLF ... 0CRLF x-amz-checksum-crc32:<base64>CRLF CRLF      with trailers
 *
 * The decoder ends exactly at the announced length; it gives the bytes and, for a signed body,
 * where each chunk ends and what its signature should be. Checking costs a SHA-256 of every byte
 * and is a step of its own (aws_chain_*), for a CPU lane. Chunks end their lines with CRLF;
 * trailers also with LF alone, and with an empty line in front of their signature, as some clients
 * write them.
 *
 * Source: Amazon S3 API reference, "Signature Calculations for the Authorization Header:
 * Transferring Payload in Multiple Chunks" and "... Including Trailing Headers". */
#ifndef KOFN_SERVER_ACCESS_AWS_CHUNKED_H
#define KOFN_SERVER_ACCESS_AWS_CHUNKED_H

#include "codec/lanes/hash.h"
#include "server/http/http.h"

#define AWS_CHUNK_LINE_BYTES_MAX 128u
#define AWS_CHUNK_TRAILER_BYTES_MAX 2048u
#define AWS_CHUNK_TRAILERS_MAX 8u
#define AWS_CHUNK_MARKS_MAX 64u

enum aws_chunked_kind { AWS_CHUNKED_SIGNED, AWS_CHUNKED_SIGNED_TRAILER, AWS_CHUNKED_TRAILER };

enum aws_chunked_state {
  AWS_CHUNK_LINE, /* of a size */
  AWS_CHUNK_DATA,
  AWS_CHUNK_DATA_END, /* the CRLF behind it */
  AWS_CHUNK_END,      /* the CRLF behind the last chunk, where there are no trailers */
  AWS_CHUNK_TRAILERS, /* to the end of the body */
  AWS_CHUNK_DONE
};

/* Marks the end of a signed chunk, `at` bytes from the origin of mark_base. */
struct aws_chunk_mark {
  size_t at;
  uint8_t signature[SHA256_LEN];
};

struct aws_chunked {
  enum aws_chunked_kind kind;
  enum aws_chunked_state state;
  uint64_t length;  /* announced */
  uint64_t decoded; /* so far, the chunk that goes on counted whole */
  uint64_t left;    /* of this chunk */
  uint8_t signature[SHA256_LEN];
  uint8_t line[AWS_CHUNK_LINE_BYTES_MAX];
  size_t line_len;
  uint8_t trailer[AWS_CHUNK_TRAILER_BYTES_MAX];
  size_t trailer_len;
  struct http_header trailers[AWS_CHUNK_TRAILERS_MAX]; /* They point into the decoder. */
  unsigned trailer_count;
  uint8_t trailer_signature[SHA256_LEN]; /* of AWS_CHUNKED_SIGNED_TRAILER, at the end */
  /* The decoder fills the marks and the caller empties them. mark_base counts the bytes that the
   * caller had before this call. */
  size_t mark_base;
  unsigned mark_count;
  struct aws_chunk_mark marks[AWS_CHUNK_MARKS_MAX];
};

void aws_chunked_init(struct aws_chunked *c, enum aws_chunked_kind kind, uint64_t length);
/* Takes bytes from the front of *in and puts decoded ones into dst, at most cap; `in` may lie in
 * dst's own buffer, at or behind dst. Stops where `in` is empty, where data is next and dst is
 * full, or where no mark is free. ERR_BODY_INVALID for bytes that are not allowed. */
_must_check_ int aws_chunked_decode(struct aws_chunked *c, struct slice *in, uint8_t *dst,
                                    size_t cap, size_t *ret_len);
/* Tells the decoder that the framed bytes have ended. Returns 0 if the body is whole, or
 * ERR_BODY_SHORT or ERR_BODY_INVALID. */
_must_check_ int aws_chunked_end(struct aws_chunked *c);
/* Value of a trailer (lower-case name) after aws_chunked_end; data == NULL: none. */
struct slice aws_chunked_trailer(const struct aws_chunked *c, const char *name);

/* ---- signatures ---- */

struct aws_chain {
  uint8_t signing_key[SHA256_LEN];
  const char *timestamp; /* of the request; outlives the chain */
  struct slice scope;
  char previous[2 * SHA256_LEN + 1];
  struct lane_hash sha; /* of the chunk that goes on */
};

/* Starts from the request's own signature. */
void aws_chain_init(struct aws_chain *chain, const uint8_t signing_key[SHA256_LEN],
                    const char *timestamp, struct slice scope, const uint8_t seed[SHA256_LEN]);
/* Takes the decoded bytes from data[from] up to data[to], and checks the chunks whose ends `c` has
 * marked among them. Returns ERR_BAD_DIGEST if a signature is wrong. */
_must_check_ int aws_chain_chunks(struct aws_chain *chain, const struct aws_chunked *c,
                                  const uint8_t *data, size_t from, size_t to);
/* Checks the signature of the trailers, after aws_chunked_end. */
_must_check_ int aws_chain_trailer(struct aws_chain *chain, const struct aws_chunked *c);

#endif
