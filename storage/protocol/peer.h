/* peer.h: how to reach one drive, wherever it is: local lanes, TCP, or a simulator
 * (docs/internals/protocol.md 4).
 *
 * One async contract. The caller embeds a struct peer_call, fills `req` and `done`, and calls
 * peer_send. `done` runs exactly once, later, on the caller's loop, never inside peer_send, with
 * `reply` filled. Until then req's slices and unit buffers stay alive and untouched. After `done`
 * the caller calls peer_call_release once it no longer needs reply.body. Every call has a deadline
 * (req.timeout_ms) that the peer enforces: ERR_TIMEOUT. peer_cancel may be called any time before
 * `done`, any number of times: `done` still runs, soon, with the result or ERR_CANCELLED; only then
 * are the buffers free. Units that a paused host does not read can delay it until the deadline. */
#ifndef KOFN_STORAGE_PROTOCOL_PEER_H
#define KOFN_STORAGE_PROTOCOL_PEER_H

#include "config/base/list.h"
#include "config/cluster_map.h"
#include "storage/protocol/message.h"

#define PEER_BODY_BYTES_MAX (4u << 20) /* encoded reply body */
#define PEER_ROWS_MAX 8                /* rows of one key in a reply */
#define PEER_ROWS_LONG_MAX 512         /* the same, with `takes_long` */
#define PEER_KILLED_MAX 2048           /* marks of killed versions above them */
#define PEER_KILLED_BYTES 17
#define PEER_ROUND_MS_MAX 600000u /* whatever repair.purge_after allows */
#define PEER_LIST_ENTRIES_MAX 1000
#define PEER_LATENCY_HALF_MS 2000
#define PEER_RAMP_ROUND_TRIPS 8 /* TCP's slow start needs seven for a MiB, and the answer one. */
#define PEER_RAMP_MS_MAX 3000
#define PEER_PAUSE_MS 4000 /* Long PUTs wait out a silence of up to this length. */

struct peer;

/* A token bucket of object/put/pause.c. */
struct wait_budget {
  uint64_t paid_ms;     /* the end of the wait that is paid for */
  uint64_t refilled_ms; /* when the bucket is full again */
};

struct peer_call {
  struct peer_request req;
  struct peer_reply reply;
  void (*done)(struct peer_call *call);
  /* The rest is private to the peer. */
  struct peer *peer;
  struct list link;
  uint64_t started_ms;
  void *priv[4];
  uint32_t stream;
  uint8_t state;
};

struct peer_ops {
  void (*send)(struct peer *peer, struct peer_call *call);
  void (*cancel)(struct peer *peer, struct peer_call *call);
};

struct peer {
  const struct peer_ops *ops;
  uint16_t drive; /* index in the cluster map */
  bool local;
  uint32_t epoch; /* the newest that the drive is known to have opened; 0: the first */
  bool up;        /* a hint: false where a send would fail at once (not connected, failed drive) */
  bool suspect;   /* silent for 1 s with a call outstanding; cleared by an answer or its host */
  uint32_t latency_us;    /* smoothed time of a READ or FETCH; 0 unknown; see peer_latency_us */
  uint64_t latency_ms;    /* env_now_ms of its last sample */
  uint32_t round_trip_ms; /* of the network to its host, without queues */
  bool narrow;            /* The line from its host is slower than decoding a parity. */
  bool encrypted;         /* The line uses TLS, which takes more CPU than decoding a parity. */
  /* These count the writes, and their buffers, that W other drives have acked while this one still
   * works on them. */
  unsigned lag_ops;
  size_t lag_bytes;
  uint64_t silent_ms; /* env_now_ms at which a suspect drive fell silent */
  struct wait_budget pause_budget, slow_budget;
};

/* Only the peer's own loop sets these, but the admin page reads them from another. */
static inline void peer_set_up(struct peer *peer, bool up) {
  __atomic_store_n(&peer->up, up, __ATOMIC_RELAXED);
}

static inline void peer_set_suspect(struct peer *peer, bool suspect) {
  __atomic_store_n(&peer->suspect, suspect, __ATOMIC_RELAXED);
}

static inline void peer_suspect_since(struct peer *peer, uint64_t silent_ms) {
  if (!peer->suspect) peer->silent_ms = silent_ms;
  peer_set_suspect(peer, true);
}

/* Returns how much longer a drive may be silent only because it is far away. */
static inline uint64_t peer_ramp_ms(const struct peer *peer) {
  return MIN((uint64_t)peer->round_trip_ms * PEER_RAMP_ROUND_TRIPS, (uint64_t)PEER_RAMP_MS_MAX);
}

/* Returns whether the drive has been silent for too long to count as only pausing. */
static inline bool peer_pause_is_over(const struct peer *peer, uint64_t now_ms) {
  return peer->suspect && now_ms >= peer->silent_ms + PEER_PAUSE_MS + peer_ramp_ms(peer);
}

/* Never fails synchronously: errors come through `done`. */
void peer_send(struct peer *peer, struct peer_call *call);
void peer_cancel(struct peer_call *call);
/* Frees reply.body. Safe twice. */
void peer_call_release(struct peer_call *call);

/* A peer calls these when a READ or FETCH was answered after `us`, or is still pending after
 * `us`. */
void peer_latency_note(struct peer *peer, uint64_t us, uint64_t now_ms);
void peer_latency_waits(struct peer *peer, uint64_t us, uint64_t now_ms);
/* Returns the peer's latency, or 0 if unknown. It halves every PEER_LATENCY_HALF_MS, so that
 * gateways try a slow peer again. */
uint32_t peer_latency_us(const struct peer *peer, uint64_t now_ms);

/* Drives encode the bodies below, and the object layer decodes them. Decoded structs borrow from
 * the body. */
enum chunk_state { CHUNK_NONE = 0, CHUNK_WHOLE = 1, CHUNK_MISSING = 2 };

struct peer_row {
  struct slice bytes; /* encoded row, checked by peer_rows_decode */
  struct row row;
  bool chosen;         /* the C flag */
  bool doubted;        /* the drive has lost its record of whether it accepted this row */
  uint8_t chunk_state; /* of this drive's chunk of row.data_id; CHUNK_WHOLE for rows without data */
};

/* The rows of a key, from the newest down to the newest C row. `more` says that the limit cut them
 * off. */
struct peer_rows {
  struct version promised, floor;
  unsigned count;
  bool more;
  bool thinned;          /* Below the first mark, flagged marks with KEEP are left out. */
  bool has_chunk;        /* of the request's data_id, even if no row names it any more */
  struct peer_row *rows; /* points to rows_room, unless the reply is long */
  struct peer_row rows_room[PEER_ROWS_MAX];
  struct slice killed; /* killed_count records, newest first: of versions above the last row */
  unsigned killed_count;
  /* A reply that is built from a list entry keeps its marks here. */
  uint8_t killed_room[PEER_ROWS_MAX * PEER_KILLED_BYTES];
  struct slice inline_chunk; /* of rows[0] when asked for and inline; data == NULL otherwise */
  unsigned inline_unit_count;
  uint32_t inline_crcs[PEER_UNITS_MAX];
};

/* The mark of a version that was deleted by its id. */
struct peer_killed {
  struct id128 op_id;
  bool keep;
  bool chosen;    /* Q drives have it */
  bool withdrawn; /* as in struct foreign; only a READ by name tells it */
};
struct peer_killed peer_killed_at(const struct peer_rows *rows, unsigned i);
void peer_killed_put(uint8_t record[PEER_KILLED_BYTES], const struct peer_killed *killed);

/* Returns ERR_PROTOCOL for a malformed body, and ERR_CORRUPT if a row's CRC fails. The drive is
 * then not a replier. */
_must_check_ int peer_rows_decode(struct slice body, const struct id128 *bucket, struct slice key,
                                  struct peer_rows *ret_rows);
/* Also takes a long reply. It then allocates *ret_room, which the caller frees even on failure. */
_must_check_ int peer_rows_decode_long(struct slice body, const struct id128 *bucket,
                                       struct slice key, struct peer_rows *ret_rows,
                                       struct peer_row **ret_room);
_must_check_ int peer_rows_encode(const struct peer_rows *rows, uint8_t **ret_body,
                                  size_t *ret_len);

/* One key of a LIST page: its newest rows without attributes. */
struct peer_list_row {
  struct version ver;
  uint8_t kind;
  bool keep, marker;
  bool chosen, doubted;
  uint8_t rule; /* These two travel only with a row that has no C flag. */
  uint32_t holders;
  struct id128 op_id;
  uint64_t size, mtime_ms;
  uint64_t compressed_len;
  struct slice etag;
  struct slice attrs;   /* row_listed_attrs */
  struct slice sum;     /* row_listed_sum; the receiver finds it at the end of `attrs` */
  struct slice foreign; /* row_listed_foreign, likewise */
};
/* With `versions` a key with more rows than fit comes again, in the next entry. */
struct peer_list_entry {
  struct slice key;
  unsigned row_count; /* newest first, down to the newest C row */
  bool more;
  bool skipped; /* after this key the drive went on behind the key's common prefix */
  bool corrupt; /* a row of this key fails its CRC: this drive is no replier for the key */
  struct peer_list_row rows[PEER_ROWS_MAX];
};
/* A page of a LIST; `end` says that it is the last. peer_list_next returns 1 for each entry, then
 * 0, or ERR_PROTOCOL. */
struct peer_list {
  bool end;
  unsigned count;
  struct byte_reader at;
};
_must_check_ int peer_list_open(struct slice body, struct peer_list *ret_list);
_must_check_ int peer_list_next(struct peer_list *list, struct peer_list_entry *ret_entry);
/* The drive writes the header first, appends the entries, and patches the header at the end. */
void peer_list_put_header(struct byte_writer *w, bool end, unsigned count);
void peer_list_patch_header(struct byte_writer *w, bool end, unsigned count);
void peer_list_put_entry(struct byte_writer *w, const struct peer_list_entry *e);

/* HEAL_LIST and UNDECIDED bodies: a sequence of these, then the cursor to go on from (empty at the
 * end). */
struct peer_key_entry {
  struct id128 bucket;
  struct slice key;
  struct version ver;
  union {
    struct id128 op_id;      /* UNDECIDED: of the row, which may stand below what the key holds */
    enum heal_reason reason; /* HEAL_LIST */
  };
  union {
    uint32_t missing; /* HEAL_LIST: slots to be healed */
    uint32_t age_ms;  /* UNDECIDED: since the drive accepted the row */
  };
  uint8_t pool;
  uint16_t partition;
};
_must_check_ int peer_keys_next(struct byte_reader *r,
                                struct peer_key_entry *ret_entry); /* 1, 0 at the end, or error */
void peer_keys_put(struct byte_writer *w, const struct peer_key_entry *e);
void peer_keys_put_end(struct byte_writer *w, struct slice cursor);
/* Returns the cursor, once peer_keys_next has returned 0. */
struct slice peer_keys_cursor(struct byte_reader *r);

#endif
