/* journal.h: what a backup bucket stores about a version's past (docs/internals/history.md). Pure.
 *
 * The row of a replica says when it has arrived. Later changes stand in the version's register
 * (meta/register.h), together with a journal of the values that they have replaced. All these times
 * come from this cluster's clock, so a sender cannot change the past. */
#ifndef KOFN_SERVER_S3_HISTORY_JOURNAL_H
#define KOFN_SERVER_S3_HISTORY_JOURNAL_H

#include "server/s3/format/lock.h"
#include "storage/protocol/row.h"

#define S3_HISTORY_NOW UINT64_MAX
#define S3_JOURNAL_BYTES_MAX (32u << 10)

/* Attributes of the register. */
#define S3_RETENTION_ATTR ATTR_FOREIGN ":retention" /* the source's, as a stored lock */
#define S3_RIGHTS_ATTR ATTR_FOREIGN ":rights"       /* also of the row; see meta/import.h */
#define S3_LOSS_ATTR ATTR_FOREIGN ":loss"
#define S3_SENDER_ATTR ATTR_FOREIGN ":sender" /* It replaces the sender of the arrival. */

/* These read and write attributes that are encoded as in a row. */
struct slice s3_attr_find(struct slice attrs, const char *name);
void s3_attr_put(struct byte_writer *w, struct slice name, struct slice value);

#define S3_ARRIVAL_BYTES 33
struct s3_arrival {
  uint64_t time_ms;
  struct id128 sender; /* the identity of the source's bucket, or zero */
  struct s3_lock lock; /* Only the retention is stored. */
};
struct attr s3_arrival_attr(const struct s3_arrival *arrival, uint8_t out[S3_ARRIVAL_BYTES]);

#define S3_LOSS_BYTES 9
struct slice s3_loss_encode(bool lost, uint64_t now_ms, uint8_t out[S3_LOSS_BYTES]);

struct s3_history_entry {
  uint64_t arrived_ms; /* of a version that has no record of its arrival, its own date */
  uint64_t since_ms;   /* when it has last arrived, been lost or come back */
  bool lost;           /* The source has deleted it permanently. */
  struct id128 sender;
};

/* Below, `attrs` are those of the version's register, and may be empty. */

struct s3_history_entry s3_history_entry_at(const struct row *row, struct slice attrs,
                                            uint64_t at_ms);
/* Writes the attributes of a register that gives the row the source's tags and lock of that time.
 * The error is ERR_CORRUPT. */
_must_check_ int s3_history_attrs_at(const struct row *row, struct slice attrs, uint64_t at_ms,
                                     struct byte_writer *w);
/* Writes `attrs` with one attribute replaced, and keeps its old value in the journal. A journal
 * that is full forgets the value that has lasted the shortest time, in favour of the one before. */
void s3_journal_set(struct slice attrs, const char *name, struct slice value, uint64_t now_ms,
                    struct byte_writer *w);

#endif
