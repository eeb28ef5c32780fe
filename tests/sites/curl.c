/* curl.c: as much of libcurl's multi interface as kofn's HTTP client uses, over wire.h.
 *
 * There are no sockets. When something arrives, the timer callback asks for a turn. */
#define CURL_DISABLE_TYPECHECK
#include "server/fetch/libcurl.h"
#include "tests/sites/wire.h"

#define OPTIONS_MAX 400 /* An option's value is its type, a multiple of 10,000, plus its number. */
#define OPTION(e, name) ((e)->options[CURLOPT_##name % CURLOPTTYPE_OBJECTPOINT])

struct multi {
  struct process *process;
  struct list transfers;
  curl_multi_timer_callback timer;
  void *timer_arg;
};

struct easy {
  union {
    curl_off_t number;
    void *pointer;
    curl_write_callback move;
    curl_prereq_callback ask;
  } options[OPTIONS_MAX];
  char *url;
  struct multi *multi;
  struct list link;
  struct connection *connection;
  size_t sent, received;
  int status;
  bool awake, send_paused, receive_paused;
  CURLMsg message;
};

static void easy_wake(void *arg) {
  struct easy *e = arg;
  e->awake = true;
  e->multi->timer(e->multi, 0, e->multi->timer_arg);
}

/* ---- one transfer ---- */

static CURLcode transfer_connect(struct easy *e) {
  const char *host = strstr(e->url, "//") + 2, *target = strchr(host, '/');
  const char *method = OPTION(e, CUSTOMREQUEST).pointer;
  struct connection *c = e->connection =
      wire_connect(e->multi->process, text("%.*s", (int)(target - host), host).s, easy_wake, e);
  if (!c) return CURLE_COULDNT_CONNECT;
  if (OPTION(e, PREREQFUNCTION).ask(OPTION(e, PREREQDATA).pointer, nullptr, nullptr, 0, 0))
    return CURLE_ABORTED_BY_CALLBACK;
  if (!method) method = OPTION(e, NOBODY).number ? "HEAD" : "GET";
  wire_send(c, slice_str(text("%s %s HTTP/1.0\r\n", method, target).s));
  for (const struct curl_slist *h = OPTION(e, HTTPHEADER).pointer; h; h = h->next) {
    const int len = (int)strcspn(h->data, ":;");
    if (strcmp(h->data + len, ":") != 0)
      wire_send(c, slice_str(text("%.*s:%s\r\n", len, h->data, h->data + len + 1).s));
  }
  const long long length = OPTION(e, INFILESIZE_LARGE).number;
  wire_send(c, slice_str(text("content-length: %lld\r\n\r\n", length).s));
  return CURLE_OK;
}

static CURLcode transfer_send(struct easy *e) {
  char bytes[CURL_MAX_WRITE_SIZE];
  while (!e->send_paused && e->sent < (size_t)OPTION(e, INFILESIZE_LARGE).number) {
    const size_t len =
        OPTION(e, READFUNCTION).move(bytes, 1, sizeof bytes, OPTION(e, READDATA).pointer);
    if (len == 0 || len == CURL_READFUNC_ABORT) return CURLE_READ_ERROR;
    e->send_paused = len == CURL_READFUNC_PAUSE;
    if (e->send_paused) break;
    wire_send(e->connection, slice_of(bytes, len));
    e->sent += len;
  }
  return CURLE_OK;
}

static CURLcode transfer_receive(struct easy *e) {
  const struct arrival a = wire_arrival(e->connection);
  const size_t head_len = e->status ? 0 : a.head.len;
  e->status = a.status;
  for (size_t at = 0, len; at < head_len; at += len) {
    char *line = (char *)a.head.data + at;
    len = (size_t)((char *)memchr(line, '\n', head_len - at) + 1 - line);
    if (OPTION(e, HEADERFUNCTION).move(line, 1, len, OPTION(e, HEADERDATA).pointer) != len)
      return CURLE_WRITE_ERROR;
  }
  while (!e->receive_paused && e->received < a.body.len) {
    char *bytes = (char *)a.body.data + e->received;
    const size_t len = MIN(a.body.len - e->received, CURL_MAX_WRITE_SIZE);
    const size_t taken = OPTION(e, WRITEFUNCTION).move(bytes, 1, len, OPTION(e, WRITEDATA).pointer);
    e->receive_paused = taken == CURL_WRITEFUNC_PAUSE;
    if (e->receive_paused) break;
    if (taken != len) return CURLE_WRITE_ERROR;
    e->received += len;
  }
  if (e->receive_paused) return CURLE_AGAIN;
  return a.whole ? CURLE_OK : a.broken ? CURLE_RECV_ERROR : CURLE_AGAIN;
}

static void transfer_advance(struct easy *e) {
  e->awake = false;
  CURLcode code = e->connection ? CURLE_OK : transfer_connect(e);
  if (code == CURLE_OK) code = transfer_send(e);
  if (code == CURLE_OK) code = transfer_receive(e);
  if (code != CURLE_AGAIN) e->message = (CURLMsg){CURLMSG_DONE, e, {.result = code}};
}

/* ---- the interface ---- */

static CURL *easy_init(void) {
  return xcalloc(1, sizeof(struct easy));
}

static void easy_cleanup(CURL *easy) {
  if (easy) free(((struct easy *)easy)->url);
  free(easy);
}

static CURLcode easy_setopt(CURL *easy, CURLoption option, ...) {
  struct easy *e = easy;
  const unsigned number = option % CURLOPTTYPE_OBJECTPOINT, type = option - number;
  va_list args;
  SIM_CHECK(number < OPTIONS_MAX);
  va_start(args, option);
  if (option == CURLOPT_URL)
    e->url = strdup(va_arg(args, char *));
  else if (type == CURLOPTTYPE_LONG || type == CURLOPTTYPE_OFF_T)
    e->options[number].number = va_arg(args, long);
  else
    e->options[number].pointer = va_arg(args, void *);
  va_end(args);
  return CURLE_OK;
}

static CURLcode easy_getinfo(CURL *easy, CURLINFO info, ...) {
  struct easy *e = easy;
  va_list args;
  va_start(args, info);
  if (info == CURLINFO_PRIVATE) *va_arg(args, void **) = OPTION(e, PRIVATE).pointer;
  if ((info & CURLINFO_TYPEMASK) == CURLINFO_LONG)
    *va_arg(args, long *) = info == CURLINFO_RESPONSE_CODE ? e->status : 0;
  va_end(args);
  return CURLE_OK;
}

static CURLcode easy_pause(CURL *easy, int what) {
  struct easy *e = easy;
  SIM_CHECK(what == CURLPAUSE_CONT);
  e->send_paused = e->receive_paused = false;
  easy_wake(e);
  return CURLE_OK;
}

static const char *easy_strerror(CURLcode code) {
  return "the simulated connection has failed";
}

static CURLM *multi_init(void) {
  struct multi *m = xcalloc(1, sizeof *m);
  m->process = process_current();
  list_init(&m->transfers);
  return m;
}

static CURLMcode multi_cleanup(CURLM *multi) {
  free(multi);
  return CURLM_OK;
}

static CURLMcode multi_setopt(CURLM *multi, CURLMoption option, ...) {
  struct multi *m = multi;
  va_list args;
  va_start(args, option);
  if (option == CURLMOPT_TIMERFUNCTION) m->timer = va_arg(args, curl_multi_timer_callback);
  if (option == CURLMOPT_TIMERDATA) m->timer_arg = va_arg(args, void *);
  va_end(args);
  return CURLM_OK;
}

static CURLMcode multi_add_handle(CURLM *multi, CURL *easy) {
  struct easy *e = easy;
  e->multi = multi;
  list_push_back(&e->multi->transfers, &e->link);
  easy_wake(e);
  return CURLM_OK;
}

static CURLMcode multi_remove_handle(CURLM *multi, CURL *easy) {
  struct easy *e = easy;
  list_remove(&e->link);
  wire_close(TAKE(e->connection));
  return CURLM_OK;
}

static CURLMcode multi_socket_action(CURLM *multi, curl_socket_t fd, int events, int *ret_count) {
  list_foreach(it, &((struct multi *)multi)->transfers) {
    struct easy *e = container_of(it, struct easy, link);
    if (e->awake && e->message.msg != CURLMSG_DONE) transfer_advance(e);
  }
  return CURLM_OK;
}

static CURLMsg *multi_info_read(CURLM *multi, int *ret_count) {
  list_foreach(it, &((struct multi *)multi)->transfers) {
    struct easy *e = container_of(it, struct easy, link);
    if (e->message.msg != CURLMSG_DONE) continue;
    list_remove(it);
    return &e->message;
  }
  return nullptr;
}

static struct curl_slist *slist_append(struct curl_slist *list, const char *line) {
  struct curl_slist **end = &list;
  while (*end) end = &(*end)->next;
  *end = xcalloc(1, sizeof **end + strlen(line) + 1);
  (*end)->data = memcpy(*end + 1, line, strlen(line) + 1);
  return list;
}

static void slist_free_all(struct curl_slist *list) {
  for (struct curl_slist *next; list; list = next) {
    next = list->next;
    free(list);
  }
}

REPLACE(bool, libcurl_load, void) {
  libcurl = (struct libcurl){.easy_init = easy_init,
                             .easy_cleanup = easy_cleanup,
                             .easy_setopt = easy_setopt,
                             .easy_getinfo = easy_getinfo,
                             .easy_pause = easy_pause,
                             .easy_strerror = easy_strerror,
                             .multi_init = multi_init,
                             .multi_cleanup = multi_cleanup,
                             .multi_setopt = multi_setopt,
                             .multi_add_handle = multi_add_handle,
                             .multi_remove_handle = multi_remove_handle,
                             .multi_socket_action = multi_socket_action,
                             .multi_info_read = multi_info_read,
                             .slist_append = slist_append,
                             .slist_free_all = slist_free_all};
  return true;
}
