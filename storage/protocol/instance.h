/* instance.h: the last byte of a bucket's uuid, which names an instance and a key space in it.
 *
 * An instance is one whole copy of a bucket, in one pool. A bucket begins in instance 0, and a move
 * to another pool gives it another. Two instances share no row and no chunk, so one drive may hold
 * both.
 *
 *                       objects          uploads          parts
 *   instance 0          00               f1               f2
 *   instance g > 0      80 + 3 (g - 1)   81 + 3 (g - 1)   82 + 3 (g - 1)
 *
 * The sets of kofn's own documents end with an ASCII letter or with f3, and have no instances.
 *
 * A blob has two ids. Rows and drives use the *stored* id, which differs from instance to instance.
 * Ciphers, manifests and the ETags of parts use the *logical* id, which does not, so a move copies
 * their bytes unchanged. In instance 0 the two are equal. Every function here is pure. */
#ifndef KOFN_STORAGE_PROTOCOL_INSTANCE_H
#define KOFN_STORAGE_PROTOCOL_INSTANCE_H

#include "storage/protocol/row.h"

#define INSTANCES_MAX 37 /* the highest number of an instance */

enum key_space { SPACE_OBJECTS = 0x00, SPACE_UPLOADS = 0xf1, SPACE_PARTS = 0xf2 };

/* Returns the space of a uuid. Any that is not of uploads or parts is SPACE_OBJECTS. */
enum key_space space_of(const struct id128 *bucket);
/* Returns another space of the same instance. */
struct id128 space_uuid(const struct id128 *bucket, enum key_space space);
/* Returns false for a set of kofn's own documents. */
bool space_is_of_bucket(const struct id128 *any_space);

/* Returns 0 for a set of kofn's own documents too. */
unsigned instance_of(const struct id128 *any_space);
/* Returns the same space in another instance. A set of kofn's own documents stays what it is. */
struct id128 instance_uuid(const struct id128 *any_space, unsigned instance);

/* Returns the uuid that the bucket was made with, which no move changes. */
struct id128 bucket_identity(const struct id128 *any_space);
bool bucket_is_same(const struct id128 *a, const struct id128 *b);

/* Turns the stored id of a blob in this instance into the logical id, and back. Zero stays zero. */
struct id128 instance_blob(const struct id128 *bucket, const struct id128 *id);

#endif
