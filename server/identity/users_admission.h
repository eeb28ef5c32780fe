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
  bool upgrading;               /* The host has started before its migrations had ended. */
  const _Atomic bool *outdated; /* While it is true, no configured key is valid. It may be NULL. */
};

/* The owner fills it in before the first request. */
struct users_admission *users_admission(struct users *u);

#endif
