/* minio_value.c: see minio_value.h. */
#include "server/minio/settings/minio_value.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/base/service_link.h"
#include "config/schema.h"
#include "config/trim.h"

#define PREFIX "MINIO_"
#define VALUE_BYTES_MAX 16384
#define DURATION_MS_MAX 1e15

/* MinIO's image sets NAME_FILE to these, and tools that recreate a container copy the variables. */
static const struct {
  const char *name, *file;
} image_files[] = {
    {"MINIO_ACCESS_KEY", "access_key"},         {"MINIO_SECRET_KEY", "secret_key"},
    {"MINIO_ROOT_USER", "access_key"},          {"MINIO_ROOT_PASSWORD", "secret_key"},
    {"MINIO_KMS_SECRET_KEY", "kms_master_key"}, {"MINIO_KMS_MASTER_KEY", "kms_master_key"},
    {"MINIO_SSE_MASTER_KEY", "sse_master_key"}, {"MINIO_CONFIG_ENV", "config.env"},
};

static bool is_image_file(const char *name, const char *file) {
  for (size_t i = 0; i < ARRAY_LEN(image_files); i++)
    if (strcmp(name, image_files[i].name) == 0) return strcmp(file, image_files[i].file) == 0;
  return false;
}

static void file_locate(const char *file, char path[PATH_MAX]) {
  snprintf(path, PATH_MAX, "/run/secrets/%s", file);
  if (file[0] == '/' || (access(path, F_OK) < 0 && access(file, F_OK) == 0))
    snprintf(path, PATH_MAX, "%s", file);
}

static int value_keep(struct minio_value *v, const char *text, struct config_error *e) {
  const struct slice meant = trim(slice_str(text));
  minio_value_free(v);
  v->text = strndup((const char *)meant.data, meant.len);
  return v->text ? 0 : start_refuse(e, "out of memory");
}

const char *minio_env_text(const char *name) {
  const char *text = getenv(name);
  return text && trim(slice_str(text)).len > 0 ? text : nullptr;
}

bool minio_name_next(char *const **at, char name[MINIO_NAME_BYTES]) {
  while (**at) {
    const char *entry = *(*at)++;
    if (strncmp(entry, PREFIX, strlen(PREFIX)) != 0 || env_is_service_link(entry)) continue;
    const size_t len = MIN(strcspn(entry, "="), (size_t)MINIO_NAME_BYTES - 1);
    snprintf(name, MINIO_NAME_BYTES, "%.*s", (int)len, entry);
    if (minio_env_text(name)) return true;
  }
  return false;
}

int minio_value_read(const char *name, struct minio_value *v, struct config_error *e) {
  char path[PATH_MAX];
  _cleanup_(minio_value_free) struct minio_value in_file = {""};
  size_t len = 0;
  snprintf(in_file.name, sizeof in_file.name, "%.150s" MINIO_FILE_SUFFIX, name);
  const char *file = minio_env_text(in_file.name), *plain = minio_env_text(name);
  if (file) file_locate(file, path);
  int err = file ? value_read_file(path, VALUE_BYTES_MAX, &in_file.text, &len) : -ENOENT;
  if (err == -ENOENT && plain) {
    snprintf(v->name, sizeof v->name, "%s", name);
    return value_keep(v, plain, e);
  }
  if (err == -ENOENT && (!file || is_image_file(name, file))) return 0;
  if (err < 0)
    return start_refuse(e, "environment: %s: %s: %s", in_file.name, path,
                        next_file_error(err, path).text);
  memcpy(v->name, in_file.name, sizeof v->name);
  if (len == 0 || strlen(in_file.text) < len)
    return start_refuse(e, "environment: %s: %s holds no text in UTF-8", v->name, path);
  return value_keep(v, in_file.text, e);
}

void minio_value_free(struct minio_value *v) {
  if (v->text) explicit_bzero(v->text, strlen(v->text));
  free(TAKE(v->text));
}

int minio_parse_bool(const char *text, bool *ret_on) {
  static const char *const words[] = {"f", "t", "disabled", "enabled"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++) {
    if (strcasecmp(text, words[i]) != 0) continue;
    *ret_on = i % 2;
    return 0;
  }
  return value_parse_bool(text, ret_on);
}

int minio_parse_duration(const char *text, uint64_t *ret_ms) {
  double sum_ms = 0;
  do {
    char *unit, one[8];
    uint64_t unit_ms;
    const double count = strtod(text, &unit);
    const size_t len = MIN(strspn(unit, "dhms"), sizeof one - 2);
    snprintf(one, sizeof one, "1%.*s", (int)len, unit);
    if (unit == text || !(count >= 0) || config_parse_time(one, &unit_ms) < 0) return ERR_INVALID;
    sum_ms += count * (double)unit_ms;
    text = unit + len;
  } while (*text);
  *ret_ms = (uint64_t)MIN(sum_ms, DURATION_MS_MAX);
  return 0;
}

bool minio_duration_fits_a_day(const char *text) {
  uint64_t ms;
  return minio_parse_duration(text, &ms) == 0 && ms <= 24ull * 60 * 60 * 1000;
}
