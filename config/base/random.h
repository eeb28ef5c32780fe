/* random.h: random bytes from the kernel, for callers that cannot go on without them. */
#ifndef KOFN_CONFIG_BASE_RANDOM_H
#define KOFN_CONFIG_BASE_RANDOM_H

#include "config/base/base.h"

/* Returns whether the kernel gives random bytes, and logs what is needed if it does not. A command
 * that will call random_fill asks this before it changes anything. */
_must_check_ bool random_is_available(void);
/* Logs the same line and aborts on a failure, because ids cannot be unique without randomness. */
void random_fill(void *dst, size_t len);

#endif
