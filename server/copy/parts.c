/* parts.c: see parts.h.
 *
 *   abort old uploads -> create -> lanes: [sum a part ->] stream it -> check the ETag -> complete
 *
 * The parts are the source's, so their MD5s must give its ETag before anything is committed. A kofn
 * returns the MD5 of each part. For other targets a part is read twice, first for its Content-MD5:
 * their ETags may be no MD5s, and with object lock they demand that header. */
#include "server/copy/parts.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/copy/pump.h"
#include "server/copy/uploads.h"
#include "server/copy/write.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define LANES_MAX 8
#define PARTS_MAX 10000
#define PART_BYTES_MIN (5u << 20)
#define OWN_PART_BYTES (16u << 20)
#define COMPLETE_BYTES_MAX (8u << 20)
#define ANSWER_ELEMENTS_MAX 64

struct lane {
  struct pump pump;
  struct upload *upload;
  struct part *part;
  struct checksum md5, checksum;
};

struct upload {
  struct job *job;
  char *id;
  struct stated_checksum checksum;
  bool own_parts;        /* The source has none, or does not tell them. */
  struct checksum whole; /* With own parts, the MD5 of the object; they then go one by one. */
  bool checks_whole;
  bool may_have_twin; /* The request that created it was repeated. */
  unsigned started, running;
  bool failed;
  enum outcome outcome;
  struct lane lanes[LANES_MAX];
};

struct remote_call *parts_address(struct job *job, struct ask *ask, const char *upload_id,
                                  unsigned number) {
  struct remote_call *call = ask_prepare(ask, job->copy, TARGET, job->key);
  char text[16];
  snprintf(text, sizeof text, "%u", number);
  remote_call_param(call, upload_id ? "uploadId" : "uploads", slice_str(upload_id));
  if (number) remote_call_param(call, "partNumber", slice_str(text));
  return call;
}

char *parts_upload_id(const struct remote_call *call) {
  struct xml_doc doc = {NULL};
  if (!remote_call_ok(call) || xml_read(written(&call->answer), ANSWER_ELEMENTS_MAX, &doc) < 0)
    return NULL;
  const struct slice id = xml_child_text(doc.root, "UploadId");
  char *copy = id.len ? strndup((const char *)id.data, id.len) : NULL;
  xml_doc_free(&doc);
  return copy;
}

/* ---- the end ---- */

static void upload_free(void *arg) {
  struct upload *u = arg;
  for (size_t i = 0; i < LANES_MAX; i++) pump_free(&u->lanes[i].pump);
  checksum_abort(&u->whole);
  job_end_step(u->job, u->outcome);
  free(u->id);
  free(u);
}

static void upload_closed(struct job *job) {
  struct upload *u = job->state;
  if (u->may_have_twin)
    uploads_abort(job->copy, job->key, false, upload_free, u);
  else
    upload_free(u);
}

static void upload_abort(struct upload *u) {
  struct job *job = u->job;
  if (!u->id) {
    upload_closed(job);
    return;
  }
  job_mark_import(job, parts_address(job, &job->ask, u->id, 0));
  job->ask.cleans_up = true;
  job_send(job, REMOTE_DELETE, upload_closed);
}

static void upload_completed(struct job *job) {
  struct upload *u = job->state;
  const struct remote_call *call = &job->ask.call;
  if (!remote_call_ok(call)) {
    u->outcome = job_outcome(job, &job->ask);
    upload_abort(u);
    return;
  }
  write_committed(job, call);
  u->outcome = STEP_DONE;
  if (job->was_present)
    upload_abort(u);
  else
    upload_closed(job);
}

static bool upload_has_right_bytes(struct upload *u) {
  const struct layout *layout = &u->job->layout[SOURCE];
  uint8_t stated[MD5_LEN], found[MD5_LEN];
  if (!write_etag_digest(u->job, stated) || (u->own_parts && !u->checks_whole)) return true;
  if (!u->own_parts && checksum_begin(&u->whole, CHECKSUM_MD5) < 0) return false;
  for (unsigned i = 0; !u->own_parts && i < layout->count; i++)
    checksum_update(&u->whole, layout->parts[i].md5, MD5_LEN);
  checksum_end(&u->whole, found);
  return memcmp(stated, found, MD5_LEN) == 0;
}

static void upload_complete(struct upload *u) {
  struct job *job = u->job;
  const struct layout *layout = &job->layout[SOURCE];
  struct byte_writer *w = &job->bytes;
  if (!upload_has_right_bytes(u)) {
    snprintf(job->words, sizeof job->words, "its bytes do not match the source's ETag");
    u->outcome = STEP_SUSPECT;
    upload_abort(u);
    return;
  }
  byte_writer_free(w);
  *w = (struct byte_writer){.max = COMPLETE_BYTES_MAX};
  xml_open(w, "CompleteMultipartUpload", XML_S3_NAMESPACE);
  for (const struct part *part = layout->parts; part < layout->parts + layout->count; part++) {
    xml_open(w, "Part", NULL);
    xml_u64(w, "PartNumber", part->number);
    xml_text(w, "ETag", slice_str(part->etag));
    if (u->checksum.composite)
      xml_text(w, checksum_element(u->checksum.kind), slice_str(part->checksum));
    xml_close(w, "Part");
  }
  xml_close(w, "CompleteMultipartUpload");
  struct remote_call *call = parts_address(job, &job->ask, u->id, 0);
  uint8_t md5[MD5_LEN];
  write_identify(job, call, u->own_parts || !write_etag_digest(job, md5));
  call->once = false; /* An upload can be completed only once anyway. */
  call->body = written(w);
  if (u->checksum.value.data)
    remote_call_header(call, checksum_header(u->checksum.kind), u->checksum.value);
  job_send(job, REMOTE_POST, upload_completed);
}

/* ---- the parts ---- */

static void lane_sent(struct pump *pump);

static void lane_send(struct lane *lane) {
  struct upload *u = lane->upload;
  struct remote_call *call = parts_address(u->job, &lane->pump.put, u->id, lane->part->number);
  char md5[CHECKSUM_TEXT_MAX + 1];
  job_mark_import(u->job, call);
  if (lane->pump.sums[0]) {
    base64_encode(lane->part->md5, MD5_LEN, md5);
    remote_call_header(call, "content-md5", slice_str(md5));
  }
  if (u->checksum.composite)
    remote_call_header(call, checksum_header(u->checksum.kind), slice_str(lane->part->checksum));
  memset(lane->pump.sums, 0, sizeof lane->pump.sums);
  lane->pump.done = lane_sent;
  pump_start(&lane->pump);
}

static void upload_lacks_memory(struct upload *u) {
  if (!u->failed) job_report(u->job, COPY_FAILED, "there is not enough memory");
  u->failed = true;
  u->outcome = STEP_STOP;
}

static void lane_summed(struct pump *pump) {
  struct lane *lane = container_of(pump, struct lane, pump);
  uint8_t sum[CHECKSUM_LEN_MAX];
  char text[CHECKSUM_TEXT_MAX + 1];
  checksum_end(&lane->md5, lane->part->md5);
  if (lane->upload->checksum.composite && !lane->part->checksum) {
    checksum_end(&lane->checksum, sum);
    checksum_encode(lane->upload->checksum.kind, sum, text);
    lane->part->checksum = strdup(text);
  }
  if (pump->failed)
    lane_sent(pump);
  else
    lane_send(lane);
}

/* Returns false if there is nothing left for the lane to do. */
static bool lane_begin(struct lane *lane) {
  struct upload *u = lane->upload;
  struct layout *layout = &u->job->layout[SOURCE];
  struct pump *pump = &lane->pump;
  unsigned sums = 0;
  if (u->failed || u->started == layout->count) return false;
  lane->part = &layout->parts[u->started++];
  pump->job = u->job;
  pump->offset = lane->part->offset;
  pump->length = lane->part->size;
  const bool lacks_checksum = u->checksum.composite && !lane->part->checksum;
  if (traits_of(u->job->copy, TARGET)->exact && !lacks_checksum && !u->checks_whole) {
    lane_send(lane);
    return true;
  }
  if (checksum_begin(&lane->md5, CHECKSUM_MD5) < 0 ||
      (lacks_checksum && checksum_begin(&lane->checksum, u->checksum.kind) < 0)) {
    checksum_abort(&lane->md5);
    upload_lacks_memory(u);
    return false;
  }
  pump->sums[sums++] = &lane->md5;
  if (lacks_checksum) pump->sums[sums++] = &lane->checksum;
  if (u->checks_whole) pump->sums[sums] = &u->whole;
  pump->done = lane_summed;
  pump_start(pump);
  return true;
}

static void upload_advance(struct upload *u) {
  if (u->running > 0) return;
  if (u->failed)
    upload_abort(u);
  else
    upload_complete(u);
}

static void lane_sent(struct pump *pump) {
  struct lane *lane = container_of(pump, struct lane, pump);
  struct upload *u = lane->upload;
  const struct slice etag = remote_call_answer(&pump->put.call, "etag");
  if (!pump->failed && (!etag.len || (traits_of(u->job->copy, TARGET)->exact &&
                                      !etag_digest(etag_bare(etag), lane->part->md5))))
    pump->failed = &pump->put;
  if (pump->failed && !u->failed) u->outcome = pump_judge(pump);
  if (pump->failed)
    u->failed = true;
  else if (!(lane->part->etag = strndup((const char *)etag.data, etag.len)))
    upload_lacks_memory(u);
  if (!lane_begin(lane)) u->running--;
  upload_advance(u);
}

/* ---- the beginning ---- */

static void upload_created(struct job *job) {
  struct upload *u = job->state;
  u->id = parts_upload_id(&job->ask.call);
  u->may_have_twin = job->ask.call.attempts > 1;
  u->failed = !u->id;
  if (!u->id) u->outcome = write_judge(job, &job->ask);
  for (unsigned i = 0; i < (u->checks_whole ? 1 : LANES_MAX); i++) {
    u->lanes[i].upload = u;
    u->running += lane_begin(&u->lanes[i]);
  }
  upload_advance(u);
}

static void upload_create(void *arg) {
  struct upload *u = arg;
  struct job *job = u->job;
  struct remote_call *call = parts_address(job, &job->ask, NULL, 0);
  uint8_t md5[MD5_LEN];
  job->checksum_is_spare =
      u->checksum.value.data && write_etag_digest(job, md5) && (!u->own_parts || u->checks_whole);
  job_mark_import(job, call);
  write_describe(job, call);
  if (u->checksum.value.data) {
    remote_call_header(call, "x-amz-checksum-algorithm",
                       slice_str(checksum_algorithm(u->checksum.kind)));
    remote_call_header(call, "x-amz-checksum-type",
                       slice_str(u->checksum.composite ? "COMPOSITE" : "FULL_OBJECT"));
  }
  job->ask.cleans_up = !job->copy->state->cancelled; /* Only its answer lets us abort it. */
  job_send(job, REMOTE_POST, upload_created);
}

static bool layout_suits(const struct layout *layout, bool exact) {
  for (unsigned i = 0; i < layout->count; i++) {
    const uint64_t size = layout->parts[i].size;
    if (size > PUT_BYTES_MAX || (!exact && i + 1 < layout->count && size < PART_BYTES_MIN))
      return false;
  }
  return layout->count > 0;
}

static bool upload_cut(struct upload *u) {
  struct layout *layout = &u->job->layout[SOURCE];
  const uint64_t size = u->job->version[SOURCE]->size;
  const uint64_t each = MAX(OWN_PART_BYTES, DIV_UP(size, PARTS_MAX));
  const unsigned count = (unsigned)MAX(DIV_UP(size, each), 1);
  uint8_t md5[MD5_LEN];
  layout_free(layout);
  layout->parts = calloc(count, sizeof *layout->parts);
  if (!layout->parts) return false;
  layout->count = count;
  for (unsigned i = 0; i < count; i++)
    layout->parts[i] =
        (struct part){.number = i + 1, .offset = i * each, .size = MIN(each, size - i * each)};
  u->own_parts = true;
  if (u->checksum.value.data && (u->checksum.composite || !checksum_combines(u->checksum.kind)))
    u->checksum = (struct stated_checksum){.composite = false};
  if (etag_parts(job_fact(u->job, SOURCE, "etag"))) {
    job_report(u->job, COPY_NOTE, "its parts cannot be kept, so its ETag does not check the copy");
    return true;
  }
  u->checks_whole = write_etag_digest(u->job, md5);
  return !u->checks_whole || checksum_begin(&u->whole, CHECKSUM_MD5) == 0;
}

void parts_send(struct job *job) {
  struct upload *u = job->state = calloc(1, sizeof *u);
  if (!u) {
    job_report(job, COPY_FAILED, "there is not enough memory");
    job_end_step(job, STEP_STOP);
    return;
  }
  u->job = job;
  u->checksum = write_checksum(job);
  if (layout_suits(&job->layout[SOURCE], traits_of(job->copy, TARGET)->exact) || upload_cut(u)) {
    if (u->checksum.value.data && !checksum_combines(u->checksum.kind))
      u->checksum.composite = true;
    uploads_abort(job->copy, job->key, false, upload_create, u);
    return;
  }
  upload_lacks_memory(u);
  upload_free(u);
}
