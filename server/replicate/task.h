/* task.h: what the files of a target share; see target.h. */
#ifndef KOFN_SERVER_REPLICATE_TASK_H
#define KOFN_SERVER_REPLICATE_TASK_H

#include "config/util/backoff.h"
#include "server/replicate/target.h"
#include "storage/protocol/instance.h"

#define PAUSE_MS 1000 /* before the first repetition of anything */
#define PROBE_PAUSE_MS_MAX 10000
#define FEW_KEYS 20 /* So many are retried even if the remote is busy. */

/* One attempt to copy one key. */
struct task {
  struct slice key;
  const struct feed_change *change; /* NULL: it retries a failed key */
  char version_id[VERSION_ID_BYTES_MAX + 1];
  struct list link;
  bool failed, failed_before, refused_before, precedes_scan;
  bool has_sent_row; /* The version of its change has arrived as the feed describes it. */
  bool rechecks;     /* It only undoes a late write, and replaces no object of a client. */
  bool keeps_row; /* A scan takes its deletion over, and the row may be the only proof of that. */
  struct failure failure;
  struct date_set unsent;          /* as in its row */
  bool skipped_young, skipped_own; /* It has left young versions for later, and its own too. */
};

static inline uint64_t now_of(const struct target *t) {
  return env_now_ms(t->site->o->env);
}

static inline uint64_t date_of(const struct target *t) {
  return env_date_ms(t->site->o->env);
}

static inline bool target_has_gap(const struct target *t) {
  const struct id128 identity = bucket_identity(&t->bucket.uuid);
  return feed_has_gap(t->site->feed, &identity);
}

static inline bool schedule_is_due(const struct schedule *s, uint64_t now_ms, uint64_t min_ms,
                                   uint64_t max_ms) {
  const uint64_t pause_ms = s->attempts ? backoff_ms(PAUSE_MS, max_ms, s->attempts - 1) : 0;
  return !s->running && (s->at_once || now_ms >= s->ended_ms + MAX(pause_ms, MIN(min_ms, max_ms)));
}

static inline void schedule_begin(struct schedule *s) {
  *s = (struct schedule){.attempts = s->at_once ? 1 : s->attempts + 1, .running = true};
}

static inline void schedule_end(struct schedule *s) {
  s->ended_ms = env_now_ms(fiber_env());
  s->running = false;
}

/* target.c */
struct task *task_find(struct target *t, struct slice key);
_waits_ bool task_run(struct target *t, struct task *task);
_waits_ void target_probe(void *arg);

/* draft.c */
struct identity {
  char hex[ID128_HEX_LEN + 1];
};
struct identity identity_of(const struct bucket_info *bucket);
/* Returns its entry in a point, or NULL. */
json_t *target_entry(const struct target *t, const json_t *point);
uint64_t target_scan_hash(const struct target *t);
/* Returns whether its copy lacks only changes that are in the feed, and keys that it refuses. */
bool target_is_ready(const struct target *t);

/* note.c: stores the line of a change that is to leave the feed, and returns whether it may. With
 * `has_sent_row`, the change itself tells what the bucket has. */
_waits_ bool change_note(struct target *t, const struct feed_change *c, bool has_sent_row);

/* scan.c, for the order of deletions */
/* Returns whether the change is a deletion that must stay in the feed for now. */
_waits_ bool order_holds_change(struct target *t, const struct feed_change *c);
/* Notes that the change may leave the feed. */
void order_note_change(struct target *t, const struct feed_change *c);
/* Returns whether the pending scan's second pass must wait for retries. */
bool order_holds_scan(struct target *t);
_waits_ int order_defers_deletion(struct copy *copy, struct slice key, bool of_walk);

/* scan.c: `arg` is the target. */
_waits_ void target_retry(void *arg);
_waits_ void target_scan(void *arg);
/* Sets t->copy.complete if the bucket is whole (state/gate.h). An error closes the tracker. */
_waits_ void target_whole_read(struct target *t);

#endif
