/* reason.h: why a request is allowed or denied, for `kofn policy explain` and the access log.
 *
 * A reason costs nothing to note, and is put into words only for a refusal or an explanation. */
#ifndef KOFN_SERVER_IDENTITY_REASON_H
#define KOFN_SERVER_IDENTITY_REASON_H

#include "server/identity/policy/policy.h"

#define REASON_BYTES 480

enum reason_source {
  REASON_NO_ALLOW,  /* Nothing denies it, and nothing allows it. */
  REASON_NO_POLICY, /* the same, where only a policy could */
  REASON_NAMED_POLICY,
  REASON_UNREADABLE, /* a named policy or a group */
  REASON_KEY_POLICY,
  REASON_SESSION_POLICY,
  REASON_BUCKET_POLICY,
  REASON_PUBLIC_BLOCKED,
  REASON_ACL,
  REASON_OWNER,
  REASON_ROOT,
  REASON_ANY_USER,
  REASON_ANONYMOUS,
  REASON_DISABLED_GROUP,
  REASON_MINIO_BUCKET, /* Only the caller's own policies could allow it. */
};

/* The pointers are borrowed from the identity and the bucket's settings. */
struct reason {
  enum reason_source source;
  bool allowed;
  const struct policy *policy; /* NULL: no statement has decided */
  unsigned statement;
  const char *name, *group; /* of a named policy; each may be NULL */
};

/* Returns a word for the source, such as "bucket policy". */
const char *reason_source_name(const struct reason *r);
/* Writes printable ASCII such as: statement 2 (NoDelete) of policy team, through group staff,
 * denies s3:DeleteObject */
void reason_words(const struct reason *r, const char *action, char out[REASON_BYTES]);

#endif
