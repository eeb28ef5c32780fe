/* traffic.h: the recent S3 traffic of one host, in two rings of intervals, for the console's plots.
 *
 *   totals of the workers -> traffic_record -> rings -> traffic_answer -> traffic_merge (any host)
 *
 * Hosts exchange only ages, so their clocks need not agree. The rings take 40 KiB, and are written
 * from the front as time passes. Any thread may call these functions. None of them reads a clock:
 * `now_ms` is monotonic. */
#ifndef KOFN_SERVER_HOST_TRAFFIC_H
#define KOFN_SERVER_HOST_TRAFFIC_H

#include "config/base/bytes.h"
#include "config/base/histogram.h"

#define TRAFFIC_GAP_MS 5000 /* After a longer pause between two records, data counts as missing. */

/* These values travel. */
enum traffic_range { TRAFFIC_DAY, TRAFFIC_LIVE, TRAFFIC_RANGES };

extern const struct traffic_scale {
  const char *name;
  uint32_t step_ms, points;
} traffic_scales[TRAFFIC_RANGES];

struct traffic_counts {
  uint64_t bytes_in, bytes_out, errors_4xx, errors_5xx;
  uint64_t requests[HISTOGRAM_BUCKETS]; /* by their duration */
};

/* One interval, summed over hosts. */
struct traffic_point {
  struct traffic_counts sum;
  bool known;     /* Some host has recorded at least a part of it. */
  unsigned hosts; /* that have recorded all of it */
};

struct traffic;

/* `wall_ms` only aligns the intervals with those of other hosts. */
struct traffic *traffic_new(uint64_t now_ms, uint64_t wall_ms);
void traffic_free(struct traffic *t);
/* Takes the counts since the start of the host. */
void traffic_record(struct traffic *t, uint64_t now_ms, const struct traffic_counts *totals);

/* Writes a request for one range, and returns the age of its last interval, which is still open. */
uint32_t traffic_request(const struct traffic *t, uint64_t now_ms, enum traffic_range range,
                         struct byte_writer *request);
_must_check_ int traffic_answer(struct traffic *t, uint64_t now_ms, struct byte_reader *request,
                                struct byte_writer *reply);
/* Adds an answer to the range's points, oldest first. A malformed answer adds nothing. */
_must_check_ int traffic_merge(struct slice answer, enum traffic_range range,
                               struct traffic_point *points);

uint64_t traffic_request_count(const struct traffic_counts *c);
/* Estimates the duration that `share` of the requests did not exceed. There must be a request. */
double traffic_quantile_ms(const struct traffic_counts *c, double share);

#endif
