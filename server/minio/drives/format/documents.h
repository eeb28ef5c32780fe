/* documents.h: parses a drive's format.json, and MinIO's files of settings. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_DOCUMENTS_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_DOCUMENTS_H

#include "server/minio/drives/format/decrypt.h"

struct minio_format {
  char deployment[64];
  char pool[65]; /* a hash of the pool's list of drives */
  bool fs_mode;
  size_t set_count, set;
  unsigned width, position;
};
bool format_json_parse(const json_t *doc, struct minio_format *ret_format);

/* Finds a setting in .metadata.bin by its file name in MinIO's export, such as "policy.json". An
 * unset one is empty. Returns false if the metadata is malformed. For MINIO_UNKNOWN_SETTING, the
 * text is the name of a setting that kofn does not know. */
#define MINIO_UNKNOWN_SETTING ".unknown"
bool minio_bucket_setting(struct slice metadata, const char *file, struct slice *ret_text);

/* Adds the settings of config.json to `variables`, under the names of MinIO's variables. */
void minio_config_variables(json_t *config, json_t *variables);

#endif
