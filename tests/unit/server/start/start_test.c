/* start_test.c: what `kofn server DIR...` makes of its directories, variables and options. */
#include "server/start/start.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/files/move_record.h"
#include "server/minio/settings/minio_value.h"
#include "server/volumes/volumes.h"

static char work[] = "/tmp/kofn-start-XXXXXX";
static struct config_error error;
static struct config *config;
static struct dirs dirs;

/* Each test has a process of its own, with an empty environment and directory. */
static void enter(void) {
  cr_assert(mkdtemp(work) && chdir(work) == 0 && clearenv() == 0);
  setenv("container", "test", 1);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at) {
  return remove(path);
}

static void leave(void) {
  config_free(config);
  dirs_free(&dirs);
  nftw(work, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(start, .init = enter, .fini = leave);

static void file_write(const char *path, const char *text) {
  FILE *f = fopen(path, "w");
  cr_assert(f && fputs(text, f) >= 0 && fclose(f) == 0);
}

static int start(const char *path, const char *address) {
  char *dir = (char *)path;
  static struct start_notes notes;
  config_free(TAKE(config));
  dirs_free(&dirs);
  struct minio_stored stored;
  int err = start_config(
      &(struct start_options){&dir, 1, address, .ret_stored = &stored, .ret_minio_volumes = &dirs},
      &notes, &config, &error);
  if (err == 0) err = minio_stored_save(&stored, config);
  minio_stored_free(&stored);
  return err;
}

static void check_pool(const char *path, unsigned k, unsigned m) {
  cr_assert_eq(start(path, nullptr), 0, "%s", error.text);
  cr_assert(config->pools->k == k && config->pools->m == m, "%s is %u+%u", path, config->pools->k,
            config->pools->m);
}

static void drive_pretend_formatted(unsigned i) {
  file_write(path_in(config_self(config)->drives[i].path, DRIVE_MARK).text, "");
}

Test(start, ranges_expand_in_order) {
  const struct {
    const char *word, *first, *last;
    unsigned count;
  } cases[] = {
      {"d{1...4}", "d1", "d4", 4},
      {"d{08..11}", "d08", "d11", 4},
      {"a{1..2}/b{1..3}", "a1/b1", "a2/b3", 6},
      {"d{1.4}", "d{1.4}", "d{1.4}", 1},
      {"real{1..2}", "real{1..2}", "real{1..2}", 1},
  };
  cr_assert_eq(mkdir("real{1..2}", 0700), 0);
  for (size_t i = 0; i < ARRAY_LEN(cases); i++, dirs_free(&dirs)) {
    cr_assert_eq(dirs_add(&dirs, cases[i].word, &error), 0);
    cr_assert_eq(dirs.count, cases[i].count);
    cr_assert_str_eq(dirs.paths[0], cases[i].first);
    cr_assert_str_eq(dirs.paths[dirs.count - 1], cases[i].last);
  }
  cr_assert_eq(dirs_add(&dirs, "http://n{1...4}/d", &error), ERR_CONFIG);
  cr_assert_eq(dirs_add(&dirs, "d{4...1}", &error), ERR_CONFIG);
  cr_assert_eq(dirs_add(&dirs, "d{1...999999}", &error), ERR_CONFIG);
}

Test(start, a_volume_holds_drive_and_state) {
  cr_assert_eq(start("data", nullptr), 0, "%s", error.text);
  cr_assert(strstr(config_self(config)->drives[0].path, "data/" VOLUME_DRIVE));
  cr_assert(strstr(config->server.state_dir, "data/" VOLUME_STATE));
}

Test(start, a_new_volume_gets_minios_parity) {
  static const unsigned parity[] = {0, 1, 1, 2, 2, 3, 3, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4};
  check_pool("d{1...8}", 4, 2);
  setenv("MINIO_REGION", "here", 1);
  for (unsigned n = ARRAY_LEN(parity); n > 0; n--) {
    char path[16];
    snprintf(path, sizeof path, "d{1...%u}", n);
    check_pool(path, MIN(n, 16) - parity[n - 1], parity[n - 1]);
  }
  drive_pretend_formatted(0);
  check_pool("d1", 1, 0);
  setenv("MINIO_STORAGE_CLASS_STANDARD", "EC:6", 1);
  check_pool("e{1...12}", 6, 6);
  cr_assert_eq(start("e{1...11}", nullptr), ERR_CONFIG);
  setenv("MINIO_STORAGE_CLASS_STANDARD", "EC:1", 1);
  check_pool("e{1...4}", 3, 1);
  setenv("KOFN_POOLS_0_K", "2", 1);
  check_pool("e{1...8}", 2, 2);
}

Test(start, formatted_drives_keep_their_pool) {
  check_pool("older{1...8}", 4, 2);
  drive_pretend_formatted(7);
  setenv("MINIO_REGION", "here", 1);
  check_pool("older{1...8}", 4, 2);
  check_pool("d{1...8}", 4, 4);
  drive_pretend_formatted(7);
  cr_assert_eq(unlink("d1/.kofn/settings.json"), 0);
  setenv("MINIO_STORAGE_CLASS_STANDARD", "EC:2", 1);
  check_pool("d{1...8}", 4, 4);
  unsetenv("MINIO_REGION");
  check_pool("d{1...8}", 4, 4);
}

Test(start, minios_data_stays_untouched) {
  cr_assert(mkdir("old", 0700) == 0 && mkdir("old/.minio.sys", 0700) == 0);
  cr_assert_eq(start("old", nullptr), 0, "%s", error.text);
  cr_assert(dirs.count == 1 && strstr(config->server.state_dir, "old/.kofn/" VOLUME_STATE));
  cr_assert_eq(start("old/inside", nullptr), ERR_CONFIG);
  cr_assert(access("old/" VOLUME_DRIVE, F_OK) < 0 && access("old/inside", F_OK) < 0);
  cr_assert_eq(start("old/.minio.sys/inside", nullptr), ERR_CONFIG);
  cr_assert_eq(start("old/inside/.hidden", nullptr), ERR_CONFIG);
  cr_assert_eq(start("old/.hidden/inside", nullptr), 0, "%s", error.text);
  cr_assert_eq(mkdir("old/.kofn-data", 0700), 0);
  cr_assert_eq(start("old/.kofn-data", nullptr), 0, "%s", error.text);
}

static bool always_goes(struct minio_removal *r, const char *volume, const char *path,
                        json_int_t changed_ns) {
  return true;
}

static bool dir_always_goes(struct minio_removal *r, const char *path) {
  return true;
}

Test(start, in_fs_mode_every_file_of_a_copied_bucket_is_minios) {
  json_auto_t *buckets = json_object();
  struct minio_removal removal = {buckets, always_goes, dir_always_goes};
  cr_assert(mkdir(".minio.sys", 0700) == 0 && mkdir("box", 0700) == 0 && mkdir("new", 0700) == 0);
  file_write(".minio.sys/format.json", "{\"format\": \"fs\"}");
  const uint64_t empty = minio_files_survey(".", buckets).fingerprint;
  file_write("box/photo", "bytes");
  cr_assert_neq(minio_files_survey(".", buckets).fingerprint, empty);
  file_write("new/photo", "bytes");
  cr_assert(minio_files_remove_objects(".", &removal) < 0 && access("box/photo", F_OK) == 0);
  cr_assert(minio_files_retire(".") == 0 && minio_files_remove_objects(".", &removal) == 0);
  cr_assert(access("box", F_OK) < 0 && access("new/photo", F_OK) == 0);
  cr_assert_eq(minio_files_state("."), MINIO_FILES_RETIRED);
}

Test(start, the_newest_readable_record_of_a_move_counts) {
  _cleanup_(move_record_free) struct move_record stored, loaded;
  cr_assert(mkdir("d1", 0700) == 0 && mkdir("d1/.minio.sys", 0700) == 0);
  cr_assert_eq(start("d{1...3}", nullptr), 0, "%s", error.text);
  move_record_load(&dirs, &stored);
  cr_assert(move_record_store(&dirs, &stored) == 0 && rename("d1", "away") == 0);
  stored.served = true;
  cr_assert(move_record_store(&dirs, &stored) == 0 && rename("away", "d1") == 0);
  file_write("d3/.kofn/move.json", "{\"serial\": 9}");
  move_record_load(&dirs, &loaded);
  cr_assert(loaded.served && loaded.id == stored.id && loaded.serial == 2);
}

Test(start, each_source_overrides_the_one_before) {
  setenv("MINIO_ROOT_USER", "operator", 1);
  setenv("MINIO_ROOT_PASSWORD", "long-enough", 1);
  setenv("MINIO_ADDRESS", ":7001", 1);
  cr_assert_eq(start("data", nullptr), 0, "%s", error.text);
  cr_assert_str_eq(config->server.s3_listen, ":7001");
  setenv("KOFN_SERVER_S3_LISTEN", ":7002", 1);
  cr_assert_eq(start("data", nullptr), 0, "%s", error.text);
  cr_assert_str_eq(config->server.s3_listen, ":7002");
  cr_assert(strstr(config->server.admin_listen, ":9002"));
  cr_assert_eq(start("data", ":9002"), 0, "%s", error.text);
  cr_assert_str_eq(config->server.s3_listen, ":9002");
  cr_assert(!strstr(config->server.admin_listen, ":9002"), "the default port must give way");
  cr_assert_eq(start("data", "no port"), ERR_CONFIG);
}

Test(start, a_file_wins_over_its_variable) {
  char path[sizeof work + sizeof "/value"];
  struct minio_value v = {""};
  snprintf(path, sizeof path, "%s/value", work);
  setenv("MINIO_ROOT_USER_FILE", path, 1);
  cr_assert_eq(minio_value_read("MINIO_ROOT_USER", &v, &error), ERR_CONFIG);
  setenv("MINIO_ROOT_USER", "plain", 1);
  cr_assert_eq(minio_value_read("MINIO_ROOT_USER", &v, &error), 0);
  cr_assert_str_eq(v.text, "plain");
  file_write(path, "filed\n");
  cr_assert_eq(minio_value_read("MINIO_ROOT_USER", &v, &error), 0);
  cr_assert_str_eq(v.text, "filed");
  file_write(path, "");
  cr_assert_eq(minio_value_read("MINIO_ROOT_USER", &v, &error), ERR_CONFIG);
  minio_value_free(&v);
}

Test(start, durations_are_read_like_minios) {
  uint64_t ms;
  cr_assert(minio_parse_duration("1h30m", &ms) == 0 && ms == 5400000);
  cr_assert(minio_parse_duration("1.5s", &ms) == 0 && ms == 1500);
  cr_assert_eq(minio_parse_duration("-1h", &ms), ERR_INVALID);
  cr_assert_eq(minio_parse_duration("", &ms), ERR_INVALID);
  cr_assert(minio_duration_fits_a_day("24h") && !minio_duration_fits_a_day("24h1s"));
}
