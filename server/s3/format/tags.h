/* tags.h: the tags of an object or bucket: from a header or a form's field, as they are stored,
 * as XML. Pure.
 *
 * Stored, they are one attribute (S3_TAGS_ATTR) with key and value of each tag behind two-byte
 * lengths: XML or percent-encoding would not fit ten of the longest into a row.
 *
 * Source: Amazon S3 user guide, "Categorizing your objects using tags". */
#ifndef KOFN_SERVER_S3_FORMAT_TAGS_H
#define KOFN_SERVER_S3_FORMAT_TAGS_H

#include "config/base/bytes.h"

#define S3_TAGS_ATTR ":tags" /* an attribute that is no header: its name begins with a colon */
#define S3_OBJECT_TAGS_MAX 10
#define S3_BUCKET_TAGS_MAX 50
#define S3_TAG_KEY_CHARS_MAX 128
#define S3_TAG_VALUE_CHARS_MAX 256
#define S3_TAGS_BYTES_MAX 8192 /* all keys and values of an object: they share a row's 16 KiB */

struct s3_tag {
  struct slice key, value;
};

/* Slices point into `bytes`: the struct is never copied. */
struct s3_tags {
  unsigned max; /* S3_OBJECT_TAGS_MAX or S3_BUCKET_TAGS_MAX; set by the caller, the rest zeroed */
  unsigned count;
  struct s3_tag tags[S3_BUCKET_TAGS_MAX];
  const char *words; /* why it was refused */
  size_t used;
  uint8_t bytes[S3_TAGS_BYTES_MAX];
};

/* Adds one (copied). ERR_INVALID, with `words`: too many, too long, a key twice, a character that
 * may not stand there, no UTF-8. */
_must_check_ int s3_tags_add(struct s3_tags *t, struct slice key, struct slice value);
/* The same for what a client says: S3 allows letters, digits and few signs. (What was stored is
 * read as it is.) */
_must_check_ int s3_tags_take(struct s3_tags *t, struct slice key, struct slice value);
/* The value of x-amz-tagging: "a=1&b=2", URL-encoded. */
_must_check_ int s3_tags_from_query(struct s3_tags *t, struct slice text);
struct xml_node;
/* The <Tag>s of an element. ERR_INVALID; without `words` it is malformed. */
_must_check_ int s3_tags_from_set(struct s3_tags *t, const struct xml_node *set);
/* A <Tagging> document. ERR_INVALID; without `words` it is malformed. -ENOMEM. */
_must_check_ int s3_tags_from_xml(struct s3_tags *t, struct slice xml);
/* What is stored. ERR_CORRUPT. */
_must_check_ int s3_tags_decode(struct s3_tags *t, struct slice stored);
void s3_tags_encode(const struct s3_tags *t, struct byte_writer *w);
/* How many a stored value holds, without reading them. */
unsigned s3_tags_stored_count(struct slice stored);
/* data == NULL: no such tag. */
struct slice s3_tags_find(const struct s3_tags *t, struct slice key);
/* The <Tagging> document, with its prolog. */
void s3_tags_xml(const struct s3_tags *t, struct byte_writer *w);

#endif
