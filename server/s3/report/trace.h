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

#include "server/s3/request/outcome.h"

#define S3_TRACE_SESSIONS_MAX 8
#define S3_TRACE_BUFFER_BYTES_MAX (1u << 20)

/* All loops of a host share one. */
struct s3_trace;

struct s3_trace *s3_trace_new(void);
void s3_trace_free(struct s3_trace *t);
/* Without a session it only reads one counter. `t` may be NULL. */
void s3_trace_add(struct s3_trace *t, const struct s3_outcome *o);
/* Returns NULL, or what is wrong with the query. */
const char *s3_trace_query_check(struct slice query);
/* `trace` is a struct s3_trace. Returns ERR_BUSY if all sessions are taken, or ERR_INVALID. */
int s3_trace_poll(void *trace, struct byte_reader *poll, struct byte_writer *reply);

#endif
