/* logs.c: the switches of the log, and the texts for `kofn support`.
 *
 *   GET /admin/v1/log
 *   PUT /admin/v1/log?level=L&format=F&access_format=F    any of the three
 *   GET /admin/v1/support                                  {"settings", "log", "metrics"} */
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/admin/metrics/metrics.h"
#include "server/http/query.h"
#include "server/xml/write.h"

/* ---- level and format ---- */

void admin_log(struct worker *w, struct http_request *req) {
  admin_answer_json(req, 200,
                    json_pack("{s:s, s:s, s:s}", "level", log_level_name(), "format",
                              log_is_json() ? "json" : "text", "access_format",
                              w->host->logs.access_json ? "json" : "text"));
}

/* Checks one parameter, and obeys it if `apply` is set. Returns NULL, or what is wrong with it. */
static const char *log_switch(struct host *h, struct slice name, struct slice value, bool apply) {
  if (slice_eq(name, SLICE_LIT("level"))) {
    char text[8] = "";
    enum log_level level;
    if (value.len > 0 && value.len < sizeof text) memcpy(text, value.data, value.len);
    if (log_level_parse(text, &level) < 0) return "the level is debug, info, warn or error";
    if (apply) log_level_set(level);
    return NULL;
  }
  bool access = slice_eq(name, SLICE_LIT("access_format")),
       json = slice_eq(value, SLICE_LIT("json"));
  if (!access && !slice_eq(name, SLICE_LIT("format")))
    return "the parameters are level, format and access_format";
  if (!json && !slice_eq(value, SLICE_LIT("text"))) return "a format is text or json";
  if (apply && access) h->logs.access_json = json;
  if (apply && !access) log_json_set(json);
  return NULL;
}

static const char *log_switch_all(struct host *h, struct slice query, bool apply) {
  const char *fault = NULL;
  struct slice name, value;
  while (!fault && http_query_next(&query, &name, &value))
    fault = log_switch(h, name, value, apply);
  return fault;
}

void admin_log_change(struct worker *w, struct http_request *req) {
  const char *fault = log_switch_all(w->host, req->query, false);
  if (fault) {
    admin_answer_words(req, 400, fault);
    return;
  }
  log_switch_all(w->host, req->query, true);
  admin_log(w, req);
}

/* ---- support; each part is NULL without memory ---- */

/* Many webhooks have their token in the URL. */
static void put_without_urls(struct byte_writer *out, char *yaml) {
  for (char *line; (line = strsep(&yaml, "\n")) && yaml;) {
    char *field = line + strspn(line, " -");
    bool url = strncmp(field, "url: ", strlen("url: ")) == 0;
    if (url) *field = 0;
    put_text_utf8(out, line);
    put_text_utf8(out, url ? "url: (set)\n" : "\n");
  }
}

static json_t *support_settings(const struct config *config) {
  _cleanup_(byte_writer_free) struct byte_writer utf8 = {.max = ADMIN_ANSWER_BYTES_MAX};
  char *text = NULL;
  size_t len;
  FILE *f = open_memstream(&text, &len);
  if (!f) return NULL;
  config_print(config, f);
  if (fclose(f) == 0) put_without_urls(&utf8, text);
  free(text);
  return utf8.failed ? NULL : json_stringn((const char *)utf8.data, utf8.len);
}

static json_t *support_log(void) {
  char *text = malloc(LOG_RECENT_BYTES);
  json_t *string = text ? json_stringn(text, log_recent(text)) : NULL;
  free(text);
  return string;
}

static json_t *support_metrics(struct worker *w, const struct health *health) {
  _cleanup_(byte_writer_free) struct byte_writer page = {.max = ADMIN_ANSWER_BYTES_MAX};
  admin_metrics_write(w, health, &page);
  return page.failed ? NULL : json_stringn((const char *)page.data, page.len);
}

static void support_answer(struct worker *w, struct http_request *req,
                           const struct health *health) {
  admin_answer_json(req, 200,
                    json_pack("{s:o, s:o, s:o}", "settings", support_settings(w->host->config),
                              "log", support_log(), "metrics", support_metrics(w, health)));
}

void admin_support(struct worker *w, struct http_request *req) {
  admin_health_query(w, req, POLL_PATIENT, support_answer);
}
