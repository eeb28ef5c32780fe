/* work_report.c: see work_report.h. */
#include "storage/protocol/wire/work_report.h"

#include "storage/protocol/maintain.h"
#include "storage/protocol/wire/disk_order.h"

/* An entry takes as long as so many bytes, on hard disks and SSDs alike within a factor of two. */
#define ENTRY_BYTES (96u << 10)
#define ENTRY_BYTES_THROTTLED 512
#define HEALED_MS_MIN 1000
#define EARLY_MS 10000 /* The first few entries must not predict hours. */
#define EARLY_SECONDS_MAX 300

const char *work_kind_name(enum work_kind kind) {
  static const char *const names[WORK_KINDS] = {"heal", "scrub", "rebalance", "lifecycle"};
  return names[kind];
}

void work_report_put(struct byte_writer *w, const struct work_report *report) {
  for (enum work_kind kind = 0; kind < WORK_KINDS; kind++) {
    put_u64(w, report->stalls[kind].ms);
    put_str16(w, slice_str(report->stalls[kind].cause));
  }
  put_u64(w, report->bandwidth);
  put_u8(w, report->throttled);
  put_u8(w, report->aside_reason);
  put_u64(w, report->healed.entries);
  put_u64(w, report->healed.rows);
  put_u64(w, report->healed.bytes);
  put_u64(w, report->healed_ms);
  put_u64(w, report->unfinished_bytes);
  put_u8(w, (uint8_t)report->scrub_count);
  for (unsigned i = 0; i < report->scrub_count; i++) {
    const struct scrub_report *s = &report->scrubs[i];
    put_u16(w, s->drive);
    put_u32(w, s->row_bytes);
    put_u64(w, s->bytes_per_second);
    put_u64(w, s->bytes_read);
    put_u64(w, s->bytes_left);
    put_u64(w, s->scheduled_ms);
  }
}

struct work_report work_report_get(struct byte_reader *r) {
  struct work_report report = {.heard = true};
  for (struct work_stall *s = report.stalls; s < report.stalls + WORK_KINDS; s++) {
    s->ms = get_u64(r);
    const struct slice cause = get_str16(r);
    if (cause.len) memcpy(s->cause, cause.data, MIN(cause.len, sizeof s->cause - 1));
  }
  report.bandwidth = get_u64(r);
  report.throttled = get_u8(r) != 0;
  report.aside_reason = get_u8(r);
  report.healed.entries = get_u64(r);
  report.healed.rows = get_u64(r);
  report.healed.bytes = get_u64(r);
  report.healed_ms = get_u64(r);
  report.unfinished_bytes = get_u64(r);
  report.scrub_count = get_u8(r);
  if (report.scrub_count > WORK_SCRUBS_MAX) r->failed = true;
  for (unsigned i = 0; i < report.scrub_count && !r->failed; i++) {
    struct scrub_report *s = &report.scrubs[i];
    s->drive = get_u16(r);
    s->row_bytes = get_u32(r);
    s->bytes_per_second = get_u64(r);
    s->bytes_read = get_u64(r);
    s->bytes_left = get_u64(r);
    s->scheduled_ms = get_u64(r);
  }
  return r->failed ? (struct work_report){0} : report;
}

static uint64_t seconds_rounded(double seconds) {
  return seconds < UINT32_MAX ? MAX(((uint64_t)(2 * seconds) + 1) / 2, 1u) : 0;
}

static double cost_of(struct heal_amount a, double entry_bytes) {
  return (double)a.bytes + ((double)a.entries + (double)a.rows / 2) * entry_bytes;
}

/* Small objects are healed first, so neither the rate of entries nor that of bytes lasts. */
uint64_t work_report_seconds(const struct work_report *report, struct heal_amount left) {
  const double entry_bytes = report->throttled ? ENTRY_BYTES_THROTTLED : ENTRY_BYTES;
  const double done = cost_of(report->healed, entry_bytes);
  if (!report->bandwidth || done <= 0 || report->healed_ms < HEALED_MS_MIN) return 0;
  if (report->bandwidth == BANDWIDTH_AUTO && report->healed.rows > report->healed.entries &&
      report->healed.bytes < report->healed.rows * PEER_INLINE_BYTES_MAX)
    return 0; /* The time of rows does not predict that of their chunks. */
  left.bytes -= MIN(left.bytes, report->unfinished_bytes);
  const double measured = cost_of(left, entry_bytes) / done * (double)report->healed_ms / 1000;
  if (!report->throttled && report->healed_ms < EARLY_MS && measured > EARLY_SECONDS_MAX) return 0;
  const double limited = cost_of(left, ENTRY_BYTES_THROTTLED) / (double)report->bandwidth;
  return seconds_rounded(MAX(measured, limited));
}

uint64_t work_report_scrub_seconds(const struct work_report *report, unsigned drive,
                                   uint64_t rows_left, uint64_t drive_bytes) {
  const struct scrub_report *s = report->scrubs, *end = s + report->scrub_count;
  while (s < end && s->drive != drive) s++;
  if (s == end || !s->bytes_per_second || !report->bandwidth) return 0;
  struct heal_amount left = {rows_left, .bytes = s->bytes_left};
  if (left.bytes == WORK_BYTES_UNKNOWN) {
    if (drive_bytes == WORK_BYTES_UNKNOWN) return 0;
    left.bytes = drive_bytes - MIN(drive_bytes, s->bytes_read);
  }
  const double measured = cost_of(left, s->row_bytes) / (double)s->bytes_per_second;
  const double limited = (double)left.bytes / (double)report->bandwidth;
  return seconds_rounded(MAX(MAX(measured, limited), (double)s->scheduled_ms / 1000));
}
