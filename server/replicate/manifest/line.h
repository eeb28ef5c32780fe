/* line.h: the lines of a manifest, their order and their stored form. It does no I/O.
 *
 * A line says what a bucket has in one slot. A key has a slot for each version id, and one for its
 * "null" version. Lines sort by key, then from the newest version down, with "null" last. */
#ifndef KOFN_SERVER_REPLICATE_MANIFEST_LINE_H
#define KOFN_SERVER_REPLICATE_MANIFEST_LINE_H

#include "server/s3/meta/versions.h"

/* They bound the memory. The simulator lowers them, so that small buckets reach them. */
extern struct manifest_limits {
  size_t part_bytes;   /* of one object at the remote */
  size_t window_bytes; /* of the deltas' lines that a reader holds */
  size_t match_lines;  /* of one key that are compared at a time */
} manifest_limits;

enum line_state {
  LINE_OBJECT,
  LINE_MARKER,
  LINE_GONE,
  LINE_UNSURE, /* The copy may have a later state of the slot. */
};

struct manifest_line {
  struct slice key;
  struct slice foreign_id; /* empty unless the version is known by it */
  struct id128 op_id;
  enum line_state state;
  bool is_null, replica;
  uint64_t time_ms, size, etag_hash; /* A marker has only the first. */
};

/* Never returns 0. */
uint64_t line_etag_hash(struct slice etag);
void line_version_id(const struct manifest_line *line, char id[S3_VERSION_ID_BYTES]);
/* Orders the slots. */
int line_cmp(const struct manifest_line *a, const struct manifest_line *b);
/* Returns a deep copy in one allocation. */
struct manifest_line *line_clone(const struct manifest_line *line);

/* Leaves out the beginning that its key shares with `previous_key`. */
void line_put(struct byte_writer *w, const struct manifest_line *line, struct slice previous_key);
/* The caller zeroes it before the first line. */
struct line_decoder {
  struct manifest_line line;
  uint8_t key[KEY_BYTES_MAX];
};
/* Returns false for damaged bytes. The line borrows from the decoder and from those bytes. */
bool line_get(struct byte_reader *r, struct line_decoder *d);

/* Sorts lines in bounded memory, and keeps the one with the highest rank for each slot. If they do
 * not all fit, it keeps the first slots, and the caller adds all lines again for the next ones.
 * All zero is valid. */
struct line_window {
  struct ranked_line {
    struct manifest_line *line;
    uint64_t rank;
  } *items;
  size_t count, capacity, bytes;
  struct manifest_line *after; /* Earlier windows have had the slots up to this one. */
  struct manifest_line *until; /* The slots after this one did not fit. NULL: all did. */
};
void line_window_add(struct line_window *w, const struct manifest_line *line, uint64_t rank);
/* Follows the last line_window_add. */
void line_window_sort(struct line_window *w);
/* Empties the window for the slots after `until`. */
void line_window_advance(struct line_window *w);
void line_window_free(struct line_window *w);

#endif
