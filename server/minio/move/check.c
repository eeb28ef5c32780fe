/* check.c: runs the steps of a first start that come before the copy, for `kofn minio check`. Its
 * private host has its drives in a temporary directory, so the volumes are only read. */
#include <sys/mman.h>
#include <uv.h>

#include "config/config.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"
#include "storage/drive/store/rotation.h"

#define START_S 2

/* What the copy costs on the busiest disk. docs/internals/measurements.md has the method. */
struct disk_cost {
  double version_s, bytes_per_second;
};
static const struct disk_cost hard_disk = {0.04, 90e6};
static const struct disk_cost ssd = {0.0007, 300e6};

/* Each disk gives its share of the bytes, and takes its share of the chunks. */
static double downtime_s(const struct attempt *a, const struct disk_cost *cost, double count_s) {
  const struct map_pool *pool = &a->move->map->pools[a->move->map->pool_default];
  const struct copy_progress *all = &a->shared->counted;
  const double passes = (1 + (double)pool->n / pool->profile.k) / a->move->volumes->count;
  /* The copy walks the keys again, so it cannot be faster than the count. */
  return START_S + MAX((double)all->versions * cost->version_s, 2 * count_s) +
         (double)all->bytes * passes / cost->bytes_per_second;
}

/* The host's audit lines and its throwaway key are of no interest unless it fails to start. */
static int plan_run(struct attempt *a) {
  char text[LOG_LINE_BYTES_MAX];
  a->move->config->drive.reserve_bytes = 0;
  a->host_output = memfd_create("log", MFD_CLOEXEC);
  const int status = steps_run_with_host(a, (step_fn *[]){transfer_plan, nullptr});
  if (a->host_output < 0) return status;
  const ssize_t len = a->host_refused ? pread(a->host_output, text, sizeof text, 0) : 0;
  if (len > 0) fwrite(text, 1, (size_t)len, stderr);
  close(a->host_output);
  return status;
}

static struct move_forecast attempt_check(struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  const uint64_t began_ns = uv_hrtime();
  const struct child count = child_start(a, "count", count_run);
  volumes_survey(a);
  int status = step_wait(a, count, nullptr);
  const double count_s = (double)(uv_hrtime() - began_ns) / 1e9;
  if (status != CMD_OK || attempt_is_stopping(a)) return (struct move_forecast){FORECAST_NONE};
  const bool fits = space_suffices(a, &a->shared->to_copy);
  status = plan_run(a);
  if (attempt_is_stopping(a) || a->host_refused) return (struct move_forecast){FORECAST_NONE};
  struct move_forecast f = {status == CMD_OK ? FORECAST_COPY : FORECAST_REFUSAL,
                            .versions = a->shared->counted.versions,
                            .bytes = a->shared->counted.bytes,
                            .findings = a->shared->findings.count,
                            .fits = fits,
                            .ssd_downtime_s = downtime_s(a, &ssd, count_s),
                            .hard_disk_downtime_s = downtime_s(a, &hard_disk, count_s)};
  for (unsigned i = 0; !f.has_hard_disks && i < volumes->count; i++)
    f.has_hard_disks = rotation_find(volumes->paths[i], a->move->config->drive.rotational);
  return f;
}

struct move_forecast move_check(struct move *m) {
  json_auto_t *buckets = json_object();
  struct attempt a = {m, .buckets_on_disk = buckets, .only_checks = true};
  move_record_load(m->volumes, &a.record);
  const bool has_served = a.record.served;
  move_record_free(&a.record);
  if (has_served) return (struct move_forecast){FORECAST_MIGRATED};
  move_record_load(&(struct dirs){0}, &a.record);
  attempt_share(&a);
  const struct move_forecast forecast = attempt_check(&a);
  munmap(a.shared, sizeof *a.shared);
  move_record_free(&a.record);
  return forecast;
}
