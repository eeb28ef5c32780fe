/* write.h: writes a catalog as YAML, with its entries ordered by name.
 *
 * Equal catalogs give equal bytes, and parse.h reads them back as an equal catalog. */
#ifndef KOFN_SERVER_CATALOG_WRITE_H
#define KOFN_SERVER_CATALOG_WRITE_H

#include "server/catalog/shape.h"

/* Appends the text. The errors are -ENOMEM, and ERR_TOO_LARGE if `w` is full. */
_must_check_ int catalog_write(const json_t *catalog, bool secrets, struct byte_writer *w);
/* Returns the value of one field as a line of YAML, or NULL without memory. */
json_t *catalog_value_words(const struct catalog_shape *field, const json_t *value);

#endif
