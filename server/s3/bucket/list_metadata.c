/* list_metadata.c: see list_metadata.h. */
#include "server/s3/bucket/list_metadata.h"

#include <ctype.h>
#include <stdlib.h>

#include "server/http/token.h"
#include "server/s3/authorize/actions.h"
#include "server/s3/authorize/may.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/long_name.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"

#define READS_MAX 16              /* at a time, for one list */
#define PAGE_BYTES_MAX (4u << 20) /* of metadata and tags */
/* Lists share a loop's budget for XML bodies, and leave half of it to them. */
#define LOOP_BYTES_MAX (S3_BODIES_BYTES_MAX / 2)

struct mark {
  size_t offset, key_len;
  uint8_t *key;
  bool named;
  struct object_version version;
  struct byte_writer xml;
};

struct s3_list_metadata {
  struct s3_op *op;
  struct s3_op read; /* a copy of the op, which policies see as a read of one object */
  struct s3_tags tags;
  struct byte_writer page;
  size_t held, filled; /* bytes of the loop's budget, and bytes in all marks */
  unsigned count;
  struct mark marks[];
};

static const struct s3_route head_route = {HTTP_M_HEAD,  S3_ON_OBJECT,   nullptr,
                                           "HeadObject", "s3:GetObject", true};
static const struct s3_route tags_route = {HTTP_M_GET,         S3_ON_OBJECT,          "tagging",
                                           "GetObjectTagging", "s3:GetObjectTagging", true};

static bool may_read(struct s3_op *read, const struct s3_route *route, const struct mark *mark,
                     const struct row *row) {
  char *id = (char *)read->params.bytes;
  s3_version_text(&mark->version, id);
  read->route = route;
  read->key = slice_of(mark->key, mark->key_len);
  read->params.items[0] = (struct s3_param){SLICE_LIT("versionId"), slice_str(id)};
  read->params.count = mark->named;
  _cleanup_(may_clear) struct s3_may m = {.op = read,
                                          .bucket = read->bucket,
                                          .key = read->key,
                                          .version = mark->version,
                                          .named = mark->named,
                                          .settings = read->settings};
  may_learn(&m, row);
  return m.values.err == 0 && may_action(&m, s3_action_for_version(read, route->action), m.key);
}

/* MinIO writes "content-type" but "X-Amz-Meta-Owner". Not every header's name is valid in XML. */
static void attr_write(struct byte_writer *w, struct attr attr) {
  if (!s3_attr_is_header(attr.name) || slice_starts_with(attr.name, SLICE_LIT(CHECKSUM_PREFIX)))
    return;
  const bool capitals = slice_starts_with(attr.name, SLICE_LIT("x-amz-meta-"));
  _cleanup_free_ char *name = xcalloc(1, attr.name.len + 1);
  for (size_t i = 0; i < attr.name.len; i++) {
    const uint8_t c = attr.name.data[i];
    if (!isalnum(c) && c != '-' && c != '_' && c != '.') return;
    name[i] = (char)(capitals && (i == 0 || name[i - 1] == '-') ? toupper(c) : c);
  }
  xml_text(w, name, attr.value);
}

static int tags_write(struct byte_writer *w, struct s3_tags *tags, struct slice stored) {
  s3_tags_init(tags, S3_OBJECT_TAGS_MAX);
  const int err = s3_tags_decode(tags, stored);
  if (err < 0 || tags->count == 0) return err;
  xml_open(w, "UserTags", nullptr);
  for (unsigned i = 0; i < tags->count; i++) {
    if (i > 0) put_bytes(w, SLICE_LIT("&amp;"));
    put_url(w, tags->tags[i].key, false);
    put_u8(w, '=');
    put_url(w, tags->tags[i].value, false);
  }
  xml_close(w, "UserTags");
  return 0;
}

static bool memory_hold(struct s3_list_metadata *m, size_t bytes) {
  if (m->op->s3->body_bytes + bytes > LOOP_BYTES_MAX) return false;
  m->op->s3->body_bytes += bytes;
  m->held += bytes;
  return true;
}

static _waits_ int mark_fill(void *arg, size_t i) {
  struct s3_list_metadata *m = arg;
  struct mark *mark = &m->marks[i];
  _cleanup_(object_head_free) struct object_head head = {0};
  const struct row *row = &head.row;
  if (m->op->gone) return ERR_CLIENT_GONE;
  int err = await_version_now(m->op->s3, &m->op->bucket, slice_of(mark->key, mark->key_len),
                              mark->named ? &mark->version : nullptr, &head);
  if (err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION || err == ERR_DELETE_MARKER) return 0;
  if (err < 0) return err;
  /* With SSE-C, HeadObject needs the client's key. */
  if (!s3_sse_is_client(row_attr_find(row, S3_SSE_ATTR)) &&
      may_read(&m->read, &head_route, mark, row)) {
    struct attr attr;
    xml_open(&mark->xml, "UserMetadata", nullptr);
    for (size_t at = 0; row_attr(row, &at, &attr);)
      attr_write(&mark->xml, s3_long_name_unfold(attr));
    xml_close(&mark->xml, "UserMetadata");
  }
  if (may_read(&m->read, &tags_route, mark, row))
    err = tags_write(&mark->xml, &m->tags, row_attr_find(row, S3_TAGS_ATTR));
  if (mark->xml.failed) return ERR_SLOW_DOWN;
  m->filled += mark->xml.len;
  if (m->filled <= PAGE_BYTES_MAX && memory_hold(m, mark->xml.cap)) return err;
  byte_writer_free(&mark->xml);
  return ERR_TOO_LARGE;
}

/* Runs the request again for a page of fewer than `count` objects. */
static void list_fewer(struct s3_op *op, unsigned count) {
  struct s3_params *params = &op->params;
  const char *fewer = count > 100 ? "100" : count > 10 ? "10" : "1";
  unsigned i = 0;
  while (i < params->count && !slice_eq(params->items[i].name, SLICE_LIT("max-keys"))) i++;
  if (count <= 1 || i == S3_PARAMS_MAX || op->gone) {
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  params->items[i] = (struct s3_param){SLICE_LIT("max-keys"), slice_str(fewer)};
  params->count = MAX(params->count, i + 1);
  free(TAKE(op->state));
  op->route->run(op);
}

static void metadata_finish(struct s3_list_metadata *m, int err) {
  struct s3_op *op = m->op;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  size_t at = 0;
  for (struct mark *mark = m->marks; mark < m->marks + m->count; mark++) {
    if (err == 0) put_bytes(&w, slice_of(m->page.data + at, mark->offset - at));
    if (err == 0) put_bytes(&w, slice_of(mark->xml.data, mark->xml.len));
    at = mark->offset;
    byte_writer_free(&mark->xml);
    free(mark->key);
  }
  if (err == 0) put_bytes(&w, slice_of(m->page.data + at, m->page.len - at));
  byte_writer_free(&m->page);
  explicit_bzero(&m->read.auth, sizeof m->read.auth);
  op->s3->body_bytes -= m->held;
  const unsigned count = m->count;
  free(m);
  if (err == ERR_TOO_LARGE)
    list_fewer(op, count);
  else if (!s3_answer_failed(op, err, true))
    s3_answer_xml(op, &w);
}

static _waits_ void metadata_read(void *arg) {
  struct s3_list_metadata *m = arg;
  metadata_finish(m, fiber_for_each(m->count, READS_MAX, mark_fill, m));
}

struct s3_list_metadata *s3_list_metadata_new(struct s3_op *op, unsigned count_max) {
  if (count_max == 0 || !s3_behaviour(op->bucket.dialect)->lists_metadata ||
      !http_slice_is(s3_param(op, "metadata"), "true"))
    return nullptr;
  /* Version 2 does not sign the parameter, so the holder of a URL could add it. */
  if (op->auth.scheme == S3_SCHEME_V2 && op->auth.v2.presigned) return nullptr;
  /* An import would take this store for MinIO, and expect locks and checksums in the list. */
  if (slice_starts_with(http_header_find(op->req, "user-agent"), SLICE_LIT("kofn/")))
    return nullptr;
  struct s3_list_metadata *m = xcalloc(1, sizeof *m + count_max * sizeof *m->marks);
  m->op = op;
  m->read = *op;
  return m;
}

void s3_list_metadata_mark(struct s3_list_metadata *m, const struct byte_writer *page,
                           struct slice key, const struct object_version *version) {
  if (!m) return;
  struct mark *mark = &m->marks[m->count++];
  *mark =
      (struct mark){page->len, key.len, xmemdup(key.data, key.len), .xml.max = S3_ANSWER_BYTES_MAX};
  mark->named = version && m->op->bucket.versioning != VERSIONING_OFF;
  if (version) mark->version = *version;
}

void s3_list_metadata_answer(struct s3_op *op, struct s3_list_metadata *m,
                             struct byte_writer *page) {
  if (!m) {
    s3_answer_xml(op, page);
    return;
  }
  m->page = *page;
  size_t bytes = sizeof *m + page->cap;
  for (unsigned i = 0; i < m->count; i++) bytes += sizeof *m->marks + m->marks[i].key_len;
  if (page->failed || !memory_hold(m, bytes) ||
      fiber_start(op->s3->objects->env, nullptr, "list metadata", metadata_read, m) < 0)
    metadata_finish(m, ERR_SLOW_DOWN);
}
