/* wal.c: the format and the file of the write-ahead log (see wal.h).
 *
 * A sync is one flush of the disk only if the file system has nothing to put into its journal. On
 * its first lap the log therefore writes zeros ahead of its records, a step at a time. */
#include "storage/drive/store/wal.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/bytes.h"
#include "storage/drive/store/sigbus.h"

#define HEAD_NUMBER_AT 8
#define HEAD_LENGTH_AT 16
#define HEAD_BODY_CRC_AT 20
#define HEAD_CRC_AT 24
#define MARK_CRC_AT 20
#define CRC32C_POLYNOMIAL 0x82f63b78u /* reflected */
#define GROWTH_BYTES (256u << 10)

/* ---- the format ---- */

struct slice wal_mark_encode(const struct wal_mark *mark, uint8_t out[WAL_MARK_BYTES]) {
  store_be64(out, mark->salt);
  store_be64(out + 8, mark->number);
  store_be32(out + 16, mark->offset);
  store_be32(out + MARK_CRC_AT, crc32c(0, out, MARK_CRC_AT));
  return slice_of(out, WAL_MARK_BYTES);
}

int wal_mark_decode(struct slice value, struct wal_mark *ret_mark) {
  const uint8_t *at = value.data;
  if (value.len != WAL_MARK_BYTES || load_be32(at + MARK_CRC_AT) != crc32c(0, at, MARK_CRC_AT))
    return ERR_CORRUPT;
  *ret_mark = (struct wal_mark){load_be64(at), load_be64(at + 8), load_be32(at + 16)};
  return 0;
}

uint8_t *wal_entry_put(uint8_t *at, const struct wal_entry *entry) {
  at[0] = (uint8_t)entry->kind;
  at[1] = (uint8_t)entry->table;
  store_be16(at + 2, (uint16_t)entry->key.len);
  store_be32(at + 4, (uint32_t)entry->value.len);
  if (entry->key.len) memcpy(at + WAL_ENTRY_HEAD_BYTES, entry->key.data, entry->key.len);
  return at + WAL_ENTRY_HEAD_BYTES + entry->key.len;
}

int wal_entry_next(struct slice *body, struct wal_entry *ret_entry) {
  if (body->len == 0) return ERR_NOT_FOUND;
  struct byte_reader r = byte_reader_of(*body);
  const unsigned kind = get_u8(&r), table = get_u8(&r), key_len = get_u16(&r);
  const uint32_t value_len = get_u32(&r);
  const struct slice key = get_bytes(&r, key_len), value = get_bytes(&r, value_len);
  if (r.failed || kind < WAL_PUT || kind > WAL_COUNT || table >= STORE_TABLE_COUNT)
    return ERR_CORRUPT;
  if (kind == WAL_COUNT ? value_len != 8 : key_len == 0 || key_len > STORE_KEY_BYTES_MAX)
    return ERR_CORRUPT;
  *ret_entry = (struct wal_entry){kind, table, key, value};
  *body = get_bytes(&r, byte_reader_left(&r));
  return 0;
}

bool wal_head_is(const uint8_t *head, uint64_t salt, uint64_t number) {
  return load_be64(head) == salt && load_be64(head + HEAD_NUMBER_AT) == number;
}

/* Returns the number in a sound head at this offset, or 0. No record has the highest number, after
 * which a reader would begin again at the lowest. */
static uint64_t head_number(struct slice log, uint64_t salt, size_t offset) {
  if (offset + WAL_BLOCK_BYTES > log.len) return 0;
  const uint8_t *head = log.data + offset;
  if (load_be64(head) != salt || load_be32(head + HEAD_CRC_AT) != crc32c(0, head, HEAD_CRC_AT))
    return 0;
  const uint64_t number = load_be64(head + HEAD_NUMBER_AT);
  return number == UINT64_MAX ? 0 : number;
}

static bool wal_read_at(struct slice log, uint32_t offset, struct wal_mark *mark,
                        struct slice *ret_body) {
  if (mark->number == 0 || head_number(log, mark->salt, offset) != mark->number) return false;
  const uint8_t *head = log.data + offset;
  const struct slice body = slice_of(head + WAL_HEAD_BYTES, load_be32(head + HEAD_LENGTH_AT));
  if (body.len > log.len - offset - WAL_HEAD_BYTES ||
      load_be32(head + HEAD_BODY_CRC_AT) != crc32c(0, body.data, body.len))
    return false;
  mark->number++;
  mark->offset = offset + wal_span(body.len);
  *ret_body = body;
  return true;
}

bool wal_read(struct slice log, struct wal_mark *mark, struct slice *ret_body) {
  return wal_read_at(log, mark->offset, mark, ret_body) || wal_read_at(log, 0, mark, ret_body);
}

bool wal_skip(struct slice log, struct wal_mark *mark) {
  struct wal_mark first = {mark->salt, UINT64_MAX, 0};
  for (uint32_t offset = 0; offset < log.len; offset += WAL_BLOCK_BYTES) {
    const uint64_t number = head_number(log, mark->salt, offset);
    if (number > mark->number && number < first.number)
      first = (struct wal_mark){mark->salt, number, offset};
  }
  if (first.number == UINT64_MAX) return false;
  *mark = first;
  return true;
}

/* ---- damage ---- */

static bool head_has_trace(struct slice log, size_t offset, const struct wal_mark *mark) {
  if (offset + WAL_BLOCK_BYTES > log.len) return false;
  const uint8_t *head = log.data + offset;
  if (head_number(log, load_be64(head), offset)) return wal_head_is(head, mark->salt, mark->number);
  return load_be64(head) == mark->salt || load_be64(head + HEAD_NUMBER_AT) == mark->number;
}

bool wal_has_trace(struct slice log, const struct wal_mark *mark) {
  return head_has_trace(log, mark->offset, mark) || head_has_trace(log, 0, mark);
}

uint32_t wal_sound_span(struct slice log, uint32_t offset) {
  const uint8_t *head = log.data + offset;
  struct wal_mark mark = {load_be64(head), load_be64(head + HEAD_NUMBER_AT), offset};
  struct slice body;
  return wal_read_at(log, offset, &mark, &body) ? wal_span(body.len) : 0;
}

/* Returns the one bit whose flip would give the bytes this CRC, or SIZE_MAX. A CRC is linear, so
 * the difference depends only on the bit's distance from the end. */
static size_t flipped_bit_find(struct slice bytes, uint32_t crc) {
  const uint32_t difference = crc ^ crc32c(0, bytes.data, bytes.len);
  uint32_t effect = CRC32C_POLYNOMIAL;
  for (size_t bit = 8 * bytes.len; difference && bit-- > 0;) {
    if (effect == difference) return bit;
    effect = effect >> 1 ^ (effect & 1 ? CRC32C_POLYNOMIAL : 0);
  }
  return SIZE_MAX;
}

static void bit_flip(uint8_t *bytes, size_t bit) {
  bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
}

static bool head_correct(uint8_t *head) {
  const uint32_t stored = load_be32(head + HEAD_CRC_AT), crc = crc32c(0, head, HEAD_CRC_AT);
  if (__builtin_popcount(stored ^ crc) == 1) {
    store_be32(head + HEAD_CRC_AT, crc);
    return true;
  }
  const size_t bit = flipped_bit_find(slice_of(head, HEAD_CRC_AT), stored);
  if (bit != SIZE_MAX) bit_flip(head, bit);
  return bit != SIZE_MAX;
}

/* Wider damage can pass for one bit by chance, so the entries must then parse too. */
static bool body_correct(uint8_t *head, size_t room) {
  struct slice body = slice_of(head + WAL_HEAD_BYTES, load_be32(head + HEAD_LENGTH_AT));
  struct wal_entry entry;
  if (body.len > room - WAL_HEAD_BYTES) return false;
  const size_t bit = flipped_bit_find(body, load_be32(head + HEAD_BODY_CRC_AT));
  if (bit == SIZE_MAX) return false;
  bit_flip(head + WAL_HEAD_BYTES, bit);
  while (wal_entry_next(&body, &entry) == 0) continue;
  if (body.len) bit_flip(head + WAL_HEAD_BYTES, bit);
  return body.len == 0;
}

unsigned wal_correct(uint8_t *log, size_t len, const struct wal_mark *mark) {
  unsigned count = 0;
  for (size_t at = 0; at + WAL_BLOCK_BYTES <= len; at += WAL_BLOCK_BYTES) {
    if (__builtin_popcountll(load_be64(log + at) ^ mark->salt) > 1) continue;
    const unsigned in_head = head_correct(log + at);
    if (head_number(slice_of(log, len), mark->salt, at) >= mark->number)
      count += in_head + body_correct(log + at, len - at);
  }
  return count;
}

/* ---- the file ---- */

/* A killed process may have left a record that only the page cache has, and after a failed sync
 * the disk will never get it. Long reads also make a replay faster than its page faults would. */
static int wal_load(int fd) {
  if (fdatasync(fd) != 0) return WAL_SYNC_FAILED;
  (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  uint8_t *bytes = malloc(GROWTH_BYTES);
  int err = bytes ? 0 : -ENOMEM;
  for (ssize_t n; err == 0 && (n = read(fd, bytes, GROWTH_BYTES)) != 0;)
    if (n < 0 && errno != EINTR) err = -errno;
  free(bytes);
  return err;
}

int wal_open(struct wal *wal, const char *dir, bool needed) {
  char path[PATH_MAX];
  struct stat st;
  snprintf(path, sizeof path, "%s/" WAL_NAME, dir);
  wal->dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (wal->dir_fd < 0) return -errno;
  /* A salvage keeps the damaged log under a second name, so a new log needs a new file. */
  if (!needed && stat(path, &st) == 0 && st.st_nlink > 1 && unlink(path) != 0) return -errno;
  wal->fd = open(path, O_RDWR | O_CLOEXEC | (needed ? 0 : O_CREAT), 0600);
  if (wal->fd < 0 && needed && errno == ENOENT) return ERR_CORRUPT;
  if (wal->fd < 0) return !needed && (errno == ENOSPC || errno == EDQUOT) ? 0 : -errno;
  int err = needed ? wal_load(wal->fd) : 0;
  if (err < 0) return err;
  if (fstat(wal->fd, &st) != 0) return -errno;
  wal->file_bytes =
      (uint32_t)MIN((uint64_t)st.st_size, WAL_BYTES_MAX) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
  void *map = mmap(nullptr, WAL_BYTES_MAX, PROT_READ, MAP_SHARED, wal->fd, 0);
  if (map == MAP_FAILED) return -errno;
  wal->map = map;
  wal->sigbus_slot = sigbus_map_add(map, WAL_BYTES_MAX);
  return MIN(wal->sigbus_slot, 0);
}

void wal_close(struct wal *wal) {
  sigbus_map_remove(wal->sigbus_slot);
  if (wal->map) munmap((void *)(uintptr_t)wal->map, WAL_BYTES_MAX);
  if (wal->fd >= 0) close(wal->fd);
  if (wal->dir_fd >= 0) close(wal->dir_fd);
}

bool wal_has_blocks(const struct wal *wal, uint32_t bytes) {
  struct stat st;
  return wal->fd >= 0 && fstat(wal->fd, &st) == 0 && (uint64_t)st.st_blocks * 512 >= bytes;
}

/* A full XFS refuses the call even if the file has all these blocks. */
void wal_allocate(struct wal *wal, uint32_t bytes) {
  if (wal->fd < 0) return;
  const bool full = fallocate(wal->fd, FALLOC_FL_KEEP_SIZE, 0, bytes) != 0 &&
                    (errno == ENOSPC || errno == EDQUOT) && !wal_has_blocks(wal, bytes);
  wal->capacity = MAX(wal->file_bytes, full ? 0 : bytes);
}

int wal_sync_name(struct wal *wal) {
  return fsync(wal->dir_fd) == 0 ? 0 : -errno;
}

static int write_whole(int fd, const uint8_t *bytes, size_t len, uint32_t offset) {
  for (size_t done = 0; done < len;) {
    ssize_t n = pwrite(fd, bytes + done, len - done, (off_t)(offset + done));
    if (n < 0 && errno != EINTR) return -errno;
    done += (size_t)MAX(n, 0);
  }
  return 0;
}

int wal_append(struct wal *wal, const struct wal_mark *at, uint8_t *record, uint32_t body_bytes) {
  static uint8_t zeros[GROWTH_BYTES];
  const uint32_t span = wal_span(body_bytes), end = at->offset + span;
  uint32_t file_bytes = wal->file_bytes;
  store_be64(record, at->salt);
  store_be64(record + HEAD_NUMBER_AT, at->number);
  store_be32(record + HEAD_LENGTH_AT, body_bytes);
  store_be32(record + HEAD_BODY_CRC_AT, crc32c(0, record + WAL_HEAD_BYTES, body_bytes));
  store_be32(record + HEAD_CRC_AT, crc32c(0, record, HEAD_CRC_AT));
  memset(record + WAL_HEAD_BYTES + body_bytes, 0, span - WAL_HEAD_BYTES - body_bytes);
  int err = write_whole(wal->fd, record, span, at->offset);
  if (err == 0 && end > file_bytes) {
    file_bytes = MIN(DIV_UP(end, GROWTH_BYTES) * GROWTH_BYTES, wal->capacity);
    err = write_whole(wal->fd, zeros, file_bytes - end, end);
  }
  if (err == 0 && fdatasync(wal->fd) != 0) err = -errno;
  if (err == 0) wal->file_bytes = file_bytes;
  return err;
}
