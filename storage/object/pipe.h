/* pipe.h: a sink and a body that are joined, so that a PUT reads what a GET writes.
 *
 * The pipe has no buffer of its own. It calls back from a timer only, so no callback runs inside
 * the call that asked for it. */
#ifndef KOFN_STORAGE_OBJECT_PIPE_H
#define KOFN_STORAGE_OBJECT_PIPE_H

#include "storage/object/body.h"
#include "storage/object/env.h"

struct pipe;
struct pipe_ops {
  /* Starts the writer. The reader has its buffer by now, so the two cannot starve each other. */
  void (*open)(struct pipe *p);
  /* Both ends have ended, and the owner may free the pipe. */
  void (*closed)(struct pipe *p);
  /* Returns how long to hold a write of so many bytes. It may be NULL. */
  uint64_t (*pause_ms)(struct pipe *p, uint64_t bytes);
};

struct pipe {
  struct body body; /* The owner sets its length. */
  struct sink sink;
  bool opened;

  /* The rest is private. */
  const struct pipe_ops *ops;
  struct env *env;
  struct env_timer pump;
  struct {
    sink_cb cb; /* NULL: no write goes on */
    void *arg;
    const struct slice *slices;
    unsigned count;
    size_t at; /* in the first slice */
    uint64_t due_ms;
    bool ended;
    int err;
  } write;
  struct {
    body_cb cb; /* NULL: no read goes on */
    void *arg;
    uint8_t *dst;
    size_t want, got;
    bool cancelled, ended;
  } read;
};

void pipe_init(struct pipe *p, struct env *env, const struct pipe_ops *ops);
/* The owner reports the end of both sides, also of one that never began. */
void pipe_writer_ended(struct pipe *p, int err);
void pipe_reader_ended(struct pipe *p);

#endif
