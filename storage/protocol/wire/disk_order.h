/* disk_order.h: how a host asks its own drive for WORK_HEAL or WORK_ALL in the order of the chunks
 * on the disks (docs/internals/repair.md). Other hosts never see these pages. */
#ifndef KOFN_STORAGE_PROTOCOL_WIRE_DISK_ORDER_H
#define KOFN_STORAGE_PROTOCOL_WIRE_DISK_ORDER_H

#include "config/base/bytes.h"

/* The first cursor is this byte, and all later ones have this bit in their first byte. */
#define WORK_CURSOR_DISK_ORDER 0x80u
/* This byte and a position stand for the check of the index. 0.5.0 goes on with the rows. */
constexpr uint8_t WORK_CURSOR_INDEX = 0xc0;
/* A sorted list's cursor begins with this byte, a random page id and the bytes of the chunks that
 * are left. The rest says where a new sort would resume. */
#define WORK_CURSOR_SORTED 0xffu
#define WORK_CURSOR_LEFT_AT (1 + 8)
#define WORK_CURSOR_RESUME_AT (WORK_CURSOR_LEFT_AT + 8)
#define WORK_BYTES_UNKNOWN UINT64_MAX /* until a scan has reached the end of the list */

/* WORK_ALL lists a row twice if its chunk is outside the index, with these RECORD_ bits. */
#define RECORD_ROW_ONLY 0x40u   /* in key order */
#define RECORD_CHUNK_ONLY 0x80u /* later, in the disk's order */

static inline uint64_t work_cursor_bytes_left(struct slice cursor) {
  const bool sorted = cursor.len > WORK_CURSOR_RESUME_AT && cursor.data[0] == WORK_CURSOR_SORTED;
  return sorted ? load_be64(cursor.data + WORK_CURSOR_LEFT_AT) : WORK_BYTES_UNKNOWN;
}

#endif
