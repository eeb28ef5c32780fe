/* level.h: what all hosts of a cluster understand.
 *
 * A host writes a new form, on the wire or on disk, only once the cluster has reached the level
 * that brought it. The level rises when every configured host runs a release that knows it. */
#ifndef KOFN_STORAGE_PROTOCOL_LEVEL_H
#define KOFN_STORAGE_PROTOCOL_LEVEL_H

enum cluster_level {
  LEVEL_FIRST = 1,
  LEVEL_REPAIR = 2,   /* heal, purge, epochs and sealed objects */
  LEVEL_HOLDERS = 3,  /* rows that name their holders, and Q drives that decide */
  LEVEL_DIALECTS = 4, /* policies, users and buckets that follow MinIO's rules */
  /* Versions follow the version clock, and floors the monotonic clock. */
  LEVEL_VERSION_CLOCK = LEVEL_DIALECTS,
  LEVEL_SECRETS = 5, /* encrypted secret keys and digests */
  LEVEL_NEWEST = LEVEL_SECRETS,
};

/* The level at which this release serves, and the only one. 0.5.0 has it too. */
constexpr unsigned CLUSTER_LEVEL = 5;

#endif
