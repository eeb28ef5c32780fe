/* rules.h: the operator's changes of a bucket's rules: add a target, remove one, and resync. */
#ifndef KOFN_SERVER_REPLICATE_RULES_H
#define KOFN_SERVER_REPLICATE_RULES_H

#include <jansson.h>

#include "server/replicate/replicate.h"

/* The caller fills in the first paragraph, zeroes the rest, and frees it. */
struct rule_change {
  struct bucket_info bucket;
  struct s3_replication_target to;  /* A resync has none. */
  struct s3_replication_plain rule; /* for an add */

  /* What an add has found and done (docs/reference/admin.md). */
  bool made, versioned, loses_locks, unmatched;
  json_t *rules, *replaced;
  /* Why the change is refused, or "" after an error of the cluster. With a message, the errors
   * are ERR_INVALID, ERR_NOT_FOUND, ERR_REFUSED, ERR_PEER_DOWN (the remote) and ERR_TIMEOUT. */
  char refusal[4096]; /* It may quote the remote's URL. */
};
void rule_change_free(struct rule_change *c);

/* Creates the target's bucket if it is missing, and replaces the rules for that target. The caller
 * has checked it with s3_replication_refusal. */
_waits_ int replicate_add(struct replicator *r, struct rule_change *c);
_waits_ int replicate_remove(struct s3 *s3, struct rule_change *c);
/* Stores the same rules again, whose new time starts a scan. */
_waits_ int replicate_resync(struct s3 *s3, struct rule_change *c);
/* Does that for every bucket that is copied to the remote. */
_waits_ int replicate_resync_remote(struct replicator *r, const char *remote);

#endif
