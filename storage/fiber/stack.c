/* stack.c: see stack.h.
 *
 * makecontext starts a stack once. Later switches are long jumps, which avoid the system call that
 * swapcontext makes for the signal mask. The sanitizers take a long jump for the end of frames, so
 * they get setcontext. Mapping a stack costs far more than most fibers do, so free ones are kept
 * for a few seconds. */
#include "storage/fiber/stack.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <time.h>
#include <ucontext.h>

#include "config/base/invariant.h"
#include "storage/fiber/fiber.h"

#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#define SANITIZED
#define IF_ASAN(...) __VA_ARGS__
#else
#define IF_ASAN(...)
#endif
#if __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define SANITIZED
#define IF_TSAN(...) __VA_ARGS__
#else
#define IF_TSAN(...)
#endif

#ifdef SANITIZED
#define CONTEXT ucontext_t
#define CONTEXT_SAVE(context) getcontext(context)
#define CONTEXT_LOAD(context) setcontext(context)
#else
/* _FORTIFY_SOURCE would replace _longjmp with a version that refuses to change stacks. */
[[noreturn]] void unchecked_longjmp(jmp_buf to, int value) __asm__("_longjmp");
#define CONTEXT jmp_buf
#define CONTEXT_SAVE(context) _setjmp(*(context))
#define CONTEXT_LOAD(context) unchecked_longjmp(*(context), 1)
#endif

/* Only touched pages take memory. The stack has room for jansson's 2,048 levels of recursion, and
 * is too small for a huge page. The guard is as large, so that no frame can jump over it. */
#define STACK_BYTES ((size_t)1 << 20)
#define GUARD_BYTES STACK_BYTES
#define SPARE_SECONDS 3

struct stack {
  uint8_t *mapping;
  void (*fn)(void *arg); /* NULL once it has returned */
  void *arg;
  bool started;
  CONTEXT own, caller;
  struct list spare_link;
  time_t freed_s;
  /* Only sanitized builds use the rest. */
  const void *caller_bottom;
  size_t caller_size;
  void *tsan_own, *tsan_caller;
};

static atomic_uint mapped;
static pthread_mutex_t spares_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list spares = {&spares, &spares}; /* the most recently freed first */
static thread_local struct stack *starting;

/* ---- memory ---- */

static void stack_unmap(struct stack *s) {
  IF_ASAN(__asan_unpoison_memory_region(s->mapping + GUARD_BYTES, STACK_BYTES));
  IF_TSAN(__tsan_destroy_fiber(s->tsan_own));
  munmap(s->mapping, GUARD_BYTES + STACK_BYTES);
  mapped--;
  free(s);
}

static struct stack *stack_map(void) {
  if (mapped >= FIBERS_MAX) return nullptr;
  uint8_t *mapping = mmap(nullptr, GUARD_BYTES + STACK_BYTES, PROT_NONE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (mapping == MAP_FAILED) return nullptr;
  struct stack *s = xcalloc(1, sizeof *s);
  s->mapping = mapping;
  IF_TSAN(s->tsan_own = __tsan_create_fiber(0));
  mapped++;
  if (mprotect(mapping + GUARD_BYTES, STACK_BYTES, PROT_READ | PROT_WRITE) == 0) return s;
  stack_unmap(s);
  return nullptr;
}

struct stack *stack_new(void (*fn)(void *arg), void *arg) {
  pthread_mutex_lock(&spares_mutex);
  struct list *spare = list_pop_front(&spares);
  pthread_mutex_unlock(&spares_mutex);
  struct stack *s = spare ? container_of(spare, struct stack, spare_link) : stack_map();
  if (!s) return nullptr;
  s->fn = fn;
  s->arg = arg;
  return s;
}

/* Adds `freed` unless it is NULL, and unmaps one old spare. */
static void spares_update(struct stack *freed) {
  const time_t now_s = time(nullptr);
  pthread_mutex_lock(&spares_mutex);
  if (freed) {
    freed->freed_s = now_s;
    list_push_front(&spares, &freed->spare_link);
  }
  struct stack *oldest =
      list_empty(&spares) ? nullptr : container_of(spares.prev, struct stack, spare_link);
  const bool expired = oldest && llabs(now_s - oldest->freed_s) > SPARE_SECONDS;
  if (expired) list_remove(&oldest->spare_link);
  pthread_mutex_unlock(&spares_mutex);
  if (expired) stack_unmap(oldest);
}

/* ---- switching ---- */

static void stack_main(void) {
  struct stack *s = starting;
  s->started = true;
  IF_ASAN(__sanitizer_finish_switch_fiber(nullptr, &s->caller_bottom, &s->caller_size));
  for (;;) {
    s->fn(s->arg);
    s->fn = nullptr;
    stack_leave(s);
  }
}

__attribute__((no_sanitize("address", "thread"))) static void stack_start(struct stack *s) {
  ucontext_t first;
  INVARIANT(getcontext(&first) == 0);
  first.uc_stack = (stack_t){.ss_sp = s->mapping + GUARD_BYTES, .ss_size = STACK_BYTES};
  first.uc_link = nullptr;
  makecontext(&first, stack_main, 0);
  starting = s;
  setcontext(&first);
}

__attribute__((no_sanitize("address", "thread"))) static void context_switch(struct stack *s,
                                                                             CONTEXT *from,
                                                                             CONTEXT *to) {
  volatile bool left = false;
  CONTEXT_SAVE(from);
  if (left) return;
  left = true;
  if (!s->started) stack_start(s);
#ifdef SANITIZED
  to->uc_sigmask = from->uc_sigmask; /* Another thread, with another mask, may have saved `to`. */
#endif
  CONTEXT_LOAD(to);
}

bool stack_enter(struct stack *s) {
  [[maybe_unused]] void *fake_stack = nullptr;
  IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, s->mapping + GUARD_BYTES, STACK_BYTES));
  IF_TSAN(s->tsan_caller = __tsan_get_current_fiber(); __tsan_switch_to_fiber(s->tsan_own, 0));
  context_switch(s, &s->caller, &s->own);
  IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr));
  const bool ended = !s->fn;
  spares_update(ended ? s : nullptr);
  return ended;
}

void stack_leave(struct stack *s) {
  [[maybe_unused]] void *fake_stack = nullptr;
  IF_ASAN(__sanitizer_start_switch_fiber(&fake_stack, s->caller_bottom, s->caller_size));
  IF_TSAN(__tsan_switch_to_fiber(s->tsan_caller, 0));
  context_switch(s, &s->own, &s->caller);
  IF_ASAN(__sanitizer_finish_switch_fiber(fake_stack, &s->caller_bottom, &s->caller_size));
}
