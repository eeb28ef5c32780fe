/* clock_watch.h: keeps the marks of storage/loop/clocks.h in the file `clock` of the state
 * directory, and says what is wrong with the clocks. Only the main thread uses a watch. */
#ifndef KOFN_SERVER_HOST_CLOCK_WATCH_H
#define KOFN_SERVER_HOST_CLOCK_WATCH_H

#include "storage/cluster/cluster.h"
#include "storage/loop/wall_clock.h"

struct clock_watch {
  struct cluster *cluster;
  const char *state_dir;
  struct clock_report saved;
  uint64_t saved_activity;
  bool saved_settled; /* The clocks were not in doubt then, and no wait was running. */
  bool save_failed, rests;
  /* what the log has said last */
  enum clocks_doubt doubt;
  int64_t offset_ms[MAP_HOSTS_MAX];
};

/* Restores the marks of the last run. It comes before the workers, which give writes their date. */
void clock_watch_open(struct clock_watch *w, struct cluster *cluster, const char *state_dir);
/* Logs changes and saves the marks when that is due. See wall_clock_tick for how often. */
void clock_watch_tick(struct clock_watch *w);
/* The part of a tick that saves. `activity` is the cluster's activity_count. */
void clock_watch_save(struct clock_watch *w, const struct clocks *c, uint64_t activity);
void clock_watch_close(struct clock_watch *w);

struct clock_words {
  char text[256];
};

/* Finds how far a host's clock is ahead of the date of writes. Returns false if it is unknown. */
bool clock_offset(const struct clocks *c, const struct cluster_map *map, unsigned host,
                  int64_t *ret_offset_ms);
/* The dates that the hosts give to writes are `apart_ms` apart, and the earliest is `behind_ms`
 * behind this host's. */
struct clock_spread {
  uint64_t apart_ms, behind_ms;
};
/* A repair tells new writes from the damage by their dates. It begins after this wait, at the time
 * of the slowest clock. If the clocks differ by more, it takes the latest damage for new writes. */
static inline uint64_t clock_spread_wait_ms(struct clock_spread spread) {
  return MIN(spread.apart_ms, 2000); /* A late report makes a clock look slow. */
}
struct clock_spread clock_spread_of(const struct clocks *c, const struct cluster_map *map);
/* Each of these returns a sentence for the operator, or "" if all is well. */
struct clock_words clock_offset_words(const char *host_id, int64_t offset_ms);
struct clock_words clock_doubt_words(const struct clocks_verdict *v);

#endif
