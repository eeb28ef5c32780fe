/* progress.h: what a target lacks apart from the changes that wait in the feed. Pure.
 *
 * A change leaves the feed when it is copied, or when this record has taken it over: by its key,
 * which is then tried again, or as a span of time for which the bucket must be compared. */
#ifndef KOFN_SERVER_S3_REPLICATION_PROGRESS_H
#define KOFN_SERVER_S3_REPLICATION_PROGRESS_H

#include "storage/object/object.h"

#define S3_PROGRESS_NAMED_MAX 20 /* The longest keys must fit into one document. */
#define S3_PROGRESS_WORDS_BYTES 400
#define S3_UNNAMED_HASHES_MAX 4096
#define S3_OLD_KEYS_BITS 8192
#define S3_DATES_APART_MS 120000u /* The dates that two hosts give may differ by so much. */

/* Returns whether a date came from a clock that was ahead. It then says nothing about order. */
static inline bool s3_date_is_ahead(uint64_t date_ms, uint64_t now_ms) {
  return date_ms > now_ms + S3_DATES_APART_MS;
}

/* Only the first kind is part of the lag. The later a kind, the less hope there is. */
enum s3_refusal {
  S3_REFUSAL_PASSING, /* The next try may work. */
  S3_REFUSAL_DENIED,  /* The target says no, until an operator changes a quota or a right. */
  S3_REFUSAL_LASTING, /* No further try will help. */
};

/* What a delete marker may hide at the target, if a bucket without versions lacks the key. Each
 * includes those before it. */
enum s3_hides {
  S3_HIDES_NOTHING,
  S3_HIDES_NEW_COPY, /* The feed may have dropped a DELETE. */
  S3_HIDES_OLD_COPY, /* So it may, and the bucket had the key even if the copy predates it. */
  S3_HIDES_ANYTHING, /* A change of the key is known. */
};

/* Which of the target's keys that predate the bucket a comparison has not found in the bucket. */
struct s3_old_keys {
  bool known;
  uint16_t prefix_len; /* It has looked within this prefix only. */
  uint32_t prefix_crc;
  uint8_t lacked[S3_OLD_KEYS_BITS / 8]; /* a Bloom filter with one hash */
};

struct s3_refused_key {
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  size_t key_len;
  uint64_t time_ms; /* of its oldest change that is not copied */
  enum s3_refusal kind;
  enum s3_hides hides;
  char why[S3_PROGRESS_WORDS_BYTES];
};

/* The refused keys that have found no room for their names. It begins zeroed. */
struct s3_unnamed {
  uint64_t count;
  uint64_t unknown_ms; /* when a key last found no room for its hash either, or 0 */
  unsigned hash_count;
  uint64_t *hashes;
};

/* Times are those of the wall clock. The record begins zeroed. */
struct s3_progress {
  uint64_t rules_ms; /* which rules it is about; see s3_replication.written_ms */
  uint64_t since_ms; /* Older versions are "existing objects". */
  /* Versions of this span may be missing until the bucket is compared. `owed_ms` is when the first
   * of them became due, and 0 if no comparison is owed. */
  uint64_t owed_ms, owed_from_ms, owed_until_ms;
  uint64_t repeat_ms;  /* when the bucket is to be compared once more, or 0 */
  uint64_t refused_ms; /* when the remote last refused the bucket, or 0 if it no longer does */
  bool owes_deletes; /* Keys may have been deleted in that span, from a bucket without versions. */
  uint64_t compared; /* versions that the running comparison has dealt with */
  struct s3_old_keys old_keys;
  struct s3_unnamed unnamed;
  unsigned named_count;
  struct s3_refused_key *named;
  char error[S3_PROGRESS_WORDS_BYTES]; /* why nothing arrives, or "" */
};

/* The errors are -ENOMEM and ERR_CORRUPT. */
_must_check_ int s3_progress_decode(struct slice bytes, struct s3_progress *ret_progress);
void s3_progress_encode(const struct s3_progress *p, struct byte_writer *w);
void s3_progress_free(struct s3_progress *p);

/* Widens the span that is to be compared. Returns whether the record has changed. */
bool s3_progress_owe(struct s3_progress *p, uint64_t due_ms, uint64_t from_ms, uint64_t until_ms);
/* Moves the dates that are ahead back to the present. Returns whether the record has changed. */
bool s3_progress_rewind(struct s3_progress *p, uint64_t now_ms);
/* These return NULL if the key is not there, or if there is no room for it. */
struct s3_refused_key *s3_progress_find(const struct s3_progress *p, struct slice key);
struct s3_refused_key *s3_progress_name(struct s3_progress *p, struct slice key, uint64_t time_ms);
void s3_progress_forget(struct s3_progress *p, struct s3_refused_key *named);
/* Returns the time of the oldest change that the record holds, or 0. */
uint64_t s3_progress_oldest_ms(const struct s3_progress *p);

void s3_old_keys_begin(struct s3_old_keys *old, struct slice prefix, bool lacks_all);
void s3_old_keys_lack(struct s3_old_keys *old, struct slice key);
/* Returns false in doubt. */
bool s3_old_keys_had(const struct s3_old_keys *old, struct slice key);

bool s3_unnamed_has(const struct s3_unnamed *u, struct slice key);
/* A key without a hash is counted each time. */
void s3_unnamed_add(struct s3_unnamed *u, struct slice key, uint64_t now_ms);
/* Returns whether the key was there. */
bool s3_unnamed_drop(struct s3_unnamed *u, struct slice key);
void s3_unnamed_free(struct s3_unnamed *u);

#endif
