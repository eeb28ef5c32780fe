/* events.c: see events.h. */
#include "server/s3/meta/events.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/log.h"
#include "server/notify/message.h"
#include "server/s3/format/notification.h"

static enum s3_error notification_check(const struct s3 *s3, const struct s3_notification *n,
                                        char words[S3_NOTIFICATION_WORDS_BYTES]) {
  for (unsigned i = 0; i < n->rule_count; i++) {
    if (notify_webhook(s3->config, n->rules[i].webhook)) continue;
    snprintf(words, S3_NOTIFICATION_WORDS_BYTES,
             "Rule %u: the server's configuration has no webhook named '%s'.", i + 1,
             n->rules[i].webhook);
    return S3E_INVALID_ARGUMENT;
  }
  return S3E_NONE;
}

static void notification_say_unsent(const struct s3_op *op, const struct s3_notification *n) {
  for (const struct s3_notification_rule *r = n->rules; r < n->rules + n->rule_count; r++)
    if (r->unsent.len > 0)
      log_warn("notify", "bucket %s: reads do not trigger events, so rule %s is kept without %.*s",
               op->bucket_name, r->id, (int)r->unsent.len, (const char *)r->unsent.data);
}

enum s3_error s3_notification_take(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_notification *n;
  char *words = op->state = calloc(1, S3_NOTIFICATION_WORDS_BYTES);
  int err = words ? s3_notification_parse(body, words, &n) : -ENOMEM;
  if (err == -ENOMEM) return S3E_SLOW_DOWN;
  enum s3_error refused = err == ERR_CORRUPT ? S3E_MALFORMED_XML : S3E_INVALID_ARGUMENT;
  if (err == 0) {
    refused = notification_check(op->s3, n, words);
    if (!refused && n->rule_count > 0) s3_notification_write(n, w);
    if (!refused) notification_say_unsent(op, n);
    s3_notification_free(n);
  }
  if (refused)
    op->refusal = words;
  else
    free(TAKE(op->state)); /* The handler needs it next. */
  return refused;
}
