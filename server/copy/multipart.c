/* multipart.c: writes a version as a multipart upload, several parts at a time.
 *
 *   abort old uploads -> create -> each part: [sum it ->] stream it -> check the ETag -> complete
 *
 * The parts are the source's, so their MD5s must give its ETag before anything is committed. A kofn
 * returns the MD5 of each part. For other targets a part is read twice, first for its Content-MD5:
 * their ETags may be no MD5s, and with object lock they demand that header.
 *
 * An upload that an outage interrupts stays open, and a later attempt sends the missing parts. */
#include "codec/sum/digest.h"
#include "config/util/format.h"
#include "server/copy/transfer.h"
#include "server/http/query.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define PARTS_AT_ONCE 8
#define PARTS_MAX 10000
#define PART_BYTES_MIN (5u << 20)
#define OWN_PART_BYTES (16u << 20)
#define COMPLETE_BYTES_MAX (8u << 20)
#define ANSWER_ELEMENTS_MAX 64
#define UPLOADS_ELEMENTS_MAX 40000
#define CLEAN_UP_MS 3000
#define ENCRYPTION_RETEST_MS 10000
#define FRUITLESS_MAX 100 /* resumed attempts in a row; then the upload itself may be broken */

struct multipart {
  struct transfer *t;
  struct stated_checksum checksum;
  char *id;
  bool may_have_twin; /* The request that created it was repeated, or an older upload is left. */
  bool own_parts;     /* The source has none, or none that the target would take. */
  /* How the bytes are checked against the source's ETag. For the second, parts go one by one. */
  enum { VERIFY_NOTHING, VERIFY_WHOLE, VERIFY_PARTS } verify;
  uint8_t stated_md5[MD5_LEN];
  struct checksum md5;
  enum outcome outcome; /* of the first part that has failed */

  uint8_t fingerprint[SHA256_LEN]; /* of the version, its metadata and its parts */
  uint8_t fruitless;               /* resumed attempts since a part last arrived */
  bool has_parts;
  bool interrupted; /* A part has failed with a transient error of the target. */
};

/* ---- old uploads ---- */

static struct slice listed_key(const struct xml_node *root, const struct xml_node *node,
                               uint8_t room[PAGE_TEXT_BYTES_MAX]) {
  if (!node) return SLICE_LIT("");
  if (!xml_child_text(root, "EncodingType").len) return node->text;
  const int len = http_query_decode(node->text, room, PAGE_TEXT_BYTES_MAX);
  return slice_of(room, (size_t)MAX(len, 0));
}

/* A kofn says which uploads came by its import path. At any other target, all open uploads of the
 * key are taken for ours. A failure only leaves them to the next run. */
_waits_ bool multipart_abort_old(const struct copy_store *target, struct slice key,
                                 bool as_prefix) {
  bool refused = false;
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  uint8_t room[PAGE_TEXT_BYTES_MAX];
  do {
    REQUEST list = {.answer_bytes_max = PAGE_BYTES_MAX};
    remote_call_param(&list, "uploads", SLICE_LIT(""));
    remote_call_param(&list, "encoding-type", SLICE_LIT("url"));
    if (key.len) remote_call_param(&list, "prefix", key);
    remote_call_header(&list, "x-kofn-import-list", SLICE_LIT("true"));
    if (doc.root) {
      remote_call_param(&list, "key-marker",
                        listed_key(doc.root, xml_child(doc.root, "NextKeyMarker"), room));
      remote_call_param(&list, "upload-id-marker", xml_child_text(doc.root, "NextUploadIdMarker"));
    }
    xml_doc_free(&doc);
    if (!request_send(target, REMOTE_GET, &list) ||
        xml_read(written(&list.answer), UPLOADS_ELEMENTS_MAX, &doc) < 0)
      break;
    for (const struct xml_node *n = xml_child(doc.root, "Upload"); n; n = xml_next(n, "Upload")) {
      REQUEST call = {.key = listed_key(doc.root, xml_child(n, "Key"), room)};
      const struct slice id = xml_child_text(n, "UploadId");
      if (!call.key.len || !id.len || (!as_prefix && !slice_eq(call.key, key))) continue;
      if (target->traits.exact && !xml_child_text(n, "Imported").len) continue;
      remote_call_param(&call, "uploadId", id);
      if (target->traits.exact)
        remote_call_header(&call, "x-kofn-import-time", slice_str(time_iso_ms(0).text));
      request_send(target, REMOTE_DELETE, &call);
      refused |= call.status == 409;
    }
  } while (as_prefix && slice_eq(xml_child_text(doc.root, "IsTruncated"), SLICE_LIT("true")));
  return !refused;
}

/* ---- the note of an interrupted upload ----
 *
 *   str16 upload id, fingerprint, u8 fruitless, and for each part: u8 enum noted [, str16 ETag]
 *
 * Most ETags are the part's MD5, which is computed again. Until then, such a part's ETag is "". */

enum noted { NOTED_MISSING, NOTED_MD5, NOTED_ETAG };

static void fingerprint_set(struct multipart *u, const struct remote_call *create) {
  const struct copy_object *source = &u->t->source;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = COMPLETE_BYTES_MAX};
  put_str32(&w, written(&create->headers));
  put_str32(&w, source->id);
  put_str32(&w, source->listed->etag);
  put_u64(&w, source->listed->time_ms);
  put_u8(&w, u->t->rules->target.exact);
  for (unsigned i = 0; i < source->layout.count; i++) {
    put_u32(&w, source->layout.parts[i].number);
    put_u64(&w, source->layout.parts[i].size);
  }
  const struct copy_uploads *uploads = u->t->copy->uploads;
  hmac_sha256(slice_str(uploads && uploads->secret ? uploads->secret : ""),
              slice_of(alloc_checked(w.failed ? nullptr : w.data), w.len), u->fingerprint);
}

static char *md5_etag(const struct part *part) {
  char text[2 * MD5_LEN + 2] = "\"";
  hex_encode(part->md5, MD5_LEN, text + 1);
  text[sizeof text - 1] = '"';
  return xmemdup(text, sizeof text);
}

/* Returns whether the target's ETag of a part is the MD5 of encrypted content, in any spelling. */
static bool etag_reveals(const struct multipart *u, const struct part *part) {
  char md5[2 * MD5_LEN + 1];
  hex_encode(part->md5, MD5_LEN, md5);
  return fact(&u->t->source, FACT_SSE).len && strcasestr(part->etag, md5);
}

/* It works in a cancelled fiber too, because a host that cannot reach the target gives way. */
static _waits_ bool note_store(const struct transfer *t, struct slice note) {
  const bool was_shielded = fiber_shield(true);
  const bool stored = t->copy->uploads->put(t->copy->uploads, t->target.key, note);
  fiber_shield(was_shielded);
  return stored;
}

static _waits_ bool note_put(const struct multipart *u) {
  const struct layout *layout = &u->t->source.layout;
  struct copy_uploads *uploads = u->t->copy->uploads;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = UPLOAD_NOTE_BYTES_MAX};
  if (!uploads || !u->has_parts || layout->count < 2) return false;
  put_str16(&w, slice_str(u->id));
  put_bytes(&w, slice_of(u->fingerprint, SHA256_LEN));
  put_u8(&w, u->fruitless);
  for (const struct part *part = layout->parts; part < layout->parts + layout->count; part++) {
    _cleanup_free_ char *usual = md5_etag(part);
    if (part->etag && (!part->etag[0] || strcmp(part->etag, usual) == 0)) {
      put_u8(&w, NOTED_MD5);
    } else if (part->etag && !etag_reveals(u, part) &&
               w.len + 2 + strlen(part->etag) + layout->count <= w.max) {
      put_u8(&w, NOTED_ETAG);
      put_str16(&w, slice_str(part->etag));
    } else {
      put_u8(&w, NOTED_MISSING);
    }
  }
  return !w.failed && note_store(u->t, written(&w));
}

/* Takes over the key's interrupted upload, if that was begun with the same fingerprint. */
static bool note_resume(struct multipart *u, struct slice note) {
  const struct layout *layout = &u->t->source.layout;
  struct byte_reader r = byte_reader_of(note);
  const struct slice id = get_str16(&r), fingerprint = get_bytes(&r, SHA256_LEN);
  const uint8_t fruitless = get_u8(&r);
  if (r.failed || !id.len || !slice_eq(fingerprint, slice_of(u->fingerprint, SHA256_LEN)))
    return false;
  u->id = xmemdup(id.data, id.len);
  u->fruitless = (uint8_t)MIN(fruitless + 1, FRUITLESS_MAX);
  u->has_parts = true;
  u->may_have_twin = true; /* The interrupted attempt could not look for one. */
  for (unsigned i = 0; i < layout->count; i++) {
    const uint8_t noted = get_u8(&r);
    const struct slice etag = noted == NOTED_ETAG ? get_str16(&r) : SLICE_LIT("");
    if (noted != NOTED_MISSING && !r.failed) layout->parts[i].etag = xmemdup(etag.data, etag.len);
  }
  return true;
}

/* ---- creating and aborting ---- */

struct graceful_request {
  const struct copy_store *store;
  enum remote_method method;
  struct remote_call *call;
};

static _waits_ void graceful_run(void *arg) {
  const struct graceful_request *r = arg;
  request_send(r->store, r->method, r->call);
}

/* Lets a request go on for CLEAN_UP_MS after a cancellation, so that no upload is left open. */
static _waits_ void graceful_send(struct graceful_request request) {
  struct fiber_group child = {0};
  const bool was_shielded = fiber_shield(true);
  fiber_spawn(&child, 1, graceful_run, &request);
  fiber_shield(was_shielded);
  if (child.count) fiber_cond_wait(&child.member_ended, FIBER_FOREVER);
  fiber_shield(true);
  if (child.count) fiber_cond_wait(&child.member_ended, CLEAN_UP_MS);
  fiber_shield(was_shielded);
  fiber_join(&child);
}

/* `number` is 0 unless the request is for a part. */
static struct remote_call upload_request(const struct multipart *u, unsigned number) {
  struct remote_call call = {.key = u->t->target.key};
  remote_call_param(&call, u->id ? "uploadId" : "uploads", slice_str(u->id));
  if (number) request_add_number(&call, "partNumber", number);
  return call;
}

static _waits_ enum outcome upload_create(struct multipart *u, struct remote_call *call) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  if (fiber_cancelled()) return OUTCOME_FAILED;
  send_mark_import(u->t, call);
  graceful_send((struct graceful_request){u->t->target.store, REMOTE_POST, call});
  u->may_have_twin |= call->attempts > 1;
  if (remote_call_ok(call) && xml_read(written(&call->answer), ANSWER_ELEMENTS_MAX, &doc) == 0) {
    const struct slice id = xml_child_text(doc.root, "UploadId");
    if (id.len) u->id = xmemdup(id.data, id.len);
  }
  return u->id ? OUTCOME_OK : send_refusal(u->t, call, u->t->why);
}

/* Returns false if the target was unavailable. */
static _waits_ bool upload_abort(const struct multipart *u) {
  REQUEST call = upload_request(u, 0);
  send_mark_import(u->t, &call);
  graceful_send((struct graceful_request){u->t->target.store, REMOTE_DELETE, &call});
  return !call_is_silent(&call);
}

/* Aborts the upload of a note, which may be empty. Returns false if the target was unavailable. */
static _waits_ bool note_abort(struct transfer *t, struct slice note) {
  struct byte_reader r = byte_reader_of(note);
  const struct slice id = get_str16(&r);
  if (r.failed || !id.len) return true;
  _cleanup_free_ char *text = xmemdup(id.data, id.len);
  return upload_abort(&(struct multipart){t, .id = text});
}

/* Resumes the key's interrupted upload, or aborts it. The target may deny the list of uploads. */
static _waits_ bool upload_resume(struct multipart *u) {
  struct copy_uploads *uploads = u->t->copy->uploads;
  _cleanup_(byte_writer_free) struct byte_writer note = {.max = UPLOAD_NOTE_BYTES_MAX};
  if (!uploads || u->t->source.layout.count < 2) return false;
  uploads->take(uploads, u->t->target.key, false, &note);
  if (note_resume(u, written(&note))) return true;
  if (!note_abort(u->t, written(&note))) note_store(u->t, written(&note));
  return false;
}

_waits_ void multipart_abort_interrupted(struct transfer *key) {
  struct copy_uploads *uploads = key->copy->uploads;
  _cleanup_(byte_writer_free) struct byte_writer note = {.max = UPLOAD_NOTE_BYTES_MAX};
  if (!uploads || fiber_cancelled()) return;
  uploads->take(uploads, key->target.key, true, &note);
  if (!note_abort(key, written(&note))) note_store(key, written(&note));
}

/* Aborts the upload, unless it has become the version or is left for a later attempt. */
static _waits_ void upload_close(struct multipart *u) {
  const struct copy_object *target = &u->t->target;
  bool left = u->interrupted && u->fruitless < FRUITLESS_MAX && !fiber_cancelled() && note_put(u);
  if (!left && u->id && u->t->result != SENT && !upload_abort(u)) left = note_put(u);
  if (u->may_have_twin && !left) multipart_abort_old(target->store, target->key, false);
  checksum_abort(&u->md5);
  free(u->id);
}

/* A store may ignore the header and keep the object in clear. So before the first encrypted object
 * it gets a part of one byte, in an upload that is aborted, and must report it as encrypted. */
_waits_ enum outcome multipart_try_encryption(struct transfer *t) {
  typeof(t->copy->state->encryption) *known = &t->copy->state->encryption;
  if (known->refusal[0]) return explain(OUTCOME_DENIED, t->why, "%s", known->refusal);
  _cleanup_(upload_close) struct multipart u = {t};
  REQUEST create = upload_request(&u, 0);
  remote_call_header(&create, FACT_SSE, SLICE_LIT("AES256"));
  enum outcome outcome = upload_create(&u, &create);
  REQUEST put = upload_request(&u, 1);
  request_set_body(&put, SLICE_LIT("0"));
  if (!outcome && !request_send(t->target.store, REMOTE_PUT, &put))
    outcome = send_refusal(t, &put, t->why);
  if (!outcome && !remote_call_answer(&put, FACT_SSE).len)
    outcome = explain(OUTCOME_DENIED, t->why,
                      "it is encrypted, and the target would store it unencrypted");
  if (!outcome) *known = (typeof(*known)){.works = true};
  /* A 403 may concern only this key. */
  if (outcome != OUTCOME_DENIED || create.status == 403 || put.status == 403 || known->works)
    return outcome;
  memcpy(known->refusal, t->why, sizeof known->refusal);
  known->retest_ms = env_now_ms(fiber_env()) + ENCRYPTION_RETEST_MS;
  return outcome;
}

bool multipart_retest_encryption(struct copy_state *s) {
  const uint64_t now_ms = env_now_ms(fiber_env());
  if (now_ms < s->encryption.retest_ms) return false;
  s->encryption.retest_ms = s->encryption.refusal[0] ? now_ms + ENCRYPTION_RETEST_MS : 0;
  s->encryption.refusal[0] = 0;
  return true;
}

/* ---- the parts ---- */

static bool part_lacks_checksum(const struct multipart *u, const struct part *part) {
  return u->checksum.composite && !part->checksum;
}

static _waits_ enum outcome part_sum(struct multipart *u, struct part *part, char *why) {
  struct checksum md5, checksum, *sums[4] = {sum_begin(&md5, CHECKSUM_MD5)}, **next = sums + 1;
  const bool lacks_checksum = part_lacks_checksum(u, part);
  if (lacks_checksum) *next++ = sum_begin(&checksum, u->checksum.kind);
  if (u->verify == VERIFY_WHOLE) *next = &u->md5;
  const enum outcome outcome = stream_sum(u->t, &u->t->source, part, sums, why);
  checksum_end(&md5, part->md5);
  if (lacks_checksum) {
    uint8_t sum[CHECKSUM_LEN_MAX];
    checksum_end(&checksum, sum);
    part->checksum = xcalloc(CHECKSUM_TEXT_MAX + 1, 1);
    checksum_encode(u->checksum.kind, sum, part->checksum);
  }
  return outcome;
}

/* The target has the part already, but the completion needs its sums. */
static _waits_ enum outcome part_resume(struct multipart *u, struct part *part, char *why) {
  const enum outcome outcome = part_sum(u, part, why);
  if (outcome) return outcome;
  transfer_advance(u->t, part->size);
  if (part->etag[0]) return OUTCOME_OK;
  free(part->etag);
  part->etag = md5_etag(part);
  return OUTCOME_OK;
}

static _waits_ enum outcome part_put(struct multipart *u, struct part *part, char *why) {
  const bool exact = u->t->rules->target.exact;
  REQUEST call = upload_request(u, part->number);
  enum outcome outcome = OUTCOME_OK;
  send_mark_import(u->t, &call);
  if (!exact || part_lacks_checksum(u, part) || u->verify == VERIFY_WHOLE || u->t->read_twice) {
    outcome = part_sum(u, part, why);
    request_add_md5(&call, part->md5);
  }
  if (u->checksum.composite)
    remote_call_header(&call, checksum_header(u->checksum.kind), slice_str(part->checksum));
  if (!outcome) outcome = stream_put(u->t, part, &call, why);
  if (outcome) return outcome;
  u->interrupted |= remote_call_may_pass(&call);
  const struct slice etag = remote_call_answer(&call, "etag");
  if (!remote_call_ok(&call) || !etag.len || (exact && !etag_digest(http_unquote(etag), part->md5)))
    return send_refusal(u->t, &call, why);
  part->etag = xmemdup(etag.data, etag.len);
  u->has_parts = true;
  u->fruitless = 0;
  return OUTCOME_OK;
}

static _waits_ int part_send(void *arg, size_t index) {
  struct multipart *u = arg;
  char why[WHY_BYTES];
  struct part *part = &u->t->source.layout.parts[index];
  const enum outcome outcome = part->etag ? part_resume(u, part, why) : part_put(u, part, why);
  if (outcome && !u->outcome) u->outcome = explain(outcome, u->t->why, "%s", why);
  return outcome ? ERR_UNAVAILABLE : 0;
}

/* ---- the whole upload ---- */

static bool layout_suits(const struct layout *layout, bool exact) {
  for (unsigned i = 0; i < layout->count; i++) {
    const uint64_t size = layout->parts[i].size;
    if (size > PUT_BYTES_MAX || (!exact && i + 1 < layout->count && size < PART_BYTES_MIN))
      return false;
  }
  return layout->count > 0;
}

/* Some stores want parts of one size with a last one that is no larger, or numbers without gaps. */
static bool layout_is_even(const struct layout *layout) {
  for (unsigned i = 0; i < layout->count; i++) {
    const uint64_t size = layout->parts[i].size, first = layout->parts[0].size;
    if (layout->parts[i].number != i + 1 || size > first || (size < first && i + 1 < layout->count))
      return false;
  }
  return true;
}

static void layout_cut(struct layout *layout, uint64_t size) {
  const uint64_t each = MAX(OWN_PART_BYTES, DIV_UP(size, PARTS_MAX));
  layout_free(layout);
  *layout = layout_new((unsigned)MAX(DIV_UP(size, each), 1));
  for (unsigned i = 0; i < layout->count; i++)
    layout->parts[i] = (struct part){i + 1, .offset = i * each, .size = MIN(each, size - i * each)};
}

/* Chooses the parts, the checksum, and how the bytes are verified. */
static _waits_ void upload_prepare(struct multipart *u) {
  struct transfer *t = u->t;
  u->checksum = send_checksum(t);
  if (u->checksum.value.data && !checksum_combines(u->checksum.kind)) u->checksum.composite = true;
  u->own_parts = !layout_suits(&t->source.layout, t->rules->target.exact);
  if (t->in_even_parts || t->target.store->lacks & LACKS_UNEVEN_PARTS)
    u->own_parts |= !layout_is_even(&t->source.layout);
  if (u->own_parts) layout_cut(&t->source.layout, t->source.size);
  if (u->own_parts && u->checksum.composite) u->checksum = (struct stated_checksum){0};
  if (u->own_parts && etag_parts(fact(&t->source, "etag")))
    transfer_report(t, OUTCOME_NOTE,
                    "its parts cannot be kept, so its ETag cannot be used to verify the copy");
  else if (send_etag_digest(t, u->stated_md5))
    u->verify = u->own_parts ? VERIFY_WHOLE : VERIFY_PARTS;
  t->etag_is_unused = u->verify == VERIFY_NOTHING;
  t->checksum_is_redundant =
      u->checksum.value.data && u->verify != VERIFY_NOTHING && !t->read_twice;
  sum_begin(&u->md5, CHECKSUM_MD5);
}

static _waits_ enum outcome upload_commit(struct multipart *u, struct slice body, bool repeated) {
  struct transfer *t = u->t;
  REQUEST call = upload_request(u, 0);
  send_add_identity(t, &call, u->verify != VERIFY_PARTS || t->etag_is_false);
  condition_add(t, REMOTE_POST, &call);
  call.once = false; /* An upload can be completed only once anyway. */
  call.body = body;
  if (u->checksum.value.data)
    remote_call_header(&call, checksum_header(u->checksum.kind), u->checksum.value);
  request_send(t->target.store, REMOTE_POST, &call);
  transfer_wrote(t, &call);
  if (call.status == 400 && !t->rules->target.exact && !layout_is_even(&t->source.layout))
    return OUTCOME_BAD_PARTS;
  /* The store has dropped the upload when it refused the condition. */
  if (repeated && call.status == 404 && !call.in_doubt) return OUTCOME_BAD_CONDITION;
  return send_committed(t, &call);
}

static _waits_ enum outcome upload_complete(struct multipart *u) {
  struct transfer *t = u->t;
  const struct layout *layout = &t->source.layout;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = COMPLETE_BYTES_MAX};
  uint8_t md5[MD5_LEN];
  xml_open(&w, "CompleteMultipartUpload", XML_S3_NAMESPACE);
  for (const struct part *part = layout->parts; part < layout->parts + layout->count; part++) {
    INVARIANT(part->etag);
    if (u->verify == VERIFY_PARTS) checksum_update(&u->md5, part->md5, MD5_LEN);
    xml_open(&w, "Part", nullptr);
    xml_u64(&w, "PartNumber", part->number);
    xml_text(&w, "ETag", slice_str(part->etag));
    if (u->checksum.composite)
      xml_text(&w, checksum_element(u->checksum.kind), slice_str(part->checksum));
    xml_close(&w, "Part");
  }
  xml_close(&w, "CompleteMultipartUpload");
  checksum_end(&u->md5, md5);
  t->etag_is_false = u->verify != VERIFY_NOTHING && memcmp(md5, u->stated_md5, MD5_LEN) != 0;
  if (t->etag_is_false && !t->read_twice)
    return explain(OUTCOME_BAD_DIGEST, t->why, "its bytes do not match the source's ETag");
  if (send_check_evidence(t)) return OUTCOME_BAD_DIGEST;

  const enum outcome outcome = upload_commit(u, written(&w), false);
  if (outcome != OUTCOME_BAD_CONDITION) return outcome;
  t->without_condition = true;
  return upload_commit(u, written(&w), true);
}

_waits_ enum outcome multipart_send(struct transfer *t) {
  _cleanup_(upload_close) struct multipart u = {t};
  enum outcome outcome = transfer_read_layout(t, &t->source);
  if (outcome) return outcome;
  upload_prepare(&u);

  REQUEST create = upload_request(&u, 0);
  send_add_metadata(t, &create);
  if (u.checksum.value.data) {
    remote_call_header(&create, "x-amz-checksum-algorithm",
                       slice_str(checksum_algorithm(u.checksum.kind)));
    remote_call_header(&create, "x-amz-checksum-type",
                       slice_str(u.checksum.composite ? "COMPOSITE" : "FULL_OBJECT"));
  }
  fingerprint_set(&u, &create);
  if (!upload_resume(&u)) {
    /* A kofn aborts an interrupted conditional completion only after a later write of its key. */
    u.may_have_twin = !multipart_abort_old(t->target.store, t->target.key, false);
    outcome = upload_create(&u, &create);
  }
  if (outcome) return outcome;
  const unsigned width = u.verify == VERIFY_WHOLE ? 1 : PARTS_AT_ONCE;
  if (fiber_for_each(t->source.layout.count, width, part_send, &u) < 0)
    return u.outcome ? u.outcome : OUTCOME_FAILED;
  return upload_complete(&u);
}
