/* check.h: finds out whether a version, or an open upload, can ever be read again. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_CHECK_H
#define KOFN_STORAGE_MAINTAIN_LOST_CHECK_H

#include "storage/maintain/state/poll.h"
#include "storage/object/upload/upload.h"

/* The worse finding has the higher value. */
enum finding {
  FOUND_READABLE,
  FOUND_DAMAGED, /* a part has enough chunks, but too many of them are known to be damaged */
  FOUND_WAITING, /* a drive that is absent and not declared destroyed may have what it lacks */
  FOUND_LOST,
};

struct loss_subject {
  const struct state_poll *poll;
  const struct bucket_info *bucket;
  struct slice key;    /* of the object */
  struct row row;      /* of the version, or of the upload's register */
  struct id128 upload; /* zero for a version */
};

/* Whatever cannot be found out counts as FOUND_WAITING, also after a cancellation. */
_waits_ enum finding loss_check(const struct loss_subject *q);

#endif
