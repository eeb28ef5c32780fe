/* scan.h: finds the versions, uploads and settings that cannot be decoded, and gives up those that
 * never can. It also finds and repairs the records of buckets that have lost a move.
 *
 * A scan is long, so it runs in pieces. Each goes on from the position where the last one ended. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_SCAN_H
#define KOFN_STORAGE_MAINTAIN_LOST_SCAN_H

#include "storage/maintain/state/names.h"
#include "storage/maintain/state/poll.h"

#define SCAN_BUCKETS 0xffff /* as a drive: the buckets' records, which follow the system pool */
#define SCAN_POOL_END 0xff

struct scan_position {
  unsigned pool; /* The scan is over when the map has no such pool. */
  unsigned drive;
  size_t cursor_len;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX]; /* the drive's, or with SCAN_BUCKETS a bucket's identity */
};

static inline void scan_position_set_cursor(struct scan_position *at, struct slice cursor) {
  at->cursor_len = MIN(cursor.len, sizeof at->cursor);
  if (at->cursor_len) memcpy(at->cursor, cursor.data, at->cursor_len);
}

struct loss {
  enum loss_kind { LOSS_VERSION, LOSS_UPLOAD, LOSS_SETTINGS, LOSS_RECORD } kind;
  enum loss_state {
    LOSS_WAITING, /* for a drive that is away */
    LOSS_DAMAGED, /* Its other bytes can be read, so it is never forgotten. */
    LOSS_FINAL,
    LOSS_FORGOTTEN,
    LOSS_OUTDATED, /* These two are of a record. */
    LOSS_REPAIRED,
  } state;
  const char *bucket;
  int err; /* why it could not be forgotten or repaired */
  /* The rest is of a version or an upload. */
  struct slice key;
  char id[VERSION_ID_BYTES_MAX + 1]; /* as clients know it; empty for the null version */
  uint64_t size;
};

struct lost_scan {
  /* The caller fills these. */
  const struct state_poll *poll;
  const struct bucket_names *buckets;
  enum scan_action {
    SCAN_LIST,
    SCAN_FORGET,
    SCAN_REPAIR, /* begins at SCAN_BUCKETS, and ends after them at SCAN_POOL_END */
  } action;
  uint64_t until_ms; /* The piece ends soon after this time, */
  size_t losses_max; /* or after so many losses. */
  void (*found)(struct lost_scan *s, const struct loss *loss);
  /* Appends the feed's note for giving up a version of this key, if there is one. It may wait. */
  int (*note)(struct lost_scan *s, const struct bucket_info *bucket, struct slice key,
              struct byte_writer *ret);
  /* If set, it returns the document that replaces lost settings. The scan frees it. */
  char *(*substitute)(const char *bucket);
  struct scan_position at;

  size_t losses;
  unsigned partitions_unread; /* none of their drives serves */
};

/* Scans one piece, and advances s->at. The error is ERR_PEER_DOWN if a drive has stopped
 * answering. */
_waits_ int lost_scan_run(struct lost_scan *s);

#endif
