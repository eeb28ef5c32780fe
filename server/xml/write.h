/* write.h: a small escaping XML writer for answers; read.h reads requests. */
#ifndef KOFN_SERVER_XML_WRITE_H
#define KOFN_SERVER_XML_WRITE_H

#include "config/base/bytes.h"
#include "config/util/percent.h"

#define XML_S3_NAMESPACE "http://s3.amazonaws.com/doc/2006-03-01/"

void xml_prolog(struct byte_writer *w);
/* Writes the prolog, and opens the root with S3's namespace. */
void xml_begin(struct byte_writer *w, const char *root);
/* Opens an element, with a namespace unless `ns` is NULL. */
void xml_open(struct byte_writer *w, const char *name, const char *ns);
void xml_close(struct byte_writer *w, const char *name);
/* <name>escaped</name>. What XML 1.0 cannot hold (control characters, broken UTF-8) becomes U+FFFD,
 * so that the document is well-formed whatever the key: clients that need the exact bytes ask for
 * encoding-type=url. */
void xml_text(struct byte_writer *w, const char *name, struct slice text);
/* Writes the escaped text without an element. */
void xml_escaped(struct byte_writer *w, struct slice text);
/* The same with S3's encoding-type=url: percent-encoded, '/' left bare, space as %20. */
void xml_text_url(struct byte_writer *w, const char *name, struct slice text);
/* Like xml_text, but writes the characters that XML 1.0 forbids as references ("&#x1;"), as S3 does
 * in lists. Strict parsers refuse those. NUL and bytes that are not UTF-8 still become U+FFFD. */
void xml_text_exact(struct byte_writer *w, const char *name, struct slice text);
void xml_u64(struct byte_writer *w, const char *name, uint64_t value);
void xml_bool(struct byte_writer *w, const char *name, bool value);
/* Writes a time such as 2026-11-30T17:53:49.572Z. */
void xml_time(struct byte_writer *w, const char *name, uint64_t wall_ms);
/* "etag" in quotes. */
void xml_etag(struct byte_writer *w, const char *name, struct slice etag);

/* Length of the valid UTF-8 sequence at `s` (1..4), or 0. Source: RFC 3629, 4. */
unsigned utf8_sequence(struct slice s);
/* Appends `text` as UTF-8: bytes that are none become \xNN, as the log writes them. A drive's name
 * may be its path, and a path is any bytes. */
void put_text_utf8(struct byte_writer *out, const char *text);
bool utf8_valid(struct slice s);

#endif
