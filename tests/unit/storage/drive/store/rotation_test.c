/* rotation_test.c: what is believed of the devices in a made-up sysfs. */
#include "storage/drive/store/rotation.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/drive/store/spin_up.h"
#include "tests/unit/storage/drive/drive_bed.h"

static struct bed bed;

static void setup(void) {
  bed_dir(&bed);
  cr_assert_eq(chdir(bed.path), 0);
}
static void teardown(void) {
  bed_remove(bed.path);
}
TestSuite(rotation, .init = setup, .fini = teardown);

static void put(const char *device, const char *folder, const char *name, const char *text) {
  char path[128];
  (void)mkdir(device, 0700);
  snprintf(path, sizeof path, "%s/%s", device, folder);
  (void)mkdir(path, 0700);
  if (!text) return;
  snprintf(path, sizeof path, "%s/%s/%s", device, folder, name);
  FILE *f = fopen(path, "w");
  cr_assert(f && fprintf(f, "%s\n", text) > 0 && fclose(f) == 0, "%s", path);
}

static void disk(const char *name, const char *vendor, const char *model, const char *flag) {
  put(name, "device", "vendor", vendor);
  put(name, "device", "model", model);
  put(name, "queue", "rotational", flag);
}

static void stack(const char *name, const char *member, const char *link_name) {
  char from[64], to[64];
  put(name, "slaves", nullptr, nullptr);
  snprintf(from, sizeof from, "%s/slaves/%s", name, link_name);
  snprintf(to, sizeof to, "../../%s", member);
  cr_assert_eq(symlink(to, from), 0);
}

Test(rotation, only_physical_disks_are_believed) {
  static const struct {
    const char *name, *vendor, *model, *flag;
    enum rotation want;
  } cases[] = {
      {"sata", "ATA     ", "ST4000NM0035-1V4", "1", ROTATION_YES},
      {"sas", "SEAGATE ", "ST8000NM0075    ", "1", ROTATION_YES},
      {"ssd", "ATA     ", "Samsung SSD 870 ", "0", ROTATION_NO},
      {"nvme", nullptr, "INTEL SSDPE2KX010T8", "0", ROTATION_NO},
      {"emulated", "ATA     ", "QEMU HARDDISK   ", "1", ROTATION_UNKNOWN},
      {"cloud", nullptr, "Amazon Elastic Block Store", "0", ROTATION_UNKNOWN},
      {"raid", "DELL    ", "PERC H730P Mini ", "1", ROTATION_UNKNOWN},
      {"virtio", "0x1af4", nullptr, "1", ROTATION_UNKNOWN},
      {"loop", nullptr, nullptr, "0", ROTATION_UNKNOWN},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    disk(cases[i].name, cases[i].vendor, cases[i].model, cases[i].flag);
    cr_expect_eq(rotation_of_device(cases[i].name), cases[i].want, "%s", cases[i].name);
  }
  cr_assert_eq(rotation_of_device("missing"), ROTATION_UNKNOWN);
}

Test(rotation, a_stack_is_as_slow_as_its_slowest_disk) {
  disk("sda", "ATA     ", "WDC WD40EFRX", "1");
  disk("sdb", "ATA     ", "CT1000MX500SSD1", "0");
  put("sda", "sda1", "partition", "1");
  cr_assert_eq(rotation_of_device("sda/sda1"), ROTATION_YES);
  stack("md0", "sdb", "sdb");
  stack("dm-0", "md0", "md0");
  cr_assert_eq(rotation_of_device("dm-0"), ROTATION_NO);
  stack("md0", "sda/sda1", "sda1");
  cr_assert_eq(rotation_of_device("dm-0"), ROTATION_YES);
}

Test(rotation, memory_measures_as_quick_unless_the_operator_says_otherwise) {
  const char *const paths[] = {nullptr, "/dev/shm", "missing", "/dev/shm"};
  enum config_switch found[ARRAY_LEN(paths)];
  if (access("/dev/shm", W_OK) != 0) cr_skip_test("there is no /dev/shm");
  spin_up_drives(paths, ARRAY_LEN(paths), CONFIG_AUTO, found);
  cr_assert(found[0] == CONFIG_AUTO && found[2] == CONFIG_AUTO);
  cr_assert(found[1] == CONFIG_OFF && found[3] == CONFIG_OFF);
  cr_assert(rotation_find("/dev/shm", CONFIG_ON));
}
