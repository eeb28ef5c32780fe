/* store.c: see store.h. */
#include "server/copy/store/store.h"

#include <stdarg.h>

enum outcome explain(enum outcome outcome, char *why, const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(why, WHY_BYTES, format, args);
  va_end(args);
  return outcome;
}

void copy_object_clear(struct copy_object *o) {
  byte_writer_free(&o->facts);
  byte_writer_free(&o->bytes);
  o->facts = o->bytes = (struct byte_writer){nullptr};
  layout_free(&o->layout);
}

size_t ring_fill(struct ring *r, struct slice bytes) {
  const size_t len = MIN(bytes.len, ring_room(r)), at = r->filled % r->size;
  const size_t first = MIN(len, r->size - at);
  if (len == 0) return 0;
  if (r->sink) {
    r->sink(r, slice_of(bytes.data, len));
    r->drained += len;
  } else {
    memcpy(r->bytes + at, bytes.data, first);
    memcpy(r->bytes, bytes.data + first, len - first);
  }
  r->filled += len;
  if (r->moved) *r->moved += len;
  if (r->put) remote_resume(r->put);
  fiber_cond_broadcast(&r->has_bytes);
  return len;
}

struct slice ring_peek(const struct ring *r) {
  const size_t at = r->drained % r->size;
  return slice_of(r->bytes + at, MIN(r->filled - r->drained, r->size - at));
}

void ring_drain(struct ring *r, size_t len) {
  INVARIANT(len <= r->filled - r->drained);
  r->drained += len;
  if (ring_room(r) < r->size / 2) return;
  if (r->get) remote_resume(r->get);
  fiber_cond_broadcast(&r->has_room);
}
