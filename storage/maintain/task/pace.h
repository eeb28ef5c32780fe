/* pace.h: the bandwidth that the tasks of one host share.
 *
 * With a fixed bandwidth, each byte moves the time at which work may go on. With `auto`, only the
 * permits limit the work here, and share.h makes it give way to clients. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_PACE_H
#define KOFN_STORAGE_MAINTAIN_TASK_PACE_H

#include "storage/fiber/fiber.h"
#include "storage/object/layer.h"

struct runner;

/* Heal and scrub take a permit for each row that they work on, and another for a chunk file. */
enum permit { PERMIT_ROW, PERMIT_FILE, PERMITS };

struct pace {
  uint64_t bandwidth; /* 0: nothing begins */
  uint64_t rate;      /* the last one but 0, at which work that has begun goes on */
  unsigned held[PERMITS];
  struct list waiting[PERMITS];
  struct env_timer timer;
  uint64_t resume_us; /* no work starts before this */
  uint64_t spent_bytes;
};

void pace_open(struct runner *r);
/* Returns how many of PERMIT_FILE a chunk needs. This bounds the bytes that are in flight. */
unsigned pace_file_permits(uint64_t chunk_bytes);
/* Waits for permits, and returns how many it got, up to `most`. Waiting fibers share those for rows
 * evenly, and get those for a file all at once. Only a cancelled fiber gets none. */
_waits_ unsigned pace_take(struct runner *r, enum permit kind, unsigned most);
void pace_give(struct runner *r, enum permit kind, unsigned count);
/* Counts bytes that were read, and returns how long to pause before reading more. */
uint64_t pace_spend(struct runner *r, uint64_t bytes);
void pace_set(struct runner *r, uint64_t bandwidth);

/* Returns whether the bandwidth has set the pace while the host spent so many bytes. */
bool pace_is_throttled(const struct runner *r, uint64_t spent_bytes, uint64_t ms);

#endif
