/* slow_answer.h: an answer that may take long, as S3 gives it to copies and to the completion of
 * uploads.
 *
 * After S3_SLOW_AFTER_MS the answer begins: 200, the XML prolog, and a blank now and then, so that
 * neither the client nor a proxy gives up. How it ended is said in the body, which may be an
 * <Error>. An answer that is there sooner is an ordinary one, with its own status.
 *
 *   s3_slow_begin -> (200 and blanks) -> s3_slow_xml | s3_slow_error
 *
 * Source: Amazon S3 API reference, CopyObject and CompleteMultipartUpload. */
#ifndef KOFN_SERVER_S3_REQUEST_SLOW_ANSWER_H
#define KOFN_SERVER_S3_REQUEST_SLOW_ANSWER_H

#include "server/s3/request/op.h"

#define S3_SLOW_AFTER_MS 5000
#define S3_SLOW_LATE_MS 20000 /* below the 30 s for which common clients and proxies wait */
#define S3_SLOW_EVERY_MS 5000

/* Call when nothing can be refused quickly any more. Headers of the answer that must be there in
 * any case are added before. False without memory. */
_must_check_ bool s3_slow_begin(struct s3_op *op, unsigned delay_ms);
/* Ends the op with the document in `w`, which begins with xml_prolog and is freed. It works without
 * s3_slow_begin too. */
void s3_slow_xml(struct s3_op *op, struct byte_writer *w);
/* Ends the op with an error. If `words` is NULL, the message is the standard one. */
void s3_slow_error(struct s3_op *op, enum s3_error e, const char *words);

#endif
