/* users_root.h: the first start of a cluster that was given no users: one root with one key pair,
 * made once for the whole cluster and printed by the host that made it.
 *
 *   any user there? ─ no ─> store key/ACCESS_KEY ─> claim user/root ─ claimed ─> print
 *                                                        └ another host was first ─> remove the key
 *
 * Until the claim the key belongs to nobody. A host that dies between the claim and the print
 * leaves a root whose secret nobody has seen: `kofn key create root` makes another. */
#ifndef KOFN_SERVER_ACCESS_USERS_ROOT_H
#define KOFN_SERVER_ACCESS_USERS_ROOT_H

#include "server/access/users_record.h"
#include "storage/object/object.h"

struct users_root;

/* Goes on until it is decided; tries again while no quorum answers. */
_must_check_ int users_root_start(struct object_layer *o, struct users_root **ret_root);
/* No step is begun any more; those that run end before objects.running is 0. NULL is allowed. */
void users_root_stop(struct users_root *root);
/* After that. */
void users_root_free(struct users_root *root);

/* A new random pair. */
void key_record_random(struct env *env, struct key_record *r);

#endif
