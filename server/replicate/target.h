/* target.h: brings one bucket of a remote up to date with one bucket of ours.
 *
 *   a change -> copy_key -> done
 *                  │ failed: probe the target's bucket
 *                  ├── no answer ──────────> back into the feed, which keeps it
 *                  ├── the bucket refuses ─> a full scan becomes pending ─┐
 *                  └── the key is refused ─> the key gets a row ──────────┴─> stored -> done
 *
 * So only a remote that is offline holds changes up. In the background the target runs pending
 * scans, and retries the failed keys. An idle target has no fiber, since there may be thousands. */
#ifndef KOFN_SERVER_REPLICATE_TARGET_H
#define KOFN_SERVER_REPLICATE_TARGET_H

#include "server/replicate/site.h"
#include "server/replicate/state/tracker.h"
#include "server/s3/authorize/replication.h"
#include "storage/object/feed/feed.h"

/* Of racing writes, the older version may become visible last. Only a kofn with all its drives can
 * put it beneath a newer one, so a change waits this long in the feed. */
#define TARGET_RACE_MS 500

enum target_health { TARGET_UNKNOWN, TARGET_GOOD, TARGET_OFFLINE, TARGET_BROKEN };

struct target {
  struct list link; /* the owner's */
  struct site *site;
  struct s3_target_key key;
  struct bucket_info bucket;
  struct s3_replication_target to; /* without what borrows from the rules */
  struct s3_settings *settings;
  unsigned index;         /* in its rules */
  uint64_t adopted_ms;    /* when it got these rules */
  struct tracker tracker; /* The target ends when this is closed. */
  struct fiber_group fibers;
  bool opening, syncing;
  uint64_t retry_rounds;
  uint64_t deletions_ms; /* until when they wait for the present scan or retries, or 0 */
  uint64_t released_ms;  /* the date of the newest deletion that may have left the feed */

  /* These belong to audit.c. */
  uint64_t refills, refill_store;
  json_t *witness;        /* an old object that the copy has had, or NULL */
  bool seemed_empty;      /* If a scan does not change that, no further one will. */
  uint64_t compared_scan; /* the "scan" of the last manifest that has been compared, or 0 */
  enum { LOSS_UNKNOWN, LOSS_NONE, LOSS_REFILLED, LOSS_LASTS } loss;

  /* This belongs to base.c. */
  struct {
    json_t *made; /* a base that the last point does not have, or NULL */
    struct schedule list;
    uint64_t slot, began_ms;
    bool is_due;
    bool is_wanted; /* Others may set it, to have the base renewed. */
  } base;

  struct copy copy;
  struct s3_rule_reader author;
  struct upload_notes uploads;
  struct list copying; /* tasks, at most one for each key */
  struct fiber_cond key_released;
  uint64_t counted_versions, counted_bytes; /* already in the site's stats */
  struct {
    uint64_t *hashes; /* of versions that have arrived before their turn; 0 is a free slot */
    size_t slots;
    uint64_t used_ms;
  } ahead;

  /* What the probes have found. */
  struct schedule probe;
  struct fiber_cond probed;
  enum target_health health;
  bool probe_waits; /* The owner sets this while it is the turn of another target. */
  bool versioned;

  bool missing;        /* A backup's bucket has gone, and is not completely set up again. */
  bool lock_passed_on; /* A backup has been asked to enable object lock, like its source. */
  uint64_t silent_since_ms;

  struct {
    bool aborted;
    bool denied; /* The bucket answers the probe, but refuses a list or another of its settings. */
    uint64_t pause_ms_max, versions_before, reported_ms;
  } scan;
};

/* Walks a list of targets, whose `link` is their first member. */
#define targets_foreach(t, all) \
  for (struct target *t = (void *)(all)->next; (void *)t != (all); t = (void *)t->link.next)

/* It takes a reference to `settings`, in whose rules the target has this index. */
struct target *target_new(struct site *site, const struct bucket_info *bucket,
                          struct s3_settings *settings, unsigned index);
/* Gives the target the bucket's newer settings. */
void target_adopt(struct target *t, const struct bucket_info *bucket, struct s3_settings *settings,
                  unsigned index);
/* Starts the background work that is due. The owner calls it several times a second. */
void target_tick(struct target *t);
/* Returns whether the change may leave the feed. The target may be gone afterwards. */
_waits_ bool target_apply(struct target *t, const struct feed_change *change);
/* Cancels its work. It may be called again. */
void target_stop(struct target *t);
/* The target must be stopped, and its fibers must have ended. */
void target_free(struct target *t);

#endif
