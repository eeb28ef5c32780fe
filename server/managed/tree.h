/* tree.h: a configuration as a JSON tree, which a command can change field by field.
 *
 * The tree has the shape of the YAML file, and every value is a text. A field that names a file may
 * instead be {"data": BASE64}: that file's content, which travels with the tree.
 *
 * A path names a field as the manual does, and a list's item by its name or its index:
 * server.access_log, remotes.backup.url, server.tls[0].cert_file. */
#ifndef KOFN_SERVER_MANAGED_TREE_H
#define KOFN_SERVER_MANAGED_TREE_H

#include <jansson.h>

#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/managed.h"
#include "config/schema.h"
#include "config/util/format.h"

#define TREE_PATH_BYTES 256

/* Writes the message of a struct config_error, and gives ERR_CONFIG. */
#define config_refuse(e, ...) reason_write(ERR_CONFIG, (e)->text, sizeof(e)->text, __VA_ARGS__)

/* One field that is set. Its value is the member field->name of `item`. */
struct tree_leaf {
  char path[TREE_PATH_BYTES];
  const struct field *field;
  json_t *item, *value;
};
/* Returns all of them, and after the last one that has no field. The caller frees the array. */
struct tree_leaf *tree_leaves(json_t *tree);
#define tree_foreach(leaf, tree)                                                          \
  for (_cleanup_free_ struct tree_leaf *all_ = tree_leaves(tree); all_; free(TAKE(all_))) \
    for (const struct tree_leaf *leaf = all_; leaf->field; leaf++)

/* These check only the names and the shape, and return NULL with an error. `name` is the file's. */
json_t *tree_parse(const char *name, struct slice yaml, struct config_error *e);
json_t *tree_load(const char *path, struct config_error *e);
bool tree_is_managed(const json_t *tree);
/* Returns YAML, for the caller to free. */
char *tree_print(json_t *tree);

/* Returns the paths of the fields that are "added", "changed" and "removed". */
json_t *tree_diff(json_t *before, json_t *after);

/* Finds the mapping that has the field at `path`, and creates it if it is missing. A new encryption
 * key goes first in its list, so that new objects get it. */
_must_check_ int tree_reach(json_t *tree, const char *path, struct tree_leaf *ret_leaf,
                            struct config_error *e);
/* Sets that field, and takes over `value`. A secret and its _file replace each other. */
void tree_put(const struct tree_leaf *leaf, json_t *value);
/* Removes a field, an item or a section. A secret is also found by its _file. */
_must_check_ int tree_remove(json_t *tree, const char *path, struct config_error *e);

/* Returns whether the file of that field may travel. A token_file is renewed on each machine. */
static inline bool tree_carries(const struct field *f) {
  return field_names_file(f) && strcmp(f->name, "token_file") != 0;
}
/* These make the value of such a field. The second returns NULL with an error. */
json_t *tree_file_of(struct slice content);
json_t *tree_file_read(const char *path, struct config_error *e);
/* Appends what such a value holds, or the text of any other. */
_must_check_ bool tree_value_bytes(const json_t *value, struct byte_writer *out);

#endif
