/* import.h: the headers by which an import or replication writes and changes foreign versions
 * (docs/internals/import-api.md).
 *
 *   s3_import_read -> op->import -> authorize asks for POLICY_IMPORT_ACTION -> the usual handler
 *
 * The handlers call the rest, which does nothing for a request without these headers. */
#ifndef KOFN_SERVER_S3_META_IMPORT_H
#define KOFN_SERVER_S3_META_IMPORT_H

#include "server/s3/format/lock.h"
#include "server/s3/history/history.h"
#include "server/s3/meta/register.h"
#include "server/s3/request/op.h"

#define S3_IMPORT_LIST "x-kofn-import-list"
/* GetBucketVersioning is refused if this header has the bucket's own identity, in hex. */
#define S3_SOURCE_BUCKET "x-kofn-source-bucket"
#define S3_IMPORT_META_BYTES_MAX (12u << 10) /* in place of S3_META_BYTES_MAX */

/* It names the catalog's bucket in CreateBucket, and marks a backup user's GetBucketVersioning. */
#define S3_BACKUP_HEADER "x-kofn-backup"
bool s3_caller_is_backup(const struct s3_op *op);

/* Marks a version that has taken over the ETag of an imported one. */
#define S3_FOREIGN_ETAG_ATTR ATTR_FOREIGN ":etag"

/* Returns whether the ETag may be another store's, which need not be an MD5. */
bool s3_etag_is_foreign(const struct row *row);

/* Fills op->import once the route is known. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_import_read(struct s3_op *op);
/* Checks an authorized request against the bucket, with errors as above. */
_must_check_ enum s3_error s3_import_check(struct s3_op *op);

/* Returns the attribute that makes a version foreign. It lives as long as the op. */
struct attr s3_import_attr(struct s3_op *op);
bool s3_import_keeps_history(const struct s3_op *op);
/* Makes the attribute that dates a replica in such a bucket. `sent` is the source's lock. Returns
 * the number of attributes, 0 or 1, or ERR_CLOCK. */
_must_check_ int s3_import_arrival(struct s3_op *op, const struct s3_lock *sent, struct attr *ret);
/* Makes the PUT, whose attributes are those of op->write, write the foreign version. */
_must_check_ enum s3_error s3_import_put(struct s3_op *op, struct object_put_args *args);
/* Adds x-kofn-import-result for the outcome of a write or deletion. Returns `err`, or 0 if the
 * version was there already. */
int s3_import_result(struct s3_op *op, int err, enum write_condition unmet);
/* Returns the error for a failed write or deletion, which is `usual` unless the import has its own.
 * It may set op->refusal. */
enum s3_error s3_import_error(struct s3_op *op, int err, enum write_condition unmet,
                              enum s3_error usual);
/* Refuses an import's change of a version that a client has written. */
_must_check_ enum s3_error s3_import_may_change(struct s3_op *op, const struct row *row);

/* If a client changes the tags, ACL or lock of a foreign version, a *claim* goes with that change,
 * and no later import overwrites it. `name` is the attribute that changes. */
struct attr s3_import_claim(const char *name);
/* Refuses an import's change if the encoded attributes of the row or register have the claim. */
_must_check_ enum s3_error s3_import_may_set(struct s3_op *op, struct slice attrs,
                                             const char *name);
/* Does both for a foreign version's register. The caller changes *ret_register in place of `r`. It
 * may borrow from `w`, which the caller frees. */
_must_check_ enum s3_error s3_import_register(struct s3_op *op, const struct s3_register *r,
                                              const char *name, struct byte_writer *w,
                                              struct s3_register *ret_register);

/* Applies the bucket's default retention to any write, like s3_lock_default. An import gets none,
 * to stay exact. For a replica it is the least, so that the key which has sent it cannot delete it
 * sooner. */
_must_check_ int s3_import_retain(const struct s3_op *op, struct s3_lock *lock);

/* ---- owner and ACL, on their way to a backup and back (docs/internals/history.md) ----
 *
 * They are one text, "OWNER;ACL", with both parts as they are stored. A replica only records that
 * text, which grants nothing. It takes effect when root imports a version that is no replica. */

#define S3_RIGHTS_HEADER "x-kofn-import-rights"
#define S3_RIGHTS_PRIVATE ";"

/* Writes nothing for a private version of the bucket's owner. */
void s3_rights_write(const struct row *row, struct byte_writer *w);
/* Adds the header to the answer of a GET or HEAD. */
void s3_rights_show(struct s3_op *op, const struct row *row);

/* Returns the header of an import. Its data is NULL if there is none. */
struct slice s3_rights_sent(const struct s3_op *op);
/* An error has its message in op->refusal. The functions below need a header that has passed. */
_must_check_ enum s3_error s3_rights_check(struct s3_op *op);
/* Returns the attribute that PutObjectAcl sets. Its name ends with a zero byte. */
struct attr s3_rights_attr(const struct s3_op *op);
/* Adds the attributes of a new version to op->write. */
_must_check_ enum s3_error s3_rights_attach(struct s3_op *op);

#endif
