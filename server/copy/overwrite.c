/* overwrite.c: keeps a replaced cluster from destroying what its successor has replicated.
 *
 * A write destroys an object only if it gets no version id of its own. Such a replica has its
 * writer's lineage (format/lineage.h), which is read before it is replaced or deleted. */
#include "server/copy/transfer.h"
#include "server/http/http.h"
#include "server/s3/meta/import.h"

static bool is_overwrite(const struct transfer *t) {
  const struct store_traits *target = &t->rules->target;
  char room[PLAN_ID_BYTES];
  if (!t->copy->lineage_read || t->stand_in.len) return false;
  if (!target->versioned) return true;
  if (key_is_folder(t->rules)) return t->source.size || t->plan->target->bytes;
  if (!target->exact || target->history) return false;
  const struct slice id =
      t->source.listed ? plan_id_at_target(t->plan, t->source.listed, room) : SLICE_LIT("");
  return id.len ? slice_eq(id, SLICE_LIT("null")) : target->suspended;
}

/* With `by_id`, it reads the "null" version, and otherwise the current one. */
static _waits_ enum outcome victim_check(struct transfer *t, bool by_id) {
  REQUEST call = {.key = t->target.key};
  char writer[ID128_HEX_LEN + 1];
  uint64_t date_ms;
  if (by_id) remote_call_param(&call, "versionId", SLICE_LIT("null"));
  if (!request_send(t->target.store, REMOTE_HEAD, &call)) {
    /* It has gone, is a marker, or is a client's object with SSE-C. */
    const bool is_no_replica = call.status == 404 || call.status == 405 ||
                               (call.status == 400 && !remote_call_may_pass(&call));
    return is_no_replica ? OUTCOME_OK : request_outcome(t->target.store, &call, t->why);
  }
  const uint64_t now_ms = env_date_ms(fiber_env());
  if (http_date_parse(remote_call_answer(&call, "date"), &date_ms) < 0) date_ms = now_ms;
  struct slice cache_control = remote_call_answer(&call, FACT_CACHE);
  struct slice text = lineage_take(&cache_control);
  if (!text.len) text = remote_call_answer(&call, FACT_LINEAGE);
  if (!lineage_yields(&t->lineage, (struct lineage_clocks){now_ms, date_ms}, text, writer))
    return OUTCOME_OK;
  t->copy->successor_found(t->copy, writer);
  return explain(OUTCOME_FAILED, t->why,
                 "its replica is from the cluster %s, which has replaced this one", writer);
}

_waits_ enum outcome overwrite_admit(struct transfer *t) {
  const struct copy_version *newest = versions_newest(t->plan->target);
  const struct copy_version *null = versions_find(t->plan->target, SLICE_LIT("null"));
  if (!is_overwrite(t)) return OUTCOME_OK;
  const int err = t->copy->lineage_read(t->copy, &t->lineage);
  if (err < 0) return explain(OUTCOME_FAILED, t->why, "%s", err_words(err));
  if (!t->lineage.is_replaceable) return OUTCOME_OK;
  /* A refused condition may be due to an object that the list hides. */
  if (!newest)
    return t->condition && t->condition->refused.kind ? victim_check(t, false) : OUTCOME_OK;
  const bool by_id = t->rules->target.versioned ? t->rules->target.exact : null && null != newest;
  return !by_id && newest->marker ? OUTCOME_OK : victim_check(t, by_id);
}

static void directive_add(struct remote_call *call, const char *text) {
  _cleanup_(byte_writer_free) struct byte_writer before = call->headers;
  _cleanup_(byte_writer_free) struct byte_writer joined = {.max = before.max};
  call->headers = (struct byte_writer){.max = before.max};
  for (struct slice lines = written(&before), name, value;
       remote_headers_next(&lines, &name, &value);) {
    if (slice_eq(name, SLICE_LIT(FACT_CACHE))) {
      put_bytes(&joined, value);
      put_u8(&joined, ',');
    } else {
      remote_headers_add(&call->headers, name, value);
    }
  }
  put_bytes(&joined, SLICE_LIT(LINEAGE_DIRECTIVE));
  put_bytes(&joined, slice_str(text));
  put_u8(&joined, '"');
  remote_call_header(call, FACT_CACHE, written(&joined));
  call->headers.failed |= before.failed || joined.failed;
}

void overwrite_add_lineage(const struct transfer *t, struct remote_call *call) {
  const struct store_traits *target = &t->rules->target;
  const struct slice headers = written(&call->headers);
  const struct slice clients = remote_headers_find(headers, FACT_LINEAGE);
  /* A store may decode that value into a lineage. The directive then overrules it. */
  const bool may_forge =
      t->lineage.is_replaceable && clients.len && memmem(clients.data, clients.len, "=?", 2);
  if ((!t->lineage.chosen_ms && !may_forge) || key_is_bare_folder(t->rules)) return;
  const uint64_t age_ms = env_now_ms(fiber_env()) - t->copy->state->survey.ended_ms;
  struct lineage_clocks now = {env_date_ms(fiber_env()), target->date_ms + age_ms};
  if (!target->date_ms) now.target_ms = now.own_ms;
  const struct lineage_text l = lineage_format(&t->lineage, now);
  const size_t bytes = facts_metadata_bytes(headers) + strlen(FACT_LINEAGE) + strlen(l.text);
  if (bytes <= (target->exact ? S3_IMPORT_META_BYTES_MAX : USER_METADATA_BYTES_MAX) &&
      !clients.data && !(t->target.store->lacks & LACKS_METADATA))
    remote_call_header(call, FACT_LINEAGE, slice_str(l.text));
  else
    directive_add(call, l.text);
}
