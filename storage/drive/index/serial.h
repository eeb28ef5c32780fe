/* serial.h: which of a drive's transactions a reader sees. incarnation.c implements it. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_SERIAL_H
#define KOFN_STORAGE_DRIVE_INDEX_SERIAL_H

#include "storage/drive/index/index.h"

/* The number is 0 if it is unknown. The published serial can lag behind a snapshot. */
struct drive_serial snapshot_serial(const struct drive *d, struct store_txn *txn);

#endif
