/* sketch.h: the hosts and drives that a person names to `kofn init`, and the file made of them. */
#ifndef KOFN_SERVER_CMD_SETUP_SKETCH_H
#define KOFN_SERVER_CMD_SETUP_SKETCH_H

#include <jansson.h>
#include <stdio.h>

#include "config/base/config_types.h"
#include "config/util/format.h"

struct sketch {
  const char *cluster_name;
  json_t *hosts;  /* each has `name`, `port` and `drives`, and perhaps an `id` */
  json_t *drives; /* of the hosts that have none of their own */
  struct config_error error;
  int s3_port;
};

struct shape {
  unsigned k, m;
};

/* These two return false with s->error, and may have taken a part of the text. */

/* Takes hosts such as "n1, n2.example.com:9101 n3=10.0.0.3:/d1,/d2" or "n{1..3}". */
_must_check_ bool sketch_add_hosts(struct sketch *s, const char *text);
/* Takes paths such as "/d1,/d2", "/d1 /d2" or "/d{1..4}". */
_must_check_ bool sketch_add_drives(struct sketch *s, const char *text);

/* Sets s3_port and the port of each host that was given none. They differ from MinIO's if a drive
 * lies in a drive of a MinIO on this machine, and the result says so. */
bool sketch_choose_ports(struct sketch *s);

/* Returns the name of a host that has no drive yet, or NULL. */
const char *sketch_host_without_drives(const struct sketch *s);

struct words sketch_host_id(const struct sketch *s, size_t index);

/* Writes the sections `hosts` and `pools`. */
void sketch_print(const struct sketch *s, struct shape pool, FILE *out);
/* Makes a checked configuration of them and the cluster's name, or returns ERR_CONFIG with
 * s->error. The caller frees both results. */
struct cluster_map;
_must_check_ int sketch_build(struct sketch *s, struct shape pool, struct config **ret_config,
                              struct cluster_map **ret_map);
/* Writes a YAML string. */
void sketch_print_text(const char *text, FILE *out);

#endif
