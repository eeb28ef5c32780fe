/* scrub_meter.h: measures how fast a drive's scrub reads, and how many bytes it has left.
 *
 * Only the time within pages counts, because a regular scrub rests between them. The measurement
 * starts again at the first chunk outside the index, since rows say little about the disk. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_SCRUB_METER_H
#define KOFN_STORAGE_MAINTAIN_TASK_SCRUB_METER_H

#include "storage/protocol/maintain.h"
#include "storage/protocol/wire/work_report.h"

struct runner;

struct scrub_meter {
  uint64_t number; /* of the scrub */
  bool in_page, in_chunks;
  uint64_t due_wall_ms;      /* when a regular scrub is scheduled to end, or 0 */
  uint64_t bytes_left;       /* as in struct scrub_report */
  uint64_t rows_first, rows; /* that were finished when this meter started, and that are now */
  uint64_t bytes;            /* read since then */
  uint64_t ticked_ms, ticked_spent_bytes;
  struct scrub_sample {
    uint64_t rows, bytes, ms;
    uint64_t spent_bytes; /* by the whole host */
  } sample, earlier;      /* `earlier` serves until `sample` is long enough. */
};

/* `s->cursor` is that of the page. */
void scrub_meter_begin_page(struct scrub_meter *m, const struct runner *r,
                            const struct scrub_state *s);
void scrub_meter_end_page(struct scrub_meter *m, const struct runner *r);
void scrub_meter_note_row(struct scrub_meter *m, const struct runner *r, unsigned record_type);
void scrub_meter_note_bytes(struct scrub_meter *m, uint64_t bytes);
void scrub_meter_forget_rate(struct scrub_meter *m, const struct runner *r);
/* The rate is 0 if it is not known. */
struct scrub_report scrub_meter_report(const struct scrub_meter *m, const struct runner *r);

#endif
