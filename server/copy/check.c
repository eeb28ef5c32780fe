/* check.c: looks at a version without copying it.
 *
 *   describe both sides -> amend tags, ACL and lock, one by one
 *                       -> or compare the metadata -> the parts -> a hash of each side's bytes */
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"
#include "server/s3/meta/import.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define DOCUMENT_BYTES_MAX (256u << 10)

_waits_ enum outcome check_count(struct transfer *t) {
  const struct slice class = t->source.listed->class;
  if (t->source.listed->marker) return OUTCOME_OK;
  const enum outcome outcome = transfer_describe(t, &t->source, 0);
  if (outcome) return outcome;
  t->copy->progress.encrypted += t->copy->restore ? original_encryption(t).kind != ENCRYPTION_NONE
                                                  : fact(&t->source, FACT_SSE).len > 0;
  if ((slice_eq(class, SLICE_LIT("GLACIER")) || slice_eq(class, SLICE_LIT("DEEP_ARCHIVE"))) &&
      !fact(&t->source, "x-amz-restore").data) {
    transfer_report(t, OUTCOME_UNSUPPORTED, WHY_ARCHIVED);
  } else if (!class_is_known(class)) {
    snprintf(t->why, sizeof t->why,
             "it is in the tier %.*s, and will be stored in the bucket's pool",
             (int)MIN(class.len, 64), class.data);
    transfer_report(t, OUTCOME_NOTE, t->why);
  }
  if (!fact(&t->source, FACT_REDIRECT).data) return OUTCOME_OK;
  return explain(OUTCOME_NOTE, t->why, "its website redirect will be left out");
}

/* ---- copies that no list has shown ---- */

static bool has_etag_of(const struct remote_call *call, const struct copy_version *v) {
  return slice_eq(http_unquote(remote_call_answer(call, "etag")), v->etag);
}

/* Without a list, nothing tells which versions the target has. Only an overwrite can go on. */
_waits_ enum outcome check_unlisted(struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  REQUEST call = {.key = t->target.key};
  if (!request_send(t->target.store, REMOTE_HEAD, &call) &&
      !remote_call_answer(&call, "x-amz-delete-marker").len)
    return call.status == 404 ? OUTCOME_OK : request_outcome(t->target.store, &call, t->why);
  const bool is_current =
      has_etag_of(&call, v) ||
      slice_eq(stamp_bare(remote_call_answer(&call, FACT_STAMP)), slice_str(align_stamp(v).text));
  if (t->copy->mode != COPY_WRITE || !newest_only(t->rules) || is_current)
    return explain(OUTCOME_UNLISTED, t->why, WHY_HIDDEN);
  transfer_report(t, OUTCOME_UNLISTED, WHY_HIDDEN);
  return OUTCOME_OK;
}

_waits_ enum outcome check_id(struct transfer *t, struct slice id) {
  const struct copy_version *v = t->source.listed;
  REQUEST call = {.key = t->target.key};
  remote_call_param(&call, "versionId", id);
  request_add_time(t->target.store, &call);
  const bool ok = request_send(t->target.store, REMOTE_HEAD, &call);
  if (!ok && call.status != 404 && call.status != 405)
    return request_outcome(t->target.store, &call, t->why);
  if (v->marker ? call.status == 405 : ok && has_etag_of(&call, v)) return OUTCOME_OK;
  return ok && !remote_call_answer(&call, FACT_REPLICATION).data ? OUTCOME_UNWANTED
                                                                 : OUTCOME_MISSING;
}

static enum outcome differs_in(struct transfer *t, const char *what) {
  return explain(OUTCOME_DIFFERS, t->why, "the two differ in %s", what);
}

static _waits_ enum outcome marker_check(struct transfer *t) {
  if (t->target.listed) return OUTCOME_OK;
  REQUEST call = request_for(&t->target);
  if (request_send(t->target.store, REMOTE_HEAD, &call))
    return differs_in(t, "their kind: the source's is a delete marker");
  if (call.status == 404) return OUTCOME_MISSING;
  return call.status == 405 ? OUTCOME_OK : request_outcome(t->target.store, &call, t->why);
}

/* ---- metadata ---- */

static uint64_t retained_until_ms(const struct copy_object *o) {
  return facts_retained_until_ms(written(&o->facts));
}

bool check_is_under_compliance(const struct copy_object *o) {
  return slice_eq(fact(o, FACT_LOCK_MODE), SLICE_LIT("COMPLIANCE")) &&
         retained_until_ms(o) > env_wall_ms(fiber_env());
}

/* A replica keeps a lock that is longer or stricter than the source's. A target that keeps history
 * sees to that itself, and shows and takes the source's lock as it is. */
static bool locks_merge(const struct transfer *t) {
  return t->copy->replica && !t->rules->target.history;
}

static unsigned differing_groups(const struct transfer *t, unsigned groups) {
  const bool stricter =
      check_is_under_compliance(&t->source) && !check_is_under_compliance(&t->target);
  const uint64_t unit = t->rules->target.exact ? 1 : 1000; /* Some stores keep whole seconds. */
  if (locks_merge(t) && !stricter &&
      retained_until_ms(&t->source) / unit <= retained_until_ms(&t->target) / unit)
    groups &= ~(unsigned)FACTS_RETENTION;
  /* Such a target may still keep Content-Type, so a change is sent all the same. */
  if (t->target.store->lacks & LACKS_METADATA && !t->rules->changed_id.len)
    groups &= ~(unsigned)FACTS_HEADERS;
  return facts_differ(written(&t->source.facts), written(&t->target.facts), groups);
}

static bool copy_is_in_clear(const struct transfer *t) {
  return original_sse_asked(&t->source).data && !fact(&t->target, FACT_SSE).data;
}

static bool restore_would_decrypt(const struct transfer *t) {
  return original_sse_asked(&t->source).data &&
         slice_eq(fact(&t->target, FACT_ORIGINAL_SSE), SLICE_LIT(ORIGINAL_PLAIN));
}

static bool copy_lacks_checksum(const struct transfer *t) {
  return !t->copy->replica && facts_checksum(written(&t->source.facts)).value.data &&
         !facts_checksum(written(&t->target.facts)).value.data;
}

/* Only where no history has to be kept in order is an object sent again for its metadata. */
static bool may_send_again(const struct transfer *t) {
  return !t->rules->target.exact && (newest_only(t->rules) || key_is_folder(t->rules));
}

/* If this very version was sent, the target would change its metadata in the same way again. */
static bool has_own_stamp(const struct transfer *t) {
  return slice_eq(fact(&t->target, FACT_STAMP), slice_str(align_stamp(t->source.listed).text));
}

/* A copy without any tags or any metadata may be due to a target that keeps none. */
static bool target_may_lack_something(const struct transfer *t) {
  return (differing_groups(t, send_groups(t) & FACTS_TAGS) && !fact(&t->target, FACT_TAGS).len) ||
         (differing_groups(t, FACTS_HEADERS) && !facts_have_metadata(written(&t->target.facts)));
}

/* ---- amending ---- */

/* A replica gets the stricter of the two modes, and the later of the two dates. */
static void retention_write(const struct transfer *t, struct byte_writer *w) {
  const struct copy_object *source = &t->source, *target = locks_merge(t) ? &t->target : source;
  const struct slice mode =
      fact(check_is_under_compliance(target) ? target : source, FACT_LOCK_MODE);
  const bool longer = retained_until_ms(target) > retained_until_ms(source);
  xml_open(w, "Retention", XML_S3_NAMESPACE);
  if (mode.len) xml_text(w, "Mode", mode);
  if (mode.len) xml_text(w, "RetainUntilDate", fact(longer ? target : source, FACT_LOCK_UNTIL));
  xml_close(w, "Retention");
}

/* Writes one group of facts into the call or its body, and returns the subresource. */
static const char *amendment_write(const struct transfer *t, unsigned group,
                                   struct remote_call *call, struct byte_writer *w) {
  const bool held = slice_eq(fact(&t->source, FACT_HOLD), SLICE_LIT("ON"));
  const size_t headers_len = call->headers.len;
  switch (group) {
    case FACTS_TAGS:
      facts_tags_xml(written(&t->source.facts), w);
      return "tagging";
    case FACTS_RETENTION:
      retention_write(t, w);
      return "retention";
    case FACTS_HOLD:
      xml_open(w, "LegalHold", XML_S3_NAMESPACE);
      xml_text(w, "Status", slice_str(held ? "ON" : "OFF"));
      xml_close(w, "LegalHold");
      return "legal-hold";
    case FACTS_RIGHTS:
      facts_put(written(&t->source.facts), FACTS_RIGHTS, &call->headers);
      if (call->headers.len == headers_len)
        remote_call_header(call, FACT_RIGHTS, SLICE_LIT(S3_RIGHTS_PRIVATE));
      return "acl";
    default:
      facts_put(written(&t->source.facts), FACTS_ACL, &call->headers);
      if (call->headers.len == headers_len)
        remote_call_header(call, "x-amz-acl", SLICE_LIT("private"));
      return "acl";
  }
}

_waits_ bool check_amend(const struct transfer *t, unsigned group, struct remote_call *call) {
  _cleanup_(byte_writer_free) struct byte_writer body = {.max = DOCUMENT_BYTES_MAX};
  remote_call_param(call, amendment_write(t, group, call, &body), SLICE_LIT(""));
  request_set_body(call, written(&body));
  return request_send(t->target.store, REMOTE_PUT, call);
}

static enum outcome amendment_refusal(struct transfer *t, unsigned group,
                                      const struct remote_call *call) {
  if (code_is(call, "ImportConflict"))
    return explain(OUTCOME_CLIENT_CHANGE, t->why, "a client has changed %s at the target",
                   facts_group_words(group));
  if (t->copy->replica && call->status == 403)
    return request_failure(t->target.store, call, t->why);
  return explain(OUTCOME_DIFFERS, t->why,
                 "the two differ in %s, and the target refuses the change: %s",
                 facts_group_words(group), call->words);
}

/* A lock that may be outdated must not weaken the copy's, but it is better than a weaker one. */
static unsigned amendable_groups(const struct transfer *t) {
  unsigned kept = t->source.outdated;
  if (retained_until_ms(&t->source) >= retained_until_ms(&t->target) &&
      (check_is_under_compliance(&t->source) || !check_is_under_compliance(&t->target)))
    kept &= ~(unsigned)FACTS_RETENTION;
  return send_groups(t) & (FACTS_AMENDABLE | FACTS_RIGHTS) & ~kept;
}

/* A restore would take the date of an earlier write of the same bytes from such a stamp. An object
 * that has the copy's own date was restored from it. */
static bool stamp_is_outdated(const struct transfer *t) {
  const struct copy_version *v = t->source.listed, *copy = t->target.listed;
  const struct original o = original_parse(fact(&t->target, FACT_STAMP));
  return deletions_are_recorded(t->copy) && v && copy && o.time_ms && o.time_ms < v->time_ms &&
         v->time_ms != copy->time_ms && slice_eq(o.etag, v->etag);
}

static _waits_ enum outcome copy_amend(struct transfer *t) {
  bool amended = false;
  if (copy_lacks_checksum(t))
    transfer_report(t, OUTCOME_NOTE,
                    "the copy has no checksum; --verify checks whether the source's is wrong");
  /* The same bytes may have been written again with other metadata. */
  if (may_send_again(t) &&
      ((differing_groups(t, send_groups(t) & FACTS_HEADERS) && !has_own_stamp(t)) ||
       copy_is_in_clear(t) || restore_would_decrypt(t) || stamp_is_outdated(t)))
    return send_version(t);
  const unsigned groups = differing_groups(t, amendable_groups(t));
  enum outcome outcome = records_check_rights(t);
  if (!outcome) outcome = records_add_undo(t, groups);
  if (outcome) return outcome;
  for (unsigned left = groups; left; left &= left - 1) {
    REQUEST call = request_for(&t->target);
    const unsigned group = left & -left;
    send_mark_import(t, &call);
    const bool accepted = check_amend(t, group, &call);
    transfer_wrote(t, &call);
    if (call_is_silent(&call) || call.status == 404)
      return request_outcome(t->target.store, &call, t->why);
    if (!accepted) transfer_report(t, amendment_refusal(t, group, &call), t->why);
    amended |= accepted;
  }
  t->copy->progress.amended += amended;
  return OUTCOME_OK;
}

/* ---- comparing ---- */

static enum outcome metadata_compare(struct transfer *t) {
  const bool exact = t->rules->target.exact;
  const unsigned groups =
      differing_groups(t, send_groups(t) | (exact && !copy_lacks_checksum(t) ? FACTS_CHECKSUM : 0));
  char names[256];
  uint64_t size = 0;
  if (xml_number(fact(&t->target, "content-length"), INT64_MAX, &size) == 0 &&
      size != t->source.size)
    return differs_in(t, "their size");
  if (exact && !slice_eq(fact(&t->source, "etag"), fact(&t->target, "etag")))
    return differs_in(t, "their ETag");
  if (copy_is_in_clear(t)) return differs_in(t, "their encryption");
  if (!(groups & FACTS_HEADERS))
    return groups ? differs_in(t, facts_group_words(groups)) : OUTCOME_OK;
  facts_differing_headers(written(&t->source.facts), written(&t->target.facts), names,
                          sizeof names);
  /* Another store may drop or reword a header, as MinIO does with Expires. */
  if (groups == FACTS_HEADERS && !exact &&
      (!may_send_again(t) || has_own_stamp(t) || strcmp(names, "expires") == 0))
    return explain(OUTCOME_UNSUPPORTED, t->why,
                   "the target has not kept this metadata as it was sent: %s", names);
  return explain(OUTCOME_DIFFERS, t->why, "the two differ in the metadata: %s", names);
}

static _waits_ enum outcome parts_compare(struct transfer *t) {
  const struct layout *source = &t->source.layout, *target = &t->target.layout;
  enum outcome outcome = transfer_read_layout(t, &t->source);
  if (!outcome && source->count) outcome = transfer_read_layout(t, &t->target);
  if (outcome) return outcome;
  bool same = source->count == target->count;
  for (unsigned i = 0; same && i < source->count; i++)
    same = source->parts[i].size == target->parts[i].size;
  return same ? OUTCOME_OK : differs_in(t, "their parts");
}

static bool sum_ends_as(struct checksum *c, struct stated_checksum stated) {
  uint8_t sum[CHECKSUM_LEN_MAX];
  char text[CHECKSUM_TEXT_MAX + 1];
  checksum_end(c, sum);
  checksum_encode(stated.kind, sum, text);
  return slice_eq(slice_str(text), stated.value);
}

/* Not every store says whether a checksum is that of all bytes or that of the parts' checksums, so
 * one pass computes both. */
static _waits_ enum outcome checksum_verify(struct transfer *t, struct stated_checksum stated,
                                            bool *ret_right) {
  const struct layout *layout = &t->source.layout;
  _cleanup_(checksum_abort) struct checksum whole, composite;
  sum_begin(&whole, stated.kind);
  sum_begin(&composite, stated.kind);
  for (unsigned i = 0; i < MAX(layout->count, 1); i++) {
    struct checksum part, *const sums[] = {&whole, sum_begin(&part, stated.kind), nullptr};
    uint8_t sum[CHECKSUM_LEN_MAX];
    const enum outcome outcome =
        stream_sum(t, &t->source, layout->count ? &layout->parts[i] : nullptr, sums, t->why);
    checksum_end(&part, sum);
    if (outcome) return outcome;
    checksum_update(&composite, sum, checksum_len(stated.kind));
  }
  t->bytes_done -= t->source.size; /* The progress must not count a second pass over the bytes. */
  *ret_right = sum_ends_as(&whole, stated) || sum_ends_as(&composite, stated);
  return OUTCOME_OK;
}

/* An import leaves out a wrong checksum and keeps no record of that. */
static _waits_ enum outcome missing_checksum_check(struct transfer *t) {
  const struct stated_checksum stated = facts_checksum(written(&t->source.facts));
  /* A checksum of parts is wrong without parts, and cannot be verified without their sizes. */
  bool right = etag_parts(fact(&t->source, "etag")) > 0;
  if (!stated.composite || t->source.layout.count) {
    const enum outcome outcome = checksum_verify(t, stated, &right);
    if (outcome) return outcome;
  }
  if (right) return differs_in(t, "the checksum, which the copy lacks");
  transfer_report(t, OUTCOME_NOTE, "the copy has no checksum, because the source's is wrong");
  return OUTCOME_OK;
}

struct side_hash {
  struct transfer *t;
  const struct copy_object *object;
  uint8_t hash[CHECKSUM_LEN_MAX];
  enum outcome outcome;
  char why[WHY_BYTES];
};

static _waits_ void side_hash(void *arg) {
  struct side_hash *s = arg;
  struct checksum sum, *const sums[] = {sum_begin(&sum, CHECKSUM_XXHASH128), nullptr};
  s->outcome = stream_sum(s->t, s->object, nullptr, sums, s->why);
  checksum_end(&sum, s->hash);
}

/* One GET gives both the metadata and the bytes of a small object. */
static bool compares_in_memory(const struct transfer *t) {
  return t->copy->mode == COPY_COMPARE_BYTES && !t->copy->replica && t->target.listed &&
         t->target.listed->size == t->source.size && t->source.size <= SMALL_BYTES_MAX;
}

_waits_ enum outcome check_bytes(struct transfer *t) {
  if (compares_in_memory(t))
    return slice_eq(written(&t->source.bytes), written(&t->target.bytes)) ||
                   SITE_MUTANT(bytes_uncompared)
               ? OUTCOME_OK
               : differs_in(t, "their bytes");
  struct side_hash source = {t, &t->source}, target = {t, &t->target};
  struct fiber_group child = {0};
  fiber_spawn(&child, 1, side_hash, &source);
  side_hash(&target);
  fiber_join(&child);
  if (target.outcome) return explain(target.outcome, t->why, "%s", target.why);
  if (source.outcome) return explain(source.outcome, t->why, "%s", source.why);
  if (SITE_MUTANT(bytes_uncompared)) return OUTCOME_OK;
  return memcmp(source.hash, target.hash, sizeof source.hash) == 0 ? OUTCOME_OK
                                                                   : differs_in(t, "their bytes");
}

/* The plan has matched the two by their ETags, but several versions can have the same bytes. */
static bool stamp_contradicts(const struct transfer *t) {
  const struct slice stamp = fact(&t->target, FACT_STAMP);
  if (!stamp.len || !t->target.listed || t->rules->target.exact) return false;
  _cleanup_free_ char *text = xmemdup(stamp.data, stamp.len);
  struct copy_version copy = *t->target.listed;
  copy.stamp = text;
  return !align_fits(&t->plan->align.rules, t->source.listed, &copy);
}

static _waits_ enum outcome object_check(struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  const bool writes = t->copy->mode == COPY_WRITE, exact = t->rules->target.exact;
  const unsigned flags = DESCRIBE_TAGS | (compares_in_memory(t) ? DESCRIBE_BYTES : 0);
  enum outcome outcome = transfer_select(t, flags | (writes && exact ? 0 : DESCRIBE_HEAD));
  if (!outcome) outcome = transfer_describe(t, &t->target, flags | DESCRIBE_HEAD);
  /* If a listed copy has vanished, a write plans again, because it may have been the newest. */
  if (outcome == OUTCOME_NO_COPY && !(writes && t->target.listed)) return OUTCOME_MISSING;
  if (outcome) return outcome;
  /* A "null" version that no list has shown may be an earlier one. */
  if (t->copy->replica && !t->target.listed && version_is_null(v) &&
      !slice_eq(fact(&t->target, "etag"), v->etag))
    return OUTCOME_MISSING;
  if (stamp_contradicts(t))
    return explain(OUTCOME_NOT_A_COPY, t->why, "the target has another version in its place");
  if (!exact && target_may_lack_something(t)) outcome = quirks_learn(t, t->why);
  if (!outcome) outcome = deletions_revive(t);
  if (outcome) return outcome;
  if (writes) return copy_amend(t);
  outcome = metadata_compare(t);
  if (!outcome) outcome = records_check_rights(t);
  if (!outcome && exact) outcome = parts_compare(t);
  if (!outcome && copy_lacks_checksum(t)) outcome = missing_checksum_check(t);
  if (t->copy->mode != COPY_COMPARE_BYTES && !t->source.may_be_misread) return outcome;
  /* A harmless difference, such as a new tag, must not hide that the copy's bytes are lost. */
  const bool same_etag = exact && slice_eq(fact(&t->source, "etag"), fact(&t->target, "etag"));
  if (outcome && !(outcome == OUTCOME_DIFFERS && same_etag)) return outcome;
  const enum outcome of_bytes = check_bytes(t);
  t->bytes_differ = of_bytes == OUTCOME_DIFFERS;
  return of_bytes ? of_bytes : outcome;
}

_waits_ enum outcome check_copy(struct transfer *t) {
  const enum outcome outcome = t->source.listed->marker ? marker_check(t) : object_check(t);
  if (!outcome && t->result == NOT_SENT) transfer_arrived(t);
  return outcome ? outcome : hidden_check(t);
}
