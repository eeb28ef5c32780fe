/* buf_pool.h: one loop's stripe buffers under a budget (docs/internals/architecture.md).
 *
 * The budget counts buffers that are handed out and buffers that are cached. Sizes are rounded up
 * to classes (4 KiB, then powers of two and one and a half times them); a buffer that comes back is
 * kept warm in its class, and given back to the kernel after BUF_IDLE_MS, or earlier where another
 * class needs the room. Waiters are served in order, unless they yield. All calls must run on the
 * loop's thread. A request that waits for a buffer does not read its socket, so TCP slows the
 * client down.
 *
 * A *short* buffer does not queue if there is room for it, and longer ones leave a sixteenth of the
 * budget free. Long transfers therefore cannot delay requests for small objects.
 *
 * buf_pool_try may go beyond the budget with a *loan* from the host's reserve. What the pool has
 * not needed for BUF_LOAN_MS goes back. */
#ifndef KOFN_STORAGE_LOOP_BUF_POOL_H
#define KOFN_STORAGE_LOOP_BUF_POOL_H

#include "storage/loop/env_uv.h"

#define BUF_IDLE_MS 10000
#define BUF_LOAN_MS 100
#define BUF_YIELD_MS 10000 /* for so long, later waiters overtake one that yields */
#define BUF_PAGE_BYTES 4096u
#define BUF_CLASS_COUNT 64
#define BUF_SHORT_BYTES (48u << 10)      /* less than any stripe of the default unit */
#define BUF_SHARED_BUDGET_MIN (4u << 20) /* A smaller budget has no share for short buffers. */

struct buf_pool {
  struct env *env;                  /* timers and the clock; not its buffers */
  void (*kick)(struct buf_pool *p); /* asks for buf_pool_deliver, later, outside this call */
  uint64_t budget, held, out;       /* bytes: the limit; mapped; mapped and handed out */
  uint64_t first_budget;            /* decides what a size costs, also after the budget is raised */
  uint64_t held_max, waits, timeouts;
  struct list free[BUF_CLASS_COUNT]; /* of a class, warmest first */
  struct list lru;                   /* all cached buffers, longest idle first */
  struct list waiting;               /* env_buf_wait, in order */
  struct list ready;                 /* env_buf_wait with a result to deliver */
  struct env_timer idle_timer;
  struct buf_reserve *reserve; /* or NULL */
  uint64_t loan;
  uint64_t out_max; /* since the loan timer started */
  struct env_timer loan_timer;
};

void buf_pool_init(struct buf_pool *p, struct env *env, uint64_t budget,
                   void (*kick)(struct buf_pool *p));
/* Frees the cache. No request may be waiting and no buffer may be in use. */
void buf_pool_clear(struct buf_pool *p);
bool buf_pool_get(struct buf_pool *p, struct env_buf_wait *w);
/* Returns what is free of three quarters of the budget, of the loan and of the reserve. While a
 * request waits that is 0. */
size_t buf_pool_spare(const struct buf_pool *p);
/* Takes a buffer without waiting, if so much is spare. */
bool buf_pool_try(struct buf_pool *p, size_t size, struct env_buf *ret_buf);
void buf_pool_shrink(struct buf_pool *p, struct env_buf *buf, size_t size);
void buf_pool_cancel(struct buf_pool *p, struct env_buf_wait *w);
void buf_pool_put(struct buf_pool *p, struct env_buf *buf);
/* Runs the `ready` callbacks that are due. */
void buf_pool_deliver(struct buf_pool *p);

#endif
