/* write.c: see write.h. */
#include "server/copy/write.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/copy/format/align.h"

static bool is_kms(const struct job *job) {
  return slice_starts_with(job_fact(job, SOURCE, FACT_SSE), SLICE_LIT("aws:kms"));
}

bool write_etag_digest(const struct job *job, uint8_t ret_md5[MD5_LEN]) {
  return !is_kms(job) && etag_digest(job_fact(job, SOURCE, "etag"), ret_md5);
}

/* MinIO's CopyObject keeps the checksum of an upload's parts on a copy that has no parts. Any other
 * wrong checksum shows in the target's refusals, of which one may be due to a bad transfer. */
static bool checksum_is_wrong(const struct job *job) {
  return job->checksum_refusals >= 2 || (facts_checksum(written(&job->facts[SOURCE])).composite &&
                                         !etag_parts(job_fact(job, SOURCE, "etag")));
}

struct stated_checksum write_checksum(const struct job *job) {
  if (!traits_of(job->copy, TARGET)->exact || checksum_is_wrong(job))
    return (struct stated_checksum){.composite = false};
  return facts_checksum(written(&job->facts[SOURCE]));
}

unsigned write_groups(const struct job *job) {
  const struct copy *copy = job->copy;
  const struct store_traits *target = traits_of(copy, TARGET);
  unsigned groups = FACTS_HEADERS | FACTS_TAGS;
  if (target->exact) groups |= FACTS_CLASS;
  if (traits_of(copy, SOURCE)->acls) groups |= FACTS_ACL;
  if (!(copy->replica || copy->fits_target) || target->locks)
    groups |= FACTS_RETENTION | FACTS_HOLD;
  /* Other stores refuse a date that has passed, or that passes on the way. */
  if (!target->exact && facts_retained_until_ms(written(&job->facts[SOURCE])) <=
                            env_wall_ms(copy->state->env) + copy->state->clock_slack_ms)
    groups &= ~(unsigned)FACTS_RETENTION;
  return groups;
}

struct slice write_key_name(const struct job *job) {
  struct slice id = job_fact(job, SOURCE, FACT_KMS_KEY);
  if (!slice_starts_with(id, SLICE_LIT("arn:"))) return id;
  size_t at = id.len;
  while (id.data[at - 1] != ':' && id.data[at - 1] != '/') at--;
  return slice_of(id.data + at, id.len - at);
}

void write_describe(const struct job *job, struct remote_call *call) {
  const bool exact = traits_of(job->copy, TARGET)->exact;
  const struct slice key = write_key_name(job), redirect = job_fact(job, SOURCE, FACT_REDIRECT);
  facts_put(written(&job->facts[SOURCE]), write_groups(job), &call->headers);
  if (redirect.data && !exact) remote_call_header(call, FACT_REDIRECT, redirect);
  if (!job_fact(job, SOURCE, FACT_SSE).data) return;
  remote_call_header(call, FACT_SSE, slice_str(exact && is_kms(job) ? "aws:kms" : "AES256"));
  if (exact && is_kms(job) && key.len && key.len < sizeof job->copy->state->unknown_key &&
      !slice_eq(key, slice_str(job->copy->state->unknown_key)))
    remote_call_header(call, FACT_KMS_KEY, key);
}

struct slice write_version_id(const struct job *job, char room[WRITE_ID_BYTES]) {
  const struct version *v = job->version[SOURCE];
  if (job->hidden_ms) { /* Without an id of its own, a kofn would say that it has the version. */
    snprintf(room, WRITE_ID_BYTES, ALIGN_NULL_PREFIX "%" PRIu64 "-%" PRIu64, v->time_ms,
             job->hidden_ms);
    return slice_str(room);
  }
  if (!job->null_is_kept || !version_is_null(v)) return v->id;
  snprintf(room, WRITE_ID_BYTES, ALIGN_NULL_PREFIX "%" PRIu64, v->time_ms);
  return slice_str(room);
}

void write_identify(const struct job *job, struct remote_call *call, bool with_etag) {
  const struct store_traits *target = traits_of(job->copy, TARGET);
  const struct slice etag = job_fact(job, SOURCE, "etag");
  char room[WRITE_ID_BYTES];
  job_mark_import(job, call);
  call->once = !target->exact && target->versioned; /* A repetition would be another version. */
  if (!target->exact) return;
  if (job->version[SOURCE] && (!newest_only(job->copy) || job->hidden_ms))
    remote_call_header(call, "x-kofn-import-version-id", write_version_id(job, room));
  if (job->beneath.len) remote_call_header(call, "x-kofn-import-beneath", job->beneath);
  if (with_etag && etag.len) remote_call_header(call, "x-kofn-import-etag", etag);
}

/* An object whose key the target lacks gets the target's first key. */
enum outcome write_judge(struct job *job, const struct ask *ask) {
  struct copy_state *s = job->copy->state;
  const struct slice key = write_key_name(job);
  if (strcmp(ask->call.code, "KMS.NotFoundException") != 0 || !key.len)
    return job_outcome(job, ask);
  snprintf(s->unknown_key, sizeof s->unknown_key, "%.*s", (int)key.len, key.data);
  ask_words(ask, job->words);
  return STEP_AGAIN;
}

void write_committed(struct job *job, const struct remote_call *call) {
  struct copy *copy = job->copy;
  const struct copy_candidate version = job_candidate(job);
  job->wrote = true;
  job->is_written = true;
  job->was_present =
      slice_eq(remote_call_answer(call, "x-kofn-import-result"), SLICE_LIT("present"));
  if (!job->was_present) {
    copy->progress.versions_copied++;
    copy->progress.bytes_copied += job->version[SOURCE]->size;
  }
  if (traits_of(copy, TARGET)->exact && job_fact(job, SOURCE, FACT_REDIRECT).data)
    job_report(job, COPY_NOTE, "its website redirect is left out");
  if (traits_of(copy, TARGET)->exact && checksum_is_wrong(job))
    job_report(job, COPY_NOTE,
               "its checksum at the source is not that of its bytes, and is left out");
  if (copy->arrived) copy->arrived(copy, &version);
}
