/* bucket.h: turns the documents of a source's bucket into an entry of the catalog. */
#ifndef KOFN_SERVER_IMPORT_BUCKET_H
#define KOFN_SERVER_IMPORT_BUCKET_H

#include "server/import/found.h"
#include "server/xml/read.h"

struct import_bucket {
  struct import_found *found;
  const char *name;
  bool of_minio;
  const char *owner;             /* the user that owns it in kofn */
  const json_t *keys, *webhooks; /* the names that kofn's configuration has, as arrays */
  json_t *entry;                 /* begins as an empty object, and goes to import_add */
  const json_t *users;           /* the names of kofn's users, by their canonical ids */
};

struct import_document {
  const char *param; /* with which S3 gives it; NULL: only MinIO's export has it */
  const char *file;  /* its name in that export; NULL: MinIO has no such setting */
  bool needed;       /* The objects cannot be copied unless it is known. */

  /* The rest is private to bucket.c. */
  const char *field;
  void (*read)(struct import_bucket *b, const char *field, const struct xml_node *root);
  void (*read_json)(struct import_bucket *b, json_t *document, struct slice text);
};

/* A row without `field` ends the table. */
extern const struct import_document import_documents[];

/* Adds what a document says to the entry. It returns false if the text cannot be parsed. */
bool import_document_read(struct import_bucket *b, const struct import_document *d,
                          struct slice text);

#endif
