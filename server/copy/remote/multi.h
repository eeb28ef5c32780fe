/* multi.h: drives the transfers of libcurl from one of our event loops. */
#ifndef KOFN_SERVER_COPY_REMOTE_MULTI_H
#define KOFN_SERVER_COPY_REMOTE_MULTI_H

#include "server/fetch/libcurl.h"
#include "storage/loop/env_uv.h"

/* The owner zeroes it, and sets the first two members. */
struct multi {
  struct env_uv *env;
  /* Gets the CURLOPT_PRIVATE of a transfer that has ended, and must remove that transfer. */
  void (*ended)(void *arg, CURLcode code);
  CURLM *curl;
  struct env_timer timer;
  struct list sockets;
};

/* libcurl must be loaded. Returns false without memory. */
bool multi_open(struct multi *m);
/* No transfer may be left. It is safe on one that is not open. */
void multi_close(struct multi *m);

#endif
