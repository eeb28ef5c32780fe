/* fuzz_catalog.c: a catalog is refused with a line, or reads back the same from its own text and
 * from the settings that its buckets would store, and has a plan. */
#include <errno.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/catalog/parse.h"
#include "server/catalog/plan.h"
#include "server/catalog/settings.h"
#include "server/catalog/write.h"
#include "tests/fuzz/fuzz.h"

/* A file holds its own name. */
static int secret_read(const void *arg, const char *path,
                       uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  if (path[0] == '/') return -ENOENT;
  const int len = snprintf((char *)out, CONFIG_SECRET_BYTES_MAX + 1, "%s", path);
  return len > CONFIG_SECRET_BYTES_MAX ? ERR_TOO_LARGE : len;
}

static void check_text(const json_t *catalog) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = 8 * (size_t)CATALOG_BYTES_MAX};
  _cleanup_(catalog_parsed_free) struct catalog_parsed again = {0};
  FUZZ_CHECK(catalog_write(catalog, true, &text) == 0);
  FUZZ_CHECK(catalog_parse(slice_of(text.data, text.len), nullptr, &again) == 0);
  FUZZ_CHECK(json_equal(catalog, again.catalog));
}

static void check_settings(const json_t *bucket) {
  static const char *const apart[] = {"owner", "pool",   "location", "versioning",
                                      "quota", "grants", "dialect"};
  _cleanup_(byte_writer_free) struct byte_writer document = {.max = CATALOG_BYTES_MAX};
  json_auto_t *stored = json_copy((json_t *)bucket);
  json_auto_t *loaded = json_object();
  for (size_t i = 0; i < ARRAY_LEN(apart); i++) json_object_del(stored, apart[i]);
  if (json_is_false(json_object_get(stored, "object_lock"))) json_object_del(stored, "object_lock");
  FUZZ_CHECK(catalog_settings_store(stored, SLICE_LIT(""), &document) == 0);
  FUZZ_CHECK(catalog_settings_load(loaded, slice_of(document.data, document.len)) == 0);
  FUZZ_CHECK(json_equal(stored, loaded));
}

static void check_plan(const json_t *catalog) {
  static const struct config config;
  _cleanup_(catalog_stored_close) struct catalog_stored stored = {0};
  _cleanup_(catalog_plan_free) struct catalog_plan plan = {0};
  size_t entries = 0;
  FUZZ_CHECK(catalog_stored_open(&stored) == 0 && catalog_stored_finish(&stored) == 0);
  const struct catalog_ground ground = {&stored, &config};
  FUZZ_CHECK(catalog_plan_make(catalog, &ground, true, &plan) == 0);
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++)
    entries += json_object_size(catalog_entries(catalog, (enum catalog_section)s));
  FUZZ_CHECK(json_array_size(plan.changes) == entries);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  const char *name;
  json_t *bucket;
  int err = catalog_parse(slice_of(data, size), &(struct catalog_secrets){secret_read}, &parsed);
  if (err < 0) {
    FUZZ_CHECK(err == ERR_INVALID && !parsed.catalog);
    FUZZ_CHECK(json_integer_value(json_object_get(json_array_get(parsed.problems, 0), "line")) > 0);
    return 0;
  }
  check_text(parsed.catalog);
  json_object_foreach(catalog_entries(parsed.catalog, CATALOG_BUCKETS), name, bucket) {
    check_settings(bucket);
  }
  check_plan(parsed.catalog);
  return 0;
}
