/* peer_tcp.h: implements struct peer over TCP. Each loop has one connection to each remote host,
 * shared by that host's drives.
 *
 * A peer_host connects at once and reconnects indefinitely, with a jittered backoff from 50 ms to 1
 * s. It logs one line when the host is lost and one when it returns. Calls to a disconnected host
 * end at once with ERR_PEER_DOWN, and a call past its deadline ends with ERR_TIMEOUT. If the host
 * stays silent for its timeout while bytes are unsent or replies are due, the connection is reset
 * and all its calls end with ERR_PEER_DOWN. Units are written from and read into the caller's
 * buffers without a copy, except by TLS. */
#ifndef KOFN_STORAGE_NET_PEER_TCP_H
#define KOFN_STORAGE_NET_PEER_TCP_H

#include "storage/loop/env_uv.h"
#include "storage/net/call_stats.h"
#include "storage/net/hello.h"
#include "storage/protocol/peer.h"

#define PEER_EAGER_HOSTS_MAX 16

struct peer_host;

enum peer_role {
  PEER_VISITOR, /* has nothing to do with other loops, and keeps the HELLO */
  PEER_SCOUT,   /* One loop of a process watches every host, and tells the others what it sees. */
  /* With more than PEER_EAGER_HOSTS_MAX hosts it connects at its first call, which waits for that.
   * Until then its drives are up if the scout's are. */
  PEER_FOLLOWER,
};

/* `address` is "hostname:port" and is resolved again for every connection attempt. */
struct peer_host *peer_host_new(enum peer_role role, struct env_uv *env,
                                const struct cluster_map *map, unsigned host,
                                struct hello_policy *policy);
/* Takes up what other loops have heard: that the host is back, or that a disk was replaced. */
void peer_host_refresh(struct peer_host *h);
/* Returns true if the peer leads to a disk that was replaced. Any thread may call this. */
bool peer_tcp_is_replaced(struct peer *peer);
/* Returns true while the first attempt to connect is under way. */
bool peer_host_pending(const struct peer_host *h);
/* What the host ran at its last HELLO. Without one the level is 0. */
struct peer_release {
  char version[CONFIG_NAME_BYTES_MAX + 1];
  unsigned level; /* the newest that it knows */
};
const struct peer_release *peer_host_release(const struct peer_host *h);
/* Goes on with a later map. A host that is gone in it loses its connection when that is idle. */
void peer_host_follow(struct peer_host *h, const struct cluster_map *map);
/* Sends or fetches the newer layout, as each HELLO and PONG does if the numbers differ. */
void peer_host_trade(struct peer_host *h);
/* Returns true if the last connection, or the attempt to make it, has failed. */
bool peer_host_away(const struct peer_host *h);
/* Returns true if that was no refusal by either end: no program has answered. */
bool peer_host_absent(const struct peer_host *h);
/* Returns the peer for one of the host's drives, by map index. The peer_host owns it. */
struct peer *peer_host_drive(struct peer_host *h, uint16_t drive);
bool peer_host_connected(const struct peer_host *h);
/* Returns the address at which the host is reached, or was last tried. */
const char *peer_host_address(const struct peer_host *h);
/* Returns true if the host is connected under TLS. */
bool peer_host_encrypted(const struct peer_host *h);
/* Returns why the host is not connected, or "", for the status page. */
const char *peer_host_trouble(const struct peer_host *h);
/* Returns the code with which the host has refused us, or 0. Either end can find REFUSED_SECRET. */
int peer_host_refusal(const struct peer_host *h);
/* Any thread may read the stats until peer_host_close. */
const struct call_stats *peer_host_stats(const struct peer_host *h);
/* Sends a CONTROL frame. The callback runs exactly once, with a borrowed reply, or with
 * ERR_PEER_DOWN if the host is not connected; a follower then connects for the next request.
 * Returns whether the frame was queued. */
typedef void (*peer_control_cb)(void *arg, int err, struct slice reply);
bool peer_host_control(struct peer_host *h, struct slice request, uint32_t timeout_ms,
                       peer_control_cb cb, void *arg);
/* Returns a visitor's last HELLO, or NULL if none has arrived. */
const struct hello *peer_host_hello(const struct peer_host *h);
/* Ends all calls with ERR_PEER_DOWN and closes the connection. The peer_host is freed once the loop
 * has closed its handles. `closed` may be NULL. */
void peer_host_close(struct peer_host *h, void (*closed)(void *arg), void *arg);

#endif
