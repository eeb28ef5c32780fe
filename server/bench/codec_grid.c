/* codec_grid.c: the whole table of Ceph's xor_gen change, and more sizes, threads, caches.
 *
 * The time that is left is shared by the samples that are left, so that --seconds is kept: a
 * machine that is slow, or other work on it, makes samples shorter rather than the run longer. */
#include <inttypes.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/bench/codec.h"

#define GRID_PATTERNS 16
#define GRID_SAMPLE_NS_MIN 100000u
#define GRID_SAMPLE_NS_MAX 200000000u
#define GRID_SAMPLE_NS_QUICK 10000000u

static const struct {
  unsigned k, m;
} grid_shapes[] = {{2, 1},
                   {3, 2},
                   {4, 2},
                   {4, 3},
                   {6, 2},
                   {6, 3},
                   {6, 4},
                   {10, 3},
                   {10, 4},
                   /* These shapes are for xor and xor3p, and are not in Ceph's table. */
                   {4, 1},
                   {10, 1},
                   {3, 3},
                   {6, 6}};
#define GRID_SHAPES_CEPH 9
#define GRID_SHAPES_QUICK 3 /* 2+1, 3+2, 4+2 */

struct grid {
  const struct bench_codec_options *o;
  struct bench_bed bed;
  uint64_t end_ns;
  double slowness; /* how much longer than its CPU time a cell takes while others work here */
  unsigned cells, done;
  bool counting;
  json_t *out;
  struct bench_figures figures[BENCH_PLUGINS_MAX];
  uint32_t patterns[BENCH_PATTERNS_MAX];
};

#define GRID_FOREIGN_BYTES_MAX (4u << 20)

/* The other libraries are measured where a user would meet them first: one thread, warm, and no
 * objects of which they do ten in a second. */
static unsigned grid_plugins(const struct grid *g, const struct bench_cell *cell,
                             const struct bench_plugin **plugins) {
  unsigned count = 0;
  for (unsigned i = 0; i < g->o->plugins.count; i++) {
    const struct bench_plugin *p = bench_plugin_find(g->o->plugins.at[i]);
    bool own = p == &bench_plugin_isa || p == &bench_plugin_isal_direct;
    bool met = !cell->cold && cell->threads == 1 && cell->shape.size <= GRID_FOREIGN_BYTES_MAX;
    if (own || met) plugins[count++] = p;
  }
  return count;
}

static bool grid_takes(const char *technique, unsigned shape) {
  const unsigned k = grid_shapes[shape].k, m = grid_shapes[shape].m;
  struct profile p;
  char why[BENCH_WHY_BYTES];
  if (strcmp(technique, "xor") == 0) return m == 1;
  const bool fits = strcmp(technique, "xor3p") == 0 ? m == k : shape < GRID_SHAPES_CEPH || m == 1;
  return fits && bench_profile(technique, k, m, &p, why) == 0;
}

/* `over`: how many times its share of the time a cell has taken. */
static void grid_note_slowness(struct grid *g, double over) {
  g->slowness *= 0.8 + 0.2 * MIN(over, 5.0);
  g->slowness = MIN(MAX(g->slowness, 1.0), 100.0);
}

static int grid_cell(struct grid *g, struct bench_cell *cell) {
  const struct bench_plugin *plugins[BENCH_PLUGINS_MAX];
  unsigned count = grid_plugins(g, cell, plugins), used = 0;
  char why[BENCH_WHY_BYTES] = "";
  if (g->counting) {
    g->cells++;
    return BENCH_OK;
  }
  uint64_t now = bench_now_ns();
  if (now >= g->end_ns || bench_stop) return BENCH_OK;
  unsigned rounds = (unsigned)g->o->rounds, left = g->cells - g->done;
  /* Finding the number of iterations costs about as much as a round. */
  uint64_t share = (g->end_ns - now) / left, sample = (uint64_t)((double)share / g->slowness) /
                                                      ((rounds + 1) * MAX(count, 1u)) /
                                                      cell->threads;
  sample = MIN(sample, g->o->quick ? GRID_SAMPLE_NS_QUICK : GRID_SAMPLE_NS_MAX);
  sample = MAX(sample, GRID_SAMPLE_NS_MIN);
  bench_progress("%u of %u cells, %" PRIu64 " s left: %s %s %u+%u %s", g->done, g->cells,
                 (g->end_ns - now) / 1000000000u, cell->shape.technique,
                 cell->decode ? "decode" : "encode", cell->shape.k, cell->shape.m,
                 bench_size_words(cell->shape.size).text);
  g->done++;
  if (cell->decode && bench_patterns(&cell->shape, cell->erasures, false, GRID_PATTERNS,
                                     g->patterns, &cell->pattern_count) < 0)
    return BENCH_OK; /* this technique rebuilds no such loss */
  cell->patterns = g->patterns;
  for (unsigned i = 0; g->o->verify && i < count; i++) {
    int err = bench_cell_verify(&g->bed, cell, plugins[i], why);
    if (err == ERR_CORRUPT) {
      fprintf(stderr, "kofn bench codec: %s\n", why);
      return BENCH_FAILED;
    }
  }
  int err =
      bench_cell_run(&g->bed, cell, plugins, count, rounds, 0, sample, g->figures, &used, why);
  if (err == ERR_CORRUPT) return BENCH_FAILED;
  grid_note_slowness(g, (double)(bench_now_ns() - now) / (double)MAX(share, 1u));
  bench_progress_end();
  if (!bench_stop) bench_rows_add(cell, g->figures, used, true, g->out);
  return BENCH_OK;
}

/* All shapes of one technique, workload, size, number of threads and state of the caches: a table
 * as Ceph's change has them. */
static int grid_section(struct grid *g, struct bench_cell *model) {
  unsigned shapes = g->o->quick ? GRID_SHAPES_QUICK : GRID_SHAPES_CEPH;
  bool headed = g->counting;
  for (unsigned s = 0; s < ARRAY_LEN(grid_shapes); s++) {
    if ((s >= shapes && s < GRID_SHAPES_CEPH) || !grid_takes(model->shape.technique, s)) continue;
    if (g->o->quick && s > GRID_SHAPES_CEPH && grid_shapes[s].k != 3) continue;
    unsigned k = grid_shapes[s].k, m = grid_shapes[s].m;
    if (g->o->k && (g->o->k != k || g->o->m != m)) continue;
    for (unsigned e = 1; e <= (model->decode ? m : 1); e++) {
      struct bench_cell cell = *model;
      cell.shape.k = k;
      cell.shape.m = m;
      cell.erasures = cell.decode ? e : 0;
      if (!headed && bench_now_ns() < g->end_ns && !bench_stop) {
        printf("\n%s %s, %s objects, %u thread%s, %s\n", cell.decode ? "Decode" : "Encode",
               cell.shape.technique, bench_size_words(cell.shape.size).text, cell.threads,
               cell.threads > 1 ? "s" : "", cell.cold ? "cold" : "warm");
        bench_row_head(cell.decode, true);
        headed = true;
      }
      int result = grid_cell(g, &cell);
      if (result != BENCH_OK) return result;
    }
  }
  if (!g->counting) fflush(stdout);
  return BENCH_OK;
}

/* Objects larger than the caches are cold in any case: once is enough. */
static int grid_all(struct grid *g) {
  const struct bench_codec_options *o = g->o;
  int result = BENCH_OK;
  for (unsigned s = 0; s < o->sizes.count; s++) {
    for (unsigned h = 0; h < o->threads.count; h++) {
      for (int cold = 0; cold <= 1; cold++) {
        if (!cold && o->sizes.at[s] >= bench_cold_bytes()) continue;
        for (unsigned t = 0; t < o->techniques.count; t++) {
          for (int decode = 0; decode <= 1 && result == BENCH_OK; decode++) {
            struct bench_cell model = {
                .shape = {.technique = o->techniques.at[t], .size = o->sizes.at[s]},
                .decode = decode,
                .cold = cold,
                .threads = (unsigned)o->threads.at[h]};
            result = grid_section(g, &model);
          }
        }
      }
    }
  }
  return result;
}

static void grid_say_missing(struct grid *g) {
  struct bench_shape shape = {"reed_sol_van", 4, 2, 4096, 0};
  for (unsigned i = 0; i < g->o->plugins.count; i++) {
    char why[BENCH_WHY_BYTES] = "";
    void *self;
    const struct bench_plugin *p = bench_plugin_find(g->o->plugins.at[i]);
    if (p->open(&shape, &self, why) < 0)
      fprintf(stderr, "kofn bench codec: without %s: %s\n", p->name, why);
    else
      p->close(self);
  }
}

int bench_codec_grid(const struct bench_codec_options *o, json_t *doc) {
  _cleanup_free_ struct grid *g = xcalloc(1, sizeof *g);
  size_t bytes = bench_cold_bytes();
  unsigned threads = 1;
  g->o = o;
  g->slowness = 1;
  g->end_ns = bench_now_ns() + o->seconds * 1000000000u;
  for (unsigned i = 0; i < o->threads.count; i++)
    threads = MAX(threads, (unsigned)o->threads.at[i]);
  for (unsigned i = 0; i < o->sizes.count; i++)
    /* The worst of all shapes: 3+3 and 6+6 have three times the object, and packets' padding. */
    bytes = MAX(bytes, (size_t)(3 * o->sizes.at[i] + 18 * (64 + 8 * 3100)));
  g->out = json_array();
  json_object_set_new(doc, "cells", g->out);
  grid_say_missing(g);
  g->counting = true;
  grid_all(g);
  g->counting = false;
  if (bench_bed_open(&g->bed, threads, bytes) < 0) {
    fprintf(stderr, "kofn bench codec: no memory for %u times %zu bytes\n", threads, bytes);
    return BENCH_FAILED;
  }
  const int result = grid_all(g);
  bench_bed_close(&g->bed);
  if (result == BENCH_OK && g->done < g->cells && !bench_stop) {
    printf("\nThe time limit (--seconds %" PRIu64 ") was reached after %u of %u cells.\n",
           o->seconds, g->done, g->cells);
    json_object_set_new(doc, "cells_left_out", json_integer(g->cells - g->done));
  }
  return result;
}
