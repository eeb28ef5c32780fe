/* acl.h: what requests and answers say of ACLs, and the public access block.
 *
 * How much of them a bucket takes is up to its ownership controls: none (BucketOwnerEnforced), all
 * (ObjectWriter, BucketOwnerPreferred: what others write is theirs), or, where it has no such
 * controls and the configuration does not say otherwise, `private` and `public-read`. What else
 * could be granted is refused then as S3 does where ACLs are disabled. An ACL that admits only the
 * owner is accepted for any object, because many clients send one with every write. */
#ifndef KOFN_SERVER_S3_META_ACL_H
#define KOFN_SERVER_S3_META_ACL_H

#include "server/http/http.h"
#include "server/identity/policy/grants.h"
#include "server/s3/format/error.h"
#include "server/s3/request/settings.h"

#define S3_ACL_ELEMENTS_MAX 1024
#define S3_ACL_ATTR ":acl"     /* of an object: see access/grants.h; absent: private */
#define S3_OWNER_ATTR ":owner" /* its canonical id; absent: the bucket's owner */
#define S3_OWNER_ENFORCED "BucketOwnerEnforced"
#define S3_OWNER_PREFERRED "BucketOwnerPreferred"
#define S3_OWNERSHIPS S3_OWNER_ENFORCED " " S3_OWNER_PREFERRED " ObjectWriter"

struct s3;
struct s3_op;
enum s3_acls { S3_ACLS_NONE, S3_ACLS_CANNED, S3_ACLS_ALL };
/* `ownership` is the bucket's section of that name. */
enum s3_acls s3_acls_in(const struct s3 *s3, struct slice ownership);
enum s3_acls s3_acls_of(const struct s3_op *op);
/* Returns whether the request follows MinIO, which ignores the ACL of a new object or bucket. */
bool s3_acl_is_ignored(const struct s3_op *op);

/* The functions below yield an ACL as the text of access/grants.h, which lives as long as the op.
 * It is empty for `private`, and its data is NULL if the request names none. An error has its
 * message in op->refusal. */
enum s3_error s3_acl_canned(enum s3_acls acls, struct slice name, struct slice *ret_acl);
/* Reads the ACL from x-amz-acl and x-amz-grant-*. */
enum s3_error s3_acl_headers(struct s3_op *op, enum s3_acls acls, const struct http_header *headers,
                             unsigned count, struct slice *ret_acl);
/* Reads the ACL of a PUT ?acl from headers or body, and checks that the bucket allows it. */
enum s3_error s3_acl_take(struct s3_op *op, struct slice body, const char *owner,
                          struct slice *ret_acl);
/* Checks that the public access block allows this ACL. */
enum s3_error s3_acl_allowed(const struct s3_settings *settings, struct slice acl);

/* Adds the ACL, and the writer where it is the owner, to op->write.attrs. */
enum s3_error s3_acl_attach(struct s3_op *op, struct slice acl);
/* Returns the owner of an object, which may be copied into `room`. */
const char *s3_acl_owner(const struct s3_op *op, const struct row *row,
                         char room[CONFIG_CANONICAL_ID_LEN + 1]);
void s3_acl_write(struct byte_writer *w, const struct s3_op *op, const char *owner,
                  struct slice acl);

/* Reads <PublicAccessBlockConfiguration> into the flags. ERR_INVALID, -ENOMEM. */
_must_check_ int s3_public_access_parse(struct slice xml, struct s3_settings *settings);
void s3_public_access_write(const struct s3_settings *settings, struct byte_writer *w);

#endif
