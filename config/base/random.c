/* random.c: see random.h. */
#include "config/base/random.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

#include "config/base/err.h"
#include "config/base/log.h"

static bool random_try(uint8_t *at, size_t len) {
  while (len > 0) {
    ssize_t n = getrandom(at, len, 0);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) {
      log_error("kernel",
                "getrandom fails (%s); kofn needs Linux 3.17 or later, and a seccomp filter must "
                "allow this system call",
                err_words(n < 0 ? -errno : -EIO));
      return false;
    }
    at += n;
    len -= (size_t)n;
  }
  return true;
}

bool random_is_available(void) {
  uint8_t byte;
  return random_try(&byte, 1);
}

void random_fill(void *dst, size_t len) {
  if (!random_try(dst, len)) abort();
}
