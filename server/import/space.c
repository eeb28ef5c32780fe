/* space.c: judges whether the counted buckets fit into kofn.
 *
 * On MinIO's own disks they need not fit all at once, because each finished bucket is then removed
 * from MinIO. Both sides count without compression. MinIO may refuse to delete locked versions. */
#include "config/base/alloc.h"
#include "server/import/run.h"

/* --finish lists the source again for the copy and for the comparison, which also asks kofn about
 * each version. The factors are measured with small objects. */
constexpr double PAUSE_PER_COUNT = 2.5;
constexpr double PAUSE_MS_PER_VERSION = 0.8;
constexpr double PAUSE_MS_MIN = 1000;

static long long pause_seconds(const json_t *counted) {
  return (long long)((PAUSE_MS_MIN + PAUSE_PER_COUNT * (double)number_of(counted, "ms") +
                      PAUSE_MS_PER_VERSION * (double)number_of(counted, "versions")) /
                     1000);
}

static json_t *bytes_held(const struct import_run *r) {
  json_auto_t *use = cmd_ask_ok(r->o->address, "GET", "/admin/v1/quota");
  json_t *held = json_object(), *bucket;
  size_t i;
  json_array_foreach(json_object_get(use, "buckets"), i, bucket) {
    json_object_set(held, text_of(bucket, "name"), json_object_get(bucket, "bytes"));
  }
  return held;
}

static void order_report(struct import_run *r, const struct import_step *steps, size_t count) {
  json_t *order = json_array();
  if (count)
    import_report_summary(r, "",
                          "kofn shares its disks with MinIO. In this order, import each "
                          "bucket with --bucket, end it with --finish, and remove it from MinIO:");
  for (size_t i = 0; i < count; i++) {
    const char *bucket = steps[i].bucket;
    const long long pause_s = pause_seconds(json_object_get(r->counted, bucket));
    struct sentence pause = {""};
    sentence_add_estimate(&pause, pause_s);
    import_report_summary(
        r, nullptr, "%3zu. %s: %s to copy; its writers pause for %s%s", i + 1, bucket,
        bytes_words(steps[i].needed_bytes).text, pause.text,
        import_bucket_is_locked(r, bucket) ? "; its object lock may keep it in MinIO" : "");
    json_array_append_new(order, json_pack("{s:s, s:I, s:I}", "bucket", bucket, "needed_bytes",
                                           steps[i].needed_bytes, "pause_seconds", pause_s));
  }
  r->result.more = json_pack("{s:o}", "order", order);
}

_waits_ struct import_space import_space_plan(struct import_run *r, bool one_by_one) {
  const double k = (double)number_of(r->beside_minio, "k"),
               m = (double)number_of(r->beside_minio, "m");
  const double freed_per_byte = one_by_one ? import_minio_overhead(r) * k / (k + m) : 0;
  _cleanup_free_ struct import_step *steps =
      xcalloc(json_object_size(r->counted) + 1, sizeof *steps);
  json_auto_t *held = bytes_held(r);
  const char *bucket;
  json_t *counted;
  size_t count = 0;
  json_object_foreach(r->counted, bucket, counted) {
    const long long bytes = number_of(counted, "bytes");
    steps[count++] = (struct import_step){
        bucket, MAX(bytes - number_of(held, bucket), 0),
        import_bucket_is_locked(r, bucket) ? 0 : (long long)((double)bytes * freed_per_byte)};
  }
  const struct import_space space =
      import_space_judge(json_object_get(r->status, "summary"), import_steps_sort(steps, count));
  if (one_by_one) order_report(r, steps, space.verdict == IMPORT_DOES_NOT_FIT ? 0 : count);
  return space;
}
