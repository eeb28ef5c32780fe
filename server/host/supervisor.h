/* supervisor.h: tells systemd how the host is, by the datagrams of sd_notify(3).
 *
 * Without NOTIFY_SOCKET every call does nothing. With WATCHDOG_USEC a thread sends a sign of life
 * four times in that period, but only if every worker has answered since the last one. A host with
 * one stuck loop is therefore restarted. Only the main thread calls these functions. */
#ifndef KOFN_SERVER_HOST_SUPERVISOR_H
#define KOFN_SERVER_HOST_SUPERVISOR_H

#include "server/host/host.h"

/* If the supervisor cannot be reached, the host warns and goes on. */
void supervisor_open(void);
void supervisor_close(void);

/* Ties the host to its terminal, if it runs in the foreground of one and not under nohup. Call it
 * before any signal handler is set. */
void supervisor_follow_terminal(void);
bool supervisor_terminal_closed(void);

/* A first start lasts until the operator has started the last host. It counts as ready, so that
 * `systemctl start` returns on each machine in turn. */
void supervisor_waiting(void);
/* So does a move from MinIO's files, which may take hours. */
void supervisor_moving(void);
/* A forked child calls this first, and then tells the supervisor nothing. */
void supervisor_forget(void);
/* The workers of `h` are watched between these two calls, and must run for that long. */
void supervisor_serving(struct host *h);
void supervisor_stopping(const struct host *h);

#endif
