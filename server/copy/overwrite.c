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
  if (!lineage_yields(&t->lineage, (struct lineage_clocks){now_ms, date_ms},
                      remote_call_answer(&call, FACT_LINEAGE), writer))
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

void overwrite_add_lineage(const struct transfer *t, struct remote_call *call) {
  const struct store_traits *target = &t->rules->target;
  const struct slice headers = written(&call->headers);
  if (!t->lineage.chosen_ms || key_is_bare_folder(t->rules)) return;
  const uint64_t age_ms = env_now_ms(fiber_env()) - t->copy->state->survey.ended_ms;
  struct lineage_clocks now = {env_date_ms(fiber_env()), target->date_ms + age_ms};
  if (!target->date_ms) now.target_ms = now.own_ms;
  const struct lineage_text l = lineage_format(&t->lineage, now);
  const size_t bytes = facts_metadata_bytes(headers) + strlen(FACT_LINEAGE) + strlen(l.text);
  if (target->exact ? bytes <= S3_IMPORT_META_BYTES_MAX && original_has_room(headers)
                    : bytes <= USER_METADATA_BYTES_MAX)
    remote_call_header(call, FACT_LINEAGE, slice_str(l.text));
}
