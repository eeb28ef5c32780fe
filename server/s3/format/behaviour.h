/* behaviour.h: the table of what a bucket does differently in each dialect (docs/use/dialects.md).
 *
 * Handlers read a member of the bucket's row, and do not compare dialects themselves. Every flag is
 * false for AWS. What a policy means in each dialect is in server/identity/policy. */
#ifndef KOFN_SERVER_S3_FORMAT_BEHAVIOUR_H
#define KOFN_SERVER_S3_FORMAT_BEHAVIOUR_H

#include "config/dialect.h"

struct s3_behaviour {
  /* Keys. */
  bool drops_leading_slashes;
  bool refuses_odd_segments; /* A new key has no empty segment, . or .., except from root. */

  /* Access. */
  bool has_no_owner; /* The creator has no rights as such, and no expected owner is checked. */
  bool ignores_acls;
  bool policy_is_for_anonymous; /* The bucket's policy does not apply to signed requests. */
  bool readers_see_missing;     /* NoSuchKey needs the right to read the key, not to list it. */
  bool cors_is_open;            /* to all origins, unless rules or the configuration name some */

  /* Multipart uploads. */
  bool aborts_idle_uploads;
};

const struct s3_behaviour *s3_behaviour(enum dialect dialect);

#endif
