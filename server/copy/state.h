/* state.h: what the jobs of one copy share, and the request that all of them use. */
#ifndef KOFN_SERVER_COPY_STATE_H
#define KOFN_SERVER_COPY_STATE_H

#include "config/base/err.h"
#include "server/copy/copy.h"
#include "server/copy/format/facts.h"
#include "server/copy/format/page.h"

#define WORDS_BYTES (REMOTE_WORDS_BYTES + 128)

enum side { SOURCE, TARGET };
enum list_form { LIST_WITH_FACTS, LIST_VERSIONS, LIST_OBJECTS };

/* What the survey has found out about one side. */
struct store_traits {
  enum list_form form;
  bool kofn, minio;
  bool exact; /* It has the import path. */
  bool versioned, locks, acls;
};

/* One that waits for its turn. */
struct waiter {
  struct list link;
  void (*go)(struct waiter *w, bool good);
};

struct copy_state {
  struct env *env;
  struct store_traits traits[2];
  uint64_t clock_slack_ms; /* by how much a copy's time may seem to be before its original's */
  uint64_t surveyed_ms;    /* 0: the traits are not known */
  bool survey_in_doubt;    /* A job has failed since. */
  struct list survey_waiters;
  bool encrypts;         /* The target has shown that it does. */
  char unknown_key[256]; /* a key id of SSE-KMS that the target lacks */

  struct list jobs, asks;
  unsigned streams;
  struct list stream_waiters;
  bool cancelled, given_up; /* Between the two, uploads may still be aborted. */
  struct env_timer give_up;
};

/* A call that copy_cancel can reach. The owner embeds and zeroes it. */
struct ask {
  struct remote_call call;
  struct copy *copy;
  enum side side;
  struct list link;
  void (*next)(struct ask *ask);
  bool cleans_up; /* It is sent even after copy_cancel. */
};

/* Frees the last answer, and returns the call for the caller to add parameters and headers. */
struct remote_call *ask_prepare(struct ask *ask, struct copy *copy, enum side side,
                                struct slice key);
/* Only the target takes a method that writes. `next` runs exactly once, later. */
void ask_send(struct ask *ask, enum remote_method method, void (*next)(struct ask *ask));
/* Adds the Content-MD5 of the call's body. */
void ask_sum_body(struct ask *ask);
/* Writes "the source: it answers 403 ...". */
void ask_words(const struct ask *ask, char words[WORDS_BYTES]);
/* Returns true if the target refuses the call until an operator steps in. */
bool ask_is_denied(const struct ask *ask);

static inline struct slice written(const struct byte_writer *w) {
  return slice_of(w->data, w->len);
}
static inline const struct store_traits *traits_of(const struct copy *copy, enum side side) {
  return &copy->state->traits[side];
}
/* Returns true if only the newest version of a key counts, and has no id at the target. */
static inline bool newest_only(const struct copy *copy) {
  return !traits_of(copy, SOURCE)->versioned || !traits_of(copy, TARGET)->versioned;
}
/* Reports COPY_FAILED for the bucket as a whole. */
void copy_report_bucket(struct copy *copy, const char *words, bool denied);
void copy_report_finding(struct copy *copy, const struct copy_finding *finding);

#endif
