/* job.h: the work on one key, as its steps see it.
 *
 * key.c decides what to do with each version, and starts a step for it: describe, layout, send or
 * check. A step ends in job_end_step, or calls the function that it was given. */
#ifndef KOFN_SERVER_COPY_JOB_H
#define KOFN_SERVER_COPY_JOB_H

#include "server/copy/state.h"

#define SMALL_BYTES_MAX (256u << 10) /* Such an object is read with its head, into memory. */

enum outcome {
  STEP_DONE,    /* The next version may follow. Findings have been reported. */
  STEP_STOP,    /* No later version may be written. That has been reported. */
  STEP_AGAIN,   /* The key is to be listed again. job->words say why. */
  STEP_SUSPECT, /* Likewise, but if that does not help, only this version is left behind. */
  STEP_RESEND, /* The target may have refused only the checksum. The version is to be sent again. */
};

struct part {
  unsigned number;
  uint64_t offset, size;
  char *checksum; /* base64, of the object's kind; may be NULL */
  char *etag;     /* at the target */
  uint8_t md5[MD5_LEN];
};

struct layout {
  struct part *parts;
  unsigned count; /* 0: the store does not tell */
};

#define JOB_ID_BYTES 256 /* A kofn's ids are shorter. */

struct job {
  struct copy *copy;
  struct slice key;
  struct ask ask;
  void (*step)(struct job *job); /* takes the answer of `ask` */

  /* The version at hand. The target's is NULL unless it has been listed. */
  const struct version *version[2];
  struct byte_writer facts[2];
  struct layout layout[2];
  struct slice beneath;     /* the id of the newer version that it goes beneath, or empty */
  struct byte_writer bytes; /* of a small object, or a document that is being sent */
  bool checksum_is_spare; /* It is being sent with a checksum, and its ETag checks the bytes too. */
  unsigned checksum_refusals;

  /* The id of the copy of the "null" version, if a long history has been searched for it, or "". */
  char null_copy[JOB_ID_BYTES];
  uint64_t hidden_ms;  /* when a marker hid the copy of an object without versions, or 0 */
  bool fresh;          /* The job has listed the key itself. */
  bool guessed;        /* The source's version is copy_newest's, and has not been listed. */
  bool failed, silent; /* It has reported COPY_FAILED, and a store has not answered. */
  bool of_change;      /* It was started for a change of one version. */
  bool null_is_kept;   /* The target may have a "null" version that no other can replace. */
  bool has_finding;
  bool denied;      /* for the next finding */
  bool is_late;     /* A step has found its version missing, and leaves it to late.c. */
  bool is_written;  /* since late.c has last cleared it */
  bool was_present; /* The target has had the last version that was sent. */
  bool wrote;       /* since key.c has last cleared it */
  uint64_t bytes_done, bytes_shown;
  uint64_t versions_left_out, bytes_left_out; /* since the key was last listed */
  char words[WORDS_BYTES];
  enum outcome outcome;
  struct env_timer timer; /* Its `fire` is key.c's. */

  /* The state of describe.c and layout.c, and of the step that called them. */
  enum side side;
  unsigned wanted;
  void (*then)(struct job *job);
  void *state;
};

/* Prepares job->ask for the version at hand on one side, or for the key. */
struct remote_call *job_address(struct job *job, struct ask *ask, enum side side);
void job_send(struct job *job, enum remote_method method, void (*step)(struct job *job));
/* Marks a request as one of the import path, if the target has that. */
void job_mark_import(const struct job *job, struct remote_call *call);

void job_report(struct job *job, enum copy_finding_kind kind, const char *format, ...)
    _printf_(3, 4);
/* Hands control back to key.c, later. */
void job_end_step(struct job *job, enum outcome outcome);
/* Reports a request that has failed, and that this job does not repeat. */
void job_report_failure(struct job *job, const struct ask *ask);
/* Says what a request that has failed means for the version. It reports, or fills in job->words. */
enum outcome job_outcome(struct job *job, const struct ask *ask);
/* Ends the step because job->ask has failed. */
void job_fail_step(struct job *job);
/* Counts bytes of the key as dealt with. What is done again is not counted again. */
void job_show_bytes(struct job *job, uint64_t done);
/* Returns true if the target would take the key for another one. No request may name it there. */
bool job_key_is_unfit(const struct job *job);
/* Reports the source's version at hand and returns true, if its key is unfit. */
bool job_refuses_key(struct job *job);
/* Returns true if the target keeps one version of the key in spite of its versioning, and takes a
 * plain DELETE for the removal of that version. */
bool job_key_is_folder(const struct job *job);
/* Counts the source's version at hand as neither copied nor compared. */
void job_leave_out(struct job *job);

struct slice job_fact(const struct job *job, enum side side, const char *name);
struct copy_candidate job_candidate(const struct job *job);
/* Frees what is known of the version at hand. */
void job_clear(struct job *job);
void layout_free(struct layout *layout);

#endif
