/* live.c: see live.h. */
#include "server/host/live.h"

#include <stdatomic.h>

#include "server/managed/tree.h"
#include "server/throttle/throttle.h"

bool live_has_field(const struct field *f) {
  static const char *const names[] = {"log_level",      "log_format",        "audit_log",
                                      "access_log",     "access_log_format", "bucket_log_interval",
                                      "trusted_proxies"};
  bool found = false;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) found |= strcmp(f->name, names[i]) == 0;
  for (enum throttle_limit l = 0; l < THROTTLE_LIMITS; l++)
    found |= strcmp(f->name, throttle_field(l)) == 0;
  return found;
}

static bool differ(const char *a, const char *b) {
  return !slice_eq(slice_str(a), slice_str(b));
}

static const char *destination(const struct config *s, size_t log) {
  return log ? s->server.audit_log : s->server.access_log;
}

static bool moves(const struct live_logs *l, size_t log) {
  return l->next->file && differ(destination(l->before, log), destination(l->next, log));
}

int live_open(void *logs) {
  struct live_logs *l = logs;
  for (size_t log = 0; log < ARRAY_LEN(l->files); log++) {
    const char *to = moves(l, log) ? destination(l->next, log) : nullptr;
    const int err = to ? log_file_open(to[0] == '/' ? to : nullptr, &l->files[log]) : 0;
    if (err < 0)
      return config_refuse(l->error, "server.%s_log: cannot open %.800s: %s",
                           log ? "audit" : "access", to, err_words(err));
  }
  return 0;
}

int live_close(void *logs) {
  struct live_logs *l = logs;
  for (size_t log = 0; log < ARRAY_LEN(l->files); log++) log_file_close(TAKE(l->files[log]));
  return 0;
}

void live_switch(struct host *h, struct live_logs *l) {
  const struct config *before = l->before, *next = l->next;
  if (!next->file) return; /* These fields then come from variables, which cannot change. */
  if (moves(l, 0)) l->files[0] = atomic_exchange(&h->logs.access, l->files[0]);
  if (moves(l, 1)) l->files[1] = atomic_exchange(&h->logs.audit, l->files[1]);
  if (before->server.log_level != next->server.log_level) log_level_set(next->server.log_level);
  if (differ(before->server.log_format, next->server.log_format))
    log_json_set(!differ(next->server.log_format, "json"));
  if (differ(before->server.access_log_format, next->server.access_log_format))
    h->logs.access_json = !differ(next->server.access_log_format, "json");
  throttle_configure(h->throttle, next);
}
