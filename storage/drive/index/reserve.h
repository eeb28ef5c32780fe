/* reserve.h: the free space that a drive keeps under `drive.reserve_bytes: auto`. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_RESERVE_H
#define KOFN_STORAGE_DRIVE_INDEX_RESERVE_H

#define RESERVE_PART 100               /* 1 % of the file system, */
#define RESERVE_BYTES_MIN (1ull << 30) /* at least 1 GiB, */
#define RESERVE_QUOTA_PART 4           /* and at most a quarter of a quota */

#endif
