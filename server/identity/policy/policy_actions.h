/* policy_actions.h: the actions that S3 has, and what the requests behind each are like.
 *
 * Source: AWS service authorization reference, "Actions defined by Amazon S3". */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_ACTIONS_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_ACTIONS_H

#include "config/base/base.h"

/* An action has one ON_ trait for its resource. The others say which condition keys it brings. */
enum policy_trait {
  POLICY_ON_SERVICE = 1 << 0,
  POLICY_ON_BUCKET = 1 << 1,
  POLICY_ON_OBJECT = 1 << 2,
  POLICY_NEW_BUCKET = 1 << 3, /* CreateBucket asks for it */
  POLICY_NEW_OBJECT = 1 << 4, /* a write of an object asks for it */
  POLICY_LISTS = 1 << 5,
  POLICY_READS = 1 << 6,
  POLICY_DELETES = 1 << 7,
  POLICY_SETS_ACL = 1 << 8,
  POLICY_SETS_TAGS = 1 << 9,
  POLICY_SETS_LOCK = 1 << 10,
  POLICY_VERSION = 1 << 11,  /* it may name a version */
  POLICY_KEY_ONLY = 1 << 12, /* no bucket exists yet, so no bucket's policy judges it */
  POLICY_ANY = POLICY_ON_SERVICE | POLICY_ON_BUCKET | POLICY_ON_OBJECT,
};

/* The one action of kofn's own. It has no row, because no pattern of S3 and no "*" allows it. */
#define POLICY_IMPORT_ACTION "kofn:ImportObject"

struct policy_action {
  const char *name;
  unsigned traits;
};

/* The actions that this server asks policies about. A row without a name ends the table. */
extern const struct policy_action policy_actions[];

/* Returns whether the pattern matches an action of S3 for something that this server lacks. */
bool policy_action_is_lacked(struct slice pattern);
/* Returns whether it matches an action that MinIO adds to S3, or one of another service. */
bool policy_action_is_elsewhere(struct slice pattern);

#endif
