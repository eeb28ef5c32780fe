/* origin.c: see origin.h. A loop can change its thread, so these calls must not be inlined. */
#include "storage/object/origin.h"

static thread_local bool marked;

__attribute__((noinline)) bool origin_is_background(void) {
  return marked;
}

__attribute__((noinline)) bool origin_set_background(bool background) {
  const bool was = marked;
  marked = background;
  return was;
}
