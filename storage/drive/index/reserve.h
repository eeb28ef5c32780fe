/* reserve.h: the free space that a drive keeps under `drive.reserve_bytes: auto`. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_RESERVE_H
#define KOFN_STORAGE_DRIVE_INDEX_RESERVE_H

#define RESERVE_PART 100               /* 1 % of the file system, */
#define RESERVE_BYTES_MIN (1ull << 30) /* at least 1 GiB, */
#define RESERVE_QUOTA_PART 4           /* and at most a quarter of a quota */

/* Beside a MinIO, any reserve grows by 5 %. MinIO refuses writes once less than 1 % is free. */
#define RESERVE_MINIO_PART 20

#endif
