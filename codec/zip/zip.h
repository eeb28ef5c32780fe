/* zip.h: reads the files of a zip archive that is in memory.
 *
 * It knows stored and deflated files, and ISA-L inflates them, so kofn needs no further library.
 * Source: PKWARE's APPNOTE 6.3.10, 4.3. */
#ifndef KOFN_CODEC_ZIP_ZIP_H
#define KOFN_CODEC_ZIP_ZIP_H

#include "config/base/bytes.h"

/* It borrows the archive's bytes. */
struct zip {
  struct slice bytes, directory;
};

/* Returns ERR_CORRUPT if the bytes are no whole archive. */
_must_check_ int zip_open(struct slice bytes, struct zip *ret_zip);
/* Gives the name of the entry at *cursor, which begins as 0, and advances it. Returns 1, or 0 at
 * the end, or ERR_CORRUPT. */
_must_check_ int zip_name_next(const struct zip *zip, uint64_t *cursor, struct slice *ret_name);
/* Appends the file with this name. The errors are ERR_NOT_FOUND, ERR_CORRUPT, and ERR_TOO_LARGE if
 * `w` cannot hold it. */
_must_check_ int zip_read(const struct zip *zip, struct slice name, struct byte_writer *w);

#endif
