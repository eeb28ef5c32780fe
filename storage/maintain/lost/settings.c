/* settings.c: see settings.h. A document is stored before a register names it, and removed only
 * when none does. It is therefore lost if it is absent and the register names it afterwards. */
#include "storage/maintain/lost/settings.h"

#include "config/base/err.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/quorum/key_read.h"

static void register_written(void *arg, const struct object_put_result *result) {
  struct settings_check *q = arg;
  bucket_cache_changed(q->o->buckets, slice_str(q->bucket->name));
  q->err = result->err;
  q->done(q);
}

static void register_read(void *arg, int err, const struct row *row) {
  struct settings_check *q = arg;
  const struct id128 absent = q->bucket->settings;
  struct bucket_row now;
  q->lost = err == 0 && bucket_row_parse(q->o, slice_str(q->bucket->name), row, &now) == 0 &&
            now.info.state == BUCKET_ACTIVE && id128_eq(&now.info.settings, &absent);
  if (q->lost && q->forgets) {
    q->write.row = now;
    q->write.row.info.settings = (struct id128){{0}};
    q->err = bucket_write_start(q->o, &q->write, ROW_PUT, now.etag, register_written, q);
    if (q->err == 0) return;
  }
  q->done(q);
}

static void document_read(void *arg, int err, struct slice document) {
  struct settings_check *q = arg;
  if (err != ERR_NO_SUCH_KEY ||
      key_read_start(q->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(q->bucket->name),
                     register_read, q, &q->read) < 0)
    q->done(q);
}

void settings_check_start(struct settings_check *q) {
  bucket_settings_read(q->o, &q->bucket->settings, document_read, q);
}
