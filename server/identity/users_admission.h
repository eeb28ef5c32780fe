/* users_admission.h: the check that a configured user other than root passes before it signs in.
 *
 * Requests wait for the check. A loop remembers an admission until the host stops, and a refusal
 * for a second. Without a check, every user is admitted. */
#ifndef KOFN_SERVER_IDENTITY_USERS_ADMISSION_H
#define KOFN_SERVER_IDENTITY_USERS_ADMISSION_H

#include "server/identity/users.h"

struct config_user;

struct users_admission {
  /* It waits, and returns 0, ERR_REFUSED, or another error if it cannot decide. */
  int (*check)(struct users *u, const struct config_user *user);
  bool upgrading; /* The host has started before its migrations had ended. */
  /* When the host last knew its configuration to be the cluster's, or NULL if it has its own. */
  const _Atomic uint64_t *confirmed_ms;
};

/* The owner fills it in before the first request. */
struct users_admission *users_admission(struct users *u);
/* Returns true while the configuration may be old, which is no sooner than a cached access key is.
 * No access key is valid then. */
bool users_are_outdated(const struct users *u);

#endif
