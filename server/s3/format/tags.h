/* tags.h: the tags of an object or bucket: from a header or a form's field, as they are stored,
 * as XML. Pure.
 *
 * An object's tags are one attribute of its row (S3_TAGS_ATTR), in one of two forms:
 *
 *   plain:  count u8 |         key str16, value str16 ...   in UTF-8
 *   packed: count u8 | 0 u16 | key str16, value str16 ...   in code points of three bytes each
 *
 * The packed form is used only where UTF-8 would take more than S3_TAGS_TEXT_BYTES_MAX, which needs
 * many four-byte characters. Any tag set thus leaves over 4 KiB of a row to the other fields.
 *
 * Source: Amazon S3 user guide, "Categorizing your objects using tags". */
#ifndef KOFN_SERVER_S3_FORMAT_TAGS_H
#define KOFN_SERVER_S3_FORMAT_TAGS_H

#include "config/base/bytes.h"
#include "server/s3/format/error.h"

#define S3_TAGS_ATTR ":tags" /* an attribute that is no header: its name begins with a colon */
#define S3_OBJECT_TAGS_MAX 10
#define S3_BUCKET_TAGS_MAX 50
#define S3_TAG_KEY_CHARS_MAX 128
#define S3_TAG_VALUE_CHARS_MAX 256
#define S3_TAG_CHARS_MAX (S3_TAG_KEY_CHARS_MAX + S3_TAG_VALUE_CHARS_MAX)
/* All keys and values of a bucket, in UTF-8. */
#define S3_TAGS_BYTES_MAX (4 * S3_TAG_CHARS_MAX * S3_BUCKET_TAGS_MAX)
/* All keys and values of an object as they are stored, and the attribute that holds them. */
#define S3_TAGS_TEXT_BYTES_MAX (3 * S3_TAG_CHARS_MAX * S3_OBJECT_TAGS_MAX)
#define S3_TAGS_STORED_BYTES_MAX (3 + 4 * S3_OBJECT_TAGS_MAX + S3_TAGS_TEXT_BYTES_MAX)
/* A document with a bucket's tags, even if each character is a reference of ten bytes. */
#define S3_TAGS_XML_BYTES_MAX (256u << 10)
#define S3_NEW_BUCKET_ELEMENTS_MAX (4 * S3_BUCKET_TAGS_MAX + 16) /* in the body of CreateBucket */

struct s3_tag {
  struct slice key, value;
};

/* Slices point into `bytes`: the struct is never copied. */
struct s3_tags {
  unsigned max; /* S3_OBJECT_TAGS_MAX or S3_BUCKET_TAGS_MAX; set by the caller, the rest zeroed */
  unsigned count;
  struct s3_tag tags[S3_BUCKET_TAGS_MAX];
  const char *words; /* why it was refused */
  bool too_many;
  size_t used;
  uint8_t bytes[S3_TAGS_BYTES_MAX];
};

/* Makes `t` an empty set without clearing its large buffer, for paths that most requests take. */
static inline void s3_tags_init(struct s3_tags *t, unsigned max) {
  memset(t, 0, offsetof(struct s3_tags, bytes));
  t->max = max;
}

/* Copies one tag into the set. Returns ERR_INVALID with `words` for too many or too long tags, a
 * repeated key, a forbidden character or invalid UTF-8. */
_must_check_ int s3_tags_add(struct s3_tags *t, struct slice key, struct slice value);
/* Parses the URL-encoded value of x-amz-tagging, such as "a=1&b=2". */
_must_check_ int s3_tags_from_query(struct s3_tags *t, struct slice text);
struct xml_node;
/* Parses the <Tag> children of an element. ERR_INVALID without `words` means malformed XML. */
_must_check_ int s3_tags_from_set(struct s3_tags *t, const struct xml_node *set);
/* Parses a <Tagging> document, with the errors of s3_tags_from_set or -ENOMEM. */
_must_check_ int s3_tags_from_xml(struct s3_tags *t, struct slice xml);
/* Returns the S3 error for tags that one of the calls above refused with ERR_INVALID. */
enum s3_error s3_tags_error(const struct s3_tags *t);
/* Parses the stored form, or returns ERR_CORRUPT. */
_must_check_ int s3_tags_decode(struct s3_tags *t, struct slice stored);
void s3_tags_encode(const struct s3_tags *t, struct byte_writer *w);
/* How many a stored value holds, without reading them. */
unsigned s3_tags_stored_count(struct slice stored);
/* Returns a tag's value, or data == NULL. */
struct slice s3_tags_find(const struct s3_tags *t, struct slice key);
/* Returns whether the set has each of the wanted tags, with its value. */
bool s3_tags_include(const struct s3_tags *t, const struct s3_tag *wanted, unsigned count);
/* Writes a <Tag> element for each. */
void s3_tags_write(const struct s3_tag *tags, unsigned count, struct byte_writer *w);
/* The <Tagging> document, with its prolog. */
void s3_tags_xml(const struct s3_tags *t, struct byte_writer *w);

#endif
