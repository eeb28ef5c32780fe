/* scan.c: see scan.h. */
#include "server/lifecycle/scan.h"

#include "config/util/site_mutant.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/await.h"
#include "storage/protocol/instance.h"

/* A pass can take hours, so each deletion is judged again by the current rules and versioning. */
_waits_ bool scan_refresh(struct scan *s) {
  struct bucket_info now;
  struct s3_settings *settings;
  if (SITE_MUTANT(rules_not_refreshed)) return true;
  if (await_bucket_lookup(s->s3->objects, slice_str(s->bucket.name), true, &now) < 0 ||
      !bucket_is_same(&now.uuid, &s->bucket.uuid) || await_settings(s->s3, &now, &settings) < 0)
    return false;
  s3_settings_unref(s->settings);
  s->settings = settings;
  s->bucket = now;
  return true;
}

struct s3_change expiry_of(const struct scan *s, struct slice key) {
  return (struct s3_change){s->s3,           NULL, &s->bucket, s->settings, key, S3_EVENT_EXPIRED,
                            "kofn:lifecycle"};
}
