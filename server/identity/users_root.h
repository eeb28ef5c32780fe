/* users_root.h: makes the user root and one key pair for a cluster whose configuration has no
 * users. One host wins and prints the pair.
 *
 *   any user there? ─ no ─> store key/ACCESS_KEY ─> claim user/root ─ claimed ─> print
 *                                                        └ another host was first ─> remove the key
 *
 * The key has no user until the claim. If a host dies between the claim and the print, the secret
 * is never shown, and `kofn key create root` makes another. */
#ifndef KOFN_SERVER_IDENTITY_USERS_ROOT_H
#define KOFN_SERVER_IDENTITY_USERS_ROOT_H

#include "server/identity/users_record.h"
#include "storage/object/object.h"

struct users;

/* Starts a fiber that retries until the cluster has a user, or the loop stops. */
_must_check_ int users_root_start(struct users *u);

/* A new random pair. */
void key_record_random(struct env *env, struct key_record *r);

#endif
