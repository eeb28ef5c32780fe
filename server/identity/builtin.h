/* builtin.h: the named policies that every cluster has. Their names and meanings are MinIO's.
 *
 * A stored policy with one of these names is an override. It has the dialect minio, and replaces
 * the built-in document for principals of that dialect only. Links to these names ignore ids, so
 * they stay valid when an override is created or removed. */
#ifndef KOFN_SERVER_IDENTITY_BUILTIN_H
#define KOFN_SERVER_IDENTITY_BUILTIN_H

#define BUILTIN_POLICIES 5
#define BUILTIN_OVERRIDE_WARNING \
  "this overrides the built-in policy for all users of the dialect minio, and for no others"
#define BUILTIN_RESTORE_WARNING \
  "without the override, the built-in policy applies again wherever it is attached"

struct builtin_policy {
  const char *name, *document;
};

extern const struct builtin_policy builtin_policies[BUILTIN_POLICIES];

/* Returns the index of the policy with this name, or -1. */
int builtin_policy_find(const char *name);

#endif
