/* restore_key.h: brings one key back to what it held, by one more version or delete marker. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_RESTORE_KEY_H
#define KOFN_SERVER_ADMIN_BUCKET_RESTORE_KEY_H

#include "server/admin/bucket/deny.h"
#include "server/admin/bucket/source.h"

/* A version as a list shows it. */
struct restore_version {
  enum { VERSION_NONE, VERSION_OBJECT, VERSION_MARKER } kind;
  struct object_version name;
  uint64_t size, mtime_ms;
  char etag[ETAG_BYTES_MAX + 1];
};

struct restore_order {
  struct restore_scope scope;
  struct restore_version then, newest; /* At least one of them is an object. */
  const struct deny_scope *deny;
  bool dry_run;
  bool late; /* The newest was written after the restore had begun. */
};

enum restore_outcome {
  RESTORE_UNCHANGED, /* The newest version is a copy of the old one already. */
  RESTORE_RESTORED,
  RESTORE_DELETED, /* It did not exist then, and has got a delete marker. */
  RESTORE_RACED,   /* A client has written it meanwhile, and that write stays. */
  RESTORE_FAILED,
  RESTORE_OUTCOMES
};

struct restore_key;
/* `why` is a static text for RESTORE_FAILED, and else NULL. */
typedef void (*restore_key_cb)(void *arg, enum restore_outcome outcome, const char *why);
/* The order lives until cb. If this returns 0, cb runs once, later. */
_must_check_ int restore_key_start(const struct restore_order *order, restore_key_cb cb, void *arg,
                                   struct restore_key **ret_key);
/* It may be called at any time before cb, which still runs. */
void restore_key_cancel(struct restore_key *k);

#endif
