/* logging.c: see logging.h. */
#include "server/s3/format/logging.h"

#include <inttypes.h>
#include <stdio.h>

#include "config/util/format.h"
#include "server/s3/format/schema.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define LOGGING_ELEMENTS_MAX 512

/* Returns whether each child has one of the names, and no two have the same. */
static bool has_only(const struct xml_node *node, const char *const *names, size_t count) {
  size_t children = 0, known = 0;
  for (const struct xml_node *n = node->child; n; n = n->next) children++;
  for (size_t i = 0; i < count; i++) known += xml_child(node, names[i]) != nullptr;
  return children == known;
}

static bool read_keys(const struct xml_node *format, enum s3_logging_keys *ret) {
  const struct xml_node *kind = format ? format->child : nullptr;
  if (kind && kind->next) return false;
  if (!kind || xml_is(kind, "SimplePrefix")) return true;
  struct slice date = xml_child_text(kind, "PartitionDateSource");
  bool delivery = slice_eq(date, SLICE_LIT("DeliveryTime"));
  *ret = delivery ? S3_LOGGING_DELIVERY_TIME : S3_LOGGING_EVENT_TIME;
  return xml_is(kind, "PartitionedPrefix") &&
         (!kind->child || delivery || slice_eq(date, SLICE_LIT("EventTime")));
}

static enum s3_error read_enabled(const struct xml_node *on, struct s3_logging *l,
                                  const char **ret_words) {
  static const char *const names[] = {"TargetBucket", "TargetPrefix", "TargetGrants",
                                      "TargetObjectKeyFormat"};
  struct slice target = xml_child_text(on, "TargetBucket");
  const struct xml_node *prefix = xml_child(on, "TargetPrefix");
  const struct xml_node *grants = xml_child(on, "TargetGrants");
  if (!xml_is(on, "LoggingEnabled") || on->next || !has_only(on, names, ARRAY_LEN(names)) ||
      target.len == 0 || !read_keys(xml_child(on, "TargetObjectKeyFormat"), &l->keys))
    return S3E_MALFORMED_XML;
  if (target.len >= sizeof l->target) return S3E_INVALID_LOG_TARGET;
  if (grants && grants->child) {
    *ret_words = "TargetGrants are not offered. Give the target bucket a policy instead.";
    return S3E_NOT_IMPLEMENTED;
  }
  if (prefix && prefix->text.len > S3_LOGGING_PREFIX_BYTES_MAX) {
    *ret_words = "TargetPrefix is longer than 512 bytes.";
    return S3E_INVALID_ARGUMENT;
  }
  memcpy(l->target, target.data, target.len);
  if (prefix && prefix->text.len) memcpy(l->prefix, prefix->text.data, prefix->text.len);
  return S3E_NONE;
}

/* The key format comes back only if it was sent, so that tools such as Terraform see no change. */
static void logging_write(const struct s3_logging *l, const struct xml_node *format,
                          struct byte_writer *w) {
  xml_begin(w, "BucketLoggingStatus");
  xml_open(w, "LoggingEnabled", nullptr);
  xml_text(w, "TargetBucket", slice_str(l->target));
  xml_text(w, "TargetPrefix", slice_str(l->prefix));
  if (format && format->child) {
    const char *kind = l->keys == S3_LOGGING_SIMPLE ? "SimplePrefix" : "PartitionedPrefix";
    const char *date = l->keys == S3_LOGGING_EVENT_TIME ? "EventTime" : "DeliveryTime";
    xml_open(w, "TargetObjectKeyFormat", nullptr);
    xml_open(w, kind, nullptr);
    if (l->keys != S3_LOGGING_SIMPLE) xml_text(w, "PartitionDateSource", slice_str(date));
    xml_close(w, kind);
    xml_close(w, "TargetObjectKeyFormat");
  }
  xml_close(w, "LoggingEnabled");
  xml_close(w, "BucketLoggingStatus");
}

enum s3_error s3_logging_read(struct slice xml, struct s3_logging *ret, struct byte_writer *w,
                              const char **ret_words) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct s3_logging l = {.keys = S3_LOGGING_SIMPLE};
  enum s3_error refused = s3_xml_read(xml, LOGGING_ELEMENTS_MAX, "BucketLoggingStatus", &doc);
  if (!refused && doc.root->child) refused = read_enabled(doc.root->child, &l, ret_words);
  if (refused) return refused;
  if (w && l.target[0]) logging_write(&l, xml_child(doc.root->child, "TargetObjectKeyFormat"), w);
  *ret = l;
  return S3E_NONE;
}

void s3_logging_key(const struct s3_logging *l, const struct bucket_info *source,
                    const char *region, uint64_t event_ms, uint64_t delivery_ms, uint64_t unique,
                    char out[OBJECT_KEY_BYTES_MAX + 1]) {
  char folders[256] = "";
  const bool by_event = l->keys == S3_LOGGING_EVENT_TIME;
  const uint64_t at_ms = by_event ? event_ms : delivery_ms;
  const struct words day = time_words(at_ms, "%Y/%m/%d");
  const struct words stamp = time_words(at_ms, by_event ? "%F-00-00-00" : "%F-%H-%M-%S");
  if (l->keys != S3_LOGGING_SIMPLE)
    snprintf(folders, sizeof folders, "%s/%s/%s/%.15s/", source->owner, region, source->name,
             day.text);
  snprintf(out, OBJECT_KEY_BYTES_MAX + 1, "%s%s%.31s-%016" PRIX64, l->prefix, folders, stamp.text,
           unique);
}
