/* register.h: stores the lock, tags and ACL that a version gets after it was written.
 *
 * A row's attributes can change only while it is the newest (object_amend), because an older row
 * that is proposed again would become the newest. Each version therefore has a register (doc.h),
 * which changes by compare-and-swap and whose attributes replace those of the row. Locks always
 * stand there. Tags and ACLs do once those of an older version have changed in that bucket, which a
 * mark in its settings records (amend.h). Without that mark and without object lock, no request
 * reads a register. */
#ifndef KOFN_SERVER_S3_META_REGISTER_H
#define KOFN_SERVER_S3_META_REGISTER_H

#include "server/s3/meta/changes.h"
#include "storage/await/await.h"

/* The text of the bucket's section S3_SECTION_REGISTERS. */
#define S3_REGISTERS_SOON "soon" /* registers are read; tags and ACLs are not yet written there */
#define S3_REGISTERS_ON "on"     /* every gateway reads them, and writes nowhere else */

struct s3_register {
  char etag[ETAG_BYTES_MAX + 1]; /* empty: there is none yet */
  struct slice attrs;            /* encoded as in a row; an empty value removes the attribute */
  uint64_t written_ms;
};

/* Finds the attributes in a register's document. Returns ERR_CORRUPT for a truncated one, so that a
 * damaged lock does not pass for no lock. */
_must_check_ int s3_register_parse(struct slice attrs, struct slice *ret_attrs);
/* Writes `attrs` with one attribute replaced. */
void s3_register_set(struct slice attrs, struct slice name, struct slice value,
                     struct byte_writer *w);
/* Writes a row's attributes with those of its register in their place, and returns their number. */
unsigned s3_register_overlay(const struct row *row, struct slice attrs, struct byte_writer *w);
/* Returns an attribute of the register, or data == NULL. */
struct slice s3_register_get(const struct s3_register *r, const char *name);

/* `r` is valid until the callback ends. 0, ERR_UNAVAILABLE, ... */
typedef void (*s3_register_cb)(void *arg, int err, const struct s3_register *r);
/* If this returns 0, cb runs once, later. `key` is copied. */
_must_check_ int s3_register_find(struct object_layer *o, const struct bucket_info *bucket,
                                  struct slice key, const struct id128 *op_id, s3_register_cb cb,
                                  void *arg);
/* Replaces one attribute of a register that was found. cb works as for doc_write_start. If
 * s3_register_raced is true for its error, the caller reads and judges the register again. */
_must_check_ int s3_register_change(struct s3_change change, enum feed_kind kind,
                                    const struct object_version *version,
                                    const struct s3_register *was, const char *name,
                                    struct slice value, void (*cb)(void *arg, int err), void *arg);
bool s3_register_raced(int err);

/* To read a version's current tags, ACL or lock, call s3_version_now from object_get_ops.found with
 * the same arguments. It calls `known` in the same way, with the current attributes in the row. It
 * does so inside this call after an error, or if the cached settings need no register. `key` must
 * live until then. */
typedef void (*s3_version_known)(void *arg, struct object_get *get, int err, const struct row *row);
void s3_version_now(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                    struct object_get *get, int err, const struct row *row, s3_version_known known,
                    void *arg);
/* Does the same for a request, which may ask a backup bucket for its source's tags and lock. */
void s3_version_as_asked(struct s3_op *op, struct object_get *get, int err, const struct row *row,
                         s3_version_known known);
/* Works like await_head, with the current attributes in the row. `bucket` must be fresh. */
_waits_ int await_version_now(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                              const struct object_version *version, struct object_head *ret_head);

#endif
