/* site.h: one remote of the configuration, and the requests about its buckets. */
#ifndef KOFN_SERVER_REPLICATE_SITE_H
#define KOFN_SERVER_REPLICATE_SITE_H

#include "server/copy/copy.h"
#include "server/replicate/cut.h"
#include "server/replicate/journal.h"
#include "server/s3/replication/board.h"
#include "server/s3/request/front.h"
#include "storage/object/feed/feed.h"

/* It belongs to recheck.c. All zero is valid. */
struct rechecks {
  struct doubt *unstored; /* a stack */
  unsigned unstored_count;
  struct fiber_group storer, round;
  uint64_t round_ms;  /* when the next one is due */
  uint64_t extras_ms; /* the date when recheck_all last added some, or UINT64_MAX while it does */
};

struct site {
  const struct config_remote *config;
  struct s3 *s3;
  struct object_layer *o;
  struct remote_writable *remote;
  struct feed *feed;
  struct rechecks rechecks;
  struct cut cut;
  struct line_journal journal;
  struct watch *watch;
  struct catalog_key point_key; /* The recorder derives it before its first round. */
  bool has_points;              /* All buckets are backed up, and all hosts know recovery points. */
  struct {
    /* By the loop's clock: until when the backup counts as having no later generation, and when to
     * look again. */
    uint64_t valid_ms, poll_ms;
    bool has_stored_key, checking, failing;
    struct fiber_cond checked;
    struct fiber_group poller;
  } writer;               /* It belongs to writer.c. */
  uint64_t answered_ms;   /* when one of its buckets last answered a probe */
  unsigned offline_count; /* its buckets that do not */
  unsigned bulk_jobs;     /* running scans and rounds of retries */
  bool has_new_rules;     /* The copy of the catalog may lack them. */
  struct {
    uint64_t versions, bytes, failures;
  } stats; /* of this host */
};

static inline _waits_ void group_stop(struct fiber_group *group) {
  fiber_group_cancel(group);
  fiber_join(group);
}

/* Returns whether a version goes to a target. Those before `since_ms` are existing objects. */
bool site_wants(const struct s3_replication *rules, unsigned target, uint64_t since_ms,
                const struct copy_candidate *version);
/* Returns a copier between two buckets, with no hook but `damaged_since`. It borrows the names. */
struct copy site_copier(const struct site *site, const char *from, const char *to,
                        enum copy_mode mode);

/* Returns where this cluster's points are. The remote must have a catalog_bucket. */
struct point_place site_point_place(const struct site *site);
/* Writes an object there. A refusal by the remote is ERR_REFUSED. `ret_etag_hash` may be NULL. */
_waits_ int site_point_put(struct site *site, struct point_key key, const struct byte_writer *body,
                           uint64_t *ret_etag_hash, char *why);

/* Explains a failed call in `why`, and returns ERR_PEER_DOWN if it is silent, or ERR_REFUSED. */
int call_error(const struct remote_call *call, char *why);
/* Makes `call` describe a local result, and returns whether that is a success. */
bool call_set_result(struct remote_call *call, int err);
/* Returns whether a failed call has asked for something that the store does not offer. */
bool site_lacks_feature(const struct remote_call *call);
/* Returns false in doubt. */
_waits_ bool site_lacks_lock(struct site *site, const char *bucket);
/* Sends `call` as a PUT with this body and its MD5. */
_waits_ bool site_send(struct site *site, struct remote_call *call, const char *bucket,
                       struct slice body);

/* These requests keep only the timeout of `call`, put the answer there, and return whether it is
 * a success. */

/* Asks whether a bucket has versions. It fails if that bucket is `source` itself, which would pass
 * every comparison. `source` and `ret_versioned` may be NULL. */
_waits_ bool site_probe(struct site *site, struct remote_call *call, const char *bucket,
                        const struct bucket_info *source, bool *ret_versioned);
/* With `for_backup`, a kofn that is prepared for a backup chooses the settings itself. */
_waits_ bool site_make_bucket(struct site *site, struct remote_call *call, const char *bucket,
                              bool lock, bool for_backup);
/* Creates the catalog_bucket if `call` has failed for lack of it. Otherwise it returns false. */
_waits_ bool site_make_catalog_bucket(struct site *site, struct remote_call *call);
_waits_ bool site_enable_lock(struct site *site, struct remote_call *call, const char *bucket);
_waits_ bool site_enable_versioning(struct site *site, struct remote_call *call,
                                    const char *bucket);
/* `headers` are as in struct remote_call. */
_waits_ bool site_put(struct site *site, struct remote_call *call, const char *bucket,
                      const char *key, struct slice headers, struct slice body);

/* ---- recheck.c ---- */

/* Schedules the rechecks of a key. The next tick stores that. A host that no longer serves the
 * remote does not retry the key itself, so its first recheck is due at once. */
void recheck_add(struct site *site, const struct bucket_info *bucket, struct slice key);
/* Adds an extra recheck to the feed for each key that is in doubt, of one bucket or, with NULL, of
 * all. Returns their number, or an error. Any host may call it. The error is ERR_BUSY until those
 * of its last call are done, as the date of the feed's oldest change shows. */
_waits_ int recheck_all(struct site *site, const struct bucket_info *bucket, uint64_t oldest_ms);
/* Starts the background work that is due. The owner calls it several times a second. */
void recheck_tick(struct site *site);
/* Ends that work, and makes a last attempt to store what was added. */
_waits_ void recheck_stop(struct site *site);
bool change_is_recheck(const struct feed_change *change);

#endif
