/* standby.h: lets another thread take an event loop over when its thread waits for a disk.
 *
 * A read of cached pages costs far less than waking a thread, but nothing tells beforehand whether
 * a page of a map is cached, or whether the file system will wait for a lock. So the loop's thread
 * makes such a call itself, and a standby thread watches it. If the call lasts, the standby goes on
 * with the loop. The first thread becomes a standby when its call returns. */
#ifndef KOFN_STORAGE_LOOP_STANDBY_H
#define KOFN_STORAGE_LOOP_STANDBY_H

#include "config/base/base.h"

#define STANDBY_AFTER_MS 20 /* A call holds the loop for at most twice as long. */

struct standby;

enum standby_turn {
  STANDBY_GO_ON,
  STANDBY_REPLACED, /* standby_call has returned false */
  STANDBY_OVER,
};

/* Calls `turn` until it returns STANDBY_OVER, on one thread at a time, and begins on this one.
 * Returns when all other threads have ended. */
void standby_run(enum standby_turn (*turn)(struct standby *s, void *arg), void *arg);

/* Runs `call` inside a turn, at a point where another thread could begin the next turn. Returns
 * false if one has. The caller then must not touch the loop again, and ends its turn at once. */
_must_check_ bool standby_call(struct standby *s, void (*call)(void *arg), void *arg);

#endif
