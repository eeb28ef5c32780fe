/* crc64.h: CRC64NVME, the checksum of every object whose client asks for no other.
 *
 * All kernels give the same result, and any thread may call them. ISA-L has this polynomial only
 * from version 2.31 on, and Debian 12 has 2.30.
 * Source: NVM Express NVM command set 1.0, 5.2.1.3.4. */
#ifndef KOFN_CODEC_SUM_CRC64_H
#define KOFN_CODEC_SUM_CRC64_H

#include "config/base/base.h"

#define CRC64NVME_POLYNOMIAL 0x9a6c9329ac4bc9b5u /* bit-reflected, as the sum is */

/* Continues `crc`, which is 0 at the start, with the fastest kernel that this CPU can run. */
uint64_t crc64_nvme(uint64_t crc, const void *data, size_t len);

/* Tests reach every kernel through these two. The kernels that this CPU can run are numbered from
 * 0, the portable one, in the order of their speed. */
unsigned crc64_kernel_count(void);
uint64_t crc64_nvme_with(unsigned kernel, uint64_t crc, const void *data, size_t len);

#endif
