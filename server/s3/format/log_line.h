/* log_line.h: writes the fields of one line of the access log, as text or as JSON. It does no I/O.
 *
 * A line is printable ASCII. Other bytes, quotes and backslashes are percent-encoded in both
 * formats, so that no client can end a field or a line. An empty value is "-" or null. */
#ifndef KOFN_SERVER_S3_FORMAT_LOG_LINE_H
#define KOFN_SERVER_S3_FORMAT_LOG_LINE_H

#include "config/base/bytes.h"

#define S3_LOG_VALUE_BYTES_MAX 2048u /* A longer value is cut, and ends with "...". */
#define S3_LOG_LINE_BYTES_MAX (128u << 10)
#define S3_LOG_NO_NUMBER UINT64_MAX

struct s3_log_line {
  struct byte_writer w;
  bool json;
};

enum s3_log_style {
  S3_LOG_WORD,   /* spaces and percent signs are encoded too */
  S3_LOG_QUOTED, /* stands in quotes in both formats */
};

/* Adds a field. The value ends early where a signature, token or key seems to begin in it, as
 * happens when a client mangles a presigned URL. */
void s3_log_text(struct s3_log_line *l, const char *name, enum s3_log_style style,
                 struct slice value);
void s3_log_number(struct s3_log_line *l, const char *name, uint64_t value);
void s3_log_time(struct s3_log_line *l, const char *name, uint64_t wall_ms);
/* Adds the request line. Of the query it shows only the values that are known to be no secret. */
void s3_log_request(struct s3_log_line *l, const char *name, struct slice method, struct slice path,
                    struct slice query, const char *protocol);
/* Adds a URL without its query and fragment, and without all that stands before an '@'. */
void s3_log_url(struct s3_log_line *l, const char *name, struct slice url);
/* These are for values that are stored first. One returns the start of a text, up to where a secret
 * seems to begin. The other writes a query as s3_log_request does, with its question mark. */
struct slice s3_log_public(struct slice text);
void s3_log_query(struct byte_writer *w, struct slice query);
/* Ends the line and returns it; it is empty if memory ran out. The caller frees l->w. */
struct slice s3_log_end(struct s3_log_line *l);

#endif
