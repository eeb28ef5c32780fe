/* target.h: brings one bucket of a remote up to date with one bucket of ours.
 *
 *   a task -> copy_key -> done
 *                │ failed: probe the target's bucket
 *                ├── no answer ─────────> back into the feed, which keeps it
 *                ├── the bucket refuses ─> the record owes a comparison ─┐
 *                └── the key is refused ─> the record names the key ─────┴─> stored -> done
 *
 * Only a remote that is away therefore holds changes up. In the background the target compares the
 * bucket while its record (server/s3/replication/progress.h) owes that, and tries the named keys
 * again. The record changes by compare-and-swap, so a host that has been overtaken notices. */
#ifndef KOFN_SERVER_REPLICATE_TARGET_H
#define KOFN_SERVER_REPLICATE_TARGET_H

#include "server/replicate/site.h"
#include "storage/object/feed/feed.h"

/* Of racing writes, the older version may come to light last. Only a kofn with all its drives can
 * put it beneath a newer one, so a change rests this long in the feed. */
#define TARGET_RACE_MS 500
#define TARGET_AHEAD_SLOTS 1024

/* One change for one target. The caller embeds it, and fills in the first paragraph. */
struct target_task {
  enum feed_kind kind;
  struct slice key, version_id;
  uint64_t time_ms;
  unsigned failures;
  /* Runs once, later. Unless the task is `settled`, the change must come again. */
  void (*done)(struct target_task *task, bool settled);
  const struct row *row; /* NULL unless it has made an object, and no later change is known */

  struct list link;
  struct target *target;
  bool whole;             /* It looks at all versions of the key. */
  bool refused, may_pass; /* what the copier has found */
  bool denied;            /* All that may pass was denied by the target. */
  bool held, own_held;    /* Young versions were left for later, and its own is among them. */
  char why[S3_PROGRESS_WORDS_BYTES];
};

enum target_health { TARGET_UNKNOWN, TARGET_GOOD, TARGET_AWAY, TARGET_BROKEN };

struct target {
  struct list link; /* the owner's */
  struct site *site;
  struct s3_target_key key;
  struct bucket_info bucket;
  struct s3_replication_target to; /* without what borrows from the rules */
  struct s3_settings *settings;
  unsigned index;      /* in its rules */
  uint64_t adopted_ms; /* when it got these rules */
  bool closing;
  struct env_timer turn;
  struct list waiting, running, failed, unstored, storing; /* of tasks */
  struct fiber_group copies;
  struct copy copy;
  uint64_t counted_versions, counted_bytes;
  uint64_t ahead[TARGET_AHEAD_SLOTS]; /* hashes of versions that have arrived before their turn */

  struct {
    struct s3_progress is;
    char etag[ETAG_BYTES_MAX + 1]; /* "": there is none yet */
    bool known, dirty, busy;
    uint64_t stored_ms;
    struct byte_writer sent;
  } record;
  struct {
    struct remote_call call;
    enum target_health health;
    bool busy, recheck, versioned;
    uint64_t due_ms, pause_ms, last_ms, away_since_ms;
  } probe;
  struct {
    bool busy, broke, again;
    bool denied; /* The bucket answers the probe, but refuses a list or another of its settings. */
    uint64_t due_ms, pause_ms, versions_before;
    struct s3_unnamed unnamed; /* These two replace those of the record at the end. */
    struct s3_old_keys old_keys;
    uint8_t prefix[OBJECT_KEY_BYTES_MAX];
  } walk;
  struct {
    struct target_task task;
    uint8_t key[OBJECT_KEY_BYTES_MAX];
    bool busy;
    unsigned next;
    uint64_t due_ms, pause_ms;
  } retry;
};

/* Returns NULL without memory. It takes a reference to `settings`. */
struct target *target_new(struct site *site, const struct bucket_info *bucket,
                          struct s3_settings *settings, unsigned index);
/* Gives it the bucket's newer settings, in which it has this index. */
void target_adopt(struct target *t, const struct bucket_info *bucket, struct s3_settings *settings,
                  unsigned index);
void target_submit(struct target *t, struct target_task *task);
/* Ends its work and hands its tasks back. It may be called again. */
void target_stop(struct target *t);
/* Frees a target that is closed and has nothing pending, and returns whether it has. */
bool target_free(struct target *t);

#endif
