/* access_log.h: one line for each answer of the S3 port, if server.access_log is set.
 *
 * The fields and their order are those of S3, so that its tools read the text.
 * Source: Amazon S3 user guide, "Amazon S3 server access log format". */
#ifndef KOFN_SERVER_S3_REQUEST_ACCESS_LOG_H
#define KOFN_SERVER_S3_REQUEST_ACCESS_LOG_H

#include "server/s3/request/op.h"

/* Logs an op just before its answer ends. With status 0 the answer began with http_begin, and HTTP
 * knows its status and length. */
void s3_access_log(const struct s3_op *op, int status, uint64_t body_len);
/* Logs a request that never became an op. It serves as http_handler.refused, with a struct s3. */
void s3_access_log_refused(void *arg, const struct http_request *req, int status, const char *code,
                           uint64_t body_len);

#endif
