/* policy.h: the policies of a source. They are taken as written, and keep their dialect. */
#ifndef KOFN_SERVER_IMPORT_POLICY_H
#define KOFN_SERVER_IMPORT_POLICY_H

#include "server/import/found.h"

/* Returns a copy in which each list of texts is sorted, since MinIO writes them in any order. */
json_t *import_policy_sorted(const json_t *document);
/* Adds the warnings of all policies in f->catalog to f->warnings. */
void import_policies_warn(struct import_found *f);

/* Returns the sorted document of a user's policy, without its actions and resources for services
 * that kofn lacks, such as Silo's s3tables. */
json_t *import_policy_for_s3(struct import_found *f, enum catalog_section section, const char *name,
                             const json_t *document);
/* Adds the built-in policies of Silo that a mapping names. `files` is in the form of an export.
 * Unless the source is known to be Silo, it adds none that has admin actions. */
void import_silo_policies_add(json_t *files, bool of_silo);

#endif
