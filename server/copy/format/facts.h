/* facts.h: all that is known of a version besides its bytes, in one spelling. It does no I/O.
 *
 * Facts are lines of "name:value\n" (remote/transport.h), named like the headers that would
 * write the version. They come from the head of an answer, from MinIO's lists, and from the
 * documents of tags and ACLs. Two stores that hold the same give the same lines, in any order. */
#ifndef KOFN_SERVER_COPY_FACTS_H
#define KOFN_SERVER_COPY_FACTS_H

#include "codec/sum/checksum.h"
#include "server/copy/remote/transport.h"
#include "server/http/token.h"

#define FACT_SSE "x-amz-server-side-encryption"
#define FACT_KMS_KEY FACT_SSE "-aws-kms-key-id"
#define FACT_SSE_C FACT_SSE "-customer-algorithm"
#define FACT_SSE_BY_DEFAULT "x-kofn-encrypted-by-default" /* see server/s3/format/sse.h */
#define FACT_TAGS "x-amz-tagging"
#define FACT_LOCK_MODE "x-amz-object-lock-mode"
#define FACT_LOCK_UNTIL "x-amz-object-lock-retain-until-date"
#define FACT_HOLD "x-amz-object-lock-legal-hold"
#define FACT_REDIRECT "x-amz-website-redirect-location"
#define FACT_CACHE "cache-control"
#define FACT_REPLICATION "x-amz-replication-status"
#define FACT_RIGHTS "x-kofn-import-rights"      /* see server/s3/meta/import.h */
#define FACT_STAMP "x-amz-meta-kofn-source"     /* see align.h */
#define FACT_LINEAGE "x-amz-meta-kofn-replaces" /* a lineage; see facts.c */
/* What follows a space in a stamp: "none", "AES256", or "aws:kms:" and the name of a key. */
#define FACT_ORIGINAL_SSE "kofn-original-encryption"
#define ORIGINAL_PLAIN "none"
#define USER_METADATA_BYTES_MAX 2048 /* S3's limit */

enum facts_group {
  FACTS_HEADERS = 1 << 0, /* Content-Type, its like, and the user's metadata */
  FACTS_TAGS = 1 << 1,
  FACTS_RETENTION = 1 << 2,
  FACTS_HOLD = 1 << 3,
  FACTS_ACL = 1 << 4,
  FACTS_CHECKSUM = 1 << 5,
  FACTS_CLASS = 1 << 6,
  FACTS_RIGHTS = 1 << 7,
  FACTS_OTHER = 1 << 8, /* These are read one by one, and never sent or compared as a group. */
};

#define FACTS_AMENDABLE (FACTS_TAGS | FACTS_RETENTION | FACTS_HOLD | FACTS_ACL)
#define FACTS_KEPT (FACTS_AMENDABLE | FACTS_CLASS) /* by a copy whose bytes are replaced */

struct fact_tag {
  struct slice name, value;
};

static inline struct slice written(const struct byte_writer *w) {
  return slice_of(w->data, w->len);
}

/* Adds a header in its one spelling, or drops it if it is no fact. */
void facts_add(struct byte_writer *facts, struct slice name, struct slice value);
/* These return false for what they cannot read. */
bool facts_add_tag_set(struct byte_writer *facts, struct fact_tag *tags, size_t count);
bool facts_add_tags(struct byte_writer *facts, struct slice query);
bool facts_add_tags_xml(struct byte_writer *facts, struct slice xml);
bool facts_add_acl_xml(struct byte_writer *facts, struct slice xml);

/* Appends the lines of some groups to the headers of a call. */
void facts_put(struct slice facts, unsigned groups, struct byte_writer *headers);
/* Returns those of `groups` in which the two differ. */
unsigned facts_differ(struct slice a, struct slice b, unsigned groups);
/* Writes the names of the FACTS_HEADERS in which the two differ, as many as fit. */
void facts_differing_headers(struct slice a, struct slice b, char *out, size_t cap);
/* Returns true if any line is x-amz-meta-*. */
bool facts_have_metadata(struct slice facts);
/* Returns the size of those lines' names and values. */
size_t facts_metadata_bytes(struct slice facts);
/* Names the first of some groups, such as "the tags". */
const char *facts_group_words(unsigned groups);
/* Writes the document of PutObjectTagging. */
void facts_tags_xml(struct slice facts, struct byte_writer *w);
/* Returns the end of the retention, or 0. */
uint64_t facts_retained_until_ms(struct slice facts);

struct stated_checksum {
  enum checksum_kind kind;
  struct slice value; /* base64, without the count of parts; data == NULL: there is none */
  bool composite;
};
struct stated_checksum facts_checksum(struct slice facts);

/* Returns the part of a FACT_STAMP header that names the original. */
struct slice stamp_bare(struct slice header);
static inline bool etag_is_weak(struct slice etag) {
  return slice_starts_with(etag, SLICE_LIT("W/"));
}
/* Returns N of an ETag that ends in "-N", or 0. */
unsigned etag_parts(struct slice etag);
/* Returns false unless the ETag is 32 hex digits, with or without "-N". Zeros are no digest: older
 * releases of MinIO show them for a file that was put into their directory. */
bool etag_digest(struct slice etag, uint8_t ret_md5[MD5_LEN]);
/* Returns true for a storage class of S3, and false for the name of one of MinIO's tiers. */
bool class_is_known(struct slice class);

#endif
