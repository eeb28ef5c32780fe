/* fetch.h: asks another server by HTTP, one request at a time, with libcurl on a thread of its own.
 *
 * Name look-ups, files, TLS and a server that hangs thus never hold up an event loop. The thread
 * starts with the first request, and keeps its connection while requests follow each other. No
 * proxy is used, and no redirect is followed. */
#ifndef KOFN_SERVER_FETCH_FETCH_H
#define KOFN_SERVER_FETCH_FETCH_H

#include "storage/loop/env_uv.h"

/* The texts stay the caller's and must live until the callback. The body is copied. */
struct fetch_request {
  const char *url;           /* config/url.h accepts it */
  const char *ca_file;       /* NULL: the system's certificates */
  const char *authorization; /* that header's value, or NULL */
  const char *token_file;    /* holds a Bearer token for that header; may be NULL */
  const char *content_type;  /* of a POST's body; NULL: the request is a GET */
  struct slice body;
  size_t answer_bytes_max; /* 0: the answer's body is dropped, and need not be whole */
  uint64_t timeout_ms;
  bool last; /* The connection is not kept, so fetch_free will not wait for its end. */
};

/* It is valid until the callback returns, which may start another request or free the fetch. */
struct fetch_answer {
  int status;        /* 0: there is no answer */
  const char *words; /* what happened, for the log: "it answers 500" */
  struct slice body;
};

struct fetch;
typedef void (*fetch_cb)(void *arg, const struct fetch_answer *answer);

/* Returns NULL, or what is wrong with a ca_file, which may be NULL itself. */
const char *fetch_check_ca(const char *ca_file);
/* Returns NULL without memory. */
struct fetch *fetch_new(struct env_uv *env);
/* If this returns 0, cb runs exactly once, later, on the loop. */
_must_check_ int fetch_start(struct fetch *f, const struct fetch_request *request, fetch_cb cb,
                             void *arg);
/* Ends the request in progress soon, but not before its name look-up has ended. */
void fetch_cancel(struct fetch *f);
/* No request may be in progress. NULL is allowed. */
void fetch_free(struct fetch *f);

#endif
