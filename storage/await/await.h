/* await.h: the operations of the object layer and of drives, as calls that wait in a fiber.
 *
 * Each has the arguments and errors of the operation that it is named after. Only await_head,
 * await_put and await_peer end early in a cancelled fiber; the others are short, and finish. */
#ifndef KOFN_STORAGE_AWAIT_AWAIT_H
#define KOFN_STORAGE_AWAIT_AWAIT_H

#include "storage/fiber/fiber.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/doc/doc.h"

/* Callbacks that complete a struct fiber_wait, and copy the result if its `result` is not NULL. */
void await_bucket_done(void *wait, int err, const struct bucket_info *info);
void await_put_done(void *wait, const struct object_put_result *result);
void await_kill_done(void *wait, const struct object_kill_result *result);

_waits_ int await_bucket_lookup(struct object_layer *o, struct slice name, bool for_write,
                                struct bucket_info *ret_bucket);
_waits_ int await_bucket_lookup_anew(struct object_layer *o, struct slice name,
                                     struct bucket_info *ret_bucket);
/* On success `bucket` is updated. `edit` must not wait. */
_waits_ int await_bucket_settings_change(struct object_layer *o, struct bucket_info *bucket,
                                         bucket_settings_edit edit, void *arg);

/* A copy of a version's row. The caller zeroes it first; it can be filled again. */
struct object_head {
  bool found;     /* `row` is set. With an error, it is the delete marker that caused it. */
  bool undecided; /* see object_get_is_undecided */
  struct row row;
};
void object_head_free(struct object_head *head);
/* An object_get_ops.found that fills a struct object_head, and closes the GET. */
void await_head_done(void *wait, struct object_get *get, int err, const struct row *row);
/* Reads the newest version if `version` is NULL. */
_waits_ int await_head(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct object_version *version, struct object_head *ret_head);
/* `args` must have no hooks, and `ret_result` may be NULL. */
_waits_ int await_put(struct object_layer *o, const struct object_put_args *args,
                      struct object_put_result *ret_result);

/* A copy of a document. The caller zeroes it first; it can be filled again, and is zero after an
 * error. */
struct doc_copy {
  struct slice text;
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t written_ms;
};
void doc_copy_free(struct doc_copy *doc);
_waits_ int await_doc_read(struct object_layer *o, const struct id128 *set, struct slice key,
                           struct doc_copy *ret_doc);
_waits_ int await_bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                                       struct doc_copy *ret_doc);
/* An empty `if_match` counts as NULL, so the ETag of a failed read demands that there is none. */
_waits_ int await_doc_write(struct object_layer *o, const struct id128 *set, struct slice key,
                            struct slice text, const char *if_match);

/* Sends call->req, and returns call->reply.err. The caller releases the call. */
_waits_ int await_peer(struct peer *peer, struct peer_call *call);
/* Sends each call to its `peer`, unless that is NULL, and waits for all replies. */
_waits_ void await_peers(struct peer_call *calls, size_t count);

/* Runs `fn` as a struct env_work, and returns its result. */
_waits_ int await_work(int (*fn)(void *arg), void *arg, size_t cost_bytes);

#endif
