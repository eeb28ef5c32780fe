/* needs.h: finds the configuration that kofn lacks to serve the source's applications.
 *
 * A missing protection (allowed origins, automatic encryption) is named as left behind, and
 * anything else as a note. A webhook's token is never printed. */
#ifndef KOFN_SERVER_IMPORT_NEEDS_H
#define KOFN_SERVER_IMPORT_NEEDS_H

#include "server/import/found.h"

struct import_needs {
  const json_t *s3;  /* kofn's side: "s3" of GET /admin/v1/cluster */
  json_t *variables; /* MinIO's configuration as far as it is known, by the variables' names */
  bool of_minio;
  bool has_root_pair; /* kofn's configuration has the key pair of MinIO's root. */
  /* how the source's buckets of the dialect minio answer a made-up origin */
  bool cors_open, cors_restricted;
};

/* Adds MinIO's export of its configuration to `variables`. A value that is there already stays. */
void import_variables_parse(struct import_found *f, struct slice text, json_t *variables);

/* Names in `f` what is missing, and appends it to `yaml` as a piece of a configuration file. */
void import_needs_check(struct import_found *f, const struct import_needs *needs,
                        struct byte_writer *yaml);

#endif
