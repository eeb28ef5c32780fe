/* restore.c: /admin/v1/site/restore, the record of `kofn site restore`. */
#include "server/admin/replicate/handlers.h"
#include "server/json/member.h"
#include "server/replicate/resume.h"
#include "server/replicate/state/restore_record.h"

_waits_ struct admin_reply admin_restore_record_get(struct worker *w, struct http_request *req) {
  json_t *record;
  const int err = restore_record_read(&w->objects, &record);
  return err < 0 ? admin_error(503, err) : admin_json(200, record);
}

/* A rebuild pauses the remotes before its first bucket. The plan of a backup comes after the last,
 * or it would give half-restored buckets new targets. */
static _waits_ int rebuild_follow(struct worker *w, struct slice body) {
  json_auto_t *old = nullptr, *new = json_loadb((const char *)body.data, body.len, 0, nullptr);
  const int err = json_is_object(new) ? restore_record_read(&w->objects, &old) : ERR_INVALID;
  if (err < 0) return err;
  if (flag_of(new, "unfinished")) return resume_pause(&w->s3, !flag_of(old, "unfinished"));
  if (!flag_of(old, "unfinished")) return 0;
  return w->replicator ? backup_plans_restore(&w->replicator->watch, nullptr) : ERR_SHUTDOWN;
}

_waits_ struct admin_reply admin_restore_record_set(struct worker *w, struct http_request *req) {
  _cleanup_(admin_body_free) struct slice body = {0};
  int err = admin_body_read(req, ADMIN_BODY_BYTES_MAX, &body) < 0 ? ERR_INVALID : 0;
  if (err == 0) err = rebuild_follow(w, body);
  if (err == 0) err = restore_record_write(&w->objects, body);
  if (err == ERR_INVALID) return admin_message(400, "the body is a JSON object of up to 16 KiB");
  return err < 0 ? admin_error(503, err) : admin_message(200, "stored");
}
