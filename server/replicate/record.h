/* record.h: keeps a target's record of what it lacks, for target.c alone.
 *
 * These calls change t->record.is and mark it dirty. The tasks in t->unstored wait for the next
 * record_store, and are settled when it has been read back. */
#ifndef KOFN_SERVER_REPLICATE_RECORD_H
#define KOFN_SERVER_REPLICATE_RECORD_H

#include "server/replicate/target.h"

#define PAUSE_MS 1000        /* before the first repetition of anything */
#define RULES_SPREAD_MS 1500 /* until every gateway notes its writes for new rules */

static inline uint64_t now_of(const struct target *t) {
  return env_now_ms(t->site->o->env);
}

static inline uint64_t wall_of(const struct target *t) {
  return env_date_ms(t->site->o->env);
}

static inline void target_soon(struct target *t) {
  env_timer_start(t->site->o->env, &t->turn, 0);
}

static inline struct target_task *task_pop(struct list *tasks) {
  struct list *link = list_pop_front(tasks);
  return link ? container_of(link, struct target_task, link) : NULL;
}

static inline void tasks_end(struct list *tasks, bool settled) {
  struct list all;
  list_init(&all);
  list_splice_back(&all, tasks);
  for (struct target_task *task; (task = task_pop(&all));) task->done(task, settled);
}

/* Owes a comparison for the versions since `from_ms`. */
void record_owe(struct target *t, uint64_t due_ms, uint64_t from_ms);
/* Corrects the dates that the record has got from a clock that was ahead. */
void record_follow_clock(struct target *t);
void record_set_error(struct target *t, const char *words);
/* Notes whether the remote has just refused the bucket. */
void record_set_refused(struct target *t, bool refused);
/* Names a key as not copied, or counts it if there is no room. */
void record_refuse(struct target *t, struct slice key, uint64_t time_ms, enum s3_refusal kind,
                   const char *why);
void record_add_unnamed(struct target *t, struct slice key);
void record_drop_unnamed(struct target *t, struct slice key);
void record_follow_rules(struct target *t);

/* Without versions, a key that only the target has may be one that a rebuilt cluster has not got
 * back yet, or one that it never had. Returns whether the record may hold its DELETE. */
bool record_may_hide(struct target *t, const struct copy_candidate *marker);
/* Returns whether the key is named. Its name then stands for a change from the feed. */
bool record_note_change(struct target *t, struct slice key);
/* A comparison has ended well. The named keys keep what it owed them. */
void record_settle_deletes(struct target *t);

/* Neither may be called while t->record.busy. A failure stops the target. */
void record_read(struct target *t);
void record_store(struct target *t);

#endif
