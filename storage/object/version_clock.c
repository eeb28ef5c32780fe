/* version_clock.c: see version_clock.h. */
#include "storage/object/version_clock.h"

#include <stdatomic.h>

#include "storage/protocol/version.h"

uint64_t version_clock_advance(struct version_clock *c, uint64_t monotonic_ms, uint64_t heard_ms) {
  uint64_t offset_ms = atomic_load(&c->offset_ms);
  if (heard_ms > VERSION_HLC_MAX >> VERSION_HLC_SHIFT) heard_ms = 0;
  /* Stay 1 ms behind. Otherwise two hosts whose clocks tick at different instants would push each
   * other forward with every message. */
  while (heard_ms > monotonic_ms + offset_ms + 1)
    if (atomic_compare_exchange_weak(&c->offset_ms, &offset_ms, heard_ms - 1 - monotonic_ms))
      return heard_ms - 1;
  return monotonic_ms + offset_ms;
}
