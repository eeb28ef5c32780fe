/* plan.h: decides what to do with one key. It is pure: no I/O, no clock, and no input is changed.
 *
 *   the source's versions, the target's versions -> plan_key -> a list of actions
 *
 * The list has an action for each version of the source, oldest first, and then those for what only
 * the target has. A history that is longer than one window is planned window by window. */
#ifndef KOFN_SERVER_COPY_FORMAT_PLAN_H
#define KOFN_SERVER_COPY_FORMAT_PLAN_H

#include "server/copy/format/align.h"
#include "server/copy/format/names.h"

#define PLAN_WINDOW 200   /* How many versions of a key are listed into memory at a time. */
#define PLAN_ID_BYTES 256 /* A kofn's version ids are shorter. */

#define WHY_GAP \
  "the target lacks it but has newer versions, and an older one cannot be inserted before them"

enum list_form { LIST_WITH_FACTS, LIST_VERSIONS, LIST_OBJECTS };

/* What a store and its bucket can do. */
struct store_traits {
  enum list_form form;
  bool kofn, minio, seaweed;
  bool exact; /* It has kofn's import path, which keeps ids, times and ETags. */
  bool versioned, locks, acls;
  bool suspended; /* Its versioning is. */
  bool confirms;  /* It can confirm bytes without their ETag; see `doubts_etag` in store.h. */
  bool history;   /* It records what its source loses (docs/internals/history.md). */
  bool rights;    /* It shows and takes FACT_RIGHTS. */
  uint64_t clock_slack_ms; /* by how much a copy there may seem older than its original */
  uint64_t clock_ahead_ms; /* by how much its clock is ahead of ours */
  uint64_t date_ms;        /* its own time at the survey, rounded down, or 0 */
};

struct plan_rules {
  enum { PLAN_COUNT, PLAN_WRITE, PLAN_COMPARE } goal;
  bool replica, backup, deletes; /* as in struct copy */
  bool current_only; /* The older versions are in order, but the current ones may differ. */
  struct store_traits source, target;
  struct slice key, changed_id; /* as for copy_key */
  bool stale;                   /* The lists come from a walk, and may be minutes old. */
  /* The latest date among the source's versions. If the clocks of its hosts differ, that need not
   * be the date of the newest version. */
  uint64_t source_latest_ms;
  bool complete; /* as in struct copy */
};

/* The versions of the key on one side. */
struct key_versions {
  struct list newest; /* the newest window, newest first */
  bool has_older;     /* There are more windows. The numbers below include them. */
  uint64_t count, bytes, markers;
  uint32_t hash; /* of the ids, times, sizes and ETags, in their order */
};

enum action_kind {
  ACTION_NONE,      /* The version needs nothing. */
  ACTION_LEAVE_OUT, /* Its copy lies too deep to be found, so it does not count as compared. */
  ACTION_COUNT,
  ACTION_SEND,      /* Write it as the target's newest version. */
  ACTION_CHECK,     /* Amend or compare its copy. Without `target`, ask for the copy by id. */
  ACTION_FILL_GAPS, /* Write the versions that are missing beneath newer ones. */
  ACTION_DELETE,    /* Delete `target`, once the source confirms that it is gone. */
  ACTION_RELIST,    /* Plan again with fresh lists. It is then the only action. */
  /* The rest only report `words`. The first two do so only for a version that the caller wants. */
  ACTION_MISSING,
  ACTION_UNSUPPORTED,
  ACTION_DIFFERS,
  ACTION_CONFLICT,
  ACTION_EXTRA,
  ACTION_NOTE,
};

struct action {
  enum action_kind kind;
  const struct copy_version *source, *target; /* Either may be NULL. */
  const char *words;
  bool may_be_unlisted; /* The target may have the key although its list is empty. */
  bool if_no_finding;   /* Skip the action if the key has a finding already. */
  bool if_sent_before;  /* Skip the action unless an earlier one has sent a version. */
  bool may_be_gap;      /* Another store lacks it, or may lack it, beneath newer versions. */
  uint64_t replaced_ms; /* Its copy would have been current at least until then. */
  uint64_t newer;       /* At most so many of the target's versions would lie above that copy. */
};

struct plan {
  /* The input. The caller zeroes the rest. */
  struct plan_rules rules;
  const struct key_versions *source, *target;

  struct action *actions;
  size_t count, capacity;
  char null_copy[PLAN_ID_BYTES]; /* in a long history, the id of the "null" version's copy */

  struct align align;
  struct copy_version *null; /* the source's "null" version, if its copy has to be searched */
  uint64_t planned;          /* how many versions of the source have their action */
  uint64_t unproven;         /* how many of the versions that `align` has reached are sent anyway */
  bool has_conflict;
};

/* Plans a key that has one window on each side. */
void plan_key(struct plan *p);
void plan_free(struct plan *p);

/* The stages of plan_key, in their order. Each gets all windows of its side, oldest first. They
 * append to `actions`, which the caller may carry out and clear after each window. */
void plan_begin(struct plan *p);
void plan_align(struct plan *p, const struct list *source_window);
void plan_find_null_copy(struct plan *p, const struct list *target_window); /* if `null` is set */
void plan_versions(struct plan *p, const struct list *source_window);
bool plan_has_extras(const struct plan *p);
void plan_extras(struct plan *p, const struct list *target_window); /* if plan_has_extras */
void plan_summary(struct plan *p);

/* ---- for the lists, before the plan is made ---- */

bool plan_is_copy(const struct plan *p, const struct copy_version *original,
                  const struct copy_version *copy);
/* Returns whether the windows beyond the newest make no difference. */
bool plan_needs_only_newest(const struct plan *p);
/* Returns whether only its stamp can tell if an object of the target is a copy. */
bool plan_needs_stamp(const struct plan *p, const struct copy_version *object);
/* Returns whether the target's versions beneath an object are irrelevant to the changed one. */
bool plan_can_start_at(const struct plan *p, const struct copy_version *object);

/* ---- before and after the actions of a replica ---- */

/* Why the key is being copied, and what this attempt has done. */
struct plan_attempt {
  bool of_walk, only_loss, rechecks; /* copy_walk, copy_loss or copy_recheck */
  bool complete, follows_current;    /* as in struct copy */
  bool has_sent;
  bool change_is_new; /* The changed version has just become the target's newest. */
};

/* What is known of the target's current version. Each answer costs I/O, so the plan asks for it. */
struct plan_answers {
  enum { WRITER_UNASKED, WRITER_REPLICATION, WRITER_CLIENT, WRITER_UNKNOWN } writer;
  enum { DAMAGE_UNASKED, DAMAGE_NONE, DAMAGE_POSSIBLE } damage; /* to its original */
};

/* What to do about the target's current version. */
enum plan_step {
  PLAN_ASK_WRITER, /* Fill in that answer, and call again. */
  PLAN_ASK_DAMAGE,
  PLAN_KEEP,
  PLAN_PROCEED, /* with the key's actions */
  PLAN_RELIST,
  PLAN_HIDE,   /* Put a delete marker on it. */
  PLAN_RESEND, /* Plan again with `current_only`. */
};

/* Decides whether a recheck may change the key. */
enum plan_step plan_recheck(const struct plan *p, const struct plan_attempt *attempt,
                            struct plan_answers known);
/* Decides, after the actions, about a current version that the source has deleted permanently. */
enum plan_step plan_current(const struct plan *p, const struct plan_attempt *attempt,
                            struct plan_answers known);
/* Returns false if plan_current keeps whatever the target has. */
bool plan_follows_current(const struct plan *p, const struct plan_attempt *attempt);

enum plan_losses { LOSSES_SKIP, LOSSES_RECORD, LOSSES_RECORD_UNLESS_SETTLED };
/* Decides whether the target is told which versions the source has lost. */
enum plan_losses plan_losses(const struct plan_rules *r, const struct plan_attempt *attempt);
/* Returns whether a backup that cannot be told so may still have a removed marker on top. */
bool plan_may_miss_undelete(const struct plan *p, const struct plan_attempt *attempt);

/* A version or a delete marker that replication is about to write. */
struct plan_offer {
  enum { CAUSE_SCAN, CAUSE_RETRY, CAUSE_CHANGE, CAUSE_DELETE } cause;
  bool versioned, marker; /* The first is about the source's bucket. */
  /* If only the target has the key, these describe the object that the marker would hide. */
  uint64_t hidden_ms;
  bool exact, imported;         /* as in struct copy_candidate */
  uint64_t bucket_ms, rules_ms; /* when the source's bucket and its first rule were created */
};

/* The checks that such a write must pass besides the bucket's rules. */
struct plan_checks {
  enum { HIDDEN_NEW_COPY, HIDDEN_OLD_COPY, HIDDEN_CLIENT_OBJECT } hidden;
  bool refused;
  bool age;            /* A racing write can no longer come before it. */
  bool pending_delete; /* A DELETE is pending that may hide such an object. */
  bool damage;         /* The source has not lost the key by damage. */
};
struct plan_checks plan_checks(const struct plan_offer *offer);

/* ---- for the actions ---- */

/* Returns the action for a version that the target lacks, although it may have newer ones. */
struct action plan_missing(const struct plan *p, const struct copy_version *v);
/* Returns the id that a version gets at a kofn, or nothing if that kofn chooses one. */
struct slice plan_id_at_target(const struct plan *p, const struct copy_version *v,
                               char room[PLAN_ID_BYTES]);

/* These search only the newest window, and may return NULL. */
const struct copy_version *versions_newest(const struct key_versions *side);
const struct copy_version *versions_find(const struct key_versions *side, struct slice id);
const struct copy_version *plan_find_copy(const struct plan *p, const struct copy_version *v);

/* Only the newest version of a key counts, and it has no id at the target. */
static inline bool newest_only(const struct plan_rules *r) {
  return !r->source.versioned || !r->target.versioned || r->current_only;
}
static inline bool keeps_ids(const struct plan_rules *r) {
  return r->target.exact && !newest_only(r);
}
/* Returns why the target is known to take the key for another one, or NULL. */
static inline const char *key_unfit_reason(const struct plan_rules *r) {
  if (r->target.minio) return name_unfit_for_minio(r->key);
  return r->target.seaweed ? name_unfit_for_seaweed(r->key) : nullptr;
}
/* No request may name such a key at the target. */
static inline bool key_is_unfit(const struct plan_rules *r) {
  return key_unfit_reason(r) != nullptr;
}
/* SeaweedFS keeps nothing but the name of such a key, and does not list it if it has a type. */
static inline bool key_is_bare_folder(const struct plan_rules *r) {
  return r->target.seaweed && r->key.data[r->key.len - 1] == '/';
}
/* The target keeps one version of the key despite its versioning, and a plain DELETE removes it. */
static inline bool key_is_folder(const struct plan_rules *r) {
  return (r->target.minio || r->target.seaweed) && r->target.versioned &&
         r->key.data[r->key.len - 1] == '/';
}

#endif
