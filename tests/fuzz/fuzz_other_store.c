/* fuzz_other_store.c: what another store answers to a copy: lists, tags, ACLs and parts. Whatever
 * comes, it yields only well-formed header lines, and tags survive being written back. */
#include "server/copy/format/facts.h"
#include "server/copy/format/layout.h"
#include "server/copy/format/page.h"
#include "server/http/token.h"
#include "tests/fuzz/fuzz.h"

static void lines_check(struct slice lines) {
  for (struct slice name, value; remote_headers_next(&lines, &name, &value);) {
    for (size_t i = 0; i < name.len; i++) FUZZ_CHECK(http_is_token(name.data[i]));
    for (size_t i = 0; i < value.len; i++) FUZZ_CHECK(http_is_value(value.data[i]));
  }
  FUZZ_CHECK(lines.len == 0);
}

static void page_check(struct slice input) {
  struct page page;
  uint8_t md5[MD5_LEN];
  if (page_parse(input, false, &page) < 0) return;
  FUZZ_CHECK(page.truncated == (page.next.key != nullptr));
  list_foreach(it, &page.versions) {
    const struct copy_version *v = version_of(it);
    FUZZ_CHECK(v->key.len > 0 && v->key.len <= PAGE_TEXT_BYTES_MAX && v->id.len > 0);
    FUZZ_CHECK(!etag_digest(v->etag, md5) || v->etag.len == 32 || etag_parts(v->etag) > 0);
    FUZZ_CHECK(facts_differ(v->facts, v->facts, FACTS_OTHER - 1) == 0);
    lines_check(v->facts);
  }
  page_free(&page);
}

static void parts_check(struct slice input) {
  struct layout layout = {calloc(3, sizeof(struct part)), 3};
  FUZZ_CHECK(layout.parts);
  if (layout_parse(input, CHECKSUM_CRC32, &layout, 0) == 3 && layout_settle(&layout, 30))
    FUZZ_CHECK(layout.parts[2].offset + layout.parts[2].size == 30);
  layout_free(&layout);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  const struct slice input = slice_of(data, size);
  struct byte_writer facts = {nullptr}, again = {nullptr}, xml = {.max = 1u << 20};
  page_check(input);
  parts_check(input);
  if (facts_add_tags_xml(&facts, input) && !facts.failed) {
    facts_tags_xml(written(&facts), &xml);
    FUZZ_CHECK(xml.failed || (facts_add_tags_xml(&again, written(&xml)) && again.len == facts.len));
  }
  facts_add_acl_xml(&facts, input);
  facts_add_tags(&facts, input);
  lines_check(written(&facts));
  byte_writer_free(&facts);
  byte_writer_free(&again);
  byte_writer_free(&xml);
  return 0;
}
