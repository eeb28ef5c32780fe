/* shape.h: the table of the fields that a catalog has.
 *
 * It drives the parser, the writer, the plan and the way to and from S3's XML. */
#ifndef KOFN_SERVER_CATALOG_SHAPE_H
#define KOFN_SERVER_CATALOG_SHAPE_H

#include "server/catalog/model.h"

#define CATALOG_NUMBER_MAX (UINT64_C(1) << 62)

enum catalog_kind {
  CATALOG_TEXT,
  CATALOG_BOOL,
  CATALOG_NUMBER,
  CATALOG_SIZE,     /* a number of bytes, typed with a unit */
  CATALOG_TIME,     /* a text such as 2027-01-31T12:00:00Z */
  CATALOG_DOCUMENT, /* a policy (document.h), or a text where `valid` accepts that */
  CATALOG_RECORD,   /* `of` lists the fields, and ends with a row of zeros */
  CATALOG_TABLE,    /* names that `valid` accepts, each with a value of the shape `of` */
};

struct catalog_shape {
  const char *name;
  enum catalog_kind kind;
  const struct catalog_shape *of;
  /* Its path in S3's XML. If it has several, with '|' between them, the first is written. */
  const char *element;
  const char *usual; /* the default, as it is typed; a catalog leaves that value out */
  /* The words that a text may be, each with a blank behind it. For a bool, they are what the XML
   * has in place of false and true. */
  const char *choices;
  bool (*valid)(const char *text);
  const char *wants;    /* what `valid` accepts, for messages */
  uint64_t least, most; /* of a number */
  bool list;            /* The value is a list of that kind. */
  bool sorted;          /* The order of the list means nothing. */
  bool required;        /* With `usual`, only the XML needs it. */
  bool keeps_empty;     /* An empty list or record means something else than none. */
  bool shorthand;       /* A single value stands for the record's first field. */
  bool spares;          /* Without it more is deleted, so an empty value is refused. */
  bool secret;
};

/* The record whose fields are the sections. */
extern const struct catalog_shape catalog_shape;

/* Returns the shape of a section's entries. */
const struct catalog_shape *catalog_entry_shape(enum catalog_section section);
/* Returns NULL if the record has no such field. */
const struct catalog_shape *catalog_field(const struct catalog_shape *record, const char *name);

/* Returns the new value of a text that stands for a bool, number, size, time or text. Otherwise it
 * returns NULL and says in `wants` what the field takes. */
json_t *catalog_value_of(const struct catalog_shape *shape, const char *text,
                         char wants[CATALOG_WORDS_BYTES]);
/* Returns whether a catalog leaves this value out. */
bool catalog_value_is_usual(const struct catalog_shape *shape, const json_t *value);

#define CATALOG_SIZE_BYTES 32
/* Writes a size exactly, with the unit that makes it shortest, and returns `out`. */
const char *catalog_size_text(const json_t *bytes, char out[CATALOG_SIZE_BYTES]);
/* Returns a time in the form of CATALOG_TIME. */
json_t *catalog_time_of(uint64_t wall_ms);

#endif
