/* stack.c: see stack.h. */
#include "storage/fiber/stack.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "config/base/invariant.h"
#include "storage/fiber/fiber.h"

#ifdef __has_feature
#define HAS_FEATURE(name) __has_feature(name)
#else
#define HAS_FEATURE(name) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || HAS_FEATURE(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define IF_ASAN(...) __VA_ARGS__
#else
#define IF_ASAN(...)
#endif
#if defined(__SANITIZE_THREAD__) || HAS_FEATURE(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define IF_TSAN(...) __VA_ARGS__
#else
#define IF_TSAN(...)
#endif

/* Only touched pages take memory. The stack has room for jansson's 2,048 levels of recursion, and
 * is too small for a huge page. The guard is as large, so that no frame can jump over it. */
#define STACK_BYTES ((size_t)1 << 20)
#define GUARD_BYTES STACK_BYTES

static atomic_uint mapped;

bool stack_map(struct stack *s) {
  if (mapped >= FIBERS_MAX) return false;
  s->mapping = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_NONE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (s->mapping == MAP_FAILED) return false;
  mapped++;
  if (mprotect(s->mapping + GUARD_BYTES, STACK_BYTES, PROT_READ | PROT_WRITE) == 0) return true;
  stack_unmap(s);
  return false;
}

void stack_unmap(struct stack *s) {
  munmap(s->mapping, GUARD_BYTES + STACK_BYTES);
  mapped--;
}

void stack_prepare(struct stack *s, void (*entry)(void)) {
  INVARIANT(getcontext(&s->own) == 0);
  s->own.uc_stack = (stack_t){.ss_sp = s->mapping + GUARD_BYTES, .ss_size = STACK_BYTES};
  makecontext(&s->own, entry, 0);
  IF_TSAN(s->tsan_own = __tsan_create_fiber(0));
}

void stack_finish(struct stack *s) {
  IF_ASAN(__asan_unpoison_memory_region(s->mapping + GUARD_BYTES, STACK_BYTES));
  IF_TSAN(__tsan_destroy_fiber(s->tsan_own));
}

/* ASan's swapcontext prints a warning and forgets the red zones of the stack, so it is avoided. */
__attribute__((no_sanitize("address", "thread"))) static void context_switch(ucontext_t *from,
                                                                             ucontext_t *to) {
  IF_ASAN(volatile bool left = false; getcontext(from); if (left) return; left = true;
          setcontext(to));
  INVARIANT(swapcontext(from, to) == 0);
}

void stack_entered(struct stack *s) {
  IF_ASAN(__sanitizer_finish_switch_fiber(NULL, &s->caller_bottom, &s->caller_size));
}

void stack_enter(struct stack *s) {
  _unused_ void *fake_stack = NULL;
  IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, s->mapping + GUARD_BYTES, STACK_BYTES));
  IF_TSAN(s->tsan_caller = __tsan_get_current_fiber(); __tsan_switch_to_fiber(s->tsan_own, 0));
  context_switch(&s->caller, &s->own);
  IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, NULL, NULL));
}

void stack_leave(struct stack *s, bool last_time) {
  _unused_ void *fake_stack = NULL;
  IF_ASAN(__sanitizer_start_switch_fiber(last_time ? NULL : &fake_stack, s->caller_bottom,
                                         s->caller_size));
  IF_TSAN(__tsan_switch_to_fiber(s->tsan_caller, 0));
  context_switch(&s->own, &s->caller);
  IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, &s->caller_bottom, &s->caller_size));
}
