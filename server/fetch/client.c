/* client.c: see client.h. Source: libcurl's manual, curl_multi_socket_action. */
#include "server/fetch/client.h"

#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include "server/http/pem.h"

#define CONNECTIONS_KEPT_MAX 512L

struct socket {
  uv_poll_t poll;
  struct http_client *client;
  curl_socket_t fd;
  struct list link;
};

static void client_act(struct http_client *c, curl_socket_t fd, int events) {
  int count = 0;
  libcurl.multi_socket_action(c->curl, fd, events, &count);
  for (const CURLMsg *message; (message = libcurl.multi_info_read(c->curl, &count));) {
    char *arg = nullptr;
    libcurl.easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &arg);
    struct transfer *t = (struct transfer *)arg;
    t->ended(t, message->data.result);
  }
}

static void socket_ready(uv_poll_t *poll, int status, int events) {
  const struct socket *s = container_of(poll, struct socket, poll);
  /* After an error libcurl is to try the socket: an answer may have come before the reset. */
  if (status < 0) events = UV_READABLE | UV_WRITABLE;
  client_act(
      s->client, s->fd,
      (events & UV_READABLE ? CURL_CSELECT_IN : 0) | (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static void socket_closed(uv_handle_t *handle) {
  free(container_of(handle, struct socket, poll));
}

static void socket_drop(struct socket *s) {
  list_remove(&s->link);
  uv_close((uv_handle_t *)&s->poll, socket_closed);
}

/* A socket that cannot be watched makes its transfer stall, and that then times out. */
static int on_socket(CURL *easy, curl_socket_t fd, int what, void *arg, void *known) {
  struct http_client *c = arg;
  struct socket *s = known;
  char *owner = nullptr;
  libcurl.easy_getinfo(easy, CURLINFO_PRIVATE, &owner);
  struct transfer *t = (struct transfer *)owner;
  if (t && !t->has_socket && what != CURL_POLL_REMOVE) t->fd = fd;
  if (what == CURL_POLL_REMOVE) {
    if (s) socket_drop(s);
    return 0;
  }
  if (!s) {
    s = calloc(1, sizeof *s);
    if (!s || uv_poll_init_socket(env_uv_loop(env_uv_of(c->env)), &s->poll, fd) < 0) {
      free(s);
      return 0;
    }
    s->client = c;
    s->fd = fd;
    list_push_back(&c->sockets, &s->link);
    libcurl.multi_assign(c->curl, fd, s);
  }
  uv_poll_start(&s->poll,
                (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0),
                socket_ready);
  return 0;
}

static void client_due(struct env_timer *t) {
  client_act(container_of(t, struct http_client, timer), CURL_SOCKET_TIMEOUT, 0);
}

static int on_timer(CURLM *curl, long ms, void *arg) {
  struct http_client *c = arg;
  if (ms < 0)
    env_timer_stop(c->env, &c->timer);
  else
    env_timer_start(c->env, &c->timer, (uint64_t)ms);
  return 0;
}

static bool client_open(struct http_client *c, struct env *env) {
  c->env = env;
  c->timer.fire = client_due;
  list_init(&c->sockets);
  c->curl = libcurl.multi_init();
  if (!c->curl) return false;
  libcurl.multi_setopt(c->curl, CURLMOPT_SOCKETFUNCTION, on_socket);
  libcurl.multi_setopt(c->curl, CURLMOPT_SOCKETDATA, c);
  libcurl.multi_setopt(c->curl, CURLMOPT_TIMERFUNCTION, on_timer);
  libcurl.multi_setopt(c->curl, CURLMOPT_TIMERDATA, c);
  libcurl.multi_setopt(c->curl, CURLMOPT_MAXCONNECTS,
                       c->kept_max ? (long)c->kept_max : CONNECTIONS_KEPT_MAX);
  return true;
}

void http_client_close(struct http_client *c) {
  c->route.expires_ms = 0;
  if (!c->curl) return;
  libcurl.multi_setopt(c->curl, CURLMOPT_SOCKETFUNCTION, nullptr);
  list_foreach_safe(it, &c->sockets) socket_drop(container_of(it, struct socket, link));
  libcurl.multi_cleanup(TAKE(c->curl));
  env_timer_stop(c->env, &c->timer);
}

/* ---- certificates ---- */

/* libcurl knows only the path of the distribution that built it, but the archive runs on all. */
static const char *system_bundle(CURL *easy) {
  const char *paths[] = {
      nullptr,
      "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL */
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
      "/etc/ssl/ca-bundle.pem",                            /* SUSE */
      "/etc/ssl/cert.pem",                                 /* Alpine */
  };
  libcurl.easy_getinfo(easy, CURLINFO_CAINFO, &paths[0]);
  for (size_t i = 0; i < ARRAY_LEN(paths); i++)
    if (paths[i] && access(paths[i], F_OK) == 0) return paths[i];
  return nullptr;
}

/* Reads the system's default locations, unless OpenSSL's variables name others. */
static void trust_system(X509_STORE *trust) {
  const char *file = getenv("SSL_CERT_FILE"), *directory = getenv("SSL_CERT_DIR");
  CURL *easy = alloc_checked(libcurl.easy_init());
  if (!file) file = system_bundle(easy);
  if (!directory) libcurl.easy_getinfo(easy, CURLINFO_CAPATH, &directory);
  if (file) X509_STORE_load_file(trust, file);
  if (directory) X509_STORE_load_path(trust, directory);
  ERR_clear_error();
  libcurl.easy_cleanup(easy);
}

const char *http_trust_load(const char *ca_file, X509_STORE **ret_trust) {
  X509_STORE *trust = *ret_trust = alloc_checked(X509_STORE_new());
  /* As with curl, the file may hold any certificate of the chain. */
  X509_STORE_set_flags(trust, X509_V_FLAG_PARTIAL_CHAIN);
  if (ca_file) return pem_trust(trust, ca_file);
  if (libcurl_load()) trust_system(trust);
  return nullptr;
}

/* libcurl would read and parse the certificates on the loop, for each new connection. */
static CURLcode on_tls_context(CURL *easy, void *context, void *trust) {
  return trust && SSL_CTX_set1_verify_cert_store(context, trust) ? CURLE_OK
                                                                 : CURLE_SSL_CACERT_BADFILE;
}

/* ---- transfers ---- */

static curl_socket_t on_open_socket(void *arg, curlsocktype purpose, struct curl_sockaddr *unused) {
  struct transfer *t = arg;
  t->needs_socket = !t->has_socket;
  t->has_socket = false;
  return t->needs_socket ? CURL_SOCKET_BAD : t->fd;
}

static int on_socket_options(void *arg, curl_socket_t fd, curlsocktype purpose) {
  return CURL_SOCKOPT_ALREADY_CONNECTED;
}

void transfer_open(struct transfer *t, const char *url, X509_STORE *trust) {
  *t = (struct transfer){.easy = alloc_checked(libcurl.easy_init()), .fd = -1};
  TRANSFER_SET(t, PRIVATE, t);
  TRANSFER_SET(t, ERRORBUFFER, t->error);
  TRANSFER_SET(t, URL, url);
  TRANSFER_SET(t, PATH_AS_IS, 1L);
  TRANSFER_SET(t, PROTOCOLS_STR, "http,https");
  TRANSFER_SET(t, HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
  TRANSFER_SET(t, PROXY, "");
  TRANSFER_SET(t, NOSIGNAL, 1L);
  TRANSFER_SET(t, OPENSOCKETFUNCTION, on_open_socket);
  TRANSFER_SET(t, OPENSOCKETDATA, t);
  TRANSFER_SET(t, SOCKOPTFUNCTION, on_socket_options);
  if (strncasecmp(url, "https:", 6) != 0) return;
  TRANSFER_SET(t, SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
  TRANSFER_SET(t, CAINFO, nullptr);
  TRANSFER_SET(t, CAPATH, nullptr);
  TRANSFER_SET(t, SSL_CTX_FUNCTION, on_tls_context);
  TRANSFER_SET(t, SSL_CTX_DATA, trust);
}

/* libcurl takes "name;" for an empty value, and "name:" to leave out a header of its own. */
static void header_append(struct transfer *t, const char *line) {
  t->headers = alloc_checked(libcurl.slist_append(t->headers, line));
}

void transfer_add_headers(struct transfer *t, struct slice lines) {
  _cleanup_free_ char *copy = xmemdup(lines.data, lines.len);
  assert(copy);
  for (char *left = copy, *line; (line = strsep(&left, "\r\n"));) {
    char *colon = strchr(line, ':');
    if (colon && !colon[1]) *colon = ';';
    if (colon) header_append(t, line);
  }
  explicit_bzero(copy, lines.len);
}

void transfer_give_socket(struct transfer *t, const struct dial *dial, int fd) {
  t->fd = fd;
  t->has_socket = true;
  t->turn = dial->turn;
}

bool transfer_start(struct transfer *t, struct http_client *client, struct env *env,
                    void (*ended)(struct transfer *t, CURLcode code)) {
  /* Nothing connects to this address. It spares libcurl a lookup, and keeps it from reusing the
   * connections of earlier turns. */
  if (!t->has_socket) t->turn = client->route.turn;
  snprintf(t->pool_name, sizeof t->pool_name, "::127.0.%u.1:", t->turn % 256);
  t->pool.data = t->pool_name;
  TRANSFER_SET(t, CONNECT_TO, &t->pool);
  header_append(t, "Accept:");
  header_append(t, "Content-Type:");
  header_append(t, "Expect:");
  TRANSFER_SET(t, HTTPHEADER, t->headers);
  if (t->invalid || (!client->curl && !client_open(client, env))) return false;
  t->client = client;
  t->ended = ended;
  return libcurl.multi_add_handle(client->curl, t->easy) == CURLM_OK;
}

void transfer_close(struct transfer *t) {
  if (t->client) libcurl.multi_remove_handle(TAKE(t->client)->curl, t->easy);
  libcurl.easy_cleanup(TAKE(t->easy));
  for (struct curl_slist *h = t->headers; h; h = h->next) explicit_bzero(h->data, strlen(h->data));
  libcurl.slist_free_all(TAKE(t->headers));
  if (t->has_socket) close(t->fd);
  t->has_socket = false;
  t->fd = -1;
}

/* Linux's struct tcp_info. glibc's ends before these counters, and the kernel's header conflicts
 * with the one that libuv includes. */
struct kernel_tcp_info {
  uint8_t unused1[24];
  uint32_t unacked_segments;
  uint8_t unused2[92];
  uint64_t bytes_acked, bytes_received;
  uint32_t unused3[2], notsent_bytes;
};
static_assert(offsetof(struct kernel_tcp_info, bytes_acked) == 120, "the kernel's ABI");

/* Returns all zero if `fd` is negative or the kernel does not tell. */
static struct tcp_progress tcp_progress_read(int fd) {
  struct kernel_tcp_info info = {0};
  if (fd < 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) < 0)
    return (struct tcp_progress){0};
  return (struct tcp_progress){info.bytes_acked, info.bytes_received,
                               info.unacked_segments || info.notsent_bytes};
}

/* On a slow line, the buffers of libcurl and the kernel take minutes to drain. libcurl reports no
 * progress meanwhile, so this asks the kernel. */
uint64_t transfer_watch(struct transfer *t, uint64_t tick_ms) {
  const struct tcp_progress now = tcp_progress_read(t->fd);
  const uint64_t before = t->socket.acked; /* The first reading includes earlier requests. */
  const bool moved = now.acked != before || now.received != t->socket.received;
  t->silent_ms = moved ? 0 : t->silent_ms + tick_ms;
  t->socket = now;
  return before && now.acked > before ? now.acked - before : 0;
}

void transfer_avoid_address(const struct transfer *t) {
  if (t->client && t->turn == t->client->route.turn) t->client->route.turn++;
}

long transfer_info(const struct transfer *t, CURLINFO what) {
  long value = 0;
  libcurl.easy_getinfo(t->easy, what, &value);
  return value;
}

const char *transfer_words(const struct transfer *t, CURLcode code) {
  const long verdict = transfer_info(t, CURLINFO_SSL_VERIFYRESULT);
  if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY || code == CURLE_OK)
    return "its answer is not HTTP";
  if (code == CURLE_PEER_FAILED_VERIFICATION && verdict > X509_V_ERR_UNSPECIFIED)
    return X509_verify_cert_error_string(verdict);
  return t->error[0] ? t->error : libcurl.easy_strerror(code);
}
