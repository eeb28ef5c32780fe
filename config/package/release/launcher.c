/* launcher.c: bin/kofn of the archive, a static program that starts kofn with the bundled loader.
 *
 * An executable names its loader by an absolute path, but the archive may be unpacked anywhere.
 *
 *   bin/kofn      this program
 *   lib/kofn      glibc's loader, renamed because the process takes the name of this file
 *   lib/lib*      the libraries
 *   libexec/kofn  the program of the Debian package, unchanged */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#define EXIT_REFUSED 2

static int refuse(const char *path) {
  fprintf(stderr,
          "kofn: cannot run %s: %s\n"
          "bin/kofn needs the rest of its archive; make a symbolic link to it instead of a copy.\n",
          path, strerror(errno));
  return EXIT_REFUSED;
}

int main(int argc, char **argv) {
  char top[PATH_MAX], loader[PATH_MAX + 16], program[PATH_MAX + 16];
  const char *self = (const char *)getauxval(AT_EXECFN);
  if (!realpath("/proc/self/exe", top) && !realpath(self, top)) return refuse(self);
  for (int level = 0; level < 2 && top[0]; level++) *strrchr(top, '/') = 0;
  snprintf(loader, sizeof loader, "%s/lib/kofn", top);
  snprintf(program, sizeof program, "%s/libexec/kofn", top);

  /* kofn starts no program but itself, so these variables reach no other. The loader expands
   * $ORIGIN after it has split the list, so the folder's name may contain a colon. The system's
   * openssl.cnf is written for another OpenSSL, and may load that version's modules. */
  if (setenv("LD_LIBRARY_PATH", "$ORIGIN/../lib", 1) < 0 || setenv("OPENSSL_CONF", "", 0) < 0)
    return refuse(loader);

  char **args = calloc((size_t)argc + 3, sizeof *args);
  if (!args) return refuse(loader);
  args[0] = loader;
  args[1] = program;
  for (int i = 1; i < argc; i++) args[i + 1] = argv[i];
  execv(loader, args);
  const int status = refuse(loader);
  free(args);
  return status;
}
