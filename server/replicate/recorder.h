/* recorder.h: writes the recovery points of one backup (docs/internals/points.md).
 *
 *   bases -> cut (cut.h) -> read the remote's clock -> release the cut -> the catalog -> deltas
 *   -> is the last point still there? -> PUT the point -> the record
 *
 * The host that serves the remote does this. A record in the system pool tells the other hosts
 * about the last point, and carries their requests for a new one. */
#ifndef KOFN_SERVER_REPLICATE_RECORDER_H
#define KOFN_SERVER_REPLICATE_RECORDER_H

#include "server/replicate/site.h"
#include "server/replicate/watch.h"

struct shipper;
struct target;

/* All zero is valid. Times are those of the loop's clock. */
struct recorder {
  struct fiber_group round, audit, recheck;
  unsigned lists;             /* for bases, which run in their targets' fibers */
  bool has_key;               /* The site's point_key has been derived. */
  struct point_record record; /* as this host has last read it */
  json_t *last;               /* the last point, or NULL if this host has not read it */
  json_t *changed; /* the buckets that have changed since the last point; NULL if that is unknown */
  uint64_t retry_ms, check_ms, audit_ms; /* when these are due */
  uint64_t again_ms;                     /* when a point is needed even without a change */
  uint64_t outdated_ms, behind_ms; /* since when a point is needed, and a bucket is not ready */
  uint64_t spent_ms;               /* Each point moves it forward, which limits their rate. */
  uint64_t ticket;                 /* the last request that a round has seen */
  uint64_t ask_ms, asks_spent_ms;  /* when the next one is heeded, and the limit of their rate */
  uint64_t rest_ms;                /* Until then, a backlog is not read for another cut. */
  unsigned failures;               /* of rounds that have cost requests, in a row */
  bool asked;                      /* The running round answers a request. */
  bool checks_witness;             /* The checks of the last point and of a witness take turns. */
  bool has_verdict;                /* A target's `loss` has changed since the record was stored. */
  bool renews;                     /* The rolling comparison waits for a new base. */
  uint64_t paced_ms;               /* Each of its requests moves this forward. */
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
/* Returns the time between two checks of the remote. */
uint64_t recorder_check_ms(const struct site *site);

/* ---- base.c ---- */

/* Starts the lists that are due, and waits a while for those that a bucket needs to be ready. */
_waits_ void bases_make(struct shipper *s);
bool base_is_ready(const struct recorder *r, const struct target *t);
/* Returns the target's manifest for a point that has its cut and its deltas, or NULL. */
json_t *base_manifest_new(const struct recorder *r, const struct target *t, const json_t *point);

/* ---- draft.c ---- */

/* Returns the identities of the backup's buckets. Each is false unless it has a base, and its
 * copy lacks only changes that are in the feed, and keys that it refuses. */
json_t *draft_buckets_ready(struct shipper *s);
/* Makes a cut and describes it. `last` may be NULL. A refusal by the remote is ERR_REFUSED, with
 * the reason in `why`. */
_waits_ int draft_make(struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
                       char *why);

void draft_note_closed(struct shipper *s, const struct bucket_info *bucket, const char *target);

/* ---- audit.c ---- */

/* Has every bucket of the backup compared and filled again. Returns whether that is stored. */
_waits_ bool audit_refill(struct shipper *s);
/* Looks for an old object in the next copy, or in all, and has those filled again that seem
 * to have been emptied. Returns whether there was one. */
_waits_ bool audit_sample(struct shipper *s, bool all);
/* In the background, lets the copies of the point's deleted buckets expire, and compares one copy
 * with its manifest if that is due. Those that had lost something and have been scanned since are
 * compared at once, in the group `recheck`. */
void audit_start(struct shipper *s, json_t *point);
/* Puts the results of these comparisons into the record. */
void audit_record(struct shipper *s);

#endif
