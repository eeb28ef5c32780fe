/* work_report.c: see work_report.h. */
#include "storage/protocol/wire/work_report.h"

#include "storage/protocol/maintain.h"

/* An entry takes as long as so many bytes, on hard disks and SSDs alike within a factor of two. */
#define ENTRY_BYTES (96u << 10)
#define ENTRY_BYTES_THROTTLED 512
#define HEALED_MS_MIN 1000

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
  return r->failed ? (struct work_report){0} : report;
}

static double cost_of(struct heal_amount a, double entry_bytes) {
  return (double)a.bytes + ((double)a.entries + (double)a.rows / 2) * entry_bytes;
}

/* Small objects are healed first, so neither the rate of entries nor that of bytes lasts. */
uint64_t work_report_seconds(const struct work_report *report, struct heal_amount left) {
  const double entry_bytes = report->throttled ? ENTRY_BYTES_THROTTLED : ENTRY_BYTES;
  const double done = cost_of(report->healed, entry_bytes);
  if (!report->bandwidth || done <= 0 || report->healed_ms < HEALED_MS_MIN) return 0;
  const double measured = cost_of(left, entry_bytes) / done * (double)report->healed_ms / 1000;
  const double limited = cost_of(left, ENTRY_BYTES_THROTTLED) / (double)report->bandwidth;
  const double seconds = MAX(measured, limited);
  return seconds < UINT32_MAX ? (uint64_t)seconds + 1 : 0;
}
