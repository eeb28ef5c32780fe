/* file.h: reads a catalog's file, and the files of its secrets. It blocks. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_FILE_H
#define KOFN_SERVER_CATALOG_CLUSTER_FILE_H

#include "server/catalog/parse.h"

/* Works like catalog_parse; a file that cannot be read is a problem too. "-" is standard input. The
 * relative path of a secret begins at the file's directory. `key_file` has the secret of an
 * encrypted catalog (sealed.h), and may be NULL. */
_must_check_ int catalog_file_read(const char *path, const char *key_file,
                                   struct catalog_parsed *ret);
/* A pipe can be read only once, and that is left to the job of the start. */
bool catalog_file_is_pipe(const char *path);
/* Checks server.catalog_file, which may be NULL. ERR_CONFIG comes with its first problem. */
_must_check_ int catalog_file_check(const char *path, struct config_error *ret_error);

#endif
