/* usage.h: what buckets and users hold and may hold, for the admin port and the console. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_USAGE_H
#define KOFN_SERVER_ADMIN_HEALTH_USAGE_H

#include "server/host/worker.h"
#include "storage/object/quota/catalogue.h"
#include "storage/object/quota/measure.h"

struct use_report {
  struct catalogue *catalogue;
  struct measured of[]; /* by entry of the catalogue */
};

/* The callback runs once, now or later. The report is NULL if there is none, and is valid until the
 * callback returns. */
typedef void (*use_report_cb)(void *arg, const struct use_report *report);
/* Measures the entries of a catalogue, and frees it. NULL is allowed. */
void use_report_of(struct worker *w, struct catalogue *catalogue, use_report_cb cb, void *arg);
/* Reports on all buckets for a page that is polled. It may take a recent list of the buckets. */
void use_report_polled(struct worker *w, bool healing, use_report_cb cb, void *arg);
/* Adds up the buckets of one owner. */
struct measured use_report_owner(const struct use_report *report, const char *owner);

#endif
