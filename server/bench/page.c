/* page.c: JSON files of runs, and the self-contained page of one, beside another.
 *
 * The page has no script and names nothing outside itself: it can be mailed and opened anywhere. */
#include <errno.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/file.h"
#include "server/bench/bench.h"
#include "server/json/member.h"

int bench_load_json(const char *path, const char *kind, json_t **ret_doc,
                    char why[BENCH_WHY_BYTES]) {
  json_error_t error;
  json_auto_t *doc = json_load_file(path, 0, &error);
  if (!doc) return bench_refuse(why, "%.120s: %.120s", path, error.text);
  if (strcmp(text_of(doc, "kofn_bench"), kind) != 0)
    return bench_refuse(why, "%.120s was not written by `kofn bench %s --json`", path, kind);
  *ret_doc = TAKE(doc);
  return 0;
}

static int save(const char *path, const char *text) {
  const int err = file_replace(path, slice_str(text), 0666);
  if (err < 0) fprintf(stderr, "kofn bench: cannot write %s: %s\n", path, err_words(err));
  return err;
}

int bench_save_json(const char *path, const json_t *doc) {
  _cleanup_free_ char *json =
      alloc_checked(json_dumps(doc, JSON_INDENT(1) | JSON_REAL_PRECISION(6)));
  _cleanup_free_ char *text = nullptr;
  return asprintf(&text, "%s\n", json) < 0 ? -ENOMEM : save(path, text);
}

static void page_machine(FILE *out, const json_t *doc, const char *what) {
  const json_t *m = json_object_get(doc, "machine");
  fprintf(out, "<p><b>%s</b>", what);
  bench_html(out, ": kofn ", text_or_null(doc, "version") ?: "?", "");
  fprintf(out, " on %lld cores", number_of(m, "cores"));
  bench_html(out, " of ", text_or_null(m, "cpu") ?: "?", "");
  fprintf(out, ", last-level cache %lld MiB", number_of(m, "cache_l3") >> 20);
  bench_html(out, ", Linux ", text_or_null(m, "kernel") ?: "?", "");
  fprintf(out, ", load %.1f at the start, %lld rounds.</p>\n", real_of(m, "load"),
          number_of(doc, "rounds"));
}

int bench_save_page(const char *path, const json_t *doc, const json_t *against) {
  _cleanup_free_ char *text = nullptr;
  size_t len;
  const char *kind = text_or_null(doc, "kofn_bench");
  FILE *out = alloc_checked(open_memstream(&text, &len));
  fprintf(out,
          "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
          "<title>kofn bench %s</title>\n<style>\n"
          "body{font:14px/1.4 sans-serif;margin:24px;color:#1f2328;background:#fff}\n"
          "section{display:grid;grid-template-columns:repeat(auto-fill,minmax(400px,1fr));"
          "gap:12px}\nsvg{width:100%%;height:auto;border:1px solid #d0d7de;border-radius:6px}\n"
          "svg text{font:11px sans-serif;fill:#1f2328}svg .t{font-weight:bold}"
          "svg .a{font-size:10px}svg .g{stroke:#d8dee4}svg .w{stroke:#1f2328}\n"
          "table{border-collapse:collapse}td,th{border:1px solid #d0d7de;padding:2px 8px;"
          "text-align:right}th{background:#f6f8fa}td:first-child{text-align:left}\n"
          "</style></head><body>\n<h1>kofn bench %s</h1>\n",
          kind, kind);
  page_machine(out, doc, "This run");
  if (against) page_machine(out, against, "The other run (dashed)");
  if (strcmp(kind, "codec") == 0)
    bench_page_codec(out, doc, against);
  else
    bench_page_system(out, doc, against);
  fputs("</body></html>\n", out);
  return fclose(out) != 0 ? -ENOMEM : save(path, text);
}
