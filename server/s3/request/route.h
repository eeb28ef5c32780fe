/* route.h: describes one S3 operation: how a request selects it, what it needs, what runs it.
 *
 * server/s3/routes.c has the table of all operations. */
#ifndef KOFN_SERVER_S3_REQUEST_ROUTE_H
#define KOFN_SERVER_S3_REQUEST_ROUTE_H

#include "server/http/http.h"

struct s3_op;
struct s3_setting;

struct s3_route {
  enum http_method method;
  enum { S3_ON_SERVICE, S3_ON_BUCKET, S3_ON_OBJECT } on;
  const char *param;  /* the sub-resource that selects it; NULL: the bucket or object itself */
  const char *name;   /* of the operation: "GetObject" */
  const char *action; /* "s3:GetObject"; NULL: the handler authorizes each thing that it does */
  bool lookup;        /* the bucket must exist, and is looked up before `run` */
  bool write;         /* without a quorum, the look-up may not use a cache entry up to 60 s old */
  /* The handler gets an authorized op and must answer it (answer.h), which it may do after it
   * returns. An operation without a handler is not offered: the answer is 501. */
  void (*run)(struct s3_op *op);
  const char *header;               /* a header that the request must have; may be NULL */
  bool asks_itself;                 /* `run` authenticates and authorizes the request itself */
  const struct s3_setting *setting; /* the bucket setting that it reads or changes, or NULL */
};

#endif
