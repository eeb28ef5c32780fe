/* level.h: the level says by which rules a cluster reads and writes, on the wire and on disk.
 *
 * Hosts store it and announce it. A host with a lower one waits in storage/cluster/gate.c, so no
 * other code asks for it. */
#ifndef KOFN_STORAGE_PROTOCOL_LEVEL_H
#define KOFN_STORAGE_PROTOCOL_LEVEL_H

constexpr unsigned CLUSTER_LEVEL = 5; /* that of 0.5.0 */

#endif
