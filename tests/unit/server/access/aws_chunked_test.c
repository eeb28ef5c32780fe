/* aws_chunked_test.c: aws-chunked bodies: AWS's published examples, any cut and any byte changed,
 * and the body that decodes them in its reader's memory. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/access/aws_body.h"
#include "server/access/sigv4.h"

#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define TIMESTAMP "20130524T000000Z"
#define SCOPE "20130524/us-east-1/s3/aws4_request"

/* ---- an env and a body underneath: callbacks run from bed_run ---- */

static struct {
  struct env env;
  struct list works;
  struct env_timer *timer;
} bed;

static void bed_timer_start(struct env *env, struct env_timer *t, uint64_t delay_ms) {
  t->armed = true;
  bed.timer = t;
}
static void bed_timer_stop(struct env *env, struct env_timer *t) {
  t->armed = false;
  if (bed.timer == t) bed.timer = nullptr;
}
static void bed_work(struct env *env, struct env_work *w) {
  list_push_back(&bed.works, &w->link);
}
static const struct env_ops bed_ops = {
    .timer_start = bed_timer_start, .timer_stop = bed_timer_stop, .work = bed_work};

struct raw {
  struct body body;
  struct slice data;
  size_t at, want;
  uint8_t *dst;
  body_cb cb;
  void *arg;
  int end_err; /* what follows the data: 0, or how the connection breaks */
  bool cancelled;
};

static void raw_read(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct raw *r = container_of(b, struct raw, body);
  cr_assert(!r->cb);
  r->dst = dst, r->want = len, r->cb = cb, r->arg = arg;
}
static void raw_cancel(struct body *b) {
  struct raw *r = container_of(b, struct raw, body);
  r->cancelled = r->cb != nullptr;
}
static const struct body_ops raw_ops = {raw_read, raw_cancel};

static void raw_answer(struct raw *r) {
  body_cb cb = TAKE(r->cb);
  size_t n = MIN(r->want, r->data.len - r->at);
  int err = r->cancelled ? ERR_CANCELLED : n < r->want ? r->end_err : 0;
  if (n) memcpy(r->dst, r->data.data + r->at, n);
  r->at += n;
  cb(r->arg, err, err < 0 ? 0 : n);
}

static bool bed_step(struct raw *r) {
  struct list *l = list_pop_front(&bed.works);
  if (l) {
    struct env_work *w = container_of(l, struct env_work, link);
    w->run(w);
    w->done(w);
  } else if (bed.timer) {
    struct env_timer *t = TAKE(bed.timer);
    t->armed = false;
    t->fire(t);
  } else if (r->cb) {
    raw_answer(r);
  } else {
    return false;
  }
  return true;
}

static void bed_open(void) {
  bed.env.ops = &bed_ops;
  list_init(&bed.works);
  bed.timer = nullptr;
}

/* ---- making bodies ---- */

static void signing_key(uint8_t key[SHA256_LEN]) {
  sigv4_signing_key(SLICE_LIT(SECRET), SLICE_LIT("20130524"), SLICE_LIT("us-east-1"), key);
}

static void sign(const char *algorithm, char previous[65], const char *rest) {
  char text[1024];
  uint8_t key[SHA256_LEN], made[SHA256_LEN];
  signing_key(key);
  int n = snprintf(text, sizeof text, "%s\n" TIMESTAMP "\n" SCOPE "\n%s\n%s", algorithm, previous,
                   rest);
  hmac_sha256(slice_of(key, sizeof key), slice_of(text, (size_t)n), made);
  hex_encode(made, sizeof made, previous);
}

static void put_text(struct byte_writer *w, const char *text) {
  put_bytes(w, slice_str(text));
}

static void put_chunk(struct byte_writer *w, enum aws_chunked_kind kind, char previous[65],
                      const uint8_t *data, size_t len) {
  char line[160], rest[160];
  uint8_t hash[SHA256_LEN];
  sha256(data, len, hash);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(rest, SIGV4_EMPTY_SHA256 "\n", 65);
  hex_encode(hash, sizeof hash, rest + 65);
  if (kind != AWS_CHUNKED_TRAILER) sign("AWS4-HMAC-SHA256-PAYLOAD", previous, rest);
  snprintf(line, sizeof line,
           kind == AWS_CHUNKED_TRAILER ? "%zx\r\n" : "%zx;chunk-signature=%s\r\n", len, previous);
  put_text(w, line);
  if (len > 0) put_bytes(w, slice_of(data, len));
  if (len > 0) put_text(w, "\r\n");
}

/* `seed` as hex; chunks of `step` bytes. */
static void make(struct byte_writer *w, enum aws_chunked_kind kind, const char *seed,
                 const uint8_t *data, size_t len, size_t step, const char *trailer) {
  char previous[65], hex[65], line[160];
  uint8_t hash[SHA256_LEN];
  w->max = 16 << 20;
  snprintf(previous, sizeof previous, "%s", seed);
  for (size_t at = 0; at < len; at += step)
    put_chunk(w, kind, previous, data + at, MIN(step, len - at));
  put_chunk(w, kind, previous, data, 0);
  if (kind != AWS_CHUNKED_SIGNED && trailer) {
    put_text(w, trailer);
    put_text(w, "\r\n");
  }
  if (kind == AWS_CHUNKED_SIGNED_TRAILER) {
    snprintf(line, sizeof line, "%s\n", trailer);
    sha256(line, strlen(line), hash);
    hex_encode(hash, sizeof hash, hex);
    sign("AWS4-HMAC-SHA256-TRAILER", previous, hex);
    snprintf(line, sizeof line, "x-amz-trailer-signature:%s\r\n", previous);
    put_text(w, line);
  }
  put_text(w, "\r\n");
  cr_assert_not(w->failed);
}

/* ---- reading them ---- */

#define SEED "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9"
#define SUM "x-amz-checksum-crc32:NhCmhg=="

struct got {
  int err;
  uint8_t *data;
  size_t len;
  char trailer[64];
};

struct reader {
  bool done;
  int err;
  size_t n;
};

static void on_read(void *arg, int err, size_t n) {
  struct reader *r = arg;
  cr_assert_not(r->done);
  *r = (struct reader){true, err, n};
}

/* Reads as object_put does: pieces of `piece` up to the length, then one byte beyond. */
static struct got read_all(struct slice framed, enum aws_chunked_kind kind, const char *seed_hex,
                           uint64_t length, size_t piece) {
  struct aws_body *b = malloc(sizeof *b);
  struct raw raw = {.body = {.ops = &raw_ops, .length = framed.len}, .data = framed};
  struct got g = {.data = malloc((size_t)length + 1)};
  uint8_t key[SHA256_LEN], seed[SHA256_LEN], probe;
  bed_open();
  aws_body_init(b, &bed.env, &raw.body, kind, length);
  signing_key(key);
  cr_assert_eq(hex_decode(slice_str(seed_hex), seed, sizeof seed), 0);
  aws_chain_init(&b->chain, key, TIMESTAMP, SLICE_LIT(SCOPE), seed);
  for (bool over = false; !over;) {
    struct reader r = {false, 0, 0};
    size_t want = (size_t)MIN((uint64_t)piece, length - g.len);
    bool probing = want == 0;
    b->body.ops->read(&b->body, probing ? &probe : g.data + g.len, probing ? 1 : want, on_read, &r);
    cr_assert_not(r.done);
    while (!r.done) cr_assert(bed_step(&raw));
    if (r.err < 0) g.err = r.err;
    if (r.err == 0 && probing && r.n > 0) g.err = ERR_BODY_INVALID;
    if (r.err == 0 && !probing && r.n < want) g.err = ERR_BODY_SHORT;
    if (!probing) g.len += r.n;
    over = probing || g.err < 0;
  }
  struct slice trailer = aws_chunked_trailer(&b->chunked, "x-amz-checksum-crc32");
  snprintf(g.trailer, sizeof g.trailer, "%.*s", (int)trailer.len, (const char *)trailer.data);
  aws_body_close(b);
  free(b);
  return g;
}

static int error_of(struct slice framed, enum aws_chunked_kind kind, uint64_t length,
                    size_t piece) {
  struct got g = read_all(framed, kind, SEED, length, piece);
  free(g.data);
  return g.err;
}

/* AWS: 66,560 bytes of "a" in chunks of 64 KiB. */
Test(aws_chunked, aws_signed_chunks) {
  static uint8_t data[66560];
  struct byte_writer w = {0};
  memset(data, 'a', sizeof data);
  make(&w, AWS_CHUNKED_SIGNED, SEED, data, sizeof data, 65536, nullptr);
  static const char *const signatures[] = {
      "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648\r\n",
      "400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497\r\n",
      "0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n"};
  for (size_t i = 0; i < ARRAY_LEN(signatures); i++)
    cr_assert(memmem(w.data, w.len, signatures[i], strlen(signatures[i])), "chunk %zu", i);
  cr_assert_eq(w.len, 66824, "the Content-Length of AWS's example");
  struct got g = read_all(slice_of(w.data, w.len), AWS_CHUNKED_SIGNED, SEED, sizeof data, 1 << 20);
  cr_assert_eq(g.err, 0);
  cr_assert_eq(memcmp(g.data, data, sizeof data), 0);
  free(g.data);
  byte_writer_free(&w);
}

/* AWS: the same with a CRC32C behind it. */
Test(aws_chunked, aws_signed_trailer) {
  static const char seed[] = "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e";
  static uint8_t data[66560];
  struct byte_writer w = {0};
  memset(data, 'a', sizeof data);
  make(&w, AWS_CHUNKED_SIGNED_TRAILER, seed, data, sizeof data, 65536,
       "x-amz-checksum-crc32c:sOO8/Q==");
  static const char *const signatures[] = {
      "b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
      "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
      "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
      "x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435"};
  for (size_t i = 0; i < ARRAY_LEN(signatures); i++)
    cr_assert(memmem(w.data, w.len, signatures[i], strlen(signatures[i])), "signature %zu", i);
  struct got g =
      read_all(slice_of(w.data, w.len), AWS_CHUNKED_SIGNED_TRAILER, seed, sizeof data, 30000);
  cr_assert_eq(g.err, 0);
  free(g.data);
  byte_writer_free(&w);
}

static const enum aws_chunked_kind kinds[] = {AWS_CHUNKED_SIGNED, AWS_CHUNKED_SIGNED_TRAILER,
                                              AWS_CHUNKED_TRAILER};

static uint8_t *bytes_of(size_t len) {
  uint8_t *data = malloc(len + 1);
  for (size_t i = 0; i < len; i++) data[i] = (uint8_t)(i * 2654435761u >> 13);
  return data;
}

/* By this clock all kernels take the same time, so the widest one wins. */
static uint64_t ticking_ns(void) {
  static uint64_t now_ns;
  return ++now_ns;
}

static void use_lanes(void) {
  lane_calibrate(ticking_ns);
}

Test(aws_chunked, a_wrong_byte_in_any_lane, .init = use_lanes) {
  enum { CHUNKS = 70, STEP = 1000, LEN = CHUNKS * STEP, FRAMING = 88 };
  struct byte_writer w = {0};
  uint8_t *data = bytes_of(LEN);
  make(&w, AWS_CHUNKED_SIGNED, SEED, data, LEN, STEP, nullptr);
  free(data);
  for (size_t chunk = 0; chunk < CHUNKS; chunk++) {
    uint8_t *byte = w.data + chunk * (STEP + FRAMING) + STEP / 2;
    *byte ^= 1;
    cr_assert_eq(error_of(slice_of(w.data, w.len), AWS_CHUNKED_SIGNED, LEN, LEN), ERR_BAD_DIGEST);
    *byte ^= 1;
  }
  cr_assert_eq(error_of(slice_of(w.data, w.len), AWS_CHUNKED_SIGNED, LEN, LEN), 0);
  byte_writer_free(&w);
}

Test(aws_chunked, any_chunks_in_any_pieces, .init = use_lanes) {
  static const size_t lens[] = {0, 1, 5, 4095, 4096, 4097, 70000, 300001};
  static const size_t steps[] = {1, 7, 4000, 65536, 1 << 20};
  static const size_t pieces[] = {1, 100, 4096, 8192, 65536, 1 << 20};
  for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
    for (size_t l = 0; l < ARRAY_LEN(lens); l++)
      for (size_t s = 0; s < ARRAY_LEN(steps); s++)
        for (size_t p = 0; p < ARRAY_LEN(pieces); p++) {
          if (lens[l] / steps[s] > 1000 || lens[l] / pieces[p] > 1000) continue;
          struct byte_writer w = {0};
          uint8_t *data = bytes_of(lens[l]);
          make(&w, kinds[k], SEED, data, lens[l], steps[s], SUM);
          struct got g = read_all(slice_of(w.data, w.len), kinds[k], SEED, lens[l], pieces[p]);
          cr_assert_eq(g.err, 0, "kind %zu, %zu bytes, chunks of %zu, pieces of %zu: %s", k,
                       lens[l], steps[s], pieces[p], err_name(g.err));
          cr_assert(lens[l] == 0 || memcmp(g.data, data, lens[l]) == 0);
          if (kinds[k] != AWS_CHUNKED_SIGNED) cr_assert_str_eq(g.trailer, "NhCmhg==");
          free(g.data);
          free(data);
          byte_writer_free(&w);
        }
}

Test(aws_chunked, cut_at_every_byte) {
  for (size_t k = 0; k < ARRAY_LEN(kinds); k++) {
    struct byte_writer w = {0};
    make(&w, kinds[k], SEED, (const uint8_t *)"hello world", 11, 5, SUM);
    for (size_t cut = 0; cut < w.len; cut++)
      for (size_t piece = 1; piece <= 64; piece *= 8)
        cr_assert_lt(error_of(slice_of(w.data, cut), kinds[k], 11, piece), 0,
                     "kind %zu, %zu of %zu", k, cut, w.len);
    cr_assert_eq(error_of(slice_of(w.data, w.len), kinds[k], 11, 64), 0);
    byte_writer_free(&w);
  }
}

/* Of a signed body no byte can be another; of an unsigned one the framing cannot, and what its
 * checksum covers is judged elsewhere. */
Test(aws_chunked, every_byte_changed) {
  for (size_t k = 0; k < 2; k++) {
    struct byte_writer w = {0};
    make(&w, kinds[k], SEED, (const uint8_t *)"hello world", 11, 5, SUM);
    for (size_t at = 0; at < w.len; at++) {
      bool letter =
          (w.data[at] >= 'a' && w.data[at] <= 'z') || (w.data[at] >= 'A' && w.data[at] <= 'Z');
      for (unsigned bit = 1; bit < 256; bit <<= 1) {
        if (letter && bit == 0x20) continue; /* hex digits and names in the other case */
        if (k == 1 && w.data[at] == '\r' && bit == 4) continue; /* a tab behind a trailer */
        w.data[at] ^= (uint8_t)bit;
        cr_assert_lt(error_of(slice_of(w.data, w.len), kinds[k], 11, 4096), 0, "byte %zu, bit %u",
                     at, bit);
        w.data[at] ^= (uint8_t)bit;
      }
    }
    byte_writer_free(&w);
  }
}

static int unsigned_error(const char *text, uint64_t length) {
  int err = error_of(slice_str(text), AWS_CHUNKED_TRAILER, length, 4096);
  cr_assert_eq(error_of(slice_str(text), AWS_CHUNKED_TRAILER, length, 1), err, "%s", text);
  return err;
}

Test(aws_chunked, framing_that_is_allowed) {
  cr_assert_eq(unsigned_error("5\r\nhello\r\n0\r\n" SUM "\r\n\r\n", 5), 0);
  cr_assert_eq(unsigned_error("5\r\nhello\r\n0\r\n" SUM "\n\n", 5), 0, "LF alone");
  cr_assert_eq(unsigned_error("5\r\nhello\r\n0\r\n" SUM "\n\r\n", 5), 0);
  cr_assert_eq(
      unsigned_error("5\r\nhello\r\n0\r\n" SUM "\n\r\nx-amz-trailer-signature:00\r\n\r\n", 5), 0,
      "an empty line in front of a signature");
  cr_assert_eq(unsigned_error("5\r\nhello\r\n0\r\nX-Amz-Checksum-CRC32: NhCmhg== \r\n\r\n", 5), 0);
  cr_assert_eq(unsigned_error("5\r\nhello\r\n0\r\n\r\n", 5), 0, "no trailer at all");
  cr_assert_eq(unsigned_error("0005\r\nhello\r\n000\r\n\r\n", 5), 0);
  cr_assert_eq(unsigned_error("A\r\n0123456789\r\n0\r\n\r\n", 10), 0);
}

Test(aws_chunked, framing_that_is_refused) {
  static const char *const bad[] = {
      "",
      "5\r\nhello\r\n",
      "5\r\nhello\r\n0\r\n",
      /* NOLINTNEXTLINE(bugprone-suspicious-missing-comma): SUM is part of this text. */
      "5\r\nhello\r\n0\r\n" SUM "\r\n",
      "5\r\nhello0\r\n\r\n",
      "5\nhello\n0\n\n",
      "5\rhello\r\n0\r\n\r\n",
      "\r\nhello\r\n0\r\n\r\n",
      " 5\r\nhello\r\n0\r\n\r\n",
      "5 \r\nhello\r\n0\r\n\r\n",
      "+5\r\nhello\r\n0\r\n\r\n",
      "0x5\r\nhello\r\n0\r\n\r\n",
      "5;a=b\r\nhello\r\n0\r\n\r\n",
      "5\r\r\nhello\r\n0\r\n\r\n",
      "4\r\nhello\r\n0\r\n\r\n",
      "6\r\nhello\r\n0\r\n\r\n",
      "4\r\nhell\r\n0\r\n\r\n",
      "5\r\nhello\r\n1\r\n!\r\n0\r\n\r\n",
      "00000000000000005\r\nhello\r\n0\r\n\r\n",
      "ffffffffffffffff\r\nhello\r\n0\r\n\r\n",
      "5\r\nhello\r\n0\r\nno colon\r\n\r\n",
      "5\r\nhello\r\n0\r\n:x\r\n\r\n",
      "5\r\nhello\r\n0\r\nna me:x\r\n\r\n",
      "5\r\nhello\r\n0\r\n" SUM "\r\n" SUM "\r\n\r\n",
      "5\r\nhello\r\n0\r\n" SUM "\r\n\r\nbehind",
      "5\r\nhello\r\n0\r\na:1\r\nb:1\r\nc:1\r\nd:1\r\ne:1\r\nf:1\r\ng:1\r\nh:1\r\ni:1\r\n\r\n",
  };
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_lt(unsigned_error(bad[i], 5), 0, "%s", bad[i]);
  char *long_trailer = malloc(4096);
  int n = snprintf(long_trailer, 4096, "0\r\na:");
  memset(long_trailer + n, 'x', 3000);
  snprintf(long_trailer + n + 3000, 64, "\r\n\r\n");
  cr_assert_lt(unsigned_error(long_trailer, 0), 0);
  free(long_trailer);
}

Test(aws_chunked, another_key_or_seed) {
  struct byte_writer w = {0};
  make(&w, AWS_CHUNKED_SIGNED, SEED, (const uint8_t *)"hello world", 11, 5, nullptr);
  struct got g = read_all(slice_of(w.data, w.len), AWS_CHUNKED_SIGNED, SIGV4_EMPTY_SHA256, 11, 100);
  cr_assert_eq(g.err, ERR_BAD_DIGEST);
  free(g.data);
  byte_writer_free(&w);
}

Test(aws_chunked, errors_below_and_cancel) {
  struct byte_writer w = {0};
  make(&w, AWS_CHUNKED_SIGNED, SEED, (const uint8_t *)"hello world", 11, 5, nullptr);
  struct raw raw = {.body = {.ops = &raw_ops, .length = w.len},
                    .data = slice_of(w.data, w.len - 20),
                    .end_err = ERR_CLIENT_GONE};
  struct aws_body *b = malloc(sizeof *b);
  uint8_t key[SHA256_LEN] = {0}, out[64];
  for (int cancel = 0; cancel < 2; cancel++) {
    struct reader r = {false, 0, 0};
    bed_open();
    raw.at = 0;
    aws_body_init(b, &bed.env, &raw.body, AWS_CHUNKED_SIGNED, 11);
    aws_chain_init(&b->chain, key, TIMESTAMP, SLICE_LIT(SCOPE), key);
    b->body.ops->cancel(&b->body); /* idle: nothing */
    b->body.ops->read(&b->body, out, sizeof out, on_read, &r);
    if (cancel) b->body.ops->cancel(&b->body);
    cr_assert_not(r.done);
    while (!r.done) cr_assert(bed_step(&raw));
    cr_assert_eq(r.err, cancel ? ERR_CANCELLED : ERR_CLIENT_GONE);
    cr_assert_eq(raw.cancelled, (bool)cancel);
    r.done = false; /* an error stays */
    b->body.ops->read(&b->body, out, sizeof out, on_read, &r);
    cr_assert_not(r.done);
    while (!r.done) cr_assert(bed_step(&raw));
    cr_assert_eq(r.err, cancel ? ERR_CANCELLED : ERR_CLIENT_GONE);
    aws_body_close(b);
  }
  free(b);
  byte_writer_free(&w);
}
