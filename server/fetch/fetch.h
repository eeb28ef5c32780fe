/* fetch.h: sends one HTTP request and waits for its answer, for webhooks, OpenID and commands.
 *
 * Whatever can block happens on a short-lived thread when a connection is opened: the name lookup,
 * reading ca_file and token_file, and loading libcurl. The transfer itself runs on the loop. */
#ifndef KOFN_SERVER_FETCH_FETCH_H
#define KOFN_SERVER_FETCH_FETCH_H

#include "config/base/bytes.h"
#include "storage/fiber/fiber.h"

/* Only `url` is required. */
struct fetch_request {
  const char *url;     /* config/url.h accepts it */
  const char *target;  /* replaces the URL's path and query */
  const char *method;  /* NULL: GET */
  const char *headers; /* lines of "name:value\n"; NULL: User-Agent and Accept */
  const char *authorization, *content_type; /* the values of these headers */
  const char *token_file;                   /* holds a Bearer token */
  const char *ca_file;                      /* NULL: the system's certificates */
  struct slice body;
  size_t answer_bytes_max; /* 0: the answer's body is dropped, and need not be whole */
  uint64_t timeout_ms;     /* for the whole request; 0: only `stall_ms` limits it */
  uint64_t stall_ms;       /* how long such a request may go without a byte; 0: 30 s */
  uint64_t grace_ms;       /* how long the request may continue after its fiber is cancelled */
  /* Runs with each new socket, and may complete the text of `authorization`. */
  void (*connected)(void *arg, int fd);
  void *connected_arg;
};

struct fetch_answer {
  struct byte_writer body;
  bool connected;
  const char *ca_fault; /* with ERR_CONFIG: what is wrong with ca_file, if anything */
  char words[320];      /* what happened, for the log: "it answers 500" */
};
/* Also wipes the body, which may hold a secret. */
void fetch_answer_free(struct fetch_answer *answer);

/* Keeps the connection to one server open while requests follow each other, one at a time. */
struct fetch_session;
struct fetch_session *fetch_session_new(struct env *env);
void fetch_session_free(struct fetch_session *session);

#define FETCH_UNTRUSTED (-EKEYREJECTED)
#define FETCH_WRONG_NAME (-ENOKEY) /* The certificate is trusted, but is for another host. */
#define FETCH_NO_TLS (-EPROTO)
#define FETCH_NO_LIBCURL (-ELIBACC)

/* Returns the HTTP status, or an error: one of the above, an error of the socket, ERR_CONFIG for a
 * file, ERR_INVALID for an answer that is not HTTP, or ERR_TOO_LARGE. The caller always frees the
 * answer. Without a session, the request has a connection of its own and is never sent twice.
 * After a timeout or a cancellation, the fiber still waits for a name lookup that has begun. */
_waits_ int fetch(struct fetch_session *session, const struct fetch_request *request,
                  struct fetch_answer *ret_answer);
/* For commands: runs `fetch` on a loop of its own. It gives up once a signal handler sets *stop.
 * `stop` may be NULL. */
int fetch_blocking(const struct fetch_request *request, const volatile int *stop,
                   struct fetch_answer *ret_answer);

/* Returns NULL, or what is wrong with a ca_file, which may be NULL itself. It blocks. */
const char *fetch_check_ca(const char *ca_file);

#endif
