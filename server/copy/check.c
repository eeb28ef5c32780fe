/* check.c: see check.h.
 *
 *   describe both -> amend tags, ACL and lock, one by one
 *                 -> or compare the facts -> the parts -> a hash of each side's bytes */
#include "server/copy/check.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/copy/describe.h"
#include "server/copy/late.h"
#include "server/copy/layout.h"
#include "server/copy/pump.h"
#include "server/copy/send.h"
#include "server/copy/write.h"
#include "server/http/http.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define AMENDABLE (FACTS_TAGS | FACTS_RETENTION | FACTS_HOLD | FACTS_ACL)
#define DOCUMENT_BYTES_MAX (256u << 10)

struct reading {
  struct {
    struct pump pump;
    struct checksum sum;
  } sides[2];
  unsigned running;
};

/* ---- counting ---- */

static void count_described(struct job *job) {
  const struct slice class = job->version[SOURCE]->class;
  job->copy->progress.encrypted += job_fact(job, SOURCE, FACT_SSE).data != NULL;
  if ((slice_eq(class, SLICE_LIT("GLACIER")) || slice_eq(class, SLICE_LIT("DEEP_ARCHIVE"))) &&
      !job_fact(job, SOURCE, "x-amz-restore").data)
    job_report(job, COPY_UNSUPPORTED, "it lies in an archive, and must be restored first");
  else if (!class_is_known(class))
    job_report(job, COPY_NOTE, "it lies in the tier %.*s, and will lie in the bucket's pool",
               (int)MIN(class.len, 64), class.data);
  if (job_fact(job, SOURCE, FACT_REDIRECT).data)
    job_report(job, COPY_NOTE, "its website redirect will be left out");
  job_end_step(job, STEP_DONE);
}

void check_count(struct job *job) {
  if (job->version[SOURCE]->marker)
    job_end_step(job, STEP_DONE);
  else
    describe(job, SOURCE, 0, count_described);
}

/* ---- what is missing ---- */

static void missing_described(struct job *job) {
  if (!describe_is_unwanted(job) && !job_refuses_key(job))
    job_report(job, COPY_MISSING, "%s",
               job->copy->mode == COPY_WRITE
                   ? "the target lacks it but has newer versions, beneath which none can be put"
                   : "the target lacks it");
  job_end_step(job, STEP_DONE);
}

void check_missing(struct job *job) {
  job->is_late = late_is_possible(job->copy);
  /* Another store may have let its old versions expire. */
  if (job->is_late || (job->copy->replica && job->copy->mode == COPY_WRITE && !job->of_change))
    job_end_step(job, STEP_DONE);
  else if (job->version[SOURCE]->marker)
    missing_described(job);
  else
    describe(job, SOURCE, job->copy->wanted ? DESCRIBE_TAGS : 0, missing_described);
}

static void unkept_described(struct job *job) {
  if (!describe_is_unwanted(job) && !job_refuses_key(job))
    job_report(job, COPY_UNSUPPORTED,
               "the target cannot hold all its versions; of a key that ends in a slash, MinIO "
               "keeps one object and no delete marker");
  job_end_step(job, STEP_DONE);
}

void check_unkept(struct job *job) {
  if (job->version[SOURCE]->marker)
    unkept_described(job);
  else
    describe(job, SOURCE, job->copy->wanted ? DESCRIBE_TAGS : 0, unkept_described);
}

/* One new version is sent without this look, which costs a round trip. */
bool check_may_be_hidden(const struct job *job, uint64_t versions) {
  return job->copy->replica && traits_of(job->copy, TARGET)->minio && !job_key_is_unfit(job) &&
         memchr(job->key.data, '/', job->key.len) && job->key.data[job->key.len - 1] != '/' &&
         !(job->of_change && versions == 1);
}

/* An ETag need not survive the copying, so a copy that is clearly younger counts too. */
static bool hidden_is_outdated(const struct job *job) {
  const struct remote_call *call = &job->ask.call;
  const struct version *v = job->version[SOURCE];
  uint64_t time_ms;
  return !slice_eq(etag_bare(remote_call_answer(call, "etag")), v->etag) &&
         http_date_parse(remote_call_answer(call, "last-modified"), &time_ms) == 0 &&
         time_ms < v->time_ms + job->copy->state->clock_slack_ms;
}

/* Without a list, nothing tells which versions the target has. Only an overwrite can go on. */
static void hidden_answered(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  if (remote_call_ok(call) || remote_call_answer(call, "x-amz-delete-marker").len) {
    job_report(job, COPY_UNSUPPORTED,
               "the target cannot hold it; MinIO lists no key a/b while it has the key a, so no "
               "import would bring it back");
    if (job->copy->mode == COPY_WRITE && newest_only(job->copy) && hidden_is_outdated(job))
      send_version(job);
    else
      job_end_step(job, STEP_STOP);
  } else if (call->status != 404) {
    job_fail_step(job);
  } else if (job->copy->mode == COPY_WRITE) {
    send_version(job);
  } else {
    check_missing(job);
  }
}

void check_hidden(struct job *job) {
  ask_prepare(&job->ask, job->copy, TARGET, job->key);
  job_send(job, REMOTE_HEAD, hidden_answered);
}

static void pair_agrees(struct job *job) {
  const struct copy_candidate version = job_candidate(job);
  if (job->copy->arrived) job->copy->arrived(job->copy, &version);
  job_end_step(job, STEP_DONE);
}

static void pair_differs(struct job *job, const char *in) {
  job_report(job, COPY_DIFFERS, "the two differ in %s", in);
  job_end_step(job, STEP_DONE);
}

static bool is_under_compliance(const struct job *job, enum side side) {
  return slice_eq(job_fact(job, side, FACT_LOCK_MODE), SLICE_LIT("COMPLIANCE")) &&
         facts_retained_until_ms(written(&job->facts[side])) > env_wall_ms(job->copy->state->env);
}

/* A replica keeps a lock that is longer or stricter than the source's. */
static unsigned pair_differences(const struct job *job, unsigned groups) {
  const struct slice source = written(&job->facts[SOURCE]), target = written(&job->facts[TARGET]);
  const bool stricter = is_under_compliance(job, SOURCE) && !is_under_compliance(job, TARGET);
  /* Some stores keep only whole seconds. */
  const uint64_t unit = traits_of(job->copy, TARGET)->exact ? 1 : 1000;
  if (job->copy->replica && !stricter &&
      facts_retained_until_ms(source) / unit <= facts_retained_until_ms(target) / unit)
    groups &= ~(unsigned)FACTS_RETENTION;
  return facts_differ(source, target, groups);
}

static bool copy_is_in_clear(const struct job *job) {
  return job_fact(job, SOURCE, FACT_SSE).data && !job_fact(job, TARGET, FACT_SSE).data;
}

/* ---- amending ---- */

/* A replica gets the stricter of the two modes, and the later of the two dates. */
static void retention_write(const struct job *job, struct byte_writer *w) {
  const bool replica = job->copy->replica;
  const bool longer = facts_retained_until_ms(written(&job->facts[TARGET])) >
                      facts_retained_until_ms(written(&job->facts[SOURCE]));
  const struct slice mode =
      job_fact(job, replica && is_under_compliance(job, TARGET) ? TARGET : SOURCE, FACT_LOCK_MODE);
  const struct slice until = job_fact(job, replica && longer ? TARGET : SOURCE, FACT_LOCK_UNTIL);
  xml_open(w, "Retention", XML_S3_NAMESPACE);
  if (mode.len) xml_text(w, "Mode", mode);
  if (mode.len) xml_text(w, "RetainUntilDate", until);
  xml_close(w, "Retention");
}

/* Prepares job->ask to amend one group of facts. */
static void amend_prepare(struct job *job, unsigned group) {
  struct remote_call *call = job_address(job, &job->ask, TARGET);
  struct byte_writer *w = &job->bytes;
  const struct slice facts = written(&job->facts[SOURCE]);
  const char *resource = "acl";
  byte_writer_free(w);
  *w = (struct byte_writer){.max = DOCUMENT_BYTES_MAX};
  if (group == FACTS_TAGS) {
    resource = "tagging";
    facts_tags_xml(facts, w);
  } else if (group == FACTS_RETENTION) {
    resource = "retention";
    retention_write(job, w);
  } else if (group == FACTS_HOLD) {
    resource = "legal-hold";
    xml_open(w, "LegalHold", XML_S3_NAMESPACE);
    xml_text(w, "Status",
             slice_str(slice_eq(job_fact(job, SOURCE, FACT_HOLD), SLICE_LIT("ON")) ? "ON" : "OFF"));
    xml_close(w, "LegalHold");
  } else {
    facts_put(facts, FACTS_ACL, &call->headers);
    if (!call->headers.len) remote_call_header(call, "x-amz-acl", SLICE_LIT("private"));
  }
  remote_call_param(call, resource, SLICE_LIT(""));
  call->body = written(w);
  ask_sum_body(&job->ask);
  job_mark_import(job, call);
}

/* job->wanted holds the groups that are left, and the lowest of them is being amended. */
static void amend_answered(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  if (!remote_call_ok(call) &&
      (remote_call_may_pass(call) || call->err < 0 || call->status == 404)) {
    job_fail_step(job);
    return;
  }
  if (strcmp(call->code, "ImportConflict") == 0)
    job_report(job, COPY_CONFLICT, "a client has changed %s at the target",
               facts_group_words(job->wanted));
  else if (job->copy->replica && call->status == 403)
    job_report_failure(job, &job->ask);
  else if (!remote_call_ok(call))
    job_report(job, COPY_DIFFERS, "the two differ in %s, and the target refuses the change: %s",
               facts_group_words(job->wanted), call->words);
  job->wanted &= job->wanted - 1;
  if (job->wanted) {
    amend_prepare(job, job->wanted & -job->wanted);
    job_send(job, REMOTE_PUT, amend_answered);
    return;
  }
  job->copy->progress.amended += remote_call_ok(call);
  pair_agrees(job);
}

static void pair_amend(struct job *job) {
  /* Without ids and times, only the metadata shows that the same bytes were written again. */
  if (!traits_of(job->copy, TARGET)->exact && (newest_only(job->copy) || job_key_is_folder(job)) &&
      (pair_differences(job, FACTS_HEADERS) || copy_is_in_clear(job))) {
    send_version(job);
    return;
  }
  job->wanted = pair_differences(job, write_groups(job) & AMENDABLE);
  if (!job->wanted) {
    pair_agrees(job);
    return;
  }
  amend_prepare(job, job->wanted & -job->wanted);
  job_send(job, REMOTE_PUT, amend_answered);
}

/* ---- comparing the bytes ---- */

static void bytes_read(struct pump *pump) {
  struct job *job = pump->job;
  struct reading *r = job->state;
  uint8_t sums[2][CHECKSUM_LEN_MAX] = {{0}};
  struct pump *failed = NULL;
  if (--r->running > 0) return;
  for (enum side side = SOURCE; side <= TARGET; side++) {
    checksum_end(&r->sides[side].sum, sums[side]);
    if (r->sides[side].pump.failed) failed = &r->sides[side].pump;
  }
  if (failed)
    job_end_step(job, pump_judge(failed));
  else if (memcmp(sums[SOURCE], sums[TARGET], CHECKSUM_LEN_MAX) != 0)
    pair_differs(job, "their bytes");
  else
    pair_agrees(job);
  pump_free(&r->sides[SOURCE].pump);
  pump_free(&r->sides[TARGET].pump);
  free(r);
}

static void bytes_compare(struct job *job) {
  struct reading *r = job->state = calloc(1, sizeof *r);
  if (!r || checksum_begin(&r->sides[SOURCE].sum, CHECKSUM_XXHASH128) < 0 ||
      checksum_begin(&r->sides[TARGET].sum, CHECKSUM_XXHASH128) < 0) {
    if (r) checksum_abort(&r->sides[SOURCE].sum);
    free(r);
    job_report(job, COPY_FAILED, "there is not enough memory");
    job_end_step(job, STEP_STOP);
    return;
  }
  r->running = 2;
  for (enum side side = SOURCE; side <= TARGET; side++) {
    r->sides[side].pump = (struct pump){.job = job,
                                        .side = side,
                                        .length = job->version[SOURCE]->size,
                                        .sums = {&r->sides[side].sum},
                                        .done = bytes_read};
    pump_start(&r->sides[side].pump);
  }
}

static void facts_agree(struct job *job) {
  if (job->copy->mode == COPY_COMPARE_BYTES)
    bytes_compare(job);
  else
    pair_agrees(job);
}

/* ---- a checksum that the copy lacks ---- */

/* An import leaves out a wrong checksum and keeps no record of that, so a comparison computes it
 * from the source's bytes. Not every store says whether it is that of all bytes or that of the
 * parts' checksums, so one pass computes both. */
struct summing {
  struct job *job;
  struct stated_checksum stated;
  struct checksum whole, part, composite;
  struct pump pump;
  unsigned parts_done;
};

static void lost_checksum_judge(struct job *job, bool is_wrong) {
  if (is_wrong) {
    job_report(job, COPY_NOTE, "the copy has no checksum, because the source's is wrong");
    job->bytes_done = 0; /* The progress must not count a second pass over the bytes. */
    facts_agree(job);
  } else {
    job_report(job, COPY_DIFFERS, "the two differ in the checksum, which the copy lacks");
    job_end_step(job, STEP_DONE);
  }
}

static void summing_free(struct summing *s) {
  if (!s) return;
  checksum_abort(&s->whole);
  checksum_abort(&s->part);
  checksum_abort(&s->composite);
  pump_free(&s->pump);
  free(s);
}

static void summing_lacks_memory(struct job *job, struct summing *s) {
  summing_free(s);
  job_report(job, COPY_FAILED, "there is not enough memory");
  job_end_step(job, STEP_STOP);
}

static bool ends_as_stated(const struct summing *s, struct checksum *c) {
  uint8_t sum[CHECKSUM_LEN_MAX];
  char text[CHECKSUM_TEXT_MAX + 1];
  checksum_end(c, sum);
  checksum_encode(s->stated.kind, sum, text);
  return slice_eq(slice_str(text), s->stated.value);
}

/* An object without parts is read as one part. */
static void part_read(struct summing *s, void (*done)(struct pump *pump)) {
  const struct layout *layout = &s->job->layout[SOURCE];
  const struct part all = {.size = s->job->version[SOURCE]->size};
  const struct part *part = layout->count ? &layout->parts[s->parts_done] : &all;
  if (checksum_begin(&s->part, s->stated.kind) < 0) {
    summing_lacks_memory(s->job, s);
    return;
  }
  pump_free(&s->pump);
  s->pump = (struct pump){.job = s->job,
                          .side = SOURCE,
                          .offset = part->offset,
                          .length = part->size,
                          .sums = {&s->whole, &s->part},
                          .done = done};
  pump_start(&s->pump);
}

static void part_summed(struct pump *pump) {
  struct summing *s = container_of(pump, struct summing, pump);
  uint8_t sum[CHECKSUM_LEN_MAX];
  checksum_end(&s->part, sum);
  checksum_update(&s->composite, sum, checksum_len(s->stated.kind));
  if (!pump->failed && ++s->parts_done < s->job->layout[SOURCE].count) {
    part_read(s, part_summed);
    return;
  }
  if (pump->failed)
    job_end_step(s->job, pump_judge(pump));
  else
    lost_checksum_judge(s->job, !ends_as_stated(s, &s->whole) && !ends_as_stated(s, &s->composite));
  summing_free(s);
}

static void lost_checksum_check(struct job *job) {
  const struct stated_checksum stated = facts_checksum(written(&job->facts[SOURCE]));
  const bool has_parts = etag_parts(job_fact(job, SOURCE, "etag")) > 0;
  /* A checksum of parts is wrong without parts, and cannot be checked without their sizes. */
  if (stated.composite && (!has_parts || !job->layout[SOURCE].count)) {
    lost_checksum_judge(job, !has_parts);
    return;
  }
  struct summing *s = malloc(sizeof *s);
  if (s) *s = (struct summing){job, stated};
  if (!s || checksum_begin(&s->whole, stated.kind) < 0 ||
      checksum_begin(&s->composite, stated.kind) < 0)
    summing_lacks_memory(job, s);
  else
    part_read(s, part_summed);
}

static bool checksum_was_left_out(const struct job *job) {
  return !job->copy->replica && facts_checksum(written(&job->facts[SOURCE])).value.data &&
         !facts_checksum(written(&job->facts[TARGET])).value.data;
}

/* ---- comparing the facts ---- */

static void parts_compare(struct job *job) {
  const struct layout *source = &job->layout[SOURCE], *target = &job->layout[TARGET];
  bool same = source->count == target->count;
  for (unsigned i = 0; same && i < source->count; i++)
    same = source->parts[i].size == target->parts[i].size;
  if (!same)
    pair_differs(job, "their parts");
  else if (checksum_was_left_out(job))
    lost_checksum_check(job);
  else
    facts_agree(job);
}

static void parts_read(struct job *job) {
  if (job->layout[SOURCE].count)
    layout_read(job, TARGET, parts_compare);
  else
    parts_compare(job);
}

/* Another store may drop or reword a header, as MinIO does with Expires. Only where the target
 * keeps no versions is an object sent again for its metadata. */
static void headers_differ(struct job *job, unsigned groups) {
  char names[256];
  facts_differing_headers(written(&job->facts[SOURCE]), written(&job->facts[TARGET]), names,
                          sizeof names);
  const bool lasts =
      groups == FACTS_HEADERS && !traits_of(job->copy, TARGET)->exact &&
      (!(newest_only(job->copy) || job_key_is_folder(job)) || strcmp(names, "expires") == 0);
  if (lasts)
    job_report(job, COPY_UNSUPPORTED, "the target has not kept this metadata as it was sent: %s",
               names);
  else
    job_report(job, COPY_DIFFERS, "the two differ in the metadata: %s", names);
  job_end_step(job, STEP_DONE);
}

static void pair_compare(struct job *job) {
  const bool exact = traits_of(job->copy, TARGET)->exact;
  const unsigned groups = pair_differences(
      job, write_groups(job) | (exact && !checksum_was_left_out(job) ? FACTS_CHECKSUM : 0));
  uint64_t size = 0;
  if (xml_number(job_fact(job, TARGET, "content-length"), INT64_MAX, &size) == 0 &&
      size != job->version[SOURCE]->size)
    pair_differs(job, "their size");
  else if (exact && !slice_eq(job_fact(job, SOURCE, "etag"), job_fact(job, TARGET, "etag")))
    pair_differs(job, "their ETag");
  else if (copy_is_in_clear(job))
    pair_differs(job, "their encryption");
  else if (groups & FACTS_HEADERS)
    headers_differ(job, groups);
  else if (groups)
    pair_differs(job, facts_group_words(groups));
  else if (exact)
    layout_read(job, SOURCE, parts_read);
  else
    parts_compare(job);
}

/* A "null" version that no list has shown may be an earlier one. */
static bool target_has_another(const struct job *job) {
  const struct version *v = job->version[SOURCE];
  return !job->version[TARGET] && version_is_null(v) &&
         !slice_eq(job_fact(job, TARGET, "etag"), v->etag);
}

static void target_described(struct job *job) {
  if (job->copy->mode == COPY_WRITE && job->facts[TARGET].len && checksum_was_left_out(job))
    job_report(job, COPY_NOTE,
               "the copy has no checksum; --verify checks whether the source's is wrong");
  if (job->facts[TARGET].len == 0 || (job->copy->replica && target_has_another(job)))
    check_missing(job);
  else if (job->copy->mode == COPY_WRITE)
    pair_amend(job);
  else
    pair_compare(job);
}

static void source_described(struct job *job) {
  if (describe_is_unwanted(job))
    job_end_step(job, STEP_DONE);
  else
    describe(job, TARGET, DESCRIBE_HEAD | DESCRIBE_TAGS | DESCRIBE_ABSENT, target_described);
}

static void marker_answered(struct job *job) {
  if (job->ask.call.status == 405)
    pair_agrees(job);
  else if (job->ask.call.status == 404)
    check_missing(job);
  else if (remote_call_ok(&job->ask.call))
    pair_differs(job, "their kind: the source's is a delete marker");
  else
    job_fail_step(job);
}

void check_pair(struct job *job) {
  const bool lists_enough = job->copy->mode == COPY_WRITE && traits_of(job->copy, TARGET)->exact;
  if (!job->version[SOURCE]->marker) {
    describe(job, SOURCE, DESCRIBE_TAGS | (lists_enough ? 0 : DESCRIBE_HEAD), source_described);
  } else if (job->version[TARGET]) {
    pair_agrees(job);
  } else {
    job_address(job, &job->ask, TARGET);
    job_send(job, REMOTE_HEAD, marker_answered);
  }
}
