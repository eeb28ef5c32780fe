/* trace.h: collects the access log's records of one host for `kofn trace`.
 *
 *   an answer -> the filter of each session -> its buffer -> the next poll of that session
 *
 * The first poll opens a session. It ends with a poll that says so, or when the polls stop coming.
 * A record that does not fit is dropped. Each reply counts all matches since the session began, so
 * the listener can also count the records of a reply that never arrived.
 *
 *   poll:  u32 limit of the buffer in bytes, the query of GET /admin/v1/trace
 *   reply: u8 "this poll opened it", u64 start in ms, u64 matches, JSON objects between commas */
#ifndef KOFN_SERVER_S3_REPORT_TRACE_H
#define KOFN_SERVER_S3_REPORT_TRACE_H

#include "server/s3/report/access_log.h"

#define S3_TRACE_SESSIONS_MAX 8
#define S3_TRACE_BUFFER_BYTES_MAX (1u << 20)
#define S3_TRACE_VALUE_BYTES 1100 /* A bucket and a key fit. */

/* The parameters of a trace, and of a search in the history. An empty text matches everything. */
struct s3_trace_query {
  char session[S3_TRACE_VALUE_BYTES], bucket[S3_TRACE_VALUE_BYTES], user[S3_TRACE_VALUE_BYTES];
  char status[S3_TRACE_VALUE_BYTES]; /* such as "403,5xx" */
  char object[S3_TRACE_VALUE_BYTES]; /* KEY or BUCKET/KEY */
  char access_key[S3_TRACE_VALUE_BYTES];
  uint64_t min_ms, since_ms;
  bool stop;
  bool continues; /* It has a parameter at.HOST. */
};

/* Fills the zeroed `q`. Returns NULL, or what is wrong with the query. */
const char *s3_trace_query_parse(struct slice query, struct s3_trace_query *q);
bool s3_trace_query_matches(const struct s3_trace_query *q, const struct s3_record *r);

/* All loops of a host share one. */
struct s3_trace;

struct s3_trace *s3_trace_new(void);
void s3_trace_free(struct s3_trace *t);
/* Only reads one counter. `t` may be NULL in both calls, and so may `o`. */
bool s3_trace_is_on(const struct s3_trace *t);
void s3_trace_add(struct s3_trace *t, const struct s3_record *r, const struct s3_outcome *o);
/* `trace` is a struct s3_trace. Returns ERR_BUSY if all sessions are taken, or ERR_INVALID. */
int s3_trace_poll(void *trace, struct byte_reader *poll, struct byte_writer *reply);

#endif
