/* restore.c: /admin/v1/site/restore, the record of `kofn site restore`. */
#include "server/admin/replicate/handlers.h"
#include "server/replicate/state/restore_record.h"

_waits_ struct admin_reply admin_restore_record_get(struct worker *w, struct http_request *req) {
  json_t *record;
  const int err = restore_record_read(&w->objects, &record);
  return err < 0 ? admin_error(503, err) : admin_json(200, record);
}

_waits_ struct admin_reply admin_restore_record_set(struct worker *w, struct http_request *req) {
  _cleanup_(admin_body_free) struct slice body = {0};
  int err = admin_body_read(req, ADMIN_BODY_BYTES_MAX, &body) < 0 ? ERR_INVALID : 0;
  if (err == 0) err = restore_record_write(&w->objects, body);
  if (err == ERR_INVALID) return admin_message(400, "the body is a JSON object of up to 16 KiB");
  return err < 0 ? admin_error(503, err) : admin_message(200, "stored");
}
