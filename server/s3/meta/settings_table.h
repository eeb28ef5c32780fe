/* settings_table.h: the table of bucket settings.
 *
 * A setting's routes, its GET, PUT and DELETE handlers (bucket/settings.c), its section of the
 * stored document and its place in a version 2 signature all follow from its row. To add a setting,
 * write its `parse` and append a row; if routes.c lists its operations as not built, remove them
 * there. If other code must obey the setting, add a member to struct s3_settings and a `load`.
 *
 * Versioning is not in this table, because it is stored in the bucket's register. */
#ifndef KOFN_SERVER_S3_META_SETTINGS_TABLE_H
#define KOFN_SERVER_S3_META_SETTINGS_TABLE_H

#include "server/s3/request/op.h"

struct s3_setting_operation {
  const char *name;   /* "GetBucketCors"; NULL: S3 has no such operation */
  const char *action; /* "s3:GetBucketCORS" */
};

struct s3_setting {
  const char *sub_resource; /* its query parameter; NULL: clients cannot reach it */
  const char *section;      /* its name in the stored document; NULL: nothing is stored */
  struct s3_setting_operation get, put, remove;

  /* Checks the body of a PUT and writes the text to store; no text removes the setting. It may put
   * an error's message into op->refusal. Without this function the PUT is not offered. */
  enum s3_error (*parse)(struct s3_op *op, struct slice body, struct byte_writer *w);
  size_t body_bytes_max;
  /* Optional: fills in `settings` from the stored text. Returns 0 or a negative error. */
  int (*load)(struct s3_settings *settings, struct slice text);
  /* Optional: writes the XML that GET answers with. By default GET answers with the stored text. */
  void (*write)(const struct s3_op *op, struct slice text, struct byte_writer *w);
  /* Optional: adds the headers stored in `text` to the answer of a GET or PUT; returns the rest. */
  struct slice (*headers)(struct s3_op *op, struct slice text);
  enum s3_error absent; /* GET's answer while nothing is stored, if that is an error */
  const char *empty;    /* or else the root of an empty document; NULL: `write` answers */

  bool json;             /* the stored text is JSON, not XML */
  bool put_no_content;   /* PUT answers 204, not 200 */
  bool skip_unchanged;   /* a PUT that changes nothing writes nothing */
  bool needs_versioning; /* PUT enables versioning again if a racing request suspended it */
};

/* The index of a row is also its index in s3_settings.text. */
extern const struct s3_setting s3_settings_table[];
extern const unsigned s3_settings_table_count;

/* Returns the setting with this query parameter, or NULL. */
const struct s3_setting *s3_setting_find(struct slice sub_resource);

#endif
