/* page_codec.c: the page of `kofn bench codec`: for each technique and (k,m) the speed over
 * the object's size, and the tables of the kernels. */
#include "config/base/alloc.h"
#include "server/bench/bench.h"
#include "server/json/member.h"

#define LABEL_BYTES 64
#define NAMES_MAX 512

/* Strings that charts borrow. */
struct names {
  char text[NAMES_MAX][LABEL_BYTES];
  unsigned count;
};

static const char *names_add(struct names *n, const char *text) {
  for (unsigned i = 0; i < n->count; i++)
    if (strcmp(n->text[i], text) == 0) return n->text[i];
  if (n->count == NAMES_MAX) return "";
  snprintf(n->text[n->count], LABEL_BYTES, "%s", text);
  return n->text[n->count++];
}

static double part(const json_t *o, const char *spread, const char *name) {
  return real_of(json_object_get(o, spread), name);
}

/* Which group of charts a cell belongs to, and which chart. */
static void group_title(const json_t *cell, char out[LABEL_BYTES]) {
  snprintf(out, LABEL_BYTES, "%.16s %lld+%lld", text_of(cell, "technique"), number_of(cell, "k"),
           number_of(cell, "m"));
}
static void chart_title(const json_t *cell, char out[LABEL_BYTES]) {
  char lost[24] = "";
  if (strcmp(text_of(cell, "workload"), "decode") == 0)
    snprintf(lost, sizeof lost, ", %lld lost", number_of(cell, "erasures"));
  snprintf(out, LABEL_BYTES, "%.16s %lld+%lld %.8s%s, %.8s", text_of(cell, "technique"),
           number_of(cell, "k"), number_of(cell, "m"), text_of(cell, "workload"), lost,
           text_of(cell, "cache"));
}

/* Sizes along the axis in rising order, whatever the order of the cells. */
static void chart_points(struct bench_chart *c, const json_t *cells, const char *title,
                         struct names *names) {
  for (uint64_t size = 1; size <= UINT64_C(1) << 40;) {
    uint64_t next = 0;
    size_t i;
    json_t *cell;
    json_array_foreach(cells, i, cell) {
      char words[32], found[LABEL_BYTES];
      uint64_t bytes = (uint64_t)number_of(cell, "size");
      chart_title(cell, found);
      if (strcmp(found, title) != 0) continue;
      if (bytes == size) bench_chart_point(c, names_add(names, bench_size_words(bytes, words)));
      if (bytes > size && (!next || bytes < next)) next = bytes;
    }
    if (!next) break;
    size = next;
  }
}

static void chart_fill(struct bench_chart *c, const json_t *cells, const char *title, bool other,
                       struct names *names) {
  size_t i;
  json_t *cell;
  json_array_foreach(cells, i, cell) {
    char found[LABEL_BYTES], words[32], series[LABEL_BYTES];
    chart_title(cell, found);
    if (strcmp(found, title) != 0) continue;
    /* The other run: kofn's own lines are what is compared. */
    if (other && strcmp(text_of(cell, "plugin"), "isa") != 0) continue;
    snprintf(series, sizeof series, "%.24s, %lld thr.", text_of(cell, "plugin"),
             number_of(cell, "threads"));
    bench_size_words((uint64_t)number_of(cell, "size"), words);
    bench_chart_set(c, bench_chart_series(c, names_add(names, series), other),
                    bench_chart_point(c, names_add(names, words)), part(cell, "gb_s", "median"),
                    part(cell, "gb_s", "min"), part(cell, "gb_s", "max"));
  }
}

static void page_chart(FILE *out, const json_t *cells, const json_t *other, const char *title) {
  _cleanup_free_ struct names *names = xcalloc(1, sizeof *names);
  _cleanup_free_ struct bench_chart *c = xcalloc(1, sizeof *c);
  c->title = title;
  c->unit = "GB/s";
  chart_points(c, cells, title, names);
  chart_fill(c, cells, title, false, names);
  chart_fill(c, other, title, true, names);
  bench_svg_lines(out, c);
}

/* Those of one group: every chart looks through its cells several times. */
static json_t *group_cells(const json_t *cells, const char *group) {
  json_t *found = json_array(), *cell;
  size_t i;
  json_array_foreach(cells, i, cell) {
    char title[LABEL_BYTES];
    group_title(cell, title);
    if (strcmp(title, group) == 0) json_array_append(found, cell);
  }
  return found;
}

/* Encoding, then decoding with more and more lost, as the cells come. */
static void page_group(FILE *out, const json_t *all, const json_t *all_others, const char *group) {
  _cleanup_free_ struct names *titles = xcalloc(1, sizeof *titles);
  json_t *cells = group_cells(all, group), *other = group_cells(all_others, group), *cell;
  size_t i;
  fputs("<h3 id=\"", out);
  bench_html_text(out, group);
  fputs("\">", out);
  bench_html_text(out, group);
  fputs("</h3><section>\n", out);
  json_array_foreach(cells, i, cell) {
    char title[LABEL_BYTES];
    unsigned before = titles->count;
    chart_title(cell, title);
    const char *name = names_add(titles, title);
    if (titles->count > before) page_chart(out, cells, other, name);
  }
  fputs("</section>\n", out);
  json_decref(cells);
  json_decref(other);
}

static void page_charts(FILE *out, const json_t *doc, const json_t *against) {
  const json_t *cells = json_object_get(doc, "cells");
  _cleanup_free_ struct names *groups = xcalloc(1, sizeof *groups);
  size_t i;
  json_t *cell;
  fputs("<h2>Encode and decode, GB/s of object bytes by the CPU clock</h2>\n<p>", out);
  json_array_foreach(cells, i, cell) {
    char title[LABEL_BYTES];
    unsigned before = groups->count;
    group_title(cell, title);
    const char *name = names_add(groups, title);
    if (groups->count == before) continue;
    fputs("<a href=\"#", out);
    bench_html_text(out, name);
    fputs("\">", out);
    bench_html_text(out, name);
    fputs("</a> \n", out);
  }
  fputs("</p>\n", out);
  for (unsigned g = 0; g < groups->count; g++)
    page_group(out, cells, json_object_get(against, "cells"), groups->text[g]);
}

/* Four digits, never as a power of ten. */
static void table_number(FILE *out, double value) {
  fprintf(out, value >= 1000 ? "<td>%.0f</td>" : "<td>%.4g</td>", value);
}

static void table_ratio(FILE *out, const json_t *row, const char *ratio) {
  if (ratio)
    fprintf(out, "<td>%.3f (%.3f to %.3f)</td>", part(row, ratio, "median"),
            part(row, ratio, "min"), part(row, ratio, "max"));
}

/* A table whose columns are the members of each row's object `figures`. */
static void page_table(FILE *out, const json_t *rows, const char *const *columns,
                       const char *figures, const char *ratio, const char *other_ratio) {
  size_t i;
  json_t *row, *figure;
  const char *name;
  if (json_array_size(rows) == 0) return;
  fputs("<table><tr>", out);
  for (const char *const *c = columns; *c; c++) fprintf(out, "<th>%s</th>", *c);
  json_object_foreach(json_object_get(json_array_get(rows, 0), figures), name, figure) {
    fputs("<th>", out);
    bench_html_text(out, name);
    fputs("</th>", out);
  }
  if (ratio) fprintf(out, "<th>%s</th>", ratio);
  if (other_ratio) fprintf(out, "<th>%s</th>", other_ratio);
  fputs("</tr>\n", out);
  json_array_foreach(rows, i, row) {
    fputs("<tr>", out);
    for (const char *const *c = columns; *c; c++) {
      const json_t *value = json_object_get(row, *c);
      fputs("<td>", out);
      if (json_is_string(value))
        bench_html_text(out, json_string_value(value));
      else
        fprintf(out, "%lld", (long long)json_integer_value(value));
      fputs("</td>", out);
    }
    json_object_foreach(json_object_get(row, figures), name, figure)
        table_number(out, real_of(figure, "median"));
    table_ratio(out, row, ratio);
    table_ratio(out, row, other_ratio);
    fputs("</tr>\n", out);
  }
  fputs("</table>\n", out);
}

static void page_crc_chart(FILE *out, const json_t *rows) {
  _cleanup_free_ struct bench_chart *c = xcalloc(1, sizeof *c);
  _cleanup_free_ struct names *names = xcalloc(1, sizeof *names);
  size_t i;
  json_t *row, *figure;
  const char *name;
  if (json_array_size(rows) == 0) return;
  c->title = "CRC32C: time of one call";
  c->unit = "ns";
  json_array_foreach(rows, i, row) {
    char words[32];
    int point = bench_chart_point(
        c, names_add(names, bench_size_words((uint64_t)number_of(row, "bytes"), words)));
    json_object_foreach(json_object_get(row, "ns"), name, figure) {
      if (strcmp(name, "table") == 0) continue; /* ten times slower: it would hide the others */
      bench_chart_set(c, bench_chart_series(c, names_add(names, name), false), point,
                      real_of(figure, "median"), 0, 0);
    }
  }
  fputs("<section>", out);
  bench_svg_lines(out, c);
  fputs("</section>\n", out);
}

static double median_of(const json_t *spread) {
  return real_of(spread, "median");
}

/* Kernels over the block's length, for one count of sources and one state of the caches. */
static void page_xor_chart(FILE *out, const json_t *rows, long long sources, const char *cache) {
  _cleanup_free_ struct bench_chart *c = xcalloc(1, sizeof *c);
  _cleanup_free_ struct names *names = xcalloc(1, sizeof *names);
  char title[LABEL_BYTES];
  size_t i;
  json_t *row, *figure;
  const char *name;
  snprintf(title, sizeof title, "XOR of %lld sources, %.8s", sources, cache);
  c->title = title;
  c->unit = "GB/s";
  json_array_foreach(rows, i, row) {
    char words[32];
    if (number_of(row, "sources") != sources || strcmp(text_of(row, "cache"), cache) != 0) continue;
    int point = bench_chart_point(
        c, names_add(names, bench_size_words((uint64_t)number_of(row, "bytes"), words)));
    json_object_foreach(json_object_get(row, "gb_s"), name, figure)
        bench_chart_set(c, bench_chart_series(c, names_add(names, name), false), point,
                        median_of(figure), part(json_object_get(row, "gb_s"), name, "min"),
                        part(json_object_get(row, "gb_s"), name, "max"));
  }
  if (c->point_count > 0) bench_svg_lines(out, c);
}

static void page_xor_charts(FILE *out, const json_t *rows) {
  static const char *const caches[] = {"warm", "cold"};
  fputs("<section>", out);
  for (long long sources = 1; sources <= 64; sources++)
    for (size_t i = 0; i < ARRAY_LEN(caches); i++) page_xor_chart(out, rows, sources, caches[i]);
  fputs("</section>\n", out);
}

/* A group of bars for each shape: encoding alone, and with the sums in each order. */
static void page_passes_chart(FILE *out, const json_t *rows, const char *cache) {
  _cleanup_free_ struct bench_chart *c = xcalloc(1, sizeof *c);
  _cleanup_free_ struct names *names = xcalloc(1, sizeof *names);
  char title[LABEL_BYTES];
  size_t i;
  json_t *row, *figure;
  const char *name;
  snprintf(title, sizeof title, "Encode and CRC32C of a stripe, %.8s", cache);
  c->title = title;
  c->unit = "GB/s";
  json_array_foreach(rows, i, row) {
    char label[LABEL_BYTES], words[32];
    if (strcmp(text_of(row, "cache"), cache) != 0) continue;
    double bytes = (double)number_of(row, "k") * (double)number_of(row, "unit");
    snprintf(label, sizeof label, "%lld+%lld %s", number_of(row, "k"), number_of(row, "m"),
             bench_size_words((uint64_t)number_of(row, "unit"), words));
    int point = bench_chart_point(c, names_add(names, label));
    json_object_foreach(json_object_get(row, "ns"), name, figure) if (median_of(figure) > 0)
        bench_chart_set(c, bench_chart_series(c, names_add(names, name), false), point,
                        bytes / median_of(figure), 0, 0);
  }
  if (c->point_count > 0) bench_svg_bars(out, c);
}

void bench_page_codec(FILE *out, const json_t *doc, const json_t *against) {
  static const char *const crc[] = {"bytes", "chosen", nullptr};
  static const char *const passes[] = {"k", "m", "unit", "cache", nullptr};
  static const char *const kernels[] = {"sources", "bytes", "cache", "chosen", nullptr};
  if (json_array_size(json_object_get(doc, "cells")) > 0) page_charts(out, doc, against);
  if (json_object_get(doc, "crc32c")) {
    fputs("<h2>CRC32C, ns a call</h2>\n", out);
    page_crc_chart(out, json_object_get(doc, "crc32c"));
    page_table(out, json_object_get(doc, "crc32c"), crc, "ns", nullptr, nullptr);
  }
  if (json_object_get(doc, "encode_crc")) {
    fputs("<h2>Encode and CRC32C, ns a stripe</h2>\n", out);
    fputs("<section>", out);
    page_passes_chart(out, json_object_get(doc, "encode_crc"), "warm");
    page_passes_chart(out, json_object_get(doc, "encode_crc"), "cold");
    fputs("</section>\n", out);
    page_table(out, json_object_get(doc, "encode_crc"), passes, "ns", "crc_costs_of_isal_encode",
               "crc_costs_of_encode");
  }
  if (json_object_get(doc, "xor")) {
    fputs("<h2>XOR kernels, GB/s of source bytes</h2>\n", out);
    page_xor_charts(out, json_object_get(doc, "xor"));
    page_table(out, json_object_get(doc, "xor"), kernels, "gb_s", "chosen_over_isal", nullptr);
  }
}
