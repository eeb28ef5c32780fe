/* answer.h: the ways to end an S3 request. Each s3_answer function frees the op, so the
 * caller must not touch the op afterwards. */
#ifndef KOFN_SERVER_S3_REQUEST_ANSWER_H
#define KOFN_SERVER_S3_REQUEST_ANSWER_H

#include "server/s3/request/op.h"

void s3_answer(struct s3_op *op, int status, struct slice body);
/* Answers with the XML in `w`, and frees that. */
void s3_answer_xml(struct s3_op *op, struct byte_writer *w);
/* Adds a header with an HTTP date to the coming answer. */
void s3_date_header(struct s3_op *op, const char *name, uint64_t wall_ms);
void s3_op_note_reason(struct s3_op *op, const char *reason); /* of the coming 403, for the log */
void s3_answer_error(struct s3_op *op, enum s3_error e);
/* Answers if `err` is an error, as s3_op_error names it, and returns whether it has. */
bool s3_answer_failed(struct s3_op *op, int err, bool for_bucket);
/* Returns a zeroed op->state. Without memory it answers SlowDown, and returns NULL. */
void *s3_op_state_new(struct s3_op *op, size_t size);
/* If `words` is NULL, the message is the error's standard one. */
void s3_answer_error_words(struct s3_op *op, enum s3_error e, const char *words);
/* Answers with an error. The message is op->refusal, or else the error's standard one. */
void s3_answer_refusal(struct s3_op *op, enum s3_error refused);
/* Sets op->refusal and returns `e`, for a later s3_answer_refusal. */
__attribute__((format(printf, 3, 4))) enum s3_error s3_refuse(struct s3_op *op, enum s3_error e,
                                                              const char *format, ...);
/* Answers a failed read or list. `undecided` is the key whose write in flight is the cause, or
 * empty. */
void s3_answer_unread(struct s3_op *op, enum s3_error e, struct slice undecided);
/* Answers 501 with the name of the operation. */
void s3_answer_not_offered(struct s3_op *op);
/* After http_begin: ends the answer, or resets the connection where err < 0. */
void s3_answer_done(struct s3_op *op, int err);

/* These two answer if there is an error, or end the op if its client has gone away. They return
 * whether they have. */
static inline bool s3_answer_if_refused(struct s3_op *op, enum s3_error refused) {
  if (refused) s3_answer_refusal(op, refused);
  return refused != S3E_NONE;
}

static inline bool s3_answer_if_gone(struct s3_op *op) {
  const bool gone = op->gone;
  if (gone) s3_answer_error(op, S3E_INTERNAL);
  return gone;
}

/* Returns whether a version id is too short for any store's. It is looked up like any other, but if
 * no version has it, the answer calls it invalid, as S3 does. */
static inline bool s3_version_is_odd(struct slice id) {
  return id.len > 0 && id.len < 16 && !slice_eq(id, SLICE_LIT("null"));
}

#endif
