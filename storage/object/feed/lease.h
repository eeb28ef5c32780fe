/* lease.h: decides which host serves a consumer.
 *
 * The lease is a document that names a host, which rewrites it once a second while work waits.
 * Another host takes over when it has seen work wait for LEASE_MS without such a sign of life. An
 * idle lease is never written. It only saves duplicates: two hosts that serve at once lose nothing,
 * and each keeps the order. It fences nothing, so their requests may overtake each other. */
#ifndef KOFN_STORAGE_OBJECT_FEED_LEASE_H
#define KOFN_STORAGE_OBJECT_FEED_LEASE_H

#include "storage/object/doc/doc.h"

#define LEASE_MS 4000

struct lease_text {
  uint64_t marks[2];                      /* These are the owner's, and only rise. */
  char holder[CONFIG_NAME_BYTES_MAX + 1]; /* the id of a host, or "" */
};
/* Takes what a doc_read_cb got. A lease that was never written is all zero. */
_must_check_ int lease_parse(int err, struct slice text, struct lease_text *ret_text);

/* The owner zeroes this and sets the first three members. It must not free it while `pending`. */
struct lease {
  struct object_layer *o;
  const struct id128 *set;
  const char *name;
  struct lease_text text; /* as last read or written */
  bool known;             /* It was read at least once. */
  bool pending;
  uint64_t changed_ms; /* when this host last found it changed */
  /* The rest is private. */
  struct lease_text proposed;
  char etag[ETAG_BYTES_MAX + 1];
  uint64_t read_ms, begins_ms, unwanted_ms;
  bool wanted;
};

/* The owner calls this twice a second or more. `wanted` says that it wants to take or keep the
 * lease. */
void lease_tick(struct lease *l, bool wanted);
bool lease_held(const struct lease *l);
/* Returns whether another host is named, of which no drive answers. */
bool lease_holder_is_down(const struct lease *l);

#endif
