/* past.h: keeps the records of a host's requests in its state directory, and searches them.
 *
 *   a record -> the trail of writes or of reads -> a search thread -> a page for the next poll
 *
 * Each trail has half of the space, so that reads cannot push out writes. A search keeps no state
 * between its pages: the caller sends the page's "next" back as the parameter at.HOST.
 *
 *   poll:  u32 limit of the page in bytes, the query of GET /admin/v1/history
 *   reply: nothing while the thread works, then the page as JSON members, each after a comma */
#ifndef KOFN_SERVER_S3_REPORT_PAST_H
#define KOFN_SERVER_S3_REPORT_PAST_H

#include "server/s3/report/access_log.h"

/* All loops of a host share one. */
struct s3_past;

/* Blocks. Returns NULL if `bytes_max` is 0, and all other calls take that. A disk that refuses the
 * history is logged, and searches report it. `host_id` must outlive the history. */
struct s3_past *s3_past_open(const char *state_dir, uint64_t bytes_max, const char *host_id);
void s3_past_close(struct s3_past *h);
/* Copies the record without its secrets, and with the time of its end. */
void s3_past_add(struct s3_past *h, const struct s3_record *r, bool is_write);
/* Does not block. Returns ERR_BUSY if too many searches run, or ERR_INVALID. */
int s3_past_poll(struct s3_past *h, struct byte_reader *poll, struct byte_writer *reply);
/* Returns the value of the parameter at.HOST; its data is NULL if there is none. */
struct slice s3_past_cursor(struct slice query, const char *host_id);

#endif
