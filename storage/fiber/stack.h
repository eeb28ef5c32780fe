/* stack.h: the stack of a fiber, and the switch to and from it. It tells the sanitizers of both. */
#ifndef KOFN_STORAGE_FIBER_STACK_H
#define KOFN_STORAGE_FIBER_STACK_H

#include "config/base/base.h"

struct stack;

/* Returns a stack on which the first stack_enter calls `fn`. Returns NULL at FIBERS_MAX, and if the
 * kernel refuses the memory. */
struct stack *stack_new(void (*fn)(void *arg), void *arg);
/* Runs on the stack until stack_leave. Returns true if `fn` has returned, which frees the stack. */
bool stack_enter(struct stack *s);
void stack_leave(struct stack *s);

#endif
