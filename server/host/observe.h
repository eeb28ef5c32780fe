/* observe.h: what a host tells the others about its activity: traces, traffic and warnings.
 *
 * The answer about warnings has for each: u64 time, u64 count, u8 "is an error", str16 text.
 * OBSERVE_DAMAGE announces that data will be given up, and has the u16 index of its sender. */
#ifndef KOFN_SERVER_HOST_OBSERVE_H
#define KOFN_SERVER_HOST_OBSERVE_H

#include "server/host/host.h"

/* The first byte of a request (observe_request_begin). These values travel. */
enum observe_topic { OBSERVE_TRACE, OBSERVE_TRAFFIC, OBSERVE_WARNINGS, OBSERVE_DAMAGE };

/* Records the workers' traffic. The main thread calls it regularly while the host serves. */
void observe_tick(struct host *h);
/* Answers a request on any loop. */
int observe_answer(void *host, struct byte_reader *request, struct byte_writer *reply);

#endif
