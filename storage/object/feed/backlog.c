/* backlog.c: counts the open changes of a consumer, from any loop (feed.h). */
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "storage/object/feed/feed.h"
#include "storage/object/feed/scan.h"

struct backlog_count {
  struct feed_scan scan;
  char consumer[FEED_NAME_BYTES_MAX + 1];
  struct feed_backlog backlog;
  unsigned gap_drive, drive_gaps;
  feed_backlog_cb cb;
  void *arg;
};

static void count_age(struct backlog_count *b, uint64_t time_ms) {
  if (!b->backlog.oldest_ms || time_ms < b->backlog.oldest_ms) b->backlog.oldest_ms = time_ms;
  b->backlog.newest_ms = MAX(b->backlog.newest_ms, time_ms);
}

static bool count_found(struct feed_scan *s, const struct feed_found *found) {
  struct backlog_count *b = container_of(s, struct backlog_count, scan);
  const struct feed_entry *e = &found->entry;
  struct feed_change change;
  struct slice wants;
  struct row row;
  if (found->verdict != FEED_CHOSEN && found->verdict != FEED_WAITS) return true;
  if (row_decode(e->row, &e->bucket, e->key, &row) < 0 ||
      feed_change_of(e->key, &row, &change, &wants) < 0)
    return true;
  count_age(b, change.time_ms);
  if (++b->backlog.count < FEED_WINDOW) return true;
  b->backlog.count = MAX(b->backlog.count, feed_scan_estimate(s, found));
  return false;
}

/* The drives have much the same gaps, so the one with the most counts. */
static void count_gap(struct feed_scan *s, unsigned drive, const struct feed_gap *gap) {
  struct backlog_count *b = container_of(s, struct backlog_count, scan);
  if (drive != b->gap_drive) b->drive_gaps = 0;
  b->gap_drive = drive;
  b->drive_gaps++;
  b->backlog.gaps = MAX(b->backlog.gaps, b->drive_gaps);
  count_age(b, gap->first_ms);
}

static void count_done(struct feed_scan *s, int err) {
  struct backlog_count *b = container_of(s, struct backlog_count, scan);
  if (!s->covered) err = ERR_UNAVAILABLE;
  b->backlog.generation = s->generation;
  s->o->running--;
  b->cb(b->arg, err, &b->backlog);
  free(b);
}

void feed_backlog_start(struct object_layer *o, const char *consumer, feed_backlog_cb cb,
                        void *arg) {
  struct backlog_count *b = xcalloc(1, sizeof *b);
  snprintf(b->consumer, sizeof b->consumer, "%s", consumer);
  b->cb = cb;
  b->arg = arg;
  b->scan = (struct feed_scan){.o = o,
                               .consumer = b->consumer,
                               .page_len = FEED_SCAN_PAGE_LEN,
                               .gentle = true,
                               .found = count_found,
                               .gap = count_gap,
                               .done = count_done};
  feed_scan_start(&b->scan);
  o->running++;
}
