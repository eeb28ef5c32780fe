/* space_test.c: whether MinIO's data fits a second time. */
#include <criterion/criterion.h>

#include "server/minio/move/steps.h"

constexpr double MIB = 1 << 20;
constexpr uint64_t AUTO = UINT64_MAX;

/* Sizes are in MiB. A drive allocates 88 ahead, and a chunk takes 1 % for checksums. Each version
 * adds a row of 1 KiB, and up to 4 KiB of padding. */
static const struct row {
  const char *name;
  uint8_t k, n;
  uint64_t reserve, versions, bytes;
  unsigned count;
  struct {
    uint32_t device;
    double size, free, taken, needed, missing;
  } drives[4];
} rows[] = {
    {"it just fits", 1, 1, 10, 0, 1000, 1, {{1, 5000, 1109, .needed = 1098}}},
    {"the reserve does not fit", 1, 1, 10, 0, 1000, 1, {{1, 5000, 1100, .needed = 1098, 8}}},
    {"a small disk keeps 1 GiB", 1, 1, AUTO, 0, 1000, 1, {{1, 5000, 2000, .needed = 1098, 122}}},
    {"a large disk keeps 1 %", 1, 1, AUTO, 0, 1000, 1, {{1, 500000, 6000, .needed = 1098, 98}}},
    {"tiny objects", 1, 1, 0, 102400, 100, 1, {{1, 5000, 5000, .needed = 389}}},
    {"large objects", 1, 1, 0, 1024, 1000, 1, {{1, 5000, 5000, .needed = 1103}}},
    {"a resumed copy", 1, 1, 0, 0, 1000, 1, {{1, 5000, 200, 1000, .needed = 98}}},
    {"nothing to copy onto a full disk", 1, 1, AUTO, 0, 0, 1, {{1, 5000, 0, 88}}},
    {"drives share a file system and its reserve",
     2,
     3,
     10,
     0,
     2000,
     3,
     {{1, 5000, 2000, .needed = 2196, 206}, {2, 5000, 2000, .needed = 1098}, {1, 5000, 2000}}},
    {"more drives than chunks fill by size, with one chunk at most",
     1,
     2,
     0,
     0,
     1000,
     3,
     {{1, 1000, 300, .needed = 290},
      {2, 2000, 300, .needed = 492, 192},
      {3, 7000, 7000, .needed = 1098}}},
    {"a failed drive", 1, 2, 0, 0, 1000, 2, {{}, {0, 5000, 1000, .needed = 1098, 98}}},
};

static bool is_about(double bytes, double mib) {
  return mib == 0 ? bytes == 0 : bytes > mib * MIB - 1 && bytes < mib * MIB + 1;
}

Test(move_space, estimates) {
  for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) {
    const struct map_pool pool = {.profile.k = row->k, .n = row->n};
    const struct copy_progress to_copy = {.versions = row->versions, .bytes = row->bytes << 20};
    struct drive_space drives[ARRAY_LEN(row->drives)];
    for (unsigned i = 0; i < row->count; i++)
      drives[i] = (struct drive_space){row->drives[i].device, row->drives[i].size * MIB,
                                       row->drives[i].free * MIB, row->drives[i].taken * MIB};
    space_estimate(&pool, row->reserve == AUTO ? AUTO : row->reserve << 20, &to_copy, drives,
                   row->count);
    for (unsigned i = 0; i < row->count; i++)
      cr_expect(is_about(drives[i].needed, row->drives[i].needed) &&
                    is_about(drives[i].missing, row->drives[i].missing),
                "%s: drive %u needs %f, and lacks %f", row->name, i, drives[i].needed / MIB,
                drives[i].missing / MIB);
  }
}
