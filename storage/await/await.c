/* await.c: see await.h. */
#include "storage/await/await.h"

static void done_with(struct fiber_wait *wait, int err, const void *result, size_t size) {
  if (wait->result && result) memmove(wait->result, result, size);
  fiber_done(wait, err);
}

static struct slice slice_dup(struct slice s) {
  return slice_of(xmemdup(s.data, s.len), s.len);
}

void await_bucket_done(void *wait, int err, const struct bucket_info *info) {
  done_with(wait, err, err == 0 || err == ERR_BUCKET_EXISTS ? info : nullptr, sizeof *info);
}

void await_put_done(void *wait, const struct object_put_result *result) {
  done_with(wait, result->err, result, sizeof *result);
}

void await_kill_done(void *wait, const struct object_kill_result *result) {
  done_with(wait, result->err, result, sizeof *result);
}

/* ---- buckets ---- */

_waits_ int await_bucket_lookup(struct object_layer *o, struct slice name, bool for_write,
                                struct bucket_info *ret_bucket) {
  struct fiber_wait wait = FIBER_WAIT(ret_bucket);
  bucket_lookup(o, name, for_write, await_bucket_done, &wait);
  return fiber_await(&wait, 0);
}

_waits_ int await_bucket_lookup_anew(struct object_layer *o, struct slice name,
                                     struct bucket_info *ret_bucket) {
  struct fiber_wait wait = FIBER_WAIT(ret_bucket);
  bucket_lookup_anew(o, name, await_bucket_done, &wait);
  return fiber_await(&wait, 0);
}

struct settings_wait {
  struct fiber_wait wait;
  bucket_settings_edit edit;
  void *arg;
};

static int settings_edit(void *wait, struct slice document, struct byte_writer *ret) {
  const struct settings_wait *s = container_of(wait, struct settings_wait, wait);
  return s->edit(s->arg, document, ret);
}

_waits_ int await_bucket_settings_change(struct object_layer *o, struct bucket_info *bucket,
                                         bucket_settings_edit edit, void *arg) {
  struct settings_wait s = {FIBER_WAIT(bucket), edit, arg};
  bucket_settings_change(o, bucket, settings_edit, await_bucket_done, &s.wait);
  return fiber_await(&s.wait, 0);
}

/* ---- objects ---- */

void object_head_free(struct object_head *head) {
  free((void *)head->row.etag.data);
  free((void *)head->row.attrs_raw.data);
  free((void *)head->row.note.data);
  *head = (struct object_head){0};
}

void await_head_done(void *wait, struct object_get *get, int err, const struct row *row) {
  struct object_head *head = ((struct fiber_wait *)wait)->result;
  head->undecided = err == ERR_UNAVAILABLE && get && object_get_is_undecided(get);
  if (row) {
    head->found = true;
    head->row = *row;
    head->row.etag = slice_dup(row->etag);
    head->row.attrs_raw = slice_dup(row->attrs_raw);
    head->row.note = slice_dup(row->note);
  }
  if (err == 0) object_get_close(get);
  fiber_done(wait, err);
}

static void get_cancel(void *get) {
  object_get_cancel(*(struct object_get **)get);
}

_waits_ int await_head(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct object_version *version, struct object_head *ret_head) {
  static const struct object_get_ops ops = {.found = await_head_done};
  struct object_get *get;
  struct fiber_wait wait = FIBER_WAIT(ret_head, get_cancel, &get);
  object_head_free(ret_head);
  return fiber_await(
      &wait, version ? object_get_version_start(o, bucket, key, version, false, &ops, &wait, &get)
                     : object_get_start(o, bucket, key, false, &ops, &wait, &get));
}

static void put_cancel(void *put) {
  object_put_cancel(*(struct object_put **)put);
}

_waits_ int await_put(struct object_layer *o, const struct object_put_args *args,
                      struct object_put_result *ret_result) {
  struct object_put *put;
  struct fiber_wait wait = FIBER_WAIT(ret_result, put_cancel, &put);
  return fiber_await(&wait, object_put_start(o, args, await_put_done, &wait, &put));
}

/* ---- documents ---- */

void doc_copy_free(struct doc_copy *doc) {
  if (doc->text.data) explicit_bzero((void *)doc->text.data, doc->text.len); /* secret keys */
  free((void *)doc->text.data);
  *doc = (struct doc_copy){0};
}

static void doc_done(void *wait, int err, struct slice text, const char *etag) {
  struct doc_copy *doc = ((struct fiber_wait *)wait)->result;
  if (err == 0) {
    doc->text = slice_dup(text);
    snprintf(doc->etag, sizeof doc->etag, "%s", etag);
  } else {
    doc->written_ms = 0;
  }
  fiber_done(wait, err);
}

_waits_ int await_doc_read(struct object_layer *o, const struct id128 *set, struct slice key,
                           struct doc_copy *ret_doc) {
  struct fiber_wait wait = FIBER_WAIT(ret_doc);
  doc_copy_free(ret_doc);
  return fiber_await(&wait,
                     doc_read_dated_start(o, set, key, doc_done, &wait, &ret_doc->written_ms));
}

static void settings_done(void *wait, int err, struct slice document) {
  doc_done(wait, err, document, "");
}

_waits_ int await_bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                                       struct doc_copy *ret_doc) {
  struct fiber_wait wait = FIBER_WAIT(ret_doc);
  doc_copy_free(ret_doc);
  bucket_settings_read(o, settings, settings_done, &wait);
  return fiber_await(&wait, 0);
}

_waits_ int await_doc_write(struct object_layer *o, const struct id128 *set, struct slice key,
                            struct slice text, const char *if_match) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  if (if_match && !if_match[0]) if_match = nullptr;
  return fiber_await(&wait, doc_write_start(o, set, key, text, if_match, fiber_done, &wait));
}

/* ---- drives ---- */

struct peer_wait {
  struct fiber_wait wait;
  struct peer_call call;
};

static void call_done(struct peer_call *call) {
  fiber_done(&container_of(call, struct peer_wait, call)->wait, call->reply.err);
}

static void call_cancel(void *call) {
  peer_cancel(call);
}

_waits_ int await_peer(struct peer *peer, struct peer_call *call) {
  struct peer_wait p = {FIBER_WAIT(nullptr, call_cancel, &p.call), {call->req, .done = call_done}};
  peer_send(peer, &p.call);
  const int err = fiber_await(&p.wait, 0);
  *call = (struct peer_call){p.call.req, p.call.reply, .peer = peer};
  return err;
}

_waits_ void await_peers(struct peer_call *calls, size_t count) {
  _cleanup_free_ struct peer_wait *p = xcalloc(count, sizeof *p);
  for (size_t i = 0; i < count; i++) {
    if (!calls[i].peer) continue;
    p[i].wait = FIBER_WAIT(nullptr, call_cancel, &p[i].call);
    p[i].call = (struct peer_call){calls[i].req, .done = call_done};
    peer_send(calls[i].peer, &p[i].call);
  }
  for (size_t i = 0; i < count; i++) {
    if (!calls[i].peer) continue;
    fiber_await(&p[i].wait, 0);
    calls[i].reply = p[i].call.reply;
  }
}

/* ---- CPU threads ---- */

struct work_wait {
  struct fiber_wait wait;
  struct env_work work;
  int (*fn)(void *arg);
  void *arg;
  int result;
};

static void work_run(struct env_work *work) {
  struct work_wait *w = container_of(work, struct work_wait, work);
  w->result = w->fn(w->arg);
}

static void work_done(struct env_work *work) {
  struct work_wait *w = container_of(work, struct work_wait, work);
  fiber_done(&w->wait, w->result);
}

_waits_ int await_work(int (*fn)(void *arg), void *arg, size_t cost_bytes) {
  struct work_wait w = {FIBER_WAIT(nullptr), {work_run, work_done, cost_bytes}, fn, arg};
  env_work(fiber_env(), &w.work);
  return fiber_await(&w.wait, 0);
}
