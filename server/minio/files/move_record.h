/* move_record.h: what kofn remembers of the move from MinIO's files, in DIR/.kofn/move.json.
 *
 * Every volume has a copy, so that the record survives whatever the data survives. The copy with
 * the highest serial counts. */
#ifndef KOFN_SERVER_MINIO_FILES_MOVE_RECORD_H
#define KOFN_SERVER_MINIO_FILES_MOVE_RECORD_H

#include <jansson.h>
#include <time.h>

#include "server/volumes/volumes.h"

#define MOVE_CODE_LEN 14
#define MOVE_CODE_EARLY_DIGITS 7
#define MOVE_RECORD_FILE "move.json"

struct move_record {
  json_int_t serial; /* 0: no volume has a record */
  json_int_t id;     /* random */
  bool served;       /* Clients may have written to kofn. */
  bool concluded;    /* The last attempt has ended, and the members below describe it. */
  /* Stands for what that attempt has left out, until the operator accepts it; otherwise "". */
  char code[MOVE_CODE_LEN + 1];
  json_int_t uncopied; /* findings that forbid the removal of MinIO's files */
  json_int_t minio_disk_bytes;
  json_int_t versions, bytes;    /* that MinIO had at the last complete attempt */
  json_t *stamps, *fingerprints; /* sets of the hashes of minio_files.h, one for each volume */
  json_t *buckets;               /* the set of those that have been copied */

  /* Release 0.4.0 has written none of these. */
  bool needs_recheck;   /* The drives may have bytes that it has decoded wrongly. */
  bool state_is_lost;   /* Nothing tells what clients have deleted from what was never copied. */
  bool is_retired;      /* `kofn minio remove` has begun to remove files. */
  json_int_t served_ns; /* when kofn last began to serve after an attempt */
  json_t *state;        /* the import's files, each with the hash of its contents; may be NULL */
  json_t *refusal;      /* why the last attempt did not serve, or NULL */
  /* Release 0.4.0 has served with MinIO's files as they still are, so the operator has accepted
   * what it left out. Its code cannot be checked, because it hashed the findings in other words. */
  bool inherits_consent;
};

/* Gives an empty record with a new id if no volume has a readable one. */
void move_record_load(const struct dirs *volumes, struct move_record *ret);
/* Succeeds if one volume has it durably. */
_must_check_ int move_record_store(const struct dirs *volumes, struct move_record *r);
void move_record_free(struct move_record *r);

void hash_set_add(json_t *set, uint64_t hash);
bool hash_set_has(const json_t *set, uint64_t hash);

/* Admits one move or removal at a time. Returns a descriptor to close, -EWOULDBLOCK or -errno. */
int move_lock(const struct dirs *volumes);

/* Replaces a file atomically and durably. */
_must_check_ int json_file_replace(const char *dir, const char *name, const json_t *doc);
_must_check_ int json_file_replace_as(const char *dir, const char *name, const json_t *doc,
                                      unsigned mode);
int file_system_sync(const char *dir);

static inline json_int_t time_ns_of(struct timespec t) {
  return (json_int_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* No file that changes from now on gets an earlier time. */
static inline json_int_t file_clock_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME_COARSE, &now);
  return time_ns_of(now);
}

#endif
