/* counts.c: see counts.h. */
#include "server/s3/report/counts.h"

#include "storage/object/object.h"

/* Finds or takes the place of a name. Returns NULL if all are taken. */
static struct s3_operation_counts *counts_place(struct s3_counts *c, const char *name) {
  for (unsigned i = 0; i < S3_COUNTS_OPERATIONS; i++) {
    struct s3_operation_counts *p = &c->operations[((uintptr_t)name + i) % S3_COUNTS_OPERATIONS];
    if (!p->name) __atomic_store_n(&p->name, name, __ATOMIC_RELAXED);
    if (p->name == name) return p;
  }
  return nullptr;
}

void s3_counts_note(struct s3_counts *c, const char *operation, int status, uint64_t duration_ns) {
  static const char unknown[] = "Unknown";
  if (status > 0 && status < S3_COUNTS_STATUSES) STAT_ADD(c->by_status[status], 1);
  struct s3_operation_counts *p = counts_place(c, operation ? operation : unknown);
  if (!p) return;
  histogram_note(&p->took, duration_ns);
  if (status >= 500)
    STAT_ADD(p->errors_5xx, 1);
  else if (status >= 400)
    STAT_ADD(p->errors_4xx, 1);
}

void s3_counts_add(struct s3_counts *to, const struct s3_counts *from) {
  for (unsigned i = 0; i < S3_COUNTS_STATUSES; i++)
    to->by_status[i] += __atomic_load_n(&from->by_status[i], __ATOMIC_RELAXED);
  for (unsigned i = 0; i < S3_COUNTS_OPERATIONS; i++) {
    const struct s3_operation_counts *f = &from->operations[i];
    const char *name = __atomic_load_n(&f->name, __ATOMIC_RELAXED);
    struct s3_operation_counts *t = name ? counts_place(to, name) : nullptr;
    if (!t) continue;
    histogram_add(&t->took, &f->took);
    t->errors_4xx += __atomic_load_n(&f->errors_4xx, __ATOMIC_RELAXED);
    t->errors_5xx += __atomic_load_n(&f->errors_5xx, __ATOMIC_RELAXED);
  }
}
