/* describe.c: see describe.h.
 *
 *   HEAD or GET -> the tags, unless they are listed or there are none -> the ACL */
#include "server/copy/describe.h"

#include <stdio.h>

#include "server/copy/write.h"
#include "server/xml/read.h"

static bool has_no_such_thing(const struct remote_call *call) {
  return call->err == 0 &&
         (call->status == 501 || call->status == 405 || strcmp(call->code, "NoSuchTagSet") == 0);
}

static void describe_end(struct job *job) {
  if (job->side == SOURCE && job->copy->key_used && job_fact(job, SOURCE, FACT_SSE).data)
    job->copy->key_used(job->copy, write_key_name(job));
  if (!job->facts[job->side].failed) {
    job->then(job);
    return;
  }
  job_report(job, COPY_FAILED, "its metadata is too long");
  job_end_step(job, STEP_STOP);
}

static void acl_read(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  if (has_no_such_thing(call) && job->side == SOURCE)
    job->copy->state->traits[SOURCE].acls = false;
  else if (!remote_call_ok(call) ||
           !facts_add_acl_xml(&job->facts[job->side], written(&call->answer))) {
    job_fail_step(job);
    return;
  }
  describe_end(job);
}

static void acl_ask(struct job *job) {
  if (!(job->wanted & DESCRIBE_TAGS) || !traits_of(job->copy, SOURCE)->acls) {
    describe_end(job);
    return;
  }
  remote_call_param(job_address(job, &job->ask, job->side), "acl", SLICE_LIT(""));
  job_send(job, REMOTE_GET, acl_read);
}

static void tags_read(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  if (has_no_such_thing(call) ||
      (remote_call_ok(call) && facts_add_tags_xml(&job->facts[job->side], written(&call->answer))))
    acl_ask(job);
  else
    job_fail_step(job);
}

static void tags_ask(struct job *job) {
  const struct store_traits *traits = traits_of(job->copy, job->side);
  const struct version *v = job->version[job->side];
  const struct slice count = remote_call_answer(&job->ask.call, "x-amz-tagging-count");
  const bool counts = !job->ask.call.head_only || traits->kofn || traits->minio;
  const bool none = count.data ? slice_eq(count, SLICE_LIT("0")) : counts;
  if (v && v->facts.data && remote_headers_find(v->facts, FACT_TAGS).data) {
    facts_put(v->facts, FACTS_TAGS, &job->facts[job->side]);
  } else if (!none && job->wanted & DESCRIBE_TAGS) {
    remote_call_param(job_address(job, &job->ask, job->side), "tagging", SLICE_LIT(""));
    job_send(job, REMOTE_GET, tags_read);
    return;
  }
  acl_ask(job);
}

/* An id other than "null" always names the same bytes. */
static bool is_as_listed(const struct job *job) {
  const struct version *v = job->version[SOURCE];
  const struct remote_call *call = &job->ask.call;
  uint64_t size = call->answer.len;
  if (call->head_only &&
      xml_number(remote_call_answer(call, "content-length"), INT64_MAX, &size) < 0)
    size = v->size;
  return size == v->size &&
         (!version_is_null(v) || slice_eq(job_fact(job, SOURCE, "etag"), v->etag));
}

static bool is_as_guessed(const struct job *job) {
  const struct version *v = job->version[SOURCE];
  const struct remote_call *call = &job->ask.call;
  const struct slice id = remote_call_answer(call, "x-amz-version-id");
  uint64_t time_ms;
  return remote_call_ok(call) && slice_eq(id.len ? id : SLICE_LIT("null"), v->id) &&
         xml_number(remote_call_answer(call, COPY_TIME_HEADER), INT64_MAX, &time_ms) == 0 &&
         time_ms == v->time_ms;
}

static void head_read(struct job *job) {
  struct remote_call *call = &job->ask.call;
  struct slice lines = written(&call->answer_headers);
  if (job->guessed && job->side == SOURCE && !is_as_guessed(job)) {
    job_end_step(job, STEP_AGAIN);
    return;
  }
  if (job->wanted & DESCRIBE_ABSENT && call->status == 404) {
    job->then(job);
    return;
  }
  if (call->head_only && call->err == 0 && (call->status == 400 || call->status == 403)) {
    /* Only the answer to a GET says why. */
    remote_call_header(job_address(job, &job->ask, job->side), "range", SLICE_LIT("bytes=0-0"));
    job_send(job, REMOTE_GET, job_fail_step);
    return;
  }
  if (!remote_call_ok(call) && call->err != ERR_TOO_LARGE) {
    job_fail_step(job);
    return;
  }
  for (struct slice name, value; remote_headers_next(&lines, &name, &value);)
    facts_add(&job->facts[job->side], name, value);
  if (call->err < 0 || (job->side == SOURCE && !is_as_listed(job))) {
    snprintf(job->words, sizeof job->words,
             "the source's list does not say what a read of it says");
    job_end_step(job, STEP_SUSPECT);
    return;
  }
  if (!call->head_only) {
    job->copy->progress.bytes_moved += call->answer.len;
    job->bytes = call->answer;
    call->answer = (struct byte_writer){NULL};
  }
  tags_ask(job);
}

void describe(struct job *job, enum side side, unsigned wanted, void (*then)(struct job *job)) {
  const struct version *v = job->version[side];
  const bool listed = v && v->facts.data;
  job->side = side;
  job->wanted = wanted;
  job->then = then;
  job->facts[side].len = 0;
  if (listed && remote_headers_find(v->facts, FACT_SSE_C).data) {
    job_report(job, COPY_UNSUPPORTED,
               "it is encrypted with a key that only its client has (SSE-C)");
    job_end_step(job, STEP_DONE);
  } else if (listed && !(wanted & DESCRIBE_HEAD)) {
    facts_put(v->facts, ~0u, &job->facts[side]);
    describe_end(job);
  } else {
    const bool small = wanted & DESCRIBE_BYTES && v && v->size <= SMALL_BYTES_MAX;
    struct remote_call *call = job->guessed && side == SOURCE
                                   ? ask_prepare(&job->ask, job->copy, side, job->key)
                                   : job_address(job, &job->ask, side);
    call->answer_bytes_max = SMALL_BYTES_MAX;
    remote_call_header(call, "x-amz-checksum-mode", SLICE_LIT("ENABLED"));
    job_send(job, small ? REMOTE_GET : REMOTE_HEAD, head_read);
  }
}

static bool is_unwanted(const struct job *job) {
  struct copy *copy = job->copy;
  const struct version *v = job->version[SOURCE];
  const struct copy_candidate candidate = job_candidate(job);
  if (copy->replica && (v->replica || slice_eq(job_fact(job, SOURCE, "x-amz-replication-status"),
                                               SLICE_LIT("REPLICA"))))
    return true;
  return (v->marker && copy->skip_markers) || (copy->wanted && !copy->wanted(copy, &candidate));
}

bool describe_is_unwanted(struct job *job) {
  const bool unwanted = is_unwanted(job);
  if (unwanted) job_leave_out(job);
  return unwanted;
}
