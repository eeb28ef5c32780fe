/* stack.h: the stack of a fiber, and the switch to and from it. It tells the sanitizers of both. */
#ifndef KOFN_STORAGE_FIBER_STACK_H
#define KOFN_STORAGE_FIBER_STACK_H

#include <ucontext.h>

#include "config/base/base.h"

struct stack {
  uint8_t *mapping;
  ucontext_t own, caller;
  /* Only sanitized builds use the rest. */
  const void *caller_bottom;
  size_t caller_size;
  void *tsan_own, *tsan_caller;
};

/* Returns false at FIBERS_MAX, and if the kernel refuses. */
_must_check_ bool stack_map(struct stack *s);
void stack_unmap(struct stack *s);

/* Makes the next stack_enter call `entry`, which calls stack_entered first and never returns. */
void stack_prepare(struct stack *s, void (*entry)(void));
void stack_entered(struct stack *s);
/* Runs on the stack until that calls stack_leave. */
void stack_enter(struct stack *s);
void stack_leave(struct stack *s, bool last_time);
/* Undoes stack_prepare after the last stack_leave. */
void stack_finish(struct stack *s);

#endif
