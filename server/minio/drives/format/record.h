/* record.h: what one drive says about one version, parsed from xl.meta or fs.json.
 *
 *   xl.meta 1.0   "XL2 1   " | map of records
 *           1.1   "XL2 " 1 1 | bin(map of records) | inline data
 *           1.2   "XL2 " 1 2 | bin(map of records) | checksum | inline data
 *           1.3   "XL2 " 1 3 | bin(headers and records) | checksum | inline data
 *
 * Nothing in this room does I/O. A function that returns text returns NULL or what is wrong. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_RECORD_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_RECORD_H

#include <jansson.h>

#include "codec/minio/erasure.h"
#include "config/base/bytes.h"

#define MINIO_META_BYTES_MAX (64u << 20) /* of an xl.meta without its inline data */
#define MINIO_VERSIONS_MAX 100000        /* of one key */
#define MINIO_ATTRS_MAX 1024
#define MINIO_PARTS_MAX 10000
#define MINIO_PART_BYTES_MAX ((uint64_t)1 << 44)
#define MINIO_BLOCK_BYTES_MAX (16u << 20)
#define MINIO_ID_BYTES 37
#define MINIO_INTERNAL "x-minio-internal-"
#define MINIO_TORN "it is truncated" /* as by a kill or a power cut during its write */

enum minio_type { MINIO_OBJECT = 1, MINIO_MARKER, MINIO_LEGACY };

struct minio_part {
  unsigned number;
  uint64_t stored_size, size; /* after and before compression and encryption */
};

/* Where one drive keeps its shard of a version. */
struct minio_shard {
  uint8_t drive;    /* its position in the set */
  uint8_t index;    /* from 0. A record has the one that it states; see minio_record_shard. */
  bool misnumbered; /* The record states another index. */
  bool prefers_inline;
  bool is_gone; /* The drive has neither inline data nor the data directory. */
  struct id128 data_dir;
  uint64_t inline_offset;    /* in xl.meta; 0: there is no inline data */
  struct slice inline_bytes; /* empty unless the key keeps that xl.meta in memory */
};

/* It owns its two arrays. The attributes borrow from the parsed file. */
struct minio_record {
  enum minio_type type;
  struct id128 id; /* zero for the version "null" */
  uint64_t time_ns, stored_size;
  unsigned position; /* in its file, which orders versions of the same time */
  unsigned k, m, block_size;
  uint8_t distribution[MINIO_SHARDS_MAX];
  struct minio_shard shard;
  struct minio_part *parts;
  struct minio_attr {
    struct slice name, value;
  } *attrs;
  unsigned part_count, attr_count;
};

struct minio_records {
  struct minio_record *items;
  size_t count;
};

void minio_record_free(struct minio_record *r);
void minio_records_free(struct minio_records *list);
/* `name` is in lower case. The result's `data` is NULL if there is no such attribute. */
struct slice minio_attr(const struct minio_record *r, const char *name);
/* Returns the shard of the drive at this position of the set. Its index comes from EcDist, because
 * a CopyObject onto itself overwrites EcIndex with the position. */
struct minio_shard minio_record_shard(const struct minio_record *r, unsigned drive);
/* Returns true if the bytes have moved to a remote tier. */
bool minio_record_is_tiered(const struct minio_record *r);

static inline bool minio_record_has_shards(const struct minio_record *r) {
  return r->stored_size && !minio_record_is_tiered(r);
}

/* These convert between an id and a UUID with dashes, or "null". */
void minio_id_format(const struct id128 *id, char out[MINIO_ID_BYTES]);
bool minio_id_parse(struct slice text, struct id128 *ret_id);

/* Tells from the first 16 bytes or more how much of a file xl_meta_parse needs. */
uint64_t xl_meta_len(struct slice start, uint64_t file_size);
/* Gives the versions that clients can see, ordered by id, and the offset of the inline data. The
 * caller frees the list also after a failure. */
const char *xl_meta_parse(struct slice file, struct minio_records *list, size_t *ret_end);
struct minio_record *minio_records_find(const struct minio_records *list, const struct id128 *id);

/* Completes a record that has the size of its file. `doc` is NULL if there is no fs.json. */
const char *fs_json_parse(json_t *doc, const char *key, struct minio_record *r);

#endif
