/* register.h: what is said of a version after it was written: its lock, its tags, its ACL.
 *
 *   the attributes of its row, with those of its register in their place: what holds
 *
 * A row's attributes change only while it is what its key holds (object_amend): an older one that
 * is proposed again would become the newest. So each version has a register beside the bucket
 * (doc.h), under its own name, which changes by compare-and-swap alone. Locks always stand there;
 * tags and ACLs do from the moment when those of an older version were changed in that bucket
 * (amend.h). A mark in the bucket's document says so: without it, and without object lock,
 * nobody looks for a register. */
#ifndef KOFN_SERVER_S3_META_REGISTER_H
#define KOFN_SERVER_S3_META_REGISTER_H

#include "server/s3/request/front.h"

/* The text of the bucket's section S3_SECTION_REGISTERS. */
#define S3_REGISTERS_SOON "soon" /* registers are read; tags and ACLs are not yet written there */
#define S3_REGISTERS_ON "on"     /* every gateway reads them, and writes nowhere else */

struct s3_register {
  char etag[ETAG_BYTES_MAX + 1]; /* empty: there is none yet */
  struct slice attrs;            /* as a row has them; one without a value: there is none */
};

/* The attributes that a register's document holds, some in `room`. ERR_CORRUPT where it does not
 * end with one: what it says of a lock must not pass for nothing. */
_must_check_ int s3_register_parse(struct slice document, struct byte_writer *room,
                                   struct slice *ret_attrs);
/* `attrs` with one of them replaced. */
void s3_register_set(struct slice attrs, struct slice name, struct slice value,
                     struct byte_writer *w);
/* Those of a row with those of its register in their place; returns how many. */
unsigned s3_register_overlay(const struct row *row, struct slice attrs, struct byte_writer *w);
/* data == NULL: nothing was said. */
struct slice s3_register_get(const struct s3_register *r, const char *name);

/* `r` is valid until the callback ends. 0, ERR_UNAVAILABLE, ... */
typedef void (*s3_register_cb)(void *arg, int err, const struct s3_register *r);
/* If this returns 0, cb runs once, later. `key` is copied. */
_must_check_ int s3_register_find(struct object_layer *o, const struct bucket_info *bucket,
                                  struct slice key, const struct id128 *op_id, s3_register_cb cb,
                                  void *arg);
/* Replaces one attribute of what was found. cb as of doc_write_start: where s3_register_raced() of
 * its error, it has to be found and judged again. */
_must_check_ int s3_register_change(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *op_id,
                                    const struct s3_register *was, const char *name,
                                    struct slice value, void (*cb)(void *arg, int err), void *arg);
bool s3_register_raced(int err);

/* For who has found a version (object_get_ops.found, with what that was given): calls `known` in
 * the same way, now or later, with the row's attributes as they are by now. `key` lives until
 * then. */
typedef void (*s3_version_known)(void *arg, struct object_get *get, int err, const struct row *row);
void s3_version_now(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                    struct object_get *get, int err, const struct row *row, s3_version_known known,
                    void *arg);
/* The same for who looked the bucket up long ago. */
void s3_version_now_anew(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                         struct object_get *get, int err, const struct row *row,
                         s3_version_known known, void *arg);

#endif
