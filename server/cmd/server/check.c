/* check.c: `kofn minio check` runs the steps of a first start that come before the copy. Its
 * private host has its drives in a temporary directory, so the volumes are only read. */
#include <ftw.h>
#include <sys/mman.h>
#include <uv.h>

#include "config/config.h"
#include "server/client/answer.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"
#include "storage/drive/store/rotation.h"

#define LONG_DOWNTIME_S 3600
#define START_S 2
#define OPEN_DIRECTORIES_MAX 16

/* What the copy costs on the busiest disk. docs/reference/performance.md has the method. */
struct disk_cost {
  const char *name;
  double version_s, bytes_per_second;
};
static const struct disk_cost hard_disk = {"hard disks", 0.04, 90e6};
static const struct disk_cost ssd = {"SATA SSDs", 0.0007, 300e6};

/* Each disk gives its share of the bytes, and takes its share of the chunks. */
static double downtime_s(const struct attempt *a, const struct disk_cost *cost, double count_s) {
  const struct map_pool *pool = &a->move->map->pools[a->move->map->pool_default];
  const struct copy_progress *all = &a->shared->counted;
  const double passes = (1 + (double)pool->n / pool->profile.k) / a->move->volumes->count;
  /* The copy walks the keys again, so it cannot be faster than the count. */
  return START_S + MAX((double)all->versions * cost->version_s, 2 * count_s) +
         (double)all->bytes * passes / cost->bytes_per_second;
}

static void import_recommend(void) {
  puts(
      "To avoid that, set up kofn on other disks or machines, and import while MinIO serves:\n"
      "  export KOFN_IMPORT_ACCESS_KEY=\"$MINIO_ROOT_USER\" "
      "KOFN_IMPORT_SECRET_KEY=\"$MINIO_ROOT_PASSWORD\"\n"
      "  kofn import --from http://MINIO:9000 --plan\n"
      "  kofn import --from http://MINIO:9000\n"
      "Then stop the clients that write, and before you point them to kofn, run:\n"
      "  kofn import --from http://MINIO:9000 --delete\n"
      "  kofn import --from http://MINIO:9000 --verify");
}

/* Returns whether the downtime is long. */
static bool downtime_print(const struct attempt *a, double count_s) {
  const struct dirs *volumes = a->move->volumes;
  const struct disk_cost *cost = &ssd;
  struct sentence s = {""};
  for (unsigned i = 0; cost == &ssd && i < volumes->count; i++)
    if (rotation_find(volumes->paths[i], a->move->config->drive.rotational)) cost = &hard_disk;
  const double seconds = downtime_s(a, cost, count_s);
  sentence_add_estimate(&s, (long long)seconds);
  printf("downtime: %s on %s, within a factor of two", s.text, cost->name);
  if (cost == &ssd) {
    s.text[0] = 0;
    sentence_add_estimate(&s, (long long)downtime_s(a, &hard_disk, count_s));
    printf("; on hard disks it would be %s", s.text);
  }
  putchar('\n');
  return seconds > LONG_DOWNTIME_S;
}

static int verdict_print(const struct attempt *a, bool fits, double count_s) {
  const struct map_pool *pool = &a->move->map->pools[a->move->map->pool_default];
  const uint64_t findings = a->shared->findings.count;
  struct sentence s = {""};
  sentence_add_count(&s, (long long)a->shared->counted.versions, "version");
  printf("data: %s with %s, for a pool of %u+%u\n", s.text,
         bytes_words((long long)a->shared->counted.bytes).text, pool->profile.k, pool->profile.m);
  if (downtime_print(a, count_s) || !fits) import_recommend();
  if (!fits)
    puts("`kofn server` would refuse these directories, because the data does not fit twice.");
  else if (findings)
    printf(
        "`kofn server` would ask for a confirmation code. Items that it would not migrate: %llu; "
        "see above.\n",
        (unsigned long long)findings);
  else
    puts(
        "`kofn server` would migrate everything without a question, unless the copy finds damaged "
        "bytes.");
  return fits && !findings ? CMD_OK : CMD_FAILED;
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

static int attempt_check(struct attempt *a) {
  const uint64_t began_ns = uv_hrtime();
  const struct child count = child_start(a, "count", count_run);
  volumes_survey(a);
  int status = step_wait(a, count, nullptr);
  const double count_s = (double)(uv_hrtime() - began_ns) / 1e9;
  if (status != CMD_OK || attempt_is_stopping(a)) return CMD_REFUSED;
  const bool fits = space_suffices(a, &a->shared->to_copy);
  status = plan_run(a);
  if (attempt_is_stopping(a) || a->host_refused) return CMD_REFUSED;
  if (status == CMD_OK) return verdict_print(a, fits, count_s);
  puts("`kofn server` would refuse these directories; see above.");
  return CMD_FAILED;
}

int move_check(struct move *m) {
  json_auto_t *buckets = json_object();
  struct attempt a = {m, .buckets_on_disk = buckets, .only_checks = true};
  move_record_load(m->volumes, &a.record);
  const bool has_served = a.record.served;
  move_record_free(&a.record);
  if (has_served) {
    puts(
        "kofn has migrated these directories already. After a roll-back, `kofn server` itself "
        "names the conflicts before it copies.");
    return CMD_REFUSED;
  }
  move_record_load(&(struct dirs){0}, &a.record);
  attempt_share(&a);
  const int status = attempt_check(&a);
  munmap(a.shared, sizeof *a.shared);
  move_record_free(&a.record);
  return status;
}

static int entry_remove(const char *path, const struct stat *st, int type, struct FTW *at) {
  return remove(path);
}

int cmd_minio_check(const struct cmd_args *a) {
  const char *tmp = getenv("TMPDIR");
  struct path dir = path_in(tmp && tmp[0] ? tmp : "/var/tmp", "kofn-check-XXXXXX");
  if (!mkdtemp(dir.text)) {
    fprintf(stderr, "kofn minio: cannot create %s: %s; TMPDIR names another directory\n", dir.text,
            err_words(-errno));
    return CMD_REFUSED;
  }
  const int status = server_main(a, dir.text);
  nftw(dir.text, entry_remove, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
  return status;
}
