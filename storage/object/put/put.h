/* put.h: the state that the files of a PUT share. They follow docs/internals/protocol.md 2, 6
 * and 7.
 *
 *   put.c        start, cancel, put_advance, the end of an operation
 *   body.c       the body -> windows: buffers, reading
 *   hash.c       windows -> the MD5 and the SHA-256 (CPU work)
 *   compress.c   a window -> the whole stripes of the compressed blob (CPU work)
 *   code.c       a window -> units: encode, CRCs, chunk digests (CPU work)
 *   stage.c      units -> STAGE at the slots; which slots are left out; DROP
 *   lag.c        how long the drives beyond W are waited for, and which are not asked at all
 *   pause.c      the longer wait of a long PUT for a drive that pauses
 *   follow.c     the chunks of slots that have moved while the body came
 *   deliver.c    the chunks of slots that have moved after the row was proposed
 *   condition.c  READ, the latch, promise, settle, recovery
 *   upload.c     what is different for parts, and for objects that came in parts
 *   foreign.c    what is different for a version of another store
 *   beneath.c    the place of such a version beneath a newer one
 *   quota.c      whether the quotas have room: before the body, and again before the ACCEPT
 *   note.c       the note for the feed, which may be renewed after the body
 *   accept.c     the row, ACCEPT, COMMIT, the answer
 *
 *   CHECK -> BODY -> [PROMISE -> SETTLE | PLACE] -> ACCEPT -> [RECOVER] -> DONE
 *     (conditional only)                                        FAIL from anywhere before DONE
 *
 * Callbacks record in struct object_put, and put_advance alone decides. A PUT holds at most two
 * windows, and reads one while it stages the other. Far drives get further ones before they have
 * answered (quorum/flow.h). `refs` counts the callbacks that are still to come.
 * The PUT is freed when it has answered and refs is 0. */
#ifndef KOFN_STORAGE_OBJECT_PUT_PUT_H
#define KOFN_STORAGE_OBJECT_PUT_PUT_H

#include "codec/compress.h"
#include "codec/lanes/hash.h"
#include "codec/sum/cipher.h"
#include "codec/sum/digest.h"
#include "storage/object/put/between.h"
#include "storage/object/put/note.h"
#include "storage/object/quorum/accept.h"
#include "storage/object/quorum/flow.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/quorum/key_read.h"
#include "storage/object/quorum/promise.h"
#include "storage/protocol/slots.h"

#define PUT_WINDOW_DATA_BYTES (1u << 20)
#define PUT_WINDOWS 2
#define PUT_LONG_BYTES (4u << 20)
#define PUT_ACCEPT_ROUNDS 3 /* with nothing accepted anywhere */
#define PUT_RECOVER_ROUNDS 3
#define PUT_FULL_BELIEVED_MS 1000 /* then a PUT tries a full drive again */
#define PUT_PROMISE_ROUNDS 4      /* conditional: lost with nothing accepted, or while settling */

enum put_state {
  PUT_START,
  PUT_CHECK,  /* conditional: is the condition false on a chosen base already? */
  PUT_BODY,   /* read, encode, stage, take the latch; unconditional: READ runs beside it */
  PUT_FOLLOW, /* Chunks follow the slots that a rebalance has moved. */
  PUT_PROMISE,
  PUT_SETTLE, /* the condition is false on a base that is not yet chosen */
  PUT_PLACE,  /* The version goes beneath a newer one, and its place is looked for. */
  /* Only the PUT of a manifest has the next two states. */
  PUT_LOOK, /* versioned: does its version stand below the base? */
  PUT_NAME, /* its version is being written down */
  PUT_ACCEPT,
  PUT_RECOVER, /* partly accepted, refused elsewhere: did it become chosen all the same? */
  PUT_FAIL,    /* stops everything, drops every stage, then answers */
  PUT_DONE,    /* answered, or `silent`; stragglers go on */
};

enum put_window_state {
  WINDOW_FREE,
  WINDOW_READING,
  WINDOW_READ,
  WINDOW_CODING,
  WINDOW_CODED,
  WINDOW_STAGING
};

struct put_window {
  enum put_window_state state;
  struct env_buf buf;
  struct put_send *send; /* whose calls may refer to the buffer */
  size_t len;            /* bytes of the body in it, or of the blob once compressed */
  uint64_t stripe_first;
  unsigned stripe_count;
  struct peer_unit units[MAP_SLOTS_MAX][PEER_UNITS_MAX]; /* by slot and stripe, once coded */
};

/* Says that the body is a part of an upload, or the manifest of an object in parts. Such an object
 * has one version, however many requests complete the upload (docs/internals/protocol.md 6).
 * `first` names that version, and stands in the upload's register before the first ACCEPT. */
struct put_upload {
  bool is_part;
  struct slice register_key; /* of the upload; copied */
  unsigned number;           /* of a part */
  struct slice note;         /* of a part: stands in its ETag; borrowed until the callback */
  struct attr note_tail;     /* what the ETag has no room for; set by put_upload_begin */
                             /* The rest applies to a manifest. */
  struct id128 data_id;      /* of the manifest */
  uint64_t size;
  struct version first; /* zero: `name` is asked to keep the one that is given */
  bool look_only;       /* with `first`: not proposed where it is not there: ERR_PRECONDITION */
  /* Runs once, when the conditions hold and the body is whole. The PUT then waits for
   * object_put_named. */
  void (*name)(void *arg, struct object_put *put, const struct version *first);
};
/* Continues a PUT, inside `name` or later. An error ends it without a change. */
void object_put_named(struct object_put *put, int err);

struct put_wait {
  uint64_t began_ms, w_ms; /* sent; W had acked */
  bool w_acked;
};

/* What the caller asked for; struct object_put_args explains the members. */
struct put_args {
  struct bucket_info bucket;
  struct slice key;
  uint8_t kind;
  struct body *body;
  const struct attr *attrs;
  unsigned attr_count;
  struct write_conditions conditions;
  uint8_t md5_wanted[MD5_LEN];
  bool has_md5_wanted, has_etag;
  struct put_upload upload;
  const struct row *import;
  void (*want_body)(void *arg);
  int (*body_ended)(void *arg, const struct object_put_sums *sums);
  object_put_cb cb;
  void *arg;
};

/* The READ of the key: in PUT_CHECK, or beside PUT_BODY. */
struct put_query {
  struct gather *gather;
  bool done;
  bool outdated; /* another writer has had the latch since it began */
  int err;
  struct version seen; /* the highest version in the replies */
};

/* The layout of the windows of one PUT. */
struct put_shape {
  bool decided;     /* `is_inline` is known */
  bool is_inline;   /* the units travel inside the ACCEPTs, without a STAGE */
  bool appended;    /* they do, and the drives append them to segments */
  unsigned stripes; /* per window, unless it is a wide one (body.c) */
  uint32_t stride;  /* bytes from one unit to the next */
};

/* PUT_BODY, first step: reading into a window. */
struct put_body {
  uint64_t seq;    /* windows read so far */
  uint64_t length; /* as declared, or BODY_LENGTH_UNKNOWN */
  uint64_t size;   /* bytes read so far */
  bool ended;
  bool reading; /* a read or an `await` of the body is pending */
  bool probing; /* the running read asks for one byte beyond `length`, into `probe` */
  uint8_t probe;
  size_t read_len;  /* bytes that the running or the last read asks for */
  uint64_t read_ms; /* when that read began, or else the body */
  unsigned arrived; /* stripes that body_ops.await has found for the next read, or 0 */
  struct env_buf_wait buf_wait;
  bool buf_waiting;
  bool on_heap; /* Its buffers are not from the pool. */
  bool starved; /* That wait counts in object_layer.starved. */
  int err;
};

/* PUT_BODY, beside the next two steps: the MD5 or the SHA-256. */
struct put_hash {
  struct object_put *put;
  uint64_t seq; /* windows that it no longer needs */
  bool wanted, working;
  struct lane_hash sum;
  struct lane_job job;
  struct env_work work;
};

/* PUT_BODY, as a part of the next step. */
struct put_compress {
  bool allowed, on;
  bool counted; /* in object_layer.compressing_puts */
  uint64_t len; /* of the blob, once all of it has been coded */
  /* While a window is coded, these belong to that work. */
  struct compressor stream;
  bool last;     /* The body ends with this window. */
  bool finished; /* The compressor has had all of it. */
};

/* PUT_BODY, second step: summing, encrypting and encoding a window. */
struct put_code {
  uint64_t seq; /* windows whose coding has started */
  struct codec *codec;
  struct env_work work;
  bool working;
  bool compresses;    /* the running work, or the last one */
  int err;            /* of that work */
  unsigned sum_kinds; /* one bit for each of `sums` that is in use */
  struct checksum sums[CHECKSUM_KINDS];
  bool ciphered;
  struct object_key key;
  char *proof;
  struct seal seal;     /* with key.sealed */
  struct cipher cipher; /* without */
  struct chunk_digest chunk_digests[MAP_SLOTS_MAX];
  struct id128 digests[MAP_SLOTS_MAX]; /* their results, once `digested` */
  bool digested;
};

/* PUT_BODY, third step: sending a window to the drives. */
struct put_stage {
  uint64_t seq;      /* windows that have been left to their STAGEs, or are staged */
  struct list sends; /* put_send, the oldest first */
  unsigned open;     /* those of them that the PUT still waits for */
  struct flow flow;
  uint32_t held;      /* slots that may hold a stage of this PUT */
  uint32_t pending;   /* slots with a STAGE under way, except for the following */
  uint32_t abandoned; /* slots whose cancelled STAGE of an earlier window has not ended */
  unsigned dropping;  /* groups of DROPs that still await their replies */
};

/* PUT_FOLLOW. */
struct put_follow {
  struct put_copy *copy; /* the one that runs, or NULL */
  uint32_t tried;
  struct put_delivery *delivery; /* In PUT_DONE, the caller's callback waits for it. */
  uint8_t *found;                /* the row of put_deliver_found; owned */
  size_t found_len;
};

/* This PUT's share of the peers' lag_ops and lag_bytes. */
struct put_lag {
  uint32_t slots;
  size_t bytes; /* counted at each of them */
};

struct put_quota {
  struct allowance *allowance;
  bool unlimited;
};

struct put_note {
  uint8_t *bytes; /* owned */
  size_t len;
  object_put_renew renew; /* NULL once it has run */
  void *arg;              /* owned */
  bool renewing;
  int err;
};

/* PUT_PROMISE; PUT_RECOVER uses it too. */
struct put_promise {
  struct promise round;
  unsigned rounds;
  bool done;
  int err;
};

/* PUT_SETTLE; PUT_RECOVER uses it too. */
struct put_settle {
  bool running;
  int err;
  int result;          /* the error to answer with once the base is chosen; 0: promise again */
  struct version mark; /* the last one that the PUT has passed on */
};

/* PUT_LOOK and PUT_NAME: the name of a multipart object's version. */
struct put_name {
  struct version ver;
  bool given; /* the upload's register holds `ver` */
  bool again; /* it did so before this PUT began */
  bool done;  /* object_put_named has reported `err` */
  int err;
};

/* PUT_PROMISE of a foreign version. */
struct put_foreign {
  bool on;
  struct foreign version;
  unsigned looked_round; /* as in struct put_promise; 0: none */
  enum write_condition found;
  bool null_taken;    /* A guarded version would replace another foreign one. */
  struct id128 there; /* the op_id, with CONDITION_FOREIGN_THERE */
};

/* PUT_PLACE. */
struct put_beneath {
  bool on;
  struct id128 name;          /* of the newer version, as in struct object_put_args */
  struct dated_version upper; /* where lists show that version */
  struct gather *gather;      /* of the rows below it */
  struct version promised;
};

struct put_accept {
  struct accept round;
  unsigned rounds;
  uint64_t mtime_ms;
  bool waited; /* OBJECT_SUSPECT_MS have passed since W acks became impossible */
  bool maybe;  /* a drive may have accepted, so the PUT cannot claim that nothing happened */
};

struct put_recover {
  unsigned rounds;
  int err;        /* 0: get this PUT's row chosen; else the answer once the base is chosen again */
  bool settled;   /* a settle was started */
  bool deleted;   /* A client has deleted this PUT's version. */
  unsigned waits; /* how often late replies to the ACCEPT have had OBJECT_SUSPECT_MS */
};

struct put_fail {
  int err;
  bool drops_sent;
  bool waited; /* the drives have had OBJECT_SUSPECT_MS to drop their stages */
};

struct object_put {
  struct object_layer *o;
  struct env *env;
  unsigned refs;
  enum put_state state;
  bool cancelled, answered;
  bool silent;            /* KOFN_TEST_SWITCHES: acts as if the process had died */
  struct env_timer timer; /* the deadline of the current phase */
  struct env_timer kick;  /* runs put_advance from the loop */

  /* What is written, and where. */
  struct put_args args;
  bool conditional;
  bool in_parts; /* the body is the manifest of a multipart object */
  struct id128 op_id, data_id;
  char etag[ETAG_BYTES_MAX + 1];
  struct profile profile;
  struct key_place place;
  uint32_t live;     /* slots that still take part */
  uint32_t no_space; /* slots whose drive said that it is full */
  struct put_shape shape;
  struct put_window windows[PUT_WINDOWS];
  struct put_wait wait; /* for the drives beyond W: after each window, then after the ACCEPTs */
  struct put_lag lag;
  struct put_quota quota;
  struct put_note note;

  /* The phases, in their order. */
  struct put_query query;
  struct put_body body;
  struct put_hash hashes[LANE_KINDS];
  struct put_compress compress;
  struct put_code code;
  struct put_stage stage;
  struct latch *latch;
  struct put_follow follow;
  struct put_promise promise;
  struct put_settle settle;
  /* The READ of one version, for any of the next three. It may have to resolve the key, which takes
   * the latch. That is tentative meanwhile. */
  struct key_read *look;
  struct put_name name;
  struct put_foreign foreign;
  struct put_beneath beneath;
  struct put_accept accept;
  struct put_recover recover;
  struct put_fail fail;

  struct object_put_result result;
  uint8_t key_bytes[]; /* args.key, and then args.upload.register_key */
};

/* put.c */
void put_advance(struct object_put *put);
void put_ref(struct object_put *put);
void put_unref_advance(struct object_put *put); /* one callback less, then put_advance */
void put_fail(struct object_put *put, int err);
void put_answer(struct object_put *put, int err);
/* Gives the caller the result, at or after put_answer. */
void put_report(struct object_put *put, int err);

/* body.c */
/* Returns how many bytes of the body a full stripe holds. */
uint64_t put_stripe_bytes(const struct object_put *put);
void put_body_shape(struct object_put *put);
/* Decides anew whether the chunks are staged, for a blob that is whole in the last window. */
void put_body_reshape(struct object_put *put, uint64_t len);
/* Returns how many bytes of the body the window's buffer has room for. */
size_t put_window_capacity(const struct object_put *put, const struct put_window *w);
/* Returns whether the blob has bytes that no window holds yet. */
static inline bool put_body_has_more(const struct object_put *put) {
  return !put->body.ended || (put->compress.on && !put->compress.len);
}
/* Returns how many stripes the window's buffer has room for. */
unsigned put_window_room(const struct object_put *put, const struct put_window *w);
/* Starts what can be started; true when the body is read, coded and (unless inline) staged. */
bool put_body_step(struct object_put *put);
void put_body_stop(struct object_put *put);
void put_buffer_free(struct object_put *put, struct env_buf *buf);
void put_window_release(struct object_put *put, struct put_window *w);
static inline struct put_window *put_window_of(struct object_put *put, uint64_t seq) {
  return &put->windows[seq % PUT_WINDOWS];
}

/* hash.c */
void put_hash_begin(struct object_put *put);
/* Starts on the next window, if it has been read and the one before it is hashed. */
void put_hash_step(struct object_put *put);
/* Returns the number of windows that no hash needs any more. */
uint64_t put_hashed(const struct object_put *put);
/* Returns whether a CPU thread may be hashing the window now. */
bool put_hash_reads(struct object_put *put, const struct put_window *w);

/* compress.c */
/* Sets compress.on if the first window, which has just been read, is worth a try. */
void put_compress_consider(struct object_put *put, const struct put_window *first);
/* These run before, in and after the work that codes a window. The second returns 1 if it has
 * summed and replaced the window's bytes, 0 if the blob stays as it is after all, or -ENOMEM. */
void put_compress_prepare(struct object_put *put);
_must_check_ int put_compress_run(struct object_put *put, struct put_window *w);
void put_compress_done(struct object_put *put, const struct put_window *w);
void put_compress_free(struct object_put *put);

/* code.c */
void put_sum(struct object_put *put, const uint8_t *data, size_t len);
_must_check_ int put_code_begin(struct object_put *put);
void put_code_start(struct object_put *put, struct put_window *w);
/* Fills digests, md5 and etag, and calls body_ended. Returns ERR_BAD_DIGEST or that call's
 * error. */
_must_check_ int put_code_end(struct object_put *put);
void put_code_abort(struct object_put *put);

/* lag.c */
bool put_lag_is_behind(const struct peer *peer);
/* Leaves out drives that lag, as far as W allows. It runs when the shape is decided. */
void put_lag_leave_out(struct object_put *put);
/* Updates each peer's count of the operations and bytes that it lags behind. */
void put_lag_update(struct object_put *put);
void put_wait_begin(struct object_put *put);
/* Notes the time at which W drives have acked. Only the first call counts. */
void put_wait_w(struct object_put *put);
/* Returns whether W acks leave a chunk to spare, or the write has no chunks. */
bool put_has_spare(const struct object_put *put);
/* Returns how long after put_wait_w a drive may stay silent before it is left out. */
uint64_t put_wait_longest(const struct object_put *put);
/* Returns how long after put_wait_w the PUT waits for drives that it does not need. */
uint64_t put_wait_patience(const struct object_put *put);
/* Returns true, and arms the timer, while less than `longest_ms` have passed since put_wait_w. */
bool put_wait_goes_on(struct object_put *put, uint64_t longest_ms);
/* Slots whose last window is still being staged while the rest goes on. */
static inline uint32_t put_trailing(const struct object_put *put) {
  return put->state > PUT_FOLLOW ? put->stage.pending & put->live : 0;
}
/* Slots that may still ack the row. */
static inline uint32_t put_unanswered(const struct object_put *put) {
  return (put->accept.round.pending & ~put->accept.round.acked) | put_trailing(put);
}

/* pause.c */
/* Returns whether this PUT's wait for a buffer must end the others' wait for a drive. */
bool put_pause_starves(const struct object_put *put);
/* Returns whether a new PUT is long, and keeps this drive even if it is suspect or behind. */
bool put_pause_keeps(const struct object_put *put, const struct peer *peer);
/* Returns true, and arms the timer, while the PUT waits for one of the `late` slots. It must
 * follow put_wait_w. `last` says that no window follows. */
bool put_pause_wait(struct object_put *put, uint32_t late, bool last);

/* follow.c */
/* Returns false while a chunk is on its way to its slot's new drive. */
bool put_follow_step(struct object_put *put);
/* Returns whether the row may be proposed. If not, the PUT has failed or is in PUT_FOLLOW again. */
bool put_follow_allows(struct object_put *put);
void put_follow_stop(struct object_put *put);

/* deliver.c */
/* Calls put_report: at once, unless a move may have left a chunk of a success behind. */
void put_deliver(struct object_put *put, int err);
/* Notes the row behind an ERR_DONE. The request that wrote it may not have delivered its chunks. */
void put_deliver_found(struct object_put *put, const struct row *row);

/* stage.c */
_must_check_ int put_stage_start(struct object_put *put, struct put_window *w);
/* Leaves out drives that are too slow, and closes the sends that every live slot has. Returns true
 * if the PUT may send another window. */
bool put_stage_step(struct object_put *put);
/* Leaves the window's buffer to its STAGEs, if any are under way. */
void put_stage_leave(struct put_window *w);
/* Returns the size of the buffers that were left so. */
size_t put_stage_bytes(const struct object_put *put);
void put_stage_stop(struct object_put *put);
void put_stage_free(struct object_put *put);
/* Returns the error for a PUT with fewer than W live slots. */
int put_stage_shortage(const struct object_put *put);
/* Notes that a drive is full. */
void put_no_space(struct object_put *put, unsigned slot);
/* Notes that these drives took data and so are no longer full. */
void put_has_space(struct object_put *put, uint32_t slots);
/* Returns the slots whose drives refused the last data that they were sent. */
uint32_t put_full_slots(const struct object_put *put);
/* Returns whether too few drives had room a moment ago, so that the PUT can fail before its
 * body. */
bool put_room_is_gone(const struct object_put *put);
/* DROP to those of `slots` that may hold a stage. put_advance runs when they have answered. */
void put_stage_drop(struct object_put *put, uint32_t slots);

/* condition.c */
void put_query_start(struct object_put *put);
void put_latch_begin(struct object_put *put);
/* Returns whether the PUT has the key's latch. It may start the READ again. */
bool put_latch_step(struct object_put *put);
bool put_promise_step(struct object_put *put);
bool put_settle_step(struct object_put *put);
void put_recover_begin(struct object_put *put, int err);
bool put_recover_step(struct object_put *put);
void put_promise_begin(struct object_put *put, enum put_state state);

/* quota.c */
/* Returns 1 if the quotas have room for the PUT as far as it is known, 0 to wait, or an error. */
_must_check_ int put_quota_ask(struct object_put *put);
void put_quota_end(struct object_put *put);

/* note.c */
_must_check_ int put_note_set(struct object_put *put, struct slice note);
/* Returns 1 if the note is up to date, 0 to wait, or an error. */
_must_check_ int put_note_ask(struct object_put *put);
void put_note_free(struct object_put *put);

/* foreign.c */
_must_check_ int put_foreign_begin(struct object_put *put);
/* Returns whether the row gets KEEP. It is right for every PUT. */
bool put_keeps(const struct object_put *put);
/* Starts the READ that may have to follow the promises, and returns true if it had to. */
bool put_foreign_looks(struct object_put *put);
/* Returns 0 if the version may be proposed on this base, or the error to answer with. */
_must_check_ int put_foreign_condition(struct object_put *put, const struct classification *base);

/* beneath.c */
/* Returns whether all N drives must promise. */
bool put_needs_all(const struct object_put *put);
/* Enters PUT_PLACE, with the promises still held. */
void put_beneath_begin(struct object_put *put);
bool put_beneath_step(struct object_put *put);

/* upload.c */
void put_upload_begin(struct object_put *put);
/* The ETag of a part says where its data is, so that a list of parts is enough to make an object of
 * them. */
void put_upload_etag(struct object_put *put);
/* Returns 0 if the upload's version may be proposed on this base, ERR_DONE if it is the base, and
 * ERR_OVERTAKEN if a later write stands above it. */
_must_check_ int put_upload_condition(const struct object_put *put, const struct classification *c);
/* If the version may stand below the base, enters PUT_LOOK and returns true. */
bool put_upload_look(struct object_put *put, const struct classification *base);
/* Returns true if this PUT gives the version up while other gateways may still propose it. The base
 * must then stand above it before the client gets its answer. */
bool put_upload_gives_up(const struct object_put *put, int err);
/* If the version has no name yet, enters PUT_NAME and returns true. */
bool put_upload_name(struct object_put *put, const struct version *ver);
bool put_name_step(struct object_put *put);

/* accept.c */
/* Sends the ACCEPT of a trailing slot whose chunk is now whole, if it is still wanted. */
void put_accept_late(struct object_put *put, unsigned slot);
/* Encodes the row as it would be, with `ver`; the caller frees. */
_must_check_ int put_row_encode(struct object_put *put, const struct version *ver,
                                uint8_t **ret_bytes, size_t *ret_len);
void put_accept_start(struct object_put *put, const struct version *ver);
/* Returns whether the row is chosen and on W drives. */
bool put_is_admitted(const struct object_put *put);
bool put_accept_step(struct object_put *put);
/* After the answer, sends COMMIT to drives that ack late, and frees what finished slots hold. */
void put_accept_trail(struct object_put *put);

#endif
