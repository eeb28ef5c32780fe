/* restore.c: /admin/v1/site/restore, the record of `kofn site restore`. */
#include "server/admin/replicate/handlers.h"
#include "server/replicate/state/restore_record.h"

_waits_ struct admin_reply admin_restore_record_get(struct worker *w, struct http_request *req) {
  json_t *record;
  const int err = restore_record_read(&w->objects, &record);
  return err < 0 ? admin_error(503, err) : admin_json(200, record);
}

/* The command may run on another machine, so the cluster's own clock dates its take-over. */
static _waits_ int take_over_note(struct object_layer *o, struct slice body) {
  json_auto_t *old = nullptr, *new = json_loadb((const char *)body.data, body.len, 0, nullptr);
  const json_t *count = json_object_get(new, "take_overs");
  const int err = count ? restore_record_read(o, &old) : 0;
  if (err < 0 || !count || json_equal(count, json_object_get(old, "take_overs"))) return err;
  return hand_back_write(o, HAND_BACK_CHOICE, 0);
}

_waits_ struct admin_reply admin_restore_record_set(struct worker *w, struct http_request *req) {
  _cleanup_(admin_body_free) struct slice body = {0};
  int err = admin_body_read(req, ADMIN_BODY_BYTES_MAX, &body) < 0 ? ERR_INVALID : 0;
  if (err == 0) err = take_over_note(&w->objects, body);
  if (err == 0) err = restore_record_write(&w->objects, body);
  if (err == ERR_INVALID) return admin_message(400, "the body is a JSON object of up to 16 KiB");
  return err < 0 ? admin_error(503, err) : admin_message(200, "stored");
}
