/* post.c: PostObject: a browser's form. Reads the fields, then streams the file.
 *
 *   fields -> who signed the policy -> what the policy allows -> may they put it -> object_put
 *
 * Nothing of the request but its form says who sent it: the form's policy is signed, or the form is
 * anonymous. The file is the put's body (post_body_ops): its length is unknown until it has ended.
 * Source: Amazon S3 API reference, "POST Object". */
#include <stdlib.h>

#include "codec/sum/checksum.h"
#include "server/http/token.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/empty_headers.h"
#include "server/s3/format/form.h"
#include "server/s3/format/form_policy.h"
#include "server/s3/format/schema.h"
#include "server/s3/format/tags.h"
#include "server/s3/key/keys.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/virtual_host.h"

#define POST_PIECE_BYTES 16384u

struct post_op {
  struct s3_op *op;
  struct form form;
  struct form_policy policy;
  struct sigv4_policy signature;
  uint8_t document[FORM_POLICY_BYTES_MAX];
  /* what was read of the request and not fed yet */
  uint8_t piece[POST_PIECE_BYTES];
  struct slice left;
  bool reading, ended;
  /* the put's read of the file */
  struct body body;
  struct env_timer kick;
  uint8_t *dst;
  size_t want, got;
  body_cb cb; /* NULL: no read goes on */
  void *arg;
  bool cancelled;
  uint64_t size;
  bool too_small, too_large, bad_sum;
  /* The checksum of the file. */
  bool has_sum, sum_sent;
  enum checksum_kind sum_kind;
  uint8_t sum[CHECKSUM_LEN_MAX];
  char sum_text[CHECKSUM_TEXT_MAX + 1]; /* known when the file has ended */
};

static struct env *post_env(const struct post_op *p) {
  return p->op->s3->objects->env;
}

static void post_refuse(struct s3_op *op, enum s3_error e, const char *words) {
  http_close_after(op->req); /* the rest of the form is not read */
  s3_answer_error_words(op, e, words);
}

/* ---- the file as a body ---- */

static void post_pump(struct post_op *p);

static void post_file_read(void *arg, int err, size_t n) {
  struct post_op *p = arg;
  p->reading = false;
  if (err == 0) {
    p->left = slice_of(p->piece, n);
    p->ended = n < sizeof p->piece;
  }
  if (err < 0 && p->cb) {
    body_cb cb = TAKE(p->cb);
    cb(p->arg, err, 0);
    return;
  }
  post_pump(p);
}

static void post_file_done(struct post_op *p, int err) {
  body_cb cb = TAKE(p->cb);
  if (err == 0) p->size += p->got;
  if (err == 0 && p->size > p->policy.max) {
    p->too_large = true;
    err = ERR_BODY_LONG;
  }
  if (err == 0 && p->got < p->want && p->size < p->policy.min) {
    p->too_small = true;
    err = ERR_BODY_INVALID;
  }
  cb(p->arg, err, err < 0 ? 0 : p->got);
}

/* Gives the put what is there; reads more where that is not enough. */
static void post_pump(struct post_op *p) {
  struct form *f = &p->form;
  if (!p->cb || p->reading) return;
  if (p->cancelled) {
    post_file_done(p, ERR_CANCELLED);
    return;
  }
  size_t n;
  int err = form_feed(f, &p->left, p->dst + p->got, p->want - p->got, &n);
  p->got += n;
  if (err < 0) {
    post_file_done(p, ERR_BODY_INVALID);
  } else if (p->got == p->want || f->state == FORM_DONE) {
    post_file_done(p, 0);
  } else if (p->ended) {
    post_file_done(p, ERR_BODY_SHORT);
  } else {
    p->reading = true;
    struct body *from = p->op->source;
    from->ops->read(from, p->piece, sizeof p->piece, post_file_read, p);
  }
}

static void post_kicked(struct env_timer *t) {
  post_pump(container_of(t, struct post_op, kick));
}

static void post_body_read(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct post_op *p = container_of(b, struct post_op, body);
  p->dst = dst;
  p->want = len;
  p->got = 0;
  p->cb = cb;
  p->arg = arg;
  env_timer_start(post_env(p), &p->kick, 0);
}

static void post_body_cancel(struct body *b) {
  struct post_op *p = container_of(b, struct post_op, body);
  p->cancelled = true;
  p->op->source->ops->cancel(p->op->source);
  if (!p->reading && p->cb) env_timer_start(post_env(p), &p->kick, 0);
}

static size_t post_body_await(struct body *b, struct body_want want, body_cb cb, void *arg) {
  struct body *from = container_of(b, struct post_op, body)->op->source;
  return from->ops->await ? from->ops->await(from, want, cb, arg) : BODY_ALL_ARRIVED;
}

static const struct body_ops post_body_ops = {
    .read = post_body_read, .cancel = post_body_cancel, .await = post_body_await};

/* ---- the answer ---- */

static bool post_redirects(struct slice url) {
  return slice_starts_with(url, SLICE_LIT("http://")) ||
         slice_starts_with(url, SLICE_LIT("https://"));
}

static void post_answer(struct post_op *p, const struct object_put_result *r) {
  struct s3_op *op = p->op;
  _cleanup_(byte_writer_free) struct byte_writer location = {.max = 4 * HTTP_HEAD_BYTES_MAX};
  struct slice url = form_field(&p->form, "success_action_redirect");
  struct slice status = form_field(&p->form, "success_action_status");
  if (!url.data) url = form_field(&p->form, "redirect");
  http_header_addf(op->req, "ETag", "\"%s\"", r->etag);
  s3_op_note_size(op, r->size);
  s3_sse_answer(op);
  s3_version_written(op, r->keep, &r->op_id);
  if (url.data && post_redirects(url)) {
    put_bytes(&location, url);
    put_u8(&location, memchr(url.data, '?', url.len) ? '&' : '?');
    put_bytes(&location, SLICE_LIT("bucket="));
    put_url(&location, slice_str(op->bucket_name), false);
    put_bytes(&location, SLICE_LIT("&key="));
    put_url(&location, op->key, false);
    put_bytes(&location, SLICE_LIT("&etag=%22"));
    put_url(&location, slice_str(r->etag), false);
    put_bytes(&location, SLICE_LIT("%22"));
  } else {
    s3_location(op, &location);
    url.data = nullptr;
  }
  struct slice where =
      location.failed ? (struct slice){nullptr, 0} : slice_of(location.data, location.len);
  if (where.data) http_header_add_slice(op->req, SLICE_LIT("Location"), where);
  if (p->has_sum) {
    http_header_add(op->req, checksum_header(p->sum_kind), p->sum_text);
    http_header_add(op->req, S3_CHECKSUM_TYPE, "FULL_OBJECT");
  }
  if (url.data) {
    s3_answer(op, 303, (struct slice){nullptr, 0});
  } else if (slice_eq(status, SLICE_LIT("201"))) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
    xml_prolog(&w);
    xml_open(&w, "PostResponse", nullptr);
    xml_text(&w, "Location", where);
    xml_text(&w, "Bucket", slice_str(op->bucket_name));
    xml_text(&w, "Key", op->key);
    xml_etag(&w, "ETag", slice_str(r->etag));
    xml_close(&w, "PostResponse");
    http_header_add(op->req, "Content-Type", "application/xml");
    s3_answer(op, 201, slice_of(w.data, w.failed ? 0 : w.len));
  } else {
    s3_answer(op, slice_eq(status, SLICE_LIT("200")) ? 200 : 204, (struct slice){nullptr, 0});
  }
}

static void post_done(void *arg, const struct object_put_result *r) {
  struct s3_op *op = arg;
  struct post_op *p = op->state;
  op->running.put = nullptr;
  env_timer_stop(post_env(p), &p->kick);
  if (r->err == 0) {
    post_answer(p, r);
    return;
  }
  enum s3_error e = s3_op_error(op, r->err, false);
  if (p->too_small) e = S3E_ENTITY_TOO_SMALL;
  if (r->err == ERR_BODY_INVALID && !p->too_small) e = S3E_MALFORMED_POST;
  if (r->err == ERR_BODY_SHORT) e = S3E_MALFORMED_POST;
  if (p->bad_sum) e = S3E_CHECKSUM_MISMATCH;
  post_refuse(op, e, p->too_large ? "The file is larger than the policy allows." : nullptr);
}

static int post_ended(void *arg, const struct object_put_sums *sums) {
  struct post_op *p = ((struct s3_op *)arg)->state;
  p->bad_sum =
      p->sum_sent && !digest_equal(sums->of[p->sum_kind], p->sum, checksum_len(p->sum_kind));
  if (p->has_sum) checksum_encode(p->sum_kind, sums->of[p->sum_kind], p->sum_text);
  return p->bad_sum ? ERR_BAD_DIGEST : 0;
}

/* ---- what is stored ---- */

static enum s3_error post_tags(struct post_op *p) {
  struct s3_op *op = p->op;
  struct slice xml = form_field(&p->form, "tagging");
  if (!xml.data) return S3E_NONE;
  enum s3_error refused = s3_schema_check(xml, op->refusal_text);
  if (refused) return s3_refuse_words(op, refused, op->refusal_text);
  struct s3_tags tags = {.max = S3_OBJECT_TAGS_MAX};
  refused = s3_tags_from_xml(&tags, xml) < 0 ? s3_tags_error(&tags) : s3_attrs_add_tags(op, &tags);
  return s3_refuse_words(op, refused, tags.words);
}

/* Reads the field that carries the file's checksum, if the form has one. */
static enum s3_error post_checksum_read(struct post_op *p) {
  for (unsigned i = 0; i < p->form.field_count; i++) {
    if (!s3_checksum_is_unknown(p->form.fields[i].name)) continue;
    p->op->refusal = S3_CHECKSUM_UNKNOWN;
    return S3E_INVALID_REQUEST;
  }
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct slice text = form_field(&p->form, checksum_header(kind));
    if (!text.data) continue;
    if (p->sum_sent || checksum_decode(kind, text, p->sum) < 0)
      return s3_refuse_words(p->op, S3E_INVALID_REQUEST, "One checksum, in base64, may be sent.");
    p->sum_sent = true;
    p->sum_kind = kind;
  }
  return S3E_NONE;
}

static enum s3_error post_checksum(struct post_op *p) {
  struct s3_op *op = p->op;
  p->sum_kind = S3_CHECKSUM_DEFAULT;
  enum s3_error refused = post_checksum_read(p);
  p->has_sum = p->sum_sent || s3_checksum_default_wanted(op);
  if (refused || !p->has_sum) return refused;
  return s3_attrs_add(op, slice_str(checksum_header(p->sum_kind)),
                      slice_of(p->sum_text, checksum_text_len(p->sum_kind)));
}

/* Field names become header names, so they must be valid as such. */
static bool post_names_ok(const struct form *f) {
  for (unsigned i = 0; i < f->field_count; i++) {
    struct slice name = f->fields[i].name;
    if (name.len == 0) return false;
    for (size_t j = 0; j < name.len; j++)
      if (!http_is_token(name.data[j])) return false;
  }
  return true;
}

static enum s3_error post_collect(struct post_op *p) {
  struct s3_op *op = p->op;
  struct slice field = form_field(&p->form, "acl"), acl = {nullptr, 0};
  if (!post_names_ok(&p->form))
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT, "A field's name is not a valid header name.");
  enum s3_error refused =
      field.data && !s3_acl_is_ignored(op) ? s3_acl_canned(s3_acls_of(op), field, &acl) : 0;
  if (!refused)
    refused = s3_attrs_collect(op, p->form.fields, p->form.field_count,
                               S3_ATTRS_META | S3_ATTRS_CLASS | S3_ATTRS_RETAIN);
  if (!refused) refused = s3_acl_attach(op, acl);
  if (!refused) refused = post_tags(p);
  return refused ? refused : post_checksum(p);
}

static void post_put(struct s3_op *op) {
  struct post_op *p = op->state;
  enum s3_error refused = op->key_refusal ? s3_key_error(op, op->key_refusal) : post_collect(p);
  if (refused) {
    post_refuse(op, refused, op->refusal);
    return;
  }
  p->body = (struct body){.ops = &post_body_ops, .length = BODY_LENGTH_UNKNOWN};
  p->kick.fire = post_kicked;
  struct object_put_args args = {.bucket = &op->bucket,
                                 .key = op->key,
                                 .kind = ROW_PUT,
                                 .body = &p->body,
                                 .attrs = op->write.attrs,
                                 .attr_count = op->write.attr_count,
                                 .sums = p->has_sum ? 1u << p->sum_kind : 0,
                                 .body_ended = post_ended};
  s3_sse_put(op, &args);
  if (s3_change_put(s3_change_by(op, op->key, S3_EVENT_POST), &args, post_done, op,
                    &op->running.put) < 0)
    post_refuse(op, S3E_SLOW_DOWN, nullptr);
}

/* ---- who, and whether the policy allows it ---- */

/* The policy was held against the fields as they were sent. */
static void post_authorize(struct s3_op *op) {
  struct post_op *p = op->state;
  p->form.field_count = s3_empty_drop(p->form.fields, p->form.field_count);
  op->authorize.fields = p->form.fields;
  op->authorize.field_count = p->form.field_count;
  s3_authorize(op, post_put);
}

static void post_signed(struct s3_op *op) {
  struct post_op *p = op->state;
  op->log.signed_in = true;
  int len = base64_decode(p->signature.policy, p->document, sizeof p->document);
  struct form_policy_args args = {.document = slice_of(p->document, (size_t)MAX(len, 0)),
                                  .fields = p->form.fields,
                                  .field_count = p->form.field_count,
                                  .bucket = slice_str(op->bucket_name),
                                  .key = op->key,
                                  .now_wall_ms = env_wall_ms(post_env(p)),
                                  .lenient = s3_behaviour(op->bucket.dialect)->is_lenient,
                                  .key_may_be_cleaned = s3_key_may_change(&op->bucket, op->key)};
  enum s3_error refused = form_policy_check(&args, &p->policy);
  if (refused)
    post_refuse(op, refused, p->policy.words);
  else
    s3_key_need(op, post_authorize);
}

/* Sets the key, with ${filename} filled in. */
static enum s3_error post_key(struct post_op *p) {
  static const char mark[] = "${filename}";
  struct s3_op *op = p->op;
  struct slice text = form_field(&p->form, "key"), file = p->form.file_name;
  size_t len = 0;
  if (!text.data || text.len == 0)
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT, "The form has no field named 'key'.");
  while (text.len > 0) {
    bool here = slice_starts_with(text, slice_str(mark));
    struct slice part = here ? file : slice_of(text.data, 1);
    size_t used = here ? strlen(mark) : 1;
    if (part.len > sizeof op->key_bytes - len) return S3E_KEY_TOO_LONG;
    if (part.len) memcpy(op->key_bytes + len, part.data, part.len);
    len += part.len;
    text = slice_of(text.data + used, text.len - used);
  }
  op->key = slice_of(op->key_bytes, len);
  if (len > 0 && !memchr(op->key_bytes, 0, len)) return S3E_NONE;
  op->refusal = "The key is empty, or contains a NUL byte.";
  return S3E_INVALID_ARGUMENT;
}

static void post_fields_complete(struct post_op *p) {
  struct s3_op *op = p->op;
  const struct form *f = &p->form;
  enum s3_error refused = post_key(p);
  if (refused) {
    post_refuse(op, refused, op->refusal);
    return;
  }
  p->signature = (struct sigv4_policy){.policy = form_field(f, "policy"),
                                       .algorithm = form_field(f, "x-amz-algorithm"),
                                       .credential = form_field(f, "x-amz-credential"),
                                       .date = form_field(f, "x-amz-date"),
                                       .signature = form_field(f, "x-amz-signature"),
                                       .access_key_id = form_field(f, "awsaccesskeyid"),
                                       .signature_v2 = form_field(f, "signature"),
                                       .token = form_field(f, "x-amz-security-token")};
  const struct sigv4_policy *s = &p->signature;
  bool claims = s->policy.data || s->algorithm.data || s->credential.data || s->signature.data ||
                s->access_key_id.data || s->signature_v2.data;
  p->policy = (struct form_policy){.max = UINT64_MAX};
  if (claims) s3_auth_policy(op, s, post_signed);
  /* The form is anonymous. */
  else
    s3_key_need(op, post_authorize);
}

/* ---- the fields ---- */

static void post_read(struct post_op *p);

static void post_was_read(void *arg, int err, size_t n) {
  struct s3_op *op = arg;
  struct post_op *p = op->state;
  size_t none;
  if (err < 0 || op->gone) {
    post_refuse(op, op->gone ? S3E_INTERNAL : s3_op_error(op, err, false), nullptr);
    return;
  }
  p->left = slice_of(p->piece, n);
  p->ended = n < sizeof p->piece;
  err = form_feed(&p->form, &p->left, nullptr, 0, &none);
  if (err == 0 && p->form.state == FORM_FILE)
    post_fields_complete(p);
  else if (err == ERR_NOT_FOUND)
    post_refuse(op, S3E_INVALID_ARGUMENT,
                "A form must have exactly one file, in a field named 'file'.");
  else if (err == ERR_TOO_LARGE)
    post_refuse(op, S3E_MAX_POST_FIELDS, nullptr);
  else if (err < 0 || p->ended)
    post_refuse(op, S3E_MALFORMED_POST, nullptr);
  else
    post_read(p);
}

static void post_read(struct post_op *p) {
  struct body *from = p->op->source;
  from->ops->read(from, p->piece, sizeof p->piece, post_was_read, p->op);
}

void s3_object_post(struct s3_op *op) {
  struct post_op *p = calloc(1, sizeof *p);
  if (!p) {
    post_refuse(op, S3E_SLOW_DOWN, nullptr);
    return;
  }
  p->op = op;
  op->state = p;
  if (form_begin(&p->form, http_header_find(op->req, "content-type")) < 0) {
    s3_detail(op, "Condition", SLICE_LIT("Content-Type"));
    post_refuse(op, S3E_PRECONDITION, "POST of an object is multipart/form-data with a boundary.");
  } else if (!op->req->has_body) {
    post_refuse(op, S3E_MALFORMED_POST, nullptr);
  } else {
    post_read(p);
  }
}
