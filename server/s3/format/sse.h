/* sse.h: encryption at rest, as requests ask for it and objects remember it. It does no I/O.
 *
 *   headers, form fields or the bucket's rule -> struct s3_sse -> attribute of the row
 *   attribute, and the reader's headers -> struct s3_sse
 *
 * SSE-S3 and SSE-KMS take a key of `encryption.keys`, and SSE-C takes one that the client sends
 * with every request. No row holds a key. The attribute has the name and a short hash of the
 * server's key, because an operator may reuse a name. Of a client's key it has a salted and keyed
 * hash, which reveals a wrong key before any byte is sent. An error may come with a static message.
 *
 * Source: Amazon S3 user guide, "Protecting data with server-side encryption". */
#ifndef KOFN_SERVER_S3_FORMAT_SSE_H
#define KOFN_SERVER_S3_FORMAT_SSE_H

#include "codec/sum/cipher.h"
#include "config/base/bytes.h"
#include "config/base/config_types.h"
#include "server/s3/format/error.h"
#include "storage/object/object.h"

#define S3_SSE_ATTR ":sse"      /* what an object was written with; absent: in clear */
#define S3_SSE_TEXT_BYTES 224   /* of the attribute, with a NUL */
#define S3_SSE_SEALED "sealed " /* begins the seal (sse_seal.h) at the front of the attribute */
#define S3_SSE_SEAL_LEN 106
#define S3_SSE_SALT_LEN 8       /* beside a hash of a client's key */
#define S3_SSE_KEY_MD5_BYTES 25 /* base64, with a NUL */
#define S3_SSE "x-amz-server-side-encryption"
#define S3_SSE_KMS_KEY S3_SSE "-aws-kms-key-id"
#define S3_SSE_CUSTOMER S3_SSE "-customer-"             /* algorithm, key, key-md5 */
#define S3_SSE_BY_DEFAULT "x-kofn-encrypted-by-default" /* in answers: see s3_sse.by_default */
#define S3_SSE_NO_KEYS \
  "This server has no keys to encrypt with (encryption.keys in its configuration)."
#define S3_SSE_COPY_CUSTOMER "x-amz-copy-source-server-side-encryption-customer-"

enum s3_sse_kind { S3_SSE_NONE, S3_SSE_SERVER, S3_SSE_KMS, S3_SSE_CLIENT };

struct s3_sse {
  enum s3_sse_kind kind;
  bool by_default; /* Neither request nor bucket has asked for it, so a backup need not keep it. */
  char name[CONFIG_NAME_BYTES_MAX + 1]; /* of the server's key */
  char md5[S3_SSE_KEY_MD5_BYTES];       /* of the client's */
  uint8_t key[CIPHER_KEY_LEN];
  /* A write keeps its attribute here, and the key that follows from it (sse_seal.h). */
  char text[S3_SSE_TEXT_BYTES];
  struct object_key object;
};

/* A bucket's default encryption, for requests that name none. */
struct s3_sse_rule {
  enum s3_sse_kind kind;                /* never S3_SSE_CLIENT */
  char name[CONFIG_NAME_BYTES_MAX + 1]; /* "": the first key */
  bool implied;                         /* The document names no kind: SSE-S3 if there are keys. */
  bool blocks_client;                   /* Writes with SSE-C are refused. */
};

struct http_header;

/* The client's key in the three headers that begin with `prefix`; kind S3_SSE_NONE: none of them is
 * there. Names of `headers` are lower case. */
_must_check_ enum s3_error s3_sse_client_read(const struct http_header *headers, unsigned count,
                                              const char *prefix, struct s3_sse *ret,
                                              const char **ret_words);
/* Returns what a new object gets if neither its request nor its bucket asks for encryption. */
enum s3_sse_kind s3_sse_default_kind(const struct config *s);
/* Gives an object without encryption the current key, if that is the default. */
void s3_sse_default_apply(const struct config *s, struct s3_sse *sse);
/* Decides how a new object is encrypted. */
_must_check_ enum s3_error s3_sse_read(const struct config *s, const struct http_header *headers,
                                       unsigned count, const struct s3_sse_rule *rule,
                                       struct s3_sse *ret, const char **ret_words);
/* The attribute's text; `salt` is fresh for each object. */
struct slice s3_sse_encode(const struct s3_sse *sse, const uint8_t salt[S3_SSE_SALT_LEN],
                           char out[S3_SSE_TEXT_BYTES]);
bool s3_sse_is_sealed(struct slice text);
bool s3_sse_is_by_default(struct slice text);
/* Returns whether the object needs the client's key. */
bool s3_sse_is_client(struct slice text);
/* Returns whether the attribute is of SSE-C or SSE-KMS, for which kofn stores no digest of the
 * plain object unless the client asks for one. */
bool s3_sse_hides_digests(struct slice text);
/* Returns whether the object needs a key of the server, and which. */
bool s3_sse_names_key(struct slice text, struct slice *ret_fingerprint, struct slice *ret_name);
/* Finds the key for the object with this attribute. `client` comes from s3_sse_client_read.
 * S3E_UNAVAILABLE means that this host lacks the key named in ret->name. */
_must_check_ enum s3_error s3_sse_open(const struct config *s, struct slice text,
                                       const struct s3_sse *client, struct s3_sse *ret,
                                       const char **ret_words);

/* Returns the name in a key id, which is NAME or, in MinIO's form, arn:aws:kms:NAME. */
struct slice s3_sse_key_name(struct slice id);
/* The key of `encryption.keys` with that id ("" or a retired key: the current one), or NULL. */
const struct config_cipher_key *s3_sse_key_find(const struct config *s, struct slice id);

/* <ServerSideEncryptionConfiguration>; `w` (or NULL) gets it as it is kept. Does not look whether
 * the key is there. */
_must_check_ enum s3_error s3_sse_rule_read(struct slice xml, struct s3_sse_rule *ret,
                                            struct byte_writer *w, const char **ret_words);
/* Writes the answer to GetBucketEncryption from the document as it is kept. */
void s3_sse_rule_show(struct slice stored, struct byte_writer *w);

#endif
