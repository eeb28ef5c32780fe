/* file_system_test.c: which file systems are refused, warned about, and trusted. */
#include "storage/cluster/file_system.h"

#include <criterion/criterion.h>

Test(file_system, risks_are_named) {
  static const struct file_system_risk expected[] = {
      {"NFS,", 0x6969, true},       {"SMB,", 0x517b, true},
      {"SMB,", 0xfe534d42, true},   {"SMB,", 0xff534d42, true},
      {"FUSE,", 0x65735546, true},  {"tmpfs,", 0x01021994, true},
      {"ramfs,", 0x858458f6, true}, {"overlayfs,", 0x794c7630, false},
      {"ZFS,", 0x2fc12fc1, false}};
  for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
    const struct file_system_risk *risk = file_system_risk_of(expected[i].magic);
    cr_assert(
        risk && strstr(risk->words, expected[i].words) && risk->refused == expected[i].refused,
        "row %zu", i);
  }
}

Test(file_system, local_disks_are_trusted) {
  cr_assert_null(file_system_risk_of(0xef53));     /* ext4 */
  cr_assert_null(file_system_risk_of(0x58465342)); /* XFS */
  cr_assert_null(file_system_risk_of(0x9123683e)); /* Btrfs */
}
