/* quota.c: `mc quota`, the quota of a bucket's bytes. A quota of objects stays as it is. */
#include "server/json/member.h"
#include "server/minio/admin/handlers.h"
#include "storage/object/quota/limits.h"

/* Returns the bytes that the body asks for, where 0 means no quota; or -1. Older clients call them
 * "quota", and newer ones "size". */
static json_int_t bytes_asked(const json_t *body) {
  static const char *const names[] = {"size", "quota"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    const json_t *value = json_object_get(body, names[i]);
    const json_int_t bytes = json_integer_value(value);
    if (value && (!json_is_integer(value) || bytes < 0 || bytes > (json_int_t)1 << 62)) return -1;
    if (bytes) return bytes;
  }
  return 0;
}

/* Fills call->op->bucket. */
static _waits_ bool bucket_find(struct madmin_call *call) {
  struct object_layer *o = &call->worker->objects;
  const struct slice name = slice_str(madmin_param(call, "bucket"));
  const int err = s3_bucket_name_valid(name) ? await_bucket_lookup_anew(o, name, &call->op->bucket)
                                             : ERR_NO_SUCH_BUCKET;
  if (err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING)
    return madmin_refuse(call, MADMIN_NO_SUCH_BUCKET, "The specified bucket does not exist");
  return err == 0 || madmin_fail(call, err);
}

static void limits_done(void *wait, int err, struct limits *limits) {
  if (err == 0) *(struct limits **)((struct fiber_wait *)wait)->result = limits;
  fiber_done(wait, err);
}

_waits_ bool madmin_quota_get(struct madmin_call *call) {
  const struct bucket_info *bucket = &call->op->bucket;
  _cleanup_free_ struct limits *limits = nullptr;
  if (!bucket_find(call)) return false;
  struct fiber_wait wait = FIBER_WAIT(&limits);
  const int err = fiber_await(
      &wait, limits_read_start(&call->worker->objects, bucket->owner, limits_done, &wait));
  if (err < 0) return madmin_fail(call, err);
  const struct bucket_limit *limit = limits_find(limits, &bucket->uuid);
  const uint64_t most = limit ? limit->most.of[QUOTA_BYTES] : QUOTA_NONE;
  const json_int_t bytes = most == QUOTA_NONE ? 0 : (json_int_t)most;
  return madmin_answer(call, json_pack("{s:I, s:I, s:s*}", "quota", bytes, "size", bytes,
                                       "quotatype", most == QUOTA_NONE ? nullptr : "hard"));
}

_waits_ bool madmin_quota_set(struct madmin_call *call) {
  const struct bucket_info *bucket = &call->op->bucket;
  if (!madmin_read(call)) return false;
  const json_int_t bytes = bytes_asked(call->body);
  const char *type = text_of(call->body, "quotatype");
  if (bytes < 0)
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                         "a quota is a number of bytes up to 4096 PiB");
  if ((type[0] && strcmp(type, "hard") != 0) || real_of(call->body, "rate") > 0 ||
      real_of(call->body, "requests") > 0)
    return madmin_refuse(call, MADMIN_NOT_IMPLEMENTED,
                         "kofn offers only a hard quota of bytes here");
  if (!bucket_find(call)) return false;

  struct limits_edit edit = {.bucket = bucket->uuid, .most = QUOTA_UNLIMITED};
  edit.sets[QUOTA_BYTES] = true;
  if (bytes) edit.most.of[QUOTA_BYTES] = (uint64_t)bytes;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  const int err = fiber_await(
      &wait, limits_change_start(&call->worker->objects, bucket->owner, &edit, fiber_done, &wait));

  char document[32] = "bytes=none";
  if (bytes) snprintf(document, sizeof document, "bytes=%" JSON_INTEGER_FORMAT, bytes);
  const struct admin_change change = {"SetBucketQuota", slice_str(bucket->name),
                                      .document = document};
  if (err == 0 || err == ERR_UNKNOWN_OUTCOME)
    admin_audit(call->worker, call->op->req, err ? "perhaps changed" : "changed", &change);
  if (err == ERR_TOO_LARGE)
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                         "the quotas of one user cover at most %d buckets", LIMITS_BUCKETS_MAX);
  return err < 0 ? madmin_fail(call, err) : madmin_answer_empty(call, 200);
}
