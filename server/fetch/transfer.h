/* transfer.h: the blocking half of a fetch: one request through libcurl. */
#ifndef KOFN_SERVER_FETCH_TRANSFER_H
#define KOFN_SERVER_FETCH_TRANSFER_H

#include "config/base/bytes.h"
#include "server/fetch/fetch.h"

#define TRANSFER_WORDS_BYTES 320

/* The owner zeroes it. */
struct transfer {
  int cancelled;     /* atomic: another thread sets it to end transfer_run */
  void *curl;        /* holds the connection that is kept, or is NULL */
  unsigned failures; /* Each makes the next connection begin with another address. */

  /* The result of transfer_run. The owner frees `body`. */
  int status;
  char words[TRANSFER_WORDS_BYTES];
  struct byte_writer body;
};

/* Has no time limit of its own. The process must ignore SIGPIPE. */
void transfer_run(struct transfer *t, const struct fetch_request *request);
/* Closes the connection that is kept. */
void transfer_close(struct transfer *t);

#endif
