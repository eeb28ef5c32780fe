/* search.h: the searches that add to `kofn lost list` what no check of a version finds. */
#ifndef KOFN_SERVER_ADMIN_LOST_SEARCH_H
#define KOFN_SERVER_ADMIN_LOST_SEARCH_H

#include "server/admin/request/request.h"
#include "storage/maintain/lost/scan.h"

struct lost_search {
  struct worker *worker;
  json_t *entries;
  bool votes[MAP_DRIVES_MAX];
  struct lost_scan scan; /* The searches share its poll, buckets, deadline and position. */

  bool records_may_return; /* private to lost_search_buckets */
};

/* A search appends entries, from the position's drive and cursor on. It returns 0 at its end, an
 * error, or this after the deadline. */
#define SEARCH_MORE 1

/* Names the keys that cannot be decided. It needs no buckets. */
_waits_ int lost_search_undecided(struct lost_search *s);
/* Names the buckets that have objects but no record. */
_waits_ int lost_search_buckets(struct lost_search *s);
/* Names the users that have an access key but no record. */
_waits_ int lost_search_users(struct lost_search *s);

/* Counts the partitions of the system pool that have fewer than R drives. */
unsigned lost_record_partitions(const struct state_poll *c);

/* Makes an entry with its bucket, key and state. */
json_t *lost_entry(const char *bucket, struct slice key, const char *state);

#endif
