/* note.h: what a write says about itself to the consumers of the feed (docs/internals/feed.md).
 *
 * A write that a consumer wants carries a note in its row. Every drive that votes for the row keeps
 * an entry for each consumer that the note names. A write without a note costs the feed nothing.
 * Every function here is pure. */
#ifndef KOFN_STORAGE_PROTOCOL_FEED_NOTE_H
#define KOFN_STORAGE_PROTOCOL_FEED_NOTE_H

#include "storage/protocol/row.h"

#define FEED_NOTE_BYTES_MAX 8192
#define FEED_NAME_BYTES_MAX 160 /* of a consumer; it has at least one byte, and none is zero */
/* A drive keeps this many entries for a consumer that can compare, and notes a gap for the rest. */
#define FEED_ENTRIES_MAX 262144

/* Drives store these values, except the last. */
enum feed_kind {
  FEED_CREATED = 1,
  FEED_DELETED, /* a key of a bucket without versions */
  FEED_MARKER,
  FEED_KILLED, /* a version, for good */
  FEED_TAGS,
  FEED_ACL,
  FEED_LOCK, /* retention or legal hold */
  FEED_GAP,  /* Changes of the bucket were dropped, so the consumer must compare it. */
};

/* A consumer that wants the change. */
struct feed_want {
  struct slice consumer;
  bool compares;  /* It takes FEED_GAP. Otherwise no entry of it is ever dropped. */
  uint32_t limit; /* of its entries on one drive, if it compares; 0 stands for FEED_ENTRIES_MAX */
  struct slice memo; /* for this consumer alone, such as the rule that has matched */
};

/* The slices are borrowed. */
struct feed_note {
  enum feed_kind kind;
  /* A change of a version that exists has its place among the key's writes here, and for a PUT or
   * DELETE it is zero. The object layer sets the time, and the stamp too unless `in_register`. */
  struct id128 stamp;
  uint64_t time_ms;
  bool in_register; /* The row is the register of the version that has changed. */
  bool of_null;     /* That version is the "null" version. */
  bool of_nothing;  /* The row is the mark of a version that was not there. No drive stores it. */
  struct id128 bucket; /* bucket_identity */
  struct slice bucket_name;
  struct slice version_id; /* as clients know it, where the row does not tell; or empty */
  struct slice detail;     /* for all consumers, such as who has asked */
  struct slice wants;      /* only in a decoded note; feed_note_next walks it */
};

/* A note is written by feed_note_put, and then by feed_note_put_want for each consumer. */
void feed_note_put(struct byte_writer *w, const struct feed_note *note);
void feed_note_put_want(struct byte_writer *w, const struct feed_want *want);
/* These change an encoded note. */
void feed_note_stamp(uint8_t *note, const struct id128 *stamp);
void feed_note_time(uint8_t *note, uint64_t time_ms);
void feed_note_set_of_nothing(uint8_t *note);

/* Returns ERR_CORRUPT for bytes that are no note. */
_must_check_ int feed_note_get(struct slice bytes, struct feed_note *ret_note);
/* Takes the first consumer off `wants`. Returns false at the end. */
bool feed_note_next(struct slice *wants, struct feed_want *ret_want);

/* Returns the name of the change, which sorts like the changes of its key. */
static inline struct id128 feed_note_id(const struct feed_note *note, const struct row *row) {
  return id128_is_zero(&note->stamp) ? row->op_id : note->stamp;
}

#endif
