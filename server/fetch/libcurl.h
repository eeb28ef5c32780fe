/* libcurl.h: the functions of libcurl, which is loaded at its first use.
 *
 * A host without webhooks, OpenID providers or remotes never needs it, and is several megabytes
 * smaller without it and its thirty dependencies. */
#ifndef KOFN_SERVER_FETCH_LIBCURL_H
#define KOFN_SERVER_FETCH_LIBCURL_H

#include <curl/curl.h>

#define LIBCURL_MISSING "libcurl.so.4 cannot be loaded"

#define LIBCURL_FUNCTIONS(X) \
  X(global_init)             \
  X(easy_init)               \
  X(easy_cleanup)            \
  X(easy_setopt)             \
  X(easy_getinfo)            \
  X(easy_pause)              \
  X(easy_strerror)           \
  X(multi_init)              \
  X(multi_cleanup)           \
  X(multi_setopt)            \
  X(multi_add_handle)        \
  X(multi_remove_handle)     \
  X(multi_assign)            \
  X(multi_socket_action)     \
  X(multi_info_read)         \
  X(slist_append)            \
  X(slist_free_all)

struct libcurl {
#define LIBCURL_MEMBER_(name) typeof(curl_##name) *(name);
  LIBCURL_FUNCTIONS(LIBCURL_MEMBER_)
#undef LIBCURL_MEMBER_
};

/* It may be used once libcurl_load has returned true. */
extern struct libcurl libcurl;

/* Any thread may call it, any number of times. */
bool libcurl_load(void);

#endif
