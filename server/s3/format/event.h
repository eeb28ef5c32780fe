/* event.h: the types of S3's events, and the JSON message that tells of one.
 * Source: Amazon S3 user guide, "Event message structure". */
#ifndef KOFN_SERVER_S3_FORMAT_EVENT_H
#define KOFN_SERVER_S3_FORMAT_EVENT_H

#include "storage/object/object.h"

enum s3_event_type {
  S3_EVENT_PUT,
  S3_EVENT_POST,
  S3_EVENT_COPY,
  S3_EVENT_COMPLETE,
  S3_EVENT_DELETE,
  S3_EVENT_MARKER,
  S3_EVENT_EXPIRED,
  S3_EVENT_EXPIRED_MARKER,
  S3_EVENT_TAGS_PUT,
  S3_EVENT_TAGS_DELETE,
  S3_EVENT_ACL_PUT,
  S3_EVENT_TYPES
};

/* Returns the types that a name such as "s3:ObjectCreated:*" stands for, one bit each, or 0. */
unsigned s3_event_types(struct slice name);

struct s3_event {
  enum s3_event_type type;
  const struct bucket_info *bucket;
  struct slice key;
  struct object_version version;
  struct id128 sequencer;
  uint64_t time_ms;
  const char *etag; /* of a new object; NULL: the event has neither ETag nor size */
  uint64_t size;
  const char *region, *host, *principal, *address, *request_id;
  /* Only MinIO's form has these. */
  const struct attr *attrs; /* of a new object */
  unsigned attr_count;
  struct slice access_key, user_agent;
};

/* Returns the message, which the caller frees, or NULL without memory. */
char *s3_event_json(const struct s3_event *event, const char *rule_id);
/* Does the same in MinIO's form, which has other names and more fields. */
char *s3_event_json_minio(const struct s3_event *event, const char *rule_id);

#endif
