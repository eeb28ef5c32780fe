/* handlers.h: the routes that make, change, check, remove and restore a bucket. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H
#define KOFN_SERVER_ADMIN_BUCKET_HANDLERS_H

#include "server/admin/request/gate.h"

admin_handler_fn admin_bucket_make, admin_bucket_set, admin_bucket_remove; /* make.c */
admin_handler_fn admin_bucket_settings;                                    /* settings.c */
admin_keyed_handler_fn admin_bucket_access;                                /* access.c */
admin_keyed_handler_fn admin_bucket_space;                                 /* space.c */
admin_keyed_handler_fn admin_bucket_restore;                               /* restore.c */

/* A place in a list of versions or uploads. In hex, `at` is an answer's `next`, and ?from=. */
struct list_cursor {
  struct {
    struct id128 id;
    char key[OBJECT_KEY_BYTES_MAX + 1];
  } at;
  size_t key_len;
};

static inline struct list_cursor list_cursor_of(struct slice key, const struct id128 *id) {
  struct list_cursor c = {{*id}, key.len};
  memcpy(c.at.key, key.data, key.len);
  return c;
}

/* Returns false if ?from= is no cursor. If it is absent or empty, `c` stays as it is. */
static inline bool list_cursor_read(const struct http_request *req, struct list_cursor *c) {
  size_t len = 0;
  const int err = admin_param_hex(req, "from", &c->at, sizeof c->at - 1, &len);
  if (len <= sizeof c->at.id) return len == 0 && err != ERR_INVALID;
  c->key_len = len - sizeof c->at.id;
  return true;
}

/* Returns the reply for an error that the route has no message of its own for. */
static inline struct admin_reply admin_bucket_failure(int err) {
  if (err != ERR_NO_SUCH_BUCKET) return admin_error(503, err);
  return admin_message(404, "no such bucket; `kofn bucket list` names them");
}

#endif
