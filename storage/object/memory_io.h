/* memory_io.h: a body that is read from memory, and a sink that writes to it. */
#ifndef KOFN_STORAGE_OBJECT_MEMORY_IO_H
#define KOFN_STORAGE_OBJECT_MEMORY_IO_H

#include "config/base/bytes.h"
#include "storage/object/body.h"
#include "storage/object/env.h"

struct memory_body {
  struct body body;
  /* The rest is private. */
  struct env *env;
  struct env_timer later; /* answers a read */
  struct slice bytes;
  size_t at, n;
  int err;
  body_cb cb;
  void *arg;
};
/* `bytes` stays the caller's and must live as long as the body is read. */
void memory_body_init(struct memory_body *m, struct env *env, struct slice bytes);

struct memory_sink {
  struct sink sink;
  struct byte_writer bytes; /* what was written; the owner's to free */
  /* The rest is private. */
  struct env *env;
  struct env_timer later; /* answers a write */
  sink_cb cb;
  void *arg;
};
/* A write beyond `max` bytes, or without memory, fails with -ENOMEM. */
void memory_sink_init(struct memory_sink *m, struct env *env, size_t max);

#endif
