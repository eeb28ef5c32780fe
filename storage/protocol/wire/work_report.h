/* work_report.h: what a host tells the others about the progress of its background work. */
#ifndef KOFN_STORAGE_PROTOCOL_WIRE_WORK_REPORT_H
#define KOFN_STORAGE_PROTOCOL_WIRE_WORK_REPORT_H

#include "config/base/bytes.h"
#include "storage/protocol/message.h"

#define WORK_WORDS_BYTES_MAX 320
#define WORK_SCRUBS_MAX 64u /* Further drives of a host have no estimate. */

/* These values travel. */
enum work_kind { KIND_HEAL, KIND_SCRUB, KIND_REBALANCE, KIND_LIFECYCLE, WORK_KINDS };

struct heal_amount {
  uint64_t entries; /* that leave the queue */
  uint64_t rows;    /* that are stored ahead of their chunks */
  uint64_t bytes;   /* of objects */
};

struct scrub_report {
  uint16_t drive;
  uint32_t row_bytes; /* what a row counts for in the rate */
  uint64_t bytes_per_second;
  uint64_t bytes_read, bytes_left; /* of chunks; the latter may be WORK_BYTES_UNKNOWN */
  uint64_t scheduled_ms;           /* A regular scrub spreads its remaining rows over this time. */
};

struct work_report {
  bool heard;
  struct work_stall {
    uint64_t ms; /* since the work was due and last advanced */
    char cause[WORK_WORDS_BYTES_MAX];
  } stalls[WORK_KINDS];
  uint64_t bandwidth;
  bool throttled;                /* The bandwidth sets the pace, and not the drives. */
  enum heal_reason aside_reason; /* the latest */
  struct heal_amount healed;     /* in the last `healed_ms` */
  uint64_t healed_ms;
  uint64_t unfinished_bytes; /* rebuilt, of objects that are still queued */
  unsigned scrub_count;
  struct scrub_report scrubs[WORK_SCRUBS_MAX];
};

const char *work_kind_name(enum work_kind kind);
void work_report_put(struct byte_writer *w, const struct work_report *report);
struct work_report work_report_get(struct byte_reader *r);
/* Returns how long the host needs to heal so much, or 0 if that is not known. */
uint64_t work_report_seconds(const struct work_report *report, struct heal_amount left);
/* Does the same for a drive's scrub. `drive_bytes` estimates all its chunks, or is
 * WORK_BYTES_UNKNOWN. */
uint64_t work_report_scrub_seconds(const struct work_report *report, unsigned drive,
                                   uint64_t rows_left, uint64_t drive_bytes);

#endif
