/* layout.c: see layout.h.
 *
 * GetObjectAttributes names the parts with their numbers, but MinIO gives their stored sizes,
 * Amazon gives them only with checksums, and older stores send the object instead. Then a HEAD of
 * each part gives its size, except that MinIO is wrong there if the numbers have gaps. */
#include "server/copy/layout.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/xml/read.h"

#define ATTRIBUTES_ELEMENTS_MAX 6000
#define ATTRIBUTES_BYTES_MAX (512u << 10)
#define PART_BYTES_MAX ((uint64_t)1 << 44)
#define SEALED_PACKET_BYTES 65568 /* of MinIO's encryption, of which 32 are not the object's */
#define SEALED_OVERHEAD_BYTES 32

int layout_parse(struct slice xml, enum checksum_kind kind, struct layout *layout, unsigned known) {
  struct xml_doc doc = {NULL};
  unsigned count = known;
  bool good = xml_read(xml, ATTRIBUTES_ELEMENTS_MAX, &doc) == 0;
  const struct xml_node *parts = good ? xml_child(doc.root, "ObjectParts") : NULL;
  for (const struct xml_node *n = parts ? xml_child(parts, "Part") : NULL; good && n;
       n = xml_next(n, "Part")) {
    uint64_t number = 0, size = 0;
    good = count < layout->count &&
           xml_number(xml_child_text(n, "PartNumber"), 10000, &number) == 0 &&
           number > (count ? layout->parts[count - 1].number : 0) &&
           xml_number(xml_child_text(n, "Size"), PART_BYTES_MAX, &size) == 0;
    if (!good) break;
    struct part *part = &layout->parts[count++];
    const struct slice sum = xml_child_text(n, checksum_element(kind));
    part->number = (unsigned)number;
    part->size = size;
    if (sum.len == checksum_text_len(kind))
      part->checksum = strndup((const char *)sum.data, sum.len);
  }
  xml_doc_free(&doc);
  return good && count > known ? (int)count : -1;
}

static uint64_t unsealed(uint64_t size) {
  return size - MIN(size, DIV_UP(size, SEALED_PACKET_BYTES) * SEALED_OVERHEAD_BYTES);
}

bool layout_settle(struct layout *layout, uint64_t size) {
  uint64_t as_given = 0, as_plain = 0, offset = 0;
  for (unsigned i = 0; i < layout->count; i++) {
    as_given += layout->parts[i].size;
    as_plain += unsealed(layout->parts[i].size);
  }
  if (as_given != size && as_plain != size) return false;
  for (unsigned i = 0; i < layout->count; i++) {
    struct part *part = &layout->parts[i];
    if (as_given != size) part->size = unsealed(part->size);
    part->offset = offset;
    offset += part->size;
  }
  return true;
}

/* job->wanted counts the parts that are known. */

static void layout_end(struct job *job, bool good) {
  if (!good) layout_free(&job->layout[job->side]);
  job->then(job);
}

static void size_ask(struct job *job, void (*step)(struct job *job)) {
  char number[16];
  snprintf(number, sizeof number, "%u", job->wanted + 1);
  remote_call_param(job_address(job, &job->ask, job->side), "partNumber", slice_str(number));
  job_send(job, REMOTE_HEAD, step);
}

static void size_read(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  struct layout *layout = &job->layout[job->side];
  struct part *part = &layout->parts[job->wanted++];
  if (!part->number) part->number = job->wanted;
  if (call->err < 0 || remote_call_may_pass(call))
    job_fail_step(job);
  else if (!remote_call_ok(call) ||
           xml_number(remote_call_answer(call, "content-length"), PART_BYTES_MAX, &part->size) < 0)
    layout_end(job, false);
  else if (job->wanted < layout->count)
    size_ask(job, size_read);
  else
    layout_end(job, layout_settle(layout, job->version[SOURCE]->size));
}

static void attributes_ask(struct job *job, void (*step)(struct job *job)) {
  struct remote_call *call = job_address(job, &job->ask, job->side);
  char after[16];
  snprintf(after, sizeof after, "%u",
           job->wanted ? job->layout[job->side].parts[job->wanted - 1].number : 0);
  call->answer_bytes_max = ATTRIBUTES_BYTES_MAX;
  remote_call_param(call, "attributes", SLICE_LIT(""));
  remote_call_header(call, "x-amz-object-attributes", SLICE_LIT("ObjectParts,Checksum"));
  remote_call_header(call, "x-amz-max-parts", SLICE_LIT("1000"));
  if (job->wanted) remote_call_header(call, "x-amz-part-number-marker", slice_str(after));
  job_send(job, REMOTE_GET, step);
}

static void attributes_read(struct job *job) {
  const struct remote_call *call = &job->ask.call;
  struct layout *layout = &job->layout[job->side];
  const enum checksum_kind kind = facts_checksum(written(&job->facts[job->side])).kind;
  if (call->err == ERR_CANCELLED || remote_call_may_pass(call)) {
    job_fail_step(job);
    return;
  }
  const int known =
      remote_call_ok(call) ? layout_parse(written(&call->answer), kind, layout, job->wanted) : -1;
  if (known > 0 && (unsigned)known < layout->count) {
    job->wanted = (unsigned)known;
    attributes_ask(job, attributes_read);
  } else if (known > 0 && layout_settle(layout, job->version[SOURCE]->size)) {
    layout_end(job, true);
  } else {
    for (unsigned i = 0; known < 0 && i < layout->count; i++) {
      free(layout->parts[i].checksum);
      layout->parts[i] = (struct part){.number = 0};
    }
    job->wanted = 0;
    size_ask(job, size_read);
  }
}

void layout_read(struct job *job, enum side side, void (*then)(struct job *job)) {
  const unsigned count = etag_parts(job_fact(job, side, "etag"));
  job->side = side;
  job->wanted = 0;
  job->then = then;
  if (count == 0) {
    then(job);
    return;
  }
  job->layout[side].parts = calloc(count, sizeof(struct part));
  if (!job->layout[side].parts) {
    job_report(job, COPY_FAILED, "there is not enough memory");
    job_end_step(job, STEP_STOP);
    return;
  }
  job->layout[side].count = count;
  attributes_ask(job, attributes_read);
}
