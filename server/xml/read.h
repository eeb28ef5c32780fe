/* read.h: XML that a client sent, as a bounded tree: the one reader of all requests.
 *
 * Taken: UTF-8, elements in any order, with or without a namespace or prefix (both are dropped),
 * the five entities of XML itself and character references. Refused: a DTD, and so every other
 * entity; more elements or depth than the limits; text beside elements is dropped, attributes are
 * not looked at. Source: XML 1.0; expat. */
#ifndef KOFN_SERVER_XML_READ_H
#define KOFN_SERVER_XML_READ_H

#include "config/base/base.h"

#define XML_READ_DEPTH_MAX 12

struct xml_node {
  struct slice name; /* without prefix */
  struct slice text; /* of a leaf, as sent; of others empty */
  struct xml_node *parent, *child, *last, *next;
};

/* Owned by the caller; zeroed is empty. */
struct xml_doc {
  struct xml_node *root; /* never NULL after xml_read */
  struct xml_node *nodes;
  uint8_t *text;
  unsigned count;
};

/* Parses a document and copies what it needs. Returns ERR_INVALID if it is not well-formed, has a
 * DTD or exceeds a limit, or -ENOMEM. */
_must_check_ int xml_read(struct slice xml, unsigned elements_max, struct xml_doc *ret_doc);
/* Also returns ERR_INVALID for a root of another name. The caller frees `doc` in any case. */
_must_check_ int xml_read_root(struct slice xml, unsigned elements_max, const char *root,
                               struct xml_doc *doc);
void xml_doc_free(struct xml_doc *doc);

bool xml_is(const struct xml_node *node, const char *name);
/* First child with that name; `name` NULL: of any name. NULL where there is none. */
const struct xml_node *xml_child(const struct xml_node *node, const char *name);
/* Next sibling with that name; `name` NULL: of any name. */
const struct xml_node *xml_next(const struct xml_node *node, const char *name);
/* Text of the first child with that name, without white space around it; data == NULL: no such
 * child. */
struct slice xml_child_text(const struct xml_node *node, const char *name);
/* Returns a node's text without surrounding white space. Its data is never NULL. */
struct slice xml_trimmed(const struct xml_node *node);
/* Parses digits without a sign. Returns ERR_INVALID for anything else, and above `max`. */
_must_check_ int xml_number(struct slice text, uint64_t max, uint64_t *ret);
/* Parses "true" or "false", or returns ERR_INVALID. */
_must_check_ int xml_boolean(struct slice text, bool *ret);
/* 2026-11-30T17:53:49Z, with or without milliseconds, with "+08:00" in the place of Z, or a date
 * alone. ERR_INVALID. */
_must_check_ int xml_timestamp(struct slice text, uint64_t *ret_wall_ms);
/* Also keeps the milliseconds, which xml_timestamp drops. */
_must_check_ int xml_timestamp_exact(struct slice text, uint64_t *ret_wall_ms);

struct byte_writer;
/* Writes an element with all that it holds. `content` writes what follows each start tag. */
void xml_write_element(struct byte_writer *w, const struct xml_node *top,
                       void (*content)(struct byte_writer *w, const struct xml_node *node));
/* The tree as XML with S3's namespace and nothing but elements and text. */
void xml_write_tree(struct byte_writer *w, const struct xml_node *root);

#endif
