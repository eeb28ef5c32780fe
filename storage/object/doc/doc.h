/* doc.h: small documents of kofn's own: objects of the system pool, read whole and written by
 * compare-and-swap.
 *
 * A set of documents has a uuid of its own in the place of a bucket's and is in nobody's listing.
 * Every write gets an ETag of its own, so that If-Match tells a document apart from an equal one
 * that was written later. */
#ifndef KOFN_STORAGE_OBJECT_DOC_DOC_H
#define KOFN_STORAGE_OBJECT_DOC_DOC_H

#include "storage/object/object.h"

#define DOC_BYTES_MAX (64u << 10)

/* err 0: the text and its ETag, valid until the callback returns. ERR_NO_SUCH_KEY,
 * ERR_UNAVAILABLE, ERR_TOO_LARGE, ERR_SLOW_DOWN. */
typedef void (*doc_read_cb)(void *arg, int err, struct slice text, const char *etag);
/* `key` is copied. If this returns 0, cb runs exactly once, later. */
_must_check_ int doc_read_start(struct object_layer *o, const struct id128 *set, struct slice key,
                                doc_read_cb cb, void *arg);

/* 0; ERR_PRECONDITION, ERR_NO_SUCH_KEY or ERR_CONFLICT: another one was first; ERR_UNAVAILABLE;
 * ERR_UNKNOWN_OUTCOME. */
typedef void (*doc_write_cb)(void *arg, int err);
/* All is copied. `if_match`: the ETag of what is replaced; NULL: there must be none. `text` with
 * data == NULL removes the document. */
_must_check_ int doc_write_start(struct object_layer *o, const struct id128 *set, struct slice key,
                                 struct slice text, const char *if_match, doc_write_cb cb,
                                 void *arg);

/* As object_list_start, of a set. `list` may be cancelled. */
_must_check_ int doc_list_start(struct object_layer *o, const struct id128 *set,
                                struct slice prefix, struct slice from, unsigned limit,
                                object_list_cb cb, void *arg, struct object_list **ret_list);

#endif
