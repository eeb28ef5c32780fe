/* settings.c: GET, PUT and DELETE of a bucket setting. The route names the setting's row
 * (meta/settings_table.h), which holds all that differs between settings. */
#include "storage/object/bucket/settings.h"

#include "server/http/revision.h"
#include "server/s3/authorize/replication.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/request/answer.h"

/* A change of one section, while it is being stored. */
struct setting_change {
  int status;        /* of the answer */
  struct slice text; /* points to `bytes`; data == NULL: remove the section */
  uint8_t bytes[];
};

static const struct slice none = {nullptr, 0};

static enum s3_section setting_section(const struct s3_op *op) {
  return (enum s3_section)(op->route->setting - s3_settings_table);
}

static struct slice setting_text(const struct s3_op *op) {
  const struct s3_replication *r = op->settings->replication;
  if (setting_section(op) == S3_SECTION_REPLICATION && r && r->rule_count == r->backup_count)
    return none;
  return op->settings->text[setting_section(op)];
}

static int setting_edit(void *arg, struct slice document, struct byte_writer *ret) {
  const struct s3_op *op = arg;
  const struct setting_change *change = op->state;
  if (http_header_find(op->req, REVISION_HEADER).data) {
    _cleanup_(s3_settings_unrefp) struct s3_settings *now = nullptr;
    const int err = document.len ? s3_settings_parse(document, op->bucket.dialect, &now) : 0;
    const struct slice text = now ? now->text[setting_section(op)] : none;
    if (err < 0) return err;
    /* An earlier round of this change may have stored it. */
    if (!revision_is_expected(op->req, revision_of(none, text)) && !slice_eq(text, change->text))
      return ERR_PRECONDITION;
  }
  if (setting_section(op) == S3_SECTION_REPLICATION)
    return s3_replication_client_edit(op, document, change->text, ret);
  return s3_settings_edit(document, setting_section(op), change->text, ret);
}

static void setting_stored(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  const struct s3_setting *setting = op->route->setting;
  const struct setting_change *change = op->state;
  if (err < 0) {
    s3_answer_error(op, err == ERR_TOO_LARGE ? S3E_MAX_MESSAGE_LENGTH : s3_op_error(op, err, true));
  } else if (setting->needs_versioning && info->versioning != VERSIONING_ENABLED) {
    bucket_set_versioning(op->s3->objects, slice_str(op->bucket_name), VERSIONING_ENABLED, nullptr,
                          setting_stored, op);
  } else {
    if (setting->headers && change->text.data) setting->headers(op, change->text);
    revision_answer(op->req, revision_of(none, change->text));
    s3_answer(op, change->status, none);
  }
}

/* Stores a copy of `text`, or removes the section if it is empty, and answers. */
static void setting_store(struct s3_op *op, struct slice text, int status) {
  struct setting_change *change = s3_op_state_new(op, sizeof *change + text.len);
  if (!change) return;
  change->status = status;
  if (text.len > 0) {
    memcpy(change->bytes, text.data, text.len);
    change->text = slice_of(change->bytes, text.len);
  }
  bucket_settings_change(op->s3->objects, &op->bucket, setting_edit, setting_stored, op);
}

static void setting_put_body(struct s3_op *op, struct slice body) {
  const struct s3_setting *setting = op->route->setting;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  enum s3_error refused = setting->parse(op, body, &w);
  struct slice text = slice_of(w.data, w.len);
  if (!refused && setting->parse == s3_replication_take)
    refused = s3_authorize_replication(op, text);
  int status = setting->put_no_content ? 204 : 200;
  if (refused == S3E_NOT_IMPLEMENTED && !setting->section)
    s3_answer_not_offered(op);
  else if (refused)
    s3_answer_refusal(op, refused);
  else if (w.failed)
    s3_answer_error(op, S3E_SLOW_DOWN);
  else if (!setting->section || (setting->skip_unchanged && slice_eq(text, setting_text(op)) &&
                                 revision_is_expected(op->req, revision_of(none, text))))
    s3_answer(op, status, none);
  else
    setting_store(op, text, status);
}

void s3_bucket_setting_put(struct s3_op *op) {
  s3_body_read(op, op->route->setting->body_bytes_max, setting_put_body);
}

void s3_bucket_setting_get(struct s3_op *op) {
  const struct s3_setting *setting = op->route->setting;
  struct slice text = setting_text(op);
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  revision_answer(op->req, revision_of(none, text));
  if (text.data && setting->headers) text = setting->headers(op, text);
  if (!text.data && setting->absent) {
    s3_answer_error(op, setting->absent);
  } else if (!text.data && setting->empty) {
    xml_begin(&w, setting->empty);
    xml_close(&w, setting->empty);
    s3_answer_xml(op, &w);
  } else if (setting->write) {
    setting->write(op, text, &w);
    s3_answer_xml(op, &w);
  } else {
    http_header_add(op->req, "Content-Type",
                    setting->json ? "application/json" : "application/xml");
    s3_answer(op, 200, text);
  }
}

void s3_bucket_setting_delete(struct s3_op *op) {
  if (setting_text(op).data || !revision_is_expected(op->req, revision_of(none, none)))
    setting_store(op, none, 204);
  else
    s3_answer(op, 204, none);
}
