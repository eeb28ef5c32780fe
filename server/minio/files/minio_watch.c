/* minio_watch.c: see minio_watch.h. */
#include "server/minio/files/minio_watch.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/util/clock.h"
#include "server/minio/files/minio_files.h"

#define PAUSE_MS 3000
#define PAUSE_PER_WORK 20 /* The thread sleeps at least so many times as long as it has worked. */
#define SURVEYS_MS (5 * 60 * 1000)
#define SURVEY_VERSIONS_MAX 10000

static bool volume_matches(const struct minio_watch *w, const char *volume) {
  if (!hash_set_has(w->record.stamps, minio_files_stamp(volume))) return false;
  if (monotonic_ms() >= w->surveys_until_ms) return true;
  json_auto_t *buckets = json_object();
  const struct minio_survey survey = minio_files_survey(volume, buckets);
  return survey.err < 0 || hash_set_has(w->record.fingerprints, survey.fingerprint);
}

/* Returns NULL if no volume has changed. A removal retires a volume before it deletes there. */
static const char *change_find(struct minio_watch *w) {
  for (unsigned i = 0; i < w->volumes->count; i++) {
    const char *volume = w->volumes->paths[i];
    if (w->is_gone[i] || volume_matches(w, volume)) continue;
    if (minio_files_state(volume) == MINIO_FILES_PRESENT) return volume;
    w->is_gone[i] = true;
  }
  return nullptr;
}

/* Looks again under the lock, because a removal may just be retiring the volume. A record without
 * stamps makes the next start survey the files, whichever comparison has found the change. */
static void change_confirm(struct minio_watch *w) {
  const int lock = move_lock(w->volumes);
  if (lock == -EWOULDBLOCK) return;
  struct move_record stored;
  move_record_load(w->volumes, &stored);
  const char *volume = change_find(w);
  if (volume) {
    json_object_clear(stored.stamps);
    const int err = stored.serial ? move_record_store(w->volumes, &stored) : 0;
    if (err < 0) log_warn("move", "cannot write the record of the migration: %s", err_words(err));
    log_warn("move",
             "MinIO has written to %s since the migration, and kofn does not serve those changes. "
             "Stop MinIO and restart kofn, which then migrates what is new",
             volume);
    w->changed_volume = volume;
    w->changed = true;
  }
  move_record_free(&stored);
  if (lock >= 0) close(lock);
}

static bool watch_sleep(struct minio_watch *w, uint64_t ms) {
  const uint64_t until_ms = monotonic_ms() + ms;
  const struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000};
  return sem_clockwait(&w->stop, CLOCK_MONOTONIC, &until) < 0;
}

static void *watch_run(void *arg) {
  struct minio_watch *w = arg;
  for (uint64_t work_ms = 0; watch_sleep(w, MAX(work_ms * PAUSE_PER_WORK, (uint64_t)PAUSE_MS));) {
    const uint64_t began_ms = monotonic_ms();
    const bool suspect = !w->changed && change_find(w);
    work_ms = began_ms < w->surveys_until_ms && !suspect ? monotonic_ms() - began_ms : 0;
    if (suspect) change_confirm(w);
    if (w->changed) w->changed = minio_files_state(w->changed_volume) == MINIO_FILES_PRESENT;
  }
  return nullptr;
}

void minio_watch_start(struct minio_watch *w, const struct dirs *volumes, bool has_surveyed) {
  if (!minio_files_any_is(volumes, MINIO_FILES_PRESENT)) return;
  w->volumes = volumes;
  move_record_load(volumes, &w->record);
  if (has_surveyed && w->record.concluded && w->record.versions <= SURVEY_VERSIONS_MAX)
    w->surveys_until_ms = monotonic_ms() + SURVEYS_MS;
  sem_init(&w->stop, 0, 0);
  sigset_t all, before; /* The signals are for the main thread. */
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const int err = -pthread_create(&w->thread, nullptr, watch_run, w);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  w->runs = err == 0;
  if (err < 0) log_warn("move", "cannot watch MinIO's files for changes: %s", err_words(err));
}

void minio_watch_stop(struct minio_watch *w) {
  if (w->runs) {
    sem_post(&w->stop);
    pthread_join(w->thread, nullptr);
  }
  move_record_free(&w->record);
}
