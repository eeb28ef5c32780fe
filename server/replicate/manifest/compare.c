/* compare.c: see compare.h. */
#include "server/replicate/manifest/compare.h"

#include "config/util/site_mutant.h"
#include "server/copy/history.h"
#include "server/copy/store/history.h"
#include "server/copy/tombstone.h"

constexpr unsigned PAGE_VERSIONS = 1000;
constexpr unsigned KEYS_AT_ONCE = 32;
constexpr unsigned STAMP_REQUESTS = 3; /* a HEAD, and a list for each name of its tombstone */

struct run {
  struct comparison *c;
  struct copy_store store;
  struct copy_history history;
  struct tombstones tombstones;
  struct match_rules rules;
  bool changes_etags;
  struct fiber_group keys;
  enum outcome outcome;
  char *why;
};

struct cursor {
  struct lister lister;
  struct list page;
};

struct key {
  struct run *run;
  struct slice name;
  bool is_folder; /* The store keeps only its last object. */
  struct match match;
};

static void run_fail(struct run *run, enum outcome outcome, const char *why) {
  if (outcome && !run->outcome) run->outcome = explain(outcome, run->why, "%s", why);
}

static _waits_ void run_pace(struct run *run, unsigned requests) {
  while (run->c->pace && requests--) run->c->pace(run->c);
}

/* ---- the store's versions ---- */

static void cursor_free(struct cursor *at) {
  lister_free(&at->lister);
  versions_free(&at->page);
}

/* Returns NULL at the end, and after a failure. */
static _waits_ struct copy_version *cursor_peek(struct run *run, struct cursor *at) {
  char why[WHY_BYTES];
  while (list_empty(&at->page) && !at->lister.ended && !run->outcome) {
    run_pace(run, 1);
    if (lister_fetch(&at->lister, PAGE_VERSIONS, &at->page, why))
      run_fail(run, OUTCOME_FAILED, why);
  }
  return list_empty(&at->page) || run->outcome ? nullptr : version_of(at->page.next);
}

/* A bucket with a history leaves such versions out itself. */
static bool is_later(const struct run *run, const struct copy_version *v) {
  const struct store_traits *traits = &run->store.traits;
  return !traits->kofn && traits->versioned && v->time_ms > run->c->cut_ms;
}

static bool is_visible(const struct run *run, const struct copy_version *v) {
  return !is_later(run, v) || point_may_have_folder(&run->store.traits, v);
}

static struct match_copy copy_of(const struct key *k, const struct copy_version *v) {
  const struct run *run = k->run;
  const struct match_rules *restored = run->c->restored;
  return (struct match_copy){
      v->time_ms,
      v->marker ? 0 : v->size,
      v->marker ? 0 : line_etag_hash(v->etag),
      .marker = v->marker,
      .by_client = restored ? !v->imported || !restored->whole : run->rules.exact && !v->replica,
      .by_size = restored ? !restored->exact : run->changes_etags || k->is_folder};
}

/* Returns false if a tombstone had deleted the copy by the cut. */
static _waits_ bool stamp_read(struct run *run, struct copy_version *v, struct match_copy *copy) {
  struct tombstone tombstone;
  uint64_t deleted_ms = 0;
  char why[WHY_BYTES];
  run_pace(run, STAMP_REQUESTS);
  enum outcome outcome = original_read(&run->store, v, why);
  const struct original o = original_parse(slice_str(v->stamp));
  if (outcome != OUTCOME_UNREACHABLE) /* One unreadable object must not end the list. */
    outcome = tombstones_find(&run->tombstones, &run->store, v, o, &tombstone, &deleted_ms, why);
  if (outcome) run_fail(run, OUTCOME_FAILED, why);
  copy->original_hash = o.time_ms ? line_etag_hash(o.etag) : 0;
  copy->by_client = !o.time_ms;
  copy->by_size = !o.time_ms || SITE_MUTANT(stamps_unchecked);
  run->c->has_client_writes |= copy->by_client;
  run->changes_etags |= run->c->is_rolling && o.time_ms && !slice_eq(o.etag, v->etag);
  return !deleted_ms || deleted_ms > run->c->cut_ms;
}

/* ---- one key ---- */

static _waits_ void key_list(struct key *k, bool with_stamps) {
  struct run *run = k->run;
  _cleanup_(cursor_free) struct cursor at = {{&run->store, k->name, .one_key = true}};
  list_init(&at.page);
  for (struct copy_version *v; !match_is_settled(&k->match) && (v = cursor_peek(run, &at));
       version_drop(v)) {
    struct match_copy copy = copy_of(k, v);
    if (is_visible(run, v) && (!with_stamps || v->marker || stamp_read(run, v, &copy)))
      match_add_copy(&k->match, &copy);
  }
}

/* Reports what is wrong with a batch of lines that has been matched with a list. */
static _waits_ void key_judge(struct key *k) {
  struct run *run = k->run;
  struct comparison *c = run->c;
  struct match *m = &k->match;
  enum match_verdict verdict = match_end(m);
  if (verdict > MATCH_SURPLUS && c->excuses && c->excuses(c, k->name, m->current)) return;
  if (verdict > MATCH_SURPLUS && !run->store.traits.kofn) {
    match_begin(m, m->is_last);
    key_list(k, true);
    verdict = match_end(m);
  }
  c->surplus += verdict == MATCH_SURPLUS;
  if (run->outcome || verdict <= MATCH_SURPLUS) return;
  if (verdict != MATCH_MISSING) c->found(c, verdict, k->name, m->current);
  for (size_t i = 0; i < m->count; i++)
    if (m->lines[i].missing) c->found(c, verdict, k->name, m->lines[i].line);
}

static _waits_ void key_finish(void *arg) {
  struct key k = *(struct key *)arg;
  key_judge(&k);
  match_free(&k.match);
  free((void *)k.name.data);
}

/* Takes the key's lines. All batches but the last get a list of their own. */
static _waits_ void key_take_lines(struct key *k, struct manifest_reader *lines) {
  char why[WHY_BYTES];
  while (!k->run->outcome && lines->line && slice_eq(lines->line->key, k->name)) {
    if (k->match.count == manifest_limits.match_lines) {
      match_begin(&k->match, false);
      key_list(k, false);
      key_judge(k);
      match_drop_lines(&k->match);
    }
    match_add_line(&k->match, lines->line);
    run_fail(k->run, manifest_next(lines, why), why);
  }
  match_begin(&k->match, true);
}

/* Takes the key's versions, and passes those of earlier keys that are listed out of order. */
static _waits_ void key_take_copies(struct key *k, struct cursor *at) {
  struct run *run = k->run;
  struct comparison *c = run->c;
  for (struct copy_version *v; (v = cursor_peek(run, at)) && slice_cmp(v->key, k->name) <= 0;
       version_drop(v)) {
    const struct match_copy copy = copy_of(k, v);
    const bool is_own = slice_eq(v->key, k->name);
    c->later += is_later(run, v);
    if (!is_visible(run, v)) continue;
    c->later_folders += is_later(run, v);
    c->needs_folders |= is_later(run, v) && k->match.count;
    c->has_client_writes |= copy.by_client;
    c->versions += !v->marker;
    c->objects += (!is_own || !k->match.has_top) && (!v->marker || copy.by_client);
    if (is_own) match_add_copy(&k->match, &copy);
  }
}

static _waits_ void key_compare(struct run *run, struct slice name, struct manifest_reader *lines,
                                struct cursor *at) {
  const struct store_traits *traits = &run->store.traits;
  struct key k = {run, slice_of(xmemdup(name.data, name.len), name.len), .match = {run->rules}};
  k.is_folder = run->c->keeps_one_folder && name.len && name.data[name.len - 1] == '/';
  k.match.rules.only_current |= k.is_folder;
  k.match.rules.has_order &= !k.is_folder;
  key_take_lines(&k, lines);
  key_take_copies(&k, at);
  if (match_end(&k.match) <= MATCH_SURPLUS || traits->kofn || run->c->is_rolling)
    key_finish(&k);
  else
    fiber_spawn(&run->keys, KEYS_AT_ONCE, key_finish, &k);
}

/* ---- the bucket ---- */

static _waits_ bool store_open(struct run *run) {
  struct comparison *c = run->c;
  struct copy_store *s = &run->store;
  *s = (struct copy_store){&copy_store_s3,        c->remote,
                           .bucket = c->bucket,   .is_target = c->restored,
                           .marks_imports = true, .hides_fences = !c->restored};
  run_pace(run, 2);
  if (s->ops->survey(s, SLICE_LIT(""), &s->traits, run->why)) return false;
  c->traits = s->traits;
  c->keeps_one_folder |= s->traits.minio || s->traits.seaweed;
  if (c->restored) {
    run->rules = *c->restored;
    return true;
  }
  run->rules = (struct match_rules){
      s->traits.exact, !s->traits.versioned || (c->is_rolling && !s->traits.exact),
      point_can_cut(&s->traits), json_is_true(json_object_get(c->manifest, "whole")),
      s->traits.clock_slack_ms};
  if (s->traits.history) {
    run->history = (struct copy_history){copy_history_ops(), c->cut_ms, .clients_ms = UINT64_MAX};
    s->ops = &run->history.ops;
    s->lists_history = true;
    s->at_ms = c->cut_ms;
  }
  run->tombstones = (struct tombstones){c->place->bucket, .cut_ms = c->cut_ms};
  return s->traits.kofn || c->is_rolling || !tombstones_load(&run->tombstones, s, run->why);
}

_waits_ enum outcome comparison_run(struct comparison *c, char *why) {
  struct run run = {c, .why = why};
  _cleanup_(manifest_reader_free) struct manifest_reader lines = {c->place, c->manifest, c->pace,
                                                                  c};
  _cleanup_(cursor_free) struct cursor at = {{&run.store, SLICE_LIT("")}};
  list_init(&at.page);
  run.outcome = store_open(&run) ? manifest_next(&lines, why) : OUTCOME_FAILED;
  while (!run.outcome && !c->stops) {
    const struct copy_version *v = cursor_peek(&run, &at);
    if (!v && !lines.line) break;
    const bool is_listed = lines.line && (!v || slice_cmp(lines.line->key, v->key) <= 0);
    key_compare(&run, is_listed ? lines.line->key : v->key, &lines, &at);
  }
  fiber_join(&run.keys);
  c->later += run.history.later_replicas;
  c->later_tombstones = run.tombstones.later;
  tombstones_unload(&run.tombstones);
  return run.outcome;
}
