/* inner.h: a GET that a handler makes on behalf of its own request, and hands to another handler.
 *
 *   outer request -> http_inner_open -> any handler -> out.c -> `write` and `ended`
 *
 * The second handler sees an ordinary request from the same client, so its checks, limits and logs
 * apply. Its answer never reaches the connection. The outer request must outlive the inner one. */
#ifndef KOFN_SERVER_HTTP_INNER_H
#define KOFN_SERVER_HTTP_INNER_H

#include "server/http/http.h"

/* The caller embeds this struct and sets the two functions. */
struct http_inner {
  /* Takes the bytes of an answer of http_begin, under the contract of struct sink_ops. */
  void (*write)(struct http_inner *inner, const struct slice *slices, unsigned count, sink_cb cb,
                void *arg);
  /* Runs inside the handler's last call, so it may only record. `err` says that the body broke. */
  void (*ended)(struct http_inner *inner, int err);
  struct http_request *req;
  int status;
  uint64_t length;
  struct byte_writer body; /* of an answer of http_respond */
};

/* Makes inner->req, with the cookie, host and user agent of `outer`. `target` is copied. */
_must_check_ int http_inner_open(struct http_inner *inner, const struct http_request *outer,
                                 struct slice target);
/* Returns a header of the answer, spelled as its handler spells it, or a slice without data. */
struct slice http_inner_header(const struct http_inner *inner, const char *name);
/* Tells the handler that the client is gone. `ended` still follows. */
void http_inner_cancel(struct http_inner *inner);
/* Frees the request and its answer after `ended`. It is safe on one that is not open. */
void http_inner_close(struct http_inner *inner);

#endif
