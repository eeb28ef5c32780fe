/* share.h: how repair shares each drive with the clients, at the bandwidth `auto`.
 *
 * A drive's *load* is the mean number of clients' requests that are at it. Below one half, repair
 * is not held back. Above, the drive is *busy*, and admits repair in proportion to its load: a disk
 * divides its time among the requests in its queue, so repair gets about the same part of it under
 * any load. Where the proportion allows less than one job, the drive rests between jobs. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_SHARE_H
#define KOFN_STORAGE_MAINTAIN_TASK_SHARE_H

#include "storage/maintain/task/pace.h"

/* Admits one job to the drives that it uses. */
struct share_ticket {
  enum permit kind;
  bool urgent;    /* The object has no redundancy left. */
  unsigned hosts; /* So many hosts do such jobs at these drives, and divide the share. */
  unsigned drive_count;
  uint16_t drives[2 * MAP_SLOTS_MAX];
  bool far; /* The job spends much of its time on the network. */

  /* The rest is private to share.c. */
  bool admitted;
  uint64_t resumed_ms;
  struct list link;
  struct fiber_cond wakeup;
};

struct share {
  struct list waiting;
  struct env_timer timer;
  uint64_t pass; /* counts the looks at `waiting` */
  struct shared_drive {
    bool heard;
    uint64_t client_ms, heard_ms; /* at the start of the window */
    double load;                  /* 0 unless it is busy */
    bool crowded;                 /* Repair ran at full width when it became busy. */
    uint64_t busy_since_ms, busy_until_ms, calm_until_ms;
    struct share_class {
      unsigned jobs;
      uint64_t resume_ms, refused_pass;
    } classes[PERMITS][2]; /* by kind and urgency */
  } drives[MAP_DRIVES_MAX];
};

void share_open(struct runner *r);
/* Notes the count of a drive's reply (struct peer_look). */
void share_heard(struct runner *r, unsigned drive, uint64_t client_ms);
bool share_is_busy(const struct runner *r, unsigned drive);
void share_add_drives(struct share_ticket *t, const struct key_place *place, uint32_t slots);
/* Admits the job if that needs no wait. */
bool share_try(struct runner *r, struct share_ticket *t);
/* Waits until all drives admit the job, or the fiber is cancelled. */
_waits_ void share_enter(struct runner *r, struct share_ticket *t);
/* Returns how long a long job must pause after one of its steps. */
uint64_t share_pause_ms(struct runner *r, struct share_ticket *t);
/* Returns how long to rest after a page that only scanned a drive's index. */
uint64_t share_scan_rest_ms(const struct runner *r, unsigned drive, uint64_t took_ms);
/* Does nothing unless the job was admitted. */
void share_leave(struct runner *r, struct share_ticket *t);

#endif
