/* iam.h: the records of users, groups and policies that MinIO and its fork Silo keep.
 *
 * Silo removes no record. It leaves a tombstone, and a user or group that is made again keeps the
 * time of that deletion. Memberships, policies and access keys from before then no longer count. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_IAM_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_IAM_H

#include <jansson.h>

/* A folder of .minio.sys where each key FOLDER NAME SUFFIX describes one user, group or policy. */
struct minio_iam_kind {
  const char *folder, *suffix;
  const char *section; /* the file of MinIO's export that has the same entries */
  /* Returns the entry in the form of that export, or a JSON null if it has been revoked, or NULL if
   * the document is malformed. `files` has the entries of the earlier kinds. */
  json_t *(*convert)(json_t *doc, const char *name, const json_t *files);
};
/* A row without a folder ends the table. */
extern const struct minio_iam_kind minio_iam_kinds[];

/* Returns the name of a field that has a value and that kofn does not know, or NULL. The record may
 * come from a drive or from an export. */
const char *minio_iam_unknown_field(const json_t *record);

#endif
