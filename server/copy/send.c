/* send.c: writes a version or a delete marker to the target, or deletes one there.
 *
 *   describe the source's version -> one PUT from memory, one streamed PUT, or multipart.c
 *
 * The source's ETag or checksum travels with the PUT, so the target itself refuses wrong bytes. */
#include "config/util/format.h"
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"
#include "server/s3/history/history.h"

/* ---- the headers of a write ---- */

static bool is_kms(const struct transfer *t) {
  return slice_starts_with(fact(&t->source, FACT_SSE), SLICE_LIT("aws:kms"));
}

bool send_etag_digest(const struct transfer *t, uint8_t ret_md5[MD5_LEN]) {
  if (t->source.stale_etag) return false;
  return !is_kms(t) && etag_digest(fact(&t->source, "etag"), ret_md5);
}

/* MinIO's CopyObject keeps the checksum of an upload's parts on a copy that has no parts. Any other
 * wrong checksum shows in the target's refusals, of which one may be due to a bad transfer. */
static bool checksum_is_wrong(const struct transfer *t) {
  return t->checksum_refusals >= 2 || (facts_checksum(written(&t->source.facts)).composite &&
                                       !etag_parts(fact(&t->source, "etag")));
}

struct stated_checksum send_checksum(const struct transfer *t) {
  if (!t->rules->target.exact || checksum_is_wrong(t)) return (struct stated_checksum){0};
  return facts_checksum(written(&t->source.facts));
}

unsigned send_groups(const struct transfer *t) {
  const struct store_traits *target = &t->rules->target;
  unsigned groups = FACTS_HEADERS | FACTS_TAGS;
  if (key_is_bare_folder(t->rules)) return 0;
  if (target->exact) groups |= FACTS_CLASS;
  if (original_keeps_rights(t)) groups |= FACTS_RIGHTS;
  if (t->source.store->traits.acls || t->kept.len) groups |= FACTS_ACL;
  if ((!(t->copy->replica || t->copy->fits_target) || target->locks) && !t->stand_in.len)
    groups |= FACTS_RETENTION | FACTS_HOLD;
  /* Other stores refuse a date that has passed, or that passes on the way. */
  if (!target->exact && facts_retained_until_ms(written(&t->source.facts)) <=
                            env_wall_ms(fiber_env()) + target->clock_slack_ms)
    groups &= ~(unsigned)FACTS_RETENTION;
  if (t->without_tags || t->target.store->lacks & LACKS_TAGS) groups &= ~(unsigned)FACTS_TAGS;
  return groups & ~t->source.unread;
}

void send_mark_import(const struct transfer *t, struct remote_call *call) {
  const uint64_t time_ms =
      t->source.listed && !t->as_new ? t->source.listed->time_ms : env_wall_ms(fiber_env());
  if (!t->rules->target.exact) return;
  remote_call_header(call, "x-kofn-import-time", slice_str(time_iso_ms(time_ms).text));
  if (t->copy->repair || t->overrules)
    remote_call_header(call, "x-kofn-import-repair", SLICE_LIT("true"));
  if (t->copy->replica) remote_call_header(call, "x-kofn-import-replica", SLICE_LIT("true"));
  if (t->rules->target.history && !id128_is_zero(&t->copy->sender)) {
    char sender[ID128_HEX_LEN + 1];
    id128_hex(&t->copy->sender, sender);
    remote_call_header(call, S3_HISTORY_SENDER, slice_str(sender));
  }
}

/* Its replica stays as it is, so the version must not get a newer default encryption. A target
 * that knows rights also knows the header for that. */
static bool is_put_back(const struct transfer *t) {
  return t->copy->repair && !t->as_new && t->source.listed->replica && t->rules->target.rights;
}

void send_add_metadata(const struct transfer *t, struct remote_call *call) {
  const struct copy_state *s = t->copy->state;
  const bool exact = t->rules->target.exact;
  const struct slice redirect = fact(&t->source, FACT_REDIRECT);
  const struct encryption e = original_encryption(t);
  const bool names_key = exact && e.key.len && e.key.len < sizeof s->unknown_kms_key &&
                         !slice_eq(e.key, slice_str(s->unknown_kms_key));
  facts_put(written(&t->source.facts), send_groups(t), &call->headers);
  if (!t->without_stamp) original_stamp(t, names_key, call);
  if (!exact && redirect.data) remote_call_header(call, FACT_REDIRECT, redirect);
  if (!e.kind && is_put_back(t)) remote_call_header(call, "x-kofn-import-plain", SLICE_LIT("true"));
  /* A kofn applies its own default. */
  if (!e.kind && (exact || !s->encryption.works || !fact(&t->source, FACT_SSE).data)) return;
  INVARIANT(exact || s->encryption.works);
  remote_call_header(call, FACT_SSE,
                     slice_str(exact && e.kind == ENCRYPTION_KMS ? "aws:kms" : "AES256"));
  if (names_key) remote_call_header(call, FACT_KMS_KEY, e.key);
}

void send_add_identity(const struct transfer *t, struct remote_call *call, bool with_etag) {
  const struct store_traits *target = &t->rules->target;
  char room[PLAN_ID_BYTES];
  INVARIANT(!key_is_unfit(t->rules));
  INVARIANT(!t->beneath.len || keeps_ids(t->rules)); /* Elsewhere it would become current. */
  send_mark_import(t, call);
  call->once = !target->exact && target->versioned; /* A repetition would be another version. */
  if (!target->exact || !t->source.listed) return;
  const struct slice id =
      t->stand_in.len ? t->stand_in : plan_id_at_target(t->plan, t->source.listed, room);
  const struct slice etag = fact(&t->source, "etag");
  if (t->copy->repair && !t->beneath.len && t->target.listed)
    remote_call_header(call, "if-match", t->target.listed->etag);
  else if (t->copy->repair && !t->beneath.len && !t->source.listed->marker)
    remote_call_header(call, "if-none-match", SLICE_LIT("*"));
  if (id.len && !t->as_new) remote_call_header(call, "x-kofn-import-version-id", id);
  if (t->beneath.len) remote_call_header(call, "x-kofn-import-beneath", t->beneath);
  if (with_etag && etag.len) remote_call_header(call, "x-kofn-import-etag", etag);
}

/* ---- the answer to a write ---- */

static bool import_result_is(const struct remote_call *call, const char *result) {
  return slice_eq(remote_call_answer(call, "x-kofn-import-result"), slice_str(result));
}

static bool tags_may_be_refused(const struct transfer *t, const struct remote_call *call) {
  return !t->rules->target.exact && (call->status == 400 || call->status == 501) &&
         !remote_call_may_pass(call) &&
         remote_headers_find(written(&call->headers), FACT_TAGS).data;
}

enum outcome send_refusal(const struct transfer *t, const struct remote_call *call, char *why) {
  struct copy_state *s = t->copy->state;
  const enum outcome outcome = request_outcome(t->target.store, call, why);
  const struct slice key = original_encryption(t).key;
  const bool mismatch = code_is(call, "BadDigest") || code_is(call, "XAmzContentChecksumMismatch");
  /* What keeps a version from going beneath another is usually transient. */
  if (code_is(call, "ImportConflict") &&
      (!t->beneath.len || import_result_is(call, "client-wrote") ||
       import_result_is(call, "client-deleted")))
    return import_result_is(call, "client-deleted")
               ? explain(OUTCOME_CLIENT_CHANGE, why,
                         "a client has deleted this version at the target")
               : explain(OUTCOME_CONFLICT, why,
                         "a client has written or deleted the key at the target");
  /* The next attempt names no key, and so gets the target's first one. */
  if (code_is(call, "KMS.NotFoundException") && key.len) {
    snprintf(s->unknown_kms_key, sizeof s->unknown_kms_key, "%.*s", (int)key.len, key.data);
    return OUTCOME_STALE;
  }
  if (code_is(call, "MetadataTooLarge") && !t->without_stamp &&
      !proof_can_stamp(t->target.key, written(&t->source.facts)))
    return OUTCOME_BAD_STAMP;
  const enum outcome of_condition = mismatch ? OUTCOME_OK : condition_refusal(t, call, why);
  if (of_condition) return of_condition;
  if (t->checksum_is_redundant && !t->copy->replica && (mismatch || request_is_invalid(call)))
    return OUTCOME_BAD_CHECKSUM;
  if (!mismatch) return tags_may_be_refused(t, call) ? OUTCOME_BAD_TAGS : outcome;
  return explain(OUTCOME_BAD_DIGEST, why, "its bytes do not match the source's ETag or checksum");
}

_waits_ enum outcome send_committed(struct transfer *t, const struct remote_call *call) {
  t->has_no_place = t->beneath.len && code_is(call, "ImportConflict");
  if (!remote_call_ok(call)) return send_refusal(t, call, t->why);
  t->result = import_result_is(call, "present") ? WAS_PRESENT : SENT;
  if (t->result == SENT) {
    condition_advance(t, call); /* A version that was present may lie beneath others. */
    t->copy->progress.versions_copied++;
    t->copy->progress.bytes_copied += t->source.size;
  }
  if (t->rules->target.exact && fact(&t->source, FACT_REDIRECT).data)
    transfer_report(t, OUTCOME_NOTE, "its website redirect is left out");
  if (t->rules->target.exact && checksum_is_wrong(t))
    transfer_report(t, OUTCOME_NOTE,
                    "its checksum at the source does not match its bytes, and is left out");
  quirks_count_etag(t);
  if (t->in_even_parts) t->target.store->lacks |= LACKS_UNEVEN_PARTS;
  if (t->without_tags && !(t->target.store->lacks & LACKS_TAGS))
    transfer_report(t, OUTCOME_UNSUPPORTED, "the target refuses its tags, so the copy has none");
  quirks_learn_from_copy(t, call);
  const enum outcome outcome = records_add_rights(t);
  if (outcome) return outcome;
  transfer_arrived(t);
  return hidden_check(t);
}

/* ---- versions ---- */

enum outcome send_check_evidence(struct transfer *t) {
  if (!t->etag_is_false || !t->source.unproven) return OUTCOME_OK;
  return explain(OUTCOME_BAD_DIGEST, t->why,
                 "its bytes do not match the source's ETag, and no parity confirms them");
}

/* Reads the object an extra time, for its Content-MD5. */
static _waits_ enum outcome md5_add(struct transfer *t, struct remote_call *call) {
  struct checksum sum, *const sums[] = {sum_begin(&sum, CHECKSUM_MD5), nullptr};
  uint8_t md5[MD5_LEN], stated[MD5_LEN];
  const enum outcome outcome = stream_sum(t, &t->source, nullptr, sums, t->why);
  checksum_end(&sum, md5);
  request_add_md5(call, md5);
  t->etag_is_false = send_etag_digest(t, stated) && memcmp(md5, stated, MD5_LEN) != 0;
  return outcome ? outcome : send_check_evidence(t);
}

static _waits_ enum outcome object_put(struct transfer *t) {
  REQUEST call = {.key = t->target.key};
  const struct stated_checksum checksum = send_checksum(t);
  enum outcome outcome = OUTCOME_OK;
  uint8_t md5[MD5_LEN];
  const bool has_md5 = send_etag_digest(t, md5) && !t->read_twice;
  t->checksum_is_redundant = has_md5 && checksum.value.data;
  send_add_metadata(t, &call);
  send_add_identity(t, &call, !has_md5);
  condition_add(t, REMOTE_PUT, &call);
  if (checksum.value.data)
    remote_call_header(&call, checksum_header(checksum.kind), checksum.value);
  if (has_md5) request_add_md5(&call, md5);
  if (t->source.size <= SMALL_BYTES_MAX) {
    call.body = written(&t->source.bytes);
    INVARIANT(call.body.len == t->source.size);
    if (t->read_twice)
      outcome = md5_add(t, &call);
    else if (!has_md5)
      request_set_body(&call, call.body);
    if (!outcome) request_send(t->target.store, REMOTE_PUT, &call);
  } else {
    if (t->read_twice || (!has_md5 && !t->rules->target.exact)) outcome = md5_add(t, &call);
    if (!outcome) outcome = stream_put(t, nullptr, &call, t->why);
  }
  transfer_wrote(t, &call);
  return outcome ? outcome : send_committed(t, &call);
}

static _waits_ enum outcome marker_put(struct transfer *t) {
  REQUEST call = {.key = t->target.key};
  send_add_identity(t, &call, false);
  condition_add(t, REMOTE_DELETE, &call);
  request_send(t->target.store, REMOTE_DELETE, &call);
  transfer_wrote(t, &call);
  return send_committed(t, &call);
}

/* Of two lines with the same name, the first counts. */
static void kept_apply(struct transfer *t) {
  struct byte_writer facts = {.max = t->kept.len + t->source.facts.len};
  put_bytes(&facts, t->kept);
  facts_put(written(&t->source.facts), ~(unsigned)FACTS_KEPT, &facts);
  alloc_checked(facts.failed ? nullptr : facts.data);
  byte_writer_free(&t->source.facts);
  t->source.facts = facts;
}

_waits_ enum outcome deletion_admit(struct transfer *t) {
  if (!t->copy->defers_deletion) return OUTCOME_OK;
  const int result = t->copy->defers_deletion(t->copy, t->source.key, t->report->of_walk);
  if (result < 0) return explain(OUTCOME_FAILED, t->why, "%s", err_words(result));
  return result ? OUTCOME_UNWANTED : OUTCOME_OK;
}

/* Returns whether the version is a delete marker that no object follows. */
static bool deletes_key(const struct transfer *t) {
  list_foreach(it, &t->plan->source->newest) {
    if (!version_of(it)->marker) return false;
    if (version_of(it) == t->source.listed) return true;
  }
  return false;
}

/* Returns whether an import's delete marker would replace an object, and not just hide it. */
static bool erases_unasked(const struct transfer *t) {
  const struct copy *copy = t->copy;
  if (copy->replica || copy->restore || copy->deletes || !deletes_key(t)) return false;
  if (t->rules->target.versioned && !version_is_null(t->source.listed)) return false;
  const struct copy_version *theirs = t->rules->target.versioned
                                          ? versions_find(t->plan->target, SLICE_LIT("null"))
                                          : versions_newest(t->plan->target);
  return theirs && !theirs->marker;
}

/* What is encrypted only by default also goes to a target that cannot encrypt. */
static _waits_ enum outcome encryption_try(struct transfer *t) {
  if (!fact(&t->source, FACT_SSE).data || t->rules->target.exact ||
      t->copy->state->encryption.works)
    return OUTCOME_OK;
  const enum outcome outcome = multipart_try_encryption(t);
  return outcome == OUTCOME_DENIED && !original_sse_asked(&t->source).data ? OUTCOME_OK : outcome;
}

static _waits_ enum outcome send_once(struct transfer *t) {
  t->is_conditional = t->source.unproven = false;
  t->source.doubts_etag = t->read_twice || t->source.store->lacks & LACKS_TRUE_ETAGS;
  enum outcome outcome = transfer_select(t, DESCRIBE_HEAD | DESCRIBE_BYTES | DESCRIBE_TAGS);
  if (!outcome && t->kept.len) kept_apply(t);
  if (!outcome) outcome = quirks_check_key(t);
  if (!outcome) outcome = encryption_try(t);
  if (!outcome && erases_unasked(t))
    outcome = explain(OUTCOME_EXTRA, t->why, "it is gone from the source");
  if (!outcome && t->source.listed->marker) outcome = transfer_authorize_deletion(t);
  if (!outcome && t->copy->replica && deletes_key(t)) outcome = deletion_admit(t);
  if (outcome) return outcome;
  if (t->source.listed->marker) return marker_put(t);
  t->read_twice |= t->source.store->lacks & LACKS_TRUE_ETAGS && t->source.foreign_etag &&
                   t->source.doubts_etag && !send_checksum(t).value.data;
  const bool in_parts = etag_parts(fact(&t->source, "etag")) || t->source.size > PUT_BYTES_MAX;
  return in_parts ? multipart_send(t) : object_put(t);
}

/* Each further try leaves out what the target may have refused, so no refusal can come for ever.
 * A checksum gets two tries, and comes back once the ETag no longer checks the bytes. */
_waits_ enum outcome send_version(struct transfer *t) {
  for (const uint64_t bytes_before = t->bytes_done;; t->bytes_done = bytes_before) {
    enum outcome outcome = send_once(t);
    if (outcome == OUTCOME_BAD_CHECKSUM) {
      t->checksum_refusals++;
    } else if (outcome == OUTCOME_BAD_DIGEST && !t->read_twice && t->source.foreign_etag) {
      t->read_twice = true;
      t->checksum_refusals = 0;
    } else if (outcome == OUTCOME_BAD_PARTS) {
      t->in_even_parts = true;
    } else if (outcome == OUTCOME_BAD_STAMP) {
      t->without_stamp = true;
    } else if (outcome == OUTCOME_BAD_CONDITION) {
      t->without_condition = true;
    } else if (outcome == OUTCOME_BAD_TAGS) {
      t->without_tags = true;
      outcome = quirks_learn(t, t->why);
      if (outcome) return outcome;
    } else {
      return outcome;
    }
  }
}

/* ---- deletions ---- */

static _waits_ enum outcome deletion_send(struct transfer *t) {
  struct copy *copy = t->copy;
  const struct copy_version *v = t->target.listed;
  /* Replication deletes no version by its id, and an import deletes nothing of a client's. */
  INVARIANT(copy->replica ? newest_only(t->rules) : v->imported);
  REQUEST call = {.key = t->target.key};
  if (!newest_only(t->rules) || (copy->complete && SITE_MUTANT(void_erased)))
    remote_call_param(&call, "versionId", v->id);
  send_add_identity(t, &call, false);
  condition_add(t, REMOTE_DELETE, &call);
  const bool deleted = request_send(t->target.store, REMOTE_DELETE, &call);
  transfer_wrote(t, &call);
  if (deleted) {
    condition_advance(t, &call);
    copy->progress.deleted++;
    return OUTCOME_OK;
  }
  /* An import may leave a locked version. A replica's DELETE stays pending until it arrives. */
  if (call.status != 403 || copy->replica) return send_refusal(t, &call, t->why);
  return explain(OUTCOME_EXTRA, t->why, "it is gone from the source, but %s", call.words);
}

/* The copy of a "null" version may have an id of its own. */
static bool is_of_other_import(const struct transfer *t) {
  const struct copy_version *v = t->target.listed;
  struct copy_candidate original = {t->target.key, v->id, v->time_ms, .etag = v->etag};
  if (t->copy->had_arrived(t->copy, &original)) return false;
  original.version_id = SLICE_LIT("null");
  return !t->copy->had_arrived(t->copy, &original);
}

_waits_ enum outcome send_deletion(struct transfer *t) {
  struct copy *copy = t->copy;
  const struct copy_version *v = t->target.listed;
  if (copy->spares_other_imports && is_of_other_import(t)) return OUTCOME_UNWANTED;
  /* A list may be old, or may hide a key, as MinIO's hides a/b behind a. */
  const enum outcome outcome = t->source.store->ops->exists(&t->source, t->why);
  if (outcome != OUTCOME_GONE) return outcome;
  struct copy_candidate marker = {t->target.key, v->id, env_wall_ms(fiber_env()), true,
                                  .hides = {v->time_ms, t->rules->target.exact, v->imported}};
  const enum outcome unknown = proof_read_origin(t, &marker);
  if (unknown) return unknown;
  if (copy->replica && copy->wanted && !copy->wanted(copy, &marker)) return OUTCOME_UNWANTED;
  if (!copy->deletes || copy->mode != COPY_WRITE)
    return explain(OUTCOME_EXTRA, t->why, "it is gone from the source");
  enum outcome withheld = transfer_authorize_deletion(t);
  if (!withheld) withheld = deletion_admit(t);
  if (withheld) return withheld;

  const enum outcome refusal = deletion_send(t);
  t->without_condition = refusal == OUTCOME_BAD_CONDITION;
  return t->without_condition ? deletion_send(t) : refusal;
}
