/* fuzz_s3_xml.c: a client's XML: whatever comes, the tree is bounded and consistent, and lies in
 * its own memory. */
#include "config/base/err.h"
#include "server/s3/dialect/lenient_xml.h"
#include "server/xml/read.h"
#include "tests/fuzz/fuzz.h"

#define ELEMENTS_MAX 200

static void node_check(const struct xml_doc *doc, const struct xml_node *node, size_t len) {
  FUZZ_CHECK(node >= doc->nodes && node < doc->nodes + doc->count);
  FUZZ_CHECK(node->name.data >= doc->text && node->name.data + node->name.len <= doc->text + len);
  FUZZ_CHECK(node->text.data >= doc->text && node->text.data + node->text.len <= doc->text + len);
  FUZZ_CHECK(!node->child || node->text.len == 0);
  FUZZ_CHECK(!node->child == !node->last);
  FUZZ_CHECK(xml_trimmed(node).len <= node->text.len);
  unsigned depth = 0;
  for (const struct xml_node *p = node; p; p = p->parent) depth++;
  FUZZ_CHECK(depth <= XML_READ_DEPTH_MAX);
  if (node->next) FUZZ_CHECK(node->next > node && node->next->parent == node->parent);
  if (node->child) FUZZ_CHECK(node->child == node + 1 && node->child->parent == node);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  uint8_t *own = fuzz_copy(slice_of(data, size));
  struct xml_doc doc = {nullptr};
  int err = xml_read(slice_of(own, size), ELEMENTS_MAX, &doc);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 1u << 24};
  const char *element;
  if (s3_lenient_xml("PutBucketLifecycleConfiguration", slice_of(own, size), &w, &element) == 0)
    FUZZ_CHECK(w.len == 0 || w.data[w.len - 1] == '>');
  free(own);
  FUZZ_CHECK(err == 0 || err == ERR_INVALID);
  if (err < 0) {
    FUZZ_CHECK(!doc.nodes && !doc.text);
    return 0;
  }
  FUZZ_CHECK(doc.root == doc.nodes && doc.count > 0 && doc.count <= ELEMENTS_MAX);
  for (unsigned i = 0; i < doc.count; i++) {
    uint64_t v;
    bool b;
    struct slice text = xml_trimmed(&doc.nodes[i]);
    node_check(&doc, &doc.nodes[i], size);
    if (xml_number(text, 1000, &v) == 0) FUZZ_CHECK(v <= 1000 && text.len <= 20);
    if (xml_timestamp(text, &v) == 0) FUZZ_CHECK(v % 1000 == 0 && v < 253402300800000u);
    (void)!xml_boolean(text, &b);
  }
  xml_doc_free(&doc);
  return 0;
}
