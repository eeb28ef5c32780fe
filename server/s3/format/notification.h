/* notification.h: a bucket's NotificationConfiguration: which events go to which webhook.
 *
 * Queues, topics and functions all stand for webhooks, which their ARNs name. Rules for the same
 * webhook must not overlap, so a change makes at most one event for each.
 * Source: Amazon S3 API reference, PutBucketNotificationConfiguration. */
#ifndef KOFN_SERVER_S3_FORMAT_NOTIFICATION_H
#define KOFN_SERVER_S3_FORMAT_NOTIFICATION_H

#include "server/s3/format/event.h"
#include "server/xml/read.h"

#define S3_NOTIFICATION_BYTES_MAX (128u << 10)
#define S3_NOTIFICATION_RULES_MAX 100
#define S3_NOTIFICATION_ID_BYTES_MAX 255
#define S3_NOTIFICATION_WORDS_BYTES 384

struct s3_notification_rule {
  char id[S3_NOTIFICATION_ID_BYTES_MAX + 1];
  char webhook[CONFIG_NAME_BYTES_MAX + 1];
  unsigned types; /* 1u << enum s3_event_type */
  /* An event of reads that stands beside others, as in the default of `mc event add`. It is not
   * written back, because earlier releases could not read the rule then. */
  struct slice unsent;
  struct slice prefix, suffix;
  const struct xml_node *node;
};

struct s3_notification {
  struct xml_doc doc; /* The rules borrow from it. */
  unsigned rule_count;
  struct s3_notification_rule rules[] _counted_by_(rule_count);
};

/* The errors are -ENOMEM, ERR_CORRUPT for XML of another shape, and ERR_INVALID for a value that is
 * not allowed. With the last two, `words` says what is wrong in which rule. */
_must_check_ int s3_notification_parse(struct slice xml, char words[S3_NOTIFICATION_WORDS_BYTES],
                                       struct s3_notification **ret_rules);
void s3_notification_write(const struct s3_notification *n, struct byte_writer *w);
void s3_notification_free(struct s3_notification *n); /* NULL is allowed */

bool s3_notification_matches(const struct s3_notification_rule *rule, enum s3_event_type type,
                             struct slice key);

#endif
