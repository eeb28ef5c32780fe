/* minio.c: `kofn minio check` and `kofn minio remove`. */
#include <ftw.h>

#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/server/server.h"
#include "server/minio/move/remove.h"

#define HELP "run `kofn help minio` for usage"
#define LONG_DOWNTIME_S 3600
#define OPEN_DIRECTORIES_MAX 16

/* ---- check ---- */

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

static int forecast_print(const struct move_forecast *f, const struct map_pool *pool) {
  const double downtime_s = f->has_hard_disks ? f->hard_disk_downtime_s : f->ssd_downtime_s;
  struct sentence s = {""};
  printf("data: %s with %s, for a pool of %u+%u\n",
         plural_words((long long)f->versions, "version").text,
         bytes_words((long long)f->bytes).text, pool->profile.k, pool->profile.m);
  sentence_add_estimate(&s, (long long)downtime_s);
  sentence_add(&s, " on %s, within a factor of two",
               f->has_hard_disks ? "hard disks" : "SATA SSDs");
  if (!f->has_hard_disks) {
    sentence_add(&s, "; on hard disks it would be ");
    sentence_add_estimate(&s, (long long)f->hard_disk_downtime_s);
  }
  printf("downtime: %s\n", s.text);
  cmd_report_new(json_pack("{s:I, s:I, s:b, s:I, s:I}", "versions", (json_int_t)f->versions,
                           "bytes", (json_int_t)f->bytes, "fits", f->fits, "findings",
                           (json_int_t)f->findings, "downtime_seconds", (json_int_t)downtime_s));
  if (downtime_s > LONG_DOWNTIME_S || !f->fits) import_recommend();
  if (!f->fits)
    puts("`kofn server` would refuse these directories, because the data does not fit twice.");
  else if (f->findings)
    printf(
        "`kofn server` would ask for a confirmation code. Items that it would not migrate: %llu; "
        "see above.\n",
        (unsigned long long)f->findings);
  else
    puts(
        "`kofn server` would migrate everything without a question, unless the copy finds damaged "
        "bytes.");
  return f->fits && !f->findings ? CMD_OK : CMD_FAILED;
}

int minio_check_print(struct move *m) {
  const struct move_forecast f = move_check(m);
  if (f.kind == FORECAST_COPY) return forecast_print(&f, &m->map->pools[m->map->pool_default]);
  if (f.kind == FORECAST_REFUSAL) puts("`kofn server` would refuse these directories; see above.");
  if (f.kind == FORECAST_MIGRATED)
    puts(
        "kofn has migrated these directories already. After a roll-back, `kofn server` itself "
        "names the conflicts before it copies.");
  return f.kind == FORECAST_REFUSAL ? CMD_FAILED : CMD_REFUSED;
}

static int entry_remove(const char *path, const struct stat *st, int type, struct FTW *at) {
  return remove(path);
}

int cmd_minio_check(const struct cmd_args *a) {
  const char *tmp = getenv("TMPDIR");
  struct path dir = path_in(tmp && tmp[0] ? tmp : "/var/tmp", "kofn-check-XXXXXX");
  if (!mkdtemp(dir.text))
    return cmd_fail(CAUSE_REFUSED,
                    "kofn minio: cannot create %s: %s; TMPDIR names another directory", dir.text,
                    err_words(-errno));
  const int status = server_main(a, dir.text);
  nftw(dir.text, entry_remove, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
  return status;
}

/* ---- remove ---- */

static void finding_print(const struct removal_finding *f) {
  struct sentence s = {""};
  if (f->kind == REMOVAL_REFUSED) {
    advice_print(HELP, "kofn minio: nothing is removed: %s", f->why);
  } else if (f->kind == REMOVAL_FAILED) {
    advice_print(HELP, "kofn minio: %s: %s; `kofn minio remove` resumes from here", f->path,
                 f->why);
  } else {
    sentence_add(&s, "%s: %s%s", f->kind == REMOVAL_FORCED_KEY ? "forced" : "kept",
                 f->kind == REMOVAL_KEPT_DIR ? "" : "object ", f->path);
    if (f->version_id) sentence_add(&s, ", version %s", f->version_id);
    sentence_add(&s, ": %s", f->why);
    puts(s.text);
  }
}

static void result_print(const struct removal_result *r, bool force) {
  const json_int_t before = r->bytes_before, left = r->bytes_left;
  cmd_report_new(json_pack("{s:I, s:I}", "bytes_before", before, "bytes_left", left));
  if (left == 0)
    printf("MinIO's files are removed; they took %s.\n", bytes_words(before).text);
  else
    printf(
        "MinIO's files of the verified objects are removed, which frees %s. The items above stay "
        "with MinIO's settings, and take %s.\n",
        bytes_words(MAX(before - left, 0)).text, bytes_words(left).text);
  if (r->tally.leftovers || (left && r->tally.has_unmigrated_settings && !force))
    puts(
        "Once kofn has all that you need of the leftovers, locks, users and settings listed above, "
        "run `kofn minio remove --force`.");
  if (r->tally.kept_keys || r->tally.unjudged)
    puts(
        "MinIO's files may have the only copy of the objects that are kept. If you need none, "
        "delete their directories on every drive, and run this command again.");
  if (r->foreign)
    printf("Links and files that are not MinIO's stay in its buckets' directories: %llu.\n",
           (unsigned long long)r->foreign);
}

int cmd_minio_remove(const struct cmd_args *a) {
  const struct removal_options options = {.address = a->address,
                                          .endpoint = a->endpoint,
                                          .cacert = a->cacert,
                                          .force = a->force,
                                          .trusts_record = move_options_from_env().trusts_record,
                                          .found = finding_print,
                                          .differs = import_finding_print};
  struct removal_result result;
  const int status = removal_run(&options, &result);
  if (result.end == REMOVAL_NO_FILES) puts("This host has no record of any MinIO files.");
  if (result.end == REMOVAL_SWEPT) result_print(&result, options.force);
  return status;
}
