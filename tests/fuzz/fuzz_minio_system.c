/* fuzz_minio_system.c: reads the input as each kind of file in MinIO's .minio.sys. */
#include "server/minio/drives/format/documents.h"
#include "server/minio/drives/format/iam.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct minio_secrets secrets = {.has_master_key = true};
  json_auto_t *doc = nullptr, *variables = json_object();
  struct minio_format f;
  struct slice text;
  for (uint8_t i = 0; i < MINIO_KEY_LEN; i++) secrets.master_key[i] = i;
  if (minio_bucket_setting(slice_of(data, size), "policy.json", &text) && text.len)
    FUZZ_CHECK(text.data > data && text.data + text.len <= data + size);
  if (minio_config_parse(&secrets, ".minio.sys/k", slice_of(data, size), &doc) < 0) return 0;
  if (format_json_parse(doc, &f))
    FUZZ_CHECK(f.set < f.set_count && f.position < f.width && f.width <= MINIO_SHARDS_MAX);
  for (const struct minio_iam_kind *kind = minio_iam_kinds; kind->folder; kind++)
    json_decref(kind->convert(doc, "name", doc));
  (void)minio_iam_unknown_field(doc);
  minio_config_variables(doc, variables);
  return 0;
}
