/* parse.h: reads a catalog from YAML or JSON, and checks all that does not depend on a cluster.
 *
 * It goes on after a fault, so that one run names many. */
#ifndef KOFN_SERVER_CATALOG_PARSE_H
#define KOFN_SERVER_CATALOG_PARSE_H

#include "config/base/config_types.h"
#include "server/catalog/model.h"

/* How the parser gets at the file that a secret_key_file names. */
struct catalog_secrets {
  /* Returns the secret's length or an error. */
  int (*read)(const void *arg, const char *path, uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]);
  const void *arg;
};

struct catalog_parsed {
  json_t *catalog;
  json_t *lines;    /* of entries and their fields, by a path such as "users.alice.email" */
  json_t *problems; /* see catalog_problem_add */
  /* A tree of objects with every name that the file gives a value, even the default, such as
   * {"users": {"alice": {"enabled": {}}}}. */
  json_t *named;
};

/* Fills `ret`, which the caller frees also after an error. ERR_INVALID comes with problems and
 * without a catalog; the other error is -ENOMEM. If `secrets` is NULL, no file may be named. */
_must_check_ int catalog_parse(struct slice text, const struct catalog_secrets *secrets,
                               struct catalog_parsed *ret);
void catalog_parsed_free(struct catalog_parsed *parsed);

/* Sets the line of each problem, such as one of a plan, by its path. */
void catalog_problems_place(json_t *problems, const json_t *lines);
/* Returns a problem as "FILE:LINE: WHERE: CAUSE", or NULL without memory. */
json_t *catalog_problem_words(const json_t *problem, const char *file);

#endif
