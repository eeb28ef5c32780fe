/* invariant.h: an assertion that release builds keep.
 *
 * Packages are built with NDEBUG, which drops assert. Use INVARIANT where going on would lose or
 * damage data: a host that stops is only one more fault, which its peers outlast. The condition
 * must follow from the program alone, never from what a client, a peer or a disk has said. */
#ifndef KOFN_CONFIG_BASE_INVARIANT_H
#define KOFN_CONFIG_BASE_INVARIANT_H

#include <stdio.h>
#include <stdlib.h>

[[noreturn]] static inline void invariant_broken(const char *file, int line,
                                                 const char *condition) {
  fprintf(stderr, "%s:%d: the invariant `%s` is broken; stopping to protect the data\n", file, line,
          condition);
  abort();
}

#define INVARIANT(condition) \
  (__builtin_expect(!!(condition), 1) ? (void)0 : invariant_broken(__FILE__, __LINE__, #condition))

#endif
