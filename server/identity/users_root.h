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

struct users_root;

/* Goes on until it is decided; tries again while no quorum answers. */
_must_check_ int users_root_start(struct object_layer *o, struct users_root **ret_root);
/* Begins no further step. Running steps end before objects.running is 0. NULL is allowed. */
void users_root_stop(struct users_root *root);
/* Frees the task after it has stopped and its steps have ended. */
void users_root_free(struct users_root *root);

/* A new random pair. */
void key_record_random(struct env *env, struct key_record *r);

#endif
