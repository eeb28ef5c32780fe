/* rotation.c: see rotation.h.
 *
 * A platter must turn once before the same block can be written again, which takes 4 ms at 15,000
 * rpm. On a busy machine a thread wakes late. That lengthens this write, and on a platter shortens
 * the next one. The measurement therefore leaves out the wait for a CPU, and goes by a majority. */
#include "storage/drive/store/rotation.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "config/util/clock.h"
#include "storage/drive/store/fd.h"

#define DEVICES_MAX 64 /* that one file system may be stacked on */
#define TURN_US_MIN 3900
#define SLOW_US_MIN 3000
#define PROBE_SLOW_WRITES 14
#define PROBE_QUICK_WRITES 7
#define PROBE_BYTES 4096

/* ---- what the kernel says ---- */

/* Reads the start of a file of the kernel. Returns false if it is missing. */
static bool attribute_read(int dir_fd, const char *name, char *out, size_t cap) {
  return text_read_at(dir_fd, name, 0, out, cap) > 0;
}

/* SCSI calls every SATA disk's vendor "ATA". Other vendors may be controllers or hypervisors. */
static bool disk_is_physical(int dir_fd) {
  static const char *const makers[] = {"ATA ", "SEAGATE", "WDC", "HGST", "TOSHIBA", "SAMSUNG"};
  static const char *const emulated[] = {"QEMU",    "VBOX",   "VMware",
                                         "Virtual", "Amazon", "nvme_card"};
  char vendor[64], model[64];
  if (!attribute_read(dir_fd, "device/model", model, sizeof model)) return false;
  for (size_t i = 0; i < ARRAY_LEN(emulated); i++)
    if (strcasestr(model, emulated[i])) return false;
  if (!attribute_read(dir_fd, "device/vendor", vendor, sizeof vendor)) return true; /* NVMe */
  for (size_t i = 0; i < ARRAY_LEN(makers); i++)
    if (strncmp(vendor, makers[i], strlen(makers[i])) == 0) return true;
  return false;
}

static enum rotation disk_rotation(int dir_fd) {
  char flag[4];
  if (!disk_is_physical(dir_fd) || !attribute_read(dir_fd, "queue/rotational", flag, sizeof flag))
    return ROTATION_UNKNOWN;
  return flag[0] == '1' ? ROTATION_YES : ROTATION_NO;
}

/* Opens a device's directory, or that of the whole disk if it is a partition. */
static int device_open(int at_fd, const char *name) {
  int fd = openat(at_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0 || faccessat(fd, "partition", F_OK, 0) != 0) return fd;
  int whole_fd = openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  close(fd);
  return whole_fd;
}

/* Appends the devices that a device is made of, as far as there is room. Returns the new count. */
static unsigned device_add_members(int dir_fd, int fds[DEVICES_MAX], unsigned count) {
  int fd = openat(dir_fd, "slaves", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  DIR *members = fd < 0 ? nullptr : fdopendir(fd);
  if (!members) {
    if (fd >= 0) close(fd);
    return count;
  }
  for (const struct dirent *entry; count < DEVICES_MAX && (entry = readdir(members));)
    if (entry->d_name[0] != '.') fds[count++] = device_open(fd, entry->d_name);
  closedir(members);
  return count;
}

enum rotation rotation_of_device(const char *sys_dir) {
  int fds[DEVICES_MAX] = {device_open(AT_FDCWD, sys_dir)};
  enum rotation slowest = ROTATION_NO;
  for (unsigned i = 0, count = 1; i < count; i++) {
    const unsigned before = count;
    count = device_add_members(fds[i], fds, count);
    const enum rotation own = count == before ? disk_rotation(fds[i]) : ROTATION_NO;
    slowest = MAX(slowest, own);
    if (fds[i] >= 0) close(fds[i]);
  }
  return slowest;
}

/* ---- the measurement ---- */

/* Returns how long this thread has waited for a CPU so far, or 0 if the kernel does not say. */
static uint64_t runnable_us(void) {
  char text[80];
  (void)attribute_read(AT_FDCWD, "/proc/thread-self/schedstat", text, sizeof text);
  const char *second = strchr(text, ' ');
  return second ? strtoull(second, nullptr, 10) / 1000 : 0;
}

static bool rewrites_take_a_turn(const char *dir) {
  uint8_t block[PROBE_BYTES];
  _cleanup_(fd_release) const int fd = open(dir, O_TMPFILE | O_WRONLY | O_DSYNC | O_CLOEXEC, 0600);
  if (fd < 0) return false;
  unsigned slow = 0, quick = 0;
  for (uint64_t before_us = 0; slow < PROBE_SLOW_WRITES && quick < PROBE_QUICK_WRITES;) {
    memset(block, (int)(slow + quick), sizeof block); /* ZFS skips a write that changes nothing. */
    const uint64_t waited_us = runnable_us(), began_us = monotonic_us();
    if (pwrite(fd, block, sizeof block, 0) != (ssize_t)sizeof block) break;
    const uint64_t now_us = monotonic_us();
    if (now_us - before_us < TURN_US_MIN) break; /* two writes within one turn */
    if (now_us - began_us >= SLOW_US_MIN + runnable_us() - waited_us)
      slow++;
    else
      quick++;
    before_us = began_us;
  }
  return slow == PROBE_SLOW_WRITES;
}

bool rotation_find(const char *dir, enum config_switch told) {
  char sys_dir[64];
  struct stat st;
  if (told != CONFIG_AUTO) return told == CONFIG_ON;
  if (stat(dir, &st) != 0) return false;
  snprintf(sys_dir, sizeof sys_dir, "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
  const enum rotation said = rotation_of_device(sys_dir);
  return said == ROTATION_UNKNOWN ? rewrites_take_a_turn(dir) : said == ROTATION_YES;
}

bool rotation_find_index(const char *drive_dir, enum config_switch told, bool rotates) {
  char index_dir[CONFIG_PATH_BYTES_MAX + 16];
  struct stat drive, index;
  snprintf(index_dir, sizeof index_dir, "%s/index", drive_dir);
  if (stat(drive_dir, &drive) != 0 || stat(index_dir, &index) != 0) return false;
  if (drive.st_dev == index.st_dev) return rotates;
  return told != CONFIG_OFF && rotation_find(index_dir, CONFIG_AUTO);
}
