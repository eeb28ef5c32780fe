/* fuzz_replication.c: accepted rules of replication mean the same once they are stored, and can be
 * edited. The same bytes also go to the parser of a target's record. */
#include "server/replicate/state/record.h"
#include "server/s3/replication/rules.h"
#include "tests/fuzz/fuzz.h"

static void check_same(const struct s3_replication_rule *a, const struct s3_replication_rule *b) {
  FUZZ_CHECK(slice_eq(a->id, b->id) && slice_eq(a->prefix, b->prefix));
  FUZZ_CHECK(a->enabled == b->enabled && a->markers == b->markers && a->existing == b->existing);
  FUZZ_CHECK(a->target == b->target && a->priority == b->priority && a->tag_count == b->tag_count);
  for (unsigned i = 0; i < a->tag_count; i++)
    FUZZ_CHECK(slice_eq(a->tags[i].key, b->tags[i].key) &&
               slice_eq(a->tags[i].value, b->tags[i].value));
}

static void check_rules(struct slice xml) {
  char words[S3_REPLICATION_WORDS_BYTES];
  struct s3_replication *sent, *stored, *edited;
  struct byte_writer w = {.max = 16u << 20};
  if (s3_replication_parse(xml, words, &sent) < 0) return;
  s3_replication_write(sent, 7, &w);
  FUZZ_CHECK(s3_replication_parse(slice_of(w.data, w.len), words, &stored) == 0);
  FUZZ_CHECK(stored->rule_count == sent->rule_count && stored->written_ms == 7);
  for (unsigned i = 0; i < sent->rule_count; i++) check_same(&sent->rules[i], &stored->rules[i]);
  w.len = 0;
  const struct s3_replication_plain plain = {.prefix = SLICE_LIT("p"), .markers = true};
  s3_replication_edit(stored, stored->targets[0].name, &plain, &w);
  FUZZ_CHECK(s3_replication_parse(slice_of(w.data, w.len), words, &edited) == 0);
  FUZZ_CHECK(edited->target_count == stored->target_count);
  s3_replication_free(sent);
  s3_replication_free(stored);
  s3_replication_free(edited);
  byte_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct record record;
  _cleanup_(failure_page_free) struct failure_page named = {0};
  if (size == 0) return 0;
  check_rules(slice_of(data, size));
  record_decode(slice_of(data, size), &record, &named);
  failure_decode(slice_of(data, size));
  catalog_record_decode(slice_of(data, size));
  return 0;
}
