/* policy.h: the policies of a source. They are taken as written, and keep their dialect. */
#ifndef KOFN_SERVER_IMPORT_POLICY_H
#define KOFN_SERVER_IMPORT_POLICY_H

#include "server/import/found.h"

/* Returns a copy in which each list of texts is sorted, since MinIO writes them in any order. */
json_t *import_policy_sorted(const json_t *document);
/* Adds the warnings of all policies in f->catalog to f->warnings. */
void import_policies_warn(struct import_found *f);

#endif
