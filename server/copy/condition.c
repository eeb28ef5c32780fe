/* condition.c: makes the write of a replica conditional on the target's current object.
 *
 *   list the target -> read the source -> write with If-Match or If-None-Match -> 412: list again
 *
 * A write can arrive long after it was sent, because its host was paused or the network held it up.
 * A newer version may have been copied by then, and the condition keeps the late write from hiding
 * it. Some stores ignore conditions, and a key without an object cannot tell its past states apart,
 * so the caller also learns of writes that may be late (`wrote` in copy.h). */
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"
#include "server/http/http.h"
#include "server/xml/read.h"

#define ANSWER_ELEMENTS_MAX 64

static struct expectation expect_object(struct slice etag, uint64_t time_ms) {
  struct expectation e = {EXPECT_OBJECT, time_ms};
  if (!etag.len || etag.len >= sizeof e.etag) return (struct expectation){EXPECT_ANYTHING};
  memcpy(e.etag, etag.data, etag.len);
  return e;
}

struct expectation condition_expect(const struct copy_version *newest) {
  if (!newest || newest->marker) return (struct expectation){EXPECT_NO_OBJECT};
  return expect_object(newest->etag, newest->time_ms);
}

/* A store may support a condition on one kind of request, and not on another. */
static unsigned condition_bit(const struct expectation *e, enum remote_method method) {
  return 1u << (2 * method + (e->kind == EXPECT_OBJECT));
}

void condition_add(struct transfer *t, enum remote_method method, struct remote_call *call) {
  struct key_condition *c = t->condition;
  t->is_conditional = false;
  if (!c || !c->now.kind || t->beneath.len || key_is_folder(t->rules)) return;
  if (SITE_MUTANT(writes_unconditional)) return;
  if (method == REMOTE_DELETE && c->now.kind == EXPECT_NO_OBJECT)
    return; /* S3 has no such header. */
  if (t->copy->state->quirks.refused_conditions & condition_bit(&c->now, method)) return;
  /* If a new list shows what was refused, the store compares with something else than it lists. */
  t->without_condition |= !t->rules->target.exact && c->now.kind == c->refused.kind &&
                          strcmp(c->now.etag, c->refused.etag) == 0;
  if (t->without_condition) return;

  char date[30];
  t->is_conditional = true;
  if (c->now.kind == EXPECT_NO_OBJECT) {
    remote_call_header(call, "if-none-match", SLICE_LIT("*"));
    return;
  }
  remote_call_header(call, "if-match", slice_str(c->now.etag)); /* Ceph 16 takes no quotes. */
  if (!t->rules->target.exact) return;
  http_date_format(c->now.time_ms, date); /* The same bytes may be written again. */
  remote_call_header(call, "x-amz-if-match-last-modified-time", slice_str(date));
}

enum outcome condition_refusal(const struct transfer *t, const struct remote_call *call,
                               char *why) {
  if (!t->is_conditional || call->err < 0) return OUTCOME_OK;
  const bool unmet =
      call->status == 412 || code_is(call, "PreconditionFailed") || code_is(call, "NoSuchKey");
  if (unmet) t->condition->refused = t->condition->now;
  if (unmet || code_is(call, "ConditionalRequestConflict"))
    return explain(OUTCOME_OVERTAKEN, why, "it keeps changing at the target");
  if (t->rules->target.exact || remote_call_may_pass(call)) return OUTCOME_OK;
  return call->status == 400 || call->status == 501 ? OUTCOME_BAD_CONDITION : OUTCOME_OK;
}

static struct expectation expect_written(const struct transfer *t, const struct remote_call *call) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct slice etag = remote_call_answer(call, "etag");
  if (call->method == REMOTE_DELETE) return condition_expect(nullptr);
  if (t->rules->target.exact) return condition_expect(t->source.listed);
  if (!etag.len && xml_read(written(&call->answer), ANSWER_ELEMENTS_MAX, &doc) == 0)
    etag = xml_child_text(doc.root, "ETag");
  return expect_object(http_unquote(etag), 0);
}

void condition_advance(struct transfer *t, const struct remote_call *call) {
  struct key_condition *c = t->condition;
  if (!c || t->beneath.len) return;
  /* If the tags had to go too, they may have been all that the store refused. */
  if (t->without_condition && !t->without_tags && c->now.kind)
    t->copy->state->quirks.refused_conditions |= condition_bit(&c->now, call->method);
  *c = (struct key_condition){expect_written(t, call)};
}
