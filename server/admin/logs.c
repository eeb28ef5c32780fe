/* logs.c: the switches of the log, and the texts for `kofn support`.
 *
 *   GET /admin/v1/log
 *   PUT /admin/v1/log?level=L&format=F&access_format=F    any of the three
 *   GET /admin/v1/support    {"settings", "log", "metrics", "fibers"} */
#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/admin/metrics/metrics.h"
#include "server/http/query.h"
#include "server/xml/write.h"

#define FIBER_LISTS_WAIT_MS 10000

/* ---- level and format ---- */

struct admin_reply admin_log(struct worker *w, struct http_request *req) {
  return admin_json(200, json_pack("{s:s, s:s, s:s}", "level", log_level_name(), "format",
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
    return nullptr;
  }
  bool access = slice_eq(name, SLICE_LIT("access_format")),
       json = slice_eq(value, SLICE_LIT("json"));
  if (!access && !slice_eq(name, SLICE_LIT("format")))
    return "the parameters are level, format and access_format";
  if (!json && !slice_eq(value, SLICE_LIT("text"))) return "a format is text or json";
  if (apply && access) h->logs.access_json = json;
  if (apply && !access) log_json_set(json);
  return nullptr;
}

static const char *log_switch_all(struct host *h, struct slice query, bool apply) {
  const char *fault = nullptr;
  struct slice name, value;
  while (!fault && http_query_next(&query, &name, &value))
    fault = log_switch(h, name, value, apply);
  return fault;
}

struct admin_reply admin_log_change(struct worker *w, struct http_request *req) {
  const char *fault = log_switch_all(w->host, req->query, false);
  if (fault) return admin_message(400, "%s", fault);
  log_switch_all(w->host, req->query, true);
  return admin_log(w, req);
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
  _cleanup_free_ char *text = nullptr;
  size_t len;
  FILE *f = alloc_checked(open_memstream(&text, &len));
  config_print(config, f);
  if (fclose(f) == 0) put_without_urls(&utf8, text);
  return utf8.failed ? nullptr : json_stringn((const char *)utf8.data, utf8.len);
}

static json_t *support_log(void) {
  _cleanup_free_ char *text = xcalloc(LOG_RECENT_BYTES, 1);
  return json_stringn(text, log_recent(text));
}

static _waits_ json_t *support_metrics(struct worker *w) {
  _cleanup_(byte_writer_free) struct byte_writer page = {.max = ADMIN_ANSWER_BYTES_MAX};
  admin_metrics_write(w, admin_status_is_healthy(w), &page);
  return page.failed ? nullptr : json_stringn((const char *)page.data, page.len);
}

/* Only a worker's own thread may list its fibers. That thread may hang, so the list is freed by
 * the side that releases it last. */
struct fiber_list {
  struct mail mail;
  struct worker *worker;
  struct byte_writer text;
  _Atomic unsigned references;
};

static void fiber_list_release(struct fiber_list *list) {
  if (--list->references > 0) return;
  byte_writer_free(&list->text);
  free(list);
}

static void fiber_list_add(void *arg, const struct fiber_info *f) {
  struct fiber_list *list = arg;
  char line[256];
  snprintf(line, sizeof line, "worker %u: %.100s: in %.64s for %llu ms%s\n", list->worker->index,
           f->name, f->waits_in, (unsigned long long)f->waited_ms,
           f->cancelled ? ", cancelled" : "");
  put_text_utf8(&list->text, line);
}

static void fiber_list_fill(struct mail *mail) {
  struct fiber_list *list = container_of(mail, struct fiber_list, mail);
  fibers_describe(list->worker->objects.env, fiber_list_add, list);
  fiber_list_release(list);
}

static _waits_ json_t *support_fibers(struct host *h) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = ADMIN_ANSWER_BYTES_MAX};
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + FIBER_LISTS_WAIT_MS;
  _cleanup_free_ struct fiber_list **lists = xcalloc(h->worker_count, sizeof(void *));
  if (!host_look_begin(h)) return json_string("the host is starting or stopping\n");
  for (unsigned i = 0; i < h->worker_count; i++) {
    const struct fiber_list empty = {{.deliver = fiber_list_fill}, &h->workers[i], text, 2};
    lists[i] = xmemdup(&empty, sizeof empty);
    mailbox_post(env_uv_mailbox(h->workers[i].env), &lists[i]->mail);
  }
  host_look_end(h);
  for (unsigned i = 0; i < h->worker_count; i++) {
    char silent[48];
    snprintf(silent, sizeof silent, "worker %u does not answer\n", i);
    while (lists[i]->references > 1 && env_now_ms(fiber_env()) < deadline_ms)
      if (fiber_sleep(1) < 0) break;
    put_bytes(&text, lists[i]->references > 1 ? slice_str(silent)
                                              : slice_of(lists[i]->text.data, lists[i]->text.len));
    fiber_list_release(lists[i]);
  }
  return json_stringn((const char *)text.data, text.len);
}

_waits_ struct admin_reply admin_support(struct worker *w, struct http_request *req) {
  json_t *metrics = support_metrics(w), *fibers = support_fibers(w->host);
  return admin_json(200, json_pack("{s:o, s:o, s:o, s:o}", "settings", support_settings(w->config),
                                   "log", support_log(), "metrics", metrics, "fibers", fibers));
}
