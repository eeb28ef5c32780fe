/* uplink.c: see uplink.h. */
#include "server/copy/remote/uplink.h"

#define WEIGHT_MAX (UINT64_C(64) << 10)
#define LOAD_MIN (8 * WEIGHT_MAX)
#define STEP_MS 250
#define MEMORY_STEPS 8

static void uplink_age(struct uplink *u, uint64_t now_ms) {
  for (; u->recent_bytes && u->aged_ms + STEP_MS <= now_ms; u->aged_ms += STEP_MS)
    u->recent_bytes -= DIV_UP(u->recent_bytes, MEMORY_STEPS);
  if (!u->recent_bytes) u->aged_ms = now_ms;
}

bool uplink_admits(struct uplink *u, const struct uplink_body *body, uint64_t now_ms) {
  uplink_age(u, now_ms);
  return !body->bytes || u->load[body->streamed] < MAX(u->recent_bytes, LOAD_MIN);
}

void uplink_count(struct uplink *u, struct uplink_body *body, bool counted) {
  const uint64_t weight = MIN(body->bytes, WEIGHT_MAX);
  if (body->counted) u->load[body->streamed] -= weight;
  if (counted) u->load[body->streamed] += weight;
  body->counted = counted;
}

void uplink_delivered(struct uplink *u, uint64_t bytes, uint64_t now_ms) {
  uplink_age(u, now_ms);
  u->recent_bytes += bytes;
}
