/* journal.h: keeps the lines of a backup's changes in the system pool until a point has them.
 *
 *   a change is copied -> its line -> a shared write -> the change leaves the feed
 *   a cut -> the lines up to its position -> one section for each bucket -> a delta at the remote
 *
 * So a crash loses no line. The journal is a row of numbered documents that are only created, never
 * changed. The number of the next one is its position. */
#ifndef KOFN_SERVER_REPLICATE_JOURNAL_H
#define KOFN_SERVER_REPLICATE_JOURNAL_H

#include "server/replicate/manifest/manifest.h"

struct site;

/* All zero is valid. */
struct line_journal {
  uint64_t first, next; /* The owner zeroes `next` if another host may have written. */
  uint64_t opened;      /* what `next` was when this host last had to look it up */
  struct list queue;
  unsigned waiting; /* fibers in journal_store */
  bool writing;
  uint64_t rest_ms; /* Until then, lines gather for the next write. */
  struct fiber_cond written;
};

/* Appends a line for journal_store. `bucket` is its identity. */
void journal_line_put(struct byte_writer *w, const struct id128 *bucket,
                      const struct manifest_line *line);
/* Stores any number of lines. It gives a position that follows them and all earlier ones, and that
 * precedes those of later calls. It fails if this host does not serve the remote any more. */
_waits_ int journal_store(struct site *site, struct slice lines, uint64_t *ret_position);
/* Uploads the lines from the "journal" position of the `last` point up to that of the new `point`,
 * and gives that its "deltas" and its "lines_from". A refusal by the remote is ERR_REFUSED. */
_waits_ int journal_upload(struct site *site, const json_t *last, json_t *point, char *why);
/* Deletes the documents before a position. */
_waits_ void journal_trim(struct site *site, uint64_t position);

#endif
