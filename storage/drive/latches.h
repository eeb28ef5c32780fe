/* latches.h: one drive's queues of the writers of each key (docs/internals/latches.md).
 *
 * The table is only in memory, and no rule of the drive reads it. Any thread may use it. Serve the
 * requests of one connection in their order of arrival, and not behind the disk. */
#ifndef KOFN_STORAGE_DRIVE_LATCHES_H
#define KOFN_STORAGE_DRIVE_LATCHES_H

#include <pthread.h>

#include "storage/protocol/message.h"

#define LATCHES_CHAINS 256
#define LATCHES_MAX 65536 /* Further requests are answered, but not remembered. */

struct latches {
  pthread_mutex_t mutex;
  struct latch_entry *chains[LATCHES_CHAINS];
  unsigned count;
  uint64_t released_hlc;
};
#define LATCHES_EMPTY ((struct latches){.mutex = PTHREAD_MUTEX_INITIALIZER})

/* Applies req->latch, whatever the verb. */
struct latch_reply latches_serve(struct latches *table, const struct peer_request *req,
                                 uint64_t now_ms);
/* Frees all entries. No other thread may use the table meanwhile. */
void latches_clear(struct latches *table);

#endif
