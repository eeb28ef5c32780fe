/* acl.h: what requests and answers say of ACLs, and the public access block.
 *
 * How much of them a bucket takes is up to its ownership controls: none (BucketOwnerEnforced), all
 * (ObjectWriter, BucketOwnerPreferred: what others write is theirs), or, where it has no such
 * controls and the configuration does not say otherwise, `private` and `public-read`. What else
 * could be granted is refused then as S3 does where ACLs are disabled. */
#ifndef KOFN_SERVER_S3_META_ACL_H
#define KOFN_SERVER_S3_META_ACL_H

#include "server/access/grants.h"
#include "server/access/identity.h"
#include "server/http/http.h"
#include "server/s3/request/settings.h"

#define S3_ACL_ELEMENTS_MAX 1024
#define S3_ACL_ATTR ":acl"     /* of an object: see access/grants.h; absent: private */
#define S3_OWNER_ATTR ":owner" /* its canonical id; absent: the bucket's owner */
#define S3_OWNER_ENFORCED "BucketOwnerEnforced"
#define S3_OWNER_PREFERRED "BucketOwnerPreferred"

struct s3;
struct s3_op;
enum s3_acls { S3_ACLS_NONE, S3_ACLS_CANNED, S3_ACLS_ALL };
/* `ownership` is the bucket's section of that name. */
enum s3_acls s3_acls_in(const struct s3 *s3, struct slice ownership);
enum s3_acls s3_acls_of(const struct s3_op *op);

/* An ACL is the text of access/grants.h: empty for `private`, data == NULL where none is asked for. It
 * lives as long as the op. Each returns 0, or an S3 error with words in op->refusal. */
int s3_acl_canned(enum s3_acls acls, struct slice name, struct slice *ret_acl);
/* What a request asks for in its headers (x-amz-acl, x-amz-grant-*). */
int s3_acl_headers(struct s3_op *op, enum s3_acls acls, const struct http_header *headers,
                   unsigned count, struct slice *ret_acl);
/* The same of an AccessControlPolicy document about something of `owner`'s (canonical id). */
int s3_acl_document(struct s3_op *op, enum s3_acls acls, struct slice xml, struct slice owner,
                    struct slice *ret_acl);
/* What a PUT of ?acl asks for, by header or document, and may; `owner` as in bucket_info. */
int s3_acl_take(struct s3_op *op, struct slice body, const char *owner, struct slice *ret_acl);
/* Does the public access block let this ACL be set? */
int s3_acl_allowed(const struct s3_settings *settings, struct slice acl);

/* What the op writes with this ACL belongs to the writer, not to the bucket's owner. */
bool s3_acl_writer_owns(const struct s3_op *op, struct slice acl);
/* Adds the ACL, and the writer where it is the owner, to op->write.attrs. */
int s3_acl_attach(struct s3_op *op, struct slice acl);
/* Whose an object is, as in bucket_info; `room` may hold it. */
const char *s3_acl_owner(const struct s3_op *op, const struct row *row,
                         char room[CONFIG_CANONICAL_ID_LEN + 1]);
void s3_acl_write(struct byte_writer *w, const struct s3_op *op, const char *owner,
                  struct slice acl);

/* Reads <PublicAccessBlockConfiguration> into the flags. ERR_INVALID, -ENOMEM. */
_must_check_ int s3_public_access_parse(struct slice xml, struct s3_settings *settings);
void s3_public_access_write(const struct s3_settings *settings, struct byte_writer *w);

#endif
