/* lenient_xml.h: rewrites a document that only MinIO accepts into the one that S3 would take.
 *
 * The result goes through the usual schema and parser. An unknown element is never dropped, because
 * a rule without its misspelled filter would delete everything. */
#ifndef KOFN_SERVER_S3_DIALECT_LENIENT_XML_H
#define KOFN_SERVER_S3_DIALECT_LENIENT_XML_H

#include "config/base/bytes.h"

/* Writes nothing if `body` needs no change or is not XML. `operation` is a route's name. Returns
 * -ENOTSUP, with the element in `ret_element`, for an extension that kofn lacks, or -ENOMEM. */
_must_check_ int s3_lenient_xml(const char *operation, struct slice body, struct byte_writer *w,
                                const char **ret_element);

#endif
