/* quirks.c: learns what another store lacks, and keeps keys away that it would take for others.
 *
 *   write a probe object -> read its metadata and tags -> ask for it by other names -> delete it
 *
 * The probe runs only when a key needs an answer, and its result holds until the next walk. A probe
 * object that cannot be deleted is used again, and the lists of s3.c leave it out. */
#include <inttypes.h>

#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"

#define TAGS_DENIED "probe-without-tags" /* its stamp, if the access key may not write tags */

_waits_ void quirks_note(struct copy *copy) {
  static const struct {
    bool of_target;
    enum store_lack lack;
    const char *words;
  } notes[] = {
      {true, LACKS_TAGS, "the target keeps no tags, so they are neither copied nor compared"},
      {true, LACKS_METADATA,
       "the target keeps no metadata, so that is not compared, and every full scan reads the "
       "copies back whose ETags differ"},
      {true, LACKS_UNEVEN_PARTS,
       "the target takes only parts of one size, so other objects are split into new parts"},
      {true, LACKS_FOLDER_FACTS,
       "the target keeps no metadata, tags or locks for a key that ends in a slash"},
      {false, LACKS_FOLDER_FACTS,
       "SeaweedFS lists no version of an empty key that ends in a slash and has a Content-Type, so "
       "such folder markers are not copied"},
      {false, LACKS_ACLS, "the source has no ACLs for objects, so the copies get none"},
      {false, LACKS_TRUE_ETAGS,
       "many ETags of the source are not the MD5 of the bytes; further objects are read twice, and "
       "are not reported individually while most objects are affected"},
  };
  struct copy_state *s = copy->state;
  for (unsigned i = 0; i < ARRAY_LEN(notes); i++) {
    const struct copy_store *store = notes[i].of_target ? &s->target : &s->source;
    if (!(store->lacks & notes[i].lack) || s->quirks.noted >> i & 1) continue;
    s->quirks.noted |= 1u << i;
    copy_report_once(copy, COPY_NOTE, notes[i].words);
  }
}

/* A Deny may depend on tags, so missing tags count as a failure. A missing ACL grants nothing. */
_waits_ void quirks_report_unread(struct transfer *t) {
  struct quirks *q = &t->copy->state->quirks;
  const unsigned news = t->source.unread & ~q->unread;
  q->unread |= news;
  t->report->failed |= (t->source.unread & FACTS_TAGS) != 0;
  if (news & FACTS_TAGS)
    copy_report_once(t->copy, COPY_FAILED,
                     "objects are copied without their tags, because the source denies "
                     "s3:GetObjectTagging; a run with that right adds them");
  if (news & FACTS_ACL)
    copy_report_once(t->copy, COPY_UNSUPPORTED,
                     "objects are copied without their ACLs, because the source denies "
                     "s3:GetObjectAcl; a run with that right adds them");
}

void quirks_forget(struct copy_state *s) {
  if (s->quirks.probing) return;
  s->quirks.probed = s->quirks.probe_denied = false;
  s->encryption = (typeof(s->encryption)){s->encryption.works};
  s->quirks.refused_conditions = s->quirks.read_back = 0;
  s->target.lacks &= ~(unsigned)(LACKS_TAGS | LACKS_METADATA);
}

/* ---- ETags that are not the MD5 of the bytes ---- */

_waits_ void quirks_count_etag(struct transfer *t) {
  struct quirks *q = &t->copy->state->quirks;
  uint8_t md5[MD5_LEN];
  const struct copy_candidate version = transfer_candidate(t);
  const bool matches =
      !t->etag_is_false && t->source.size && !t->etag_is_unused && send_etag_digest(t, md5);
  /* A kofn checks what it reads, and has such ETags only from an earlier import. */
  const bool unchecked = t->etag_is_false && !t->copy->replica && !t->rules->source.kofn &&
                         !t->rules->source.confirms && !send_checksum(t).value.data;
  if (t->copy->etag_checked && (matches || unchecked))
    t->copy->etag_checked(t->copy, &version, matches);
  q->true_etags += matches;
  q->unchecked += unchecked;
  if (!t->etag_is_false) return;
  q->false_etags++;
  if (q->false_etags > MAX(FALSE_ETAGS_FEW, q->true_etags))
    t->source.store->lacks |= LACKS_TRUE_ETAGS;
  else if (t->rules->source.confirms)
    transfer_report(
        t, OUTCOME_NOTE,
        "its ETag is not the MD5 of its bytes, but they pass the source's other checks");
  else
    transfer_report(t, OUTCOME_NOTE,
                    "its ETag is not the MD5 of its bytes, so the source makes other ETags or has "
                    "damaged it; the copy has the bytes that two reads gave");
}

/* Two reads of a damaged object agree too. Only many false ETags without any true one show that the
 * store makes no MD5s. */
_waits_ void quirks_judge_etags(struct copy *copy) {
  const struct quirks *q = &copy->state->quirks;
  char words[WHY_BYTES];
  if (!q->unchecked || (q->false_etags > FALSE_ETAGS_FEW && !q->true_etags)) return;
  snprintf(words, sizeof words,
           "the source may have damaged objects: the ETag does not match the bytes in %" PRIu64
           " of %" PRIu64 " copied versions; check those that the notes name",
           q->false_etags, q->false_etags + q->true_etags);
  copy_report_once(copy, COPY_DIFFERS, words);
}

/* ---- the probe ---- */

struct probe {
  struct copy_store store; /* the target, writable even in a comparison */
  struct slice folder, key;
  unsigned folds;
  char *why;
};

static struct byte_writer probe_name(const char *before, struct slice folder, const char *name) {
  struct byte_writer w = {.max = (size_t)2 * PAGE_TEXT_BYTES_MAX};
  put_bytes(&w, slice_str(before));
  put_bytes(&w, folder);
  put_bytes(&w, slice_str(name));
  alloc_checked(w.failed ? nullptr : w.data);
  return w;
}

/* Its bytes are random, so that its ETag tells it from the probe of another host. */
static _waits_ enum outcome probe_write(struct probe *p) {
  uint8_t body[16];
  env_random(fiber_env(), body, sizeof body);
  for (int refusal = 0;;) {
    REQUEST call = {.key = p->key, .once = true};
    request_set_body(&call, slice_of(body, sizeof body));
    remote_call_header(&call, FACT_STAMP, slice_str(refusal == 403 ? TAGS_DENIED : "probe"));
    if (!refusal) remote_call_header(&call, FACT_TAGS, SLICE_LIT("kofn=probe"));
    if (request_send(&p->store, REMOTE_PUT, &call)) return OUTCOME_OK;
    if (refusal || call_is_silent(&call)) return request_outcome(&p->store, &call, p->why);
    refusal = call.status;
  }
}

/* Only a 404 shows that the store keeps a shape. A proxy that cleans paths causes a 301 or 403. */
static _waits_ enum outcome probe_shapes(struct probe *p) {
  for (unsigned i = 0; i < SHAPES; i++) {
    _cleanup_(byte_writer_free) struct byte_writer alias =
        probe_name(shape_infos[i].before, p->folder, shape_infos[i].alias);
    REQUEST call = {.key = written(&alias)};
    request_send(&p->store, REMOTE_HEAD, &call);
    if (call_is_silent(&call)) return request_outcome(&p->store, &call, p->why);
    if (call.status != 404) p->folds |= 1u << i;
  }
  return OUTCOME_OK;
}

/* The answers count only if the same object was there throughout. */
static _waits_ enum outcome probe_end(struct probe *p, const struct copy_object *o) {
  REQUEST head = {.key = p->key};
  REQUEST delete = {.key = p->key};
  if (!request_send(&p->store, REMOTE_HEAD, &head))
    return request_outcome(&p->store, &head, p->why);
  const struct slice id = remote_call_answer(&head, "x-amz-version-id");
  if (id.len) remote_call_param(&delete, "versionId", id);
  request_send(&p->store, REMOTE_DELETE, &delete);
  if (slice_eq(http_unquote(remote_call_answer(&head, "etag")), fact(o, "etag"))) return OUTCOME_OK;
  return explain(OUTCOME_STALE, p->why, WHY_CHANGED);
}

static _waits_ enum outcome probe_run(struct copy *copy, struct slice folder, char *why) {
  struct copy_state *s = copy->state;
  _cleanup_(byte_writer_free) struct byte_writer key = probe_name("", folder, PROBE_KEY);
  struct probe p = {s->target, folder, written(&key), .why = why};
  _cleanup_(copy_object_clear) struct copy_object o = {&p.store, p.key};
  p.store.writable = copy->target;
  p.store.traits.versioned = false; /* Its reads name no version. */
  enum outcome outcome = p.store.ops->exists(&o, why);
  if (outcome == OUTCOME_NO_COPY) outcome = probe_write(&p);
  if (!outcome) outcome = p.store.ops->describe(&o, DESCRIBE_HEAD | DESCRIBE_TAGS, why);
  if (!outcome) outcome = probe_shapes(&p);
  if (!outcome) outcome = probe_end(&p, &o);
  if (outcome) return outcome == OUTCOME_NO_COPY ? OUTCOME_STALE : outcome;
  s->quirks.folds = p.folds;
  s->target.lacks |= p.store.lacks;
  if (!fact(&o, FACT_STAMP).len) s->target.lacks |= LACKS_METADATA;
  if (!fact(&o, FACT_TAGS).len && !slice_eq(fact(&o, FACT_STAMP), SLICE_LIT(TAGS_DENIED)))
    s->target.lacks |= LACKS_TAGS;
  return OUTCOME_OK;
}

static _waits_ enum outcome target_probe(const struct transfer *t, char *why) {
  struct quirks *q = &t->copy->state->quirks;
  const struct slice folder = name_plain_folder(t->target.key);
  char cause[WHY_BYTES];
  while (q->probing)
    if (fiber_cond_wait(&q->probe_ended, FIBER_FOREVER) < 0)
      return explain(OUTCOME_FAILED, why, "%s", err_words(ERR_CANCELLED));
  if (q->probed) return OUTCOME_OK;
  q->probing = true;
  enum outcome outcome = probe_run(t->copy, SLICE_LIT(""), cause);
  /* The access key may be limited to a prefix. */
  for (size_t i = 0; outcome == OUTCOME_DENIED && i < folder.len; i++)
    if (folder.data[i] == '/') outcome = probe_run(t->copy, slice_of(folder.data, i + 1), cause);
  q->probing = false;
  q->probed = !outcome;
  q->probe_denied = outcome == OUTCOME_DENIED;
  fiber_cond_broadcast(&q->probe_ended);
  if (!outcome) return OUTCOME_OK;
  return explain(outcome, why, "cannot test the target with the object " PROBE_KEY "; %s", cause);
}

static bool is_well_known(const struct store_traits *traits) {
  return traits->kofn || traits->minio || traits->seaweed;
}

_waits_ enum outcome quirks_learn(const struct transfer *t, char *why) {
  if (is_well_known(&t->rules->target) || t->copy->state->quirks.probe_denied) return OUTCOME_OK;
  const enum outcome outcome = target_probe(t, why);
  return outcome == OUTCOME_DENIED ? OUTCOME_OK : outcome;
}

/* ---- a key that the target does not list ---- */

/* A store that ignores case or Unicode normalization can hold either of two keys, but not both. */
static _waits_ enum outcome twin_check(struct transfer *t) {
  _cleanup_(history_clear) struct key_history listed;
  REQUEST call = {.key = t->target.key};
  history_init(&listed, t->target.store, t->target.key);
  if (!request_send(t->target.store, REMOTE_HEAD, &call) &&
      !slice_eq(remote_call_answer(&call, "x-amz-delete-marker"), SLICE_LIT("true")))
    return call_is_silent(&call) ? request_outcome(t->target.store, &call, t->why) : OUTCOME_OK;
  const enum outcome outcome = history_read_newest(&listed, t->why);
  if (outcome) return outcome;
  if (listed.versions.count) return explain(OUTCOME_STALE, t->why, WHY_CHANGED);
  return explain(OUTCOME_UNLISTED, t->why,
                 "the target cannot hold it; it takes this key for another one that it has, such "
                 "as one that differs only in case or in Unicode normalization");
}

/* Refuses the transfer's key if the target lists that key, or any key with that prefix. */
static _waits_ enum outcome path_clash_check(struct transfer *t, struct slice name, bool one_key) {
  _cleanup_(lister_free) struct lister lister = {t->target.store, name, .one_key = one_key};
  if (!lister_next(&lister, 1, t->why)) return lister.outcome;
  return explain(OUTCOME_UNLISTED, t->why,
                 "the target cannot hold it; SeaweedFS needs versioning to keep an object and a "
                 "folder of the same name");
}

/* Without versioning, SeaweedFS turns the object a into a folder when it gets a/b, and no longer
 * lists a. It answers 500 to a write of a after that. A HEAD also finds some folders. */
static _waits_ enum outcome path_check(struct transfer *t) {
  const struct slice key = t->target.key;
  _cleanup_(byte_writer_free) struct byte_writer folder = probe_name("", key, "/");
  enum outcome outcome =
      key_is_bare_folder(t->rules) ? OUTCOME_OK : path_clash_check(t, written(&folder), false);
  for (size_t len = 1; !outcome && len < key.len; len++) {
    if (key.data[len] != '/') continue;
    REQUEST call = {.key = slice_of(key.data, len)};
    if (request_send(t->target.store, REMOTE_HEAD, &call))
      outcome = path_clash_check(t, call.key, true);
    else if (call_is_silent(&call))
      outcome = request_outcome(t->target.store, &call, t->why);
  }
  return outcome;
}

enum outcome quirks_check_folder(struct transfer *t) {
  const struct slice key = t->source.key;
  if (!t->rules->source.seaweed || key.data[key.len - 1] != '/' || !t->source.size)
    return OUTCOME_OK;
  return explain(OUTCOME_UNSUPPORTED, t->why,
                 "SeaweedFS lists this folder in place of the object without the last slash, which "
                 "is not copied");
}

/* Such a key has no other case or normalization, and case_learn learns nothing from it. */
static bool key_is_numeric(struct slice key) {
  for (const uint8_t *c = key.data; c < key.data + key.len; c++)
    if ((*c < '0' || *c > '9') && *c != '-' && *c != '_') return false;
  return true;
}

static bool may_have_twin(const struct transfer *t) {
  const struct quirks *q = &t->copy->state->quirks;
  const struct slice key = t->target.key;
  if (q->letter_case == CASE_UNKNOWN && key_is_numeric(key)) return false;
  /* A HEAD also finds a folder at SeaweedFS, and a hidden key at MinIO (see check_unlisted). */
  if (t->rules->target.seaweed || (t->rules->target.minio && memchr(key.data, '/', key.len)))
    return q->letter_case == CASE_IGNORED;
  return q->letter_case != CASE_KEPT || !name_is_ascii(key);
}

_waits_ enum outcome quirks_check_key(struct transfer *t) {
  const struct store_traits *target = &t->rules->target;
  if (key_is_bare_folder(t->rules) && t->source.size)
    return explain(OUTCOME_UNSUPPORTED, t->why,
                   "the target cannot hold it; SeaweedFS keeps no bytes under a trailing slash");
  if (target->kofn || t->plan->target->count || t->report->key_fits || SITE_MUTANT(folds_unnoticed))
    return OUTCOME_OK;
  const unsigned shapes = is_well_known(target) ? 0 : name_shapes(t->target.key);
  enum outcome outcome = shapes ? target_probe(t, t->why) : OUTCOME_OK;
  const char *refusal = shapes_refusal(shapes & t->copy->state->quirks.folds);
  if (!outcome && refusal) outcome = explain(OUTCOME_UNLISTED, t->why, "%s", refusal);
  if (!outcome && target->seaweed && !target->versioned) outcome = path_check(t);
  if (!outcome && may_have_twin(t)) outcome = twin_check(t);
  t->report->key_fits = !outcome;
  return outcome;
}

/* ---- what the first copies show ---- */

/* Asks for the new copy with its last letter in the other case. If that finds an object, it may be
 * a different one, so the next copy asks again. */
static _waits_ void case_learn(const struct transfer *t) {
  struct quirks *q = &t->copy->state->quirks;
  _cleanup_free_ uint8_t *key = (uint8_t *)xmemdup(t->target.key.data, t->target.key.len);
  REQUEST call = {.key = slice_of(key, t->target.key.len)};
  size_t end = call.key.len;
  while (end && ((key[end - 1] | 0x20) < 'a' || (key[end - 1] | 0x20) > 'z')) end--;
  if (!end) return;
  key[end - 1] ^= 0x20;
  if (request_send(t->target.store, REMOTE_HEAD, &call) && q->letter_case != CASE_KEPT)
    q->letter_case = CASE_IGNORED;
  if (call.status == 404) q->letter_case = CASE_KEPT;
}

/* Returns the lacks of a store that would affect this version. */
static unsigned needs_of(const struct copy_object *o) {
  return (fact(o, FACT_TAGS).len ? LACKS_TAGS : 0) |
         (facts_have_metadata(written(&o->facts)) ? LACKS_METADATA : 0);
}

void quirks_count_stripped(const struct transfer *t) {
  const unsigned lacks = key_is_bare_folder(t->rules) ? ~0u : t->target.store->lacks;
  if (t->copy->stripped && lacks && needs_of(&t->source) & lacks) t->copy->stripped(t->copy);
}

/* A store may accept tags or metadata and drop them, as Garage does with tags. */
static _waits_ void drops_learn(const struct transfer *t, struct slice id) {
  _cleanup_(copy_object_clear) struct copy_object o = {t->target.store, t->target.key, id};
  struct quirks *q = &t->copy->state->quirks;
  const unsigned needs = needs_of(&t->source) & ~(q->read_back | o.store->lacks);
  char why[WHY_BYTES];
  if (!needs || is_well_known(&t->rules->target)) return;
  enum outcome outcome =
      o.store->ops->describe(&o, DESCRIBE_HEAD | (needs & LACKS_TAGS ? DESCRIBE_TAGS : 0), why);
  if (!outcome && needs & ~(needs_of(&o) | o.store->lacks)) outcome = quirks_learn(t, why);
  if (outcome != OUTCOME_UNREACHABLE) q->read_back |= needs;
}

_waits_ void quirks_learn_from_copy(const struct transfer *t, const struct remote_call *write) {
  const struct quirks *q = &t->copy->state->quirks;
  if (t->rules->target.kofn || t->source.listed->marker) return;
  if (q->letter_case != CASE_KEPT) case_learn(t);
  drops_learn(t, remote_call_answer(write, "x-amz-version-id"));
}
