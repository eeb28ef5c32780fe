/* env_uv.h: implements struct env with one libuv loop, its buffer pool and the shared CPU lanes. */
#ifndef KOFN_STORAGE_LOOP_ENV_UV_H
#define KOFN_STORAGE_LOOP_ENV_UV_H

#include <uv.h>

#include "storage/loop/wall_clock.h"
#include "storage/object/env.h"

/* Work of up to this many bytes costs less than waking a thread, so it runs on the loop. It is
 * deferred and never runs inside the submitting call. */
#define ENV_INLINE_WORK_BYTES (32u << 10)

/* CPU threads, shared by all loops of the process. */
struct cpu_lanes;
_must_check_ int cpu_lanes_start(unsigned threads, struct cpu_lanes **ret_lanes);
void cpu_lanes_stop(struct cpu_lanes *lanes);

/* A mailbox carries items from any thread to one loop, in order, through a single uv_async. */
struct mailbox;
_must_check_ int mailbox_open(uv_loop_t *loop, struct mailbox **ret_box);
/* Any thread may post mail, and `deliver` runs on the loop. The caller embeds the item, which must
 * not be in the mailbox already. */
struct mail {
  void (*deliver)(struct mail *m);
  struct list link;
};
void mailbox_post(struct mailbox *box, struct mail *m);
/* Closes the mailbox, which the loop frees in its next turn. Call this on the loop, and post
 * nothing afterwards. */
void mailbox_close(struct mailbox *box);

struct env_uv;
/* `buffer_bytes` is the most stripe-buffer memory this loop ever holds. Buffers are mmap'ed,
 * touched when first used, kept warm in size classes, and given back to the kernel (MADV_DONTNEED
 * or munmap) when idle for 10 s. */
_must_check_ int env_uv_open(uv_loop_t *loop, struct cpu_lanes *lanes, uint64_t buffer_bytes,
                             struct env_uv **ret_env);
/* Raises that limit to at least `buffer_bytes`. No thread may be in env_uv_stats_get. */
void env_uv_raise_buffers(struct env_uv *e, uint64_t buffer_bytes);
/* Buffer memory that the loops of a host share. One loop may need more than its part, to keep a
 * long line full. Any thread may read the figures with an atomic load. */
struct buf_reserve {
  uint64_t bytes, lent, lent_max;
};
/* Lets the loop borrow for buffers that it can do without. `reserve` must outlive it. */
void env_uv_share_buffers(struct env_uv *e, struct buf_reserve *reserve);
struct env *env_uv_env(struct env_uv *e);
struct mailbox *env_uv_mailbox(struct env_uv *e);
uv_loop_t *env_uv_loop(struct env_uv *e);
/* Runs the loop until `over` holds. The loop may move to another thread meanwhile (standby.h). */
void env_uv_run(struct env_uv *e, bool (*over)(void *arg), void *arg);
/* The loop calls `run` once at the end of this turn, before it waits for events. The caller embeds
 * the struct, zeroed except for `run`. Scheduling it again before it runs has no effect. */
struct env_uv_turn {
  bool (*run)(struct env_uv_turn *t);
  struct list link;
};
void env_uv_turn_end(struct env_uv *e, struct env_uv_turn *t);
/* Makes a call that may wait for a disk, inside such a `run`. Returns false if another thread has
 * taken the loop over meanwhile, which begins by calling `run` again. The first `run` then may only
 * post mail, and returns false; otherwise it returns true. */
_must_check_ bool env_uv_may_wait(struct env_uv *e, void (*call)(void *arg), void *arg);
/* Closes the env's handles; run the loop once more afterwards. No work, timer or buffer may be
 * outstanding. */
void env_uv_close(struct env_uv *e);

/* Any thread may read these figures. buffer_bytes is the memory mapped now (in use or cached), _max
 * is its limit, and _peak is its highest value. The last two leave the reserve out. */
struct env_uv_stats {
  uint64_t buffer_bytes, buffer_bytes_max, buffer_bytes_peak;
  uint64_t buffer_waits, buffer_timeouts, works_lane, works_loop;
};
void env_uv_stats_get(const struct env_uv *e, struct env_uv_stats *ret);

#endif
