/* visit.c: keeps a drive's store open while threads read it (see internal.h).
 *
 * A read can hang for as long as its disk does, so the thread that closes the drive sleeps. All
 * drives share one condition, because a drive may be freed as soon as its count is zero. */
#include <pthread.h>

#include "storage/drive/internal.h"

#define VISITS_AWAITED (1u << 31) /* a flag beside the count in drive.visitors */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t visit_ended = PTHREAD_COND_INITIALIZER;

void drive_visit_begin(struct drive *d) {
  atomic_fetch_add(&d->visitors, 1);
}

void drive_visit_end(struct drive *d) {
  if (atomic_fetch_sub(&d->visitors, 1) != (VISITS_AWAITED | 1)) return;
  pthread_mutex_lock(&mutex);
  pthread_cond_broadcast(&visit_ended);
  pthread_mutex_unlock(&mutex);
}

void drive_visits_wait(struct drive *d) {
  pthread_mutex_lock(&mutex);
  atomic_fetch_or(&d->visitors, VISITS_AWAITED);
  while (atomic_load(&d->visitors) != VISITS_AWAITED) pthread_cond_wait(&visit_ended, &mutex);
  atomic_fetch_and(&d->visitors, ~VISITS_AWAITED);
  pthread_mutex_unlock(&mutex);
}
