/* users_root.h: makes the user root and one key pair for a cluster whose configuration has no
 * users. One host wins and prints the pair.
 *
 *   any user there? ─ no ─> store key/ACCESS_KEY ─> claim user/root ─ claimed ─> print
 *                                                        └ another host was first ─> remove the key
 *
 * The key has no user until the claim. If a host dies between the claim and the print, the secret
 * is never shown, and `kofn key create root` makes another.
 *
 * If root is configured instead, no host knows its old access key after a rotation. So the key's
 * tombstone (directory/tombstones.c) is written in advance: before a bucket policy that names the
 * key is stored, and at a start that finds such a policy. */
#ifndef KOFN_SERVER_IDENTITY_USERS_ROOT_H
#define KOFN_SERVER_IDENTITY_USERS_ROOT_H

#include "server/identity/users_record.h"
#include "storage/fiber/fiber.h"
#include "storage/object/object.h"

#define RETIRED_PREFIX "retired/"
#define CONFIGURED_PREFIX "configured/" /* see directory/configured.c */
#define REVOKED_PREFIX "revoked/"
#define TERM_PREFIX "term/"
#define REVOCATION_PREFIX "tombstone-id/" /* It sorts last, so a full catalog drops these first. */
#define PAIR_NAME_BYTES (CONFIG_ACCESS_KEY_BYTES_MAX + sizeof "/123456")

/* Writes the ACCESS_KEY/TAG that follows the last three prefixes (directory/tombstones.c). */
void tombstone_pair_name(const char *access_key, const char *secret, char out[PAIR_NAME_BYTES]);

/* Each run of an import or restore makes root an access key with such a name, and removes it. No
 * start creates one from server.catalog_file, so its secret needs no tombstone. */
#define IMPORT_KEY_NAME "kofn import on "
bool key_is_of_import(const char *user, const char *name);

/* Makes retired/NAME hold this canonical id, by one compare-and-swap unless it does already. */
_waits_ int tombstone_holder_write(struct object_layer *o, const char *name, struct slice id);

struct users;

/* Starts a fiber that retries until the cluster has a user, or the loop stops. */
_must_check_ int users_root_start(struct users *u);

/* A new random pair. */
void key_record_random(struct env *env, struct key_record *r);

/* Returns whether a bucket's policy names a configured access key of root. The bucket's dialect
 * does not matter, because it can change. */
bool root_keys_are_granted(const struct users *users, struct slice text);
/* Writes their tombstones. */
_waits_ int root_keys_reserve(struct users *users);

#endif
