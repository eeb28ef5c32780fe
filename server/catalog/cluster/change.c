/* change.c: cuts a plan into stages; see change.h. */
#include "server/catalog/cluster/change.h"

#include <stdio.h>

#include "config/base/err.h"

#define ACCOUNTS_AT_ONCE 32
#define BUCKETS_AT_ONCE 128 /* Each waits for seconds until all gateways know of its change. */

const json_t *catalog_change_target(const struct catalog_changing *c, const json_t *change) {
  return catalog_entry(c->plan->target, catalog_change_section(change),
                       catalog_text(change, "name"));
}

bool catalog_change_touches_record(const json_t *change) {
  return !catalog_change_is(change, "change") ||
         json_array_size(json_object_get(change, "fields")) > catalog_change_has(change, "quota");
}

static bool is_race(int err) {
  return err == ERR_CONFLICT || err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY ||
         err == ERR_BUCKET_EXISTS || err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING ||
         err == ERR_BUCKET_NOT_EMPTY || err == ERR_UNKNOWN_OUTCOME;
}

void catalog_change_ended(struct catalog_changing *c, const json_t *change, int err,
                          const char *words) {
  if (err == 0 && change) c->made(c, change);
  if (err < 0 && change && (!c->failure[0] || !is_race(err)))
    snprintf(c->failure, sizeof c->failure, "cannot %s the %s %s: %.300s",
             catalog_text(change, "action"), catalog_text(change, "kind"),
             catalog_text(change, "name"), words ? words : err_words(err));
  batch_step_ended(&c->batch, is_race(err) ? ERR_CONFLICT : err);
}

static void stage_step(struct batch *b, size_t index) {
  struct catalog_changing *c = container_of(b, struct catalog_changing, batch);
  const json_t *change = json_array_get(c->plan->changes, c->stage_first + index);
  if (!catalog_change_touches_record(change))
    catalog_change_ended(c, NULL, 0, NULL);
  else if (catalog_change_section(change) == CATALOG_BUCKETS)
    catalog_bucket_change(c, change);
  else
    catalog_account_change(c, change);
}

static bool is_same_stage(const json_t *a, const json_t *b) {
  return b && catalog_change_section(a) == catalog_change_section(b) &&
         catalog_change_is(a, "delete") == catalog_change_is(b, "delete");
}

static void stage_next(struct batch *b, int err) {
  struct catalog_changing *c = container_of(b, struct catalog_changing, batch);
  const json_t *changes = c->plan->changes, *first = json_array_get(changes, c->stage_end);
  if (err == 0 && !c->quotas_set && (!first || catalog_change_is(first, "delete"))) {
    c->quotas_set = true;
    catalog_quotas_change(c, stage_next);
    return;
  }
  if (err < 0 || !first) {
    c->done(c, err);
    return;
  }
  c->stage_first = c->stage_end;
  while (is_same_stage(first, json_array_get(changes, c->stage_end))) c->stage_end++;
  /* Hosts that apply the same file begin at different places, and so seldom meet at one record. */
  uint32_t dice;
  env_random(c->o->env, &dice, sizeof dice);
  const bool buckets = catalog_change_section(first) == CATALOG_BUCKETS;
  c->batch = (struct batch){c->stage_end - c->stage_first,
                            dice,
                            buckets ? BUCKETS_AT_ONCE : ACCOUNTS_AT_ONCE,
                            c->stop,
                            stage_step,
                            stage_next};
  batch_run(&c->batch);
}

void catalog_change_start(struct catalog_changing *c) {
  stage_next(&c->batch, 0);
}
