/* chunk_conn.h: the private interface between chunk_server.c (listener, memory, ticks, shutdown)
 * and chunk_conn.c (frames, calls, stages). */
#ifndef KOFN_STORAGE_NET_CHUNK_CONN_H
#define KOFN_STORAGE_NET_CHUNK_CONN_H

#include "storage/drive/store/span.h"
#include "storage/loop/listener.h"
#include "storage/net/block_pool.h"
#include "storage/net/chunk_server.h"
#include "storage/net/stream.h"

#define CHUNK_CONN_CALLS_MAX 256   /* in flight; beyond it the connection is not read */
#define CHUNK_CONN_STAGES_MAX 4096 /* chunks staged and not yet accepted */
#define CHUNK_CONN_STAGE_HASH 64
#define CHUNK_CONN_REFUSED_TIMEOUTS 12 /* A refused stage stays for so many of its timeouts. */
#define CHUNK_CONN_SILENCE_MS 30000    /* a living peer sends PING every two seconds */
#define CHUNK_CONN_BULK_MS 5000        /* silence in the middle of a bulk, which holds memory */
#define CHUNK_CONN_WRITE_MS 10000      /* a peer that reads nothing this long is dropped */
#define CHUNK_CONN_FULL_PONG_EVERY 30
#define CHUNK_SERVER_HANDSHAKES_MAX 64 /* concurrent handshakes; each may buffer a HELLO */
#define CHUNK_SERVER_TICK_MS 500
#define CHUNK_SERVER_TRIM_TICKS 20 /* ticks without use before memory is given back: 10 s */
/* An unresponsive drive may hold at most this much of the server's memory. */
#define CHUNK_SERVER_STUCK_BYTES (CHUNK_SERVER_BUFFER_BYTES / 4)
#define CHUNK_SERVER_DROP_MS 10000

struct chunk_server {
  uv_loop_t *loop;
  const struct cluster_map *map;
  struct peer *const *local;
  struct hello_policy *policy;
  struct listener listener;
  uv_timer_t tick;
  uv_idle_t wake; /* serves `waiting` and `resumable` outside other callbacks */
  unsigned handles;
  struct list conns;
  unsigned conn_count, handshakes;
  struct block_pool pool;
  uint64_t drive_bytes[MAP_DRIVES_MAX]; /* of the pool, by drive */
  unsigned unused_ticks;
  bool was_up[MAP_DRIVES_MAX]; /* at the last chunk_server_announce */
  uint32_t edition;            /* of the policy, likewise */
  uint32_t returns;            /* how often drives have entered service */
  struct list waiting;         /* chunk_conn.wait: for memory, in order */
  struct list resumable;       /* chunk_conn.wait: may read again */
  bool stopping, handles_closing;
  void (*stopped)(void *arg);
  void *stopped_arg;
};

/* A chunk that this connection has staged and no ACCEPT has taken. */
struct chunk_stage {
  struct list link;
  struct id128 data_id;
  uint16_t drive;
  uint8_t slot;
  /* The ACCEPT on stream refused_on was refused; the gateway may not know that yet. */
  bool refused;
  uint32_t refused_on;
  uint64_t refused_until_ms; /* Then the gateway is no longer expected to offer it again. */
};

struct chunk_conn;

/* A request between its header and the end of its reply's write. */
struct chunk_call {
  struct peer_call call;
  struct chunk_conn *conn;
  struct list link; /* conn->calls */
  struct stream_tx tx;
  uint32_t stream;
  uint16_t drive;
  bool running;  /* the drive is working on it */
  bool given_up; /* CANCEL came */
  int refused;   /* error to reply with, without asking the drive */
  size_t block_bytes;
  struct block *block;
  struct span_bulk bulk; /* of a FETCH that the loop has served */
  uint8_t *reply_bytes;
  uint8_t meta[]; /* key, row... live here */
};

enum chunk_wait { CHUNK_READS, CHUNK_WAITS_MEMORY, CHUNK_WAITS_CALLS, CHUNK_RESUMABLE };

struct chunk_conn {
  struct chunk_server *server;
  struct stream *stream; /* NULL once closed */
  struct list link;
  struct list wait;
  enum chunk_wait waits;
  bool open;     /* the handshake is done */
  bool gone;     /* all traffic has stopped */
  bool draining; /* the server stops: calls end, then the connection */
  bool swept;    /* its stages are dropped */
  struct list calls;
  unsigned call_count;
  struct chunk_call *receiving; /* its bulk is awaited */
  struct list stages[CHUNK_CONN_STAGE_HASH];
  unsigned stage_count;
  unsigned drops;                          /* DROPs on their way to drives */
  uint64_t write_ms;                       /* when bytes last left */
  uint64_t handed;                         /* bytes that the kernel took */
  char host_id[CONFIG_NAME_BYTES_MAX + 1]; /* once it is open */
  uint32_t pongs, incarnations_crc;
  uint32_t returns; /* the server's count when the peer last heard of the drives */
};

/* chunk_conn.c */
/* Takes ownership of the accepted socket `fd`, unless it returns an error (memory is short). */
_must_check_ int chunk_conn_accept(struct chunk_server *s, int fd);
/* Checks for a silent peer, stalled writes and memory held by a stuck drive. */
void chunk_conn_tick(struct chunk_conn *c, uint64_t now);
/* Tells the peer that the drives are leaving, and stops reading. BYE follows when the connection's
 * calls have ended. */
void chunk_conn_stop(struct chunk_conn *c);
/* Allocates memory for the waiting request, or refuses the request, and resumes the connection.
 * Returns false if the request must keep waiting. */
bool chunk_conn_take_memory(struct chunk_conn *c);

/* chunk_server.c */
/* Tells all loops that this host has connected, so that they connect to it without a pause. */
void chunk_server_greeted(struct chunk_server *s, unsigned host);
int chunk_server_pong(struct chunk_conn *c);
void chunk_server_wake(struct chunk_server *s);
void chunk_server_block_put(struct chunk_server *s, struct chunk_call *call);
void chunk_server_stop_advance(struct chunk_server *s);

#endif
