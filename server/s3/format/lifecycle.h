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

struct s3_lifecycle_tag {
  struct slice key, value;
};

struct s3_lifecycle_rule {
  struct slice id, prefix;
  bool enabled;
  struct s3_lifecycle_tag tags[S3_OBJECT_TAGS_MAX];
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

/* ERR_INVALID, or -ENOTSUP for what S3 has and kofn has not, with words (static) in *ret_why;
 * -ENOMEM. */
_must_check_ int s3_lifecycle_parse(struct slice xml, struct s3_lifecycle **ret_lifecycle,
                                    const char **ret_why);
void s3_lifecycle_free(struct s3_lifecycle *l); /* NULL is allowed */
unsigned s3_lifecycle_count(const struct s3_lifecycle *l);
const struct s3_lifecycle_rule *s3_lifecycle_rule(const struct s3_lifecycle *l, unsigned i);
/* What its GET answers: the document with an id in every rule. `seed` makes those that lack. */
void s3_lifecycle_write(const struct s3_lifecycle *l, uint64_t seed, struct byte_writer *w);

/* The values of S3_LIFECYCLE_MINIMUM. */
enum s3_lifecycle_minimum { S3_LIFECYCLE_128K, S3_LIFECYCLE_BY_CLASS, S3_LIFECYCLE_MINIMA };
#define S3_LIFECYCLE_MINIMUM "x-amz-transition-default-minimum-object-size"
/* Absent or empty: S3's default. ERR_INVALID. */
_must_check_ int s3_lifecycle_minimum_read(struct slice value, enum s3_lifecycle_minimum *ret);
/* Behind what s3_lifecycle_write wrote. */
void s3_lifecycle_minimum_write(enum s3_lifecycle_minimum minimum, struct byte_writer *w);
/* The value that was written behind `text`, which is left without it. */
const char *s3_lifecycle_minimum_take(struct slice *text);

/* An object as rules see it. `tags` NULL: not known; rules that ask for them then do not fit, or
 * with `any_tags` all do. */
struct s3_lifecycle_object {
  struct slice key;
  uint64_t size, mtime_ms;
  const struct s3_tags *tags;
  bool any_tags;
};
bool s3_lifecycle_fits(const struct s3_lifecycle_rule *rule, const struct s3_lifecycle_object *o);
/* Some enabled rule asks for tags. */
bool s3_lifecycle_wants_tags(const struct s3_lifecycle *l);
/* When the object expires and by which rule; UINT64_MAX: never. Days end at midnight UTC, whatever
 * `day_ms` is (a day of another length than 24 hours has no midnight). */
uint64_t s3_lifecycle_expires_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                 uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule);

/* What the enabled rules are about. */
enum s3_lifecycle_of {
  S3_LIFECYCLE_OBJECTS = 1,  /* what keys hold */
  S3_LIFECYCLE_VERSIONS = 2, /* what stands below, and delete markers */
  S3_LIFECYCLE_UPLOADS = 4
};
unsigned s3_lifecycle_is_about(const struct s3_lifecycle *l);
/* When a version that is not the newest goes: since `since_ms` it is not, and `newer` others that
 * are not stand above it. UINT64_MAX: never. */
uint64_t s3_lifecycle_noncurrent_ms(const struct s3_lifecycle *l,
                                    const struct s3_lifecycle_object *o, uint64_t since_ms,
                                    unsigned newer, uint64_t day_ms);
/* When a delete marker goes that hides nothing any more. */
uint64_t s3_lifecycle_marker_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                uint64_t day_ms);
/* When an upload goes that is not completed, and by which rule. */
uint64_t s3_lifecycle_upload_ms(const struct s3_lifecycle *l, struct slice key, uint64_t begun_ms,
                                uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule);

#endif
