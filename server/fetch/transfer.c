/* transfer.c: see transfer.h.
 *
 * libcurl gets a socket that is connected already. By itself it would race only IPv6 against IPv4,
 * and would return again and again to an address that takes connections and then hangs. */
#include "server/fetch/transfer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/schema.h"
#include "config/trim.h"
#include "config/url.h"
#include "server/fetch/libcurl.h"
#include "server/http/client.h"
#include "server/http/pem.h"

#define TRANSFER_LOOK_MS 25                   /* how soon a transfer sees that it is cancelled */
#define TRANSFER_HEADS_BYTES_MAX (64u << 10)  /* of one answer, with those of 1xx */
#define TRANSFER_DROPPED_BYTES_MAX (1u << 20) /* Beyond it, a new connection is cheaper. */
#define TRANSFER_TOKEN_BYTES_MAX (16u << 10)

/* One request in progress. */
struct run {
  struct transfer *transfer;
  const struct fetch_request *request;
  CURL *easy;
  struct curl_slist *headers, *connect_to;
  long status; /* It is set once the final head is whole. */
  size_t head_bytes, dropped_bytes;
  const char *fault; /* where we know more than libcurl */
  char error[CURL_ERROR_SIZE];
};

/* ---- what libcurl calls ---- */

static curl_socket_t on_open_socket(void *arg, curlsocktype purpose, struct curl_sockaddr *unused) {
  struct run *r = arg;
  struct url url;
  struct http_address address;
  r->fault = "its hostname is unknown";
  if (url_parse(r->request->url, &url) || http_address_parse(url.address, &address) < 0)
    return CURL_SOCKET_BAD;
  address.first = r->transfer->failures;
  const int fd = http_address_connect(&address, &r->transfer->cancelled);
  r->fault = fd < 0 ? err_words(fd) : NULL;
  return fd < 0 ? CURL_SOCKET_BAD : fd;
}

static int on_socket_options(void *arg, curl_socket_t fd, curlsocktype purpose) {
  return CURL_SOCKOPT_ALREADY_CONNECTED;
}

static size_t on_head_line(char *line, size_t one, size_t len, void *arg) {
  struct run *r = arg;
  long status = 0;
  r->head_bytes += len;
  if (r->head_bytes > TRANSFER_HEADS_BYTES_MAX) {
    r->fault = "the head of its answer is too long";
    return 0;
  }
  libcurl.easy_getinfo(r->easy, CURLINFO_RESPONSE_CODE, &status);
  if (len > 0 && (line[0] == '\r' || line[0] == '\n') && status >= 200) r->status = status;
  return len;
}

static size_t on_body(char *bytes, size_t one, size_t len, void *arg) {
  struct run *r = arg;
  if (r->request->answer_bytes_max == 0) {
    r->dropped_bytes += len;
    return r->dropped_bytes > TRANSFER_DROPPED_BYTES_MAX ? 0 : len;
  }
  put_bytes(&r->transfer->body, slice_of(bytes, len));
  if (!r->transfer->body.failed) return len;
  r->fault = "its answer is too long";
  return 0;
}

/* ---- the request ---- */

static bool run_header(struct run *r, const char *lead, struct slice value) {
  char *line = NULL;
  if (asprintf(&line, "%s%.*s", lead, (int)value.len, (const char *)value.data) < 0) return false;
  struct curl_slist *longer = libcurl.slist_append(r->headers, line);
  explicit_bzero(line, strlen(line));
  free(line);
  if (longer) r->headers = longer;
  return longer != NULL;
}

/* The file is read anew each time, because Kubernetes replaces it. */
static bool run_token(struct run *r) {
  char *text = NULL;
  size_t len = 0;
  int err = value_read_file(r->request->token_file, TRANSFER_TOKEN_BYTES_MAX, &text, &len);
  if (err < 0) {
    snprintf(r->error, sizeof r->error, "its token_file cannot be read: %s", err_words(err));
    return false;
  }
  const struct slice token = trim(slice_of(text, len));
  bool good = token.len > 0;
  for (size_t i = 0; i < token.len; i++) good = good && token.data[i] > ' ' && token.data[i] <= '~';
  if (!good) r->fault = "its token_file holds no token";
  good = good && run_header(r, "Authorization: Bearer ", token);
  explicit_bzero(text, len);
  free(text);
  return good;
}

static bool run_headers(struct run *r) {
  const struct fetch_request *q = r->request;
  return run_header(r, "User-Agent: ", SLICE_LIT("kofn")) &&
         run_header(r, "Expect:", SLICE_LIT("")) &&
         (!q->content_type || run_header(r, "Content-Type: ", slice_str(q->content_type))) &&
         (!q->authorization || run_header(r, "Authorization: ", slice_str(q->authorization))) &&
         (!q->token_file || run_token(r));
}

#define SET(option, value) (libcurl.easy_setopt(r->easy, CURLOPT_##option, value) == CURLE_OK)

static bool run_trust(struct run *r) {
  if (!r->request->ca_file) { /* These are the variables that OpenSSL reads. */
    const char *file = getenv("SSL_CERT_FILE"), *directory = getenv("SSL_CERT_DIR");
    return (!file || SET(CAINFO, file)) && (!directory || SET(CAPATH, directory));
  }
  BIO *in = NULL;
  const char *fault = pem_open(r->request->ca_file, PEM_CA_FILE_BYTES_MAX, &in);
  if (fault) {
    snprintf(r->error, sizeof r->error, "its ca_file cannot be read: %s", fault);
    return false;
  }
  struct curl_blob blob = {.flags = CURL_BLOB_COPY};
  blob.len = (size_t)BIO_get_mem_data(in, &blob.data);
  const bool set = SET(CAINFO, NULL) && SET(CAPATH, NULL) && SET(CAINFO_BLOB, &blob);
  BIO_free(in);
  return set;
}

static bool run_prepare(struct run *r) {
  const struct fetch_request *q = r->request;
  const char *body = q->body.len ? (const char *)q->body.data : "";
  /* A number spares libcurl a look-up. Nothing connects to it: see on_open_socket. */
  r->connect_to = libcurl.slist_append(NULL, "::127.0.0.1:");
  r->easy = libcurl.easy_init();
  if (!r->easy || !r->connect_to || !run_headers(r) || !run_trust(r)) return false;
  if (q->content_type && !(SET(POSTFIELDSIZE, (long)q->body.len) && SET(POSTFIELDS, body)))
    return false;
  return SET(URL, q->url) && SET(PATH_AS_IS, 1L) && SET(HTTPHEADER, r->headers) &&
         SET(PROTOCOLS_STR, "http,https") && SET(PROXY, "") && SET(NOSIGNAL, 1L) &&
         SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
         SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(CONNECT_TO, r->connect_to) &&
         SET(OPENSOCKETFUNCTION, on_open_socket) && SET(OPENSOCKETDATA, r) &&
         SET(SOCKOPTFUNCTION, on_socket_options) && SET(HEADERFUNCTION, on_head_line) &&
         SET(HEADERDATA, r) && SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, r) &&
         SET(ERRORBUFFER, r->error);
}

static CURLcode run_perform(struct run *r) {
  CURLM *multi = r->transfer->curl;
  int running = 0, left = 0;
  if (libcurl.multi_add_handle(multi, r->easy) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
  while (libcurl.multi_perform(multi, &running) == CURLM_OK && running &&
         !__atomic_load_n(&r->transfer->cancelled, __ATOMIC_RELAXED) &&
         libcurl.multi_poll(multi, NULL, 0, TRANSFER_LOOK_MS, NULL) == CURLM_OK) {
  }
  const CURLMsg *done = libcurl.multi_info_read(multi, &left);
  const CURLcode code = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
  libcurl.multi_remove_handle(multi, r->easy);
  return code;
}

/* None of these words quotes the URL's path, which may hold a token. */
static const char *run_fault(const struct run *r, CURLcode code) {
  if (__atomic_load_n(&r->transfer->cancelled, __ATOMIC_RELAXED))
    return "it does not answer in time";
  return r->fault ? r->fault : libcurl_words(r->easy, code, r->error);
}

void transfer_run(struct transfer *t, const struct fetch_request *request) {
  struct run r = {.transfer = t, .request = request};
  t->body = (struct byte_writer){.max = request->answer_bytes_max};
  if (!libcurl_load()) {
    t->status = 0;
    snprintf(t->words, sizeof t->words, LIBCURL_MISSING);
    return;
  }
  if (!t->curl) t->curl = libcurl.multi_init();
  const CURLcode code = t->curl && run_prepare(&r) ? run_perform(&r) : CURLE_FAILED_INIT;
  t->status = code == CURLE_OK || request->answer_bytes_max == 0 ? (int)r.status : 0;
  if (t->status)
    snprintf(t->words, sizeof t->words, "it answers %d", t->status);
  else
    snprintf(t->words, sizeof t->words, "%s", run_fault(&r, code));
  libcurl.easy_cleanup(r.easy);
  for (struct curl_slist *h = r.headers; h; h = h->next) explicit_bzero(h->data, strlen(h->data));
  libcurl.slist_free_all(r.headers);
  libcurl.slist_free_all(r.connect_to);
  if (t->status > 0 && t->status < 500) return;
  t->failures++;
  transfer_close(t);
}

void transfer_close(struct transfer *t) {
  if (t->curl) libcurl.multi_cleanup(TAKE(t->curl));
}
