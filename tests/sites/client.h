/* client.h: the S3 and admin client of the stories, and its journal of what it wrote.
 *
 * The checks know only this journal and the answers that any client can get. A write without a
 * good answer may take effect at any later time, or never. */
#ifndef KOFN_TESTS_SITES_CLIENT_H
#define KOFN_TESTS_SITES_CLIENT_H

#include "tests/sites/world.h"

#define NEVER UINT64_MAX
#define NAME_BYTES 128 /* of a key, an ETag or an id */
#define WRITES_MAX 512
#define PROGRESS_MS (180 * SECOND_MS) /* Without faults, nothing may take longer. */

struct request {
  enum site site;
  const char *method, *target; /* Targets below /admin/ go to the admin port. */
  struct slice body;
  const char *headers;    /* lines of "name:value\n", or NULL */
  const char *access_key; /* NULL: ROOT_KEY */
  const char *address;    /* NULL: any host of the site */
};

struct answer {
  int status; /* 0 if none came */
  struct slice head, body;
};
void answer_free(struct answer *a);
#define ANSWER _cleanup_(answer_free) struct answer

/* Sends the request once, and returns the status. The answer is zero or used, or may be NULL. */
_waits_ int request_once(const struct request *r, struct answer *ret_answer);
/* Repeats it until the status is below 500. */
_waits_ int request_repeat(const struct request *r, struct answer *ret_answer);
/* Repeats a request, which must succeed in the end. */
_waits_ void request_must(enum site site, const char *method, const char *target, const char *body);

/* Sleeps before a retry. Fails the run if the retries have lasted PROGRESS_MS without faults.
 * *waited_ms begins at zero. */
_waits_ void retry_pause(uint64_t *waited_ms, const char *what);

/* When a request was sent and when it was acknowledged. Both can be NEVER. */
struct timing {
  uint64_t began_ms, acked_ms;
};
#define NOT_SENT ((struct timing){NEVER, NEVER})

/* A PUT or a DELETE. */
struct write {
  unsigned serial; /* determines the bytes, and is in the metadata */
  char key[NAME_BYTES], id[NAME_BYTES], etag[NAME_BYTES]; /* The id is "" while it is unknown. */
  size_t size;
  bool is_delete, in_parts, tagged;
  uint64_t locked_until_ms; /* 0: no lock; NEVER: a legal hold */
  struct timing timing;
  struct timing retag, erase; /* `tagged` is reversed; the version is deleted by its id */
  const char *address;        /* as in struct request; not for parts */
};

struct bucket {
  enum site site;
  const char *name;
  bool versioned, locks;
  unsigned count;
  struct write writes[WRITES_MAX];
};
#define FOR_WRITES(w, b) for (struct write *w = (b)->writes; w < (b)->writes + (b)->count; w++)

_waits_ void bucket_make(const struct bucket *b);
/* `id` may be "". The result ends with '?' or '&'. */
struct text object_target(const struct bucket *b, const char *key, const char *id);
/* Enters a write into the journal. The caller may set its options, and then sends it. */
struct write *write_new(struct bucket *b, const char *key, size_t size);
_waits_ void write_send(struct bucket *b, struct write *w);
_waits_ void write_retag(struct bucket *b, struct write *w);
_waits_ void write_erase(struct bucket *b, struct write *w);
bool write_has_bytes(const struct write *w, struct slice bytes);
/* Returns whether both have the same key, and `a` was acknowledged before `b` began. */
bool write_precedes(const struct write *a, const struct write *b);
struct text write_name(const struct bucket *b, const struct write *w);
/* Returns the id of a new upload, or "". */
_waits_ struct text upload_begin(const struct bucket *b, const char *key, const char *headers);

struct entry {
  char key[NAME_BYTES], id[NAME_BYTES], etag[NAME_BYTES];
  bool marker, latest;
};
struct listing {
  unsigned count;
  struct entry entries[WRITES_MAX];
};
#define FOR_ENTRIES(e, l) \
  for (const struct entry *e = (l)->entries; e < (l)->entries + (l)->count; e++)
/* Lists all "versions" or "uploads", however long that takes. */
_waits_ void listing_read(const struct bucket *b, const char *what, struct listing *ret_listing);

struct text md5_hex(struct slice bytes);
struct text md5_base64(struct slice bytes);
struct text date_text(uint64_t ms);

#endif
