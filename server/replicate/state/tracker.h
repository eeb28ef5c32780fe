/* tracker.h: keeps what a target lacks, on the host that copies to it: its record and its rows.
 *
 * A change leaves the feed when it is copied, or when the tracker has taken it over and is synced:
 * as the row of a failed key, or as a pending scan. Rows are written first, and then the record
 * that counts them. Every write is a compare-and-swap, so a host that another has replaced notices.
 * After any error the tracker is closed. Its owner opens a new one, and the changes come again. */
#ifndef KOFN_SERVER_REPLICATE_TRACKER_H
#define KOFN_SERVER_REPLICATE_TRACKER_H

#include "server/replicate/state/rows.h"

#define RULES_SPREAD_MS 1500 /* until every gateway notes its writes for new rules */

/* When a repeated job runs next. */
struct schedule {
  uint64_t ended_ms;
  unsigned attempts; /* since the last reason for hope; they lengthen the pause */
  bool running, at_once;
};

/* The caller fills in the first three members, and zeroes the others. */
struct tracker {
  struct object_layer *o;
  const struct bucket_info *bucket;
  const char *target; /* "REMOTE/BUCKET" */

  struct record record; /* Set `dirty` after a change. */
  bool dirty, closed;
  struct schedule scan, retry;
  bool scan_outdated;             /* More has become pending since the running scan began. */
  struct spared_keys scan_spared; /* It replaces record.spared when that scan succeeds. */
  struct failure_totals retried;  /* of the failures since the last round of retries began */

  /* The rest is private. */
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t stores_begun, stores_ended;
  struct fiber_cond stored;
  struct key_filter failed_filter;
  unsigned row_writers;
};

/* A failed key's row as it was read. */
struct failure_row {
  bool found;
  struct failure failure;
  char etag[ETAG_BYTES_MAX + 1];
};

/* Reads the record, and migrates one of 0.3.0. The caller syncs before it adds a failure. */
_waits_ void tracker_open(struct tracker *tr);
/* Returns whether all earlier changes of the tracker are stored. Callers share their writes. */
_waits_ bool tracker_sync(struct tracker *tr);

/* Schedules the scans that new rules or a corrected clock call for. Returns true for new rules. */
bool tracker_follow(struct tracker *tr, const struct s3_replication *rules, unsigned target);
/* Makes a scan pending for the changes since that time, which may include DELETEs. */
void tracker_add_scan(struct tracker *tr, uint64_t since_ms, bool deletes);
/* `error` says why nothing arrives, or is "". */
void tracker_set_error(struct tracker *tr, const char *error);
/* Notes whether the remote has just refused the bucket. */
void tracker_set_refused(struct tracker *tr, bool refused);

_waits_ struct failure_row tracker_find(struct tracker *tr, struct slice key);
/* Creates the key's row, or merges the failure into it. */
_waits_ void tracker_add_failure(struct tracker *tr, struct slice key, struct failure failure);
/* The key has been copied since `row` was read. A row that has changed meanwhile stays. */
_waits_ void tracker_clear_failure(struct tracker *tr, struct slice key,
                                   const struct failure_row *row);
/* Corrects the number of failed keys, unless a row is written meanwhile. */
_waits_ void tracker_recount(struct tracker *tr);

/* Without versions, a key that only the target has may be one that a rebuilt cluster has yet to
 * import, or that it never had. Returns whether a pending DELETE may hide it. While the feed has an
 * undelivered gap, a key that the bucket lacks may be one whose DELETE was dropped. */
_waits_ bool tracker_may_hide(struct tracker *tr, struct slice key, enum hides needed,
                              bool has_gap);

/* A scan that does not delete learns nothing about the keys that only the target has. */
void tracker_begin_scan(struct tracker *tr, struct slice prefix, bool deletes);
/* A scan that is interrupted resumes after this key, once the record has been stored. */
void tracker_advance_scan(struct tracker *tr, struct slice key);
/* The scan has copied every key or given it a row, and is not outdated. If it has held a deletion
 * back, it stays pending for its second pass. */
void tracker_end_scan(struct tracker *tr, bool has_gap);

#endif
