/* page_system.c: the page of `kofn bench system`: throughput, real and CPU time of each
 * kernel and pool with the range of the rounds, and the verdicts in words. */
#include "server/bench/system.h"
#include "server/json/member.h"

static const char *const kinds[] = {"kernel", "pool"};

static void chart_add(struct bench_chart *c, const json_t *rows, const char *workload,
                      const char *kind, const char *figure, const char *series, bool other) {
  size_t i;
  json_t *row;
  json_array_foreach(rows, i, row) {
    if (strcmp(text_of(row, "workload"), workload) != 0 ||
        strcmp(text_of(row, "kind"), kind) != 0 || !json_object_get(row, figure))
      continue;
    bench_chart_set(c, series, other, text_of(row, "name"),
                    bench_spread_read(json_object_get(row, figure)));
  }
}

static void page_charts(FILE *out, const json_t *rows, const json_t *others, const char *workload,
                        const char *kind) {
  char title[96];
  struct bench_chart throughput = {title, "MB/s"}, times = {title, "s"};
  snprintf(title, sizeof title, "%s by %s", workload, kind);
  for (int other = 0; other <= 1; other++) {
    const json_t *from = other ? others : rows;
    chart_add(&throughput, from, workload, kind, "mb_s", "throughput", other);
    chart_add(&times, from, workload, kind, "real", "real", other);
    chart_add(&times, from, workload, kind, "user", "user, all hosts", other);
    chart_add(&times, from, workload, kind, "system", "system, all hosts", other);
  }
  if (throughput.point_count > 0) {
    bench_svg_bars(out, &throughput);
    bench_svg_bars(out, &times);
  }
}

void bench_page_system(FILE *out, const json_t *doc, const json_t *against) {
  const json_t *rows = json_object_get(doc, "rows"), *others = json_object_get(against, "rows");
  size_t i, j;
  json_t *row, *verdict;
  fprintf(out,
          "<p>%lld objects of %lld bytes over %lld connections in each step; bars are medians, "
          "lines the range of the rounds.</p>\n",
          number_of(doc, "objects"), number_of(doc, "size"), number_of(doc, "connections"));
  for (unsigned w = 0; w < bench_workloads.count; w++) {
    const char *workload = bench_workloads.at[w];
    fprintf(out, "<h2>%s</h2><section>\n", workload);
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
      page_charts(out, rows, others, workload, kinds[k]);
    fputs("</section>\n<ul>\n", out);
    json_array_foreach(rows, i, row) {
      if (strcmp(text_of(row, "workload"), workload) != 0) continue;
      json_array_foreach(json_object_get(row, "verdicts"), j, verdict) {
        bench_html(out, "<li>", text_of(row, "kind"), " ");
        bench_html(out, "", text_of(row, "name"), ": ");
        bench_html(out, "", text_of(verdict, "words"), "</li>\n");
      }
    }
    fputs("</ul>\n", out);
  }
}
