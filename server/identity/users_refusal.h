/* users_refusal.h: why users_find has not found an access key. It is for logs, not for clients. */
#ifndef KOFN_SERVER_IDENTITY_USERS_REFUSAL_H
#define KOFN_SERVER_IDENTITY_USERS_REFUSAL_H

#include "server/identity/identity.h"

struct users;

struct users_refusal {
  const char *cause; /* a static text such as "is disabled"; NULL if there is no such key */
  char user[CONFIG_NAME_BYTES_MAX + 1];
};

/* Call it from the callback that got ERR_NOT_FOUND. */
struct users_refusal users_refusal_of(struct users *u, struct slice access_key);

#endif
