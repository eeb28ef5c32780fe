/* feed.h: the changes that wait for one consumer (docs/internals/feed.md).
 *
 *   a write with a note -> an entry on each drive that votes -> feed_take -> feed_done
 *
 * A consumer gets every chosen change whose note names it, at least once. It gets a key's next
 * change only when the one before is done, so it may work on all that it has taken side by side.
 * server/s3/meta/changes.c says which consumers want a change.
 *
 * One loop of every host opens the feed, and one host at a time serves it. Around a change of that
 * host, two may have the same change. All calls come from that loop. */
#ifndef KOFN_STORAGE_OBJECT_FEED_FEED_H
#define KOFN_STORAGE_OBJECT_FEED_FEED_H

#include "storage/object/object.h"
#include "storage/protocol/feed/note.h"

/* The feed reads this far ahead. Other keys go on until so many changes are held up. */
#define FEED_WINDOW 2000

/* A FEED_GAP has only kind, bucket, bucket_name, time_ms and failures. It comes when the lost
 * changes can be read, and comes again if more were lost before it was done. */
struct feed_change {
  enum feed_kind kind;
  struct id128 bucket; /* bucket_identity; a bucket that was made again has another */
  struct slice bucket_name, key;
  struct object_version version;
  struct id128 sequencer; /* It sorts like the changes of the key. */
  uint64_t time_ms;
  struct slice detail, memo; /* as in the note */
  /* The version as it was written, with size, ETag and attributes. Of a killed version only the
   * attributes are there. It is NULL for a change in the version's register. */
  const struct row *row;
  bool followed;     /* Another change of its key is known to wait for it. */
  unsigned failures; /* how often this host has put it back */
};

/* Reads the change from a row and its key. The result borrows from the arguments, and has no memo.
 * ret_wants gets the note's consumers. Returns ERR_CORRUPT if the row has no note that fits it. */
_must_check_ int feed_change_of(struct slice key, const struct row *row,
                                struct feed_change *ret_change, struct slice *ret_wants);

struct feed_args {
  const char *consumer; /* copied */
  uint64_t delay_ms;    /* A change waits this long for those of racing writes. */
  /* Says that feed_take may have something new. It never runs inside a call of this header. */
  void (*ready)(void *arg);
  void *arg;
  bool
      always_served; /* The consumer has other work too, so a host takes over even an empty feed. */
};

struct feed;
_must_check_ int feed_open(struct object_layer *o, const struct feed_args *args,
                           struct feed **ret_feed);
/* The consumer must have handed back all that it took. `ready` does not run any more. The feed
 * stores what is done, and counts in o->running until it has freed itself. NULL is allowed. */
void feed_close(struct feed *f);

/* Returns the oldest of the changes that are due and have failed least, or NULL. It is valid until
 * the consumer hands it back with one of the next two calls. */
const struct feed_change *feed_take(struct feed *f);
/* Acknowledges the change. The drives hear of that soon, together with others. */
void feed_done(struct feed *f, const struct feed_change *change);
/* Puts the change back. It is due again after the pause, and holds up only its own key. */
void feed_retry(struct feed *f, const struct feed_change *change, uint64_t pause_ms);

/* While this is set, the host neither asks to serve nor insists on it. A consumer sets it after
 * failures that may be its own host's. */
void feed_yield(struct feed *f, bool yields);

struct feed_backlog {
  uint64_t count;     /* of open changes; beyond FEED_WINDOW it is an estimate */
  uint64_t oldest_ms; /* the time of the oldest, or 0 if there is none */
  unsigned gaps;      /* buckets that are to be compared */
  uint64_t newest_ms; /* the latest time among those that feed_backlog_start has read */
  /* If two calls of feed_backlog_start give the same value, no drive has stored anything between
   * them. It is 0, for unknown, while a drive is silent. */
  uint64_t generation;
};
bool feed_serves(const struct feed *f);
/* Returns what this host saw last. It is zero unless the host serves. */
struct feed_backlog feed_backlog(const struct feed *f);
/* Returns whether this host has seen a gap of the bucket that is not done, due or not. */
bool feed_has_gap(const struct feed *f, const struct id128 *bucket);

/* Asks the drives, from any loop and without an open feed. `consumer` is copied. cb runs exactly
 * once, later, and its error is ERR_UNAVAILABLE. */
typedef void (*feed_backlog_cb)(void *arg, int err, const struct feed_backlog *backlog);
void feed_backlog_start(struct object_layer *o, const char *consumer, feed_backlog_cb cb,
                        void *arg);

#endif
