/* migrations.c: see migrations.h. */
#include "server/host/migrations.h"

#include "config/base/log.h"
#include "config/util/backoff.h"
#include "server/host/host.h"
#include "server/identity/directory/tombstones.h"

static constexpr uint64_t RETRY_MS = 500;
static constexpr uint64_t RETRY_MS_MAX = 60000;
static constexpr unsigned RETRIES_QUIET = 4; /* Reads fail while the hosts connect. */

static _waits_ const char *removed_users_reserve(struct worker *w) {
  const int err = tombstones_survey(w->users);
  return err < 0 ? err_words(err) : nullptr;
}

/* A start after the migrations would take unrecorded users for new ones. */
static _waits_ const char *configured_users_admit(struct worker *w) {
  fiber_join(&w->recorder);
  return nullptr;
}

static const struct migration {
  const char *name;
  /* It waits, and returns NULL, or why it has to be repeated. */
  const char *(*run)(struct worker *w);
} migrations[] = {
    {"reserve the names of removed users", removed_users_reserve},
    {"record the configured users", configured_users_admit},
};

/* Returns false if the host stops. */
static _waits_ bool migration_complete(const struct migration *m, struct worker *w) {
  for (unsigned retries = 0;; retries++) {
    const char *why = m->run(w);
    if (fiber_cancelled()) return false;
    if (!why) return true;
    if (retries == RETRIES_QUIET) log_warn("upgrade", "cannot yet %s: %s", m->name, why);
    if (fiber_sleep(backoff_ms(RETRY_MS, RETRY_MS_MAX, retries)) < 0) return false;
  }
}

_waits_ void migrations_run(void *worker) {
  struct worker *w = worker;
  if (!cluster_upgrade_is_pending(w->host->cluster)) return;
  /* A new cluster runs them too, but is no upgrade to its operator. */
  const enum log_level level = cluster_first_sizes(w->host->cluster) ? LOG_DEBUG : LOG_INFO;
  for (size_t i = 0; i < ARRAY_LEN(migrations); i++) {
    log_line(level, "upgrade", "migration %zu of %zu: %s", i + 1, ARRAY_LEN(migrations),
             migrations[i].name);
    if (!migration_complete(&migrations[i], w)) return;
  }
  cluster_upgrade_done(w->host->cluster);
  log_line(level, "upgrade", "all migrations are complete");
}
