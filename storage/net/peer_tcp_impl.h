/* peer_tcp_impl.h: private declarations shared by peer_tcp.c (calls), peer_tcp_rx.c (answers),
 * peer_tcp_link.c (the connection) and peer_tcp_sight.c (news from other loops). */
#ifndef KOFN_STORAGE_NET_PEER_TCP_IMPL_H
#define KOFN_STORAGE_NET_PEER_TCP_IMPL_H

#include "storage/loop/tcp_path.h"
#include "storage/net/peer_tcp.h"
#include "storage/net/resolver.h"
#include "storage/net/stream.h"

#define PEER_TICK_BUSY_MS 25
#define PEER_TICK_IDLE_MS 1000
#define PEER_SUSPECT_MS 1000
#define PEER_STUCK_MS 750 /* after this silence, cancelling a write may drop the connection */
/* A shorter silence never resets a connection, however short the deadlines are. */
#define PEER_SILENCE_MS_MIN 1000
#define PEER_PING_MS 2000     /* PING interval of an idle connection */
#define PEER_PING_BUSY_MS 250 /* silence before a PING while calls are in flight */
#define PEER_PING_SILENCE_MS 10000
#define PEER_BACKOFF_MS_MIN 50
#define PEER_BACKOFF_MS_MAX 1000      /* A host that is back greets, which ends the pause. */
#define PEER_TIMEOUT_MS_DEFAULT 10000 /* of a call that names none */
#define PEER_GONE_IDLE_MS 5000 /* Reads that began before a host was gone may still need it. */
/* Waiting calls sit out so many attempts, for a name may have several addresses. */
#define PEER_FIRST_ATTEMPTS 3
#define PEER_SLOTS_FIRST 64
#define PEER_SLOTS_MAX 65536 /* calls in flight on one connection */
#define PEER_TROUBLE_BYTES 1280

enum call_state { CALL_IDLE, CALL_WAITING, CALL_FLYING, CALL_FINISHED };

/* A follower in a large cluster goes through these in order. Any other starts with the last. */
enum link_need { NEED_NONE, NEED_FIRST, NEED_ALWAYS };

struct drive_peer {
  struct peer peer;
  uint64_t term; /* of its disk, as its host has last told; atomic */
  struct peer_host *host;
  bool usable;          /* as the remote host last reported */
  uint64_t answered_ms; /* the last sign of life of this drive */
  bool stalls;          /* as its host last reported; it may still answer from its cache */
};

/* A flight is a call or CONTROL request in progress. It ends when its result is known and libuv has
 * released its write buffers. */
struct flight {
  struct stream_tx tx;
  struct peer_host *host;
  struct stream *on;
  struct list link;       /* host->flights; a control that is over: host->controls_over */
  struct peer_call *call; /* NULL: a control */
  peer_control_cb control_cb;
  void *control_arg;
  uint8_t *control_reply;
  size_t control_reply_len;
  uint32_t stream;
  uint32_t timeout_ms;
  uint64_t started_ms, started_ns;
  int err;
  bool writing, ended;
  uint8_t *bytes; /* header and meta, while writing */
};

struct flight_slot {
  struct flight *flight;
  uint16_t generation; /* upper half of the stream id, so a late answer matches no flight */
  uint32_t free_next;
};

struct peer_host {
  struct env_uv *env;
  uv_loop_t *loop;
  const struct cluster_map *map;
  unsigned host;
  struct hello_policy *policy;
  struct host_move move; /* the address in use, unless that is the configured one */
  unsigned address_number;
  struct drive_peer **drives;
  unsigned drive_count;
  uint32_t layout_number; /* as the host has last told */

  enum peer_role role;
  enum link_need need;
  struct list waiting; /* peer_call.link: for the first connection */
  unsigned first_attempts;
  uint32_t greetings; /* as last seen in the policy */
  struct peer_release release;

  uint64_t opened_ms;
  struct stream *stream; /* the present connection, or NULL */
  unsigned streams_open; /* not yet closed by the loop */
  struct hello *hello;   /* the last one, while it is needed */
  uint8_t *hello_bytes;
  char trouble[PEER_TROUBLE_BYTES];
  int refusal; /* see peer_host_refusal */
  bool away_logged, unanswered;
  unsigned retries; /* of connecting, for the back-off */
  uv_timer_t retry; /* the next attempt, or the next poll of the resolver */
  struct resolver_question name, moved_name;

  struct tcp_path path;     /* of the last connection */
  uint64_t bulk_began_ns;   /* of `rx` */
  uint64_t bulk_us_per_mib; /* smoothed */

  struct call_stats stats;
  struct list flights;
  struct flight_slot *slots;
  uint32_t slot_count, slot_free; /* UINT32_MAX: none free */
  struct flight *rx;              /* whose bulk is being read */
  struct peer_unit rx_units[PEER_UNITS_MAX];
  unsigned rx_unit_count;

  struct list finished;      /* peer_call.link: `done` is due */
  struct list controls_over; /* flight.link */
  uv_check_t check;          /* after the poll: serves finished */
  uv_idle_t idle;            /* keeps the poll from blocking while results wait */
  uv_timer_t tick;
  bool tick_busy;
  uint64_t tick_ms;                  /* when it fired last */
  uint64_t active_ms;                /* last byte in, or backlog that went out */
  uint64_t tick_handed, tick_unsent; /* bytes that the kernel took, bytes that wait */
  uint64_t renewal_ms;               /* when the last renewal was sent */
  uint64_t ping_ms;
  bool ping_out;
  uint64_t runs_asked_ms; /* 0 unless a request for its list of runs is under way */

  unsigned handles;
  bool closing, handles_closing;
  void (*closed)(void *arg);
  void *closed_arg;
};

/* peer_tcp.c */
struct drive_peer *drive_peer_of(struct peer *peer);
/* Records the result of a flight. */
void flight_end(struct flight *f, int err);
/* Ends a flight, and tells the remote host to stop working on it. */
void flight_abandon(struct flight *f, int err);
struct flight *flight_find(struct peer_host *h, uint32_t stream);
/* Ends every unfinished flight with `err`. */
void flights_end_all(struct peer_host *h, int err);
/* Sends the waiting calls, or fails them without a connection. No call waits afterwards. */
void waiting_release(struct peer_host *h);
void waiting_tick(struct peer_host *h, uint64_t now);
/* Continues closing the peer_host if nothing is outstanding any more. */
void host_close_advance(struct peer_host *h);

/* peer_tcp_rx.c */
int peer_rx_frame(struct stream *s, const struct frame_header *head, struct slice meta);
int peer_rx_bulk_done(struct stream *s);

/* peer_tcp_sight.c */
void host_update_up(struct peer_host *h);

/* peer_tcp_runs.c */
/* Returns true if the connected host may learn only from a new HELLO which copy of the drives votes
 * here. Until then it gets no ACCEPT, because another copy could later disprove the write. */
bool link_is_outdated(const struct peer_host *h);
/* Drops a connection that is outdated or leads to a superseded run, or sends the PING that a
 * handshake waits for. */
void link_check_run(struct peer_host *h);
void link_take_run(struct peer_host *h, const struct hello *pong);
/* A host learns this run's later serials on its own connections. If it has made none, this sends
 * them, so that it can recognise a copy that was taken earlier in this run. Any other host
 * gets them once after a drive has opened, because its next PING may come too late. Returns false
 * if there was no memory to send them. */
_must_check_ bool link_tell_serials(struct peer_host *h);

/* peer_tcp_link.c */
/* Connects for the first call, at the address that the scout uses. */
void link_demand(struct peer_host *h);
/* Connects, or checks the connection, now rather than when that is due. */
void link_hurry(struct peer_host *h);
void link_connect(struct peer_host *h);
void link_ping(struct peer_host *h, uint64_t now);
/* Resets the current connection, records `why`, and reconnects. */
void link_drop(struct peer_host *h, const char *why);
/* Ends the suspicion of the drives that the PONG does not name, unless a call is overdue. */
void link_take_suspects(struct peer_host *h, struct hello *pong);
void link_take_drives(struct peer_host *h, struct hello *from);
void tick_fired(uv_timer_t *timer);
/* Shortens the tick after a call starts, so that deadlines are checked more often. */
void tick_hurry(struct peer_host *h);

#endif
