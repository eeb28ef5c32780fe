/* traffic.c: see traffic.h.
 *
 *   request: u8 range, u32 age of the last interval in ms
 *   answer:  for each interval, oldest first: u8 coverage, and the counts of struct interval */
#include "server/host/traffic.h"

#include <pthread.h>

#include "config/base/alloc.h"
#include "config/base/err.h"

#define DAY_MS UINT64_C(86400000)
#define DAY_POINTS 288
#define LIVE_POINTS 60
#define POINT_BYTES (1 + 2 * 8 + (2 + HISTOGRAM_BUCKETS) * 4)

const struct traffic_scale traffic_scales[TRAFFIC_RANGES] = {
    [TRAFFIC_DAY] = {"24h", DAY_MS / DAY_POINTS, DAY_POINTS},
    [TRAFFIC_LIVE] = {"5m", 5000, LIVE_POINTS},
};

enum coverage { COVERS_NONE, COVERS_PART, COVERS_ALL }; /* These values travel. */

struct interval {
  uint32_t number; /* its start, in steps */
  uint8_t coverage;
  uint64_t bytes_in, bytes_out;
  uint32_t errors_4xx, errors_5xx, requests[HISTOGRAM_BUCKETS];
};

/* Its times are monotonic ones plus `offset_ms`. Each ring has a spare interval, because the
 * intervals of the host that asks may begin later than ours. */
struct traffic {
  pthread_mutex_t lock;
  uint64_t offset_ms, started_ms, recorded_ms;
  struct traffic_counts totals;
  struct interval live[LIVE_POINTS + 1], day[DAY_POINTS + 1];
};
static_assert(sizeof(struct traffic) <= 40 << 10, "see traffic.h");

static struct interval *slot_of(struct traffic *t, enum traffic_range range, uint64_t number) {
  const struct traffic_scale *s = &traffic_scales[range];
  struct interval *ring = range == TRAFFIC_DAY ? t->day : t->live;
  return &ring[(number - t->started_ms / s->step_ms) % (s->points + 1)];
}

/* Returns the interval of a time. If it is a new one, it replaces the oldest. */
static struct interval *interval_open(struct traffic *t, enum traffic_range range, uint64_t at_ms) {
  const uint32_t number = (uint32_t)(at_ms / traffic_scales[range].step_ms);
  struct interval *i = slot_of(t, range, number);
  if (i->number != number) *i = (struct interval){number, COVERS_ALL};
  return i;
}

struct traffic *traffic_new(uint64_t now_ms, uint64_t wall_ms) {
  struct traffic *t = alloc_checked(calloc_sparse(1, sizeof *t));
  pthread_mutex_init(&t->lock, nullptr);
  t->started_ms = t->recorded_ms = 2 * DAY_MS + wall_ms % DAY_MS; /* No range reaches back to 0. */
  t->offset_ms = t->started_ms - now_ms;
  for (enum traffic_range range = 0; range < TRAFFIC_RANGES; range++)
    interval_open(t, range, t->started_ms)->coverage = COVERS_PART;
  return t;
}

void traffic_free(struct traffic *t) {
  if (t) pthread_mutex_destroy(&t->lock);
  free(t);
}

void traffic_record(struct traffic *t, uint64_t now_ms, const struct traffic_counts *totals) {
  const uint64_t at_ms = now_ms + t->offset_ms;
  pthread_mutex_lock(&t->lock);
  const bool paused = at_ms > t->recorded_ms + TRAFFIC_GAP_MS;
  for (enum traffic_range range = 0; range < TRAFFIC_RANGES; range++) {
    if (paused) interval_open(t, range, t->recorded_ms)->coverage = COVERS_PART;
    struct interval *i = interval_open(t, range, at_ms);
    if (paused) i->coverage = COVERS_PART;
    i->bytes_in += totals->bytes_in - t->totals.bytes_in;
    i->bytes_out += totals->bytes_out - t->totals.bytes_out;
    i->errors_4xx += (uint32_t)(totals->errors_4xx - t->totals.errors_4xx);
    i->errors_5xx += (uint32_t)(totals->errors_5xx - t->totals.errors_5xx);
    for (unsigned b = 0; b < HISTOGRAM_BUCKETS; b++)
      i->requests[b] += (uint32_t)(totals->requests[b] - t->totals.requests[b]);
  }
  t->totals = *totals;
  t->recorded_ms = at_ms;
  pthread_mutex_unlock(&t->lock);
}

/* ---- between hosts ---- */

uint32_t traffic_request(const struct traffic *t, uint64_t now_ms, enum traffic_range range,
                         struct byte_writer *request) {
  const uint32_t age_ms = (uint32_t)((now_ms + t->offset_ms) % traffic_scales[range].step_ms);
  put_u8(request, (uint8_t)range);
  put_u32(request, age_ms);
  return age_ms;
}

static void interval_put(struct byte_writer *out, const struct interval *i) {
  put_u8(out, i->coverage);
  put_u64(out, i->bytes_in);
  put_u64(out, i->bytes_out);
  put_u32(out, i->errors_4xx);
  put_u32(out, i->errors_5xx);
  for (unsigned b = 0; b < HISTOGRAM_BUCKETS; b++) put_u32(out, i->requests[b]);
}

int traffic_answer(struct traffic *t, uint64_t now_ms, struct byte_reader *request,
                   struct byte_writer *reply) {
  const enum traffic_range range = get_u8(request);
  const uint64_t age_ms = get_u32(request), at_ms = now_ms + t->offset_ms;
  if (request->failed || range >= TRAFFIC_RANGES || age_ms >= traffic_scales[range].step_ms)
    return ERR_INVALID;
  const struct traffic_scale *s = &traffic_scales[range];
  const uint64_t last = (at_ms - age_ms + s->step_ms / 2) / s->step_ms; /* the nearest of ours */
  pthread_mutex_lock(&t->lock);
  const uint64_t newest = t->recorded_ms / s->step_ms;
  const bool paused = at_ms > t->recorded_ms + TRAFFIC_GAP_MS;
  for (uint64_t number = last + 1 - s->points; number <= last; number++) {
    struct interval i = *slot_of(t, range, number);
    if (i.number != number)
      i = (struct interval){.coverage = number > newest && !paused ? COVERS_ALL : COVERS_NONE};
    if (number == newest && paused) i.coverage = COVERS_PART;
    interval_put(reply, &i);
  }
  pthread_mutex_unlock(&t->lock);
  return 0;
}

int traffic_merge(struct slice answer, enum traffic_range range, struct traffic_point *points) {
  const size_t count = traffic_scales[range].points;
  struct byte_reader r = byte_reader_of(answer);
  if (answer.len < count * POINT_BYTES) return ERR_INVALID;
  for (struct traffic_point *p = points; p < points + count; p++) {
    const uint8_t coverage = get_u8(&r);
    p->known |= coverage != COVERS_NONE;
    p->hosts += coverage == COVERS_ALL;
    p->sum.bytes_in += get_u64(&r);
    p->sum.bytes_out += get_u64(&r);
    p->sum.errors_4xx += get_u32(&r);
    p->sum.errors_5xx += get_u32(&r);
    for (unsigned b = 0; b < HISTOGRAM_BUCKETS; b++) p->sum.requests[b] += get_u32(&r);
  }
  return 0;
}

/* ---- durations ---- */

uint64_t traffic_request_count(const struct traffic_counts *c) {
  uint64_t count = 0;
  for (unsigned b = 0; b < HISTOGRAM_BUCKETS; b++) count += c->requests[b];
  return count;
}

/* It interpolates within a bucket. The last one has no upper bound, and gives its lower one. */
double traffic_quantile_ms(const struct traffic_counts *c, double share) {
  double rank = share * (double)traffic_request_count(c), lower = 0;
  for (unsigned b = 0; b + 1 < HISTOGRAM_BUCKETS; b++) {
    const double count = (double)c->requests[b], upper = (double)histogram_bounds_ns[b] / 1e6;
    if (count >= rank) return lower + (upper - lower) * rank / count;
    rank -= count;
    lower = upper;
  }
  return lower;
}
