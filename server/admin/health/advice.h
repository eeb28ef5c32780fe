/* advice.h: what an operator does about each problem that the status can name.
 *
 * problem.c finds the problem, and advice.c has the steps for it. Two rules hold for all steps:
 * each command works when it is typed as printed, and none erases data before `kofn rescue` and the
 * amount have been named. The test cluster.remedies follows every piece of advice, and fails if it
 * has no case for one. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_ADVICE_H
#define KOFN_SERVER_ADMIN_HEALTH_ADVICE_H

#include "server/admin/health/health.h"

/* Those about a drive that is down come first, ordered from the most urgent to the least. */
enum problem {
  PROBLEM_SECRET_DIFFERS,
  PROBLEM_MOVE_BLOCKED,
  PROBLEM_HOST_DOWN,
  PROBLEM_ACCESS_DENIED,
  PROBLEM_DISK_MISSING,
  PROBLEM_INDEX_OFFLINE,
  PROBLEM_REBUILD_NEEDED,
  PROBLEM_DRIVE_FAILED,
  PROBLEM_LOG_DAMAGED,
  PROBLEM_NO_REDUNDANCY,
  PROBLEM_DRIVE_HANGS,
  PROBLEM_NEW_DISK_NOT_MOUNTED,
  PROBLEM_NEW_DISK_NEEDED,
  PROBLEM_ONLY_COPY,
  PROBLEM_DRAINING,
  PROBLEM_ONLY_OLD_COPIES,
  PROBLEM_TOO_FEW_DRIVES,
  PROBLEM_HEALING,

  PROBLEM_HOST_CLONED,
  PROBLEM_OBJECTS_UNREADABLE,
  PROBLEM_KEY_MISSING,
  PROBLEM_DRIVE_FULL,
  PROBLEM_FEW_DESCRIPTORS,
  PROBLEM_STATE_UNSAVED,
  PROBLEM_HEAL_PAUSED,
  PROBLEM_HEAL_BLOCKED,
  PROBLEMS
};

/* Returns `code`, `risk`, `steps`, `action` and `next` (docs/reference/admin.md). `drive` is
 * ignored for a problem of the whole cluster. `health` needs its reports. */
json_t *advice_json(const struct worker *w, const struct health *health, enum problem problem,
                    unsigned drive);
/* Returns about how many bytes of chunks lie on the drives that wait for their metadata, or
 * CHUNK_BYTES_UNKNOWN. Once such a drive serves, it erases each chunk that no index names. */
uint64_t advice_bytes_at_stake(const struct health *health);

#endif
