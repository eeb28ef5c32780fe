/* xml_fields.h: carries fields to and from S3's XML, by the paths that their shapes name.
 *
 * A field without a path is left to the caller. A table is a row of elements with Key and Value. */
#ifndef KOFN_SERVER_CATALOG_XML_FIELDS_H
#define KOFN_SERVER_CATALOG_XML_FIELDS_H

#include "server/catalog/shape.h"
#include "server/xml/read.h"

/* Writes the elements of one field. `value` may be NULL. */
void catalog_xml_write(struct byte_writer *w, const struct catalog_shape *field,
                       const json_t *value);
/* Writes the fields of a record, without an element around them. */
void catalog_xml_write_fields(struct byte_writer *w, const struct catalog_shape *record,
                              const json_t *value);

/* Sets one field of `object` if `parent` has it. The error is -ENOMEM. */
_must_check_ int catalog_xml_read(json_t *object, const struct catalog_shape *field,
                                  const struct xml_node *parent);
/* Returns the record that the children of `node` make, or NULL without memory. */
json_t *catalog_xml_read_fields(const struct catalog_shape *record, const struct xml_node *node);

#endif
