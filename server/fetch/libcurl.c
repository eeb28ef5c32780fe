/* libcurl.c: see libcurl.h. */
#include "server/fetch/libcurl.h"

#include <dlfcn.h>
#include <openssl/x509.h>
#include <pthread.h>

struct libcurl libcurl;
static bool loaded;

static void load(void) {
  void *library = dlopen("libcurl.so.4", RTLD_LAZY | RTLD_LOCAL);
  if (!library) return;
#define FIND(name)                                                        \
  libcurl.name = (__typeof__(libcurl.name))dlsym(library, "curl_" #name); \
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

const char *libcurl_words(CURL *easy, CURLcode code, const char *error) {
  long verdict = X509_V_OK;
  if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY || code == CURLE_OK)
    return "its answer is not HTTP";
  if (code == CURLE_PEER_FAILED_VERIFICATION)
    libcurl.easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verdict);
  if (verdict > X509_V_ERR_UNSPECIFIED) return X509_verify_cert_error_string(verdict);
  return error[0] ? error : libcurl.easy_strerror(code);
}
