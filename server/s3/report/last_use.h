/* last_use.h: when each access key was last used on this host, to the second.
 *
 *   a use -> the table in memory -> the queue of log_file.h -> its slot in the file `last_use`
 *
 * The table also knows since when it is complete. That time advances if the file is new or damaged,
 * if the least recently used key makes room, and if a host is removed with what it knew.
 *
 *   answer: u64 "complete since", and for each key: u64 time, str16 access key */
#ifndef KOFN_SERVER_S3_REPORT_LAST_USE_H
#define KOFN_SERVER_S3_REPORT_LAST_USE_H

#include <jansson.h>

#include "config/base/bytes.h"
#include "server/identity/identity.h"

#define S3_LAST_USE_KEYS_MAX 65535

/* All loops of a host share one. */
struct s3_last_use;

/* Blocks. `hosts_gone` counts the cluster's removed hosts. Returns NULL without a thread, and all
 * other calls take that. */
struct s3_last_use *s3_last_use_open(const char *state_dir, unsigned hosts_gone);
void s3_last_use_close(struct s3_last_use *u);
/* Notes a proven key. A temporary one counts as the key that has issued it. */
void s3_last_use_note(struct s3_last_use *u, const struct s3_identity *key, uint64_t now_ms);
int s3_last_use_answer(struct s3_last_use *u, unsigned hosts_gone, struct byte_writer *reply);

/* Raises `times`, an object of access keys, and *since_ms to those of a host's answer. Returns
 * false if that is empty or malformed. */
bool s3_last_use_merge(struct slice answer, json_t *times, uint64_t *since_ms);
/* Adds the last use to a key of the admin API. `since_ms` is 0 if a host's answer is missing. */
void s3_last_use_describe(json_t *key, const json_t *times, uint64_t since_ms);

#endif
