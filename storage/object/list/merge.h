/* merge.h: the streams of all drives of a pool, merged by key; what lists of keys
 * (keys.c) and of versions (versions.c) share.
 *
 * A drive that fails or breaks its order is no replier from then on; with fewer than R repliers in
 * any partition nothing may be said of its keys. */
#ifndef KOFN_STORAGE_OBJECT_LIST_MERGE_H
#define KOFN_STORAGE_OBJECT_LIST_MERGE_H

#include "storage/object/list/stream.h"
#include "storage/object/object.h"
#include "storage/object/quorum/classify.h"

#define LIST_LIMIT_MAX 1000
#define LIST_PATIENCE_MS OBJECT_SUSPECT_MS

struct list_merge {
  struct object_layer *o;
  unsigned pool, r;
  struct list_query query;
  uint8_t prefix[KEY_BYTES_MAX], delimiter[KEY_BYTES_MAX];
  struct list_stream *streams; /* one for each drive of the pool */
  unsigned stream_count, failed_count;
  const struct cluster_map *map;
  const struct placement *placement; /* of the moment when it began */
  int stream_of[MAP_DRIVES_MAX];     /* by drive */
  struct key_replies *replies;
  uint8_t key_bytes[KEY_BYTES_MAX];
  struct slice key; /* the smallest one */
  struct env_timer patience;
  unsigned holds; /* running peer calls, and 1 until the owner drops its own */
  bool is_frozen;
  bool frozen[MAP_DRIVES_MAX];           /* by drive: the only ones that are asked */
  void (*changed)(struct list_merge *m); /* look again */
  void (*idle)(struct list_merge *m);    /* holds is 0: free it */
};

struct list_merge_args {
  const struct bucket_info *bucket;
  struct slice prefix, delimiter, from;
  bool at_from; /* The list begins with the key `from`, and not after it. */
  unsigned limit;
  bool versions, with_attrs;
  const bool *frozen; /* by drive; NULL: all are asked */
};

/* Opens the streams; an empty page may need none. The caller closes the merge also after
 * ERR_INVALID and -ENOMEM. */
_must_check_ int list_merge_open(struct list_merge *m, struct object_layer *o,
                                 const struct list_merge_args *args);
void list_merge_close(struct list_merge *m);
/* Stops waiting for answers. Pending calls still report. */
void list_merge_stop(struct list_merge *m);
void list_merge_drop(struct list_merge *m);

/* Returns false if some partition has too few repliers. */
bool list_merge_covered(struct list_merge *m);
/* Asks the drives whose page has run out. Returns true while an answer is pending. */
bool list_merge_waits(struct list_merge *m);
/* Finds the smallest key. Returns false if none is left. */
bool list_merge_smallest(struct list_merge *m);
static inline bool list_is_at_key(const struct list_stream *s, struct slice key) {
  return s->state == LIST_STREAM_ENTRY && slice_eq(s->entry.key, key);
}
/* Adds a listed row to a reply, as if the key had been read. */
void list_reply_row(const struct peer_list_row *from, struct peer_rows *rows);
/* Empties a reply, and returns whether the drive says anything of the key. */
bool list_reply_begin(const struct list_stream *s, struct slice key, struct peer_rows *rows);

#endif
