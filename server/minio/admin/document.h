/* document.h: what the handlers must know about a policy that mc sends. It does no I/O. */
#ifndef KOFN_SERVER_MINIO_ADMIN_DOCUMENT_H
#define KOFN_SERVER_MINIO_ADMIN_DOCUMENT_H

#include <jansson.h>

#include "config/base/base.h"

/* Returns a field as MinIO finds it: the last of that name, in any case. A null is absent. */
json_t *madmin_document_field(json_t *object, const char *name);
/* Returns whether an inline policy leaves a service account all rights of its user. MinIO's test
 * for a new account is stricter than that for a change. */
bool madmin_document_inherits(json_t *document, bool is_new);

#endif
