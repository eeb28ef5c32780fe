/* sse_seal.h: the attribute of a sealed object, and the key that follows from it. It does no I/O.
 *
 *   "sealed" SALT MANIFEST PROOF KIND...        three words of 32 hex digits, then sse.h's text
 *
 * The object's key is HMAC-SHA256(the server's or client's key, SALT | bucket_identity | SHA-256 of
 * the object's name | SHA-256 of KIND...). Nothing opens if one of these is changed. PROOF
 * (seal_proof) adds the size and the digest of the MANIFEST, and lets a reader tell before it
 * reads any data.
 *
 * Until the object is whole, PROOF says "unfinished". An SSE-C upload in parts keeps that proof,
 * because clients may complete it without the key. */
#ifndef KOFN_SERVER_S3_FORMAT_SSE_SEAL_H
#define KOFN_SERVER_S3_FORMAT_SSE_SEAL_H

#include "server/s3/format/sse.h"
#include "storage/object/object.h"

/* In all of these, `sse` comes from s3_sse_read or s3_sse_open. `name` is the object's S3 key. */

/* Turns the text of s3_sse_encode into the attribute of an unfinished sealed object, in place. */
struct slice s3_seal_begin(const struct s3_sse *sse, const struct id128 *bucket, struct slice name,
                           const struct id128 *salt, char text[S3_SSE_TEXT_BYTES]);
/* Returns the place of PROOF in a sealed attribute, for object_put_args.proof. */
char *s3_seal_proof_of(char *text);
/* Finishes the sealed attribute of an upload in parts. For SSE-C it does not use `key`. */
void s3_seal_complete(char *text, const struct object_key *key, uint64_t size,
                      const struct id128 *manifest);

/* Derives the key that writes an object with this attribute, sealed or not. */
void s3_seal_key(const struct s3_sse *sse, const struct id128 *bucket, struct slice name,
                 struct slice text, struct object_key *ret_key);
/* Derives the key that reads the object of this row, sealed or not. Returns ERR_CORRUPT if the row
 * is not what was sealed. */
_must_check_ int s3_seal_open(const struct s3_sse *sse, const struct id128 *bucket,
                              struct slice name, const struct row *row, struct object_key *ret_key);

/* Returns the keys of digests (storage/object/digests.h), which follow from the server's keys. */
struct digest_keys s3_digest_keys(const struct config *s);
/* Chooses that key for a new object or upload. SSE-C gets the one of stored secrets, if any,
 * because an upload is listed and completed without the client's key. */
void s3_digest_key_choose(const struct object_layer *o, const struct s3_sse *sse,
                          struct digest_key *ret_key);

#endif
