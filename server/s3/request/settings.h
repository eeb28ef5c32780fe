/* settings.h: what a bucket is configured to do: the sections of its document, as text for those
 * who ask and parsed for those who obey.
 *
 * The document (storage/object/bucket/settings.h) is JSON: {"cors": "<CORSConfiguration ...", ...}.
 * Each section is the text that its GET answers. A parsed document never changes; each loop keeps
 * some, by the document's id. */
#ifndef KOFN_SERVER_S3_REQUEST_SETTINGS_H
#define KOFN_SERVER_S3_REQUEST_SETTINGS_H

#include "config/dialect.h"
#include "server/s3/format/lock.h"
#include "server/s3/format/sse.h"

#define S3_SETTINGS_KEPT 64 /* parsed documents that one loop keeps */
#define S3_SECTIONS_MAX 32  /* rows of meta/settings_table.h */

/* Names for rows of that table. A row needs one only if other code reads or writes its text. */
enum s3_section {
  S3_SECTION_ACL,
  S3_SECTION_CORS,
  S3_SECTION_ENCRYPTION,
  S3_SECTION_LIFECYCLE,
  S3_SECTION_NOTIFICATION,
  S3_SECTION_LOGGING,
  S3_SECTION_OBJECT_LOCK,
  S3_SECTION_OWNERSHIP,
  S3_SECTION_POLICY,
  S3_SECTION_PUBLIC_ACCESS,
  S3_SECTION_REGISTERS, /* no sub-resource: see meta/register.h */
  S3_SECTION_REPLICATION,
  S3_SECTION_SLASHES, /* These two have no sub-resource: see key/slashes.h. */
  S3_SECTION_SLASHES_FOUND,
  S3_SECTION_TAGGING,
  S3_SECTION_COMPRESSION, /* no sub-resource: see meta/compression.h */
};

struct policy;
struct s3_cors;
struct s3_lifecycle;
struct s3_notification;
struct s3_replication;

struct s3_settings {
  unsigned refs;
  struct id128 id;
  struct slice text[S3_SECTIONS_MAX]; /* data == NULL: not set; owned */
  struct policy *policy;              /* NULL: none */
  enum dialect policy_dialect;
  struct s3_cors *cors;
  struct s3_lifecycle *lifecycle;
  struct s3_logging *logging;
  struct s3_notification *notification;
  struct s3_replication *replication;
  struct s3_lock_rule lock;
  struct s3_sse_rule sse;
  bool block_acls, ignore_acls, block_policy, restrict_public;
};

/* Kept by a loop: part of struct s3. */
struct s3_settings_cache {
  struct s3_settings none; /* of a bucket without a document */
  struct s3_settings *kept[S3_SETTINGS_KEPT];
  unsigned next;
};

void s3_settings_unref(struct s3_settings *settings); /* NULL is allowed */
/* Returns a new reference to cached settings, or NULL. */
struct s3_settings *s3_settings_cache_find(struct s3_settings_cache *c, const struct id128 *id);
void s3_settings_cache_keep(struct s3_settings_cache *c, struct s3_settings *settings);
void s3_settings_cache_free(struct s3_settings_cache *c);

#endif
