/* batch.c: see batch.h. */
#include "server/catalog/cluster/batch.h"

#include "config/base/err.h"

static bool batch_goes_on(const struct batch *b) {
  return b->begun < b->count && !*b->stop && (b->err == 0 || b->err == ERR_CONFLICT);
}

void batch_run(struct batch *b) {
  if (b->filling) return;
  b->filling = true;
  while (b->running < b->width && batch_goes_on(b)) {
    b->running++;
    b->step(b, (b->first + b->begun++) % b->count);
  }
  b->filling = false;
  if (b->running == 0) b->done(b, *b->stop ? ERR_SHUTDOWN : b->err);
}

void batch_step_ended(struct batch *b, int err) {
  if (err < 0 && (b->err == 0 || b->err == ERR_CONFLICT)) b->err = err;
  b->running--;
  batch_run(b);
}
