/* file.h: reads a catalog's file, and the files of its secrets. It blocks. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_FILE_H
#define KOFN_SERVER_CATALOG_CLUSTER_FILE_H

#include "server/catalog/parse.h"

/* Works like catalog_parse; a file that cannot be read is a problem too. "-" is standard input. The
 * relative path of a secret begins at the file's directory. */
_must_check_ int catalog_file_read(const char *path, struct catalog_parsed *ret);

#endif
