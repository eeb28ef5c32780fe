/* job.c: see job.h. */
#include "server/copy/job.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct remote_call *job_address(struct job *job, struct ask *ask, enum side side) {
  struct remote_call *call = ask_prepare(ask, job->copy, side, job->key);
  const struct version *v = job->version[side] ? job->version[side] : job->version[!side];
  const bool renamed =
      side == TARGET && !job->version[TARGET] && job->null_copy[0] && version_is_null(v);
  if (traits_of(job->copy, side)->versioned)
    remote_call_param(call, "versionId", renamed ? slice_str(job->null_copy) : v->id);
  return call;
}

static void job_answered(struct ask *ask) {
  struct job *job = container_of(ask, struct job, ask);
  job->step(job);
}

void job_send(struct job *job, enum remote_method method, void (*step)(struct job *job)) {
  job->step = step;
  ask_send(&job->ask, method, job_answered);
}

void job_mark_import(const struct job *job, struct remote_call *call) {
  char text[TIME_TEXT_BYTES];
  const struct version *v = job->version[SOURCE];
  if (!traits_of(job->copy, TARGET)->exact) return;
  remote_call_header(call, "x-kofn-import-time",
                     time_text(v ? v->time_ms : env_wall_ms(job->copy->state->env), text));
  if (job->copy->replica) remote_call_header(call, "x-kofn-import-replica", SLICE_LIT("true"));
}

void job_report(struct job *job, enum copy_finding_kind kind, const char *format, ...) {
  const struct version *v = job->version[SOURCE] ? job->version[SOURCE] : job->version[TARGET];
  char words[WORDS_BYTES + 128];
  va_list args;
  va_start(args, format);
  vsnprintf(words, sizeof words, format, args);
  va_end(args);
  if (kind == COPY_FAILED) job->failed = true;
  if (kind != COPY_NOTE) job->has_finding = true;
  const struct copy_finding finding = {kind, job->key, v ? v->id : SLICE_LIT(""), words,
                                       job->denied};
  job->denied = false;
  copy_report_finding(job->copy, &finding);
}

void job_end_step(struct job *job, enum outcome outcome) {
  job->outcome = outcome;
  env_timer_start(job->copy->state->env, &job->timer, 0);
}

static bool code_in(const struct remote_call *call, const char *codes) {
  const size_t len = strlen(call->code);
  const char *at = len ? strstr(codes, call->code) : NULL;
  return at && at > codes && at[-1] == ' ' && at[len] == ' ';
}

/* Returns why the version can never be copied, or NULL. */
static const char *never_words(const struct ask *ask) {
  const struct remote_call *call = &ask->call;
  if (ask->side == SOURCE && code_in(call, " InvalidObjectState "))
    return "it lies in an archive, and must be restored first";
  if (ask->side == SOURCE && call->status == 400 && strcasestr(call->words, "encrypt"))
    return "it is encrypted with a key that only its client has (SSE-C)";
  if (ask->side == TARGET && code_in(call,
                                     " MetadataTooLarge InvalidTag KeyTooLongError EntityTooLarge "
                                     "XMinioInvalidObjectName XMinioInvalidResourceName "
                                     "InvalidObjectName "))
    return "the target cannot hold it";
  return NULL;
}

void job_report_failure(struct job *job, const struct ask *ask) {
  const struct remote_call *call = &ask->call;
  ask_words(ask, job->words);
  if (never_words(ask)) {
    job_report(job, COPY_UNSUPPORTED, "%s; %s", never_words(ask), job->words);
    return;
  }
  job->silent = remote_call_may_pass(call) && call->status == 0;
  job->denied = ask_is_denied(ask);
  job_report(job, COPY_FAILED, "%s", job->words);
}

enum outcome job_outcome(struct job *job, const struct ask *ask) {
  const struct remote_call *call = &ask->call;
  const bool whole = call->err == 0;
  ask_words(ask, job->words);
  /* What keeps a version from going beneath another usually passes. */
  if (code_in(call, " ImportConflict ") && !job->beneath.len) {
    const bool deleted =
        slice_eq(remote_call_answer(call, "x-kofn-import-result"), SLICE_LIT("client-deleted"));
    job_report(job, COPY_CONFLICT, "a client has %s at the target",
               deleted ? "deleted this version" : "written or deleted the key");
    return deleted ? STEP_DONE : STEP_STOP;
  }
  if (never_words(ask)) {
    job_report_failure(job, ask);
    return STEP_DONE;
  }
  if (ask->side == TARGET && job->checksum_is_spare && !job->copy->replica &&
      (code_in(call, " BadDigest ") ||
       (call->status == 400 && strcasestr(call->words, "checksum"))))
    return STEP_RESEND;
  if (code_in(call, " BadDigest XAmzContentChecksumMismatch ")) {
    snprintf(job->words, sizeof job->words, "its bytes do not match the source's ETag or checksum");
    return STEP_SUSPECT;
  }
  if (whole && call->status == 404 && !code_in(call, " NoSuchBucket "))
    return ask->side == SOURCE ? STEP_SUSPECT : STEP_AGAIN;
  if (remote_call_may_pass(call) && (call->once || call->streamed)) return STEP_AGAIN;
  job_report_failure(job, ask);
  return STEP_STOP;
}

void job_fail_step(struct job *job) {
  job_end_step(job, job_outcome(job, &job->ask));
}

void job_show_bytes(struct job *job, uint64_t done) {
  if (done <= job->bytes_shown) return;
  job->copy->progress.bytes_done += done - job->bytes_shown;
  job->bytes_shown = done;
}

bool job_key_is_unfit(const struct job *job) {
  return traits_of(job->copy, TARGET)->minio && job->key.data[0] == '/';
}

bool job_refuses_key(struct job *job) {
  if (!job_key_is_unfit(job)) return false;
  job_report(job, COPY_UNSUPPORTED, "the target cannot hold it; MinIO drops a key's leading slash");
  return true;
}

bool job_key_is_folder(const struct job *job) {
  const struct store_traits *target = traits_of(job->copy, TARGET);
  return target->minio && target->versioned && job->key.data[job->key.len - 1] == '/';
}

void job_leave_out(struct job *job) {
  job->versions_left_out++;
  job->bytes_left_out += job->version[SOURCE]->size;
}

struct slice job_fact(const struct job *job, enum side side, const char *name) {
  return remote_headers_find(written(&job->facts[side]), name);
}

struct copy_candidate job_candidate(const struct job *job) {
  const struct version *v = job->version[SOURCE];
  return (struct copy_candidate){
      job->key, v->id, v->time_ms, v->marker, job_fact(job, SOURCE, FACT_TAGS), v->etag};
}

void layout_free(struct layout *layout) {
  for (unsigned i = 0; i < layout->count; i++) {
    free(layout->parts[i].checksum);
    free(layout->parts[i].etag);
  }
  free(layout->parts);
  *layout = (struct layout){NULL, 0};
}

void job_clear(struct job *job) {
  for (enum side side = SOURCE; side <= TARGET; side++) {
    job->version[side] = NULL;
    byte_writer_free(&job->facts[side]);
    job->facts[side] = (struct byte_writer){NULL};
    layout_free(&job->layout[side]);
  }
  job->checksum_is_spare = false;
  job->checksum_refusals = 0;
  job->beneath = (struct slice){0};
  byte_writer_free(&job->bytes);
  remote_call_reset(&job->ask.call);
}
