/* page_codec.c: the page of `kofn bench codec`: for each technique and (k,m) the speed over
 * the object's size, and the tables of the kernels. */
#include "server/bench/bench.h"
#include "server/json/member.h"

/* These say which group of charts a cell belongs to, and which chart. */
static struct words group_title(const json_t *cell) {
  struct words w;
  snprintf(w.text, sizeof w.text, "%.16s %lld+%lld", text_of(cell, "technique"),
           number_of(cell, "k"), number_of(cell, "m"));
  return w;
}

static struct words chart_title(const json_t *cell) {
  struct words w;
  char lost[24] = "";
  if (strcmp(text_of(cell, "workload"), "decode") == 0)
    snprintf(lost, sizeof lost, ", %lld lost", number_of(cell, "erasures"));
  snprintf(w.text, sizeof w.text, "%.24s %.8s%s, %.8s", group_title(cell).text,
           text_of(cell, "workload"), lost, text_of(cell, "cache"));
  return w;
}

/* Returns the lists of the cells that have one title, by that title and as the cells come. */
static json_t *cells_by(const json_t *cells, struct words (*title_of)(const json_t *cell)) {
  json_t *lists = json_object(), *cell;
  size_t i;
  json_array_foreach(cells, i, cell) {
    const struct words title = title_of(cell);
    if (!json_object_get(lists, title.text)) json_object_set_new(lists, title.text, json_array());
    json_array_append(json_object_get(lists, title.text), cell);
  }
  return lists;
}

/* Sizes along the axis in rising order, whatever the order of the cells. */
static void chart_points(struct bench_chart *c, const json_t *cells) {
  for (long long size = 0;;) {
    long long next = 0;
    for (size_t i = 0; i < json_array_size(cells); i++) {
      const long long bytes = number_of(json_array_get(cells, i), "size");
      if (bytes > size && (!next || bytes < next)) next = bytes;
    }
    if (!next) return;
    size = next;
    bench_chart_point(c, bench_size_words((uint64_t)size).text);
  }
}

static void chart_fill(struct bench_chart *c, const json_t *cells, bool other) {
  size_t i;
  json_t *cell;
  json_array_foreach(cells, i, cell) {
    struct words series;
    /* The other run: kofn's own lines are what is compared. */
    if (other && strcmp(text_of(cell, "plugin"), "isa") != 0) continue;
    snprintf(series.text, sizeof series.text, "%.24s, %lld thr.", text_of(cell, "plugin"),
             number_of(cell, "threads"));
    bench_chart_set(c, series.text, other, bench_size_words((uint64_t)number_of(cell, "size")).text,
                    bench_spread_read(json_object_get(cell, "gb_s")));
  }
}

/* Encoding, then decoding with more and more lost, as the cells come. */
static void page_group(FILE *out, const char *group, const json_t *all, const json_t *others) {
  json_auto_t *charts = cells_by(all, chart_title);
  const char *title;
  json_t *cells;
  bench_html(out, "<h3 id=\"", group, "\">");
  bench_html(out, "", group, "</h3><section>\n");
  json_object_foreach(charts, title, cells) {
    struct bench_chart c = {title, "GB/s"};
    chart_points(&c, cells);
    chart_fill(&c, cells, false);
    chart_fill(&c, json_object_get(others, title), true);
    bench_svg_lines(out, &c);
  }
  fputs("</section>\n", out);
}

static void page_charts(FILE *out, const json_t *doc, const json_t *against) {
  json_auto_t *groups = cells_by(json_object_get(doc, "cells"), group_title);
  json_auto_t *others = cells_by(json_object_get(against, "cells"), chart_title);
  const char *group;
  json_t *cells;
  fputs("<h2>Encode and decode, GB/s of object bytes by the CPU clock</h2>\n<p>", out);
  json_object_foreach(groups, group, cells) {
    bench_html(out, "<a href=\"#", group, "\">");
    bench_html(out, "", group, "</a> \n");
  }
  fputs("</p>\n", out);
  json_object_foreach(groups, group, cells) page_group(out, group, cells, others);
}

/* Four digits, never as a power of ten. */
static void table_number(FILE *out, double value) {
  fprintf(out, value >= 1000 ? "<td>%.0f</td>" : "<td>%.4g</td>", value);
}

static void table_ratio(FILE *out, const json_t *row, const char *ratio) {
  if (!ratio) return;
  const struct bench_spread s = bench_spread_read(json_object_get(row, ratio));
  fprintf(out, "<td>%.3f (%.3f to %.3f)</td>", s.median, s.min, s.max);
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
  json_object_foreach(json_object_get(json_array_get(rows, 0), figures), name, figure)
      bench_html(out, "<th>", name, "</th>");
  if (ratio) fprintf(out, "<th>%s</th>", ratio);
  if (other_ratio) fprintf(out, "<th>%s</th>", other_ratio);
  fputs("</tr>\n", out);
  json_array_foreach(rows, i, row) {
    fputs("<tr>", out);
    for (const char *const *c = columns; *c; c++) {
      const json_t *value = json_object_get(row, *c);
      if (json_is_string(value))
        bench_html(out, "<td>", json_string_value(value), "</td>");
      else
        fprintf(out, "<td>%lld</td>", (long long)json_integer_value(value));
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
  struct bench_chart c = {"CRC32C: time of one call", "ns"};
  size_t i;
  json_t *row, *figure;
  const char *name;
  if (json_array_size(rows) == 0) return;
  json_array_foreach(rows, i, row) {
    json_object_foreach(json_object_get(row, "ns"), name, figure) {
      if (strcmp(name, "table") == 0) continue; /* ten times slower: it would hide the others */
      bench_chart_set(&c, name, false, bench_size_words((uint64_t)number_of(row, "bytes")).text,
                      (struct bench_spread){real_of(figure, "median")});
    }
  }
  fputs("<section>", out);
  bench_svg_lines(out, &c);
  fputs("</section>\n", out);
}

/* Kernels over the block's length, for one count of sources and one state of the caches. */
static void page_xor_chart(FILE *out, const json_t *rows, long long sources, const char *cache) {
  char title[64];
  struct bench_chart c = {title, "GB/s"};
  size_t i;
  json_t *row, *figure;
  const char *name;
  snprintf(title, sizeof title, "XOR of %lld sources, %.8s", sources, cache);
  json_array_foreach(rows, i, row) {
    if (number_of(row, "sources") != sources || strcmp(text_of(row, "cache"), cache) != 0) continue;
    json_object_foreach(json_object_get(row, "gb_s"), name, figure)
        bench_chart_set(&c, name, false, bench_size_words((uint64_t)number_of(row, "bytes")).text,
                        bench_spread_read(figure));
  }
  if (c.point_count > 0) bench_svg_lines(out, &c);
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
  char title[64], label[64];
  struct bench_chart c = {title, "GB/s"};
  size_t i;
  json_t *row, *figure;
  const char *name;
  snprintf(title, sizeof title, "Encode and CRC32C of a stripe, %.8s", cache);
  json_array_foreach(rows, i, row) {
    if (strcmp(text_of(row, "cache"), cache) != 0) continue;
    double bytes = (double)number_of(row, "k") * (double)number_of(row, "unit");
    snprintf(label, sizeof label, "%lld+%lld %.20s", number_of(row, "k"), number_of(row, "m"),
             bench_size_words((uint64_t)number_of(row, "unit")).text);
    json_object_foreach(json_object_get(row, "ns"), name, figure) {
      const double ns = real_of(figure, "median");
      if (ns > 0) bench_chart_set(&c, name, false, label, (struct bench_spread){bytes / ns});
    }
  }
  if (c.point_count > 0) bench_svg_bars(out, &c);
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
