/* survey.h: asks the hosts of a wanted map about its drives, also hosts that wait to join.
 *
 * A survey changes nothing. It ends within a few seconds, whether or not the hosts answer. */
#ifndef KOFN_STORAGE_CLUSTER_SURVEY_H
#define KOFN_STORAGE_CLUSTER_SURVEY_H

#include "storage/cluster/cluster.h"
#include "storage/net/peer_tcp.h"

#define SURVEY_WORDS_BYTES_MAX 512

struct surveyed_drive {
  bool heard;                           /* its host has answered */
  bool usable;                          /* it is in service, or can join */
  bool on_system_disk;                  /* It is not in service yet, and on the root file system. */
  bool is_empty;                        /* False if it has its old disk, or if that is unknown. */
  uint64_t size_bytes, free_bytes;      /* of its file system; 0 if it is not usable */
  struct drive_disks disks;             /* of a new drive */
  char trouble[SURVEY_WORDS_BYTES_MAX]; /* why it is not usable */
};

/* `wanted` comes from cluster_map_merge, and `hosts` is the loop's array of MAP_HOSTS_MAX peers.
 * The caller frees the result, which is indexed like the drives of `wanted`. */
_waits_ struct surveyed_drive *survey_drives(struct cluster *c, struct env_uv *env,
                                             struct peer_host *const *hosts,
                                             const struct cluster_map *wanted);

#endif
