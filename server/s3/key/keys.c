/* keys.c: see keys.h. */
#include "server/s3/key/keys.h"

#include "server/s3/dialect/behaviour.h"
#include "server/s3/key/slashes.h"
#include "server/s3/request/answer.h"
#include "storage/object/upload/upload.h"

#define KEY_RUNS_MAX 64 /* in one loop; anyone can cause one, and fibers are limited */

bool s3_key_may_change(const struct bucket_info *bucket, struct slice key) {
  return key.len > 0 && key.data[0] == '/' && key.len <= OBJECT_KEY_BYTES_MAX &&
         s3_behaviour(bucket->dialect)->drops_leading_slashes;
}

/* ---- what is stored ---- */

static void key_found(void *wait, struct object_get *get, int err, const struct row *row) {
  if (err == 0) object_get_close(get);
  fiber_done(wait, err == 0 || err == ERR_NO_SUCH_KEY ? row != nullptr : err);
}

_waits_ int s3_key_is_stored(struct s3 *s3, const struct bucket_info *bucket, struct slice key) {
  static const struct object_get_ops ops = {key_found};
  struct object_get *get;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(&wait, object_get_start(s3->objects, bucket, key, false, &ops, &wait, &get));
}

static void upload_found(void *wait, int err, const struct row *row) {
  fiber_done(wait, err == 0 || err == ERR_NO_SUCH_KEY ? err == 0 : err);
}

/* Returns 1 if the request names an open upload of this key, or else 0 or an error. */
static _waits_ int has_upload(struct s3_op *op, struct slice key) {
  struct id128 id;
  if (!op->route->param || strcmp(op->route->param, "uploadId") != 0 ||
      hex_decode(s3_param(op, "uploadId"), id.bytes, sizeof id.bytes) < 0)
    return 0;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(
      &wait, upload_find_start(op->s3->objects, &op->bucket, key, &id, upload_found, &wait));
}

/* ---- one key ---- */

/* Writes MinIO's spelling of a key, without its empty segments and ".", but with a trailing slash.
 * `out` has room for key.len bytes. Returns the length, or ERR_INVALID if nothing is left, or for
 * "." in a key that comes from a URL's path. ".." and a final "." are always invalid: they could
 * leave the prefix that a form's policy has signed. */
static int key_spell(struct slice key, bool from_path, uint8_t *out) {
  size_t len = 0;
  for (size_t at = 0; at < key.len;) {
    const uint8_t *start = key.data + at, *slash = memchr(start, '/', key.len - at);
    const struct slice segment = slice_of(start, slash ? (size_t)(slash - start) : key.len - at);
    const bool is_dot = slice_eq(segment, SLICE_LIT("."));
    if (slice_eq(segment, SLICE_LIT("..")) || (is_dot && (from_path || !slash))) return ERR_INVALID;
    at += segment.len + 1;
    if (segment.len == 0 || is_dot) continue;
    if (len > 0) out[len++] = '/';
    memcpy(out + len, segment.data, segment.len);
    len += segment.len;
  }
  if (len == 0) return ERR_INVALID;
  if (key.data[key.len - 1] == '/') out[len++] = '/';
  return (int)len;
}

static int key_clean(struct slice *key, bool from_path) {
  uint8_t clean[OBJECT_KEY_BYTES_MAX];
  const int len = key_spell(*key, from_path, clean);
  if (len < 0) return len;
  key->len = (size_t)len;
  memcpy((uint8_t *)key->data, clean, key->len);
  return 0;
}

_waits_ int s3_key_normalise(struct s3 *s3, const struct bucket_info *bucket, struct slice *key) {
  if (!s3_key_may_change(bucket, *key)) return 0;
  const int slashes = s3_slashes_decide(s3, bucket, true);
  if (slashes != S3_SLASHES_DROPPED) return MIN(slashes, 0);
  const int stored = s3_key_is_stored(s3, bucket, *key);
  return stored != 0 ? MIN(stored, 0) : key_clean(key, false);
}

/* The console, and kofn of any release when it copies, take their keys from lists. They must never
 * get or delete x for a missing /x. The header needs no signature, because it can only make a
 * request fail. */
static bool means_exact_keys(const struct s3_op *op) {
  return op->is_relayed ||
         slice_starts_with(http_header_find(op->req, "user-agent"), SLICE_LIT("kofn/"));
}

/* A repeat of this request would be valid for another key too. It is not if it names a version, or
 * if it leaves a delete marker, which keeps the key stored. */
static bool removes_by_key(const struct s3_op *op, struct slice version) {
  if (strcmp(op->route->name, "DeleteObject") != 0 && strcmp(op->route->name, "DeleteObjects") != 0)
    return false;
  return version.len ? slice_eq(version, SLICE_LIT("null"))
                     : op->bucket.versioning == VERSIONING_OFF;
}

/* Once a stored /x is gone, it means x. A client that repeats its DELETE would then lose x too. */
static _waits_ int check_no_twin(struct s3_op *op, struct slice key) {
  uint8_t clean[OBJECT_KEY_BYTES_MAX];
  const int len = key_spell(key, op->route->on == S3_ON_OBJECT, clean);
  const int twin =
      len < 0 ? 0 : s3_key_is_stored(op->s3, &op->bucket, slice_of(clean, (size_t)len));
  return twin > 0 ? ERR_REFUSED : twin;
}

_waits_ int s3_key_drop_slashes(struct s3_op *op, struct slice *key, struct slice version) {
  if (!s3_key_may_change(&op->bucket, *key)) return 0;
  int stored = has_upload(op, *key);
  if (stored == 0) stored = s3_key_is_stored(op->s3, &op->bucket, *key);
  if (stored > 0 && removes_by_key(op, version) && !means_exact_keys(op))
    return check_no_twin(op, *key);
  if (stored != 0) return MIN(stored, 0);
  return means_exact_keys(op) ? ERR_INVALID : key_clean(key, op->route->on == S3_ON_OBJECT);
}

bool s3_key_is_refusal(int err) {
  return err == ERR_INVALID || err == ERR_REFUSED;
}

enum s3_error s3_key_error(struct s3_op *op, int err) {
  if (err == ERR_REFUSED) return s3_refuse(op, S3E_INVALID_BUCKET_STATE, S3_KEY_HAS_TWIN);
  if (err != ERR_INVALID) return s3_op_error(op, err, true);
  op->refusal =
      "This bucket drops the leading slashes of keys. Send the key without them, and without the "
      "segments . and ..";
  return S3E_INVALID_ARGUMENT;
}

/* ---- for a request ---- */

struct keys_run {
  struct s3_op *op;
  int (*work)(void *arg);
  void (*done)(void *arg, int err);
  void *arg;
  int err;
  struct env_timer soon;
  struct list link; /* in s3->keys_waiting */
};

static _waits_ void run_fiber(void *arg) {
  struct keys_run *r = arg;
  if (!r->op->gone) r->err = r->work(r->arg);
  env_timer_start(fiber_env(), &r->soon, 0);
}

static void run_next(struct s3 *s3) {
  if (s3->keys_running == KEY_RUNS_MAX || list_empty(&s3->keys_waiting)) return;
  struct list *first = list_pop_front(&s3->keys_waiting);
  struct keys_run *r = container_of(first, struct keys_run, link);
  s3->keys_running++;
  if (fiber_start(s3->objects->env, nullptr, "keys", run_fiber, r) == 0) return;
  r->err = ERR_SLOW_DOWN;
  env_timer_start(s3->objects->env, &r->soon, 0);
}

static void run_report(struct env_timer *timer) {
  struct keys_run *r = container_of(timer, struct keys_run, soon);
  r->op->s3->keys_running--;
  run_next(r->op->s3);
  r->done(r->arg, r->op->gone ? ERR_CLIENT_GONE : r->err);
  free(r);
}

void s3_keys_run(struct s3_op *op, int (*work)(void *arg), void (*done)(void *arg, int err),
                 void *arg) {
  struct keys_run *r = xcalloc(1, sizeof *r);
  *r = (struct keys_run){op, work, done, arg, .soon.fire = run_report};
  if (!op->s3->keys_waiting.next) list_init(&op->s3->keys_waiting);
  list_push_back(&op->s3->keys_waiting, &r->link);
  run_next(op->s3);
}

static bool only_reads(const struct s3_op *op) {
  return op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD;
}

static _waits_ int need_key(void *arg) {
  struct s3_op *op = arg;
  const int slashes = s3_slashes_decide(op->s3, &op->bucket, !only_reads(op));
  if (slashes != S3_SLASHES_DROPPED) return MIN(slashes, 0);
  const int err = s3_key_drop_slashes(op, &op->key, s3_param(op, "versionId"));
  if (!s3_key_is_refusal(err)) return err;
  op->key_refusal = err;
  return 0;
}

static _waits_ int need_prefix(void *arg) {
  struct s3_op *op = arg;
  const struct slice sent = s3_param(op, "prefix");
  const int len = key_spell(sent, true, op->key_bytes);
  if (len < 0) return 0;
  const int slashes = s3_slashes_decide(op->s3, &op->bucket, false);
  if (slashes != S3_SLASHES_DROPPED) return MIN(slashes, 0);
  const int stored = s3_prefix_has_uploads(op->s3, &op->bucket, sent);
  if (stored != 0) return MIN(stored, 0);
  op->sent_prefix = sent;
  for (struct s3_param *p = op->params.items; p < op->params.items + op->params.count; p++)
    if (slice_eq(p->name, SLICE_LIT("prefix"))) p->value = slice_of(op->key_bytes, (size_t)len);
  return 0;
}

static void need_done(void *arg, int err) {
  struct s3_op *op = arg;
  if (err < 0)
    s3_answer_refusal(op, s3_key_error(op, err));
  else
    op->after_key(op);
}

void s3_key_need(struct s3_op *op, void (*next)(struct s3_op *op)) {
  const bool lists = op->key.len == 0 && strcmp(op->route->name, "ListMultipartUploads") == 0;
  op->after_key = next;
  if (!s3_key_may_change(&op->bucket, lists ? s3_param(op, "prefix") : op->key) || op->import.on ||
      (only_reads(op) && means_exact_keys(op)))
    next(op);
  else
    s3_keys_run(op, lists ? need_prefix : need_key, need_done, op);
}

static _waits_ int admit_import(void *arg) {
  struct s3_op *op = arg;
  return s3_slashes_admit_import(op->s3, &op->bucket);
}

static void admit_done(void *arg, int err) {
  struct s3_op *op = arg;
  if (err != ERR_REFUSED)
    need_done(op, err);
  else
    s3_answer_refusal(
        op,
        s3_refuse(
            op, S3E_INVALID_REQUEST,
            "This bucket takes /x for x. Run `kofn bucket set %s --leading-slashes keep` first.",
            op->bucket_name));
}

static bool only_removes(const struct s3_op *op) {
  return op->req->method == HTTP_M_DELETE && (op->route->param || s3_param(op, "versionId").data);
}

void s3_key_admit(struct s3_op *op, void (*next)(struct s3_op *op)) {
  op->after_key = next;
  if (op->import.on && !only_removes(op) && s3_key_may_change(&op->bucket, op->key))
    s3_keys_run(op, admit_import, admit_done, op);
  else
    need_done(op, op->key_refusal);
}
