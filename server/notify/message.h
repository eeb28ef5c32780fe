/* message.h: turns a change of the feed into the body of a POST. */
#ifndef KOFN_SERVER_NOTIFY_MESSAGE_H
#define KOFN_SERVER_NOTIFY_MESSAGE_H

#include "server/s3/format/event.h"
#include "storage/object/feed/feed.h"

/* A webhook's consumer has this before its name. Its memo is the id of the rule. */
#define NOTIFY_CONSUMER_PREFIX "webhook/"
struct notify_consumer {
  char text[sizeof NOTIFY_CONSUMER_PREFIX + CONFIG_NAME_BYTES_MAX];
};
struct notify_consumer notify_consumer(const char *webhook);

/* Returns NULL if this host's configuration has no such webhook. */
const struct config_webhook *notify_webhook(const struct config *config, const char *name);
bool notify_is_minio(const struct config_webhook *hook);

/* What an event says beyond the change. It travels as the detail of the note. */
struct notify_detail {
  enum s3_event_type type;
  bool versioned;
  struct slice owner, host, principal, address;
  struct slice request_id; /* empty: kofn itself has made the change */
  struct slice access_key, user_agent;
};
void notify_detail_put(struct byte_writer *w, const struct notify_detail *detail);

/* The caller frees the result. `hook` may be NULL. The errors are -ENOMEM and ERR_CORRUPT. */
_must_check_ int notify_message(const struct config *config, const struct config_webhook *hook,
                                const struct feed_change *change, char **ret_json);

#endif
