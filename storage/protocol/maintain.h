/* maintain.h: the cursors and reply bodies of the verbs that heal, scrub, purge and rejoin use
 * (docs/internals/repair.md). Decoded structs borrow from the body, and decoders return
 * ERR_PROTOCOL for anything that an encoder would not have written. */
#ifndef KOFN_STORAGE_PROTOCOL_MAINTAIN_H
#define KOFN_STORAGE_PROTOCOL_MAINTAIN_H

#include "storage/protocol/peer.h"

/* The tombstone of a bucket's register carries the bucket's uuid, in hex, in this attribute. */
#define BUCKET_GONE_ATTR "deleted-bucket"

#define WORK_CURSOR_BYTES_MAX (1 + 16 + 16 + KEY_BYTES_MAX)
/* A cursor among the rows is this byte, a bucket's uuid and a position in it, which may be
 * empty. */
#define WORK_CURSOR_ROWS 2
/* A WATCH with a `filled_instance` asks the drive to keep the mover's progress.
 * Its cursors then go on with the position of the mover's scan, which the drive only stores. */
#define WATCH_CURSOR_BYTES 16
#define WATCH_CURSOR_BYTES_MAX (WATCH_CURSOR_BYTES + WORK_CURSOR_BYTES_MAX)

const char *heal_reason_words(unsigned reason);

/* ---- LOOK: one row of one key ---- */

struct peer_look {
  uint64_t ticket;
  /* The sum of the times that clients' requests have spent at the drive. */
  uint64_t client_ms;
  bool unreadable; /* the row fails its CRC */
  bool floored;    /* it is unreadable, and the drive's floor covers its version */
  bool chosen;
  bool has_chunk;
  bool queued;   /* the drive's own queue names its slot */
  bool unlisted; /* the row is to be purged one day, but the purge queue lacks it */
  bool ended;    /* a flagged row, the end of its upload or that of its bucket makes it needless */
  bool ending;   /* an unflagged tombstone or mark would do so; of an unreadable row whose op_id is
                    unknown: a flagged row without KEEP stands above it */
  struct slice bytes; /* the row, or empty */
  struct slice inline_chunk;
  unsigned inline_unit_count;
  uint32_t inline_crcs[PEER_UNITS_MAX];
};
void peer_look_put(struct byte_writer *w, const struct peer_look *look);
_must_check_ int peer_look_get(struct slice body, struct peer_look *ret_look);

/* ---- WORK: a page of entries, then the cursor as in peer_keys_put_end ---- */

#define WORK_POOL_UNKNOWN 0xff /* rows do not name their pool */

struct peer_work {
  struct id128 bucket;
  struct slice key; /* empty with RECORD_BUCKET */
  struct version ver;
  struct id128 op_id; /* zero if the row is unreadable */
  uint8_t type;       /* RECORD_ bits */
  uint8_t pool;
  uint8_t bucket_state;
  bool chosen;  /* of an upload in WORK_ALL: it is over */
  bool doubted; /* as in struct peer_row; of an unreadable row: it may be a mark */
  bool aside;   /* the drive has set this entry of its heal queue aside */
  bool overdue; /* it could have been purged a while ago */
  uint32_t missing;
  struct slice row; /* WORK_ALL */
};
static inline struct row_target work_target(const struct peer_work *e) {
  return (struct row_target){e->type, e->op_id};
}
void peer_work_put(struct byte_writer *w, const struct peer_work *e);
/* Returns 1 for an entry, and 0 at the end. */
_must_check_ int peer_work_next(struct byte_reader *r, struct peer_work *ret_entry);

/* ---- STATE ---- */

/* Drives store these values, except the last. */
enum vote_state : uint8_t {
  VOTE_STATE_VOTING,
  VOTE_STATE_LOST,
  VOTE_STATE_SYNCING,
  VOTE_STATE_WRITTEN_OFF, /* it has no vote, and a person has given up what it had */
};

#define SCRUB_RUNS 1u
#define SCRUB_CHUNKS 2u /* it reads the chunks, besides comparing the rows */
#define SCRUB_HURRIES 4u
#define SCRUB_OWED 8u /* the heal queues may have gaps until it has finished */

struct scrub_state {
  uint64_t number; /* counts the scrubs that were begun */
  uint64_t started_ms, finished_ms;
  uint64_t rows, findings;
  uint8_t flags;
  struct slice cursor;
};
void scrub_state_put(struct byte_writer *w, const struct scrub_state *s);
struct scrub_state scrub_state_get(struct byte_reader *r);

/* So many entries of a heal queue miss exactly these slots. */
struct heal_tally {
  uint16_t partition;
  uint8_t pool;
  bool has_data, aside;
  bool not_at_former; /* that is why it is set aside */
  uint32_t missing, count;
  bool has_sizes; /* The rest is sent. This requires `has_data`, and a request that wants sizes. */
  uint32_t parts; /* entries that belong to multipart uploads */
  uint32_t sized; /* entries whose size the drive has read */
  uint64_t bytes; /* the sum of those sizes */
};
#define HEAL_TALLY_BYTES_MAX 29
void heal_tally_put(struct byte_writer *w, const struct heal_tally *t);
/* Returns false at the end. */
bool heal_tally_next(struct byte_reader *r, struct heal_tally *ret_tally);

#define BANDWIDTH_AUTO UINT64_MAX
#define BANDWIDTH_UNSET (UINT64_MAX - 1)

/* Each of these is the number of a tranche (docs/internals/moves.md). */
struct drive_tranches {
  uint32_t low;     /* the drive refuses older ones */
  uint32_t arrived; /* it has the rows of all slots that it has got up to this one */
  uint32_t evicted; /* it has no rows of the slots that it has lost up to this one */
  uint32_t joined;  /* it last came back from a loss in this one */
};

/* A drive stores this byte and begins its state with it. With less, 0.5.0 does no repair. */
constexpr uint8_t DRIVE_LEVEL = 2;

struct peer_state {
  uint8_t vote_state;
  bool full, index_full;
  bool has_garbage; /* MAINTAIN_GC may find work */
  uint64_t wall_ms; /* the present on the clock of undecided_ms, which need not show the date */
  uint64_t undecided_ms; /* when it accepted its oldest undecided row, or UINT64_MAX */
  uint64_t rows, purge_entries;
  uint64_t free_bytes, total_bytes; /* of its file system; 0 if not known */
  uint64_t heal_added;              /* counts the slots that were entered into its queue */
  uint64_t healed_per_hour;         /* its recent rate, in entries */
  uint64_t bandwidth;
  uint64_t client_ms;        /* as in struct peer_look */
  uint32_t arrived, evicted; /* as in struct drive_tranches */
  uint32_t instance_changes; /* changes when it hears that a bucket moves */
  struct scrub_state scrub;
  struct slice tallies; /* They follow what peer_state_put writes, ordered by partition. */
};
void peer_state_put(struct byte_writer *w, const struct peer_state *s);
_must_check_ int peer_state_get(struct slice body, struct peer_state *ret_state);

#endif
