/* trace.c: `kofn trace` polls GET /admin/v1/trace and prints the records of all hosts.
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
#include "server/cmd/cmd.h"

#define BUSY_RECORDS 100 /* After an answer with this many, the next poll follows at once. */

struct trace {
  const struct cmd_args *a;
  char path[ADMIN_PATH_BYTES_MAX];
  json_t *hosts; /* by id: the last "state", "started_ms" and "matched" */
  long long shown, dropped;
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

static void record_print(const json_t *r) {
  const char *user = text_of(r, "requester"), *request = text_of(r, "request_uri");
  const char *protocol = strrchr(request, ' ');
  printf("%s %s %lld %5lld ms %s %s ", text_of(r, "time"), text_of(r, "host_id"),
         number_of(r, "http_status"), number_of(r, "total_time"), text_of(r, "remote_ip"),
         user[0] ? user : "-");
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
  if (text_of(r, "error_code")[0]) printf("  %s", text_of(r, "error_code"));
  if (text_of(r, "reason")[0]) printf(": %s", text_of(r, "reason"));
  if (text_of(r, "access_key")[0]) printf("  (access key %s)", text_of(r, "access_key"));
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
  for (size_t i = 0; i < count; i++) {
    if (t->a->json) {
      json_dumpf(sorted[i].fields, stdout, JSON_COMPACT);
      putchar('\n');
    } else {
      record_print(sorted[i].fields);
    }
  }
  fflush(stdout);
  t->shown += (long long)count;
}

/* ---- what is missing ---- */

static const char *state_words(const char *state) {
  static const char *const words[][2] = {{"offline", "it is offline"},
                                         {"busy", "too many other traces are running"}};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (strcmp(state, words[i][0]) == 0) return words[i][1];
  return "it does not answer";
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

/* ---- the command ---- */

static int refusal_print(const struct trace *t, int status, const json_t *doc) {
  if (status == 400) return cmd_misused("trace", "%s", text_of(doc, "error"));
  return cmd_answer_fail_at(t->a->address, status, doc);
}

/* A misspelled filter would look like an idle cluster. */
static void note_if_unknown(const struct trace *t, const char *route, const char *what,
                            const char *name) {
  char path[ADMIN_PATH_BYTES_MAX];
  json_auto_t *doc = nullptr;
  snprintf(path, sizeof path, "/admin/v1/%s", route);
  if (name && cmd_path_append(path, sizeof path, name) &&
      cmd_ask(t->a->address, "GET", path, nullptr, &doc) == 404)
    fprintf(stderr, "kofn trace: note: `kofn %s list` has no %s `%s`\n", what, what, name);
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
  note_if_unknown(t, "buckets?bucket=", "bucket", t->a->bucket);
  note_if_unknown(t, "users?name=", "user", t->a->user);
  fprintf(stderr, "kofn trace: tracing %zu of %zu hosts; press Ctrl-C to stop\n", traced,
          json_array_size(hosts));
  return CMD_OK;
}

static bool filter_append(struct trace *t, const char *name, const char *value) {
  const size_t len = strlen(t->path);
  if (!value) return true;
  snprintf(t->path + len, sizeof t->path - len, "&%s=", name);
  if (value[0] && cmd_path_append(t->path, sizeof t->path, value)) return true;
  cmd_misused("trace", "--%s is %s", name, value[0] ? "too long" : "empty");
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
  if (!random_is_available()) return CMD_FAILED;
  random_fill(&session, sizeof session);
  snprintf(t.path, sizeof t.path, "/admin/v1/trace?session=%llx&min_ms=%llu", session,
           (unsigned long long)min_ms);
  if (!filter_append(&t, "bucket", a->bucket) || !filter_append(&t, "user", a->user) ||
      !filter_append(&t, "status", a->status))
    return CMD_REFUSED;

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
  if (ferror(stdout))
    return cmd_fail(CAUSE_FAILED, "kofn trace: stopped, because its output is closed or full");
  fprintf(stderr, "kofn trace: %lld shown, %lld dropped%s\n", t.shown, t.dropped,
          t.has_gaps ? "; not every host was traced all the time" : "");
  return t.dropped || t.has_gaps ? CMD_FAILED : CMD_OK;
}
