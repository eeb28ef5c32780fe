/* layout.h: the parts of an object that came from a multipart upload. It does no I/O. */
#ifndef KOFN_SERVER_COPY_LAYOUT_H
#define KOFN_SERVER_COPY_LAYOUT_H

#include "codec/sum/checksum.h"

#define PUT_BYTES_MAX ((uint64_t)5 << 30)
#define LAYOUT_PART_BYTES_MAX ((uint64_t)1 << 44)

struct part {
  unsigned number;
  uint64_t offset, size;
  char *checksum; /* base64, of the object's kind; may be NULL */
  char *etag;     /* at the target */
  uint8_t md5[MD5_LEN];
};

struct layout {
  struct part *parts;
  unsigned count; /* 0: the object has no parts, or the store does not show them. */
};

struct layout layout_new(unsigned count);
void layout_free(struct layout *layout);
/* Adds the parts of a page of GetObjectAttributes to those in `layout`, up to `count`. Returns how
 * many are there then, or -1 for a page that adds nothing or makes no sense. */
int layout_parse(struct slice xml, enum checksum_kind kind, struct layout *layout, unsigned known);
/* Sets the offsets, and returns true if the sizes add up. It makes plain sizes of MinIO's encrypted
 * ones. */
bool layout_settle(struct layout *layout, uint64_t size);

#endif
