/* dialect.c: see dialect.h. */
#include "server/s3/meta/dialect.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/bucket/settings.h"

struct dialect_change {
  enum dialect dialect;
  bucket_cb cb;
  void *arg;
};

static int change_check(void *arg, struct slice document, struct byte_writer *ret) {
  const struct dialect_change *c = arg;
  struct s3_settings *settings = NULL;
  if (document.len == 0) return 0;
  const int err = s3_settings_parse(document, c->dialect, &settings);
  s3_settings_unref(settings);
  put_bytes(ret, document);
  return err == ERR_CORRUPT ? ERR_INVALID : err;
}

static void change_done(void *arg, int err, const struct bucket_info *info) {
  struct dialect_change *c = arg;
  c->cb(c->arg, err, info);
  free(c);
}

int s3_bucket_dialect_change(struct object_layer *o, const struct bucket_info *bucket,
                             enum dialect dialect, bucket_cb cb, void *arg) {
  struct dialect_change *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c = (struct dialect_change){dialect, cb, arg};
  bucket_settings_change_dialect(o, bucket, dialect, change_check, change_done, c);
  return 0;
}
