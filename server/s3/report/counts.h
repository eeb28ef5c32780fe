/* counts.h: the answers of one loop by operation and by status. Other threads may read them. */
#ifndef KOFN_SERVER_S3_REPORT_COUNTS_H
#define KOFN_SERVER_S3_REPORT_COUNTS_H

#include "config/base/histogram.h"

#define S3_COUNTS_OPERATIONS 251 /* a prime, and about twice the number of routes */
#define S3_COUNTS_STATUSES 600

struct s3_operation_counts {
  const char *name; /* NULL: the place is free */
  struct histogram took;
  uint64_t errors_4xx, errors_5xx;
};

struct s3_counts {
  struct s3_operation_counts operations[S3_COUNTS_OPERATIONS]; /* by the address of the name */
  uint64_t by_status[S3_COUNTS_STATUSES];
};

/* `operation` is the static name of a route, or NULL for a request that got none. */
void s3_counts_note(struct s3_counts *c, const char *operation, int status, uint64_t duration_ns);
/* Adds the counts of a running loop to the caller's own `to`. */
void s3_counts_add(struct s3_counts *to, const struct s3_counts *from);

#endif
