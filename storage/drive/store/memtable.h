/* memtable.h: the changes of some records of the log, sorted by table and key.
 *
 * Each table is a skip list, and each key has a chain of versions, the newest first. A hash table
 * finds single keys. One thread adds while any number read, without a lock, because nothing is
 * freed before the whole is. A reader names the last record that it wants to see. Values are not
 * copied: they stay in their record.
 *
 * Each overwrite of an object adds a row and deletes the one beside it. Cursors would have to step
 * over all of them, so a key that has come and gone within one memtable is *pruned*. */
#ifndef KOFN_STORAGE_DRIVE_STORE_MEMTABLE_H
#define KOFN_STORAGE_DRIVE_STORE_MEMTABLE_H

#include <stdatomic.h>

#include "storage/drive/store/wal.h"

#define MEMTABLE_HEIGHT_MAX 10
#define MEMTABLE_BUCKETS 4096
/* Numbers of a record whose transaction has not ended, and of one that no reader ever sees. */
#define MEMTABLE_OPEN (UINT64_MAX - 1)
#define MEMTABLE_ABORTED UINT64_MAX

/* Its owner may move the body until it gives the record a number that other threads see. */
struct memtable_record {
  _Atomic uint64_t number;
  const uint8_t *body;
};

struct memtable_node;
struct memtable_gone;

/* All zeros is an empty one. */
struct memtable {
  _Atomic(struct memtable_node *) heads[STORE_TABLE_COUNT][MEMTABLE_HEIGHT_MAX];
  _Atomic(struct memtable_node *) buckets[MEMTABLE_BUCKETS];
  /* A bit for each 16-bit hash that was ever added. Most searches are for a missing key, and would
   * miss the processor's cache at each node of a bucket. */
  _Atomic uint64_t hashes[(UINT16_MAX + 1) / 64];
  struct memtable_gone *gone_first, *gone_last; /* deletions that wait for memtable_prune */
  uint8_t *chunk; /* the newest piece of memory, which begins with a pointer to the one before */
  size_t chunk_used;
  size_t bytes, node_count;
  uint64_t random;
};

/* Gives the memory back to the system. */
void memtable_free(struct memtable *m);
/* Returns NULL without memory. */
struct memtable_record *memtable_record(struct memtable *m, uint64_t number, const uint8_t *body);
/* Adds a WAL_PUT or WAL_DEL. Its value lies in the body of the record, which is the newest.
 * `may_exist` is false if the index, with all its layers, is known to lack the key. */
_must_check_ int memtable_add(struct memtable *m, const struct memtable_record *record,
                              const struct wal_entry *entry, bool may_exist);
/* Takes out the keys that were new here, and that a record up to `number` has deleted. No reader
 * names a lower number, now or later. Only the thread that adds may call this. */
void memtable_prune(struct memtable *m, uint64_t number);
/* Adds a record of the log, and stores the counts that it has. The body must outlive the table. */
_must_check_ int memtable_replay(struct memtable *m, uint64_t number, struct slice body,
                                 uint64_t counts[STORE_TABLE_COUNT]);

/* These return the node of `key`, the first at or after `key`, and the one after a node, or NULL.
 * They pass over keys that no record up to `number` has changed. */
const struct memtable_node *memtable_find(const struct memtable *m, enum store_table table,
                                          struct slice key, uint64_t number);
const struct memtable_node *memtable_seek(const struct memtable *m, enum store_table table,
                                          struct slice key, uint64_t number);
const struct memtable_node *memtable_next(const struct memtable_node *node, uint64_t number);
struct slice memtable_key(const struct memtable_node *node);
/* Returns false if the key is deleted. The node was found with the same number. */
bool memtable_value(const struct memtable_node *node, uint64_t number, struct slice *ret_value);

#endif
