/* observe.h: what a host tells the others about its activity: traces, traffic, warnings,
 * its history of requests, and the last use of access keys.
 *
 * The answer about warnings has for each: u64 time, u64 count, u8 "is an error", str16 text.
 * OBSERVE_DAMAGE announces that data will be given up, and has the u16 index of its sender. */
#ifndef KOFN_SERVER_HOST_OBSERVE_H
#define KOFN_SERVER_HOST_OBSERVE_H

#include "server/host/host.h"

/* The first byte of a request (observe_request_begin). These values travel. */
enum observe_topic {
  OBSERVE_TRACE,
  OBSERVE_TRAFFIC,
  OBSERVE_WARNINGS,
  OBSERVE_DAMAGE,
  OBSERVE_HISTORY,
  OBSERVE_LAST_USE,
  OBSERVE_CHANGE
};

/* These begin and end the recording and the answers. No worker may run during either. */
void observe_open(struct host *h);
void observe_close(struct host *h);
/* Records the workers' traffic. The main thread calls it regularly while the host serves. */
void observe_tick(struct host *h);
/* Answers a request on any loop. */
int observe_answer(void *host, struct byte_reader *request, struct byte_writer *reply);
caches_send_fn observe_send_notice;

#endif
