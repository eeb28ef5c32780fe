/* builtin.h: the named policies that every cluster has. Their names and meanings are MinIO's. */
#ifndef KOFN_SERVER_IDENTITY_BUILTIN_H
#define KOFN_SERVER_IDENTITY_BUILTIN_H

#define BUILTIN_POLICIES 5

struct builtin_policy {
  const char *name, *document;
};

extern const struct builtin_policy builtin_policies[BUILTIN_POLICIES];

/* Returns the index of the policy with this name, or -1. */
int builtin_policy_find(const char *name);

#endif
