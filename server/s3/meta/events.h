/* events.h: the bucket setting that says which events go to which webhook. changes.h obeys it. */
#ifndef KOFN_SERVER_S3_META_EVENTS_H
#define KOFN_SERVER_S3_META_EVENTS_H

#include "server/s3/request/op.h"

/* The `parse` of the bucket setting (settings_table.h). */
enum s3_error s3_notification_take(struct s3_op *op, struct slice body, struct byte_writer *w);

#endif
