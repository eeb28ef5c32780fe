/* segment_file.h: the format of a segment, a file that holds many chunks one after the other.
 *
 *   entry = head     magic, the segment's id, the entry's offset and span, the label's length, CRC
 *           label    what a chunk file has as its trailer (chunk_file.h)
 *           units
 *           zeros    up to a multiple of 4096 bytes
 *
 * No two entries share a block. An append therefore never writes over bytes that were acknowledged,
 * and a dead entry becomes a hole. A head counts only in the segment and at the offset that it
 * names, so a scan is not misled by an object that holds a copy of a segment. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_SEGMENT_FILE_H
#define KOFN_STORAGE_DRIVE_CHUNK_SEGMENT_FILE_H

#include "storage/drive/chunk/chunk_file.h"

#define SEGMENT_BLOCK_BYTES 4096u
#define SEGMENT_HEAD_BYTES 32
#define SEGMENT_BYTES_MAX (256u << 20)

/* Writes head and label into an empty writer, and sets name->span. */
void segment_entry_put(struct byte_writer *w, struct chunk_name *name,
                       const struct chunk_info *info, const struct id128 *bucket, struct slice key);
/* Changes such a head to the segment and offset that `name` has now. */
void segment_entry_place(uint8_t head[SEGMENT_HEAD_BYTES], const struct chunk_name *name);

/* Reads the entry at name->gen and name->offset, and fills in the rest of `name`. The caller frees
 * ret_info->crcs. Returns -ENOENT for a hole, and ERR_CORRUPT for anything else but an entry. */
_must_check_ int segment_entry_read(struct store_file *f, struct chunk_name *name,
                                    struct chunk_info *ret_info);

struct segment_scan {
  struct store_file *file;
  uint64_t id, at, end;
  bool unreadable; /* the disk has refused a block */
};
/* Finds the next entry that begins before `end`, past holes and damage. It does not check the
 * units. Returns 1, 0 if there is none, or -ENOMEM. */
_must_check_ int segment_scan_next(struct segment_scan *scan, struct chunk_name *ret_name);

#endif
