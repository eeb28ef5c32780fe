/* watch.h: reads what all targets lack, again and again, on one loop of every host.
 *
 *   the feed of each remote -> the records -> (now and then: the buckets' rules) -> the board
 *
 * A change moves from the feed to a record and never back, so this order misses none. */
#ifndef KOFN_SERVER_REPLICATE_WATCH_H
#define KOFN_SERVER_REPLICATE_WATCH_H

#include "server/replicate/site.h"

/* A bucket that has rules. */
struct watched {
  struct bucket_info bucket;
  struct s3_settings *settings;
};

struct watched_list {
  struct watched *items;
  size_t count;
};

/* The caller embeds it. `cb` runs once, later, after a whole round that began after the call. */
struct watch_wait {
  struct list link;
  void (*cb)(struct watch_wait *wait, int err);
};

struct watch {
  struct s3 *s3;
  struct s3_board *board;
  /* Runs after each round that has read the rules. That round began at `began_ms`. */
  void (*scanned)(struct watch *w);
  struct watched_list buckets; /* in the order of their names */
  uint64_t began_ms;

  /* The rest is private. */
  struct env_timer turn;
  bool stopping, busy, failed;
  uint64_t scan_due_ms;
  uint64_t good_ms; /* when the last round ended well, or else when the watch began */
  struct list waiting, served;
  struct json_t *plain; /* the ids of the settings that have no rules */
  struct {
    bool scans;
    unsigned remote;
    uint64_t asked_ms;
    struct s3_board_remote remotes[CONFIG_REMOTES_MAX];
    struct s3_board_record *records;
    size_t record_count, next;
    struct bucket_info *page;
    unsigned page_count;
    bool more;
    struct watched_list buckets;
    struct json_t *plain;
    void (*step)(struct watch *w);
  } round;
};

/* The caller has filled in the first three members, and zeroed the others. */
void watch_start(struct watch *w);
void watch_renew(struct watch *w, struct watch_wait *wait);
/* Returns whether the last round has failed, or this one takes too long. */
bool watch_is_stale(const struct watch *w);
/* Returns for how long the board has not been renewed, or 0 unless it is stale. */
uint64_t watch_stale_ms(const struct watch *w);
/* Returns false while a round still runs. Otherwise it has freed all, and emptied the board. */
bool watch_stop(struct watch *w);

#endif
