/* message.h: the requests that a drive takes, and its replies (docs/internals/protocol.md 4).
 *
 * A request begins with the fields that mean the same for every verb. The rest is a union, of which
 * only the verb's own member counts, and a reply is built likewise. The table in wire/wire.c says
 * where each field travels. peer.h and maintain.h have the bodies of replies.
 *
 * To add a field, give it a name here and a row there. A new meaning never takes an old name. */
#ifndef KOFN_STORAGE_PROTOCOL_MESSAGE_H
#define KOFN_STORAGE_PROTOCOL_MESSAGE_H

#include "storage/protocol/row.h"

#define PEER_UNITS_MAX 16
#define PEER_UNIT_BYTES_MAX (1u << 20)
#define PEER_INLINE_BYTES_MAX (64u << 10) /* largest chunk that an ACCEPT may carry */
#define PEER_SEGMENT_BYTES_MAX (1u << 20) /* the same, with `to_segment` */

/* The numbers travel. Behind each verb stand its members of the request and of the reply. */
enum peer_verb {
  PEER_READ = 1,  /* read; the body is a struct peer_rows */
  PEER_STAGE,     /* chunk; appends consecutive units, not yet durably */
  PEER_DROP,      /* chunk; removes that staged chunk, and succeeds also if there is none */
  PEER_ACCEPT,    /* accept -> accept; the row and its units are durable before the reply */
  PEER_PROMISE,   /* read; promises `ver`, and answers as READ does */
  PEER_COMMIT,    /* commit; sets the C flag within 100 ms, if the drive has the row */
  PEER_DISCARD,   /* discard; drops a dead row if it is unflagged and below the promise */
  PEER_FETCH,     /* chunk; fills `units`; `key` may name the upload whose parts are being read */
  PEER_LIST,      /* list; the body is a struct peer_list */
  PEER_BUCKET,    /* set_bucket; stores the state and `ver` durably */
  PEER_HEAL_LIST, /* keys; the body has entries of the heal queue */
  PEER_UNDECIDED, /* keys; the body has keys whose rows are unflagged */
  PEER_LOOK,      /* look; the body is a struct peer_look */
  PEER_VERIFY,    /* verify -> verify; fails with ERR_CORRUPT or ERR_NOT_FOUND */
  PEER_WORK,      /* work; the body is a page of struct peer_work */
  PEER_STATE,     /* state; the body is a struct peer_state */
  PEER_REPAIR,    /* repair -> repair; a drive takes it from its own host alone */
  PEER_HEALED,    /* healed */
  PEER_SURVEY,    /* survey -> survey */
  PEER_PURGE,     /* purge; raises the floor, and drops the record that was surveyed */
  PEER_INSTALL,   /* -> install; without `epoch` it opens a new one, else it retires all older */
  PEER_MAINTAIN,  /* maintain -> maintain */
  PEER_WATCH,     /* watch -> watch; the body is as WORK's; ERR_TICKET: the watch is over */
  /* In the next two, `key` is a consumer (feed/entry.h). */
  PEER_FEED_LIST, /* keys; the body is a struct feed_page */
  PEER_FEED_ACK,  /* feed_ack; drops entries */
  /* It has only `latch`, and travels as a READ. */
  PEER_LATCH,
  PEER_VERB_END
};

/* A drive has committed the transaction with this number during the boot with this nonce. */
struct drive_serial {
  uint64_t number, boot_nonce;
};

/* Above the drive's epoch, req.epoch holds this bit and the sender's tranche
 * (docs/internals/moves.md). The bit says that the drive may serve the request only if it has
 * arrived in that tranche. */
#define EPOCH_ARRIVING (1ull << 32)
#define EPOCH_LEAVING (~0ull << 32) /* It asks for an arrival in a tranche that never comes. */
#define EPOCH_TRANCHE_SHIFT 33
static inline uint32_t epoch_tranche(uint64_t epoch) {
  return (uint32_t)(epoch >> EPOCH_TRANCHE_SHIFT);
}
static inline uint64_t epoch_in_tranche(uint32_t epoch, uint32_t tranche) {
  return (uint64_t)tranche << EPOCH_TRANCHE_SHIFT | epoch;
}

/* Drives store these values, for each instance of a bucket. */
enum bucket_state {
  BUCKET_ACTIVE = 1,
  BUCKET_DELETING,
  BUCKET_DELETED,
  /* The rest belongs to a move to another pool. */
  BUCKET_LEAVING, /* It serves as usual, but nothing is purged. */
  BUCKET_FROZEN,  /* It takes no writes either. */
  BUCKET_FILLING, /* It takes imports alone, and nothing is purged. */
  BUCKET_MOVED,   /* It is as if deleted, but the registers of its versions stay. */
};

/* Why a drive has set an entry of its heal queue aside. Drives store these values. */
enum heal_reason : uint8_t {
  HEAL_WAITS,
  HEAL_FEW_DRIVES,
  HEAL_FEW_CHUNKS,
  HEAL_NO_SPACE,
  HEAL_UNDECIDED,
  HEAL_FAILED,
  HEAL_NOT_AT_FORMER, /* the slot is moving, and its former drive cannot help */
  HEAL_REASONS
};

struct peer_unit {
  uint8_t *data; /* STAGE/ACCEPT: read only. FETCH: room of `len` bytes */
  uint32_t len;
  uint32_t crc; /* unit_crc() */
};

enum request_origin {
  ORIGIN_CLIENT,
  ORIGIN_BACKGROUND,
  ORIGIN_IMPORT, /* An ACCEPT brings a chosen row from the other instance of a bucket that moves. */
};

/* ---- the requests of gateways ---- */

#define LATCH_LEASE_MS 3000 /* A drive forgets a ticket that it has not heard of for so long. */

enum latch_op {
  LATCH_NONE,
  LATCH_TRY,     /* takes the latch if no other writer is in the way */
  LATCH_WAIT,    /* gives up an earlier grant, keeps a place in the queue, and asks again */
  LATCH_RENEW,   /* The sender has the latch. */
  LATCH_RELEASE, /* `ver` is at least as high as all versions that the sender has used. */
};

/* LATCH has this. A READ may try a shared latch, and a COMMIT may release one of either kind. */
struct latch_request {
  enum latch_op op;
  bool exclusive;
  uint64_t ticket; /* random */
  uint64_t since;  /* WAIT: the version clock when the sender began to wait */
};

struct read_request {
  bool wants_inline; /* the reply adds the newest row's inline chunk */
  bool by_op;        /* the reply has only the rows of the version `op_id` */
  bool by_name;      /* with by_op: `op_id` is a version_id_name, and may be a foreign version's */
  /* With by_op: that version is to be written beneath `ver`. The reply has only the highest row or
   * mark that it must stand above (docs/internals/foreign.md). */
  bool beneath;
  struct id128 op_id;   /* zero: the "null" version */
  bool takes_long;      /* the reply may have up to PEER_ROWS_LONG_MAX rows */
  struct slice data_id; /* READ: unless it is empty, the reply says whether this chunk is there */
};

struct chunk_request {
  struct id128 data_id;
  struct profile profile;
  uint64_t unit_first;
  uint64_t units_after; /* FETCH: a hint that so many of the following units will be asked for */
};

struct accept_request {
  struct id128 data_id; /* as in the row, like `profile` */
  struct profile profile;
  struct slice upload; /* of a part or a manifest: the key of the upload's register */
  /* The sender knows a chosen higher row and has promises at `promised`. The drive stores the row,
   * whatever its version, unless it has promised more. */
  bool below;
  bool blind; /* Only a mutant of the simulator sets this. */
  struct version promised;
};

struct commit_request {
  uint32_t missing; /* bit i: slot i has no chunk */
  bool of_mark;     /* it is for the mark of a killed version, which stands in its row's place */
  bool if_first;    /* it queues `missing` only if it is the one that sets the flag */
};

struct discard_request {
  struct version promised; /* unless it is zero, the drive's promise must equal it */
  bool ends_upload;        /* the upload of this part is over, with all its parts */
};

struct list_request {
  struct slice from, prefix, delimiter;
  uint32_t limit;
  bool after;           /* the page begins strictly after `from` */
  bool versions;        /* it has all rows of every key, */
  struct version below; /* and begins below this row of `from`, unless that is zero */
  bool with_attrs;      /* Rows of up to ROW_LISTED_ALL_BYTES_MAX have all their attributes. */
};

struct bucket_request {
  enum bucket_state state;
};

struct keys_request {
  struct slice cursor; /* from the end of the page before */
  uint32_t limit;
  uint64_t age_ms; /* UNDECIDED leaves out younger rows */
};

/* ---- the requests of repair ---- */

#define RECORD_KEEP 1u
#define RECORD_MARK 2u
#define RECORD_UPLOAD 4u /* not a row, but what is left of the upload whose register `key` names */
#define RECORD_BUCKET 8u /* not a row, but the reminder that `bucket` was deleted */
#define RECORD_FEED 16u  /* not a row, but an entry or a gap of the feed */

/* What is meant at `key` and `ver`, where a row and its mark take turns. */
struct row_target {
  uint32_t type; /* RECORD_ bits */
  struct id128 op_id;
};

struct look_request {
  struct row_target target;
  bool wants_inline;
};

struct verify_request {
  uint64_t unit_first; /* The drive reads a piece of the row's chunk from the disk. */
};

enum work_list {
  WORK_HEAL,         /* entries of the heal queue of `pool` */
  WORK_PURGE,        /* records that have waited long enough to be purged */
  WORK_ALL,          /* all bucket states, rows and reminders of uploads */
  WORK_INSTANCE,     /* the rows and reminders of the instance `bucket` */
  WORK_STATES,       /* one page of bucket states */
  WORK_ENDS,         /* the ends and traces of uploads, each by the prefix of its parts */
  WORK_FEED,         /* the entries and gaps of the feed */
  WORK_USAGE = 0x40, /* not a page, but the report of usage.h */
};

#define WORK_NO_SLOT 0xff

struct work_request {
  enum work_list list;
  uint32_t limit;
  struct slice cursor;
  /* Except for WORK_PURGE, this may hold one byte for each partition: the asker's slot there, or
   * WORK_NO_SLOT to leave the partition out. */
  struct slice slots;
  uint32_t missing_min;      /* WORK_HEAL leaves out the entries that miss fewer slots */
  struct id128 first_bucket; /* WORK_STATES begins here */
  struct slice buckets;      /* WORK_USAGE reports on these uuids, which stand in byte order */
};

/* WATCH returns the rows of the instance `bucket` that were flagged since the page's cursor.
 * Without a cursor it begins or resumes. */
struct watch_request {
  struct work_request page;     /* of WORK_INSTANCE */
  struct id128 filled_instance; /* unless it is zero, the drive keeps the mover's progress */
  struct version frozen;        /* These two are for the questions of struct watch_reply. */
  uint64_t undecided_ms;
};

enum repair_op {
  REPAIR_ROW,    /* stores a chosen row under a ticket */
  REPAIR_CHUNK,  /* does the same, and takes the rebuilt chunk in place of any other */
  REPAIR_COPY,   /* stores a chosen row on a drive that syncs */
  REPAIR_DOUBT,  /* stores a row that this drive may have accepted in its earlier incarnation */
  REPAIR_VOTE,   /* stores a row that the slot's former drive has accepted */
  REPAIR_FORGET, /* drops the unreadable row at `ver` */
  REPAIR_ASIDE,  /* sets the queue's entry for `ver` aside */
  REPAIR_BUCKET, /* copies a bucket's state to a drive that syncs */
  REPAIR_UPLOAD, /* copies the purge queue's reminder of an upload */
  REPAIR_BLANK,  /* stores a row that cannot be read */
  REPAIR_EVICT,  /* drops what the drive has of a key whose slot it has given away */
  REPAIR_FEED,   /* copies a record of the feed to a drive that syncs */
  REPAIR_DAMAGE, /* queues the own slot for each row that names the chunk of `row`; sets no flag */
};

struct repair_request {
  enum repair_op op;
  uint32_t missing;               /* the slots to queue with the row */
  uint64_t ticket;                /* ROW and CHUNK */
  bool chunk_only;                /* CHUNK: it needs the row to be there, and sets no flag */
  bool upload_is_over;            /* UPLOAD: it copies the end too */
  bool may_be_mark;               /* BLANK */
  enum heal_reason reason;        /* ASIDE */
  enum bucket_state bucket_state; /* BUCKET */
};

struct state_request {
  bool wants_sizes; /* in the heal tallies */
};

struct healed_request {
  uint32_t slots; /* to take off the heal queue's entry for `key` and `ver` */
  bool of_mark;   /* as in struct commit_request */
  bool lazy;      /* it waits for other writes, as a COMMIT does */
};

struct survey_request {
  struct row_target target;
};

struct purge_request {
  struct row_target target;
  struct version floor; /* the highest of the survey; RECORD_BUCKET needs none */
  bool upload_is_named; /* some holder has an object that is made of the upload's parts */
  bool ends_upload;     /* none has, but there are parts: they go now, and the rest later */
};

enum maintain_op {
  MAINTAIN_LEVEL,       /* does nothing; 0.5.0 has it */
  MAINTAIN_GC,          /* drops some of what the drive may drop alone */
  MAINTAIN_WIPE,        /* makes a drive that lost something forget its rows */
  MAINTAIN_JOIN,        /* makes a drive that has synced vote again */
  MAINTAIN_SCRUB_START, /* begins a scrub */
  MAINTAIN_SCRUB_NOTE,  /* records the scrub's progress */
  MAINTAIN_BANDWIDTH,   /* overrides repair.bandwidth on the drive's host */
  MAINTAIN_ARRIVE,      /* is MAINTAIN_JOIN for the new slots of the tranche in `epoch` */
  MAINTAIN_EVICTED,     /* records that nothing is left of the slots lost up to that tranche */
  MAINTAIN_WRITE_OFF,   /* sets VOTE_STATE_WRITTEN_OFF until the drive votes or starts again */
};

struct maintain_request {
  enum maintain_op op;
  bool keeps_chunks;         /* GC leaves the chunks of the drive's earlier incarnation */
  uint32_t scrub_flags;      /* SCRUB_START */
  uint64_t bytes_per_second; /* BANDWIDTH */
  struct {
    struct version floor;
    bool owes_compare; /* A JOIN always does. */
  } vote;              /* JOIN and ARRIVE */
  struct {
    uint64_t scrub_number;
    struct slice cursor;     /* empty: the scrub has finished */
    uint32_t rows, findings; /* since the last note */
  } note;                    /* SCRUB_NOTE */
};

struct feed_ack_request {
  struct slice acks; /* feed_ack_put writes each */
};

struct peer_request {
  uint8_t verb;
  uint8_t pool;
  uint8_t slot;    /* = chunk index */
  bool to_segment; /* the units go into a segment, not the index */
  enum request_origin origin;
  uint16_t partition;
  uint32_t timeout_ms;
  uint64_t epoch; /* the drive's own in the low 32 bits; see EPOCH_ARRIVING */
  struct id128 bucket;
  struct slice key;
  struct version ver; /* of the write that the request is about */
  struct slice row;   /* of that write, encoded */
  struct latch_request latch;
  union {
    struct watch_request watch;
    struct read_request read;
    struct chunk_request chunk;
    struct accept_request accept;
    struct commit_request commit;
    struct discard_request discard;
    struct list_request list;
    struct bucket_request set_bucket;
    struct keys_request keys;
    struct look_request look;
    struct verify_request verify;
    struct work_request work;
    struct state_request state;
    struct repair_request repair;
    struct healed_request healed;
    struct survey_request survey;
    struct purge_request purge;
    struct maintain_request maintain;
    struct feed_ack_request feed_ack;
  };
  unsigned unit_count;
  struct peer_unit units[PEER_UNITS_MAX];
};

static inline uint32_t peer_carried_bytes_max(const struct peer_request *req) {
  return req->to_segment ? PEER_SEGMENT_BYTES_MAX : PEER_INLINE_BYTES_MAX;
}

/* Returns true for the requests that other hosts send to a drive that is not `up`. */
static inline bool peer_needs_no_vote(const struct peer_request *req) {
  return req->verb == PEER_STATE ||
         (req->verb == PEER_MAINTAIN && req->maintain.op == MAINTAIN_WRITE_OFF);
}

/* Returns true for the requests that wait for other writes, and begin no batch at once. */
static inline bool peer_is_lazy(const struct peer_request *req) {
  return req->verb == PEER_COMMIT || (req->verb == PEER_HEALED && req->healed.lazy);
}

/* ---- replies ---- */

struct latch_reply {
  uint64_t ahead;        /* about so many writes come first; 0 grants the latch */
  uint64_t released_hlc; /* the highest of all releases, of any key */
};

struct accept_reply {
  bool superseded; /* the drive has acked without storing, because it has a chosen higher row */
  bool killed;     /* it has done so because this version was killed */
};

struct verify_reply {
  bool more;
  uint64_t unit_next;
  uint64_t bytes_read; /* also if they were damaged */
};

struct repair_reply {
  bool needless; /* the drive has something that ends the row, and has not stored it */
};

#define SURVEY_QUIET 8u      /* nothing on this drive needs the record */
#define SURVEY_LACKS 16u     /* the drive must get the record before it can be quiet */
#define SURVEY_NAMED 32u     /* an object on this drive is made of the upload's parts */
#define SURVEY_HAS_PARTS 64u /* the drive has parts of the upload */
#define SURVEY_OVER 128u     /* the upload is over on this drive */

struct survey_reply {
  uint32_t found; /* SURVEY_ bits */
  struct version floor;
};

struct install_reply {
  uint64_t opened; /* the new epoch; the rest answers an INSTALL that retires */
  struct version highest;
  bool intact; /* the drive has kept the rows of the slots that this tranche takes */
};

struct maintain_reply {
  bool more; /* another MAINTAIN_GC would find work */
};

struct watch_reply {
  bool more;
  bool undecided; /* a row of the instance has been undecided for `undecided_ms` or longer */
  bool frozen;    /* the instance is FROZEN, at the request's `frozen` or higher */
};

struct peer_reply {
  int err;
  uint64_t epoch;             /* with ERR_STALE_EPOCH: the drive's own */
  struct version highest;     /* with ERR_PROMISED, ERR_FLOOR and ERR_CLOCK: the version to beat */
  struct drive_serial serial; /* with the ack of a VERB_SERIAL */
  union {
    struct install_reply install;
    struct latch_reply latch;
    struct accept_reply accept;
    struct verify_reply verify;
    struct repair_reply repair;
    struct survey_reply survey;
    struct maintain_reply maintain;
    struct watch_reply watch;
  };
  uint8_t *body; /* malloc'ed, owned by the call */
  size_t body_len;
};

#endif
