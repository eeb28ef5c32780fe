/* search.h: the searches that add to `kofn lost list` what no check of a version finds. */
#ifndef KOFN_SERVER_ADMIN_LOST_SEARCH_H
#define KOFN_SERVER_ADMIN_LOST_SEARCH_H

#include <jansson.h>

#include "server/host/host.h"
#include "storage/maintain/lost/label.h"
#include "storage/maintain/state/names.h"
#include "storage/maintain/state/poll.h"

/* A search appends entries until it has no more, or it is `until_ms`. It calls `done` once, perhaps
 * at once. The next answer goes on with `drive` and `cursor`, which begin zeroed. */
struct lost_search {
  struct worker *worker;
  const struct state_poll *poll;
  const struct bucket_names *buckets;
  json_t *entries;
  uint64_t until_ms;
  void (*done)(struct lost_search *s, int err);

  bool more;
  unsigned drive;
  size_t cursor_len;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX];
};

/* Names the keys that cannot be decided. It needs no buckets, and the poll only in this call. */
void lost_search_undecided(struct lost_search *s);
/* Names the buckets that have objects but no record. */
void lost_search_buckets(struct lost_search *s);
/* Names the users that have an access key but no record. */
void lost_search_users(struct lost_search *s);

/* Counts the partitions of the system pool that have fewer than R drives. */
unsigned lost_record_partitions(const struct state_poll *c);

/* Makes a JSON string of a key, and escapes the bytes that are not UTF-8. */
json_t *lost_text(struct slice key);
/* Makes an entry with its bucket, key and state. */
json_t *lost_entry(const char *bucket, struct slice key, const char *state);

#endif
