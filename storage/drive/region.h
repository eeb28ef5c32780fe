/* region.h: how much of a segment a hard disk reads at once for a rebuild. */
#ifndef KOFN_STORAGE_DRIVE_REGION_H
#define KOFN_STORAGE_DRIVE_REGION_H

#include <stdint.h>

#define REGION_BYTES (UINT64_C(4) << 20)
/* Clients' writes wait for a region, so it is smaller for some time after each of them. */
#define REGION_BUSY_BYTES (UINT64_C(2) << 20)
#define REGION_BUSY_MS 100
#define REGION_WAIT_MS_MAX 25 /* a seek and the read of the smaller region */

#endif
