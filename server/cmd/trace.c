/* trace.c: `kofn trace` polls GET /admin/v1/trace and prints the records of all hosts.
 * With --since it merges the pages of GET /admin/v1/history instead.
 *
 * Standard output has only records. Standard error says what the trace has missed. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/random.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "server/client/answer.h"
#include "server/client/moment.h"
#include "server/cmd/cmd.h"

#define BUSY_RECORDS 100 /* After an answer with this many, the next poll follows at once. */
#define INCOMPLETE "kofn trace: the answer is incomplete, because host %s "
#define HELD_RECORDS 1000 /* A host of which more wait to be printed is not asked for a page. */

struct trace {
  const struct cmd_args *a;
  char path[ADMIN_PATH_BYTES_MAX - 512]; /* It leaves room for a cursor. */
  json_t *hosts;                         /* by id: the last "state", "started_ms" and "matched" */
  long long shown, dropped, since_ms;
  bool has_gaps; /* Some host was not traced all the time. */
};

struct record {
  const json_t *fields;
  size_t position;
};

static volatile sig_atomic_t stopped;

static void on_signal(int number) {
  stopped = 1;
}

/* ---- records; their values are printable ASCII ---- */

static void record_print(struct trace *t, const json_t *r) {
  t->shown++;
  if (t->a->json) {
    json_dumpf(r, stdout, JSON_COMPACT);
    putchar('\n');
    return;
  }
  const char *user = text_of(r, "requester"), *request = text_of(r, "request_uri");
  const char *protocol = strrchr(request, ' ');
  printf("%s %s %lld %5lld ms %s %s ", text_of(r, "time"), text_of(r, "host_id"),
         number_of(r, "http_status"), number_of(r, "total_time"),
         text_or_null(r, "remote_ip") ?: "-", user[0] ? user : "-");
  if (protocol)
    printf("%.*s", (int)(protocol - request), request);
  else if (text_of(r, "operation")[0])
    printf("%s /%s/%s", text_of(r, "operation"), text_of(r, "bucket"), text_of(r, "key"));
  else
    putchar('-');
  const char *bucket = text_of(r, "bucket"), *host = text_of(r, "host_header");
  if (protocol && bucket[0] && slice_starts_with(slice_str(host), slice_str(bucket)) &&
      host[strlen(bucket)] == '.')
    printf(" (bucket %s)", bucket);
  if (!protocol && text_of(r, "version_id")[0]) printf("?versionId=%s", text_of(r, "version_id"));
  if (text_of(r, "error_code")[0]) printf("  %s", text_of(r, "error_code"));
  if (text_of(r, "reason")[0]) printf(": %s", text_of(r, "reason"));
  if (text_of(r, "access_key")[0])
    printf("  (access key %s%s%s)", text_of(r, "access_key"),
           text_of(r, "parent_key")[0] ? ", issued by " : "", text_of(r, "parent_key"));
  putchar('\n');
}

static int record_compare(const void *left, const void *right) {
  const struct record *a = left, *b = right;
  const int order = strcmp(text_of(a->fields, "time"), text_of(b->fields, "time"));
  return order ? order : (a->position > b->position) - (a->position < b->position);
}

static void records_print(struct trace *t, const json_t *all) {
  const size_t count = json_array_size(all);
  _cleanup_free_ struct record *sorted = xcalloc(count + 1, sizeof *sorted);
  for (size_t i = 0; i < count; i++) sorted[i] = (struct record){json_array_get(all, i), i};
  qsort(sorted, count, sizeof *sorted, record_compare);
  for (size_t i = 0; i < count; i++) record_print(t, sorted[i].fields);
  fflush(stdout);
}

/* ---- what is missing ---- */

static const char *state_words(const char *state) {
  if (strcmp(state, "offline") == 0) return "it is offline";
  return strcmp(state, "busy") == 0 ? "too many other traces are running" : "it does not answer";
}

/* Compares a host's entry with its previous one, and returns true if the host is being traced. */
static bool host_account(struct trace *t, const json_t *now) {
  const char *id = text_of(now, "host"), *state = text_of(now, "state");
  if (!json_object_get(t->hosts, id))
    json_object_set_new(t->hosts, id, json_pack("{s:s}", "state", "tracing"));
  json_t *last = json_object_get(t->hosts, id);
  const bool changed = strcmp(state, text_of(last, "state")) != 0;
  json_object_set(last, "state", json_object_get(now, "state"));
  if (strcmp(state, "tracing") != 0) {
    if (changed) fprintf(stderr, "kofn trace: host %s is not traced: %s\n", id, state_words(state));
    t->has_gaps = true;
    return false;
  }
  const bool continues = number_of(now, "started_ms") == number_of(last, "started_ms");
  if (changed) {
    fprintf(stderr, "kofn trace: host %s is traced from now on\n", id);
  } else if (!continues && number_of(last, "started_ms")) {
    fprintf(stderr, "kofn trace: the trace of host %s was interrupted; records may be missing\n",
            id);
    t->has_gaps = true;
  }
  const long long dropped = number_of(now, "matched") -
                            (continues ? number_of(last, "matched") : 0) -
                            (long long)json_array_size(json_object_get(now, "records"));
  if (dropped)
    fprintf(stderr, "kofn trace: host %s dropped %lld of its records; a filter helps to keep up\n",
            id, dropped);
  t->dropped += dropped;
  json_object_set(last, "started_ms", json_object_get(now, "started_ms"));
  json_object_set(last, "matched", json_object_get(now, "matched"));
  return true;
}

/* ---- asking ---- */

static int output_check(void) {
  if (fflush(stdout) == 0 && !ferror(stdout)) return CMD_OK;
  return cmd_fail(CAUSE_FAILED, "kofn trace: stopped, because its output is closed or full");
}

static int refusal_print(const struct trace *t, int status, const json_t *doc) {
  if (status == 400) return cmd_misused("trace", "%s", text_of(doc, "error"));
  return cmd_answer_fail_at(t->a->address, status, doc);
}

/* A misspelled filter would look like an idle cluster. */
static void note_if_unknown(const struct trace *t, const char *path, const char *what,
                            const char *name) {
  json_auto_t *doc = nullptr;
  if (name && cmd_ask_about(t->a->address, path, name, &doc) == 404)
    fprintf(stderr, "kofn trace: note: `kofn %s list` has no %s `%s`\n", what, what, name);
}

static void note_unknown_names(const struct trace *t) {
  note_if_unknown(t, "/admin/v1/buckets?bucket=", "bucket", t->a->bucket);
  if (!t->a->user || !strchr(t->a->user, ':')) /* as in kofn:lifecycle, or a provider's user */
    note_if_unknown(t, "/admin/v1/users?name=", "user", t->a->user);
}

static int trace_poll(struct trace *t, bool last) {
  char path[sizeof t->path + 16];
  json_auto_t *doc = nullptr;
  snprintf(path, sizeof path, "%s%s", t->path, last ? "&stop=true" : "");
  const int status = cmd_ask(t->a->address, "GET", path, nullptr, &doc);
  const json_t *hosts = json_object_get(doc, "hosts"), *host;
  if (status != 200 || !hosts) return refusal_print(t, status, doc);
  const bool first = json_object_size(t->hosts) == 0;
  json_auto_t *records = json_array();
  size_t i, traced = 0;
  json_array_foreach(hosts, i, host) json_array_extend(records, json_object_get(host, "records"));
  records_print(t, records);
  json_array_foreach(hosts, i, host) traced += host_account(t, host);
  if (!first) return CMD_OK;
  note_unknown_names(t);
  fprintf(stderr, "kofn trace: tracing %zu of %zu hosts; press Ctrl-C to stop\n", traced,
          json_array_size(hosts));
  return CMD_OK;
}

/* ---- the past; t->hosts has each host's first page, with the latest "next" and "state" ---- */

static void page_take(struct trace *t, json_t *page) {
  json_t *host = json_object_get(t->hosts, text_of(page, "host"));
  if (!host) {
    json_object_set(t->hosts, text_of(page, "host"), page);
    return;
  }
  json_array_extend(json_object_get(host, "records"), json_object_get(page, "records"));
  json_object_set(host, "next", json_object_get(page, "next") ?: json_null());
  json_object_set(host, "state", json_object_get(page, "state"));
  if (number_of(page, "lost_ms"))
    json_object_set(host, "lost_ms", json_object_get(page, "lost_ms"));
}

/* Prints in order of time, until a host with further pages has no record left to compare. */
static void pages_print(struct trace *t) {
  for (;;) {
    json_t *first = nullptr, *host;
    const char *id, *first_time = nullptr;
    json_object_foreach(t->hosts, id, host) {
      json_t *records = json_object_get(host, "records");
      const char *time = text_or_null(json_array_get(records, 0), "time");
      if (!time && text_or_null(host, "next")) return;
      if (!time || (first && strcmp(time, first_time) >= 0)) continue;
      first = records;
      first_time = time;
    }
    if (!first) return;
    record_print(t, json_array_get(first, 0));
    json_array_remove(first, 0);
  }
}

/* Writes the request for the next pages. Returns false if no host has any. */
static bool pages_path(const struct trace *t, char path[ADMIN_PATH_BYTES_MAX]) {
  size_t len = (size_t)snprintf(path, ADMIN_PATH_BYTES_MAX, "%s", t->path);
  const char *id;
  json_t *host;
  json_object_foreach(t->hosts, id, host) {
    const char *next = text_or_null(host, "next");
    if (next && json_array_size(json_object_get(host, "records")) < HELD_RECORDS &&
        len + strlen(id) + strlen(next) + sizeof "&at.=" < ADMIN_PATH_BYTES_MAX)
      len += (size_t)snprintf(path + len, ADMIN_PATH_BYTES_MAX - len, "&at.%s=%s", id, next);
  }
  return len > strlen(t->path);
}

/* Says what the answer covers. With --json, that is one object. */
static int search_conclude(struct trace *t) {
  long long writes_ms = 0, reads_ms = 0;
  int result = CMD_OK;
  const char *id, *youngest = nullptr;
  json_t *host;
  json_object_foreach(t->hosts, id, host) {
    const long long writes = number_of(host, "writes_since_ms"),
                    reads = number_of(host, "reads_since_ms");
    const char *state = text_of(host, "state");
    const long long replaced_ms = number_of(host, "replaced_ms");
    if (replaced_ms > t->since_ms && writes >= replaced_ms) /* The old machine had the records. */
      json_object_set_new(host, "lost_ms", json_integer(MAX(number_of(host, "lost_ms"), writes)));
    if (writes > writes_ms) youngest = id;
    writes_ms = MAX(writes_ms, writes);
    reads_ms = MAX(reads_ms, reads);
    if (strcmp(state, "removed") == 0)
      fprintf(stderr, "kofn trace: note: host %s was removed, and its history with it\n", id);
    else if (strcmp(state, "ok") != 0)
      result = cmd_fail(CAUSE_UNAVAILABLE, INCOMPLETE "is missing: %s", id, state_words(state));
    else if (!writes || !reads)
      result = cmd_fail(CAUSE_FAILED,
                        INCOMPLETE "keeps no history; see server.history_bytes and its log", id);
    else if (number_of(host, "lost_ms"))
      result = cmd_fail(CAUSE_FAILED, INCOMPLETE "has lost records before %s", id,
                        time_iso(number_of(host, "lost_ms") + 1000).text);
  }
  if (!t->a->json && t->since_ms < writes_ms && json_object_size(t->hosts) > 1)
    fprintf(stderr, "kofn trace: note: host %s has the shortest history\n", youngest);
  if (!t->a->json && !t->shown && (t->a->object || t->a->access_key))
    fprintf(stderr, "kofn trace: note: check the spelling; only a whole %s matches\n",
            t->a->object ? "key without percent-encoding" : "access key");
  if (writes_ms && reads_ms)
    fprintf(stderr,
            t->a->json ? "{\"shown\": %lld, \"writes_since\": \"%s\", \"reads_since\": \"%s\"}\n"
                       : "kofn trace: %lld shown; the history reaches back to %s for writes, and "
                         "to %s for reads\n",
            t->shown, time_iso(writes_ms).text, time_iso(reads_ms).text);
  return result;
}

static int search_run(struct trace *t) {
  char path[ADMIN_PATH_BYTES_MAX];
  for (bool first = true; (pages_path(t, path) || first) && !ferror(stdout); first = false) {
    json_auto_t *doc = nullptr;
    const int status = cmd_ask(t->a->address, "GET", path, nullptr, &doc);
    json_t *pages = json_object_get(doc, "hosts"), *page;
    size_t i;
    if (status != 200 || !json_array_size(pages)) return refusal_print(t, status, doc);
    if (first && !t->a->json) note_unknown_names(t);
    json_array_foreach(pages, i, page) page_take(t, page);
    pages_print(t);
  }
  return output_check() ?: search_conclude(t);
}

/* ---- the command line ---- */

static bool filter_append(struct trace *t, const char *name, const char *value) {
  if (!value || (value[0] && cmd_path_add(t->path, sizeof t->path, name, value))) return true;
  cmd_misused("trace", "--%s is %s", strcmp(name, "access_key") ? name : "access-key",
              value[0] ? "too long" : "empty");
  return false;
}

static bool time_parse(const char *option, const char *text, uint64_t *ret_ms) {
  if (!text || config_parse_time(text, ret_ms) == 0) return true;
  cmd_misused("trace", "%s needs a time such as 500ms or 2s, not `%s`", option, text);
  return false;
}

int cmd_trace(const struct cmd_args *a) {
  json_auto_t *hosts = json_object();
  struct trace t = {a, .hosts = hosts};
  uint64_t min_ms = 0, timeout_ms = UINT64_MAX;
  unsigned long long session;
  if (!time_parse("--min-duration", a->min_duration, &min_ms) ||
      !time_parse("--timeout", a->timeout, &timeout_ms))
    return CMD_REFUSED;
  const int64_t now_ms = (int64_t)realtime_ms();
  int64_t since_ms = 0;
  const char *fault = a->since ? moment_parse(a->since, now_ms, &since_ms) : nullptr;
  if (fault || since_ms > now_ms)
    return cmd_misused("trace", "--since `%s` %s", a->since, fault ?: "is in the future");
  if (a->since && a->timeout)
    return cmd_misused("trace", "--timeout is for a trace without --since");
  if (!random_is_available()) return CMD_FAILED;
  random_fill(&session, sizeof session);
  snprintf(t.path, sizeof t.path, "/admin/v1/%s?session=%llx&min_ms=%llu",
           a->since ? "history" : "trace", session, (unsigned long long)min_ms);
  char since[24];
  t.since_ms = since_ms;
  snprintf(since, sizeof since, "%lld", (long long)since_ms);
  const char *object = a->object;
  if (slice_starts_with(slice_str(object), SLICE_LIT("s3://"))) object += strlen("s3://");
  if (object && object[0] == '/' && object[1] && strchr(object + 2, '/'))
    object++; /* as it is printed */
  if (!filter_append(&t, "since_ms", a->since ? since : nullptr) ||
      !filter_append(&t, "bucket", a->bucket) || !filter_append(&t, "user", a->user) ||
      !filter_append(&t, "object", object) || !filter_append(&t, "access_key", a->access_key) ||
      !filter_append(&t, "status", a->status))
    return CMD_REFUSED;
  if (a->since) return search_run(&t);

  /* The first signal lets a last poll fetch the remaining records and close the sessions. */
  const struct sigaction stop = {.sa_handler = on_signal, .sa_flags = SA_RESTART | SA_RESETHAND};
  sigaction(SIGINT, &stop, nullptr);
  sigaction(SIGTERM, &stop, nullptr);
  signal(SIGPIPE, SIG_IGN);
  const uint64_t began_ms = monotonic_ms();
  for (bool last = false; !last;) {
    const long long before = t.shown;
    last = stopped || ferror(stdout) || monotonic_ms() - began_ms >= timeout_ms;
    const int result = trace_poll(&t, last);
    if (result != CMD_OK) return result;
    if (!last && t.shown - before < BUSY_RECORDS) usleep(ANSWER_POLL_US);
  }
  if (output_check() != CMD_OK) return CMD_FAILED;
  fprintf(cmd_errors(), "kofn trace: %lld shown, %lld dropped%s\n", t.shown, t.dropped,
          t.has_gaps ? "; not every host was traced all the time" : "");
  return t.dropped || t.has_gaps ? CMD_FAILED : CMD_OK;
}
