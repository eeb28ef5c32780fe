/* uplink.h: decides how many request bodies are sent at once. It does no I/O.
 *
 * A hundred TCP streams on a slow line lose so many packets that some starve and time out. Each
 * body that is being sent therefore has a weight, and the weights together may reach what the line
 * has delivered in about the last two seconds. That leaves a large body about 32 KiB/s or more,
 * and soon limits nothing on a fast line. */
#ifndef KOFN_SERVER_COPY_REMOTE_UPLINK_H
#define KOFN_SERVER_COPY_REMOTE_UPLINK_H

#include "config/base/base.h"

/* All zero is valid. */
struct uplink {
  uint64_t recent_bytes, aged_ms;
  uint64_t load[2]; /* Streams count apart, so that a small body never waits for a long one. */
};

struct uplink_body {
  uint64_t bytes;
  bool streamed;
  bool counted; /* in the load */
};

bool uplink_admits(struct uplink *u, const struct uplink_body *body, uint64_t now_ms);
/* Says whether a body is using the line. It may be repeated. */
void uplink_count(struct uplink *u, struct uplink_body *body, bool counted);
void uplink_delivered(struct uplink *u, uint64_t bytes, uint64_t now_ms);

#endif
