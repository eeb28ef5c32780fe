/* scan.h: one pass of the lifecycle task over one bucket. */
#ifndef KOFN_SERVER_LIFECYCLE_SCAN_H
#define KOFN_SERVER_LIFECYCLE_SCAN_H

#include "server/s3/meta/changes.h"
#include "storage/fiber/fiber.h"

struct scan {
  struct s3 *s3;
  uint64_t day_ms;
  struct bucket_info bucket;
  struct s3_settings *settings;
};

/* Reads the bucket and its rules again. Nothing may be deleted if it returns false. */
_waits_ bool scan_refresh(struct scan *s);
struct s3_change expiry_of(const struct scan *s, struct slice key);

#endif
