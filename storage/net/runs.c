/* runs.c: see runs.h. The static functions expect the mutex to be held. */
#include "storage/net/runs.h"

#include <stdio.h>

/* After a stall the first retry is overdue. Only the second is sure to follow a read. */
#define RETRIES_MIN 2

/* What another host says of one host, with the times converted to this host's clock. */
struct listed_run {
  uint64_t run; /* or 0 */
  bool outgoing;
  uint64_t first_ms, last_ms;
};

void runs_init(struct runs *t, uint64_t own) {
  pthread_mutex_init(&t->mutex, nullptr);
  t->own = own;
}

void runs_close(struct runs *t) {
  pthread_mutex_destroy(&t->mutex);
}

static uint64_t minus(uint64_t a, uint64_t b) {
  return a - MIN(a, b);
}

static void request_compare(struct runs *t) {
  t->compare_number++;
  t->compare_pending = true;
}

static void note_clone(struct runs *t, struct clone_sighting *s, struct slice address,
                       uint64_t until_ms) {
  if (!t->clone_running) request_compare(t);
  t->clone_running = true;
  s->until_ms = MAX(s->until_ms, until_ms);
  if (address.len)
    snprintf(s->address, sizeof s->address, "%.*s", (int)address.len, (const char *)address.data);
}

static bool was_rejected(const struct host_runs *h, uint64_t run) {
  for (unsigned i = 0; i < RUN_REJECTED_MAX; i++)
    if (h->rejected[i] == run) return true;
  return false;
}

static void reject(struct host_runs *h, uint64_t run) {
  if (run && !was_rejected(h, run)) h->rejected[h->rejected_count++ % RUN_REJECTED_MAX] = run;
}

static void supersede(struct host_runs *h, uint64_t run, uint64_t now_ms) {
  reject(h, h->admitted);
  h->generation++;
  h->admitted = run;
  h->connections = h->outgoing = 0;
  h->reached = h->retiring = false;
  h->first_ms = now_ms;
  h->last_ms = h->listed_until_ms = h->confirmed_until_ms = 0;
  h->seen.address[0] = h->reported.address[0] = 0; /* It may be that of the new run. */
}

/* ---- connections ---- */

static enum run_verdict judge(const struct host_runs *h, const struct run_claim *c,
                              uint64_t now_ms) {
  if (c->run == h->admitted || h->retiring) return RUN_ADMITTED;
  const bool confirmed = now_ms < h->confirmed_until_ms;
  const bool rejected = was_rejected(h, c->run);
  /* The handshake may be the last act of a killed process, and then its connection ends now. */
  if ((rejected || h->connections) && c->retries < RETRIES_MIN) return RUN_WAITS;
  if (rejected) {
    /* A forgotten clone must not slip in while the original reboots. Only a run that answers at
     * the host's address gets another chance. */
    return c->outgoing && !h->outgoing && !confirmed ? RUN_ADMITTED : RUN_REFUSED;
  }
  if (c->retries && h->last_ms > c->proven_ms) return RUN_REFUSED;
  return h->outgoing && c->retries < RUN_RETRIES_MAX ? RUN_WAITS : RUN_ADMITTED;
}

static void admit(struct runs *t, struct host_runs *h, struct run_claim *c, uint64_t now_ms) {
  if (c->run != h->admitted) {
    /* The last serials of an unreached run are unknown, so a restart and a copy can look alike. */
    if (was_rejected(h, c->run) || (h->admitted && !h->reached)) request_compare(t);
    supersede(h, c->run, now_ms);
  }
  h->connections++;
  h->outgoing += c->outgoing;
  h->reached |= c->outgoing;
  h->last_ms = MAX(h->last_ms, c->opened_ms);
  c->runs = t;
  c->generation = h->generation;
}

enum run_verdict runs_admit(struct runs *t, struct run_claim *c, uint64_t now_ms) {
  struct host_runs *h = &t->hosts[c->host];
  if (!c->retries) c->proven_ms = now_ms;
  pthread_mutex_lock(&t->mutex);
  const enum run_verdict verdict = judge(h, c, now_ms);
  if (verdict == RUN_ADMITTED) {
    admit(t, h, c, now_ms);
  } else if (verdict == RUN_WAITS) {
    h->probe_ms = MAX(h->probe_ms, c->proven_ms);
    c->retries++;
  } else {
    reject(h, c->run);
    note_clone(t, &h->seen, slice_str(c->address ? c->address : ""), now_ms + RUN_LINGER_MS);
  }
  pthread_mutex_unlock(&t->mutex);
  return verdict;
}

void runs_release(struct run_claim *c, uint64_t now_ms) {
  if (!c->runs) return;
  struct host_runs *h = &c->runs->hosts[c->host];
  pthread_mutex_lock(&c->runs->mutex);
  if (!runs_superseded(c)) {
    h->connections--;
    h->outgoing -= c->outgoing;
    h->listed_until_ms = now_ms + RUN_LINGER_MS;
  }
  pthread_mutex_unlock(&c->runs->mutex);
  c->runs = nullptr;
}

bool runs_wants_ping(const struct run_claim *c, uint64_t last_ping_ms) {
  if (!c->runs) return false;
  pthread_mutex_lock(&c->runs->mutex);
  const struct host_runs *h = &c->runs->hosts[c->host];
  const bool wanted = h->last_ms <= h->probe_ms && last_ping_ms <= h->probe_ms;
  pthread_mutex_unlock(&c->runs->mutex);
  return wanted;
}

void runs_pong(const struct run_claim *c, uint64_t ping_ms) {
  if (!c->runs) return;
  struct host_runs *h = &c->runs->hosts[c->host];
  pthread_mutex_lock(&c->runs->mutex);
  if (!runs_superseded(c)) {
    h->retiring = c->run == 0;
    h->last_ms = MAX(h->last_ms, ping_ms);
  }
  pthread_mutex_unlock(&c->runs->mutex);
}

/* ---- what other hosts have admitted ---- */

static uint64_t run_to_list(const struct host_runs *h, uint64_t now_ms) {
  return !h->retiring && (h->connections || now_ms < h->listed_until_ms) ? h->admitted : 0;
}

uint64_t runs_digest(struct runs *t, unsigned self, uint64_t now_ms) {
  uint64_t digest = 0;
  pthread_mutex_lock(&t->mutex);
  for (unsigned i = 0; i < MAP_HOSTS_MAX; i++) {
    digest = digest * 31 + (i == self ? t->own : run_to_list(&t->hosts[i], now_ms));
    digest = digest * 31 + (now_ms < t->hosts[i].seen.until_ms);
  }
  pthread_mutex_unlock(&t->mutex);
  return digest ? digest : 1;
}

/* Clones that others have reported are left out, or two hosts would keep a report alive. */
void runs_put_list(struct runs *t, uint64_t now_ms, struct byte_writer *w) {
  pthread_mutex_lock(&t->mutex);
  for (const struct host_runs *h = t->hosts; h < t->hosts + MAP_HOSTS_MAX; h++) {
    if (!h->admitted) continue;
    put_u16(w, (uint16_t)(h - t->hosts));
    put_u64(w, run_to_list(h, now_ms));
    put_u8(w, h->outgoing > 0);
    put_u64(w, minus(now_ms, h->first_ms));
    put_u64(w, minus(now_ms, h->last_ms));
    put_u16(w, (uint16_t)minus(h->seen.until_ms, now_ms));
    put_str16(w, slice_str(h->seen.address));
  }
  pthread_mutex_unlock(&t->mutex);
}

/* Two runs that overlap in time are no restart. Both hosts then choose the same one: a run that
 * answers at the host's address before one that does not, and otherwise the lower id. */
static void take_listed(struct runs *t, struct host_runs *h, const struct listed_run *theirs,
                        uint64_t now_ms) {
  if (!theirs->run) return;
  if (theirs->run == h->admitted) {
    if (h->confirmed_until_ms && theirs->outgoing) h->confirmed_until_ms = now_ms + RUN_LINGER_MS;
    return;
  }
  if (!run_to_list(h, now_ms) || theirs->last_ms <= h->first_ms || h->last_ms <= theirs->first_ms)
    return;
  if (theirs->outgoing && (!h->outgoing || theirs->run < h->admitted)) {
    supersede(h, theirs->run, now_ms);
    h->confirmed_until_ms = now_ms + RUN_LINGER_MS;
  }
  note_clone(t, &h->seen, SLICE_LIT(""), now_ms + RUN_LINGER_MS);
}

void runs_take_list(struct runs *t, struct slice list, uint64_t asked_ms, uint64_t now_ms) {
  struct byte_reader r = byte_reader_of(list);
  pthread_mutex_lock(&t->mutex);
  while (byte_reader_left(&r)) {
    const unsigned host = get_u16(&r);
    struct listed_run theirs = {.run = get_u64(&r)};
    theirs.outgoing = get_u8(&r);
    /* The time in transit can only shorten the span. */
    theirs.first_ms = minus(now_ms, get_u64(&r));
    theirs.last_ms = minus(asked_ms, get_u64(&r));
    const uint16_t clone_ms = get_u16(&r);
    const struct slice address = get_str16(&r);
    if (r.failed || host >= MAP_HOSTS_MAX) break;
    take_listed(t, &t->hosts[host], &theirs, now_ms);
    if (clone_ms) note_clone(t, &t->hosts[host].reported, address, now_ms + clone_ms);
  }
  pthread_mutex_unlock(&t->mutex);
}

/* ---- the consequences ---- */

static const struct clone_sighting *clone_of(const struct host_runs *h, uint64_t now_ms) {
  const bool seen = now_ms < h->seen.until_ms, reported = now_ms < h->reported.until_ms;
  if (seen && (h->seen.address[0] || !reported)) return &h->seen;
  return reported ? &h->reported : nullptr;
}

bool runs_find_clone(struct runs *t, unsigned host, uint64_t now_ms, struct clone_sighting *ret) {
  pthread_mutex_lock(&t->mutex);
  const struct clone_sighting *s = clone_of(&t->hosts[host], now_ms);
  if (s) *ret = *s;
  pthread_mutex_unlock(&t->mutex);
  return s != nullptr;
}

void runs_request_compare(struct runs *t) {
  pthread_mutex_lock(&t->mutex);
  request_compare(t);
  pthread_mutex_unlock(&t->mutex);
}

uint32_t runs_compare_number(struct runs *t, uint64_t now_ms) {
  bool running = false;
  pthread_mutex_lock(&t->mutex);
  for (struct host_runs *h = t->hosts; t->clone_running && h < t->hosts + MAP_HOSTS_MAX; h++) {
    if (clone_of(h, now_ms))
      running = true;
    else
      h->seen = h->reported = (struct clone_sighting){0};
  }
  if (t->clone_running && !running) request_compare(t);
  t->clone_running = running;
  const uint32_t number = t->compare_number;
  pthread_mutex_unlock(&t->mutex);
  return number;
}

void runs_compare_begun(struct runs *t, uint32_t number) {
  pthread_mutex_lock(&t->mutex);
  if (number == t->compare_number && !t->clone_running) t->compare_pending = false;
  pthread_mutex_unlock(&t->mutex);
}
