/* list_buckets.c: ListBuckets. */

#include "config/util/decimal.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/bucket/region.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/list.h"
#include "server/s3/request/owner.h"

#define SERVICE_BUCKETS_MAX 10000 /* of one answer, as in S3 */

/* The handler reads pages of all buckets until it has found one more of the caller's than the
 * limit. Only then does it send a continuation token. */
struct service_list {
  struct byte_writer out;
  struct slice prefix, region; /* len 0: every one */
  bool tells_region;
  unsigned limit, found;
  char last[S3_BUCKET_NAME_MAX + 1];  /* of the answer */
  char after[S3_BUCKET_NAME_MAX + 1]; /* what was read so far */
};

static bool service_shows(struct s3_op *op, const struct bucket_info *bucket) {
  const struct service_list *l = op->state;
  if (l->region.len > 0 && !slice_eq(l->region, s3_region_of(op, bucket))) return false;
  return s3_may_know_bucket(op, bucket);
}

static void service_list_answer(struct s3_op *op, bool truncated) {
  struct service_list *l = op->state;
  struct byte_writer w = l->out; /* `l` ends with the op */
  const bool of_all = l->prefix.len + l->region.len + s3_param(op, "continuation-token").len == 0;
  if (l->found == 0 && of_all && !op->is_relayed && !s3_may_list_no_buckets(op)) {
    byte_writer_free(&w);
    s3_op_note_reason(op, "no policy allows s3:ListAllMyBuckets, or the list of some bucket");
    s3_answer_error(op, S3E_ACCESS_DENIED);
    return;
  }
  xml_close(&w, "Buckets");
  if (truncated) xml_text(&w, "ContinuationToken", slice_str(l->last));
  if (l->prefix.len > 0) xml_text(&w, "Prefix", l->prefix);
  xml_close(&w, "ListAllMyBucketsResult");
  s3_answer_xml(op, &w);
}

static void service_list_add(struct s3_op *op, const struct bucket_info *bucket) {
  struct service_list *l = op->state;
  memcpy(l->last, bucket->name, sizeof l->last);
  l->found++;
  xml_open(&l->out, "Bucket", nullptr);
  xml_text(&l->out, "Name", slice_str(bucket->name));
  xml_time(&l->out, "CreationDate", bucket->created_ms);
  if (l->tells_region) xml_text(&l->out, "BucketRegion", s3_region_of(op, bucket));
  xml_close(&l->out, "Bucket");
}

static void service_list_page(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                              bool truncated) {
  struct s3_op *op = arg;
  struct service_list *l = op->state;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  if (err < 0) {
    byte_writer_free(&l->out);
    s3_answer_error(op, s3_op_error(op, err, true));
    return;
  }
  for (unsigned i = 0; i < count; i++) {
    memcpy(l->after, buckets[i].name, sizeof l->after);
    if (!service_shows(op, &buckets[i])) continue;
    if (l->found == l->limit) { /* there is another of the caller's: the next answer's */
      service_list_answer(op, true);
      return;
    }
    service_list_add(op, &buckets[i]);
  }
  if (!truncated || count == 0)
    service_list_answer(op, false);
  else
    bucket_list(op->s3->objects, slice_str(l->after), l->prefix, S3_LIST_KEYS_MAX,
                service_list_page, op);
}

/* Without the parameter the limit is the most that an answer holds. */
static int parse_limit(struct slice text, unsigned *ret) {
  uint64_t v = 0;
  *ret = SERVICE_BUCKETS_MAX;
  if (!text.data) return 0;
  if (text.len > 10 || !parse_decimal(text, &v) || v == 0) return ERR_INVALID;
  *ret = (unsigned)MIN(v, (uint64_t)SERVICE_BUCKETS_MAX);
  return 0;
}

void s3_service_list(struct s3_op *op) {
  unsigned limit;
  struct slice max = s3_param(op, "max-buckets"), token = s3_param(op, "continuation-token");
  struct slice prefix = s3_param(op, "prefix"), region = s3_param(op, "bucket-region");
  if (parse_limit(max, &limit) < 0) {
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT, "max-buckets is a number from 1 to 10000.");
    return;
  }
  if (token.len > OBJECT_KEY_BYTES_MAX || prefix.len > OBJECT_KEY_BYTES_MAX) {
    s3_answer_error(op, S3E_INVALID_ARGUMENT);
    return;
  }
  struct service_list *l = s3_op_state_new(op, sizeof *l);
  if (!l) return;
  *l = (struct service_list){.limit = limit, .prefix = prefix, .region = region};
  l->tells_region = max.len > 0 || token.len > 0 || prefix.len > 0 || region.len > 0;
  l->out.max = S3_ANSWER_BYTES_MAX;
  xml_begin(&l->out, "ListAllMyBucketsResult");
  s3_owner_write(&l->out, op, "Owner", op->identity->principal->canonical_id);
  xml_open(&l->out, "Buckets", nullptr);
  bool sees_all = op->identity->principal->is_root && region.len == 0;
  bucket_list(op->s3->objects, token, prefix,
              sees_all ? MIN(limit + 1, S3_LIST_KEYS_MAX) : S3_LIST_KEYS_MAX, service_list_page,
              op);
}
