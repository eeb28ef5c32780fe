/* trail.h: a bounded sequence of dated entries in a directory, of which the oldest make room.
 *
 *   any thread -> the queue of log_file.h -> its thread -> the newest segment, POSITION-TIME
 *
 * An entry's position counts the bytes of all segments that there ever were. Nothing is synced. An
 * entry has a checksum that covers its position, so a reader skips what a power cut has torn. The
 * writer skips a position where it has lost entries, and a reader reports both cases alike.
 *
 * A trail grows only while it has less than a twentieth of the space that it could take. */
#ifndef KOFN_SERVER_S3_REPORT_TRAIL_H
#define KOFN_SERVER_S3_REPORT_TRAIL_H

#include "config/base/base.h"

#define TRAIL_HEAD_BYTES 16 /* u32 checksum, u16 magic, u16 length with the head, u64 time */
#define TRAIL_ENTRY_BYTES_MAX (24u << 10)

struct trail;

/* Blocks. Returns NULL if `bytes_max` is 0, which also erases the trail, or without a thread. */
struct trail *trail_open(const char *parent, const char *name, uint64_t bytes_max);
void trail_close(struct trail *j); /* NULL is allowed. */
/* `entry` begins with room for the head. The call never waits for the disk. */
void trail_add(struct trail *j, uint64_t time_ms, uint8_t *entry, size_t len);

struct trail_span {
  uint64_t at, end;
};

struct trail_reader {
  struct trail_span left; /* It begins with the current entry. */
  struct slice entry;     /* without its head */
  uint64_t time_ms;
  uint64_t began_ms; /* how far back the trail reaches; 0: it has no segment */
  uint64_t lost_ms;  /* Entries are missing before this time, and after since_ms; 0: none. */

  /* The rest is private. */
  const struct trail *trail;
  struct trail_segment *segments;
  size_t segment_count, entry_len, window_len;
  uint64_t since_ms, window_at;
  uint8_t window[256u << 10];
};

/* These block. The first takes a zeroed reader. A zero `span` stands for all
 * that was added so far, without the segments that were last written before since_ms. */
void trail_read_begin(struct trail_reader *r, struct trail *j, struct trail_span span,
                      uint64_t since_ms);
/* Moves to the next entry, or returns false at the end. */
bool trail_read(struct trail_reader *r);
void trail_read_end(struct trail_reader *r);

#endif
