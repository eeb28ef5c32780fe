/* layout.c: see layout.h. */
#include "server/copy/format/layout.h"

#include "config/base/alloc.h"
#include "server/xml/read.h"

#define ATTRIBUTES_ELEMENTS_MAX 6000
#define SEALED_PACKET_BYTES 65568 /* of MinIO's encryption, of which 32 are not the object's */
#define SEALED_OVERHEAD_BYTES 32

int layout_parse(struct slice xml, enum checksum_kind kind, struct layout *layout, unsigned known) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  unsigned count = known;
  bool good = xml_read(xml, ATTRIBUTES_ELEMENTS_MAX, &doc) == 0;
  const struct xml_node *parts = good ? xml_child(doc.root, "ObjectParts") : nullptr;
  for (const struct xml_node *n = parts ? xml_child(parts, "Part") : nullptr; good && n;
       n = xml_next(n, "Part")) {
    uint64_t number = 0, size = 0;
    good = count < layout->count &&
           xml_number(xml_child_text(n, "PartNumber"), 10000, &number) == 0 &&
           number > (count ? layout->parts[count - 1].number : 0) &&
           xml_number(xml_child_text(n, "Size"), LAYOUT_PART_BYTES_MAX, &size) == 0;
    if (!good) break;
    struct part *part = &layout->parts[count++];
    const struct slice sum = xml_child_text(n, checksum_element(kind));
    part->number = (unsigned)number;
    part->size = size;
    if (sum.len == checksum_text_len(kind))
      part->checksum = strndup((const char *)sum.data, sum.len);
  }
  return good && count > known ? (int)count : -1;
}

static uint64_t unsealed(uint64_t size) {
  return size - MIN(size, DIV_UP(size, SEALED_PACKET_BYTES) * SEALED_OVERHEAD_BYTES);
}

bool layout_settle(struct layout *layout, uint64_t size) {
  uint64_t as_given = 0, as_plain = 0, offset = 0;
  for (unsigned i = 0; i < layout->count; i++) {
    as_given += layout->parts[i].size;
    as_plain += unsealed(layout->parts[i].size);
  }
  if (as_given != size && as_plain != size) return false;
  for (unsigned i = 0; i < layout->count; i++) {
    struct part *part = &layout->parts[i];
    if (as_given != size) part->size = unsealed(part->size);
    part->offset = offset;
    offset += part->size;
  }
  return true;
}

struct layout layout_new(unsigned count) {
  return (struct layout){xcalloc(count, sizeof(struct part)), count};
}

void layout_free(struct layout *layout) {
  for (unsigned i = 0; i < layout->count; i++) {
    free(layout->parts[i].checksum);
    free(layout->parts[i].etag);
  }
  free(layout->parts);
  *layout = (struct layout){nullptr, 0};
}
