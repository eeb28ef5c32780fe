/* foreign.h: an S3 store that is not kofn, with habits that real stores have. */
#ifndef KOFN_TESTS_SITES_FOREIGN_H
#define KOFN_TESTS_SITES_FOREIGN_H

#include "tests/sites/world.h"

enum habit {
  HABIT_NO_VERSIONING, /* It has neither versions nor a list of them. */
  HABIT_OPAQUE_ETAGS,  /* ETags are random, as with SSE-KMS. */
  HABIT_SHORT_PAGES,   /* A page has one to three entries. */
  HABIT_WHOLE_SECONDS, /* Lists show no milliseconds. */
  HABIT_OWN_CLOCK,     /* Its clock is up to five minutes off. */
  HABIT_THROTTLES,     /* It answers some requests with 503 SlowDown. */
  HABIT_LOSES_ANSWERS, /* It carries a write out, and then resets the connection or says 500. */
  HABIT_LATE_ERRORS,   /* It refuses to complete an upload in the body of a 200. */
  HABIT_RAW_MARKERS,   /* NextKeyMarker is not encoded, although the list says so. */
  HABIT_FOLDS_SLASHES, /* It stores x//y as x/y. */
  HABIT_IGNORES_CONDITIONS, /* A write's If-Match and If-None-Match have no effect. */
  HABIT_REFUSES_CONDITIONS, /* It answers If-None-Match with 501, and If-Match always with 412. */
  HABITS
};
extern bool foreign_habits[HABITS];
/* While this is above zero, the product may not write objects. */
extern unsigned foreign_denials;
/* The store does not know the access keys that this text names, each followed by a slash. */
extern struct text foreign_dead_keys;
/* So many of the product's next requests meet a server that has yet to learn of a new key. */
extern unsigned foreign_key_lag;

/* Takes the habits that the bias names, and others by chance. */
void foreign_open(void);
/* Flips a bit of a key's current version, and keeps its ETag. Returns false if it has no bytes. */
bool foreign_flip(const char *bucket, const char *key);

#endif
