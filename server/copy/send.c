/* send.c: see send.h.
 *
 *   describe -> [see whether the target encrypts] -> one PUT from memory, a stream, or parts.c
 *
 * The source's ETag or checksum travels with the PUT, so the target itself refuses wrong bytes. */
#include "server/copy/send.h"

#include <stdlib.h>

#include "server/copy/describe.h"
#include "server/copy/layout.h"
#include "server/copy/parts.h"
#include "server/copy/pump.h"
#include "server/copy/uploads.h"
#include "server/copy/write.h"

struct stream {
  struct pump pump;
  struct checksum md5;
};

/* ---- in one piece ---- */

/* Returns false if the request still lacks a Content-MD5. */
static bool put_prepare(struct job *job, struct ask *ask, const uint8_t *md5) {
  struct remote_call *call = ask_prepare(ask, job->copy, TARGET, job->key);
  const struct stated_checksum checksum = write_checksum(job);
  uint8_t stated[MD5_LEN];
  char text[CHECKSUM_TEXT_MAX + 1];
  const bool is_md5 = write_etag_digest(job, stated);
  job->checksum_is_spare = is_md5 && checksum.value.data;
  write_describe(job, call);
  write_identify(job, call, !is_md5);
  if (checksum.value.data) remote_call_header(call, checksum_header(checksum.kind), checksum.value);
  if (is_md5) md5 = stated;
  if (!md5) return false;
  base64_encode(md5, MD5_LEN, text);
  remote_call_header(call, "content-md5", slice_str(text));
  return true;
}

static void put_answered(struct job *job) {
  if (remote_call_ok(&job->ask.call)) write_committed(job, &job->ask.call);
  job_end_step(job, remote_call_ok(&job->ask.call) ? STEP_DONE : write_judge(job, &job->ask));
}

static void stream_ended(struct pump *pump) {
  struct job *job = pump->job;
  if (!pump->failed) write_committed(job, &pump->put.call);
  job_end_step(job, !pump->failed                ? STEP_DONE
                    : pump->failed == &pump->put ? write_judge(job, &pump->put)
                                                 : pump_judge(pump));
  pump_free(pump);
  free(container_of(pump, struct stream, pump));
}

static void stream_summed(struct pump *pump) {
  uint8_t md5[MD5_LEN];
  checksum_end(TAKE(pump->sums[0]), md5);
  if (pump->failed) {
    stream_ended(pump);
    return;
  }
  put_prepare(pump->job, &pump->put, md5);
  pump->done = stream_ended;
  pump_start(pump);
}

static void stream_begin(struct job *job) {
  struct stream *s = calloc(1, sizeof *s);
  if (!s) {
    job_report(job, COPY_FAILED, "there is not enough memory");
    job_end_step(job, STEP_STOP);
    return;
  }
  s->pump.job = job;
  s->pump.length = job->version[SOURCE]->size;
  s->pump.done = stream_ended;
  if (!put_prepare(job, &s->pump.put, NULL) && !traits_of(job->copy, TARGET)->exact &&
      checksum_begin(&s->md5, CHECKSUM_MD5) == 0) {
    s->pump.sums[0] = &s->md5;
    s->pump.done = stream_summed;
  }
  pump_start(&s->pump);
}

static void object_send(struct job *job) {
  const uint64_t size = job->version[SOURCE]->size;
  if (etag_parts(job_fact(job, SOURCE, "etag")) || size > PUT_BYTES_MAX) {
    layout_read(job, SOURCE, parts_send);
  } else if (size > SMALL_BYTES_MAX) {
    stream_begin(job);
  } else {
    const bool summed = put_prepare(job, &job->ask, NULL);
    job->ask.call.body = written(&job->bytes);
    if (!summed) ask_sum_body(&job->ask);
    job_send(job, REMOTE_PUT, put_answered);
  }
}

/* ---- whether the target encrypts ----
 *
 * A store may ignore the header and keep the object in clear. So before the first encrypted object
 * it gets a part of one byte, in an upload that is aborted, and must say that it has encrypted it.
 * job->state is that upload's id. */

static void trial_ended(void *arg) {
  struct job *job = arg;
  if (job->copy->state->encrypts)
    object_send(job);
  else
    job_end_step(job, job->outcome);
}

/* The request that created the upload may have been repeated. */
static void trial_aborted(struct job *job) {
  free(TAKE(job->state));
  uploads_abort(job->copy, job->key, false, trial_ended, job);
}

static void trial_sent(struct job *job) {
  job->outcome = STEP_STOP;
  if (!remote_call_ok(&job->ask.call)) {
    job->outcome = job_outcome(job, &job->ask);
  } else if (remote_call_answer(&job->ask.call, FACT_SSE).len) {
    job->copy->state->encrypts = true;
  } else {
    job->denied = true;
    job_report(job, COPY_FAILED, "it is encrypted, and the target would keep it in clear");
  }
  parts_address(job, &job->ask, job->state, 0);
  job->ask.cleans_up = true;
  job_send(job, REMOTE_DELETE, trial_aborted);
}

static void trial_created(struct job *job) {
  job->state = parts_upload_id(&job->ask.call);
  if (!job->state) {
    job_fail_step(job);
    return;
  }
  parts_address(job, &job->ask, job->state, 1)->body = SLICE_LIT("0");
  ask_sum_body(&job->ask);
  job_send(job, REMOTE_PUT, trial_sent);
}

static void object_described(struct job *job) {
  if (describe_is_unwanted(job) || job_refuses_key(job)) {
    job_end_step(job, STEP_DONE);
  } else if (!job_fact(job, SOURCE, FACT_SSE).data || traits_of(job->copy, TARGET)->exact ||
             job->copy->state->encrypts) {
    object_send(job);
  } else {
    remote_call_header(parts_address(job, &job->ask, NULL, 0), FACT_SSE, SLICE_LIT("AES256"));
    job_send(job, REMOTE_POST, trial_created);
  }
}

void send_version(struct job *job) {
  if (!job->version[SOURCE]->marker) {
    describe(job, SOURCE, DESCRIBE_HEAD | DESCRIBE_BYTES | DESCRIBE_TAGS, object_described);
  } else if (describe_is_unwanted(job) || job_refuses_key(job)) {
    job_end_step(job, STEP_DONE);
  } else {
    write_identify(job, ask_prepare(&job->ask, job->copy, TARGET, job->key), false);
    job_send(job, REMOTE_DELETE, put_answered);
  }
}

void send_again(struct job *job) {
  job->checksum_refusals++;
  job->checksum_is_spare = false;
  layout_free(&job->layout[SOURCE]);
  byte_writer_free(&job->bytes);
  send_version(job);
}

/* ---- deletions ---- */

/* An import may leave a version that is locked. A replica's DELETE is owed until it has arrived. */
static void deletion_answered(struct job *job) {
  const bool deleted = remote_call_ok(&job->ask.call);
  job->copy->progress.deleted += deleted;
  if (job->ask.call.status == 403 && !job->copy->replica) {
    job_report(job, COPY_EXTRA, "it is gone from the source, but %s", job->ask.call.words);
    job_end_step(job, STEP_DONE);
    return;
  }
  job_end_step(job, deleted ? STEP_DONE : job_outcome(job, &job->ask));
}

/* A list may be old, or may hide a key, as MinIO's hides a/b behind a. */
static void deletion_confirmed(struct job *job) {
  struct copy *copy = job->copy;
  const struct remote_call *call = &job->ask.call;
  const struct version *v = job->version[TARGET];
  const struct copy_candidate marker = {
      job->key, v->id, env_wall_ms(copy->state->env), true,
      .hides = {v->time_ms, traits_of(copy, TARGET)->exact, v->imported}};
  if (call->status != 404) {
    const bool there = remote_call_ok(call) || call->status == 400 || call->status == 405;
    job_end_step(job, there ? STEP_DONE : job_outcome(job, &job->ask));
  } else if (copy->replica &&
             (copy->skip_markers || (copy->wanted && !copy->wanted(copy, &marker)))) {
    job_end_step(job, STEP_DONE);
  } else if (!copy->deletes || copy->mode != COPY_WRITE) {
    job_report(job, COPY_EXTRA, "it is gone from the source");
    job_end_step(job, STEP_DONE);
  } else {
    if (newest_only(copy))
      write_identify(job, ask_prepare(&job->ask, copy, TARGET, job->key), false);
    else
      job_mark_import(job, job_address(job, &job->ask, TARGET));
    job_send(job, REMOTE_DELETE, deletion_answered);
  }
}

void send_deletion(struct job *job) {
  job_address(job, &job->ask, SOURCE);
  job_send(job, REMOTE_HEAD, deletion_confirmed);
}
