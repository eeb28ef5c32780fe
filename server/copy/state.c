/* state.c: see state.h, and copy.h for the life of a copy. */
#include "server/copy/state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/md5/md5.h"

#define CLEAN_UP_MS 3000

static void ask_done(struct remote_call *call) {
  struct ask *ask = container_of(call, struct ask, call);
  list_remove(&ask->link);
  ask->next(ask);
}

struct remote_call *ask_prepare(struct ask *ask, struct copy *copy, enum side side,
                                struct slice key) {
  remote_call_reset(&ask->call);
  ask->copy = copy;
  ask->side = side;
  ask->cleans_up = false;
  ask->call.bucket = side == SOURCE ? copy->source_bucket : copy->target_bucket;
  ask->call.key = key;
  ask->call.done = ask_done;
  return &ask->call;
}

static void ask_heed_cancel(struct ask *ask) {
  const struct copy_state *s = ask->copy->state;
  if (ask->cleans_up ? s->given_up : s->cancelled) remote_cancel(&ask->call);
}

void ask_send(struct ask *ask, enum remote_method method, void (*next)(struct ask *ask)) {
  struct copy *copy = ask->copy;
  ask->next = next;
  list_push_back(&copy->state->asks, &ask->link);
  if (method == REMOTE_GET || method == REMOTE_HEAD) {
    ask->call.head_only = method == REMOTE_HEAD;
    remote_read(ask->side == SOURCE ? copy->source : remote_of(copy->target), &ask->call);
  } else {
    assert(ask->side == TARGET && copy->mode == COPY_WRITE);
    remote_write(copy->target, method, &ask->call);
  }
  ask_heed_cancel(ask);
}

void ask_sum_body(struct ask *ask) {
  struct md5 md5;
  uint8_t sum[MD5_LEN];
  char text[CHECKSUM_TEXT_MAX + 1];
  md5_begin(&md5);
  if (ask->call.body.len) md5_update(&md5, ask->call.body.data, ask->call.body.len);
  md5_end(&md5, sum);
  base64_encode(sum, sizeof sum, text);
  remote_call_header(&ask->call, "content-md5", slice_str(text));
}

_Static_assert(WORDS_BYTES > REMOTE_WORDS_BYTES + sizeof "the target: ", "ask_words appends");

/* Returns the name of the call's first parameter without a value, such as "tagging". */
static struct slice ask_resource(const struct ask *ask) {
  const struct slice query = written(&ask->call.query);
  for (size_t at = 0, begin = 0; at < query.len; at++) {
    if (query.data[at] == '&') begin = at + 1;
    if (query.data[at] == '=' && (at + 1 == query.len || query.data[at + 1] == '&'))
      return slice_of(query.data + begin, at - begin);
  }
  return SLICE_LIT("");
}

/* A store's 403 does not say which right the key lacks, so the request is named. */
void ask_words(const struct ask *ask, char words[WORDS_BYTES]) {
  const struct remote_call *call = &ask->call;
  const int len =
      snprintf(words, WORDS_BYTES, "the %s: %s", ask->side == SOURCE ? "source" : "target",
               remote_call_ok(call) ? "its answer cannot be understood" : call->words);
  if (call->status != 403 || (call->code[0] && strcmp(call->code, "AccessDenied") != 0)) return;
  const struct slice resource = ask_resource(ask);
  const bool imports = remote_headers_find(written(&call->headers), "x-kofn-import-time").data;
  snprintf(words + len, WORDS_BYTES - (size_t)len, " (to %s %s%s%.*s%s)",
           remote_method_name(call->method), call->key.len ? "KEY" : "BUCKET",
           resource.len ? "?" : "", (int)MIN(resource.len, 32), (const char *)resource.data,
           imports ? ", which needs kofn:ImportObject" : "");
}

/* A 404, 409 or 412 tells of a race, which the next try may win. */
bool ask_is_denied(const struct ask *ask) {
  const struct remote_call *call = &ask->call;
  return ask->side == TARGET && call->status >= 400 && !remote_call_may_pass(call) &&
         call->status != 404 && call->status != 409 && call->status != 412;
}

void copy_report_finding(struct copy *copy, const struct copy_finding *finding) {
  if (copy->state->cancelled) return;
  if (finding->kind != COPY_NOTE) copy->progress.findings++;
  if (copy->found) copy->found(copy, finding);
}

void copy_report_bucket(struct copy *copy, const char *words, bool denied) {
  copy_report_finding(
      copy, &(struct copy_finding){COPY_FAILED, SLICE_LIT(""), SLICE_LIT(""), words, denied});
}

static void asks_cancel(struct copy_state *s) {
  list_foreach(it, &s->asks) ask_heed_cancel(container_of(it, struct ask, link));
}

static void copy_give_up(struct env_timer *t) {
  struct copy_state *s = container_of(t, struct copy_state, give_up);
  s->given_up = true;
  asks_cancel(s);
}

int copy_open(struct copy *copy) {
  struct copy_state *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->env = copy->source->env;
  s->give_up.fire = copy_give_up;
  list_init(&s->survey_waiters);
  list_init(&s->jobs);
  list_init(&s->asks);
  list_init(&s->stream_waiters);
  copy->state = s;
  return 0;
}

void copy_cancel(struct copy *copy) {
  struct copy_state *s = copy->state;
  if (!s || s->cancelled) return;
  s->cancelled = true;
  env_timer_start(s->env, &s->give_up, CLEAN_UP_MS);
  asks_cancel(s);
}

static void cancel_all(void *copy) {
  copy_cancel(copy);
}

_waits_ int copy_key(struct copy *copy, struct slice key, struct slice changed_id) {
  struct fiber_wait wait = FIBER_WAIT(NULL, .cancel = cancel_all, .op = copy);
  return fiber_await(&wait, copy_key_start(copy, key, changed_id, fiber_done, &wait));
}

_waits_ int copy_newest(struct copy *copy, const struct copy_candidate *version, uint64_t size) {
  struct fiber_wait wait = FIBER_WAIT(NULL, .cancel = cancel_all, .op = copy);
  return fiber_await(&wait, copy_newest_start(copy, version, size, fiber_done, &wait));
}

_waits_ int copy_walk(struct copy *copy) {
  struct fiber_wait wait = FIBER_WAIT(NULL, .cancel = cancel_all, .op = copy);
  return fiber_await(&wait, copy_walk_start(copy, fiber_done, &wait));
}

void copy_close(struct copy *copy) {
  struct copy_state *s = TAKE(copy->state);
  if (!s) return;
  assert(list_empty(&s->jobs) && list_empty(&s->asks));
  env_timer_stop(s->env, &s->give_up);
  free(s);
}

const char *copy_finding_name(enum copy_finding_kind kind) {
  static const char *const names[] = {"missing",     "differs", "extra", "conflict",
                                      "unsupported", "failed",  "note"};
  return names[kind];
}
