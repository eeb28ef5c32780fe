/* lenient_xml.c: see lenient_xml.h. Source: the answers of MinIO 2025-01-20. */
#include "server/s3/dialect/lenient_xml.h"

#include <ctype.h>
#include <errno.h>

#include "server/http/token.h"
#include "server/s3/format/schema.h"
#include "server/xml/write.h"

/* MinIO takes other names for the roots of these operations. */
static const char *const roots[][2] = {
    {"CompleteMultipartUpload", "CompleteMultipartUpload"},
    {"DeleteObjects", "Delete"},
    {"PutBucketLifecycleConfiguration", "LifecycleConfiguration"}};

/* The parent and name of the lifecycle elements that count as absent if they are empty. */
static const char *const optional[][2] = {{"Filter", "And"},
                                          {"Filter", "Tag"},
                                          {"Filter", "Prefix"},
                                          {"And", "Prefix"},
                                          {"Rule", "Expiration"},
                                          {"Rule", "NoncurrentVersionExpiration"},
                                          {"Rule", "Transition"},
                                          {"Rule", "NoncurrentVersionTransition"},
                                          {"Rule", "AbortIncompleteMultipartUpload"}};

static const char *const extensions[] = {"ExpiredObjectAllVersions", "DelMarkerExpiration",
                                         "AllVersionsExpiration"};

static const char *extension_of(const struct xml_node *n) {
  for (size_t i = 0; i < ARRAY_LEN(extensions); i++)
    if (xml_is(n, extensions[i])) return extensions[i];
  return nullptr;
}

static bool says_nothing(const struct xml_node *n, bool lifecycle) {
  const struct xml_node *parent = n->parent;
  const bool is_false = http_slice_is(xml_trimmed(n), "false");
  const bool empty = !n->child && (xml_is(n, "Prefix") ? n->text : xml_trimmed(n)).len == 0;
  if (!lifecycle) return empty && slice_starts_with(n->name, SLICE_LIT("Checksum"));
  if (extension_of(n)) return empty || is_false;
  if (xml_is(n, "ExpiredObjectDeleteMarker")) return is_false && parent->child->next;
  if (!empty) return false;
  for (size_t i = 0; i < ARRAY_LEN(optional); i++)
    if (xml_is(parent, optional[i][0]) && xml_is(n, optional[i][1])) return true;
  return false;
}

/* Of a rule's Prefix and Filter, returns an empty one that stands beside the other. */
static const struct xml_node *spare_filter(const struct xml_node *rule) {
  const struct xml_node *prefix = xml_child(rule, "Prefix"), *filter = xml_child(rule, "Filter");
  if (!prefix || !filter) return nullptr;
  if (!prefix->child && prefix->text.len == 0) return prefix;
  return !filter->child && xml_trimmed(filter).len == 0 ? filter : nullptr;
}

/* Returns the child that S3 requires and MinIO does not, or "". */
static const char *missing_child(const struct xml_node *n, bool lifecycle) {
  if (xml_is(n, "Tag") && xml_child(n, "Key") && !xml_child(n, "Value")) return "<Value/>";
  if (lifecycle && xml_is(n, "Rule") && !xml_child(n, "Filter") && !xml_child(n, "Prefix"))
    return "<Filter/>";
  if (xml_child(n, "NewerNoncurrentVersions") && !xml_child(n, "NoncurrentDays"))
    return "<NoncurrentDays>1</NoncurrentDays>";
  return "";
}

static struct slice text_respelled(const struct xml_node *n) {
  struct slice text = xml_trimmed(n);
  if (xml_is(n, "Quiet") || xml_is(n, "ExpiredObjectDeleteMarker")) {
    if (http_slice_is(text, "true") || http_slice_is(text, "1")) return SLICE_LIT("true");
    if (http_slice_is(text, "false") || http_slice_is(text, "0")) return SLICE_LIT("false");
  }
  if (!xml_is(n, "ETag")) return n->text;
  while (text.len > 4 && slice_starts_with(text, SLICE_LIT("\"\"")) &&
         text.data[text.len - 1] == '"')
    text = slice_of(text.data + 1, text.len - 2);
  return text;
}

/* Returns whether the element needs writing again. Its children have been handled. */
static bool node_rewrite(struct xml_node *n, bool lifecycle) {
  const struct slice text = text_respelled(n);
  const struct xml_node *spare = lifecycle ? spare_filter(n) : nullptr;
  bool changed = !slice_eq(text, n->text);
  n->text = text;
  for (struct xml_node **link = &n->child; *link;) {
    if (*link == spare || says_nothing(*link, lifecycle)) {
      *link = (*link)->next;
      changed = true;
    } else {
      link = &(*link)->next;
    }
  }
  return changed || missing_child(n, lifecycle)[0];
}

/* Unlike xml_write_tree, this keeps the blanks around a key. */
static void content_write(struct byte_writer *w, const struct xml_node *n) {
  const struct xml_node *root = n;
  while (root->parent) root = root->parent;
  if (n->child)
    put_bytes(w, slice_str(missing_child(n, xml_is(root, "LifecycleConfiguration"))));
  else
    xml_escaped(w, n->text);
}

int s3_lenient_xml(const char *operation, struct slice body, struct byte_writer *w,
                   const char **ret_element) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  bool changed = false;
  for (; body.len > 0 && isspace(body.data[0]); changed = true)
    body = slice_of(body.data + 1, body.len - 1);
  const int err = xml_read(body, S3_SCHEMA_ELEMENTS_MAX, &doc);
  if (err < 0) return err == -ENOMEM ? err : 0;
  for (size_t i = 0; i < ARRAY_LEN(roots); i++) {
    if (strcmp(operation, roots[i][0]) != 0 || xml_is(doc.root, roots[i][1])) continue;
    doc.root->name = slice_str(roots[i][1]);
    changed = true;
  }
  const bool lifecycle = xml_is(doc.root, "LifecycleConfiguration");
  for (unsigned i = doc.count; i-- > 0;) {
    struct xml_node *n = &doc.nodes[i];
    if (lifecycle && extension_of(n) && !says_nothing(n, true)) {
      *ret_element = extension_of(n);
      return -ENOTSUP;
    }
    changed |= node_rewrite(n, lifecycle);
  }
  if (changed) xml_write_element(w, doc.root, content_write);
  return w->failed ? -ENOMEM : 0;
}
