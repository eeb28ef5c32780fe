/* key.c: copies, compares or counts one key.
 *
 *   wait for the key -> survey -> list both sides -> plan (format/plan.h) -> run the actions
 *
 * A version is sent only after all older ones. Whenever the outcome of a write is in doubt, the key
 * starts again with fresh lists, so nothing is written twice. */
#include "config/util/backoff.h"
#include "server/copy/transfer.h"

#define RETRIES_MAX 8        /* in a row without a write */
#define SOURCE_RETRIES_MAX 3 /* likewise, for a version that the source lists but cannot deliver */
#define RETRY_FIRST_MS 25
#define RETRY_MAX_MS 3200

enum step { STEP_NEXT, STEP_STOP, STEP_RESTART };

struct amount {
  uint64_t versions, bytes;
};

struct key {
  struct copy *copy;
  struct slice name, changed_id;
  /* Where the histories come from. After the first attempt, the key lists them itself. */
  enum { LISTS_OWN, LISTS_FROM_WALK, LISTS_GUESSED } lists;
  bool of_walk, only_loss, rechecks;
  struct list link; /* in the state's keys */
  struct fiber_cond ended;
  struct key_history source, target;

  /* What earlier attempts have shown. */
  bool needs_all_stamps, current_only;
  char current_id[PLAN_ID_BYTES]; /* the source's newest version when current_only was set */
  unsigned retries, source_retries;
  struct key_report report;
  struct key_condition condition;
  struct amount total;
  uint64_t versions_shown;

  /* The current attempt. */
  struct plan plan;
  struct gap_search gaps;
  bool sends_blind, filled_gaps, has_sent;
  bool change_is_new; /* The changed version has just become the target's newest. */
  struct amount done, compared;
};

static bool writes_replica(const struct key *k) {
  return k->copy->replica && k->copy->mode == COPY_WRITE;
}

/* Without either version, the transfer stands for the key as a whole. */
static struct transfer transfer_of(struct key *k, const struct copy_version *source,
                                   const struct copy_version *target) {
  const struct copy_version *v = source ? source : target;
  const struct slice id = v ? v->id : SLICE_LIT("");
  struct slice target_id = target ? target->id : id;
  if (source && !target && version_is_null(source) && k->plan.null_copy[0])
    target_id = slice_str(k->plan.null_copy);
  return (struct transfer){
      k->copy,
      &k->plan,
      &k->plan.rules,
      &k->report,
      .source = {&k->copy->state->source, k->name, id, v ? v->size : 0, source},
      .target = {&k->copy->state->target, k->name, target_id, v ? v->size : 0, target},
      .condition = writes_replica(k) ? &k->condition : nullptr,
      .unconfirmed = k->lists == LISTS_GUESSED,
      .bytes_done = k->done.bytes};
}

static void progress_show(struct key *k, struct amount done) {
  struct copy_progress *progress = &k->copy->progress;
  const uint64_t versions = MAX(MIN(done.versions, k->total.versions), k->versions_shown);
  const uint64_t bytes = MAX(MIN(done.bytes, k->total.bytes), k->report.bytes_shown);
  progress->versions_done += versions - k->versions_shown;
  progress->bytes_done += bytes - k->report.bytes_shown;
  k->versions_shown = versions;
  k->report.bytes_shown = bytes;
}

/* Reports an outcome, or pauses before a retry, and returns how the key goes on. */
static _waits_ enum step outcome_handle(struct key *k, struct transfer *t, enum outcome outcome) {
  if (fiber_cancelled()) return STEP_STOP;
  if (t->result != NOT_SENT) k->retries = k->source_retries = 0;
  /* If the version is present, its tags or its lock may have changed. */
  if (k->sends_blind && (t->result == WAS_PRESENT || outcome == OUTCOME_OVERTAKEN))
    return STEP_RESTART;
  if (outcome == OUTCOME_OK || outcome == OUTCOME_UNWANTED) return STEP_NEXT;
  k->needs_all_stamps |= outcome == OUTCOME_NOT_A_COPY;
  const bool stale = outcome >= OUTCOME_STALE && outcome <= OUTCOME_NO_COPY;
  const bool unreadable =
      outcome == OUTCOME_GONE || outcome == OUTCOME_INCONSISTENT || outcome == OUTCOME_BAD_DIGEST;
  if ((stale && ++k->retries < RETRIES_MAX) ||
      (unreadable && ++k->source_retries < SOURCE_RETRIES_MAX))
    return fiber_sleep(backoff_ms(RETRY_FIRST_MS, RETRY_MAX_MS, k->retries)) < 0 ? STEP_STOP
                                                                                 : STEP_RESTART;
  transfer_report(t, outcome, t->why);
  return stale || outcome >= OUTCOME_CONFLICT ? STEP_STOP : STEP_NEXT;
}

/* Nothing can go on without the lists. */
static _waits_ enum step list_outcome_handle(struct key *k, enum outcome outcome, const char *why) {
  if (!outcome) return STEP_NEXT;
  TRANSFER t = transfer_of(k, nullptr, nullptr);
  return outcome_handle(k, &t, explain(outcome, t.why, "%s", why)) == STEP_RESTART ? STEP_RESTART
                                                                                   : STEP_STOP;
}

/* ---- listing ---- */

/* A kofn says if it has a version already, and refuses the write if the key has another object. So
 * a small new object is sent without the target's list, which saves one round trip of two. While
 * keys are being overwritten, that attempt would be wasted. */
static bool may_send_blind(const struct key *k) {
  const struct plan_rules *r = &k->plan.rules;
  const struct key_versions *source = &k->source.versions;
  if (!writes_replica(k) || !r->target.exact || k->copy->state->overwrites) return false;
  if (k->lists != LISTS_GUESSED || source->bytes > SMALL_BYTES_MAX) return false;
  return keeps_ids(r) ? !version_is_null(versions_newest(source)) : !r->source.versioned;
}

static void rules_set(struct key *k) {
  const struct copy *copy = k->copy;
  struct copy_state *s = copy->state;
  uint64_t latest_ms = 0;
  list_foreach(it, &k->source.versions.newest) {
    /* The bucket may have got its versioning since the survey. */
    s->source.traits.versioned |= !version_is_null(version_of(it)) || version_of(it)->marker;
    latest_ms = MAX(latest_ms, version_of(it)->time_ms);
  }
  k->plan.rules = (struct plan_rules){.goal = copy->mode == COPY_COUNT   ? PLAN_COUNT
                                              : copy->mode == COPY_WRITE ? PLAN_WRITE
                                                                         : PLAN_COMPARE,
                                      .replica = copy->replica,
                                      .backup = copy->backup,
                                      .deletes = copy->deletes,
                                      .current_only = k->current_only,
                                      .source = s->source.traits,
                                      .target = s->target.traits,
                                      .key = k->name,
                                      .changed_id = k->changed_id,
                                      .stale = k->lists == LISTS_FROM_WALK,
                                      .source_latest_ms = latest_ms,
                                      .complete = copy->complete};
  k->sends_blind = may_send_blind(k);
}

/* The survey refuses a target without versioning only if the source's setting tells the truth. */
static _waits_ void older_versions_drop(struct key *k) {
  struct transfer whole_key = transfer_of(k, nullptr, nullptr);
  if (k->source.versions.count > 1 && !k->copy->replica && !k->copy->fits_target)
    transfer_report(&whole_key, OUTCOME_UNSUPPORTED,
                    "its older versions are not copied, because the target has no versioning");
  history_cut(&k->source, 1);
}

static _waits_ enum outcome target_list(struct key *k, char *why) {
  const struct plan_rules *r = &k->plan.rules;
  enum outcome outcome = OUTCOME_OK;
  if (r->goal == PLAN_COUNT || k->sends_blind || key_is_unfit(r))
    history_clear(&k->target);
  else if (k->lists == LISTS_OWN)
    outcome = history_read_newest(&k->target, why);
  k->condition.now = condition_expect(versions_newest(&k->target.versions));
  if (k->changed_id.len && !k->sends_blind)
    k->copy->state->overwrites = k->condition.now.kind == EXPECT_OBJECT;
  return outcome;
}

/* Lists as much of both sides as the plan needs. A write's condition must be older than the state
 * of the source that it copies, so its target comes first. A comparison lists the target last,
 * which gives replication the most time. */
static _waits_ enum outcome key_list(struct key *k, char *why) {
  const struct plan_rules *r = &k->plan.rules;
  enum outcome outcome = OUTCOME_OK;
  if (k->lists == LISTS_GUESSED && !k->sends_blind) k->lists = LISTS_OWN;
  if (writes_replica(k) && (outcome = target_list(k, why))) return outcome;
  if (k->lists == LISTS_OWN) {
    outcome = history_read_newest(&k->source, why);
    if (outcome) return outcome;
    /* A version that has come since must not overtake others. */
    const struct copy_version *newest = versions_newest(&k->source.versions);
    k->current_only &= newest && slice_eq(newest->id, slice_str(k->current_id));
    rules_set(k);
  }
  if (r->goal != PLAN_COUNT && newest_only(r)) older_versions_drop(k);
  if (!writes_replica(k)) outcome = target_list(k, why);
  const struct transfer whole_key = transfer_of(k, nullptr, nullptr);
  if (!outcome) outcome = proofs_correct_etags(&whole_key, &k->source, k->source_retries > 0, why);
  if (!outcome) outcome = proofs_read(&whole_key, &k->target, k->needs_all_stamps, why);
  if (plan_needs_only_newest(&k->plan))
    k->source.versions.has_older = k->target.versions.has_older = false;
  if (!outcome) outcome = history_count_older(&k->source, why);
  return outcome ? outcome : history_count_older(&k->target, why);
}

/* ---- ACTION_FILL_GAPS ----
 *
 * A kofn can put a version directly beneath one that it has. So the gaps are filled from the newest
 * version down, and `above` is the target's id of the last version that is known to be there. */

/* An import must not put back what was deleted at the target. */
static bool was_skipped(const struct transfer *t) {
  const struct copy_candidate version = transfer_candidate(t);
  return t->copy->was_skipped && t->copy->was_skipped(t->copy, &version);
}

/* Returns OUTCOME_OK with the id of the version's copy, if there is one in the end. */
static _waits_ enum outcome gap_fill(struct key *k, struct transfer *t, char room[PLAN_ID_BYTES],
                                     struct slice *id) {
  const struct plan *p = &k->plan;
  const struct copy_version *v = t->source.listed, *copy = plan_find_copy(p, v);
  const struct copy_version *same_id = versions_find(p->target, v->id);
  if (!t->beneath.len) { /* The versions above the newest copy are no gaps. */
    copy = p->align.target[p->align.last];
    if (!align_fits(&p->align.rules, v, copy)) return OUTCOME_UNWANTED;
  }
  /* A client's "null" version is not replaced from below. */
  if (!copy && same_id && !same_id->imported) return OUTCOME_UNWANTED;
  *id = copy ? copy->id : t->target.id;
  if (copy || (version_is_null(v) && p->null_copy[0])) return OUTCOME_OK;

  const bool may_be_deeper = p->target->count >= PLAN_WINDOW;
  enum outcome outcome = may_be_deeper ? check_id(t, *id) : OUTCOME_MISSING;
  if (outcome != OUTCOME_MISSING && outcome != OUTCOME_UNWANTED) return outcome;
  *id = plan_id_at_target(p, v, room);
  if (may_be_deeper && !slice_eq(*id, v->id)) outcome = check_id(t, *id);
  if (outcome != OUTCOME_MISSING) return outcome;
  if (!k->copy->replica && !was_skipped(t)) return OUTCOME_UNWANTED;
  return !k->changed_id.len || slice_eq(v->id, k->changed_id) ? send_version(t) : OUTCOME_UNWANTED;
}

static _waits_ enum step gaps_fill(struct key *k) {
  _cleanup_(lister_free) struct lister lister = {&k->copy->state->source, k->name, .one_key = true};
  char above[PLAN_ID_BYTES] = "", room[PLAN_ID_BYTES], why[WHY_BYTES];
  k->filled_gaps = true;
  for (const struct copy_version *v; (v = lister_next(&lister, PLAN_WINDOW, why));) {
    TRANSFER t = transfer_of(k, v, nullptr);
    struct slice id = t.source.id;
    t.beneath = slice_str(above);
    const enum outcome outcome = gap_fill(k, &t, room, &id);
    if (!outcome) snprintf(above, sizeof above, "%.*s", (int)id.len, (const char *)id.data);
    const enum step step = outcome_handle(k, &t, outcome);
    if (step == STEP_RESTART || k->report.unreachable) return step;
    /* A version that cannot go beneath others holds up no newer one. */
    if (step == STEP_STOP || slice_eq(t.source.id, k->changed_id)) break;
  }
  if (lister.outcome) return list_outcome_handle(k, lister.outcome, why);
  if (above[0]) return STEP_NEXT;
  return list_outcome_handle(k, OUTCOME_STALE, "its versions keep changing at the source");
}

/* ---- the other actions ---- */

/* If only the source has versions, an older one may rightly become the newest again. It then
 * replaces an object, or follows a removal by an earlier run. */
static bool was_deleted_at_target(const struct transfer *t) {
  const struct copy_candidate version = transfer_candidate(t);
  struct copy *copy = t->copy;
  if (t->rules->source.versioned && !keeps_ids(t->rules) &&
      (t->plan->target->count || !copy->had_removed || copy->had_removed(copy, version.key)))
    return false;
  return copy->had_arrived && copy->had_arrived(copy, &version);
}

/* Versions that the source has lost may fill the target's newest window. */
static bool may_lie_deeper(const struct transfer *t) {
  return t->rules->target.history && t->plan->target->has_older && !t->plan->align.reached;
}

static _waits_ enum outcome action_run(struct key *k, struct transfer *t, struct action *a) {
  static const enum outcome reported[] = {
      [ACTION_MISSING] = OUTCOME_MISSING, [ACTION_UNSUPPORTED] = OUTCOME_UNSUPPORTED,
      [ACTION_DIFFERS] = OUTCOME_DIFFERS, [ACTION_CONFLICT] = OUTCOME_CLIENT_CHANGE,
      [ACTION_EXTRA] = OUTCOME_EXTRA,     [ACTION_NOTE] = OUTCOME_NOTE};
  enum outcome outcome = a->may_be_unlisted ? check_unlisted(t) : OUTCOME_OK;
  if (outcome || (a->if_no_finding && t->report->has_finding)) return outcome;
  if (a->may_be_gap && (outcome = gap_check(t, a, &k->gaps))) return outcome;
  if (a->may_be_gap && a->kind == ACTION_MISSING) return OUTCOME_OK;
  if (a->kind == ACTION_MISSING && keeps_ids(t->rules) && was_skipped(t))
    *a = (struct action){ACTION_FILL_GAPS, a->source};
  switch (a->kind) {
    case ACTION_SEND:
      if (may_lie_deeper(t) && (outcome = check_copy(t)) != OUTCOME_MISSING) return outcome;
      if (!was_deleted_at_target(t)) return send_version(t);
      return explain(OUTCOME_CLIENT_CHANGE, t->why,
                     "it was deleted at the target after an earlier run copied it");
    case ACTION_CHECK:
      return check_copy(t);
    case ACTION_DELETE:
      return send_deletion(t);
    case ACTION_COUNT:
      return check_count(t);
    case ACTION_LEAVE_OUT:
      outcome = records_check_rights(t);
      return outcome ? outcome : OUTCOME_UNWANTED;
    case ACTION_MISSING:
    case ACTION_UNSUPPORTED:
      outcome = transfer_select(t, t->copy->wanted ? DESCRIBE_TAGS : 0);
      break;
    default:
      break;
  }
  return outcome || !a->words ? outcome : explain(reported[a->kind], t->why, "%s", a->words);
}

/* Runs the plan's actions in order, and clears them. */
static _waits_ enum step actions_run(struct key *k) {
  enum step step = STEP_NEXT;
  for (size_t i = 0; step == STEP_NEXT && i < k->plan.count; i++) {
    struct action a = k->plan.actions[i];
    if (a.kind == ACTION_RELIST) return STEP_RESTART;
    if (a.if_sent_before && !k->has_sent) a.kind = ACTION_NONE;
    TRANSFER t = transfer_of(k, a.source, a.target);
    enum outcome outcome = action_run(k, &t, &a);
    k->has_sent |= t.result == SENT;
    k->change_is_new |= t.result == SENT && slice_eq(t.source.id, k->changed_id);
    if (a.kind == ACTION_CHECK && outcome == OUTCOME_MISSING) {
      a = plan_missing(&k->plan, a.source);
      outcome = action_run(k, &t, &a);
    }
    step = a.kind == ACTION_FILL_GAPS && !k->filled_gaps ? gaps_fill(k)
                                                         : outcome_handle(k, &t, outcome);
    if (!a.source || step == STEP_RESTART) continue;
    k->done = (struct amount){k->done.versions + 1, k->done.bytes + a.source->size};
    if (outcome != OUTCOME_UNWANTED)
      k->compared = (struct amount){k->compared.versions + 1, k->compared.bytes + a.source->size};
    if (step == STEP_NEXT) progress_show(k, k->done);
  }
  k->plan.count = 0;
  return step;
}

/* Passes each window of one side to a stage of the plan, and runs the actions that it yields. */
static _waits_ enum step stage_run(struct key *k, struct key_history *h,
                                   void (*stage)(struct plan *p, const struct list *window)) {
  enum step step = STEP_NEXT;
  for (size_t i = 0; step == STEP_NEXT && i <= h->older_count; i++) {
    const struct list *window;
    char why[WHY_BYTES];
    const enum outcome outcome = history_load(h, i, &window, why);
    if (outcome) return list_outcome_handle(k, outcome, why);
    stage(&k->plan, window);
    step = actions_run(k);
  }
  return step;
}

static _waits_ enum step long_history_run(struct key *k) {
  struct plan *p = &k->plan;
  plan_begin(p);
  enum step step = p->target->count ? stage_run(k, &k->source, plan_align) : STEP_NEXT;
  if (step == STEP_NEXT && p->null) step = stage_run(k, &k->target, plan_find_null_copy);
  if (step == STEP_NEXT) step = stage_run(k, &k->source, plan_versions);
  if (step == STEP_NEXT && plan_has_extras(p)) step = stage_run(k, &k->target, plan_extras);
  if (step != STEP_NEXT) return step;
  plan_summary(p);
  return actions_run(k);
}

/* ---- the whole key ---- */

static void total_set(struct key *k, const struct key_versions *source) {
  struct copy_progress *progress = &k->copy->progress;
  k->total = (struct amount){source->count, source->bytes};
  progress->keys += source->count > 0;
  progress->versions += source->count;
  progress->markers += source->markers;
  progress->bytes += source->bytes;
}

static struct plan_attempt attempt_of(const struct key *k) {
  struct copy *copy = k->copy;
  return (struct plan_attempt){
      .of_walk = k->of_walk,
      .only_loss = k->only_loss,
      .rechecks = k->rechecks,
      .complete = copy->complete && !k->changed_id.len && !k->rechecks,
      .follows_current = copy->follows_current && copy->follows_current(copy),
      .has_sent = k->has_sent,
      .change_is_new = k->change_is_new};
}

static _waits_ enum step losses_run(struct key *k) {
  const struct plan_attempt attempt = attempt_of(k);
  const enum plan_losses losses = plan_losses(&k->plan.rules, &attempt);
  TRANSFER t = transfer_of(k, nullptr, nullptr);
  if (plan_may_miss_undelete(&k->plan, &attempt))
    return outcome_handle(k, &t, losses_check_undelete(&t));
  if (losses == LOSSES_SKIP || (losses == LOSSES_RECORD_UNLESS_SETTLED && losses_are_settled(&t)))
    return STEP_NEXT;
  return outcome_handle(k, &t, losses_record(&t, k->only_loss));
}

static _waits_ enum step deletions_run(struct key *k) {
  TRANSFER t = transfer_of(k, nullptr, nullptr);
  return outcome_handle(k, &t, deletions_record(&t, k->only_loss));
}

/* Answers the plan's questions about the target's current version, until it has decided. */
static _waits_ enum outcome step_decide(struct key *k, struct transfer *t,
                                        typeof(plan_current) *decide, enum plan_step *step) {
  const struct plan_attempt attempt = attempt_of(k);
  struct plan_answers known = {0};
  enum outcome outcome = OUTCOME_OK;
  while (!outcome) {
    *step = decide(&k->plan, &attempt, known);
    if (*step == PLAN_ASK_DAMAGE) {
      bool damaged = false;
      INVARIANT(t->target.listed);
      outcome = damage_ask(t, t->target.listed->time_ms, &damaged);
      known.damage = damaged ? DAMAGE_POSSIBLE : DAMAGE_NONE;
    } else if (*step == PLAN_ASK_WRITER) {
      struct copy_candidate origin = {0};
      outcome = proof_read_origin(t, &origin);
      known.writer = origin.hides.exact ? WRITER_CLIENT : WRITER_UNKNOWN;
      if (origin.hides.imported) known.writer = WRITER_REPLICATION;
    } else {
      break;
    }
  }
  return outcome;
}

static _waits_ enum step current_run(struct key *k) {
  TRANSFER t = transfer_of(k, nullptr, versions_newest(k->plan.target));
  enum plan_step step;
  const enum outcome outcome = step_decide(k, &t, plan_current, &step);
  if (outcome) return outcome_handle(k, &t, outcome);
  if (step == PLAN_HIDE) {
    k->plan.rules.current_only = true;
    t.source.id = SLICE_LIT("null"); /* The source knows no id of the target. */
    return outcome_handle(k, &t, send_deletion(&t));
  }
  if (step == PLAN_RESEND) {
    const struct slice id = versions_newest(k->plan.source)->id;
    k->current_only = true;
    snprintf(k->current_id, sizeof k->current_id, "%.*s", (int)id.len, (const char *)id.data);
  }
  return step == PLAN_KEEP ? STEP_NEXT : STEP_RESTART;
}

static _waits_ enum step recheck_admit(struct key *k) {
  TRANSFER t = transfer_of(k, nullptr, versions_newest(k->plan.target));
  enum plan_step step;
  const enum outcome outcome = step_decide(k, &t, plan_recheck, &step);
  if (outcome) return list_outcome_handle(k, outcome, t.why);
  return step == PLAN_PROCEED ? STEP_NEXT : STEP_STOP;
}

/* The expiry of a noncurrent version must not cost a list of the target's whole history. */
static _waits_ bool loss_needs_no_lists(struct key *k) {
  const struct transfer whole_key = transfer_of(k, nullptr, nullptr);
  return !k->target.versions.count && !key_is_unfit(&k->plan.rules) &&
         proof_current_is_copied(&whole_key);
}

static _waits_ enum step key_attempt(struct key *k) {
  char why[WHY_BYTES];
  plan_free(&k->plan);
  k->plan = (struct plan){.source = &k->source.versions, .target = &k->target.versions};
  k->gaps = (struct gap_search){&k->target};
  k->done = k->compared = (struct amount){0};
  k->filled_gaps = k->has_sent = k->change_is_new = false;
  k->copy->state->source.traits.versioned |= k->only_loss; /* The survey may be older. */
  rules_set(k);
  const struct plan_attempt attempt = attempt_of(k);
  if (k->only_loss && (!plan_follows_current(&k->plan, &attempt) || loss_needs_no_lists(k)))
    return STEP_NEXT;
  const enum outcome outcome = key_list(k, why);
  if (outcome) return list_outcome_handle(k, outcome, why);
  const enum step admitted = recheck_admit(k);
  if (admitted != STEP_NEXT) return admitted;
  if (!k->of_walk && !k->total.versions) total_set(k, k->plan.source);
  if (k->plan.source->has_older || k->plan.target->has_older) return long_history_run(k);
  plan_key(&k->plan);
  return actions_run(k);
}

/* Returns the last of the earlier calls that still work on the same key, or NULL. Two keys that the
 * target may confuse take turns too, so that the second finds the copy of the first. */
static struct key *key_ahead(const struct key *k) {
  const bool may_confuse = k->copy->mode == COPY_WRITE && !k->copy->state->target.traits.kofn;
  for (const struct list *it = k->link.prev; it != &k->copy->state->keys; it = it->prev) {
    struct key *other = container_of(it, struct key, link);
    if (may_confuse ? names_may_collide(other->name, k->name) : slice_eq(other->name, k->name))
      return other;
  }
  return nullptr;
}

/* The lists, which may be NULL, become the histories. */
static _waits_ int key_run(struct key *k, struct list *source, struct list *target) {
  struct copy *copy = k->copy;
  history_init(&k->source, &copy->state->source, k->name);
  history_init(&k->target, &copy->state->target, k->name);
  if (source) history_adopt(&k->source, source);
  if (target) history_adopt(&k->target, target);
  list_push_back(&copy->state->keys, &k->link);
  for (struct key *ahead; !fiber_cancelled() && (ahead = key_ahead(k));)
    fiber_cond_wait(&ahead->ended, FIBER_FOREVER);

  const bool ready = !fiber_cancelled() && (k->of_walk || copy_survey(copy));
  for (enum step step = STEP_RESTART; ready && step == STEP_RESTART; k->lists = LISTS_OWN) {
    step = key_attempt(k);
    if (step == STEP_NEXT) step = losses_run(k);
    if (step == STEP_NEXT) step = current_run(k);
    if (step == STEP_NEXT) step = deletions_run(k);
  }
  if (ready && !k->report.failed && !k->only_loss && !k->rechecks) {
    struct transfer whole_key = transfer_of(k, nullptr, nullptr);
    multipart_abort_interrupted(&whole_key);
  }
  quirks_note(copy);

  list_remove(&k->link);
  fiber_cond_broadcast(&k->ended);
  plan_free(&k->plan);
  history_clear(&k->source);
  history_clear(&k->target);
  if (fiber_cancelled()) return ERR_CANCELLED;
  progress_show(k, k->total);
  if (copy->mode >= COPY_COMPARE) {
    copy->progress.versions_compared += k->compared.versions;
    copy->progress.bytes_compared += k->compared.bytes;
  }
  if (ready && !k->report.failed) return 0;
  if (!k->of_walk) copy->state->survey.in_doubt = true;
  return k->of_walk && k->report.unreachable ? ERR_PEER_DOWN : ERR_UNAVAILABLE;
}

_waits_ int copy_key(struct copy *copy, struct slice key, struct slice changed_id) {
  return key.len ? key_run(&(struct key){copy, key, changed_id}, nullptr, nullptr) : ERR_INVALID;
}

_waits_ int copy_recheck(struct copy *copy, struct slice key) {
  return key_run(&(struct key){copy, key, SLICE_LIT(""), .rechecks = true}, nullptr, nullptr);
}

_waits_ int copy_loss(struct copy *copy, struct slice key, struct slice id) {
  return key_run(&(struct key){copy, key, id, .only_loss = true}, nullptr, nullptr);
}

_waits_ int copy_newest(struct copy *copy, const struct copy_candidate *version, uint64_t size) {
  struct copy_version *v =
      alloc_checked(version_clone((struct copy_version){.id = version->version_id,
                                                        .etag = version->etag,
                                                        .size = size,
                                                        .time_ms = version->time_ms}));
  struct list guess;
  list_init(&guess);
  list_push_back(&guess, &v->link);
  return key_run(&(struct key){copy, version->key, version->version_id, LISTS_GUESSED}, &guess,
                 nullptr);
}

_waits_ int key_copy_listed(struct copy *copy, struct slice key, struct key_versions *source,
                            struct key_versions *target) {
  struct key k = {copy, key, .of_walk = true, .report = {.of_walk = true}};
  if (!source->has_older && !target->has_older) k.lists = LISTS_FROM_WALK;
  total_set(&k, source);
  return key_run(&k, &source->newest, &target->newest);
}

_waits_ bool copy_retry_is_futile(struct copy *copy, struct slice key, bool was_denied) {
  struct copy_store *source = &copy->state->source;
  _cleanup_(history_clear) struct key_history h = {0};
  char why[WHY_BYTES];
  history_init(&h, source, key);
  if ((was_denied && !copy->state->encryption.retest_ms) || history_read_newest(&h, why))
    return false;
  list_foreach(it, &h.versions.newest) {
    const struct copy_version *v = version_of(it);
    _cleanup_(copy_object_clear) struct copy_object o = {source, key, v->id, v->size, v};
    if (v->marker) continue;
    const enum outcome outcome = source->ops->describe(&o, DESCRIBE_HEAD, why);
    if (!was_denied && outcome == OUTCOME_UNSUPPORTED) return true;
    if (was_denied && original_sse_asked(&o).data) return !multipart_retest_encryption(copy->state);
  }
  return false;
}
