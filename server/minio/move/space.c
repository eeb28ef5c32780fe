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

struct drive_space {
  uint32_t device;
  double size, free, needed; /* The size is 0 for a drive that has failed. */
};

/* Returns what one chunk of every version takes. */
static double slot_bytes(const struct map_pool *pool, double versions, double bytes) {
  const double data = bytes / pool->profile.k;
  return data * (1 + CHECKSUM_SHARE) + versions * ROW_BYTES +
         MIN(data, versions * PADDING_BYTES_MAX);
}

static void drives_measure(const struct attempt *a, const struct copy_progress *to_copy,
                           struct drive_space *drives) {
  const struct config_host *self = config_self(a->move->config);
  const struct map_pool *pool = &a->move->map->pools[a->move->map->pool_default];
  const double slot = slot_bytes(pool, (double)to_copy->versions, (double)to_copy->bytes);
  double total = 0;
  for (unsigned i = 0; i < self->drive_count; i++) {
    struct statvfs fs;
    const char *path = a->only_checks ? a->move->volumes->paths[i] : self->drives[i].path;
    if (statvfs(path, &fs) < 0) continue;
    drives[i] = (struct drive_space){file_system_disks(path).space,
                                     (double)fs.f_blocks * (double)fs.f_frsize,
                                     (double)fs.f_bavail * (double)fs.f_frsize};
    total += drives[i].size;
  }
  for (unsigned i = 0; total > 0 && i < self->drive_count; i++) {
    const double share = self->drive_count > pool->n ? MIN(1, pool->n * drives[i].size / total) : 1;
    /* Once clients have written, a drive's size no longer tells how much has been copied. */
    const double there =
        a->record.served ? DRIVE_BYTES : (double)tree_disk_bytes(self->drives[i].path);
    drives[i].needed = MAX(0, DRIVE_BYTES + share * slot - there);
  }
}

bool space_suffices(const struct attempt *a, const struct copy_progress *to_copy) {
  const struct config *s = a->move->config;
  const unsigned count = config_self(s)->drive_count;
  _cleanup_free_ struct drive_space *drives = xcalloc(count, sizeof *drives);
  bool fits = true;
  drives_measure(a, to_copy, drives);
  for (unsigned i = 0; i < count; i++) {
    struct drive_space *d = &drives[i];
    for (unsigned other = i + 1; other < count; other++) {
      if (drives[other].device != d->device) continue;
      d->needed += drives[other].needed;
      drives[other].needed = 0;
    }
    const double reserve = s->drive.reserve_bytes == UINT64_MAX
                               ? MAX(d->size / 100, RESERVE_BYTES_MIN)
                               : (double)s->drive.reserve_bytes;
    const double missing = d->needed + reserve - d->free;
    if (d->size <= 0 || d->needed <= 0) continue;
    if (missing <= 0 && a->only_checks)
      move_say(a, LOG_INFO,
               "space: the copy needs about %s on the file system of %s, which has %s free",
               bytes_words((long long)d->needed).text, a->move->volumes->paths[i],
               bytes_words((long long)d->free).text);
    if (missing <= 0) continue;
    move_say(a, LOG_ERROR,
             "MinIO's data does not fit twice: the file system of %s lacks %s. It has %s free, "
             "the copy needs about %s, and drive.reserve_bytes keeps %s. Enlarge it, or start "
             "kofn on a new volume and run `kofn import --from-drives`",
             a->move->volumes->paths[i], bytes_words((long long)missing).text,
             bytes_words((long long)d->free).text, bytes_words((long long)d->needed).text,
             bytes_words((long long)reserve).text);
    fits = false;
  }
  return fits;
}
