/* records.c: keeps in the catalog bucket what a backup's copy at another store cannot hold.
 *
 * A copy's metadata cannot change, so an ACL there could not be revoked. A record is an object with
 * lines of facts, named like a tombstone, and its versions are its history. There are two kinds:
 *
 *   rights: an original's owner and ACL from now on, for the copies that exist by now
 *   undo:   a copy's tags and legal hold until now
 *
 * A version without a record is restored as private, so a new private one costs no request. */
#include "server/copy/transfer.h"

#define RECORDS_FOLDER "version-records/"
#define RECORD_BYTES_MAX (128u << 10)
#define PAGE_RECORDS 100
#define FACTS_UNDONE (FACTS_TAGS | FACTS_HOLD)

struct record {
  struct tombstone name;
  bool is_undo;
  uint64_t time_ms; /* by the store's clock; 0: there is none */
  struct byte_writer facts;
};

static void record_free(struct record *r) {
  byte_writer_free(&r->facts);
}
#define RECORD _cleanup_(record_free) struct record

static struct record rights_record(const struct copy_object *copy, struct original o) {
  return (struct record){tombstone_in(RECORDS_FOLDER, copy->store, copy->key, o)};
}

/* No original's id has a space. */
static struct record undo_record(const struct copy_object *copy, struct slice id) {
  char name[PAGE_TEXT_BYTES_MAX];
  snprintf(name, sizeof name, "undo %.*s", (int)MIN(id.len, 1024), (const char *)id.data);
  return (struct record){rights_record(copy, (struct original){.id = slice_str(name)}).name, true};
}

/* Names a copy by what the store calls it, as is needed for one without a stamp. */
static struct original stored_name(const struct copy_object *copy, struct slice id,
                                   struct slice etag) {
  return (struct original){etag, copy->store->traits.versioned && id.len ? id : SLICE_LIT("null")};
}

static struct slice rights_of(const struct record *r) {
  return remote_headers_find(written(&r->facts), FACT_RIGHTS);
}

static struct copy_store store_of(const struct copy *copy) {
  struct copy_store store = copy->restore ? copy->state->source : copy->state->target;
  store.ops = &copy_store_s3;
  store.bucket = copy->restore ? copy->restore->catalog_bucket : slice_str(copy->catalog_bucket);
  if (!store.traits.versioned || !copy->restore || !copy->restore->at_ms)
    store.traits = (struct store_traits){LIST_OBJECTS};
  return store;
}

_waits_ enum outcome records_load(struct copy *copy, char *why) {
  struct copy_state *s = copy->state;
  if (copy->restore ? s->source.traits.kofn : !deletions_are_recorded(copy)) return OUTCOME_OK;
  s->records.bucket = store_of(copy).bucket;
  s->records.folder = RECORDS_FOLDER;
  return tombstones_load(&s->records, copy->restore ? &s->source : &s->target, why);
}

/* Reads the version of the record that applies at the time of a restore, or else the newest. */
static _waits_ enum outcome record_read(struct transfer *t, struct record *r, bool trusts_filter) {
  const struct copy_restore *restore = t->copy->restore;
  const uint64_t at_ms = restore && restore->at_ms ? restore->at_ms : UINT64_MAX;
  struct copy_store store = store_of(t->copy);
  _cleanup_(lister_free) struct lister l = {&store, slice_str(r->name.key), .one_key = true};
  _cleanup_free_ struct copy_version *found = nullptr;
  l.ended = trusts_filter && tombstones_lack(&t->copy->state->records, &r->name);
  bool reached = false;
  for (const struct copy_version *v; !reached && (v = lister_next(&l, PAGE_RECORDS, t->why));) {
    reached = v->time_ms <= at_ms;
    if (reached == r->is_undo) continue;
    free(found);
    found = alloc_checked(version_clone(*v));
  }
  if (l.outcome || !found || found->marker) return l.outcome;
  r->time_ms = found->time_ms;
  if (!found->size) return OUTCOME_OK;
  REQUEST call = request_for(&(struct copy_object){&store, l.prefix, found->id});
  call.answer_bytes_max = RECORD_BYTES_MAX;
  if (!request_send(&store, REMOTE_GET, &call)) return request_failure(&store, &call, t->why);
  facts_put(written(&call.answer), r->is_undo ? FACTS_UNDONE : FACTS_RIGHTS, &r->facts);
  return r->facts.failed ? explain(OUTCOME_FAILED, t->why, "%s is damaged", r->name.key)
                         : OUTCOME_OK;
}

static _waits_ enum outcome record_write(struct transfer *t, struct record r) {
  const struct copy_store store = store_of(t->copy);
  _cleanup_(byte_writer_free) struct byte_writer body = {.max = RECORD_BYTES_MAX};
  REQUEST call = {.key = slice_str(r.name.key)};
  char why[WHY_BYTES];
  if (r.is_undo)
    facts_put(written(&t->target.facts), FACTS_UNDONE, &body);
  else
    facts_put(written(&t->source.facts), FACTS_RIGHTS, &body);
  if (body.failed) return explain(OUTCOME_FAILED, t->why, "its metadata is too long");
  request_set_body(&call, body.len ? written(&body) : SLICE_LIT(""));
  const bool ok = request_send(&store, REMOTE_PUT, &call);
  transfer_wrote(t, &call);
  if (ok) return OUTCOME_OK;
  const enum outcome outcome = request_failure(&store, &call, why);
  return explain(outcome, t->why, "cannot record its %s in the bucket %s; %s",
                 r.is_undo ? "earlier tags" : "ACL", t->copy->catalog_bucket, why);
}

/* ---- the backup ---- */

static bool can_stamp(const struct transfer *t) {
  return !t->without_stamp &&
         proof_stamp_fits(strlen(align_stamp(t->source.listed).text), written(&t->source.facts)) &&
         !key_is_bare_folder(t->rules) && !(t->target.store->lacks & LACKS_METADATA);
}

/* Reports a version that a restore would make private. */
static _waits_ void rights_loss_report(struct transfer *t, bool has_stamp) {
  const struct copy *copy = t->copy;
  const char *cause = nullptr;
  char why[WHY_BYTES];
  if (!copy->backup || copy->mode != COPY_WRITE || !t->rules->source.rights ||
      !fact(&t->source, FACT_RIGHTS).len || original_keeps_rights(t))
    return;
  if (t->rules->target.kofn)
    cause = "the target needs `kofn site prepare` and a release after 0.4.0";
  else if (!copy->passes_replicas)
    cause = "another rule also names this target";
  else if (!transfer_is_current(t) && !(has_stamp && can_stamp(t)) && t->rules->target.versioned)
    cause = "the replica of a noncurrent version lacks " FACT_STAMP;
  if (cause)
    transfer_report(
        t,
        explain(OUTCOME_UNSUPPORTED, why,
                "its data is copied, but a restore would lose its ACL or owner: %s", cause),
        why);
}

/* A new version makes the one before it noncurrent. */
static _waits_ void predecessor_check(const struct transfer *t) {
  const struct key_versions *all = t->plan->source;
  const struct copy_version *v = versions_find(all, t->source.id);
  if (!v || v->link.next == &all->newest) return;
  v = version_of(v->link.next);
  struct transfer older = {t->copy,
                           t->plan,
                           t->rules,
                           t->report,
                           .source = {t->source.store, t->source.key, v->id, v->size, v},
                           .target = {t->target.store, t->target.key}};
  if (!v->marker && !transfer_describe(&older, &older.source, DESCRIBE_HEAD))
    rights_loss_report(&older, true);
  copy_object_clear(&older.source);
}

_waits_ enum outcome records_add_rights(struct transfer *t) {
  rights_loss_report(t, true);
  if (deletions_are_recorded(t->copy)) predecessor_check(t);
  if (!deletions_are_recorded(t->copy) || !fact(&t->source, FACT_RIGHTS).len) return OUTCOME_OK;
  const struct stamp own = align_stamp(t->source.listed);
  if (can_stamp(t))
    return record_write(t, rights_record(&t->target, original_parse(slice_str(own.text))));
  REQUEST head = {.key = t->target.key};
  if (!request_send(t->target.store, REMOTE_HEAD, &head))
    return request_failure(t->target.store, &head, t->why);
  const struct original name =
      stored_name(&t->target, remote_call_answer(&head, "x-amz-version-id"),
                  http_unquote(remote_call_answer(&head, "etag")));
  return record_write(t, rights_record(&t->target, name));
}

static _waits_ enum outcome rights_check(struct transfer *t, struct original o) {
  const struct slice rights = fact(&t->source, FACT_RIGHTS);
  RECORD r = rights_record(&t->target, o);
  const enum outcome outcome = record_read(t, &r, t->report->of_walk && !rights.len);
  const bool too_old = rights.len && t->target.listed && r.time_ms < t->target.listed->time_ms;
  if (outcome || (slice_eq(rights, rights_of(&r)) && !too_old)) return outcome;
  if (t->copy->mode == COPY_WRITE) return record_write(t, r);
  return explain(OUTCOME_DIFFERS, t->why, "the two differ in %s", facts_group_words(FACTS_RIGHTS));
}

/* A version that was restored with its copy's id has two names. */
_waits_ enum outcome records_check_rights(struct transfer *t) {
  if (t->rules->target.kofn) rights_loss_report(t, true);
  if (!deletions_are_recorded(t->copy) || t->source.listed->marker) return OUTCOME_OK;
  const struct stamp own = align_stamp(t->source.listed);
  const struct original stamped = original_parse(fact(&t->target, FACT_STAMP));
  const bool is_stampless = t->target.listed && !stamped.time_ms;
  enum outcome outcome = t->source.facts.len ? OUTCOME_OK : transfer_select(t, DESCRIBE_HEAD);
  if (!outcome) rights_loss_report(t, !is_stampless);
  if (!outcome && !is_stampless) outcome = rights_check(t, original_parse(slice_str(own.text)));
  if (outcome || slice_eq(stamped.stamp, slice_str(own.text))) return outcome;
  if (stamped.time_ms) return rights_check(t, stamped);
  if (!is_stampless) return OUTCOME_OK;
  return rights_check(t, stored_name(&t->target, t->target.id, fact(&t->target, "etag")));
}

_waits_ enum outcome records_add_undo(struct transfer *t, unsigned groups) {
  const struct copy *copy = t->copy;
  if (!(groups & FACTS_UNDONE) || !copy->catalog_bucket || !copy->backup || t->rules->target.kofn ||
      !t->rules->target.versioned)
    return OUTCOME_OK;
  return record_write(t, undo_record(&t->target, t->target.id));
}

/* ---- the restore ---- */

/* A client of the store may have copied the stamp, but its object is younger than the record.
 * Without a stamp, a noncurrent copy may be a second one, whose record has missed a change. */
static _waits_ enum outcome rights_restore(struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  const struct original o = original_parse(fact(&t->source, FACT_STAMP));
  const struct original name = stored_name(&t->source, v->stored_id, fact(&t->source, "etag"));
  RECORD r = rights_record(&t->source, o.time_ms ? o : name);
  RECORD renamed = rights_record(&t->source, name);
  enum outcome outcome = record_read(t, &r, true);
  if (!outcome && o.time_ms) outcome = record_read(t, &renamed, true);
  if (outcome || !rights_of(&r).len || r.time_ms < v->arrived_ms) return outcome;
  if (o.time_ms ? renamed.time_ms < v->arrived_ms || slice_eq(rights_of(&r), rights_of(&renamed))
                : v->latest)
    facts_put(written(&r.facts), FACTS_RIGHTS, &t->source.facts);
  else
    transfer_report(t, OUTCOME_NOTE, "it is private, because its recorded ACL may be out of date");
  return OUTCOME_OK;
}

_waits_ enum outcome records_restore(struct transfer *t) {
  if (!t->copy->restore || !t->copy->state->records.filter) return OUTCOME_OK;
  RECORD undo = undo_record(&t->source, t->source.listed->stored_id);
  const bool goes_back = t->source.listed->arrived_ms <= t->copy->restore->at_ms;
  const enum outcome outcome = goes_back ? record_read(t, &undo, true) : OUTCOME_OK;
  if (outcome || t->source.facts.failed) return outcome;
  const unsigned replaced = FACTS_RIGHTS | (undo.time_ms ? FACTS_UNDONE : 0);
  facts_put(written(&t->source.facts), ~replaced, &undo.facts);
  byte_writer_free(&t->source.facts);
  t->source.facts = undo.facts;
  undo.facts = (struct byte_writer){0};
  return original_keeps_rights(t) ? rights_restore(t) : OUTCOME_OK;
}
