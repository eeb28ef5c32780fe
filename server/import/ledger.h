/* ledger.h: remembers which versions of a bucket have reached kofn.
 *
 * The cluster forgets a deletion after repair.purge_after. From then on, only this file tells a
 * version that a client has deleted from one that has never been copied. It is a set of hashes
 * that takes no memory. Adding syncs nothing, because each run adds again what it finds in kofn. */
#ifndef KOFN_SERVER_IMPORT_LEDGER_H
#define KOFN_SERVER_IMPORT_LEDGER_H

#include "server/copy/copy.h"

struct ledger {
  int fd;
  int err; /* the first failure, after which the ledger has nothing and takes nothing */
  /* The owner may set this after opening. New entries then leave out the ETag, whose hash would
   * confirm a guess of encrypted content. The source's times must tell its versions apart. */
  bool hides_etags;
};

void ledger_open(struct ledger *l, const char *path);
void ledger_close(struct ledger *l);
bool ledger_has(struct ledger *l, const struct copy_candidate *version);
void ledger_add(struct ledger *l, const struct copy_candidate *version);

/* Each mark is a set of its own in the same file. The numbers are stored. */
enum ledger_mark {
  LEDGER_ARRIVED, /* the set of the two calls above */
  LEDGER_DOUBTED, /* Release 0.4.0 may have copied wrong bytes, and they were not corrected. */
  /* These belong to `kofn minio remove`, and have a path in place of the key. */
  LEDGER_REMOVABLE,
  LEDGER_KEPT,
  LEDGER_REJECTED,   /* Only a key: kofn's side has won a conflict about it. */
  LEDGER_FALSE_ETAG, /* Its bytes did not match its ETag, and nothing else has confirmed them. */
  LEDGER_ACCEPTED,   /* The operator has accepted those bytes. */
  LEDGER_TRUE_ETAGS, /* Without a key: some version of the bucket has matched its ETag. */
  LEDGER_COMPLETE,   /* Without a key: the ledger is as old as the first import of the bucket. */
  LEDGER_LATE,       /* Without a key: the ledger of an earlier import was missing or outdated. */
  LEDGER_UNKNOWN,    /* kofn lacked the version then, so a client may have deleted it. */
  LEDGER_CAUGHT_UP,  /* Without a key: a whole walk has marked all such versions. */
  LEDGER_STAMP,      /* The key is a stamp of the cluster's record; see record.c. */
  LEDGER_TURN,       /* A key and a count from 0: a run has removed it (even) or put it back. */
};
bool ledger_is_marked(struct ledger *l, enum ledger_mark mark,
                      const struct copy_candidate *version);
void ledger_mark(struct ledger *l, enum ledger_mark mark, const struct copy_candidate *version);

#endif
