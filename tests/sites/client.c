/* client.c: see client.h. */
#include "tests/sites/client.h"

#include <time.h>

#include "codec/lanes/hash.h"
#include "config/base/hex.h"
#include "server/copy/remote/sign.h"
#include "server/xml/read.h"
#include "server/xml/write.h"
#include "tests/sites/wire.h"

#define ANSWER_MS_MAX (30 * SECOND_MS)
#define PART_BYTES (5u << 20)
#define WRITER _cleanup_(byte_writer_free) struct byte_writer

static struct text md5_text(struct slice bytes, void (*encode)(const void *, size_t, char *)) {
  struct lane_hash m;
  struct text t;
  uint8_t sum[MD5_LEN];
  lane_hash_begin(&m, LANE_MD5);
  if (bytes.len) lane_hash_update(&m, bytes.data, bytes.len);
  lane_hash_end(&m, sum);
  encode(sum, sizeof sum, t.s);
  return t;
}

struct text md5_hex(struct slice bytes) {
  return md5_text(bytes, hex_encode);
}

struct text md5_base64(struct slice bytes) {
  return md5_text(bytes, base64_encode);
}

struct text date_text(uint64_t ms) {
  struct text t;
  struct tm tm;
  strftime(t.s, sizeof t.s, "%FT%TZ", gmtime_r(&(time_t){(time_t)DIV_UP(ms, 1000)}, &tm));
  return t;
}

/* ---- requests ---- */

void answer_free(struct answer *a) {
  free((void *)a->head.data);
  *a = (struct answer){0};
}

static bool is_for_admin(const struct request *r) {
  return slice_starts_with(slice_str(r->target), SLICE_LIT("/admin/"));
}

static void request_write(const struct request *r, const char *address, struct connection *c) {
  static struct signer signer = {.secret_key = SECRET, .region = "us-east-1"};
  WRITER lines = {.max = BODY_BYTES_MAX};
  put_bytes(&lines, slice_str(text("host:%s\nx-amz-content-sha256:UNSIGNED-PAYLOAD\n", address).s));
  put_bytes(&lines, slice_str(r->headers));
  if (r->body.len) put_bytes(&lines, slice_str(text("content-md5:%s\n", md5_base64(r->body).s).s));
  signer.access_key = r->access_key ? r->access_key : ROOT_KEY;
  if (is_for_admin(r))
    put_bytes(&lines, SLICE_LIT("authorization:Bearer " ADMIN_TOKEN "\n"));
  else
    SIM_CHECK(sign_request(&signer, r->method, slice_str(r->target), now_ms(), &lines));
  put_u8(&lines, 0);
  wire_send(c, slice_str(text("%s %s HTTP/1.0\r\n", r->method, r->target).s));
  wire_send(c, slice_str(text("content-length:%zu\r\n", r->body.len).s));
  for (char *rest = (char *)lines.data; rest;) {
    wire_send(c, slice_str(strsep(&rest, "\n")));
    wire_send(c, SLICE_LIT("\r\n"));
  }
  if (r->body.len) wire_send(c, r->body);
}

static void request_wake(void *cond) {
  fiber_cond_broadcast(cond);
}

_waits_ int request_once(const struct request *r, struct answer *ret_answer) {
  const bool admin = is_for_admin(r);
  const struct text any = text("%s.invalid:%d", site_names[r->site], admin ? ADMIN_PORT : S3_PORT);
  const char *address = r->address ? r->address : any.s;
  struct fiber_cond arrived = {0};
  struct arrival a = {0};
  struct connection *c = wire_connect(process_current(), address, request_wake, &arrived);
  if (ret_answer) answer_free(ret_answer);
  if (!c) return 0;
  request_write(r, address, c);
  while (!a.whole && !a.broken && fiber_cond_wait(&arrived, ANSWER_MS_MAX) == 0)
    a = wire_arrival(c);
  if (a.whole && ret_answer) {
    const uint8_t *copy = xmemdup(a.head.data, a.head.len + a.body.len);
    *ret_answer = (struct answer){a.status, {copy, a.head.len}, {copy + a.head.len, a.body.len}};
  }
  wire_close(c);
  return a.whole ? a.status : 0;
}

_waits_ void retry_pause(uint64_t *waited_ms, const char *what) {
  const uint64_t pause_ms = 500 + *waited_ms / 4 + below(SECOND_MS);
  if (*waited_ms > PROGRESS_MS) run_fail("no progress without faults: %s", what);
  if (!world.faulty) *waited_ms += pause_ms;
  fiber_sleep(pause_ms);
}

_waits_ int request_repeat(const struct request *r, struct answer *ret_answer) {
  for (uint64_t waited_ms = 0;; retry_pause(&waited_ms, r->target)) {
    const int status = request_once(r, ret_answer);
    if (status && status < 500) return status;
  }
}

_waits_ void request_must(enum site site, const char *method, const char *target,
                          const char *body) {
  ANSWER a = {0};
  if (request_repeat(&(struct request){site, method, target, slice_str(body)}, &a) >= 300)
    run_fail("%s %s: %d %s", method, target, a.status, (const char *)a.body.data);
}

/* ---- writes ---- */

_waits_ void bucket_make(const struct bucket *b) {
  const struct text target = text("/%s", b->name);
  const char *headers = b->locks ? "x-amz-bucket-object-lock-enabled:true\n" : nullptr;
  TRACE("%s/%s has %s", site_names[b->site], b->name, b->versioned ? "versions" : "no versions");
  if (request_repeat(&(struct request){b->site, "PUT", target.s, .headers = headers}, nullptr) !=
      200)
    run_fail("cannot make the bucket %s", b->name);
  if (b->versioned)
    request_must(b->site, "PUT", text("/%s?versioning", b->name).s,
                 "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
}

struct text object_target(const struct bucket *b, const char *key, const char *id) {
  WRITER path = {.max = BODY_BYTES_MAX};
  put_url(&path, slice_str(key), true);
  put_u8(&path, 0);
  return id[0] && b->versioned ? text("/%s/%s?versionId=%s&", b->name, path.data, id)
                               : text("/%s/%s?", b->name, path.data);
}

static void name_set(char name[NAME_BYTES], struct slice value) {
  SIM_CHECK(value.len < NAME_BYTES);
  if (value.len) memcpy(name, value.data, value.len);
  name[value.len] = 0;
}

static uint8_t *write_bytes(const struct write *w) {
  uint64_t *words = xcalloc(w->size / 8 + 1, 8);
  for (size_t i = 0; i <= w->size / 8; i++) words[i] = w->serial + i * 0x9e3779b97f4a7c15u;
  return (uint8_t *)words;
}

bool write_has_bytes(const struct write *w, struct slice bytes) {
  _cleanup_free_ uint8_t *own = write_bytes(w);
  return !w->is_delete && slice_eq(bytes, slice_of(own, w->size));
}

bool write_precedes(const struct write *a, const struct write *b) {
  return a != b && a->timing.acked_ms <= b->timing.began_ms && strcmp(a->key, b->key) == 0;
}

struct text write_name(const struct bucket *b, const struct write *w) {
  return text("%s %u of %s/%s", w->is_delete ? "DELETE" : "PUT", w->serial, b->name, w->key);
}

struct write *write_new(struct bucket *b, const char *key, size_t size) {
  static unsigned serial;
  SIM_CHECK(b->count < WRITES_MAX);
  struct write *w = &b->writes[b->count++];
  *w = (struct write){++serial, .size = size, .timing = {now_ms(), NEVER}, NOT_SENT, NOT_SENT};
  name_set(w->key, slice_str(key));
  return w;
}

_waits_ struct text upload_begin(const struct bucket *b, const char *key, const char *headers) {
  const struct text target = text("%suploads", object_target(b, key, "").s);
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  struct text id = {""};
  ANSWER a = {0};
  if (request_once(&(struct request){b->site, "POST", target.s, .headers = headers}, &a) == 200 &&
      xml_read(a.body, 16, &doc) == 0)
    name_set(id.s, xml_child_text(doc.root, "UploadId"));
  return id;
}

static _waits_ bool parts_send(const struct bucket *b, const char *key, const struct request *put,
                               struct answer *a) {
  const struct text id = upload_begin(b, key, put->headers);
  const struct text upload = text("%suploadId=%s", put->target, id.s);
  struct text list = {""};
  if (!id.s[0]) return false;
  for (size_t at = 0, number = 1; at == 0 || at < put->body.len; at += PART_BYTES, number++) {
    const struct slice part = slice_of(put->body.data + at, MIN(put->body.len - at, PART_BYTES));
    const struct text target = text("%s&partNumber=%zu", upload.s, number);
    if (request_once(&(struct request){b->site, "PUT", target.s, part}, a) != 200) return false;
    list = text("%s<Part><PartNumber>%zu</PartNumber><ETag>%s</ETag></Part>", list.s, number,
                head_find(a->head, "etag").s);
  }
  list = text("<CompleteMultipartUpload>%s</CompleteMultipartUpload>", list.s);
  return request_once(&(struct request){b->site, "POST", upload.s, slice_str(list.s)}, a) == 200 &&
         !strstr((const char *)a->body.data, "<Error>");
}

static struct text write_headers(const struct write *w) {
  struct text lock = {""};
  if (w->locked_until_ms == NEVER)
    lock = text("x-amz-object-lock-legal-hold:ON\n");
  else if (w->locked_until_ms)
    lock = text("x-amz-object-lock-mode:GOVERNANCE\nx-amz-object-lock-retain-until-date:%s\n",
                date_text(w->locked_until_ms).s);
  return text("x-amz-meta-serial:%u\n%s%s", w->serial, w->tagged ? "x-amz-tagging:t=1\n" : "",
              lock.s);
}

_waits_ void write_send(struct bucket *b, struct write *w) {
  _cleanup_free_ uint8_t *bytes = write_bytes(w);
  const struct text target = object_target(b, w->key, ""), headers = write_headers(w);
  struct request r = {b->site, "DELETE", target.s};
  ANSWER a = {0};
  if (!w->is_delete) r = (struct request){b->site, "PUT", target.s, {bytes, w->size}, headers.s};
  r.address = w->address;
  if (!w->is_delete && !w->in_parts)
    name_set(w->etag, slice_str(text("\"%s\"", md5_hex(r.body).s).s));
  const bool acked = w->in_parts ? parts_send(b, w->key, &r, &a) : request_once(&r, &a) / 100 == 2;
  if (acked) {
    w->timing.acked_ms = now_ms();
    name_set(w->id, slice_str(head_find(a.head, "x-amz-version-id").s));
  }
  TRACE("%s, %zu bytes: %s %s", write_name(b, w).s, w->size, acked ? "done" : "unknown", w->id);
}

static _waits_ void timed_send(struct timing *timing, const struct request *r) {
  if (timing->began_ms != NEVER) return;
  timing->began_ms = now_ms();
  if (request_once(r, nullptr) / 100 == 2) timing->acked_ms = now_ms();
}

_waits_ void write_retag(struct bucket *b, struct write *w) {
  const struct text target = text("%stagging", object_target(b, w->key, w->id).s);
  const struct text tags = text("<Tagging><TagSet>%s</TagSet></Tagging>",
                                w->tagged ? "" : "<Tag><Key>t</Key><Value>1</Value></Tag>");
  timed_send(&w->retag, &(struct request){b->site, "PUT", target.s, slice_str(tags.s)});
}

_waits_ void write_erase(struct bucket *b, struct write *w) {
  timed_send(&w->erase, &(struct request){b->site, "DELETE", object_target(b, w->key, w->id).s});
}

/* ---- lists ---- */

_waits_ void listing_read(const struct bucket *b, const char *what, struct listing *ret_listing) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  ANSWER a = {0};
  if (request_repeat(&(struct request){b->site, "GET", text("/%s?%s", b->name, what).s}, &a) != 200)
    run_fail("the list of %s answers %d", b->name, a.status);
  SIM_CHECK(xml_read(a.body, (unsigned)a.body.len / 8, &doc) == 0);
  SIM_CHECK(slice_eq(xml_child_text(doc.root, "IsTruncated"), SLICE_LIT("false")));
  ret_listing->count = 0;
  for (const struct xml_node *n = doc.root->child; n; n = n->next) {
    if (!xml_child(n, "Key")) continue;
    if (ret_listing->count == WRITES_MAX)
      run_fail("%s has more versions than were written", b->name);
    struct entry *e = &ret_listing->entries[ret_listing->count++];
    name_set(e->key, xml_child_text(n, "Key"));
    name_set(e->id, xml_child_text(n, xml_is(n, "Upload") ? "UploadId" : "VersionId"));
    name_set(e->etag, xml_child_text(n, "ETag"));
    e->marker = xml_is(n, "DeleteMarker");
    e->latest = slice_eq(xml_child_text(n, "IsLatest"), SLICE_LIT("true"));
  }
}
