/* client.h: kofn's HTTP client, which is libcurl driven by one of our event loops.
 *
 * fetch.h sends whole messages through it, and server/copy/remote streams objects. No proxy is used
 * and no redirect is followed, so a request reaches only the server that it names. The process must
 * ignore SIGPIPE.
 *
 *   a transfer -> no idle connection: it ends with `needs_socket` -> dial.h -> a new transfer */
#ifndef KOFN_SERVER_FETCH_CLIENT_H
#define KOFN_SERVER_FETCH_CLIENT_H

#include <openssl/x509.h>

#include "server/fetch/dial.h"
#include "server/fetch/libcurl.h"
#include "storage/loop/env_uv_fiber.h"

#define TRANSFER_TIMED_OUT "it does not answer in time"

/* A pool of connections. All zero is valid. Its transfers must all trust the same certificates. */
struct http_client {
  struct env *env;
  CURLM *curl; /* NULL until the first transfer */
  struct env_timer timer;
  struct list sockets;
  struct dial_route route;
  unsigned kept_max; /* of idle connections; 0: the default */
};
/* Closes the connections. No transfer may be open. The client can be used again. */
void http_client_close(struct http_client *client);

/* Reads the certificates of `ca_file`, or the system's if that is NULL. It blocks. Returns NULL, or
 * what is wrong with the file. The caller frees *ret_trust in both cases. */
const char *http_trust_load(const char *ca_file, X509_STORE **ret_trust);

/* How many bytes have crossed a TCP connection, as the kernel counts them. */
struct tcp_progress {
  uint64_t acked, received;
  bool sending; /* The socket holds bytes that the peer has not acknowledged. */
};

/* One request with its answer. */
struct transfer {
  CURL *easy;
  struct http_client *client;
  void (*ended)(struct transfer *t, CURLcode code);
  struct curl_slist *headers;
  bool invalid; /* An option could not be set. */
  char error[CURL_ERROR_SIZE];

  bool needs_socket; /* It has failed only for lack of a connection. */
  bool has_socket;   /* `fd` waits for libcurl. */
  int fd;            /* of its connection, or -1 */
  unsigned turn;     /* of the route, when that connection was dialled */
  char pool_name[24];
  struct curl_slist pool;

  /* What transfer_watch has seen. The caller zeroes `silent_ms` whenever it moves bytes itself. */
  uint64_t silent_ms;
  struct tcp_progress socket;
};

/* libcurl must be loaded. An https URL needs `trust`, which must outlive the transfer. */
void transfer_open(struct transfer *t, const char *url, X509_STORE *trust);
/* Adds headers from lines of "name:value\n". libcurl itself adds only Host and Content-Length. */
void transfer_add_headers(struct transfer *t, struct slice lines);
#define TRANSFER_SET(t, option, value) \
  ((t)->invalid |= libcurl.easy_setopt((t)->easy, CURLOPT_##option, value) != CURLE_OK)
/* Hands over the socket of a dial, before transfer_start. */
void transfer_give_socket(struct transfer *t, const struct dial *dial, int fd);
/* If this returns true, `ended` runs once, later, unless the transfer is closed first. */
bool transfer_start(struct transfer *t, struct http_client *client, struct env *env,
                    void (*ended)(struct transfer *t, CURLcode code));
/* Aborts the transfer if it is running. It is safe on a zeroed one. */
void transfer_close(struct transfer *t);

/* Adds `tick_ms` to `silent_ms`, or zeroes that if bytes have crossed the network. Silence is
 * counted in ticks, so a suspended process sees none. Returns how many bytes the server has
 * acknowledged since the last call. */
uint64_t transfer_watch(struct transfer *t, uint64_t tick_ms);
/* Makes later transfers use new connections, which begin with the server's next address. Transfers
 * that fail together move on by only one address. */
void transfer_avoid_address(const struct transfer *t);

long transfer_info(const struct transfer *t, CURLINFO what);
/* Says why a transfer has failed. The text does not quote the URL, which may hold a token. */
const char *transfer_words(const struct transfer *t, CURLcode code);

#endif
