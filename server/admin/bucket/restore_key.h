/* restore_key.h: brings one key back to what it held, by one more version or delete marker. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_RESTORE_KEY_H
#define KOFN_SERVER_ADMIN_BUCKET_RESTORE_KEY_H

#include "server/admin/bucket/deny.h"

/* A version as a list shows it. */
struct restore_version {
  enum { VERSION_NONE, VERSION_OBJECT, VERSION_MARKER } kind;
  struct object_version name;
  uint64_t size, mtime_ms;
  char etag[ETAG_BYTES_MAX + 1];
};

/* What all keys of a restore share. */
struct restore_scope {
  struct s3 *s3;
  struct bucket_info bucket;
  struct s3_settings *settings;
  struct deny_scope deny;
  uint64_t began_ms; /* A version that a client has written later stays the newest. */
  bool dry_run;
};

struct restore_key {
  struct restore_scope *scope;
  struct slice key;
  struct restore_version then, newest;
};

enum restore_outcome {
  RESTORE_UNCHANGED, /* The newest version is a copy of the old one already. */
  RESTORE_RESTORED,
  RESTORE_DELETED, /* It did not exist then, and has got a delete marker. */
  RESTORE_RACED,   /* A client has written it meanwhile, and that write stays. */
  RESTORE_FAILED,
};

struct restore_result {
  enum restore_outcome outcome;
  const char *why; /* a static text for RESTORE_FAILED, and else NULL */
};

/* Returns false if the listing alone shows that the key needs no change. */
bool restore_key_differs(const struct restore_key *k);
/* The key must differ, and the bucket's versioning must be enabled. */
_waits_ struct restore_result restore_key_run(const struct restore_key *k);

#endif
