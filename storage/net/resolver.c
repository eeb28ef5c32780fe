/* resolver.c: keeps one entry for each hostname ever looked up. Entries are few (one per host) and
 * are never freed, because a lookup thread may write to one at any time. */
#include "storage/net/resolver.h"

#include <errno.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/backoff.h"

struct entry {
  struct entry *next;
  char *hostname;
  uint64_t begun, finished; /* lookups, counted from 1; one is under way where they differ */
  int gai;                  /* of the one that finished last; 0: there are addresses */
  unsigned count;
  struct sockaddr_storage addresses[RESOLVER_ADDRESSES_MAX];
};

static pthread_mutex_t entries_lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries;
static resolver_lookup_fn *lookup_fn = getaddrinfo;

void resolver_use(resolver_lookup_fn *lookup) {
  lookup_fn = lookup;
}

/* The caller holds the lock. */
static struct entry *entry_of(const char *hostname) {
  for (struct entry *e = entries; e; e = e->next)
    if (strcmp(e->hostname, hostname) == 0) return e;
  struct entry *e = xcalloc(1, sizeof *e);
  e->hostname = xmemdup(hostname, strlen(hostname));
  e->next = entries;
  entries = e;
  return e;
}

static void take_addresses(struct entry *e, const struct addrinfo *all) {
  e->count = 0;
  for (const struct addrinfo *ai = all; ai && e->count < RESOLVER_ADDRESSES_MAX; ai = ai->ai_next) {
    if (ai->ai_family != AF_INET && ai->ai_family != AF_INET6) continue;
    if (ai->ai_addrlen > sizeof e->addresses[0]) continue;
    memcpy(&e->addresses[e->count++], ai->ai_addr, ai->ai_addrlen);
  }
}

static void *lookup_run(void *arg) {
  struct entry *e = arg;
  struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *all = nullptr;
  int gai = lookup_fn(e->hostname, nullptr, &hints, &all); /* the name is never changed */
  pthread_mutex_lock(&entries_lock);
  e->gai = gai;
  take_addresses(e, gai == 0 ? all : nullptr);
  if (gai == 0 && e->count == 0) e->gai = EAI_NONAME;
  e->finished = e->begun;
  pthread_mutex_unlock(&entries_lock);
  if (gai == 0) freeaddrinfo(all);
  return nullptr;
}

/* The thread is detached, so it does not delay the exit of the process. It blocks signals, which
 * the main thread handles. */
static int lookup_start(struct entry *e) {
  pthread_t thread;
  sigset_t all, old;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &old);
  const int err = pthread_create(&thread, nullptr, lookup_run, e);
  pthread_sigmask(SIG_SETMASK, &old, nullptr);
  if (err == 0) {
    pthread_detach(thread);
    e->begun++;
  }
  return err == EAGAIN ? -ENOMEM : -err; /* -EAGAIN would mean "still running" */
}

static int question_begin(struct resolver_question *q, struct entry *e, const char **ret_why) {
  int err = e->begun == e->finished ? lookup_start(e) : 0;
  if (err < 0) {
    *ret_why = err_words(err);
    return err;
  }
  q->lookup = e->begun;
  q->poll_ms = RESOLVER_POLL_MS_MIN;
  return -EAGAIN;
}

static int question_end(struct resolver_question *q, const struct entry *e, uint16_t port,
                        struct sockaddr_storage *ret_address, const char **ret_why) {
  q->lookup = 0;
  if (e->gai != 0) {
    *ret_why = gai_strerror(e->gai);
    return ERR_NOT_FOUND;
  }
  *ret_address = e->addresses[q->answers++ % e->count];
  if (ret_address->ss_family == AF_INET)
    ((struct sockaddr_in *)ret_address)->sin_port = htons(port);
  else
    ((struct sockaddr_in6 *)ret_address)->sin6_port = htons(port);
  return 0;
}

int resolver_ask(struct resolver_question *q, const char *hostname, uint16_t port,
                 struct sockaddr_storage *ret_address, const char **ret_why) {
  int err;
  pthread_mutex_lock(&entries_lock);
  struct entry *e = entry_of(hostname);
  if (q->lookup == 0) {
    err = question_begin(q, e, ret_why);
  } else if (e->finished < q->lookup) {
    q->poll_ms = (uint32_t)backoff_ms(q->poll_ms, RESOLVER_POLL_MS_MAX, 1);
    err = -EAGAIN;
  } else {
    err = question_end(q, e, port, ret_address, ret_why);
  }
  pthread_mutex_unlock(&entries_lock);
  return err;
}
