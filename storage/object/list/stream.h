/* stream.h: the keys of one drive in byte order, page by page; with query.versions all rows of
 * each, in the order of their versions.
 *
 * At any time the current entry is the first key of the drive at or behind the merge's position;
 * keys.c keeps that true where a drive skipped the rest of a common prefix. */
#ifndef KOFN_STORAGE_OBJECT_LIST_STREAM_H
#define KOFN_STORAGE_OBJECT_LIST_STREAM_H

#include "storage/object/layer.h"

#define LIST_REWIND_ENTRIES 64 /* a page that is read again without skipping */

enum list_stream_state {
  LIST_STREAM_EMPTY, /* no current entry: the next page must be asked */
  LIST_STREAM_ASKING,
  LIST_STREAM_ENTRY, /* `entry` is current */
  LIST_STREAM_END,
  LIST_STREAM_FAILED, /* no replier any more */
};

/* What all streams of one list ask for. */
struct list_query {
  unsigned pool;
  struct id128 bucket;
  struct slice prefix, delimiter;
  uint32_t page_entries;
  bool versions, with_attrs;
  bool no_client; /* as in struct key_place */
};

struct list_stream {
  struct object_layer *o;
  void *owner; /* the caller's */
  struct peer *peer;
  const struct list_query *query;
  void (*changed)(struct list_stream *s); /* a page has come, or the stream has failed */
  enum list_stream_state state;
  bool pending; /* the call has not reported; also after list_stream_fail */
  struct peer_list_entry entry;
  unsigned row; /* versions: the current one of the entry's rows */
  /* The rest is private to stream.c. */
  uint64_t epoch;
  uint64_t began_ms;
  struct peer_call call;
  struct peer_list page;
  uint8_t from_bytes[KEY_BYTES_MAX];
  struct slice from;
  struct version from_ver; /* versions: strictly below it in the key `from`; zero: from its front */
  bool from_after, rewinding, page_is_rewound;
};

/* The first page will start at `from`, or strictly after it. Nothing is sent yet. */
void list_stream_init(struct list_stream *s, struct object_layer *o, struct peer *peer,
                      const struct list_query *query, struct slice from, bool after,
                      void (*changed)(struct list_stream *s));
/* Asks an EMPTY stream's drive for the next page. `changed` runs later. */
void list_stream_ask(struct list_stream *s);
/* Advances past the current entry. The stream is then ENTRY, EMPTY, END or FAILED. */
void list_stream_next(struct list_stream *s);
/* Advances past the current row, in a list of versions. */
void list_stream_next_row(struct list_stream *s);
/* Advances past all keys with this prefix. */
void list_stream_skip(struct list_stream *s, struct slice prefix);
/* Continues right after the current entry (or row, for versions), so that the keys of its common
 * prefix, which the drive skipped, are read after all. The stream is then EMPTY. */
void list_stream_rewind(struct list_stream *s);
/* Makes the stream FAILED. A pending call is cancelled and still reports to `changed`. */
void list_stream_fail(struct list_stream *s);
/* Frees the stream's memory. Call it after the last report. */
void list_stream_release(struct list_stream *s);

/* Writes the smallest string above all that start with `prefix`, or returns false if there is none.
 * `out` has room for prefix.len bytes. */
bool key_after_prefix(struct slice prefix, uint8_t *out, size_t *ret_len);
/* Returns the key up to and including the first delimiter after `prefix`, or an empty slice. */
struct slice key_common_prefix(struct slice key, struct slice prefix, struct slice delimiter);

#endif
