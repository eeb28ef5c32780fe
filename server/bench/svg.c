/* svg.c: charts as inline SVG, and escaped text. */
#include <float.h>

#include "server/bench/bench.h"

#define CHART_WIDTH 420
#define CHART_HEIGHT 230
#define CHART_LEFT 52
#define CHART_RIGHT 8
#define CHART_TOP 26
#define CHART_BOTTOM 34
#define LEGEND_LINE 15
#define AXIS_STEPS 4
#define LETTER_WIDTH 5.6 /* of a label; where they would touch they stand on two lines in turn */

static const char *const colours[] = {"#1f6feb", "#d1242f", "#1a7f37", "#9a6700",
                                      "#8250df", "#bf3989", "#57606a", "#0a7ea4",
                                      "#e16f24", "#6fbf3a", "#c69ae8", "#b08968"};

/* The other run's line has the colour of the line that it is compared with. */
static const char *colour_of(const struct bench_chart *c, unsigned series) {
  unsigned at = c->series[series].dashed ? 0 : series;
  while (at < series && strcmp(c->series[at].name.text, c->series[series].name.text) != 0) at++;
  return colours[at % ARRAY_LEN(colours)];
}

void bench_html(FILE *out, const char *before, const char *text, const char *after) {
  static const char *const entities[256] = {
      ['&'] = "&amp;", ['<'] = "&lt;", ['>'] = "&gt;", ['"'] = "&quot;", ['\''] = "&#39;"};
  fputs(before, out);
  for (; *text; text++) fputs(entities[(uint8_t)*text] ?: (char[]){*text, 0}, out);
  fputs(after, out);
}

/* Works like bench_chart_point. */
static int chart_series(struct bench_chart *c, const char *name, bool dashed) {
  for (unsigned i = 0; i < c->series_count; i++)
    if (strcmp(c->series[i].name.text, name) == 0 && c->series[i].dashed == dashed) return (int)i;
  if (c->series_count == BENCH_SERIES_MAX) return -1;
  unsigned at = c->series_count++;
  snprintf(c->series[at].name.text, sizeof(struct words), "%s", name);
  c->series[at].dashed = dashed;
  for (unsigned p = 0; p < BENCH_POINTS_MAX; p++) c->series[at].at[p].median = -1;
  return (int)at;
}

int bench_chart_point(struct bench_chart *c, const char *label) {
  for (unsigned i = 0; i < c->point_count; i++)
    if (strcmp(c->points[i].text, label) == 0) return (int)i;
  if (c->point_count == BENCH_POINTS_MAX) return -1;
  snprintf(c->points[c->point_count].text, sizeof(struct words), "%s", label);
  return (int)c->point_count++;
}

void bench_chart_set(struct bench_chart *c, const char *series, bool dashed, const char *label,
                     struct bench_spread figure) {
  const int s = chart_series(c, series, dashed), p = bench_chart_point(c, label);
  if (s >= 0 && p >= 0) c->series[s].at[p] = figure;
}

/* The least round number at or above the largest figure. */
static double chart_top(const struct bench_chart *c) {
  double most = 0, step = 1e-9;
  for (unsigned s = 0; s < c->series_count; s++)
    for (unsigned p = 0; p < c->point_count; p++)
      most = MAX(most, MAX(c->series[s].at[p].median, c->series[s].at[p].max));
  if (!(most > 0) || most > DBL_MAX) return 1;
  while (step * 10 < most) step *= 10;
  for (unsigned n = 1; n <= 20; n++)
    if (step * n / 2 >= most) return step * n / 2;
  return step * 10;
}

static double chart_y(double value, double top) {
  return CHART_TOP + (CHART_HEIGHT - CHART_TOP - CHART_BOTTOM) * (1 - value / top);
}

static double chart_width_each(const struct bench_chart *c) {
  return (CHART_WIDTH - CHART_LEFT - CHART_RIGHT) / (double)MAX(c->point_count, 1u);
}

static void svg_begin(FILE *out, const struct bench_chart *c, double top) {
  unsigned height = CHART_HEIGHT + LEGEND_LINE * ((c->series_count + 1) / 2) + 4;
  fprintf(out, "<svg viewBox=\"0 0 %d %u\" role=\"img\"><text class=\"t\" x=\"%d\" y=\"15\">",
          CHART_WIDTH, height, CHART_LEFT);
  bench_html(out, "", c->title, "</text>");
  for (unsigned i = 0; i <= AXIS_STEPS; i++) {
    double value = top * i / AXIS_STEPS, y = chart_y(value, top);
    fprintf(out,
            "<line class=\"g\" x1=\"%d\" x2=\"%d\" y1=\"%.1f\" y2=\"%.1f\"/>"
            "<text class=\"a\" text-anchor=\"end\" x=\"%d\" y=\"%.1f\">%.4g</text>",
            CHART_LEFT, CHART_WIDTH - CHART_RIGHT, y, y, CHART_LEFT - 4, y + 3, value);
  }
  bench_html(out, "<text class=\"a\" x=\"2\" y=\"15\">", c->unit, "</text>");
  double each = chart_width_each(c), widest = 0;
  for (unsigned p = 0; p < c->point_count; p++)
    widest = MAX(widest, LETTER_WIDTH * (double)strlen(c->points[p].text));
  for (unsigned p = 0; p < c->point_count; p++) {
    fprintf(out, "<text class=\"a\" text-anchor=\"middle\" x=\"%.1f\" y=\"%d\">",
            CHART_LEFT + each * (p + 0.5),
            CHART_HEIGHT - CHART_BOTTOM + 12 + (widest > each && p % 2 ? 11 : 0));
    bench_html(out, "", c->points[p].text, "</text>");
  }
}

static void svg_end(FILE *out, const struct bench_chart *c) {
  for (unsigned s = 0; s < c->series_count; s++) {
    unsigned x = CHART_LEFT + (s % 2) * 182, y = CHART_HEIGHT + LEGEND_LINE * (s / 2);
    fprintf(out,
            "<line x1=\"%u\" x2=\"%u\" y1=\"%u\" y2=\"%u\" stroke=\"%s\" stroke-width=\"3\"%s/>"
            "<text class=\"a\" x=\"%u\" y=\"%u\">",
            x, x + 18, y, y, colour_of(c, s),
            c->series[s].dashed ? " stroke-dasharray=\"4 3\"" : "", x + 23, y + 4);
    bench_html(out, "", c->series[s].name.text,
               c->series[s].dashed ? " (the other run)</text>" : "</text>");
  }
  fputs("</svg>\n", out);
}

void bench_svg_lines(FILE *out, const struct bench_chart *c) {
  double top = chart_top(c), each = chart_width_each(c);
  svg_begin(out, c, top);
  for (unsigned s = 0; s < c->series_count; s++) {
    fprintf(out, "<polyline fill=\"none\" stroke=\"%s\" stroke-width=\"2\"%s points=\"",
            colour_of(c, s), c->series[s].dashed ? " stroke-dasharray=\"4 3\"" : "");
    for (unsigned p = 0; p < c->point_count; p++)
      if (c->series[s].at[p].median >= 0)
        fprintf(out, "%.1f,%.1f ", CHART_LEFT + each * (p + 0.5),
                chart_y(c->series[s].at[p].median, top));
    fputs("\"/>", out);
    for (unsigned p = 0; p < c->point_count; p++) {
      if (c->series[s].at[p].median < 0) continue;
      fprintf(out, "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"2.5\" fill=\"%s\"><title>",
              CHART_LEFT + each * (p + 0.5), chart_y(c->series[s].at[p].median, top),
              colour_of(c, s));
      bench_html(out, "", c->series[s].name.text, ": ");
      fprintf(out, "%.4g</title></circle>", c->series[s].at[p].median);
    }
  }
  svg_end(out, c);
}

void bench_svg_bars(FILE *out, const struct bench_chart *c) {
  double top = chart_top(c), each = chart_width_each(c);
  double wide = each * 0.8 / MAX(c->series_count, 1u);
  svg_begin(out, c, top);
  for (unsigned s = 0; s < c->series_count; s++) {
    for (unsigned p = 0; p < c->point_count; p++) {
      double value = c->series[s].at[p].median;
      if (value < 0) continue;
      double x = CHART_LEFT + each * (p + 0.1) + wide * s, y = chart_y(value, top);
      fprintf(out,
              "<rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.1f\" fill=\"%s\"%s><title>", x,
              y, MAX(wide - 1, 0.5), MAX(chart_y(0, top) - y, 0.0), colour_of(c, s),
              c->series[s].dashed ? " fill-opacity=\"0.4\"" : "");
      bench_html(out, "", c->series[s].name.text, ": ");
      fprintf(out, "%.4g</title></rect>", value);
      if (c->series[s].at[p].max > c->series[s].at[p].min)
        fprintf(out, "<line class=\"w\" x1=\"%.1f\" x2=\"%.1f\" y1=\"%.1f\" y2=\"%.1f\"/>",
                x + wide / 2, x + wide / 2, chart_y(c->series[s].at[p].min, top),
                chart_y(c->series[s].at[p].max, top));
    }
  }
  svg_end(out, c);
}
