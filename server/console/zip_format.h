/* zip_format.h: the records of a zip archive that is written from front to back, uncompressed.
 *
 *   (header, bytes, trailer) for each entry -> a directory record for each -> the end
 *
 * It does no I/O. Sizes, offsets and counts that do not fit take the form of ZIP64.
 * Source: PKWARE's APPNOTE.TXT 6.3.10, 4.3 to 4.5; Info-ZIP's extra field 0x5455. */
#ifndef KOFN_SERVER_CONSOLE_ZIP_FORMAT_H
#define KOFN_SERVER_CONSOLE_ZIP_FORMAT_H

#include "config/base/bytes.h"

struct zip_entry {
  uint64_t offset, size, mtime_s; /* `offset` is that of the header */
  uint32_t crc;
};

/* Appends the name under which `path` can be unpacked without leaving its folder. A step that no
 * file system takes as it is, such as "..", "" or "a\b", gets "_" for what offends and a sum of the
 * original, so that two paths do not become one name. Only if `is_folder` does a last "/" stay.
 * `clashes` gives the last step such a sum too, for a file that is named like a folder. */
void zip_put_name(struct byte_writer *w, struct slice path, bool is_folder, bool clashes);

void zip_put_header(struct byte_writer *w, const struct zip_entry *e, struct slice name);
void zip_put_trailer(struct byte_writer *w, const struct zip_entry *e);
void zip_put_directory(struct byte_writer *w, const struct zip_entry *e, struct slice name);
/* The directory has `count` records, begins at `offset` and is `size` bytes long. */
void zip_put_end(struct byte_writer *w, uint64_t count, uint64_t offset, uint64_t size);

#endif
