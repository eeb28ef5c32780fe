/* wal.h: the write-ahead log of an index, the file `index/log`: a ring of numbered records.
 *
 *   record   salt u64 | number u64 | length u32 | CRC of the body | CRC of the head | body | zeros
 *   body     entries: kind u8 | table u8 | key length u16 | value length u32 | key | value
 *
 * A record is one transaction. It fills whole blocks, so a torn write harms no other. It follows
 * the one before it or begins at offset 0, and is written only once that one is durable. A record
 * that is missing although a later one is there has therefore been damaged.
 *
 * The salt is random, and new whenever a log begins. Neither the records of an earlier log nor a
 * client's bytes can pass for a record of this one. */
#ifndef KOFN_STORAGE_DRIVE_STORE_WAL_H
#define KOFN_STORAGE_DRIVE_STORE_WAL_H

#include "storage/drive/store/store.h"

#define WAL_NAME "log"
#define WAL_SYNC_FAILED (-EREMOTEIO) /* at the open, whatever the disk has said */
#define WAL_BLOCK_BYTES 4096u
#define WAL_BYTES_MAX (16u << 20)
#define WAL_HEAD_BYTES 28u
#define WAL_ENTRY_HEAD_BYTES 8u

/* Says which record comes next, and where to look for it. The entry WAL_MARK_KEY of STORE_SYS names
 * the first record that the tree may lack. Without that entry the file means nothing. */
struct wal_mark {
  uint64_t salt, number;
  uint32_t offset;
};
#define WAL_MARK_KEY "log"
#define WAL_MARK_BYTES 24
struct slice wal_mark_encode(const struct wal_mark *mark, uint8_t out[WAL_MARK_BYTES]);
_must_check_ int wal_mark_decode(struct slice value, struct wal_mark *ret_mark);

/* The value of WAL_COUNT is the number of the table's entries after the record, as a u64. */
enum wal_kind { WAL_PUT = 1, WAL_DEL, WAL_COUNT };

struct wal_entry {
  enum wal_kind kind;
  enum store_table table;
  struct slice key, value;
};
/* Writes all of an entry but the bytes of its value, and returns their place. */
uint8_t *wal_entry_put(uint8_t *at, const struct wal_entry *entry);
/* Takes the first entry off a body. Returns ERR_NOT_FOUND at its end, or ERR_CORRUPT. */
_must_check_ int wal_entry_next(struct slice *body, struct wal_entry *ret_entry);

/* Finds the record that `mark` names among the bytes of a log, and moves the mark behind it. */
_must_check_ bool wal_read(struct slice log, struct wal_mark *mark, struct slice *ret_body);
/* Returns whether these bytes are still the head of that record. It checks no CRC. */
bool wal_head_is(const uint8_t *head, uint64_t salt, uint64_t number);
/* Moves the mark to the first of the records after the one that it names, if there is any. */
_must_check_ bool wal_skip(struct slice log, struct wal_mark *mark);
/* Returns whether the record that `mark` names, which wal_read has not found, has left a head. */
bool wal_has_trace(struct slice log, const struct wal_mark *mark);
/* Returns the span of a sound record of any log at this offset, or 0. */
uint32_t wal_sound_span(struct slice log, uint32_t offset);
/* Corrects one flipped bit in each head and each body from `mark` on. Returns their number. */
unsigned wal_correct(uint8_t *log, size_t len, const struct wal_mark *mark);

struct wal {
  int dir_fd, fd;     /* fd is -1 if the file could not be created */
  const uint8_t *map; /* A read can raise SIGBUS. */
  int sigbus_slot;
  uint32_t file_bytes;
  uint32_t capacity; /* of the ring */
};
#define WAL_UNOPENED ((struct wal){.dir_fd = -1, .fd = -1, .sigbus_slot = -1})

/* Opens and maps the log in the directory of an index. It creates an empty one unless the log is
 * `needed`. A needed log is synced and read from the disk, and ERR_CORRUPT says that it is missing.
 * `wal` is WAL_UNOPENED beforehand, and the caller closes it even after an error. */
_must_check_ int wal_open(struct wal *wal, const char *dir, bool needed);
void wal_close(struct wal *wal);
bool wal_has_blocks(const struct wal *wal, uint32_t bytes);
/* Allocates a ring of `bytes`. On a full disk the ring is only as long as the file is. */
void wal_allocate(struct wal *wal, uint32_t bytes);
_must_check_ int wal_sync_name(struct wal *wal);
/* Writes and syncs the record that `at` names. `record` has room for the head in front of the body,
 * and for zeros up to the end of its last block. An error leaves the disk in any state. */
_must_check_ int wal_append(struct wal *wal, const struct wal_mark *at, uint8_t *record,
                            uint32_t body_bytes);

static inline struct slice wal_bytes(const struct wal *wal) {
  return slice_of(wal->map, wal->file_bytes);
}

static inline uint32_t wal_span(size_t body_bytes) {
  return (uint32_t)DIV_UP(WAL_HEAD_BYTES + body_bytes, WAL_BLOCK_BYTES) * WAL_BLOCK_BYTES;
}

#endif
