/* document.h: policy documents in a catalog.
 *
 * A document is an object if YAML with sorted fields keeps its meaning. Otherwise it is a string of
 * compact JSON. Only the dialect minio accepts such documents: in `{"effect": .., "Effect": ..}`,
 * for example, the last field wins. The entry of a named policy has one of two forms:
 *
 *   {"dialect": "minio", "Version": .., "Statement": ..}
 *   {"dialect": "minio", "document": "{\"Version\":..}"}
 *
 * Each function that returns a json_t gives the caller a reference, or NULL without memory. */
#ifndef KOFN_SERVER_CATALOG_DOCUMENT_H
#define KOFN_SERVER_CATALOG_DOCUMENT_H

#include "config/dialect.h"
#include "server/catalog/model.h"

/* Returns the document for a policy's JSON text, without validating the policy. */
json_t *catalog_document_of(struct slice text);
/* Returns false for NULL, and for an inline policy in short form, such as "readonly". */
bool catalog_is_document(const json_t *value);

/* Returns the entry of a named policy. It has no field `dialect` for DIALECT_UNSET. */
json_t *catalog_policy_entry(struct slice text, enum dialect dialect);
/* Returns the document in the entry of a named policy. A NULL entry gives NULL. */
json_t *catalog_policy_document(const json_t *entry);

/* Returns DIALECT_UNSET if the entry is NULL or names no valid dialect. */
enum dialect catalog_dialect(const json_t *entry);

#endif
