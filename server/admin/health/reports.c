/* reports.c: see reports.h. */
#include "server/admin/health/reports.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "server/host/host.h"
#include "storage/net/frame.h"

#define REPORT_MS 1000 /* as long as the poll of the drives, beside which this runs */

static void report_read(struct host_report *h) {
  struct reports *r = h->all;
  struct drive_report report;
  uint16_t drive;
  if (!h->bytes.len || h->bytes.failed) return;
  struct byte_reader reader = byte_reader_of(slice_of(h->bytes.data, h->bytes.len));
  while (drive_report_next(&reader, &drive, &report))
    if (drive < r->map->drive_count && r->map->drives[drive].host == h - r->hosts)
      r->drives[drive] = report;
  h->exhausted_fd_limit = get_u64(&reader);
  for (struct drive_detail detail; drive_detail_next(&reader, &drive, &detail);)
    if (drive < r->map->drive_count && r->map->drives[drive].host == h - r->hosts)
      r->drives[drive].detail = detail;
}

static void report_heard(void *arg, int err, struct slice reply) {
  struct host_report *h = arg;
  h->answers = err != ERR_TIMEOUT && err != ERR_PEER_DOWN;
  if (err == 0 && reply.len) put_bytes(&h->bytes, reply);
  report_read(h);
  if (--h->all->pending == 0) h->all->done(h->all->arg);
}

void reports_ask(struct reports *r, struct worker *w, void (*done)(void *arg), void *arg) {
  r->map = w->objects.map;
  r->done = done;
  r->arg = arg;
  r->pending = 1;
  for (unsigned h = 0; h < r->map->host_count; h++) {
    r->hosts[h] = (struct host_report){.all = r, .bytes.max = FRAME_CONTROL_BYTES_MAX};
    if (!w->peer_hosts[h] || !peer_host_connected(w->peer_hosts[h])) continue;
    r->pending++;
    peer_host_control(w->peer_hosts[h], drive_reports_request(), REPORT_MS, report_heard,
                      &r->hosts[h]);
  }
  if (--r->pending == 0) done(arg);
}

void reports_add_own(struct reports *r, struct worker *w) {
  struct hello_policy *policy = cluster_policy(w->host->cluster);
  struct host_report *own = &r->hosts[r->map->self];
  own->answers =
      policy->control(policy, (int)r->map->self, drive_reports_request(), &own->bytes) == 0;
  report_read(own);
}

void reports_free(struct reports *r) {
  for (unsigned h = 0; r && h < MAP_HOSTS_MAX; h++) byte_writer_free(&r->hosts[h].bytes);
  free(r);
}
