/* alloc.h: allocations that stop the process if they fail, for background and admin code.
 *
 * Use them only for sizes with a small, fixed limit. The data path, and anything whose size a
 * client or another store chooses, calls malloc and handles the failure. */
#ifndef KOFN_CONFIG_BASE_ALLOC_H
#define KOFN_CONFIG_BASE_ALLOC_H

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "config/base/base.h"

/* Returns `allocated`, which is the result of an allocation. */
#ifdef __clang_analyzer__ /* It does not know _cleanup_, and would report each use as a leak. */
__attribute__((returns_nonnull)) void *alloc_checked(void *allocated);
#else
static inline void *alloc_checked(void *allocated) {
  if (allocated) return allocated;
  fputs("kofn: out of memory\n", stderr);
  abort();
}
#endif

static inline void *xcalloc(size_t count, size_t size) {
  return alloc_checked(calloc(MAX(count, 1u), MAX(size, 1u)));
}

/* Works like calloc, and returns to the kernel the pages that calloc has touched to clear them. */
static inline void *calloc_sparse(size_t count, size_t size) {
  uint8_t *data = calloc(count, size);
  const size_t page = (size_t)getpagesize(), before = -(uintptr_t)data % page;
  if (data && count * size >= before + page)
    (void)madvise(data + before, (count * size - before) / page * page, MADV_DONTNEED);
  return data;
}

/* The copy is followed by a NUL. */
static inline void *xmemdup(const void *data, size_t len) {
  void *copy = xcalloc(len + 1, 1);
  return len ? memcpy(copy, data, len) : copy;
}

static inline void freep(void *pointer) {
  free(*(void **)pointer);
}
#define _cleanup_free_ _cleanup_(freep)

#endif
