/* file_system_test.c: which file systems are refused, warned about, and trusted. */
#include "storage/cluster/file_system.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

Test(file_system, risks_are_named) {
  static const struct file_system_risk expected[] = {{"NFS,", 0x6969, true},
                                                     {"SMB,", 0x517b, true},
                                                     {"SMB,", 0xfe534d42, true},
                                                     {"SMB,", 0xff534d42, true},
                                                     {"FUSE,", 0x65735546, true},
                                                     {"tmpfs,", 0x01021994, true},
                                                     {"ramfs,", 0x858458f6, true},
                                                     {"overlayfs,", 0x794c7630, false},
                                                     {"ZFS,", 0x2fc12fc1, false},
                                                     {"CephFS,", 0x00c36400, true},
                                                     {"9p,", 0x01021997, true},
                                                     {"vboxsf,", 0x786f4256, true},
                                                     {"Lustre,", 0x0bd00bd0, true},
                                                     {"Docker Desktop,", 0x6a656a63, false},
                                                     {"unknown type,", 0x5346544e, false}};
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

static char sys[] = "/tmp/kofn-sys-XXXXXX";

static void shell(const char *words) {
  char command[1024];
  snprintf(command, sizeof command, "cd %s && %s", sys, words);
  cr_assert_eq(system(command), 0);
}

static uint32_t disk(const char *name) {
  char path[256];
  snprintf(path, sizeof path, "%s/%s", sys, name);
  return file_system_disk_at(path);
}

Test(file_system, partitions_and_volumes_lead_to_their_disk) {
  cr_assert(mkdtemp(sys));
  shell(
      "mkdir -p sda/sda1 sda/sda2 sdb lv/slaves crypt/slaves md/slaves md/md1 && "
      "touch sda/sda1/partition sda/sda2/partition md/md1/partition && "
      "ln -s ../../sda/sda2 lv/slaves && ln -s ../../lv crypt/slaves && "
      "ln -s ../../sda/sda1 ../../sdb md/slaves");
  cr_expect(disk("sda") && disk("sda") != disk("sdb"));
  cr_expect(disk("sda/sda1") == disk("sda") && disk("crypt") == disk("sda"));
  cr_expect(disk("md/md1") == disk("md") && disk("md") != disk("sda") && disk("md") != disk("sdb"));
  cr_expect_eq(disk("missing"), 0);
  shell("rm -r \"$PWD\"");
}
