/* level.h: the level says by which rules a cluster reads and writes, on the wire and on disk.
 *
 * Hosts store it and announce it. A host below CLUSTER_LEVEL waits in storage/cluster/gate.c, and
 * storage/cluster/level.c raises it from there. */
#ifndef KOFN_STORAGE_PROTOCOL_LEVEL_H
#define KOFN_STORAGE_PROTOCOL_LEVEL_H

constexpr unsigned CLUSTER_LEVEL = 5;     /* that of 0.5.0, and the lowest at which a host serves */
constexpr unsigned LEVEL_COMPRESSION = 6; /* compressed blobs */

#endif
