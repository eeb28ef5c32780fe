/* transport.h: what carries one attempt of a call to a store.
 *
 * http.c is the transport to another machine. Tests embed a `struct remote` of their own. */
#ifndef KOFN_SERVER_COPY_REMOTE_TRANSPORT_H
#define KOFN_SERVER_COPY_REMOTE_TRANSPORT_H

#include "server/copy/remote/remote.h"

struct remote_ops {
  /* Begins an attempt, and may keep its state in call->transport. The transport then calls
   * remote_got_status, remote_got_header and remote_got_bytes as the answer comes, and always
   * remote_got_end. It may do all that inside this call. */
  void (*start)(struct remote *remote, struct remote_call *call);
  /* Offers the bytes again that were not taken. */
  void (*resume)(struct remote *remote, struct remote_call *call);
  /* Ends the attempt soon, with remote_got_end. */
  void (*cancel)(struct remote *remote, struct remote_call *call);
  void (*close)(struct remote *remote);
};

struct remote {
  const struct remote_ops *ops;
  struct env *env;
  uint64_t patience_ms;
  uint64_t silent_since_ms; /* 0 while it answers */
  char region[64];          /* to sign for; call.c changes it if the store names another */
};

struct remote_writable {
  struct remote remote;
};

/* Appends the encoded "/bucket/key?query", or that without the bucket. */
void remote_call_target(const struct remote_call *call, bool with_bucket, struct byte_writer *w);
/* Takes the next header from the bytes of `headers` or `answer_headers`, which are lines of
 * "name:value\n". Returns false at the end. */
bool remote_headers_next(struct slice *lines, struct slice *ret_name, struct slice *ret_value);
/* Returns the value of the first such line with that name, or a slice without data. */
struct slice remote_headers_find(struct slice lines, const char *name);
/* Appends such a line. The name is put into lower case, and the value is trimmed. */
void remote_headers_add(struct byte_writer *lines, struct slice name, struct slice value);

/* Begins the answer, and drops what came before. */
void remote_got_status(struct remote_call *call, int status);
/* A HEAD's answer must have its content-length among the headers. */
void remote_got_header(struct remote_call *call, struct slice name, struct slice value);
/* Returns how many bytes were taken. After fewer than all, wait for `resume` or `cancel`. */
size_t remote_got_bytes(struct remote_call *call, struct slice bytes);
/* `err` is 0 after a whole answer, and -ECONNREFUSED if nothing was sent. `words` may be NULL. The
 * call only records, and the transport must not touch `call` afterwards. */
void remote_got_end(struct remote_call *call, int err, const char *words);

#endif
