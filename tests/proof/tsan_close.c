/* tsan_close.c: is linked into every program of a build with ThreadSanitizer.
 *
 * libuv closes descriptors with syscall(), which ThreadSanitizer does not see. It would report a
 * race between a closed socket and the next file that gets its number. */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

long syscall(long number, ...) {
  long a[6];
  va_list args;
  va_start(args, number);
  for (unsigned i = 0; i < 6; i++) a[i] = va_arg(args, long);
  va_end(args);
  if (number == SYS_close) return close((int)a[0]);
  long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
  return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
