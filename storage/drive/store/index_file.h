/* index_file.h: reads a drive's index without LMDB, so that damage costs only the damaged pages.
 *
 * LMDB trusts its file: a bad page can crash it, and its cursors cannot step over one. This reader
 * uses pread, checks every offset, and counts and skips what it cannot use. It knows LMDB's data
 * format 1 as 64-bit little-endian machines write it, and only tables without duplicate keys.
 *
 * What the log has and the tree lacks lies on top of it, as in a running drive (logged.h).
 *
 * Pages have no checksum, so the caller must verify the values that it gets. */
#ifndef KOFN_STORAGE_DRIVE_STORE_INDEX_FILE_H
#define KOFN_STORAGE_DRIVE_STORE_INDEX_FILE_H

#include "storage/drive/store/memtable.h"

#define INDEX_DEPTH_MAX 32

struct index_file {
  int fd;
  uint32_t page_bytes; /* 0: the file is unusable, and every table looks empty */
  uint64_t page_count;
  uint64_t roots[STORE_TABLE_COUNT];
  bool damaged; /* a reader has skipped something */
  uint8_t *log;
  struct memtable *logged; /* or NULL */
};

/* Finds the tables in `fd`, which stays the caller's. Returns ERR_CORRUPT if it cannot. */
_must_check_ int index_file_open(struct index_file *f, int fd);
/* Adds the sound records of the log of the drive `dir_fd`. It skips the others, as damage. */
_must_check_ int index_file_add_log(struct index_file *f, int dir_fd);
void index_file_free(struct index_file *f);

struct index_level {
  uint8_t *page;
  uint64_t number; /* of the page; 0: none is loaded */
  unsigned count, next;
  bool leaf;
};

/* The slices are valid until the cursor moves. */
struct index_entry {
  struct slice key;
  struct slice rest; /* of the page, behind the key */
  uint32_t value_len;
  bool overflows; /* the value has pages of its own */
};

/* The caller zeroes a cursor, may seek any number of times in one file, and closes it. */
struct index_cursor {
  struct index_file *file;
  struct index_level levels[INDEX_DEPTH_MAX];
  unsigned depth;
  uint64_t visits;                  /* since the seek; more than the file has pages means a cycle */
  const struct memtable_node *node; /* the next key of the log */
  struct index_entry held;          /* the next entry of the tree */
  bool holds;
};

/* Puts the cursor in front of the first entry at or after `key`, in one of the `read_tables`. */
void index_seek(struct index_cursor *c, struct index_file *f, enum store_table table,
                struct slice key);
/* Returns false at the end of the table. */
bool index_next(struct index_cursor *c, struct index_entry *ret_entry);
/* Copies an entry's value. Returns false if it is unreadable or longer than `cap`. */
bool index_value(struct index_file *f, const struct index_entry *e, void *out, size_t cap);
void index_cursor_close(struct index_cursor *c);
/* Returns the number of the drive's format, or 0 if that cannot be read. */
unsigned index_file_format(struct index_file *f);

/* Reads exactly `len` bytes of a file, or returns false. */
bool file_read_exact(int fd, void *out, size_t len, uint64_t offset);

#endif
