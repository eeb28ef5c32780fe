/* console.h: the web console, on a port of its own. Worker 0 serves it.
 *
 *   GET /, /NAME                   the files of web/, which are compiled in
 *   PUT, GET, DELETE /api/session  signs in, says who is signed in, signs out
 *   /api/PASS/s3/BUCKET/KEY!TYPE   any S3 request, as the session's key (relay.c)
 *   /api/PASS/host/PATH            any request of the admin port, for operators
 *   GET /api/PASS/quota            use and quotas of the session's user and its buckets
 *   GET /api/PASS/pools            the pools that take buckets
 *   GET /api/PASS/buckets          public access, lock, encryption and replication (buckets.c)
 *   GET /api/PASS/object?...       a version's lock and public access (object.c)
 *   GET /api/PASS/rights?...       the effective permissions of access keys (rights.c)
 *   GET /api/PASS/share?...        signs a link (share.c)
 *   POST /api/PASS/zip/BUCKET      streams folders and objects as one archive (zip.c)
 *
 * Browsers send a cookie to every port of a machine, so also from a stored HTML file that was
 * opened on the S3 port. A request therefore needs the session's PASS besides its cookie, and only
 * a page of the console's own origin can read that. */
#ifndef KOFN_SERVER_CONSOLE_CONSOLE_H
#define KOFN_SERVER_CONSOLE_CONSOLE_H

#include "server/host/host.h"

/* Returns NULL if this host is to serve none. */
struct host_console *console_new(const struct config *config, const struct cluster_map *map);
/* The host must have stopped. NULL is allowed. */
void console_free(struct host_console *console);

#endif
