/* codec_options.c: what `kofn bench codec` may be told: Ceph's names, and kofn's own. */
#include <stdlib.h>

#include "config/util/machine.h"
#include "server/bench/codec.h"

#define ITERATIONS_MAX UINT64_C(1000000000)
#define SECONDS_GRID 600
#define SECONDS_QUICK 20
#define ROUNDS_GRID 5

#define AT(field) offsetof(struct bench_codec_options, field)
const struct bench_option bench_codec_table[] = {
    {"plugin", 'p', BENCH_TEXTS, AT(plugins), 0, 0, "LIST",
     "isa (kofn's own), isal-direct (ISA-L without kofn), liberasurecode, jerasure (if their "
     "Debian packages are installed)"},
    {"technique", 0, BENCH_TEXTS, AT(techniques), 0, 0, "LIST", "reed_sol_van, cauchy, xor, xor3p"},
    {"k", 'k', BENCH_NUMBER, AT(k), 1, MAP_SLOTS_MAX - 1, "N", "data chunks (4)"},
    {"m", 'm', BENCH_NUMBER, AT(m), 1, MAP_SLOTS_MAX - 1, "N", "parity chunks (2)"},
    {"size", 's', BENCH_SIZES, AT(sizes), 64, BENCH_SIZE_MAX, "LIST", "object size (1MiB)"},
    {"iterations", 'i', BENCH_NUMBER, AT(iterations), 1, ITERATIONS_MAX, "N",
     "objects in a round (1)"},
    {"workload", 'w', BENCH_TEXT, AT(workload), 0, 0, "WHAT", "encode or decode"},
    {"erasures", 'e', BENCH_NUMBER, AT(erasures), 0, MAP_SLOTS_MAX - 1, "N", "lost chunks (1)"},
    {"erased", 0, BENCH_NUMBERS, AT(erased), 0, MAP_SLOTS_MAX - 1, "LIST",
     "erases exactly these chunks"},
    {"erasures-generation", 'E', BENCH_TEXT, AT(generation), 0, 0, "HOW", "random or exhaustive"},
    {"parameter", 'P', BENCH_TEXTS, AT(parameters), 0, 0, "N=V",
     "as Ceph's: k, m, technique, packetsize; others are ignored"},
    {"verify", 0, BENCH_FLAG, AT(verify), 0, 0, nullptr, "verifies the rebuilt data"},
    {"verbose", 'v', BENCH_FLAG, AT(verbose), 0, 0, nullptr, "reports what was verified"},
    {"threads", 't', BENCH_NUMBERS, AT(threads), 1, BENCH_THREADS_MAX, "LIST",
     "numbers of concurrent threads (1)"},
    {"cold", 0, BENCH_FLAG, AT(cold), 0, 0, nullptr, "uses buffers that are not in the CPU caches"},
    {"rounds", 'r', BENCH_NUMBER, AT(rounds), 1, BENCH_ROUNDS_MAX, "N",
     "paired rounds in rotating order (1; 5 with --grid)"},
    {"grid", 0, BENCH_FLAG, AT(grid), 0, 0, nullptr,
     "runs all benchmarks: the table of Ceph's xor_gen change for every plugin (4 KiB to 64 MiB, "
     "threads, warm and cold); CRC32C by length; encoding with checksums; XOR kernels; MD5"},
    {"only", 0, BENCH_TEXTS, AT(only), 0, 0, "LIST",
     "parts of the grid: table, crc, passes, xor, md5"},
    {"quick", 0, BENCH_FLAG, AT(quick), 0, 0, nullptr, "runs a shorter benchmark"},
    {"seconds", 0, BENCH_NUMBER, AT(seconds), 1, 86400, "N",
     "time limit for the table (600; 20 with --quick)"},
    {"json", 0, BENCH_TEXT, AT(json), 0, 0, "FILE", "writes the results as JSON"},
    {"html", 0, BENCH_TEXT, AT(html), 0, 0, "FILE",
     "writes the results as a self-contained HTML page"},
    {"against", 0, BENCH_TEXT, AT(against), 0, 0, "FILE",
     "adds the JSON results of another run to that page"},
    {nullptr, 0, BENCH_FLAG, 0, 0, 0},
};

/* Ceph's -P k=4: the parameters of its plugins that mean something here; others are ignored, as
 * its plugins do. */
static int options_parameters(struct bench_codec_options *o, char *why) {
  for (unsigned i = 0; i < o->parameters.count; i++) {
    const char *text = o->parameters.at[i], *value = strchr(text, '=');
    char *end;
    if (!value) return bench_refuse(why, "--parameter: `%.60s` is not NAME=VALUE", text);
    size_t len = (size_t)(value++ - text);
    if (len == 9 && memcmp(text, "technique", 9) == 0) {
      o->techniques = (struct bench_texts){{value}, 1};
      continue;
    }
    uint64_t *into = len == 1 && text[0] == 'k'                         ? &o->k
                     : len == 1 && text[0] == 'm'                       ? &o->m
                     : len == 10 && memcmp(text, "packetsize", 10) == 0 ? &o->packet_size
                                                                        : nullptr;
    if (!into) continue;
    uint64_t most = into == &o->packet_size ? 3100 : MAP_SLOTS_MAX - 1;
    *into = strtoull(value, &end, 10);
    if (end == value || *end || *into < 1 || *into > most)
      return bench_refuse(why, "--parameter %.60s: not a number from 1 to %u", text,
                          (unsigned)most);
  }
  return 0;
}

static const struct bench_texts every_plugin = {
    {"isa", "isal-direct", "liberasurecode", "jerasure"}, 4};
static const struct bench_texts every_technique = {{"reed_sol_van", "cauchy", "xor", "xor3p"}, 4};

static void options_defaults(struct bench_codec_options *o) {
  unsigned cores = MIN(machine_cpus_now(), (unsigned)BENCH_THREADS_MAX);
  if (!o->plugins.count) o->plugins = o->grid ? every_plugin : (struct bench_texts){{"isa"}, 1};
  if (!o->techniques.count)
    o->techniques = o->grid ? every_technique : (struct bench_texts){{"reed_sol_van"}, 1};
  if (!o->rounds) o->rounds = o->grid ? ROUNDS_GRID : 1;
  if (!o->seconds) o->seconds = o->quick ? SECONDS_QUICK : SECONDS_GRID;
  if (!o->grid) {
    bool xor = strcmp(o->techniques.at[0], "xor") == 0;
    bool xor3p = strcmp(o->techniques.at[0], "xor3p") == 0;
    if (!o->k) o->k = xor3p ? 3 : 4;
    if (!o->m) o->m = xor? 1 : xor3p ? 3 : 2;
    if (!o->sizes.count) o->sizes = (struct bench_numbers){{1 << 20}, 1};
    if (!o->threads.count) o->threads = (struct bench_numbers){{1}, 1};
    return;
  }
  if (o->sizes.count == 0 && o->quick) o->sizes = (struct bench_numbers){{4 << 10, 1 << 20}, 2};
  if (o->sizes.count == 0)
    for (uint64_t size = 4 << 10; size <= 64 << 20; size *= 4) o->sizes.at[o->sizes.count++] = size;
  if (o->threads.count == 0) {
    o->threads = (struct bench_numbers){{1}, 1};
    if (cores > 1 && !o->quick) o->threads.at[o->threads.count++] = cores;
  }
}

static int options_check_decode(const struct bench_codec_options *o, char *why) {
  for (unsigned i = 0; i < o->erased.count; i++) {
    if (o->erased.at[i] >= o->k + o->m)
      return bench_refuse(why, "--erased %u: chunks are numbered from 0 to %u",
                          (unsigned)o->erased.at[i], (unsigned)(o->k + o->m - 1));
    for (unsigned j = 0; j < i; j++)
      if (o->erased.at[j] == o->erased.at[i])
        return bench_refuse(why, "--erased names chunk %u twice", (unsigned)o->erased.at[i]);
  }
  uint64_t lost = o->erased.count ? o->erased.count : o->erasures;
  if (lost < 1 || lost > o->m)
    return bench_refuse(why, "%u+%u: erasures are a number from 1 to %u, not %u", (unsigned)o->k,
                        (unsigned)o->m, (unsigned)o->m, (unsigned)lost);
  return 0;
}

static int options_check_shape(const struct bench_codec_options *o, char *why) {
  for (unsigned i = 0; i < o->techniques.count; i++) {
    const char *name = o->techniques.at[i];
    struct profile p;
    if (technique_find(name) == TECHNIQUE_NONE)
      return bench_refuse(why, "there is no technique `%.60s`", name);
    if (bench_profile(name, (unsigned)o->k, (unsigned)o->m, &p, why) < 0) return ERR_INVALID;
  }
  return strcmp(o->workload, "decode") == 0 ? options_check_decode(o, why) : 0;
}

static int options_check(const struct bench_codec_options *o, char *why) {
  static const struct bench_texts parts = {{"table", "crc", "passes", "xor", "md5"}, 5};
  for (unsigned i = 0; i < o->plugins.count; i++) {
    if (!bench_plugin_find(o->plugins.at[i]))
      return bench_refuse(why,
                          "there is no plugin `%.40s`: isa, isal-direct, liberasurecode, jerasure",
                          o->plugins.at[i]);
    for (unsigned j = 0; j < i; j++)
      if (strcmp(o->plugins.at[i], o->plugins.at[j]) == 0)
        return bench_refuse(why, "--plugin names %.40s twice", o->plugins.at[i]);
  }
  const char *stranger = bench_texts_stranger(&o->only, &parts);
  if (stranger)
    return bench_refuse(why, "--only: `%.40s` is not one of table, crc, passes, xor, md5",
                        stranger);
  if (strcmp(o->workload, "encode") != 0 && strcmp(o->workload, "decode") != 0)
    return bench_refuse(why, "--workload is encode or decode, not `%.40s`", o->workload);
  if (strcmp(o->generation, "random") != 0 && strcmp(o->generation, "exhaustive") != 0)
    return bench_refuse(why, "--erasures-generation is random or exhaustive, not `%.40s`",
                        o->generation);
  if (o->against && !o->html) return bench_refuse(why, "--against needs --html");
  if (!o->grid) {
    if (o->only.count) return bench_refuse(why, "--only needs --grid");
    return options_check_shape(o, why);
  }
  stranger = bench_texts_stranger(&o->techniques, &every_technique);
  if (stranger) return bench_refuse(why, "there is no technique `%.60s`", stranger);
  if ((o->k != 0) != (o->m != 0))
    return bench_refuse(why, "with --grid, give both -k and -m or neither");
  return 0;
}

int bench_codec_options(int argc, char **argv, struct bench_codec_options *ret_o,
                        char why[BENCH_WHY_BYTES]) {
  struct bench_codec_options o = {
      .iterations = 1, .erasures = 1, .workload = "encode", .generation = "random"};
  int err = bench_options_parse(bench_codec_table, argc, argv, &o, why);
  if (err == 0) err = options_parameters(&o, why);
  if (err < 0) return err;
  options_defaults(&o);
  err = options_check(&o, why);
  if (err == 0) *ret_o = o;
  return err;
}
