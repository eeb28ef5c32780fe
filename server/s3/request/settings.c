/* settings.c: see settings.h. */
#include "server/s3/request/settings.h"

#include <stdlib.h>

#include "server/identity/policy/policy.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/format/notification.h"
#include "server/s3/replication/rules.h"

static void settings_free(struct s3_settings *c) {
  for (unsigned i = 0; i < S3_SECTIONS_MAX; i++) free((void *)(uintptr_t)c->text[i].data);
  policy_free(c->policy);
  s3_cors_free(c->cors);
  s3_lifecycle_free(c->lifecycle);
  s3_notification_free(c->notification);
  s3_replication_free(c->replication);
  free(c->logging);
  free(c);
}

void s3_settings_unref(struct s3_settings *c) {
  if (c && --c->refs == 0) settings_free(c);
}

/* ---- kept by a loop ---- */

struct s3_settings *s3_settings_cache_find(struct s3_settings_cache *c, const struct id128 *id) {
  for (unsigned i = 0; i < S3_SETTINGS_KEPT; i++) {
    if (!c->kept[i] || !id128_eq(&c->kept[i]->id, id)) continue;
    c->kept[i]->refs++;
    return c->kept[i];
  }
  return nullptr;
}

void s3_settings_cache_keep(struct s3_settings_cache *c, struct s3_settings *settings) {
  s3_settings_unref(c->kept[c->next]);
  settings->refs++;
  c->kept[c->next] = settings;
  c->next = (c->next + 1) % S3_SETTINGS_KEPT;
}

void s3_settings_cache_free(struct s3_settings_cache *c) {
  for (unsigned i = 0; i < S3_SETTINGS_KEPT; i++) s3_settings_unref(TAKE(c->kept[i]));
}
