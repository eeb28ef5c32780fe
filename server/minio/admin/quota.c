/* quota.c: `mc quota`, which is the quota of a bucket's bytes. A quota of objects stays as it is.
 *
 *   find the bucket -> read or change its owner's limits -> answer */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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

static void quota_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct madmin_call *call = arg;
  if (err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING) {
    madmin_refuse(call, MADMIN_NO_SUCH_BUCKET, "The specified bucket does not exist");
  } else if (err < 0) {
    madmin_fail(call, err);
  } else {
    call->op->bucket = *info;
    call->next(call);
  }
}

static void quota_find_bucket(struct madmin_call *call, madmin_step *next) {
  struct object_layer *o = &call->worker->objects;
  const struct slice name = slice_str(madmin_param(call, "bucket"));
  call->next = next;
  if (object_layer_level(o) < LEVEL_REPAIR)
    madmin_refuse(call, MADMIN_UNAVAILABLE,
                  "quotas begin when every host has been seen to run this release");
  else if (!s3_bucket_name_valid(name))
    quota_has_bucket(call, ERR_NO_SUCH_BUCKET, NULL);
  else
    bucket_lookup_anew(o, name, quota_has_bucket, call);
}

static void get_has_limits(void *arg, int err, struct limits *limits) {
  struct madmin_call *call = arg;
  if (err < 0) {
    madmin_fail(call, err);
    return;
  }
  const struct bucket_limit *limit = limits_find(limits, &call->op->bucket.uuid);
  const uint64_t most = limit ? limit->most.of[QUOTA_BYTES] : QUOTA_NONE;
  const json_int_t bytes = most == QUOTA_NONE ? 0 : (json_int_t)most;
  free(limits);
  madmin_answer(call, json_pack("{s:I, s:I, s:s*}", "quota", bytes, "size", bytes, "quotatype",
                                most == QUOTA_NONE ? NULL : "hard"));
}

static void get_has_bucket(struct madmin_call *call) {
  int err = limits_read_start(&call->worker->objects, call->op->bucket.owner, get_has_limits, call);
  if (err < 0) madmin_fail(call, err);
}

void madmin_quota_get(struct madmin_call *call) {
  quota_find_bucket(call, get_has_bucket);
}

static void set_done(void *arg, int err) {
  struct madmin_call *call = arg;
  const json_int_t bytes = bytes_asked(call->body);
  char document[32] = "bytes=none";
  if (bytes) snprintf(document, sizeof document, "bytes=%" JSON_INTEGER_FORMAT, bytes);
  const struct admin_change change = {"SetBucketQuota", slice_str(madmin_param(call, "bucket")),
                                      .document = document};
  if (err == 0 || err == ERR_UNKNOWN_OUTCOME)
    admin_audit(call->worker, call->op->req, err ? "perhaps changed" : "changed", &change);
  if (err == ERR_TOO_LARGE)
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "the quotas of one user cover at most %d buckets",
                  LIMITS_BUCKETS_MAX);
  else if (err < 0)
    madmin_fail(call, err);
  else
    madmin_answer_empty(call, 200);
}

static void set_has_bucket(struct madmin_call *call) {
  const struct bucket_info *bucket = &call->op->bucket;
  const json_int_t bytes = bytes_asked(call->body);
  struct limits_edit edit = {.bucket = bucket->uuid, .most = QUOTA_UNLIMITED};
  edit.sets[QUOTA_BYTES] = true;
  if (bytes) edit.most.of[QUOTA_BYTES] = (uint64_t)bytes;
  int err = limits_change_start(&call->worker->objects, bucket->owner, &edit, set_done, call);
  if (err < 0) set_done(call, err);
}

static void set_has_body(struct madmin_call *call) {
  const json_t *body = call->body;
  const char *type = madmin_text(body, "quotatype");
  if (bytes_asked(body) < 0)
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "a quota is a number of bytes up to 4096 PiB");
  else if ((type[0] && strcmp(type, "hard") != 0) ||
           json_number_value(json_object_get(body, "rate")) > 0 ||
           json_number_value(json_object_get(body, "requests")) > 0)
    madmin_refuse(call, MADMIN_NOT_IMPLEMENTED, "kofn offers only a hard quota of bytes here");
  else
    quota_find_bucket(call, set_has_bucket);
}

void madmin_quota_set(struct madmin_call *call) {
  madmin_read(call, set_has_body);
}
