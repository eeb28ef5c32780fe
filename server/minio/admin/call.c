/* call.c: see call.h.
 *
 * Keys are derived in libuv's thread pool, which nothing else uses. On the CPU threads they would
 * hold up the stripes of PUTs. */
#include "server/minio/admin/call.h"

#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/identity/policy/minio_json.h"
#include "server/s3/request/answer.h"

#define WORDS_BYTES 1024

static const struct {
  int status;
  const char *code;
  const char
      *phrase; /* by which clients tell a missing entry from a failure; our words follow it */
} errors[] = {
    [MADMIN_ACCESS_DENIED] = {403, "AccessDenied"},
    [MADMIN_ACTION_NOT_ALLOWED] = {403, "XMinioIAMActionNotAllowed"},
    [MADMIN_ALREADY_APPLIED] = {400, "XMinioAdminPolicyChangeAlreadyApplied"},
    [MADMIN_BAD_JSON] = {400, "XMinioAdminConfigBadJSON"},
    [MADMIN_GROUP_NOT_EMPTY] = {400, "XMinioAdminGroupNotEmpty"},
    [MADMIN_INVALID_ARGUMENT] = {400, "XMinioAdminInvalidArgument"},
    [MADMIN_KEY_NOT_ELIGIBLE] = {403, "XMinioInvalidIAMCredentials"},
    [MADMIN_KEY_TAKEN] = {400, "XMinioIAMServiceAccountNotAllowed"},
    [MADMIN_MALFORMED_POLICY] = {400, "XMinioMalformedIAMPolicy"},
    [MADMIN_NOT_IMPLEMENTED] = {501, "NotImplemented"},
    [MADMIN_NO_SUCH_BUCKET] = {404, "NoSuchBucket"},
    [MADMIN_NO_SUCH_GROUP] = {404, "XMinioAdminNoSuchGroup", "The specified group does not exist."},
    [MADMIN_NO_SUCH_KEY] = {404, "XMinioInvalidIAMCredentials",
                            "The specified service account is not found"},
    [MADMIN_NO_SUCH_POLICY] = {404, "XMinioAdminNoSuchPolicy", "The canned policy does not exist."},
    [MADMIN_NO_SUCH_USER] = {404, "XMinioAdminNoSuchUser", "The specified user does not exist."},
    [MADMIN_POLICY_IN_USE] = {400, "XMinioIAMPolicyInUse"},
    [MADMIN_UNAVAILABLE] = {503, "ServiceUnavailable"},
    [MADMIN_VERSION_MISMATCH] = {426, "XMinioAdminVersionMismatch"},
};

static atomic_uint derivations;

static void writer_wipe(struct byte_writer *w) {
  if (w->data) explicit_bzero(w->data, w->len);
  byte_writer_free(w);
}

static int writer_take_json(const char *bytes, size_t len, void *arg) {
  struct byte_writer *w = arg;
  put_bytes(w, slice_of(bytes, len));
  return w->failed ? -1 : 0;
}

static bool writer_put_json(struct byte_writer *w, const json_t *doc) {
  return doc && json_dump_callback(doc, writer_take_json, w, JSON_COMPACT) == 0;
}

/* ---- plain answers ---- */

static void call_end(struct madmin_call *call, int status, struct slice body) {
  struct s3_op *op = call->op;
  json_decref(call->query);
  json_decref(call->body);
  json_decref(call->kept);
  explicit_bzero(call, sizeof *call);
  if (body.len) http_header_add(op->req, "Content-Type", "application/json");
  if (status == 503) http_header_add(op->req, "Retry-After", "1");
  s3_answer(op, status, body);
}

void madmin_answer_empty(struct madmin_call *call, int status) {
  call_end(call, status, (struct slice){NULL, 0});
}

void madmin_refuse(struct madmin_call *call, enum madmin_error error, const char *fmt, ...) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ADMIN_TEXT_BYTES_MAX};
  char words[WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(words, sizeof words, fmt, args);
  va_end(args);
  const char *phrase = errors[error].phrase;
  json_t *message = phrase ? admin_words("%s (%s)", phrase, words) : admin_text(words);
  json_t *doc = json_pack("{s:s, s:o, s:s}", "Code", errors[error].code, "Message", message,
                          "RequestId", call->op->req->id);
  const bool whole = writer_put_json(&w, doc);
  json_decref(doc);
  call->op->log.error_code = errors[error].code;
  call_end(call, errors[error].status, slice_of(w.data, whole ? w.len : 0));
}

void madmin_deny(struct madmin_call *call, const char *why) {
  s3_op_note_reason(call->op, why);
  /* mc asks for the keys of all users first, and after exactly these words for the caller's. */
  if (madmin_param(call, "all")[0])
    madmin_refuse(call, MADMIN_ACCESS_DENIED, "Access Denied.");
  else
    madmin_refuse(call, MADMIN_ACCESS_DENIED, "Access Denied: %s", why);
}

void madmin_fail(struct madmin_call *call, int err) {
  call->op->log.cause = err;
  madmin_refuse(call, MADMIN_UNAVAILABLE, "%s", err_words(err));
}

void madmin_answer(struct madmin_call *call, json_t *doc) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ADMIN_ANSWER_BYTES_MAX};
  const bool whole = writer_put_json(&w, doc);
  json_decref(doc);
  if (whole)
    call_end(call, 200, slice_of(w.data, w.len));
  else
    madmin_fail(call, -ENOMEM);
}

/* ---- the key of an envelope ---- */

static void derive_run(uv_work_t *work) {
  struct madmin_call *call = container_of(work, struct madmin_call, derivation);
  call->derivation_err = envelope_derive(&call->key, slice_str(call->op->identity->secret_key));
}

static void derive_done(uv_work_t *work, int status) {
  struct madmin_call *call = container_of(work, struct madmin_call, derivation);
  const int err = status < 0 ? ERR_CLIENT_GONE : call->derivation_err;
  atomic_fetch_sub(&derivations, 1);
  call->op->running.cancel = NULL;
  call->has_key = err == 0;
  if (err < 0)
    madmin_fail(call, err);
  else
    call->with_key(call);
}

static void derive_cancel(struct s3_op *op) {
  struct madmin_call *call = op->state;
  (void)uv_cancel((uv_req_t *)&call->derivation);
}

static void derive(struct madmin_call *call, madmin_step *with_key) {
  call->with_key = with_key;
  if (atomic_fetch_add(&derivations, 1) < MADMIN_DERIVATIONS_MAX &&
      uv_queue_work(&call->worker->loop, &call->derivation, derive_run, derive_done) == 0) {
    call->op->running.cancel = derive_cancel;
    return;
  }
  atomic_fetch_sub(&derivations, 1);
  call->op->log.throttled = true;
  madmin_refuse(call, MADMIN_UNAVAILABLE, "too many encrypted admin requests wait; try again");
}

/* ---- encrypted answers ---- */

static void answer_with_key(struct madmin_call *call) {
  _cleanup_(writer_wipe) struct byte_writer plain = {.max = ADMIN_ANSWER_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer sealed = {.max = ADMIN_ANSWER_BYTES_MAX};
  uint8_t nonce[ENVELOPE_NONCE_LEN];
  env_random(call->worker->objects.env, nonce, sizeof nonce);
  if (writer_put_json(&plain, call->body) &&
      envelope_seal(&call->key, nonce, slice_of(plain.data, plain.len), &sealed) == 0)
    call_end(call, 200, slice_of(sealed.data, sealed.len));
  else
    madmin_fail(call, -ENOMEM);
}

void madmin_answer_encrypted(struct madmin_call *call, json_t *doc) {
  json_decref(call->body);
  call->body = doc;
  if (call->has_key) {
    answer_with_key(call);
    return;
  }
  call->key.suite = ENVELOPE_ARGON2ID_AES_GCM; /* Every client knows this one. */
  env_random(call->worker->objects.env, call->key.salt, sizeof call->key.salt);
  derive(call, answer_with_key);
}

/* ---- the request ---- */

static void read_json(struct madmin_call *call, struct slice text) {
  const struct slice mark = SLICE_LIT("\xEF\xBB\xBF"); /* mc sends a policy's file as it is. */
  json_error_t why = {.line = 1, .text = "an object is expected"};
  if (slice_starts_with(text, mark)) text = slice_of(text.data + mark.len, text.len - mark.len);
  if (text.len) call->body = minio_json_load(text, &why);
  if (json_is_object(call->body))
    call->next(call);
  else if (text.len && memchr(text.data, 0, text.len))
    madmin_refuse(call, MADMIN_BAD_JSON, "the body looks like UTF-16; save the file as UTF-8");
  else
    madmin_refuse(call, MADMIN_BAD_JSON, "the body is no JSON object: line %d: %s", why.line,
                  call->body ? "it is a list" : why.text);
}

static void read_with_key(struct madmin_call *call) {
  _cleanup_(writer_wipe) struct byte_writer plain = {.max = MADMIN_BODY_BYTES_MAX};
  int err = envelope_open(&call->key, call->op->whole_body.verified, &plain);
  if (err == 0)
    read_json(call, slice_of(plain.data, plain.len));
  else if (err == ERR_INVALID)
    madmin_refuse(call, MADMIN_BAD_JSON, "the secret key of the request does not decrypt its body");
  else
    madmin_fail(call, err);
}

void madmin_read(struct madmin_call *call, madmin_step *next) {
  call->next = next;
  read_json(call, call->op->whole_body.verified);
}

void madmin_read_encrypted(struct madmin_call *call, madmin_step *next) {
  call->next = next;
  if (call->body)
    next(call);
  else if (envelope_head(call->op->whole_body.verified, &call->key) == 0)
    derive(call, read_with_key);
  else
    madmin_refuse(call, MADMIN_BAD_JSON, "the body must be encrypted as mc does it");
}

/* Returns false if the parameter is not text. */
static bool query_add(json_t *query, const struct s3_param *p) {
  if (memchr(p->value.data, 0, p->value.len)) return false;
  const char *name = (const char *)p->name.data;
  if (!json_object_getn(query, name, p->name.len))
    json_object_setn_new(query, name, p->name.len, json_array());
  return json_array_append_new(json_object_getn(query, name, p->name.len),
                               json_stringn((const char *)p->value.data, p->value.len)) == 0;
}

struct madmin_call *madmin_call_new(struct s3_op *op) {
  struct madmin_call *call = op->state = calloc(1, sizeof *call);
  if (!call) {
    s3_answer_error(op, S3E_SLOW_DOWN);
    return NULL;
  }
  call->op = op;
  call->worker = container_of(op->s3, struct worker, s3);
  call->query = json_object();
  call->kept = json_object();
  if (!call->query || !call->kept) {
    madmin_fail(call, -ENOMEM);
    return NULL;
  }
  for (unsigned i = 0; i < op->params.count; i++) {
    if (query_add(call->query, &op->params.items[i])) continue;
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "a parameter of the query is not text in UTF-8");
    return NULL;
  }
  return call;
}

const char *madmin_param(const struct madmin_call *call, const char *name) {
  const char *value = json_string_value(json_array_get(json_object_get(call->query, name), 0));
  return value ? value : "";
}

const char *madmin_text(const json_t *object, const char *name) {
  const char *value = json_string_value(json_object_get(object, name));
  return value ? value : "";
}
