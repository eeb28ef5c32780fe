/* chunk_server.h: serves this process's drives to peers over TCP. Each loop has its own server,
 * and all share the listening socket.
 *
 * Each frame becomes a peer_call on the local peer of its drive; replies go back in any order.
 * STAGE payloads are read into buffers of a small pool of the server's own (not the gateways'
 * stripe buffers, so that two hosts cannot wait for each other); while none is free the connection
 * is not read. A connection's stages that no ACCEPT took are dropped when it closes. */
#ifndef KOFN_STORAGE_NET_CHUNK_SERVER_H
#define KOFN_STORAGE_NET_CHUNK_SERVER_H

#include "storage/loop/env_uv.h"
#include "storage/net/hello.h"
#include "storage/protocol/peer.h"

#define CHUNK_SERVER_CONNECTIONS_MAX 1024
#define CHUNK_SERVER_BUFFER_BYTES (16u << 20)

struct chunk_server;

/* Starts the server, which borrows `local` and `map`. local[i] is this loop's peer for drive i of
 * the map, or NULL for a drive of another host. During the first start all are NULL, and the server
 * handles only CONTROL frames. Socket errors such as -EADDRINUSE are returned unchanged. */
_must_check_ int chunk_server_start(struct env_uv *env, const struct cluster_map *map,
                                    struct peer *const *local, struct hello_policy *policy,
                                    const char *listen, struct chunk_server **ret_server);
/* Goes on with a later map, whose drives `local` has already. */
void chunk_server_follow(struct chunk_server *s, const struct cluster_map *map);
/* Sends every peer a PONG if a drive has entered service, so that none waits for its next PING.
 * Call it after refreshing `local`. */
void chunk_server_announce(struct chunk_server *s);
/* Stops accepting, closes each connection when its calls have ended, then calls `stopped`. */
void chunk_server_stop(struct chunk_server *s, void (*stopped)(void *arg), void *arg);

#endif
