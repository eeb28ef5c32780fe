/* maintain.h: a drive's side of maintenance (docs/internals/repair.md). It is internal to
 * storage/drive/.
 *
 * The host's tasks decide what to do, and these functions serve their verbs. Those that take a
 * drive and no transaction change the open batch. */
#ifndef KOFN_STORAGE_DRIVE_MAINTAIN_MAINTAIN_H
#define KOFN_STORAGE_DRIVE_MAINTAIN_MAINTAIN_H

#include "storage/drive/rules/rules.h"

drive_reader drive_look, drive_verify;       /* look.c */
drive_reader drive_work;                     /* disk_order.c */
drive_reader work_in_key_order, drive_state; /* work.c */
drive_reader drive_keys_page;                /* queues.c */
drive_writer drive_repair, drive_healed;     /* heal.c */
drive_writer drive_survey, drive_purge;      /* purge.c */
drive_writer drive_install, drive_maintain;  /* rejoin.c */
drive_writer drive_watch;                    /* watch.c */

/* What the rows of a key say about one of its versions. */
struct row_view {
  bool known; /* the key has a prefix */
  struct index_key prefix, row_key;
  struct key_row at; /* value.data is NULL without a row; valid until the next put */
  bool unreadable;
  struct row row;     /* if there is a readable one */
  bool ended, ending; /* as in struct peer_look */
};
/* `want` describes the row that the caller asks about. Its op_id is zero if that is unknown. */
_must_check_ int row_view(struct store_txn *txn, const struct peer_request *req,
                          const struct row_peek *want, struct row_view *ret_view);
/* Returns the row that a LOOK, SURVEY or PURGE describes. */
struct row_peek row_wanted(const struct version *ver, const struct row_target *target);
uint64_t ticket_of(struct drive *d, unsigned partition);
void tickets_end(struct drive *d, unsigned partition);

uint64_t heal_rate_per_hour(struct drive *d);
/* Does one budget of garbage collection, and says in the reply whether more is left. */
_must_check_ int gc_step(struct drive *d, bool keeps_chunks, struct maintain_reply *reply);
_must_check_ int evict_key(struct drive *d, const struct peer_request *req);
/* Returns whether the request's filter lets the partition through. */
bool work_wants(const struct work_request *work, unsigned partition);
/* Completes an entry that has its bucket and key. `row` is set only if the row is readable. */
void work_describe_row(struct store_txn *txn, const struct index_key *row_key, struct peer_work *e);
/* Frees what WORK keeps between its pages. */
void sorted_lists_free(struct drive *d);
/* Reads up to a page of a journal, and appends it as entries of WORK_INSTANCE. */
_must_check_ int work_put_journal(struct drive *d, const struct peer_request *req,
                                  struct byte_reader *journal, struct byte_writer *body);

#endif
