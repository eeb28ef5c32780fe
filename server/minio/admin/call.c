/* call.c: see call.h.
 *
 * Keys are derived in libuv's thread pool, which nothing else uses. On the CPU threads they would
 * hold up the stripes of PUTs. */
#include "server/minio/admin/call.h"

#include <stdarg.h>
#include <stdatomic.h>

#include "codec/sum/digest.h"
#include "config/base/invariant.h"
#include "config/base/text.h"
#include "server/identity/policy/minio_json.h"
#include "server/s3/request/answer.h"

#define ANSWER_KEY_USES 1000 /* far too few for two random nonces to be equal */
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

static int writer_take_json(const char *bytes, size_t len, void *arg) {
  struct byte_writer *w = arg;
  put_bytes(w, slice_of(bytes, len));
  return w->failed ? -1 : 0;
}

static bool writer_put_json(struct byte_writer *w, const json_t *doc) {
  return doc && json_dump_callback(doc, writer_take_json, w, JSON_COMPACT) == 0;
}

/* ---- plain answers ---- */

bool madmin_answer_empty(struct madmin_call *call, int status) {
  INVARIANT(call->status == 0); /* A handler must not go on after a refusal. */
  call->status = status;
  return true;
}

bool madmin_refuse(struct madmin_call *call, enum madmin_error error, const char *fmt, ...) {
  char words[WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(words, sizeof words, fmt, args);
  va_end(args);
  const char *phrase = errors[error].phrase;
  json_t *message = phrase ? admin_words("%s (%s)", phrase, words) : admin_text(words);
  json_auto_t *doc = json_pack("{s:s, s:o, s:s}", "Code", errors[error].code, "Message", message,
                               "RequestId", call->op->req->id);
  byte_writer_free(&call->answer);
  call->answer = (struct byte_writer){.max = ADMIN_TEXT_BYTES_MAX};
  if (!writer_put_json(&call->answer, doc)) call->answer.len = 0;
  call->op->log.error_code = errors[error].code;
  call->status = errors[error].status;
  return false;
}

bool madmin_deny(struct madmin_call *call, const char *why) {
  s3_op_note_reason(call->op, why);
  /* mc asks for the keys of all users first, and after exactly these words for the caller's. */
  if (madmin_param(call, "all")[0])
    return madmin_refuse(call, MADMIN_ACCESS_DENIED, "Access Denied.");
  return madmin_refuse(call, MADMIN_ACCESS_DENIED, "Access Denied: %s", why);
}

bool madmin_fail(struct madmin_call *call, int err) {
  call->op->log.cause = err;
  return madmin_refuse(call, MADMIN_UNAVAILABLE, "%s", err_words(err));
}

bool madmin_answer(struct madmin_call *call, json_t *doc) {
  const bool whole = writer_put_json(&call->answer, doc);
  json_decref(doc);
  return whole ? madmin_answer_empty(call, 200) : madmin_fail(call, -ENOMEM);
}

/* ---- encryption ---- */

struct derivation {
  struct madmin_call *call;
  struct fiber_wait wait;
  uv_work_t work;
  int err;
};

static void derive_run(uv_work_t *work) {
  struct derivation *d = container_of(work, struct derivation, work);
  d->err = envelope_derive(&d->call->key, slice_str(d->call->op->identity->secret_key));
}

static void derive_done(uv_work_t *work, int status) {
  struct derivation *d = container_of(work, struct derivation, work);
  d->call->op->running.cancel = nullptr;
  d->call->op->state = nullptr;
  fiber_done(&d->wait, status < 0 ? ERR_CLIENT_GONE : d->err);
}

static void derive_cancel(struct s3_op *op) {
  (void)uv_cancel(op->state);
}

static _waits_ bool derive(struct madmin_call *call) {
  struct derivation d = {call, FIBER_WAIT(nullptr)};
  if (atomic_fetch_add(&derivations, 1) >= MADMIN_DERIVATIONS_MAX ||
      uv_queue_work(&call->worker->loop, &d.work, derive_run, derive_done) != 0) {
    atomic_fetch_sub(&derivations, 1);
    call->op->log.throttled = true;
    return madmin_refuse(call, MADMIN_UNAVAILABLE,
                         "too many encrypted admin requests wait; try again");
  }
  call->op->state = &d.work;
  call->op->running.cancel = derive_cancel;
  const int err = fiber_await(&d.wait, 0);
  atomic_fetch_sub(&derivations, 1);
  call->has_key = err == 0;
  return call->has_key || madmin_fail(call, err);
}

/* A loop keeps the key of its last answer for the same secret. */
static _waits_ bool answer_key_find(struct madmin_call *call) {
  static thread_local struct {
    uint8_t secret_digest[SHA256_LEN];
    struct envelope_key key;
    unsigned uses_left;
  } last;
  uint8_t digest[SHA256_LEN];
  const char *secret = call->op->identity->secret_key;
  sha256(secret, strlen(secret), digest);
  if (last.uses_left && memcmp(digest, last.secret_digest, sizeof digest) == 0) {
    last.uses_left--;
    call->key = last.key;
    return true;
  }
  call->key.suite = ENVELOPE_ARGON2ID_AES_GCM; /* Every client knows this one. */
  env_random(fiber_env(), call->key.salt, sizeof call->key.salt);
  if (!derive(call)) return false;
  memcpy(last.secret_digest, digest, sizeof digest);
  last.key = call->key;
  last.uses_left = ANSWER_KEY_USES;
  return true;
}

_waits_ bool madmin_answer_encrypted(struct madmin_call *call, json_t *doc) {
  _cleanup_(record_text_free) struct byte_writer plain = {.max = ADMIN_ANSWER_BYTES_MAX};
  uint8_t nonce[ENVELOPE_NONCE_LEN];
  const bool whole = writer_put_json(&plain, doc);
  json_decref(doc);
  if (!whole) return madmin_fail(call, -ENOMEM);
  if (!call->has_key && !answer_key_find(call)) return false;
  env_random(fiber_env(), nonce, sizeof nonce);
  const int err = envelope_seal(&call->key, nonce, slice_of(plain.data, plain.len), &call->answer);
  return err < 0 ? madmin_fail(call, err) : madmin_answer_empty(call, 200);
}

/* ---- the request ---- */

static bool read_json(struct madmin_call *call, struct slice text) {
  json_error_t why = {.line = 1, .text = "an object is expected"};
  text = text_skip_bom(text); /* mc sends a policy's file as it is. */
  if (text.len) call->body = minio_json_load(text, &why);
  if (json_is_object(call->body)) return true;
  return madmin_refuse(call, MADMIN_BAD_JSON, "the body is not a JSON object: line %d: %s",
                       why.line, call->body ? "it is a list" : why.text);
}

bool madmin_read(struct madmin_call *call) {
  return read_json(call, call->op->whole_body.verified);
}

_waits_ bool madmin_read_encrypted(struct madmin_call *call) {
  _cleanup_(record_text_free) struct byte_writer plain = {.max = MADMIN_BODY_BYTES_MAX};
  if (call->body) return true;
  if (envelope_head(call->op->whole_body.verified, &call->key) < 0)
    return madmin_refuse(call, MADMIN_BAD_JSON, "the body must be encrypted as mc does it");
  if (!derive(call)) return false;
  const int err = envelope_open(&call->key, call->op->whole_body.verified, &plain);
  if (err == ERR_INVALID)
    return madmin_refuse(call, MADMIN_BAD_JSON,
                         "the secret key of the request does not decrypt its body");
  return err < 0 ? madmin_fail(call, err) : read_json(call, slice_of(plain.data, plain.len));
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

bool madmin_call_begin(struct madmin_call *call, struct s3_op *op) {
  *call = (struct madmin_call){op, container_of(op->s3, struct worker, s3),
                               alloc_checked(json_object()), .answer.max = ADMIN_ANSWER_BYTES_MAX};
  for (unsigned i = 0; i < op->params.count; i++)
    if (!query_add(call->query, &op->params.items[i]))
      return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                           "a parameter of the query is not text in UTF-8");
  return true;
}

void madmin_call_end(struct madmin_call *call) {
  struct s3_op *op = call->op;
  INVARIANT(call->status >= 400 || (call->status != 0 && op->log.authorized));
  if (call->answer.len) http_header_add(op->req, "Content-Type", "application/json");
  if (call->status == 503) http_header_add(op->req, "Retry-After", "1");
  s3_answer(op, call->status, slice_of(call->answer.data, call->answer.len));
  byte_writer_free(&call->answer);
  json_decref(call->query);
  json_decref(call->body);
  explicit_bzero(call, sizeof *call);
}

const char *madmin_param(const struct madmin_call *call, const char *name) {
  const char *value = json_string_value(json_array_get(json_object_get(call->query, name), 0));
  return value ? value : "";
}
