/* doc.h: stores small documents of kofn's own as objects of the system pool. A caller reads a
 * document whole and writes it by compare-and-swap.
 *
 * A set of documents has its own uuid in the place of a bucket's, so no S3 list shows it. Every
 * write gets a new ETag, so that If-Match tells a document apart from an equal one that was written
 * later. */
#ifndef KOFN_STORAGE_OBJECT_DOC_DOC_H
#define KOFN_STORAGE_OBJECT_DOC_DOC_H

#include "storage/object/object.h"

#define DOC_BYTES_MAX (64u << 10)
/* The one document of this set may have PLACEMENT_BYTES_MAX. */
extern const struct id128 doc_layout_set;

/* The text and its ETag are valid until the callback returns. The errors are ERR_NO_SUCH_KEY,
 * ERR_UNAVAILABLE, ERR_TOO_LARGE and ERR_SLOW_DOWN. */
typedef void (*doc_read_cb)(void *arg, int err, struct slice text, const char *etag);
/* `key` is copied. If this returns 0, cb runs exactly once, later. */
_must_check_ int doc_read_start(struct object_layer *o, const struct id128 *set, struct slice key,
                                doc_read_cb cb, void *arg);
/* Does the same, and sets *ret_written_ms before cb gets the document. */
_must_check_ int doc_read_dated_start(struct object_layer *o, const struct id128 *set,
                                      struct slice key, doc_read_cb cb, void *arg,
                                      uint64_t *ret_written_ms);

/* ERR_PRECONDITION, ERR_NO_SUCH_KEY and ERR_CONFLICT mean that another writer was first. The other
 * errors are ERR_UNAVAILABLE and ERR_UNKNOWN_OUTCOME. */
typedef void (*doc_write_cb)(void *arg, int err);
/* Writes a document, or removes it if text.data is NULL. The arguments are copied. `if_match` is
 * the ETag of the document to replace; NULL demands that there is none. */
_must_check_ int doc_write_start(struct object_layer *o, const struct id128 *set, struct slice key,
                                 struct slice text, const char *if_match, doc_write_cb cb,
                                 void *arg);

/* Does the same with a note for the feed, as in object_put_args. */
_must_check_ int doc_write_noted_start(struct object_layer *o, const struct id128 *set,
                                       struct slice key, struct slice text, const char *if_match,
                                       struct slice note, doc_write_cb cb, void *arg);

/* Lists a set as object_list_start lists a bucket. The caller may cancel `list`. */
_must_check_ int doc_list_start(struct object_layer *o, const struct id128 *set,
                                struct slice prefix, struct slice from, unsigned limit,
                                object_list_cb cb, void *arg, struct object_list **ret_list);

#endif
