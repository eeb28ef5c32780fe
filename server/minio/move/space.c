/* space.c: estimates whether MinIO's data fits a second time, for each file system. */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/move/steps.h"
#include "storage/cluster/file_system.h"

#define DRIVE_BYTES (88 << 20) /* what an index and its log allocate ahead */
#define ROW_BYTES 1024
#define PADDING_BYTES_MAX 4096 /* A small chunk may take twice its size in the index. */
#define CHECKSUM_SHARE 0.01
#define RESERVE_BYTES_MIN (1 << 30)

/* Returns what one chunk of every version takes. */
static double slot_bytes(const struct map_pool *pool, double versions, double bytes) {
  const double data = bytes / pool->profile.k;
  return data * (1 + CHECKSUM_SHARE) + versions * ROW_BYTES +
         MIN(data, versions * PADDING_BYTES_MAX);
}

void space_estimate(const struct map_pool *pool, uint64_t reserve_bytes,
                    const struct copy_progress *to_copy, struct drive_space *drives,
                    unsigned count) {
  const double slot = slot_bytes(pool, (double)to_copy->versions, (double)to_copy->bytes);
  double total = 0;
  for (unsigned i = 0; i < count; i++) total += drives[i].size;
  for (const struct drive_space *d = drives; d < drives + count; d++) {
    if (d->size <= 0) continue;
    const double share = count > pool->n ? MIN(1, pool->n * d->size / total) : 1;
    struct drive_space *first = drives;
    while (first->size <= 0 || first->device != d->device) first++;
    first->needed += MAX(0, DRIVE_BYTES + share * slot - d->taken);
    first->reserve = reserve_bytes == UINT64_MAX ? MAX(first->size / 100, RESERVE_BYTES_MIN)
                                                 : (double)reserve_bytes;
    if (first->needed > 0) first->missing = MAX(0, first->needed + first->reserve - first->free);
  }
}

static struct drive_space drive_measure(const struct attempt *a, unsigned i) {
  const char *drive = config_self(a->move->config)->drives[i].path;
  const char *path = a->only_checks ? a->move->volumes->paths[i] : drive;
  struct statvfs fs;
  if (statvfs(path, &fs) < 0) return (struct drive_space){};
  /* Once clients have written, a drive's size no longer tells how much has been copied. */
  return (struct drive_space){file_system_disks(path).space,
                              (double)fs.f_blocks * (double)fs.f_frsize,
                              (double)fs.f_bavail * (double)fs.f_frsize,
                              a->record.served ? DRIVE_BYTES : (double)tree_disk_bytes(drive)};
}

bool space_suffices(const struct attempt *a, const struct copy_progress *to_copy) {
  const struct config *s = a->move->config;
  const struct cluster_map *map = a->move->map;
  const unsigned count = config_self(s)->drive_count;
  _cleanup_free_ struct drive_space *drives = xcalloc(count, sizeof *drives);
  bool fits = true;
  for (unsigned i = 0; i < count; i++) drives[i] = drive_measure(a, i);
  space_estimate(&map->pools[map->pool_default], s->drive.reserve_bytes, to_copy, drives, count);
  for (unsigned i = 0; i < count; i++) {
    const struct drive_space *d = &drives[i];
    if (d->needed <= 0) continue;
    if (d->missing <= 0 && a->only_checks)
      move_say(a, LOG_INFO,
               "space: the copy needs about %s on the file system of %s, which has %s free",
               bytes_words((long long)d->needed).text, a->move->volumes->paths[i],
               bytes_words((long long)d->free).text);
    if (d->missing <= 0) continue;
    move_say(a, LOG_ERROR,
             "MinIO's data does not fit twice: the file system of %s lacks %s. It has %s free, "
             "the copy needs about %s, and drive.reserve_bytes keeps %s. Enlarge it, or start "
             "kofn on a new volume and run `kofn import --from-drives`",
             a->move->volumes->paths[i], bytes_words((long long)d->missing).text,
             bytes_words((long long)d->free).text, bytes_words((long long)d->needed).text,
             bytes_words((long long)d->reserve).text);
    fits = false;
  }
  return fits;
}
