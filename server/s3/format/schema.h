/* schema.h: which elements the XML documents of S3's requests may have.
 *
 * A parser picks the elements that it knows, so it would pass over a misspelled or foreign one and
 * obey the rest: a rule without its filter, a delete without its version. The check here runs
 * first. Stored documents are not checked, because released hosts have stored such elements. */
#ifndef KOFN_SERVER_S3_FORMAT_SCHEMA_H
#define KOFN_SERVER_S3_FORMAT_SCHEMA_H

#include "server/s3/format/error.h"
#include "server/xml/read.h"

#define S3_SCHEMA_WORDS_BYTES 256
#define S3_SCHEMA_ELEMENTS_MAX (1u << 17) /* No parser takes more. */

/* Works like xml_read_root, with S3's errors. */
_must_check_ enum s3_error s3_xml_read(struct slice xml, unsigned elements_max, const char *root,
                                       struct xml_doc *doc);

/* Refuses an element that is unknown or repeated, and text in the place of elements. The error has
 * its message in `words`. Values, missing elements and unknown roots are left to the parsers. */
_must_check_ enum s3_error s3_schema_check_tree(const struct xml_node *root,
                                                char words[S3_SCHEMA_WORDS_BYTES]);
/* Does the same for a request's body. One that is not XML passes. */
_must_check_ enum s3_error s3_schema_check(struct slice body, char words[S3_SCHEMA_WORDS_BYTES]);

#endif
