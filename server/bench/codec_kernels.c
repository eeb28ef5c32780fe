/* codec_kernels.c: below the codec: CRC32C by length, checksums in the encoder's pass or
 * behind it, MD5 by the number of streams, and every XOR kernel beside ISA-L's and memcpy.
 *
 * Nanoseconds are of the CPU clock, medians of rounds in rotating order. */

#include "codec/lanes/hash.h"
#include "codec/sum/crc32c.h"
#include "codec/xor/blocks.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/bench/codec.h"

#define VARIANTS_MAX 24
#define SAMPLE_NS 1000000u
#define SAMPLE_NS_QUICK 100000u
#define XOR_SOURCES_MAX 10

/* Runs variant `v` once; `i` counts on, so that cold buffers come in turn. */
struct race {
  void (*run)(void *arg, unsigned v, uint64_t i);
  void *arg;
  unsigned variants, rounds;
  bool quick;
  double ns[VARIANTS_MAX][BENCH_ROUNDS_MAX]; /* of one call */
};

static uint64_t race_sample(struct race *r, unsigned v, uint64_t n, uint64_t *first) {
  uint64_t begin = bench_thread_ns();
  for (uint64_t i = 0; i < n; i++) r->run(r->arg, v, *first + i);
  *first += n;
  return MAX(bench_thread_ns() - begin, 1u);
}

static void race_run(struct race *r) {
  const uint64_t sample_ns = r->quick ? SAMPLE_NS_QUICK : SAMPLE_NS;
  uint64_t n[VARIANTS_MAX] = {}, first = 0;
  assert(r->variants <= VARIANTS_MAX);
  for (unsigned v = 0; v < r->variants; v++) {
    uint64_t ns;
    for (n[v] = 1; (ns = race_sample(r, v, n[v], &first)) * 4 < sample_ns; n[v] *= 4) continue;
    n[v] = MAX(n[v] * sample_ns / ns, 1u);
  }
  for (unsigned round = 0; round < r->rounds && !bench_stop; round++)
    for (unsigned turn = 0; turn < r->variants; turn++) {
      unsigned v = (turn + round) % r->variants;
      r->ns[v][round] = (double)race_sample(r, v, n[v], &first) / (double)n[v];
    }
}

/* Prints the median of a variant's figures as a column, and sets their spread in `figures`. */
static void figure_add(json_t *figures, const char *name, const double *values, unsigned rounds,
                       int digits) {
  const struct bench_spread s = bench_spread_of(values, rounds);
  printf("\t%.*f", digits, s.median);
  json_object_set_new(figures, name, bench_spread_json(s));
}

/* ---- CRC32C ---- */

static const unsigned crc_lengths[] = {64, 128, 256, 512, 1024, 1536, 2048, 3072, 4096};

struct crc_bench {
  unsigned implementations;
  size_t len;
  uint8_t bytes[4096];
  uint32_t sum;
};

static void crc_once(void *arg, unsigned v, uint64_t i) {
  struct crc_bench *b = arg;
  /* The sum goes into the next call: the time of one call, not of several side by side. */
  b->sum = v < b->implementations ? crc32c_run_at(v, b->sum, b->bytes, b->len)
                                  : crc32c(b->sum, b->bytes, b->len);
}

void bench_codec_crc(const struct bench_codec_options *o, json_t *doc) {
  _cleanup_free_ struct crc_bench *b = xcalloc(1, sizeof *b);
  json_t *rows = json_array();
  json_object_set_new(doc, "crc32c", rows);
  for (size_t i = 0; i < sizeof b->bytes; i++) b->bytes[i] = (uint8_t)(i * 167 + 13);
  while (crc32c_at(b->implementations)) b->implementations++;
  struct race r = {crc_once, b, b->implementations + 1, (unsigned)o->rounds, o->quick};
  printf("CRC32C, ns a call (warm)\nBytes");
  for (unsigned v = 0; v < r.variants - 1; v++) printf("\t%s", crc32c_at(v));
  printf("\tcrc32c()\n");
  for (size_t l = 0; l < ARRAY_LEN(crc_lengths) && !bench_stop; l++) {
    b->len = crc_lengths[l];
    race_run(&r);
    json_t *ns = json_object();
    printf("%zu", b->len);
    for (unsigned v = 0; v < r.variants; v++)
      figure_add(ns, v < b->implementations ? crc32c_at(v) : "crc32c()", r.ns[v], r.rounds, 1);
    printf("%s%s\n", "\t= ", crc32c_name(b->len));
    json_array_append_new(rows, json_pack("{s:I, s:o, s:s}", "bytes", (json_int_t)b->len, "ns", ns,
                                          "chosen", crc32c_name(b->len)));
  }
}

/* ---- checksums beside encoding ---- */

static const struct {
  unsigned k, m;
  size_t unit;
} pass_shapes[] = {{4, 2, 4096},   {4, 2, 65536}, {4, 2, 262144},
                   {10, 4, 65536}, {2, 1, 65536}, {6, 3, 65536}};
enum { PASS_ISAL, PASS_ENCODE, PASS_BEHIND, PASS_BLOCKS, PASS_CHOSEN, PASS_COUNT };
static const char *const pass_names[] = {"isal", "encode", "passes", "blocks", "codec_encode_crc"};

struct pass_bench {
  struct codec *codec;
  struct bench_shape shape;
  struct bench_arena arena;
  size_t unit;
  unsigned slots, step;
  uint32_t sum;
};

static void pass_once(void *arg, unsigned v, uint64_t i) {
  struct pass_bench *b = arg;
  unsigned at = (unsigned)((i * b->step) % b->slots);
  struct bench_slot slot;
  bench_slot_set(&b->arena, &b->shape, b->unit, at, &slot);
  const uint8_t *const *data = (const uint8_t *const *)slot.units;
  uint8_t *const *parity = slot.units + b->shape.k;
  uint32_t crcs[MAP_SLOTS_MAX] = {0};
  switch (v) {
    case PASS_ISAL:
      codec_allow_gfni(false);
      codec_encode(b->codec, data, parity, b->unit);
      codec_allow_gfni(true);
      return;
    case PASS_ENCODE:
      codec_encode(b->codec, data, parity, b->unit);
      return;
    case PASS_BEHIND:
      codec_encode_crc_passes(b->codec, data, parity, b->unit, nullptr, crcs);
      break;
    case PASS_BLOCKS:
      codec_encode_crc_blocks(b->codec, data, parity, b->unit, nullptr, crcs);
      break;
    default:
      codec_encode_crc(b->codec, data, parity, b->unit, nullptr, crcs);
  }
  b->sum ^= crcs[0];
}

/* Prints and returns what the server's encoding with sums costs over `base`, which only encodes. */
static json_t *pass_cost(const struct race *r, unsigned base) {
  const struct bench_spread ratio = bench_ratio(r->ns[PASS_CHOSEN], r->ns[base], r->rounds);
  const struct bench_spread cost = {ratio.median - 1, ratio.min - 1, ratio.max - 1};
  printf("\t%+.1f %% (%+.1f..%+.1f)", 100 * cost.median, 100 * cost.min, 100 * cost.max);
  return bench_spread_json(cost);
}

static int pass_row(struct pass_bench *b, struct race *r, size_t s, bool cold, json_t *rows) {
  struct profile p = {.technique = TECHNIQUE_REED_SOL_VAN,
                      .k = (uint8_t)pass_shapes[s].k,
                      .m = (uint8_t)pass_shapes[s].m,
                      .unit_bytes = (uint32_t)pass_shapes[s].unit};
  int err = codec_new(&p, &b->codec);
  if (err < 0) return err;
  b->unit = pass_shapes[s].unit;
  b->shape = (struct bench_shape){"reed_sol_van", p.k, p.m, b->unit * p.k, 0};
  b->slots = cold ? (unsigned)(b->arena.bytes / bench_slot_bytes(&b->shape, b->unit)) : 1;
  b->step = bench_ring_step(b->slots);
  race_run(r);
  json_t *ns = json_object();
  printf("%u+%u\t%s\t%s", p.k, p.m, bench_size_words(b->unit).text, cold ? "cold" : "warm");
  for (unsigned v = 0; v < PASS_COUNT; v++) figure_add(ns, pass_names[v], r->ns[v], r->rounds, 0);
  json_t *over_isal = pass_cost(r, PASS_ISAL), *over_encode = pass_cost(r, PASS_ENCODE);
  putchar('\n');
  json_array_append_new(
      rows, json_pack("{s:i, s:i, s:I, s:s, s:o, s:o, s:o}", "k", p.k, "m", p.m, "unit",
                      (json_int_t)b->unit, "cache", cold ? "cold" : "warm", "ns", ns,
                      "crc_costs_of_encode", over_encode, "crc_costs_of_isal_encode", over_isal));
  codec_free(b->codec);
  return 0;
}

int bench_codec_passes(const struct bench_codec_options *o, json_t *doc) {
  struct pass_bench b = {.sum = 0};
  struct race r = {pass_once, &b, PASS_COUNT, (unsigned)o->rounds, o->quick};
  json_t *rows = json_array();
  json_object_set_new(doc, "encode_crc", rows);
  int err = bench_arena_open(&b.arena, bench_cold_bytes());
  if (err == 0)
    printf(
        "\nEncode and CRC32C of all units, reed_sol_van, ns a stripe: ISA-L's encode alone; ours "
        "alone%s;\n"
        "checksums in a second pass; checksums block by block; the server's method, and its "
        "overhead over the first two\n"
        "k+m\tunit\tcache\tisal\tencode\tpasses\tblocks\tchosen\tover isal\tover encode\n",
        codec_uses_gfni() ? " (GFNI)" : " (the same here)");
  for (size_t s = 0; s < ARRAY_LEN(pass_shapes) && err == 0; s++)
    for (int cold = 0; cold <= 1 && err == 0 && !bench_stop; cold++) {
      bench_progress("encode and CRC: %zu of %zu", s + 1, ARRAY_LEN(pass_shapes));
      err = pass_row(&b, &r, s, cold, rows);
    }
  bench_progress_end();
  bench_arena_close(&b.arena);
  if (err < 0) fprintf(stderr, "kofn bench codec: %s\n", err_words(err));
  return err < 0 ? BENCH_FAILED : BENCH_OK;
}

/* ---- MD5 ---- */

#define MD5_STREAM_BYTES ((size_t)16384)

/* Variant v hashes 2^v streams. */
static void md5_once(void *arg, unsigned v, uint64_t i) {
  struct lane_hash sums[LANE_WIDTH_MAX];
  struct lane_job jobs[LANE_WIDTH_MAX], *batch[LANE_WIDTH_MAX];
  for (unsigned s = 0; s < 1u << v; s++) {
    lane_hash_begin(&sums[s], LANE_MD5);
    jobs[s] = (struct lane_job){&sums[s], (uint8_t *)arg + s * MD5_STREAM_BYTES, MD5_STREAM_BYTES};
    batch[s] = &jobs[s];
  }
  lane_jobs_advance(batch, 1u << v, SIZE_MAX);
}

void bench_codec_md5(const struct bench_codec_options *o, json_t *doc) {
  _cleanup_free_ uint8_t *bytes = xcalloc(LANE_WIDTH_MAX, MD5_STREAM_BYTES);
  lane_calibrate(bench_now_ns);
  unsigned variants = 1 + (unsigned)__builtin_ctz(LANE_WIDTH_MAX);
  struct race r = {md5_once, bytes, variants, (unsigned)o->rounds, o->quick};
  memset(bytes, 1, LANE_WIDTH_MAX * MD5_STREAM_BYTES);
  race_run(&r);
  json_t *rows = json_array();
  json_object_set_new(doc, "md5", rows);
  printf("\nMD5 on one core (warm)\nstreams\tGB/s\n");
  for (unsigned v = 0; v < variants && !bench_stop; v++) {
    double rate = (double)(MD5_STREAM_BYTES << v) / bench_spread_of(r.ns[v], r.rounds).median;
    printf("%u\t%.2f\n", 1u << v, rate);
    json_array_append_new(rows, json_pack("{s:i, s:f}", "streams", 1 << v, "gb_s", rate));
  }
}

/* ---- XOR ---- */

static const unsigned xor_sources[] = {2, 3, 4, 6, 8, 10};
static const size_t xor_lengths[] = {512, 4096, 65536, 1048576, 16777216};

/* Variants: the kernels, then xor_blocks (the chosen one), then memcpy of as many source bytes. */
struct xor_bench {
  struct bench_arena arena;
  size_t len, stride;
  unsigned kernels, n, slots, step;
};

static void xor_once(void *arg, unsigned v, uint64_t i) {
  struct xor_bench *b = arg;
  uint8_t *at = b->arena.at + (i * b->step) % b->slots * b->stride, *dst = at + b->n * b->len;
  const uint8_t *src[XOR_SOURCES_MAX];
  for (unsigned s = 0; s < b->n; s++) src[s] = at + s * b->len;
  if (v < b->kernels)
    xor_kernel_run_at(v, dst, src, b->n, b->len);
  else if (v == b->kernels)
    xor_blocks(dst, src, b->n, b->len);
  else
    memcpy(dst, at, b->len);
}

static const char *xor_name(const struct xor_bench *b, unsigned v) {
  if (v < b->kernels) return xor_kernel_at(v);
  return v == b->kernels ? "chosen" : "memcpy";
}

static void xor_row(struct xor_bench *b, struct race *r, bool cold, json_t *rows) {
  unsigned isal = 0;
  for (unsigned v = 0; v < b->kernels; v++)
    if (strcmp(xor_kernel_at(v), "isal") == 0) isal = v;
  b->stride = (b->n + 1) * b->len;
  b->slots = cold ? (unsigned)(b->arena.bytes / b->stride) : 1;
  b->step = bench_ring_step(b->slots);
  race_run(r);
  json_t *rates = json_object();
  const char *kernel =
      (b->n + 1) * b->len > XOR_LARGE_BYTES ? xor_kernel_large_name() : xor_kernel_name();
  printf("%u\t%s\t%s", b->n, bench_size_words(b->len).text, cold ? "cold" : "warm");
  for (unsigned v = 0; v < r->variants; v++) {
    /* GB/s of source bytes; memcpy copies one of them. */
    double gb[BENCH_ROUNDS_MAX], bytes = (double)b->len * (v <= b->kernels ? b->n : 1);
    for (unsigned i = 0; i < r->rounds; i++) gb[i] = bytes / r->ns[v][i];
    figure_add(rates, xor_name(b, v), gb, r->rounds, 2);
  }
  struct bench_spread speed = bench_ratio(r->ns[isal], r->ns[b->kernels], r->rounds);
  printf("\t%.3f (%.3f..%.3f) %s\n", speed.median, speed.min, speed.max, kernel);
  json_array_append_new(
      rows, json_pack("{s:i, s:I, s:s, s:o, s:s, s:o}", "sources", (int)b->n, "bytes",
                      (json_int_t)b->len, "cache", cold ? "cold" : "warm", "gb_s", rates, "chosen",
                      kernel, "chosen_over_isal", bench_spread_json(speed)));
}

int bench_codec_xor(const struct bench_codec_options *o, json_t *doc) {
  struct xor_bench b = {.kernels = 0};
  while (xor_kernel_at(b.kernels)) b.kernels++;
  struct race r = {xor_once, &b, b.kernels + 2, (unsigned)o->rounds, o->quick};
  json_t *rows = json_array();
  json_object_set_new(doc, "xor", rows);
  size_t longest = (XOR_SOURCES_MAX + 1) * xor_lengths[ARRAY_LEN(xor_lengths) - 1];
  int err = bench_arena_open(&b.arena, MAX(bench_cold_bytes(), longest));
  if (err < 0) {
    fprintf(stderr, "kofn bench codec: %s\n", err_words(err));
    return BENCH_FAILED;
  }
  printf("\nXOR kernels, GB/s of source bytes (memcpy: of copied bytes)\nsources\tblock\tcache");
  for (unsigned v = 0; v < r.variants; v++) printf("\t%s", xor_name(&b, v));
  printf("\tchosen over isal\n");
  for (size_t l = 0; l < ARRAY_LEN(xor_lengths); l++) {
    for (size_t s = 0; s < ARRAY_LEN(xor_sources); s++) {
      if (o->quick && (xor_sources[s] != 4 || l == ARRAY_LEN(xor_lengths) - 1)) continue;
      b.len = xor_lengths[l];
      b.n = xor_sources[s];
      for (int cold = 0; cold <= 1 && !bench_stop; cold++) {
        if (!cold && (b.n + 1) * b.len >= bench_cold_bytes()) continue;
        bench_progress("XOR: block %zu of %zu, %u sources", l + 1, ARRAY_LEN(xor_lengths), b.n);
        xor_row(&b, &r, cold, rows);
      }
    }
  }
  bench_progress_end();
  bench_arena_close(&b.arena);
  return BENCH_OK;
}
