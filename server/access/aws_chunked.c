/* aws_chunked.c: see aws_chunked.h. */
#include "server/access/aws_chunked.h"

#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "server/access/sigv4.h"
#include "server/http/token.h"

#define SIZE_DIGITS_MAX 16u
#define SIGNATURE_FIELD "chunk-signature="
#define TRAILER_SIGNATURE "x-amz-trailer-signature"

void aws_chunked_init(struct aws_chunked *c, enum aws_chunked_kind kind, uint64_t length) {
  memset(c, 0, sizeof *c);
  c->kind = kind;
  c->length = length;
}

/* ---- lines ---- */

/* "size" or "size;chunk-signature=hex", without its CRLF. */
static int chunk_begin(struct aws_chunked *c) {
  struct slice line = slice_of(c->line, c->line_len);
  uint64_t size = 0;
  size_t i = 0;
  for (; i < line.len && hex_value(line.data[i]) >= 0; i++) {
    if (i == SIZE_DIGITS_MAX) return ERR_BODY_INVALID;
    size = size << 4 | (uint64_t)hex_value(line.data[i]);
  }
  struct slice rest = slice_of(line.data + i, line.len - i);
  if (i == 0 || size > c->length - c->decoded) return ERR_BODY_INVALID;
  if (c->kind == AWS_CHUNKED_TRAILER) {
    if (rest.len > 0) return ERR_BODY_INVALID;
  } else {
    struct slice field = SLICE_LIT(";" SIGNATURE_FIELD);
    if (!slice_starts_with(rest, field)) return ERR_BODY_INVALID;
    rest = slice_of(rest.data + field.len, rest.len - field.len);
    if (hex_decode(rest, c->signature, SHA256_LEN) < 0) return ERR_BODY_INVALID;
  }
  c->line_len = 0;
  c->left = size;
  c->decoded += size;
  c->state = AWS_CHUNK_DATA;
  if (size > 0) return 0;
  if (c->decoded != c->length) return ERR_BODY_SHORT;
  c->state = c->kind == AWS_CHUNKED_SIGNED ? AWS_CHUNK_END : AWS_CHUNK_TRAILERS;
  return 0;
}

static int line_byte(struct aws_chunked *c, uint8_t b) {
  if (b == '\n' && c->line_len > 0 && c->line[c->line_len - 1] == '\r') {
    c->line_len--;
    return chunk_begin(c);
  }
  if (c->line_len == sizeof c->line || b == '\n') return ERR_BODY_INVALID;
  if (c->line_len > 0 && c->line[c->line_len - 1] == '\r') return ERR_BODY_INVALID;
  c->line[c->line_len++] = b;
  return 0;
}

/* The two bytes of a CRLF, one after the other. */
static int crlf_byte(struct aws_chunked *c, uint8_t b, enum aws_chunked_state next) {
  if (b != (c->line_len == 0 ? '\r' : '\n')) return ERR_BODY_INVALID;
  if (c->line_len++ == 0) return 0;
  c->line_len = 0;
  c->state = next;
  return 0;
}

static void mark(struct aws_chunked *c, size_t at) {
  if (c->kind == AWS_CHUNKED_TRAILER) return;
  struct aws_chunk_mark *m = &c->marks[c->mark_count++];
  m->at = c->mark_base + at;
  memcpy(m->signature, c->signature, SHA256_LEN);
}

static int framing_byte(struct aws_chunked *c, uint8_t b, size_t at) {
  int err = ERR_BODY_INVALID;
  switch (c->state) {
    case AWS_CHUNK_LINE:
      err = line_byte(c, b);
      if (err == 0 && c->state >= AWS_CHUNK_END) mark(c, at); /* the last chunk is signed too */
      return err;
    case AWS_CHUNK_DATA_END:
      return crlf_byte(c, b, AWS_CHUNK_LINE);
    case AWS_CHUNK_END:
      return crlf_byte(c, b, AWS_CHUNK_DONE);
    case AWS_CHUNK_TRAILERS:
      if (c->trailer_len == sizeof c->trailer) return ERR_BODY_INVALID;
      c->trailer[c->trailer_len++] = b;
      return 0;
    default:
      return err;
  }
}

int aws_chunked_decode(struct aws_chunked *c, struct slice *in, uint8_t *dst, size_t cap,
                       size_t *ret_len) {
  size_t len = 0;
  int err = 0;
  while (err == 0 && in->len > 0 && c->mark_count < AWS_CHUNK_MARKS_MAX) {
    size_t take = 1;
    if (c->state == AWS_CHUNK_DATA) {
      take = (size_t)MIN((uint64_t)MIN(in->len, cap - len), c->left);
      if (take == 0) break;
      memmove(dst + len, in->data, take);
      len += take;
      c->left -= take;
      if (c->left == 0) {
        c->state = AWS_CHUNK_DATA_END;
        mark(c, len);
      }
    } else {
      err = framing_byte(c, in->data[0], len);
    }
    if (err == 0) {
      in->data += take;
      in->len -= take;
    }
  }
  *ret_len = len;
  return err;
}

/* ---- trailers ---- */

/* Takes a line, which CRLF or LF ends, from the front; false where there is none. */
static bool trailer_line(struct slice *left, struct slice *ret_line) {
  const uint8_t *lf = left->len ? memchr(left->data, '\n', left->len) : nullptr;
  if (!lf) return false;
  size_t n = (size_t)(lf - left->data);
  *ret_line = slice_of(left->data, n > 0 && lf[-1] == '\r' ? n - 1 : n);
  *left = slice_of(lf + 1, left->len - n - 1);
  return true;
}

static int trailer_parse(struct aws_chunked *c, struct slice line) {
  const uint8_t *colon = memchr(line.data, ':', line.len);
  if (!colon || colon == line.data) return ERR_BODY_INVALID;
  size_t n = (size_t)(colon - line.data);
  uint8_t *name = c->trailer + (line.data - c->trailer);
  for (size_t i = 0; i < n; i++) {
    if (!http_is_token(name[i])) return ERR_BODY_INVALID;
    name[i] = http_lower(name[i]);
  }
  struct slice value = http_trim(slice_of(colon + 1, line.len - n - 1));
  for (size_t i = 0; i < value.len; i++)
    if (!http_is_value(value.data[i])) return ERR_BODY_INVALID;
  for (unsigned i = 0; i < c->trailer_count; i++)
    if (slice_eq(c->trailers[i].name, slice_of(name, n))) return ERR_BODY_INVALID;
  if (c->trailer_count == AWS_CHUNK_TRAILERS_MAX) return ERR_BODY_INVALID;
  c->trailers[c->trailer_count++] = (struct http_header){slice_of(name, n), value};
  return 0;
}

static int trailers_end(struct aws_chunked *c) {
  struct slice left = slice_of(c->trailer, c->trailer_len), line = {nullptr, 0};
  bool empty = false;
  while (trailer_line(&left, &line)) {
    empty = line.len == 0;
    int err = empty ? 0 : trailer_parse(c, line);
    if (err < 0) return err;
  }
  if (left.len > 0 || !empty) return ERR_BODY_SHORT; /* an empty line ends it */
  if (c->kind != AWS_CHUNKED_SIGNED_TRAILER) return 0;
  struct slice signature = aws_chunked_trailer(c, TRAILER_SIGNATURE);
  if (!signature.data) return ERR_BODY_SHORT;
  return hex_decode(signature, c->trailer_signature, SHA256_LEN) < 0 ? ERR_BODY_INVALID : 0;
}

int aws_chunked_end(struct aws_chunked *c) {
  if (c->state == AWS_CHUNK_DONE) return 0;
  if (c->state != AWS_CHUNK_TRAILERS) return ERR_BODY_SHORT;
  int err = trailers_end(c);
  if (err == 0) c->state = AWS_CHUNK_DONE;
  return err;
}

struct slice aws_chunked_trailer(const struct aws_chunked *c, const char *name) {
  return http_headers_find(c->trailers, c->trailer_count, name);
}

/* ---- signatures ---- */

void aws_chain_init(struct aws_chain *chain, const uint8_t signing_key[SHA256_LEN],
                    const char *timestamp, struct slice scope, const uint8_t seed[SHA256_LEN]) {
  *chain = (struct aws_chain){.timestamp = timestamp, .scope = scope};
  memcpy(chain->signing_key, signing_key, SHA256_LEN);
  hex_encode(seed, SHA256_LEN, chain->previous);
  lane_hash_begin(&chain->sha, LANE_SHA256);
}

/* Signs "ALGORITHM, time, scope, previous signature, rest" and compares. */
static int chain_check(struct aws_chain *chain, const char *algorithm, const char *rest,
                       const uint8_t signature[SHA256_LEN]) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 4096};
  uint8_t made[SHA256_LEN];
  const struct slice parts[] = {slice_str(algorithm), slice_str(chain->timestamp), chain->scope,
                                slice_str(chain->previous)};
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
    put_bytes(&w, parts[i]);
    put_u8(&w, '\n');
  }
  put_bytes(&w, slice_str(rest));
  bool same = false;
  if (!w.failed) {
    hmac_sha256(slice_of(chain->signing_key, SHA256_LEN), slice_of(w.data, w.len), made);
    same = digest_equal(made, signature, SHA256_LEN);
  }
  hex_encode(signature, SHA256_LEN, chain->previous);
  return same ? 0 : ERR_BAD_DIGEST;
}

static int chain_chunk(struct aws_chain *chain, struct lane_hash *sha,
                       const uint8_t signature[SHA256_LEN]) {
  uint8_t hash[SHA256_LEN];
  char rest[4 * SHA256_LEN + 2];
  lane_hash_end(sha, hash);
  memcpy(rest, SIGV4_EMPTY_SHA256 "\n", 2 * SHA256_LEN + 1);
  hex_encode(hash, SHA256_LEN, rest + 2 * SHA256_LEN + 1);
  return chain_check(chain, "AWS4-HMAC-SHA256-PAYLOAD", rest, signature);
}

/* Only the signatures form a chain. The chunks' hashes are independent, and run side by side. */
int aws_chain_chunks(struct aws_chain *chain, const struct aws_chunked *c, const uint8_t *data,
                     size_t from, size_t to) {
  struct lane_hash hashes[AWS_CHUNK_MARKS_MAX + 1];
  struct lane_job jobs[AWS_CHUNK_MARKS_MAX + 1];
  hashes[0] = chain->sha;
  for (unsigned i = 0; i < c->mark_count; i++) {
    jobs[i] = (struct lane_job){&hashes[i], data + from, c->marks[i].at - from};
    from = c->marks[i].at;
    lane_hash_begin(&hashes[i + 1], LANE_SHA256);
  }
  jobs[c->mark_count] = (struct lane_job){&hashes[c->mark_count], data + from, to - from};
  lane_jobs_finish(jobs, c->mark_count + 1);
  chain->sha = hashes[c->mark_count];
  int err = 0;
  for (unsigned i = 0; i < c->mark_count && err == 0; i++)
    err = chain_chunk(chain, &hashes[i], c->marks[i].signature);
  return err;
}

int aws_chain_trailer(struct aws_chain *chain, const struct aws_chunked *c) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 2 * AWS_CHUNK_TRAILER_BYTES_MAX};
  uint8_t hash[SHA256_LEN];
  char rest[2 * SHA256_LEN + 1];
  for (unsigned i = 0; i < c->trailer_count; i++) {
    if (slice_eq(c->trailers[i].name, SLICE_LIT(TRAILER_SIGNATURE))) continue;
    put_bytes(&w, c->trailers[i].name);
    put_u8(&w, ':');
    put_bytes(&w, c->trailers[i].value);
    put_u8(&w, '\n');
  }
  if (w.failed) return ERR_BAD_DIGEST;
  sha256(w.data, w.len, hash);
  hex_encode(hash, SHA256_LEN, rest);
  return chain_check(chain, "AWS4-HMAC-SHA256-TRAILER", rest, c->trailer_signature);
}
