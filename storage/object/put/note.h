/* note.h: lets a PUT renew its note for the feed once its body has ended (docs/internals/feed.md).
 *
 * A body may take hours, and the bucket may gain a consumer meanwhile. */
#ifndef KOFN_STORAGE_OBJECT_PUT_NOTE_H
#define KOFN_STORAGE_OBJECT_PUT_NOTE_H

#include "storage/object/object.h"

/* Returns false if the note is still right. Otherwise the PUT neither goes on nor answers until
 * object_put_noted is called, inside this call or later. It runs at most once. */
typedef bool (*object_put_renew)(void *arg, struct object_put *put);

/* The caller does this right after object_put_start. `arg` comes from malloc, and the PUT frees
 * it. */
void object_put_set_renew(struct object_put *put, object_put_renew renew, void *arg);
/* Gives the PUT a copy of this note, which may be empty. An error ends it without a change. */
void object_put_noted(struct object_put *put, int err, struct slice note);

#endif
