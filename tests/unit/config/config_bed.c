/* config_bed.c: a directory of its own for each test, and settings loaded from text. */
#include "tests/unit/config/config_bed.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"

char config_dir[64];

void config_bed_setup(void) {
  snprintf(config_dir, sizeof config_dir, "/tmp/kofn-settings-XXXXXX");
  cr_assert_not_null(mkdtemp(config_dir));
}

void config_bed_teardown(void) {
  static const char *const names[] = {"kofn.yaml", "secret", "big", "key", "key2"};
  char path[128];
  for (unsigned i = 0; i < ARRAY_LEN(names); i++) {
    snprintf(path, sizeof path, "%s/%s", config_dir, names[i]);
    unlink(path);
  }
  rmdir(config_dir);
}

const char *write_file(const char *name, const char *text) {
  static char path[128];
  snprintf(path, sizeof path, "%s/%s", config_dir, name);
  FILE *f = fopen(path, "w");
  cr_assert_not_null(f);
  fputs(text, f);
  fclose(f);
  return path;
}

const char *write_key(const char *name, const char *text) {
  const char *path = write_file(name, text);
  cr_assert_eq(chmod(path, 0600), 0);
  return path;
}

/* The refusal of a text without the directory in front: "kofn.yaml:3: ..." */
const char *refusal(const char *text) {
  static struct config_error e;
  struct config *s = nullptr;
  e.text[0] = 0;
  int err = config_load(write_file("kofn.yaml", text), &s, &e);
  cr_assert_eq(err, ERR_CONFIG, "accepted:\n%s", text);
  cr_assert_null(s, "nothing is left behind");
  size_t skip = strlen(config_dir) + 1;
  return strncmp(e.text, config_dir, skip - 1) == 0 ? e.text + skip : e.text;
}

struct config *accept_settings(const char *text) {
  struct config_error e = {""};
  struct config *s = nullptr;
  int err = config_load(write_file("kofn.yaml", text), &s, &e);
  cr_assert_eq(err, 0, "%s", e.text);
  return s;
}
