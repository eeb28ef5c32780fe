/* fuzz_aws_chunked.c: an aws-chunked body.
 *
 * The first byte says which kind, the next two how long it is to be. In any pieces and into any
 * room it gives the same bytes, marks, trailers and end; never more than was announced; decoded
 * where it stands it gives the same; what came out, framed again, comes out again. */
#include "config/base/err.h"
#include "server/access/aws_chunked.h"
#include "tests/fuzz/fuzz.h"

struct decoded {
  int err;
  size_t consumed, len;
  uint8_t *bytes;
  uint64_t marks; /* a sum over them */
  struct aws_chunked *c;
};

static void add_marks(struct decoded *d, struct aws_chunked *c) {
  for (unsigned i = 0; i < c->mark_count; i++) {
    FUZZ_CHECK(c->marks[i].at <= d->len);
    d->marks = d->marks * 31 + c->marks[i].at * 7 + c->marks[i].signature[0];
  }
  c->mark_count = 0;
}

/* In pieces, or all at once where `cuts` is NULL; `in_place`: the framed bytes lie in the buffer
 * that the decoded ones go to. */
static struct decoded decode(struct slice text, enum aws_chunked_kind kind, uint64_t length,
                             struct fuzz_rand *cuts, bool in_place) {
  struct decoded d = {.bytes = malloc(text.len + 1), .c = malloc(sizeof *d.c)};
  FUZZ_CHECK(d.bytes && d.c);
  aws_chunked_init(d.c, kind, length);
  if (in_place && text.len) memcpy(d.bytes, text.data, text.len);
  while (d.err == 0 && d.consumed < text.len) {
    size_t left = text.len - d.consumed, got = 0;
    size_t n = cuts ? fuzz_piece(cuts, left) : left;
    size_t room = cuts ? 1 + fuzz_below(cuts, 300) : text.len - d.len;
    uint8_t *piece = in_place ? nullptr : fuzz_copy(slice_of(text.data + d.consumed, n));
    struct slice in = slice_of(in_place ? d.bytes + d.consumed : piece, n);
    d.c->mark_base = d.len;
    d.err = aws_chunked_decode(d.c, &in, d.bytes + d.len, MIN(room, text.len - d.len), &got);
    FUZZ_CHECK(got <= room);
    bool stuck = in.len == n && got == 0 && d.c->mark_count < AWS_CHUNK_MARKS_MAX && d.err == 0;
    FUZZ_CHECK(!stuck || text.len == d.len);
    d.len += got;
    d.consumed += n - in.len;
    add_marks(&d, d.c);
    free(piece);
    if (stuck) break;
  }
  FUZZ_CHECK(d.len <= length);
  if (d.err == 0) d.err = aws_chunked_end(d.c);
  FUZZ_CHECK(d.err < 0 || (d.len == length && d.c->state == AWS_CHUNK_DONE));
  FUZZ_CHECK(d.c->trailer_count <= AWS_CHUNK_TRAILERS_MAX);
  return d;
}

static void decoded_free(struct decoded *d) {
  free(d->bytes);
  free(d->c);
}

static void same(const struct decoded *a, const struct decoded *b) {
  FUZZ_CHECK(a->err == b->err && a->len == b->len && a->marks == b->marks);
  FUZZ_CHECK(a->len == 0 || memcmp(a->bytes, b->bytes, a->len) == 0);
  FUZZ_CHECK(a->c->trailer_count == b->c->trailer_count);
  for (unsigned i = 0; a->err == 0 && i < a->c->trailer_count; i++) {
    FUZZ_CHECK(slice_eq(a->c->trailers[i].name, b->c->trailers[i].name));
    FUZZ_CHECK(slice_eq(a->c->trailers[i].value, b->c->trailers[i].value));
  }
}

static void frame_again(const struct decoded *d, enum aws_chunked_kind kind) {
  char line[128];
  struct byte_writer w = {.max = 2 * d->len + 4096};
  const char *signature = kind == AWS_CHUNKED_TRAILER ? "" : ";chunk-signature=";
  char zeros[2 * SHA256_LEN + 1] = "";
  if (kind != AWS_CHUNKED_TRAILER) memset(zeros, '0', sizeof zeros - 1);
  for (size_t at = 0;;) {
    size_t n = MIN(d->len - at, (size_t)100);
    int len = snprintf(line, sizeof line, "%zx%s%s\r\n", n, signature, zeros);
    put_bytes(&w, slice_of(line, (size_t)len));
    put_bytes(&w, slice_of(d->bytes + at, n));
    if (n == 0) break;
    put_bytes(&w, SLICE_LIT("\r\n"));
    at += n;
  }
  for (unsigned i = 0; i < d->c->trailer_count; i++) {
    put_bytes(&w, d->c->trailers[i].name);
    put_u8(&w, ':');
    put_bytes(&w, d->c->trailers[i].value);
    put_bytes(&w, SLICE_LIT("\r\n"));
  }
  put_bytes(&w, SLICE_LIT("\r\n"));
  FUZZ_CHECK(!w.failed);
  if (d->c->trailer_len + 2 * AWS_CHUNK_TRAILERS_MAX < AWS_CHUNK_TRAILER_BYTES_MAX) {
    struct decoded again = decode(slice_of(w.data, w.len), kind, d->len, nullptr, false);
    FUZZ_CHECK(again.err == 0 && again.len == d->len);
    FUZZ_CHECK(again.len == 0 || memcmp(again.bytes, d->bytes, d->len) == 0);
    FUZZ_CHECK(again.c->trailer_count == d->c->trailer_count);
    decoded_free(&again);
  }
  byte_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  static const enum aws_chunked_kind kinds[] = {AWS_CHUNKED_SIGNED, AWS_CHUNKED_SIGNED_TRAILER,
                                                AWS_CHUNKED_TRAILER};
  struct slice in = slice_of(data, len);
  enum aws_chunked_kind kind = kinds[fuzz_u8(&in) % ARRAY_LEN(kinds)];
  uint64_t length = fuzz_u8(&in);
  length = length << 8 | fuzz_u8(&in);
  struct fuzz_rand cuts = fuzz_rand_of(in, 5);
  struct decoded whole = decode(in, kind, length, nullptr, false);
  struct decoded pieces = decode(in, kind, length, &cuts, false);
  struct decoded place = decode(in, kind, length, nullptr, true);
  same(&whole, &pieces);
  same(&whole, &place);
  if (whole.err == 0) frame_again(&whole, kind);
  decoded_free(&whole);
  decoded_free(&pieces);
  decoded_free(&place);
  return 0;
}
