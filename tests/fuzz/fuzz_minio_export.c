/* fuzz_minio_export.c: what an import reads of a source's users and settings. Whatever comes, the
 * result is a catalog that kofn can write and parse, and whose entries have all that they refer to.
 *
 * The input is tried as a zip, as every document of a bucket, and as the files of MinIO's export of
 * its users, with the byte 0xff between them. */
#include "codec/sum/checksum.h"
#include "codec/zip/zip.h"
#include "server/catalog/parse.h"
#include "server/catalog/write.h"
#include "server/import/bucket.h"
#include "server/import/merge.h"
#include "server/import/needs.h"
#include "server/import/paths.h"
#include "server/import/policy.h"
#include "server/import/users.h"
#include "tests/fuzz/fuzz.h"

#define BYTES_MAX (1u << 20)
#define WRITER _cleanup_(byte_writer_free) struct byte_writer
#define JSON json_auto_t

static void put_le(struct byte_writer *w, uint64_t value, unsigned len) {
  for (; len > 0; len--, value >>= 8) put_u8(w, (uint8_t)value);
}

/* These fields are the same before a stored file and in the directory. */
static void fields_put(struct byte_writer *w, struct slice name, struct slice file) {
  put_le(w, 0, 10);
  put_le(w, file.len ? crc32_gzip(0, file.data, file.len) : 0, 4);
  put_le(w, file.len, 4);
  put_le(w, file.len, 4);
  put_le(w, name.len, 4);
}

/* No mutation of a whole archive would get past its checksums. */
static void export_make(struct slice input, struct byte_writer *w) {
  static const char *const names[] = {"policies",        "users",         "groups",
                                      "svcaccts",        "user_mappings", "group_mappings",
                                      "stsuser_mappings"};
  WRITER directory = {.max = BYTES_MAX};
  for (size_t i = 0; i < ARRAY_LEN(names) && input.len; i++) {
    const struct slice file = fuzz_until(&input, 0xff);
    char path[64];
    snprintf(path, sizeof path, "iam-assets/%s.json", names[i]);
    put_bytes(&directory, SLICE_LIT("PK\1\2\0\0"));
    fields_put(&directory, slice_str(path), file);
    put_le(&directory, 0, 10);
    put_le(&directory, w->len, 4);
    put_bytes(&directory, slice_str(path));
    put_bytes(w, SLICE_LIT("PK\3\4"));
    fields_put(w, slice_str(path), file);
    put_bytes(w, slice_str(path));
    put_bytes(w, file);
  }
  const size_t at = w->len;
  put_bytes(w, slice_of(directory.data, directory.len));
  put_bytes(w, SLICE_LIT("PK\5\6"));
  put_le(w, 0, 8);
  put_le(w, directory.len, 4);
  put_le(w, at, 6);
}

static void bucket_read(struct import_found *f, struct slice input, bool of_minio) {
  JSON *names = json_pack("[s]", "known");
  struct import_bucket b = {
      f, of_minio ? "one" : "two", of_minio, "root", names, names, json_object()};
  for (const struct import_document *d = import_documents; d->field; d++)
    import_document_read(&b, d, input);
  import_add(f, CATALOG_BUCKETS, b.name, b.entry);
}

static void configuration_read(struct import_found *f, struct slice input) {
  JSON *variables = json_object();
  WRITER yaml = {.max = BYTES_MAX};
  import_variables_parse(f, input, variables);
  import_needs_check(f, &(struct import_needs){.variables = variables, .of_minio = true}, &yaml);
}

static void found_check(struct import_found *f) {
  JSON *none = catalog_new(), *paths = json_object();
  WRITER text = {.max = CATALOG_BYTES_MAX};
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  _cleanup_(import_merge_free) struct import_merge m = {none, none};
  const char *name;
  json_t *key;
  json_object_foreach(catalog_entries(f->catalog, CATALOG_KEYS), name, key) {
    const char *user = text_of(key, "user");
    import_paths_find(f, f->catalog, name, "one", paths);
    FUZZ_CHECK(strcmp(user, "root") == 0 || catalog_entry(f->catalog, CATALOG_USERS, user));
  }
  import_policies_warn(f);
  if (import_merge(&m, f) < 0) return;
  FUZZ_CHECK(catalog_write(m.wanted, true, &text) == 0);
  FUZZ_CHECK(catalog_parse(slice_of(text.data, text.len), nullptr, &parsed) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  const struct slice input = slice_of(data, size);
  _cleanup_(import_found_close) struct import_found f;
  WRITER export = {.max = BYTES_MAX}, file = {.max = BYTES_MAX};
  struct zip zip;
  import_found_open(&f);
  if (zip_open(input, &zip) == 0 && zip_read(&zip, SLICE_LIT("a"), &file) < 0) return 0;
  bucket_read(&f, input, true);
  bucket_read(&f, input, false);
  configuration_read(&f, input);
  export_make(input, &export);
  if (import_users_read(&f, slice_of(export.data, export.len), "admin", "a secret") == 0 || !f.err)
    found_check(&f);
  return 0;
}
