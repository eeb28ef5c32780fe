/* record.h: the stored forms of what a target lacks. Pure; all times are those of the wall clock.
 *
 * A target has one record, and one row for each failed key (rows.h). Release 0.3.0 has no rows: its
 * record holds 20 names and 4,096 hashes. Every record begins with a part of that form. */
#ifndef KOFN_SERVER_REPLICATE_RECORD_H
#define KOFN_SERVER_REPLICATE_RECORD_H

#include "server/s3/replication/board.h"

#define RECORD_ERROR_BYTES 400
#define RECORD_NAMES_MAX 20
#define RECORD_RESUME_BYTES 256 /* The beginning of a longer key sorts before it, which is safe. */

/* Ordered from transient to permanent. Only transient failures count in the lag. */
enum failure_kind {
  FAILURE_TRANSIENT,
  FAILURE_DENIED, /* until an operator changes a quota or a right at the target */
  FAILURE_PERMANENT,
};

/* What a delete marker may hide at the target if a bucket without versions lacks the key. Each
 * includes those before it. An old copy is one that predates the bucket. */
enum hides {
  HIDES_NOTHING,
  HIDES_NEW_COPY, /* The feed may have dropped a DELETE. */
  HIDES_OLD_COPY, /* Besides, the bucket had the key at the last scan. */
  HIDES_ANYTHING, /* The feed has delivered a change of the key. */
};

/* The dates of some versions. If they are too many, it also has all dates between the rest. */
struct date_set {
  uint64_t dates_ms[8]; /* 0: free */
  uint64_t first_ms, last_ms;
};

/* The row of a failed key. */
struct failure {
  uint64_t time_ms; /* of its oldest change that is not copied */
  enum failure_kind kind;
  enum hides hides;
  bool has_gap; /* Another store lacks a version beneath newer ones. It is stored as an id. */
  /* The versions that have failed. If another store lacks one of these beneath a newer one, that is
   * not because it has expired there. */
  struct date_set unsent;
  bool only_recheck; /* Nothing but a recheck has failed, so the retry is one too. */
  char why[RECORD_ERROR_BYTES];
};

/* Failed keys with their rows. All zero is empty. */
struct failure_page {
  struct failed_key {
    struct slice key;
    struct failure failure;
  } *items;
  unsigned count;
  bool more; /* Further keys have failed. */
};

struct failure_totals {
  uint64_t transient_ms; /* the time of the oldest change that the next retry may copy, or 0 */
  uint64_t denied;
  char denial[RECORD_ERROR_BYTES]; /* why one of those was denied */
};

/* A Bloom filter in front of a set of rows, which saves reads. */
struct key_filter {
  uint8_t bits[1024];
};

/* The keys of old copies that a scan has not found in the bucket. */
struct spared_keys {
  bool known;
  uint16_t prefix_len; /* The scan has looked within this prefix only. */
  uint32_t prefix_crc;
  struct key_filter filter;
  struct id128 rows; /* If this is zero, every key that passes the filter is spared. */
};

/* A scan that has held a deletion back makes a second pass (scan.c). */
enum scan_pass { PASS_COPIES, PASS_HAS_HELD, PASS_DELETES };

/* All zero is the record of a new target. */
struct record {
  uint64_t rules_ms; /* the written_ms of the rules that it is about */
  uint64_t since_ms; /* Older versions are "existing objects". */
  struct s3_pending_scan scan;
  bool scan_deletes;    /* The pending scan stands in for DELETEs too. */
  struct id128 scan_id; /* of the last scan that has begun, and of the rows that it spares */
  uint64_t compared;    /* versions that the running scan has dealt with */
  uint64_t repeat_ms;   /* when to scan once more, or 0 */
  uint64_t refused_ms;  /* when the remote last refused the bucket, or 0 if it no longer does */
  char error[RECORD_ERROR_BYTES]; /* why nothing arrives, or "" */
  /* The pending scan has dealt with all keys up to this one. */
  struct {
    uint8_t key[RECORD_RESUME_BYTES];
    size_t len;
    bool deletes; /* as for tracker_begin_scan */
    enum scan_pass pass;
  } resume;
  /* Versions whose tags or metadata the store drops. Only a full scan lowers the count. */
  uint64_t stripped;
  struct spared_keys spared;
  struct {
    struct id128 rows;
    uint64_t count;
    uint64_t generation; /* It grows with every write of a row. */
    struct failure_totals totals;
  } failed;
};

/* How far a remote's copy of the catalog is. */
struct catalog_record {
  uint64_t content_hash; /* keyed, of what was copied last and where to */
  uint64_t copied_ms, failing_since_ms;
  char error[RECORD_ERROR_BYTES];
};

/* A remote's last recovery point (recorder.h). */
struct point_record {
  uint64_t number, time_ms; /* The time is 0 if the remote has no point. */
  uint64_t catalog_ms, etag_hash;
  uint64_t behind; /* buckets that have only an earlier point, or none */
  struct key_filter behind_names;
  uint64_t lacking; /* buckets whose copies lack versions in spite of a full scan */
  struct key_filter lacking_names;
  /* The journal has had the lines of all changes since this position. It is 0 after a host of
   * 0.5.0 has written the record, which it does before it takes a change. */
  uint64_t lines_from;
  uint64_t outdated_ms;     /* the date of the first change that it lacks, or 0 */
  uint64_t drafts;          /* the last number that has been used */
  uint64_t asked, answered; /* These count the requests for a new point. */
  char error[RECORD_ERROR_BYTES];
};

/* Returns the earlier of two times, of which 0 means none. */
static inline uint64_t time_earlier(uint64_t a_ms, uint64_t b_ms) {
  return a_ms && b_ms ? MIN(a_ms, b_ms) : a_ms | b_ms;
}

/* No set has the date 0. */
bool date_set_has(const struct date_set *s, uint64_t time_ms);
void date_set_add(struct date_set *s, uint64_t time_ms);
void date_set_merge(struct date_set *s, const struct date_set *other);

/* The error is ERR_CORRUPT. A record of 0.3.0 has no `failed.rows`, and fills `named`. */
int record_decode(struct slice bytes, struct record *ret, struct failure_page *named);
void record_encode(const struct record *r, struct byte_writer *w);
/* Widens the span of the pending scan. Returns whether the record has changed. */
bool record_add_scan(struct record *r, struct s3_pending_scan span);
/* Moves the dates that are ahead back to the present. Returns whether the record has changed. */
bool record_rewind(struct record *r, uint64_t now_ms);

/* These three return all zero for damaged bytes, which leads to a new attempt. */
struct catalog_record catalog_record_decode(struct slice bytes);
struct failure failure_decode(struct slice bytes);
struct point_record point_record_decode(struct slice bytes);
void point_record_encode(const struct point_record *p, struct byte_writer *w);
void catalog_record_encode(const struct catalog_record *c, struct byte_writer *w);
void failure_encode(const struct failure *f, struct byte_writer *w);

void failure_totals_add(struct failure_totals *totals, const struct failure *f);
/* Appends a copy of the key, and returns its zeroed row. */
struct failure *failure_page_add(struct failure_page *page, struct slice key);
void failure_page_free(struct failure_page *page);
/* Copies as much of the text as fits. */
void error_copy(char to[RECORD_ERROR_BYTES], const char *text);
/* Compares a stored error with a new one, except for the time after which each request failed. */
bool error_repeats(const char *stored, const char *text);

void key_filter_add(struct key_filter *f, struct slice key);
bool key_filter_may_have(const struct key_filter *f, struct slice key);

#endif
