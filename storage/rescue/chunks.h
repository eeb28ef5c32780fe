/* chunks.h: the chunks of one blob, wherever they lie: in files, in segments or in an index. */
#ifndef KOFN_STORAGE_RESCUE_CHUNKS_H
#define KOFN_STORAGE_RESCUE_CHUNKS_H

#include "storage/drive/chunk/chunk_file.h"
#include "storage/rescue/inventory.h"

struct rescue_chunk {
  struct rescue_drive *drive;
  struct chunk_info info; /* crcs is NULL while the units cannot be verified */
  int fd;                 /* negative for an inline chunk */
  uint8_t *bytes;         /* the units of an inline chunk */
  uint64_t trailer_at;
  bool blamed;
};

struct rescue_chunks {
  unsigned count;
  struct rescue_chunk all[INVENTORY_FILES_MAX];
};

/* What chunk files say of a blob that no row describes. */
struct rescue_leftover {
  struct row row; /* kind, data_id, profile and size */
  bool padded;    /* the size is an upper bound, and the blob may end with zeros of padding */
  struct id128 bucket;
  uint8_t key[KEY_BYTES_MAX];
  size_t key_len;
};

/* Finds the chunks of a blob. The caller zeroes `chunks`, and closes them even after an error. */
_must_check_ int rescue_chunks_open(struct rescue_chunks *chunks, struct rescue_drives *drives,
                                    struct inventory *inventory, const struct id128 *data_id);
void rescue_chunks_close(struct rescue_chunks *chunks);
/* Sets aside the chunks that are not the row's. Where the row has a digest, a file whose trailer is
 * lost becomes usable again if its units match that digest. `unit` has room for one unit. */
void rescue_chunks_check(struct rescue_chunks *chunks, const struct row *row, uint8_t *unit);
/* Reads a unit from any copy of chunk `index`. Returns false if none has the right CRC. */
bool rescue_chunks_read(struct rescue_chunks *chunks, unsigned index, uint64_t unit, uint8_t *out);
/* Counts the chunks of these slots as damaged, for a reason that their CRCs do not show. */
void rescue_chunks_blame(struct rescue_chunks *chunks, uint32_t slots);
/* Returns false if no chunk has a sound trailer. */
bool rescue_chunks_describe(const struct rescue_chunks *chunks, struct rescue_leftover *ret);

#endif
