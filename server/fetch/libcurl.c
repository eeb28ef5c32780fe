/* libcurl.c: see libcurl.h. */
#include "server/fetch/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>

struct libcurl libcurl;
static bool loaded;

static void load(void) {
  void *library = dlopen("libcurl.so.4", RTLD_LAZY | RTLD_LOCAL);
  if (!library) return;
#define FIND(name)                                                    \
  libcurl.name = (typeof(libcurl.name))dlsym(library, "curl_" #name); \
  if (!libcurl.name) return;
  LIBCURL_FUNCTIONS(FIND)
#undef FIND
  loaded = libcurl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

bool libcurl_load(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, load);
  return loaded;
}
