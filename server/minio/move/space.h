/* space.h: estimates whether MinIO's data fits a second time, for each file system. */
#ifndef KOFN_SERVER_MINIO_MOVE_SPACE_H
#define KOFN_SERVER_MINIO_MOVE_SPACE_H

#include "server/minio/move/steps.h"

struct drive_space {
  uint32_t device;
  double size, free; /* of its file system. The size is 0 for a drive that has failed. */
  double taken;      /* by what counts towards the copy already */
  /* The results for a file system stand in the first of its drives. */
  double needed, reserve, missing;
};

/* Fills in the results without I/O. `reserve_bytes` is drive.reserve_bytes. */
void space_estimate(const struct map_pool *pool, uint64_t reserve_bytes,
                    const struct copy_progress *to_copy, struct drive_space *drives,
                    unsigned count);
/* Measures the drives, and returns whether so much fits. If not, it says how much is missing. */
bool space_suffices(const struct attempt *a, const struct copy_progress *to_copy);

#endif
