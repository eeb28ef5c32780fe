/* crc64_pmull.c: holds the PMULL kernel of CRC64NVME against the portable one. check.sh runs it. */
#include <stdio.h>

#include "codec/sum/crc64.h"

int main(void) {
  static uint8_t bytes[5000];
  for (uint32_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)(i * i * 2654435761u >> 24);
  if (crc64_kernel_count() != 2 || crc64_nvme(0, "123456789", 9) != 0xae8b14860a799888u) {
    puts("the PMULL kernel is missing, or the portable kernel is wrong");
    return 1;
  }
  for (size_t len = 0; len + 13 < sizeof bytes; len++) {
    const uint8_t *at = bytes + len % 13;
    uint64_t seed = len * 0x9e3779b97f4a7c15u;
    if (crc64_nvme(seed, at, len) == crc64_nvme_with(0, seed, at, len)) continue;
    printf("the PMULL kernel is wrong for %zu bytes\n", len);
    return 1;
  }
  return 0;
}
