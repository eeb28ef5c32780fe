/* probe.h: sends the same read-only request to the source and to kofn, and reports it if one side
 * allows what the other denies. Up to PROBE_LANES requests are in flight on each side. */
#ifndef KOFN_SERVER_IMPORT_PROBE_H
#define KOFN_SERVER_IMPORT_PROBE_H

#include "server/import/run.h"

#define PROBE_LANES 16
#define PROBE_KEY_BYTES_MAX 1024

/* `caller` and `bucket` must live until the probe ends. The rest is copied, and may be NULL. */
struct probe {
  struct remote_caller caller;
  const char *bucket;
  const char *query; /* encoded */
  const char *key, *version_id, *prefix;
  bool head;
};

/* The caller zeroes it and sets `r`. */
struct probes {
  struct import_run *r;
  uint64_t compared, different;
  bool given_up; /* A store is unavailable. That has been reported, and nothing more is sent. */
  struct fiber_group lanes; /* The caller joins them at the end. */
};

/* Waits until a lane is free, and starts the probe there. */
_waits_ void probe_send(struct probes *p, const struct probe *probe);

#endif
