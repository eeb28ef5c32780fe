/* recorder.h: writes the recovery points of one backup (docs/internals/points.md).
 *
 *   cut (cut.h) -> read the remote's clock -> release the cut -> the catalog -> summaries
 *   -> is the last point still there? -> PUT the point -> the record
 *
 * The host that serves the remote does this. A record in the system pool tells the other hosts
 * about the last point, and carries their requests for a new one. */
#ifndef KOFN_SERVER_REPLICATE_RECORDER_H
#define KOFN_SERVER_REPLICATE_RECORDER_H

#include "server/replicate/site.h"
#include "server/replicate/watch.h"

struct snapshot;
struct shipper;

/* The owner sets `watch`, and zeroes the rest. Times are those of the loop's clock. */
struct recorder {
  struct watch *watch;
  struct fiber_group round, audit, lists;
  struct catalog_key key;
  bool has_key;
  struct point_record record; /* as this host has last read it */
  json_t *last;               /* the last point, or NULL if this host has not read it */
  json_t *counts;             /* by bucket: the lists for summaries that no point has yet */
  json_t *changed; /* the buckets that have changed since the last point; NULL if that is unknown */
  uint64_t retry_ms, check_ms, audit_ms, recount_ms; /* when these are due */
  uint64_t outdated_ms, behind_ms; /* since when a point is needed, and a bucket is not ready */
  uint64_t spent_ms;               /* Each point moves it forward, which limits their rate. */
  uint64_t ticket;                 /* the last request that a round has seen */
  uint64_t ask_ms, asks_spent_ms;  /* when the next one is heeded, and the limit of their rate */
  uint64_t rest_ms;                /* Until then, a backlog is not read for another cut. */
  unsigned failures;               /* of rounds that have cost requests, in a row */
  bool asked;                      /* The running round answers a request. */
  bool is_unsure;    /* A new summary would let a restore check more of the last point. */
  bool needs_second; /* The next point can be checked where the last one cannot. */
  uint64_t refills;
  uint32_t audit_turn, sample_turn;
  json_t *closed;  /* buckets whose targets have gone, and which may be in no point */
  json_t *retired; /* the deleted buckets whose copies now expire */
};

/* Starts the work that is due, or cancels it. The shipper calls it several times a second. */
void recorder_tick(struct shipper *s);
_waits_ void recorder_stop(struct shipper *s);
/* Asks for a point with all that has been copied so far. Any host may call it. The request is done
 * when the record's `answered` has reached *ret_ticket. */
_waits_ int recorder_ask(struct shipper *s, uint64_t *ret_ticket);
/* Records that the last point lacks a change of that date. */
_waits_ int recorder_mark_outdated(struct shipper *s, uint64_t since_ms);
_waits_ int recorder_read(struct site *site, struct point_record *ret);
struct s3_target_key recorder_key(const struct config_remote *remote);

/* ---- draft.c ---- */

/* Returns the identities of the backup's buckets. Each is false unless its copy lacks only
 * changes that are in the feed, and keys that it refuses. */
json_t *draft_buckets_ready(struct shipper *s);
/* Makes a cut and describes it. `last` may be NULL. A refusal by the remote is ERR_REFUSED, with
 * the reason in `why`. */
_waits_ int draft_make(struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
                       char *why);

void draft_note_closed(struct shipper *s, const struct bucket_info *bucket, const char *target);

/* ---- audit.c ---- */

/* Has every bucket of the backup compared and filled again. Returns whether that is stored. */
_waits_ bool audit_refill(struct shipper *s);
/* Looks for an old object in the next few copies, or in all, and has those filled again that seem
 * to have been emptied. Returns whether there was one. */
_waits_ bool audit_sample(struct shipper *s, bool all);
/* Lists the copy of a point's bucket as of its cut. If it has lost something since the entry's
 * "last" summary, this has it filled again and returns false. */
_waits_ bool audit_snapshot(struct shipper *s, const json_t *entry, struct snapshot *ret);
/* Has a copy filled again if its new summary shows a loss. Returns whether it has done so. */
bool audit_summary(struct shipper *s, const json_t *entry);
/* Returns whether such a copy is being listed, or one that a restore could not check. That may
 * count `until_used` by a point. */
bool audit_awaits_list(struct shipper *s, bool until_used);
/* In the background, lets the copies of the point's deleted buckets expire, and compares one copy
 * with its summary if that is due. */
void audit_start(struct shipper *s, json_t *point);

#endif
