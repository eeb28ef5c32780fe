/* bridge.h: runs the calls of server/copy for code that has no fiber yet. */
#ifndef KOFN_SERVER_REPLICATE_BRIDGE_H
#define KOFN_SERVER_REPLICATE_BRIDGE_H

#include "server/copy/copy.h"

struct bridge {
  struct copy *copy;
  void (*cb)(void *arg, int err);
  void *arg;
  struct copy_candidate version;
  const uint64_t *size;
};

static inline _waits_ void bridge_run(void *arg) {
  const struct bridge b = *(struct bridge *)arg;
  const int err = b.size              ? copy_newest(b.copy, &b.version, *b.size)
                  : b.version.key.len ? copy_key(b.copy, b.version.key, b.version.version_id)
                                      : copy_walk(b.copy);
  fiber_shield(true);
  fiber_sleep(0);
  b.cb(b.arg, err);
}

#endif
