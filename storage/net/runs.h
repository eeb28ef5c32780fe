/* runs.h: admits one process of each host at a time (docs/internals/members.md#a-cloned-host).
 *
 * A run is one process of a host, from its start to its end. A HELLO with another run than the
 * admitted one comes from a restart or from a clone. To tell which, the handshake waits while the
 * loops send PING to the admitted run:
 *
 *   no connection to it, or no PONG -> the new run is admitted, and the old one's connections end
 *   PONG                            -> the new run is a clone, and is refused
 *
 * Hosts also compare the runs that they have admitted, because two of them may each reach one copy.
 * Any thread may call these functions. They do no I/O, and all times are monotonic. */
#ifndef KOFN_STORAGE_NET_RUNS_H
#define KOFN_STORAGE_NET_RUNS_H

#include <pthread.h>

#include "config/base/bytes.h"
#include "config/cluster_map.h"

#define RUN_RETRY_MS 20
/* The wait is counted in retries, so that a pause of this process does not use it up. */
#define RUN_RETRIES_MAX 50
/* A clone counts as running for so long after its last sign. It reconnects every second. */
#define RUN_LINGER_MS 8000
#define RUN_REJECTED_MAX 8
#define RUN_ADDRESS_BYTES 64
/* Every refusal of a clone includes this text. */
#define RUN_CLONE_WORDS "two machines have been running as host"

struct clone_sighting {
  uint64_t until_ms;
  char address[RUN_ADDRESS_BYTES]; /* "" if it is not known */
};

struct host_runs {
  uint64_t admitted;           /* or 0 */
  _Atomic uint32_t generation; /* counts the changes of run */
  unsigned connections, outgoing;
  bool reached;                /* It has had an outgoing connection. */
  bool retiring;               /* All its drives are being replaced, so another run may follow. */
  uint64_t first_ms, last_ms;  /* It ran at least from the one time to the other. */
  uint64_t probe_ms;           /* A handshake waits for the answer to a later PING. */
  uint64_t listed_until_ms;    /* Other hosts still hear of it after its last connection. */
  uint64_t confirmed_until_ms; /* Another host reaches it, after this one has given way. */
  uint64_t rejected[RUN_REJECTED_MAX]; /* a ring of runs that were refused or superseded */
  unsigned rejected_count;
  struct clone_sighting seen, reported; /* by this host, and by others */
};

struct runs {
  pthread_mutex_t mutex;
  uint64_t own;
  /* The heal queues may have gaps, and the compare that will close them has yet to begin. */
  _Atomic bool compare_pending;
  uint32_t compare_number;
  bool clone_running;
  struct host_runs hosts[MAP_HOSTS_MAX];
};

/* One connection's claim to speak for a host. The caller sets the first five members. */
struct run_claim {
  unsigned host;
  uint64_t run;
  bool outgoing;
  const char *address; /* borrowed, or NULL */
  uint64_t opened_ms;  /* before this host's challenge left */
  uint64_t proven_ms;
  unsigned retries;
  struct runs *runs; /* NULL unless it has been admitted */
  uint32_t generation;
};

enum run_verdict {
  RUN_ADMITTED,
  RUN_WAITS, /* Have the loops look at runs_wants_ping, and ask again after RUN_RETRY_MS. */
  RUN_REFUSED,
};

/* `t` must be zeroed. */
void runs_init(struct runs *t, uint64_t own);
void runs_close(struct runs *t);

enum run_verdict runs_admit(struct runs *t, struct run_claim *c, uint64_t now_ms);
/* The next four accept a claim that has not been admitted. */
void runs_release(struct run_claim *c, uint64_t now_ms);
static inline bool runs_superseded(const struct run_claim *c) {
  return c->runs && c->generation != c->runs->hosts[c->host].generation;
}
bool runs_wants_ping(const struct run_claim *c, uint64_t last_ping_ms);
/* Records the answer to the PING of ping_ms. The claim's run is 0 if the host is retiring. */
void runs_pong(const struct run_claim *c, uint64_t ping_ms);

/* Two hosts with the same digest have nothing to learn from each other's list. It is never 0. */
uint64_t runs_digest(struct runs *t, unsigned self, uint64_t now_ms);
void runs_put_list(struct runs *t, uint64_t now_ms, struct byte_writer *w);
/* Reads the list that another host has written between asked_ms and now_ms. */
void runs_take_list(struct runs *t, struct slice list, uint64_t asked_ms, uint64_t now_ms);

/* Returns true if two machines run as this host. */
bool runs_find_clone(struct runs *t, unsigned host, uint64_t now_ms, struct clone_sighting *ret);
void runs_request_compare(struct runs *t);
/* Returns a number that grows whenever the drives must begin a compare: on request, when a clone
 * appears, and when the last one has gone. */
uint32_t runs_compare_number(struct runs *t, uint64_t now_ms);
/* Reports that all drives have begun that compare durably. */
void runs_compare_begun(struct runs *t, uint32_t number);

#endif
