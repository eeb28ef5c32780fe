/* lifecycle.h: a bucket's lifecycle rules: their document, and what they say of an object. Pure.
 *
 * Expiration by days, date, prefix, tags and size, of noncurrent versions, of delete markers that
 * stand alone, and the abortion of uploads that were never completed. Transitions are refused:
 * there is one storage class. Source: S3 user guide, "Lifecycle configuration elements".
 *
 * A document comes with a header that says how small objects may be to change their class. Nothing
 * does here, but clients wait until they read what they wrote. */
#ifndef KOFN_SERVER_S3_FORMAT_LIFECYCLE_H
#define KOFN_SERVER_S3_FORMAT_LIFECYCLE_H

#include "server/s3/format/tags.h"

#define S3_LIFECYCLE_RULES_MAX 1000
#define S3_LIFECYCLE_BYTES_MAX (512u << 10)
#define S3_LIFECYCLE_ELEMENTS_MAX 30000
#define S3_LIFECYCLE_ID_MAX 255
#define S3_LIFECYCLE_DAYS_MAX 2147483647u
#define DAY_MS 86400000ull

struct s3_lifecycle_rule {
  struct slice id, prefix;
  bool enabled;
  struct s3_tag tags[S3_OBJECT_TAGS_MAX];
  unsigned tag_count;
  bool has_larger, has_smaller;
  uint64_t larger_than, smaller_than;
  uint32_t days;    /* 0: not given */
  uint64_t date_ms; /* 0: not given */
  bool delete_marker;
  uint32_t noncurrent_days, noncurrent_keep;
  uint32_t abort_days;
};

struct s3_lifecycle; /* owns what the rules borrow */

/* Parses the rules. Returns -ENOMEM; or ERR_INVALID, or -ENOTSUP for what kofn lacks, with a static
 * message in *ret_why. */
_must_check_ int s3_lifecycle_parse(struct slice xml, struct s3_lifecycle **ret_lifecycle,
                                    const char **ret_why);
/* Parses rules that have been stored. */
_must_check_ int s3_lifecycle_load(struct slice xml, struct s3_lifecycle **ret_lifecycle);
/* Parses another store's rules. It skips the actions that kofn lacks, and the rules whose filter it
 * cannot read. Returns NULL unless the text is XML. */
struct s3_lifecycle *s3_lifecycle_parse_foreign(struct slice xml);
void s3_lifecycle_free(struct s3_lifecycle *l); /* NULL is allowed */
unsigned s3_lifecycle_count(const struct s3_lifecycle *l);
const struct s3_lifecycle_rule *s3_lifecycle_rule(const struct s3_lifecycle *l, unsigned i);
/* Writes the document that GET returns. Rules without an id get one that is made from `seed`. */
void s3_lifecycle_write(const struct s3_lifecycle *l, uint64_t seed, struct byte_writer *w);

/* The values of S3_LIFECYCLE_MINIMUM. */
enum s3_lifecycle_minimum { S3_LIFECYCLE_128K, S3_LIFECYCLE_BY_CLASS, S3_LIFECYCLE_MINIMA };
#define S3_LIFECYCLE_MINIMUM "x-amz-transition-default-minimum-object-size"
/* Parses the header's value, or returns ERR_INVALID. An absent or empty one means S3's default. */
_must_check_ int s3_lifecycle_minimum_read(struct slice value, enum s3_lifecycle_minimum *ret);
/* Appends the value to what s3_lifecycle_write wrote. */
void s3_lifecycle_minimum_write(enum s3_lifecycle_minimum minimum, struct byte_writer *w);
/* Removes the stored value from the end of `text` and returns it. */
const char *s3_lifecycle_minimum_take(struct slice *text);

/* An object as rules see it. `tags` NULL: not known; rules that ask for them then do not fit, or
 * with `any_tags` all do. */
struct s3_lifecycle_object {
  struct slice key;
  uint64_t size, mtime_ms;
  const struct s3_tags *tags;
  bool any_tags;
};
/* Returns whether an enabled rule asks for tags. */
bool s3_lifecycle_wants_tags(const struct s3_lifecycle *l);
/* Returns when the object expires, or UINT64_MAX, and by which rule. Days end at midnight UTC if
 * `day_ms` is 24 hours. */
uint64_t s3_lifecycle_expires_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                 uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule);

/* What the enabled rules are about. */
enum s3_lifecycle_of {
  S3_LIFECYCLE_OBJECTS = 1,  /* what keys hold */
  S3_LIFECYCLE_VERSIONS = 2, /* what stands below, and delete markers */
  S3_LIFECYCLE_UPLOADS = 4
};
/* Iterates over disjoint prefixes that cover all enabled rules of one kind. `last` is NULL at
 * first, and the result at the end. `l` may be NULL. */
const struct slice *s3_lifecycle_next_prefix(const struct s3_lifecycle *l,
                                             enum s3_lifecycle_of kind, const struct slice *last);
/* Returns when a noncurrent version expires, or UINT64_MAX. It has been noncurrent since
 * `since_ms`, and `newer` noncurrent versions stand above it. */
uint64_t s3_lifecycle_noncurrent_ms(const struct s3_lifecycle *l,
                                    const struct s3_lifecycle_object *o, uint64_t since_ms,
                                    unsigned newer, uint64_t day_ms);
/* Returns when a delete marker expires that hides no version. */
uint64_t s3_lifecycle_marker_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                uint64_t day_ms);
/* Returns when an unfinished upload is aborted, and by which rule. */
uint64_t s3_lifecycle_upload_ms(const struct s3_lifecycle *l, struct slice key, uint64_t begun_ms,
                                uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule);

#endif
