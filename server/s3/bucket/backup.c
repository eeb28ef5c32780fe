/* backup.c: CreateBucket for the user that `kofn site prepare` has made for another site.
 *
 * That user chooses only the name. Versioning and object lock keep a version from being replaced,
 * and disabled ACLs keep it private. The expiry is that of the site's catalog bucket, which only an
 * operator of this cluster can change. */
#include "server/s3/bucket/handlers.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/new_bucket.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"

static void backup_created(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err < 0)
    s3_answer_error(op, err == ERR_BUCKET_EXISTS ? S3E_BUCKET_EXISTS : s3_op_error(op, err, true));
  else
    s3_answer(op, 200, (struct slice){nullptr, 0});
}

static void backup_create(struct s3_op *op) {
  const struct s3_new_bucket wanted = {.name = slice_str(op->bucket_name),
                                       .owner = slice_str(op->bucket.owner),
                                       .pool = op->bucket.pool,
                                       .dialect = DIALECT_AWS,
                                       .lock = true,
                                       .resumes = true,
                                       .lifecycle = op->settings->text[S3_SECTION_LIFECYCLE]};
  if (s3_new_bucket_start(op->s3->objects, &wanted, backup_created, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void backup_has_template(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err < 0 && err != ERR_NO_SUCH_BUCKET) {
    s3_answer_error(op, s3_op_error(op, err, true));
  } else if (err < 0 || strcmp(info->owner, op->identity->principal->canonical_id) != 0) {
    s3_answer_error_words(op, S3E_INVALID_REQUEST,
                          "This key creates buckets only for `kofn replicate add --all`, with the "
                          "catalog_bucket that `kofn site prepare` has made.");
  } else {
    op->bucket = *info;
    s3_settings_need(op, backup_create);
  }
}

void s3_bucket_put_backup(struct s3_op *op) {
  const struct slice name = http_header_find(op->req, S3_BACKUP_HEADER);
  if (s3_bucket_name_valid(name))
    bucket_lookup(op->s3->objects, name, false, backup_has_template, op);
  else
    backup_has_template(op, ERR_NO_SUCH_BUCKET, nullptr);
}
