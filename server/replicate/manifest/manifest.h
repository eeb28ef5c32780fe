/* manifest.h: how a bucket's list of versions is stored at the remote, and how it is read.
 *
 *   a point -> the parts of a base                       base/SLOT.PART
 *           -> the last section -> the one before ...    delta/NUMBER.PART
 *
 * A base lists the bucket. A section has the lines of the bucket's changes between two points, and
 * the sections of all buckets share one object. A slot's last line counts. Parts and sections are
 * sealed like points, and named by their hashes, so no later version of an object can pass for
 * one. docs/internals/points.md describes the members of a manifest. */
#ifndef KOFN_SERVER_REPLICATE_MANIFEST_MANIFEST_H
#define KOFN_SERVER_REPLICATE_MANIFEST_MANIFEST_H

#include "server/replicate/manifest/line.h"
#include "server/replicate/state/point.h"

/* The names of deltas repeat after so many points, so that the old ones expire. */
constexpr uint64_t DELTA_NAMES = 20000;

/* Where a section is. All zero stands for none. */
struct section_link {
  uint64_t number, part, offset, length, hash;
  uint64_t until;  /* The section and those before it end at this position of the journal. */
  uint64_t weight; /* It grows with the cost of reading them all. */
};
struct section_link section_link_of(const json_t *stored);
json_t *section_link_json(struct section_link link);
/* A section is the link to the one before, and then each line after its position in the journal. */
void section_link_put(struct byte_writer *w, struct section_link link);

struct point_key manifest_base_key(const struct point_place *place, uint64_t slot, uint64_t part);
struct point_key manifest_delta_key(const struct point_place *place, uint64_t number,
                                    uint64_t part);
/* Appends a part or a section, and returns its hash. A failure shows in w->failed. */
uint64_t manifest_seal(const struct point_place *place, const struct byte_writer *text,
                       struct byte_writer *w);

/* The caller sets the first paragraph, and zeroes the rest. */
struct manifest_reader {
  const struct point_place *place;
  const json_t *manifest; /* NULL has no lines. */
  /* It may be NULL, and may wait. It runs before each request. */
  void (*pace)(void *arg);
  void *arg;

  const struct manifest_line *line; /* NULL at the end */

  struct byte_writer part;
  struct byte_reader unread;
  size_t parts_read;
  struct line_decoder base;
  bool has_base, has_window;
  struct line_window window;
  size_t window_next;
};
/* Moves to the next line that is not LINE_GONE. Returns OUTCOME_GONE if the remote has lost some
 * of the manifest. */
_waits_ enum outcome manifest_next(struct manifest_reader *r, char *why);
void manifest_reader_free(struct manifest_reader *r);

#endif
