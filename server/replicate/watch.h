/* watch.h: reads what all targets lack, again and again, on one loop of every host.
 *
 *   the feed of each remote -> the records -> (now and then: the buckets' rules) -> the board
 *
 * A change moves from the feed to a record and never back, so this order misses none. Each round
 * replaces the lists, so no pointer into them outlives a wait. A round that no caller has asked for
 * reads only the feeds if those show that no drive has stored anything since the last one. It
 * reads the buckets only if their list shows a change. */
#ifndef KOFN_SERVER_REPLICATE_WATCH_H
#define KOFN_SERVER_REPLICATE_WATCH_H

#include "server/replicate/state/gate.h"
#include "server/s3/request/front.h"

/* The buckets that have rules, in the order of their names. */
struct watched_buckets {
  struct watched {
    struct bucket_info bucket;
    struct s3_settings *settings;
  } *items;
  size_t count;
  struct json_t *plain; /* the ids of the settings that have no rules */
  struct json_t *plans; /* of backups (backup.h) */
  /* The buckets that lack the rule of a plan, each with its likely target and without settings. */
  struct watched_pending {
    struct watched of;
    struct s3_replication_target to;
  } *pending;
  size_t pending_count;
  struct json_t *uncopied; /* the names of buckets without a target, except other sites' backups */
  uint64_t generation;     /* of the drives before the list was read (struct feed_backlog), or 0 */
};

/* A target's failed keys at one generation. */
struct watched_failures {
  unsigned refs;
  struct failure_page first;
  struct byte_writer hashes; /* for the board, which reads them only once they are complete */
  bool complete;
};

struct watched_record {
  unsigned refs;
  struct s3_target_key key;
  char etag[ETAG_BYTES_MAX + 1];
  struct catalog_record catalog; /* A catalog's record has only this. */
  struct point_record point;     /* and a recovery point's only this */
  struct site_gate gate;         /* and a gate only this */
  bool follows_restore;          /* The catalog's error holds only while a restore is unfinished. */
  struct record record;
  struct watched_failures *failures;
};

/* In the order of their keys. */
struct watched_records {
  struct watched_record **items;
  size_t count;
  uint64_t generation; /* as in struct watched_buckets */
};

/* The caller fills in the first two members, and zeroes the others. */
struct watch {
  struct s3 *s3;
  /* Runs after each round that has read the rules, and may wait. The round began at `began_ms`. */
  void (*rules_read)(struct watch *w);
  uint64_t began_ms;
  struct s3_board_remote feeds[CONFIG_REMOTES_MAX];
  struct watched_records records;
  struct watched_buckets buckets;

  /* The rest is private. */
  uint64_t rounds_begun, rounds_ended;
  int err; /* of the last round */
  bool refresh_wanted;
  struct fiber_cond wake, round_ended;
  uint64_t good_ms; /* when the last round succeeded, or else when the watch began */
  struct fiber_group reader, publisher;
  struct watched_records published; /* The board borrows their hashes. */
};

/* Starts the watch unless it runs. It ends with watch_stop or with the loop's fibers. */
_must_check_ int watch_start(struct watch *w);
_waits_ void watch_stop(struct watch *w);
void watch_free(struct watch *w);
/* Waits for a whole round, with the rules, that begins after this call. Returns its error. */
_waits_ int watch_refresh(struct watch *w);
/* Asks for such a round without waiting. Returns the value that `rounds_ended` has after it. */
uint64_t watch_hurry(struct watch *w);
/* Returns whether the rules that it has read still have this target. */
bool watch_has_target(const struct watch *w, const struct s3_target_key *key);
/* Returns true if there is no remote, and no rule or plan that names one. The watch then sleeps. */
bool watch_is_unused(const struct watch *w);
/* Asks the drives what waits for any consumer of the feed. */
_waits_ int watch_read_backlog(struct object_layer *o, const char *consumer,
                               struct s3_board_remote *ret, uint64_t *ret_generation);
/* Asks the drives for the `generation` of struct feed_backlog. Returns 0 after an error. */
_waits_ uint64_t watch_read_generation(struct object_layer *o, const char *remote);
/* Returns an empty record if there is none. */
const struct watched_record *watch_record(const struct watch *w, struct s3_target_key key);
uint64_t watched_failure_count(const struct watched_record *r);
/* Returns whether the last round has failed, or this one takes too long. */
bool watch_is_stale(const struct watch *w);
/* Returns the time since the last successful round, or 0 unless the watch is stale. */
uint64_t watch_stale_ms(const struct watch *w);

#endif
