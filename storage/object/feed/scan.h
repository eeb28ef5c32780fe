/* scan.h: reads a consumer's entries from all drives, in order, and judges each (internal).
 *
 *   FEED_LIST to every drive -> merge up to where all have spoken -> count the votes -> next page
 *
 * A drive that fails or is slow counts as silent for the rest of the scan. */
#ifndef KOFN_STORAGE_OBJECT_FEED_SCAN_H
#define KOFN_STORAGE_OBJECT_FEED_SCAN_H

#include "storage/object/layer.h"
#include "storage/protocol/feed/entry.h"

#define FEED_SCAN_PAGE_LEN 500

enum feed_verdict {
  FEED_CHOSEN,   /* or it may have been, and its row is gone */
  FEED_WAITS,    /* It may be chosen, and its drives have yet to say. */
  FEED_UNCHOSEN, /* It is not chosen now, but it may still gain votes. */
  FEED_SPENT,    /* It has been acknowledged, or can never be chosen. */
};

/* This is valid until the callback returns. */
struct feed_found {
  struct id128 id;
  enum feed_verdict verdict;
  struct version ver;      /* the highest of its entries */
  struct feed_entry entry; /* One of them. With FEED_CHOSEN and FEED_WAITS its row can be read. */
  const bool *drives;      /* those that have it */
};

/* Returns the floor that keeps the change from gaining votes. A version that goes beneath another
 * is fenced at its promise, which is its id. */
static inline struct version feed_found_fence(const struct feed_found *found) {
  struct version fence = version_of_id(&found->id);
  version_raise(&fence, &found->ver);
  return fence;
}

struct feed_scan_drive;

/* The owner zeroes this and sets the members up to `done`. It must not free it while `running`. */
struct feed_scan {
  struct object_layer *o;
  const char *consumer;
  unsigned page_len;
  bool gentle; /* A short feed is read in small pages, with pauses for the clients. */
  bool (*found)(struct feed_scan *s, const struct feed_found *found); /* false ends the scan */
  void (*gap)(struct feed_scan *s, unsigned drive, const struct feed_gap *gap);
  void (*done)(struct feed_scan *s, int err); /* The error is ERR_UNAVAILABLE. */

  bool running;
  bool ended;          /* The scan has found all entries. */
  bool covered;        /* R drives of every partition have answered. */
  uint64_t entries;    /* on all drives that have answered */
  uint64_t generation; /* as in struct feed_backlog */

  /* The rest is private. */
  const struct cluster_map *map;
  const struct placement *placement;
  struct feed_scan_drive *drives;
  unsigned drive_count, pending;
  struct env_timer patience, pause;
  uint64_t asked_ms, gentle_until_ms;
  bool has_cursor, repeats, stopped;
  struct id128 cursor, horizon;
  struct byte_writer flagged; /* the ids that a first reading of the page has found chosen */
};

/* `done` runs exactly once, later. */
void feed_scan_start(struct feed_scan *s);
/* Returns about how many changes there are, if all are in the pool of this open one. */
static inline uint64_t feed_scan_estimate(const struct feed_scan *s, const struct feed_found *f) {
  return s->entries / s->placement->n[f->entry.pool];
}

#endif
