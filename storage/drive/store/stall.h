/* stall.h: tells a drive that is slow or hangs by how long its threads have been at their work.
 *
 * A disk that hangs returns no error, and its warm index still answers reads. Each lane therefore
 * notes when it began its job, and any thread may ask without waiting for the disk. A read on an
 * event loop is noted only once another thread has taken that loop over, so a quick one costs
 * nothing. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STALL_H
#define KOFN_STORAGE_DRIVE_STORE_STALL_H

#include <stdatomic.h>
#include <stdint.h>

#define STALL_LANES_MAX 65
#define STALL_SLOW_MS 2000
#define STALL_SLOW_SHOWN_MS 60000
#define STALL_HANGS_MS 30000 /* as long as the kernel gives a disk for a command */

struct stall_takeover {
  struct stall_takeover *next;
  uint64_t began_ms;
};

struct stall_watch {
  const char *name; /* of the drive, for the log */
  unsigned lane_count;
  _Atomic uint64_t wrote_ms, slow_ms, slow_seen_ms, slow_jobs;
  struct stall_takeover *takeovers; /* the reads that still run, oldest first */
  _Atomic uint64_t takeover_began_ms, takeover_count;
  atomic_bool hang_told;
  _Atomic uint64_t began_ms[STALL_LANES_MAX]; /* 0: the lane is idle */
};

struct stall {
  uint64_t busy_ms;    /* how long the oldest running job has taken */
  uint64_t stalled_ms; /* the part of that time since the last write of any lane ended */
  uint64_t slow_jobs;  /* those that have taken STALL_SLOW_MS, since the drive was opened */
  uint64_t takeovers;  /* reads during which their event loop was taken over */
  bool slow;           /* One of them runs, or has ended lately. */
  bool hangs;
};

/* All times are those of one monotonic clock, and above 0. Each lane calls these two. */
void stall_begin(struct stall_watch *w, unsigned lane, uint64_t now_ms);
void stall_end(struct stall_watch *w, unsigned lane, bool wrote, uint64_t now_ms);
/* An event loop calls these two for the read that its former thread is in. It embeds `t`. */
void stall_takeover_begin(struct stall_watch *w, struct stall_takeover *t, uint64_t now_ms);
void stall_takeover_end(struct stall_watch *w, struct stall_takeover *t, uint64_t now_ms);
/* The first caller that finds a slow job or a hang logs it. */
struct stall stall_of(struct stall_watch *w, uint64_t now_ms);

#endif
