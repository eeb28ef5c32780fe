/* import.c: see import.h. */
#include "server/s3/meta/import.h"

#include "config/base/alloc.h"
#include "config/util/copy_id.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/doc/doc.h"

#define HEADER_PREFIX "x-kofn-import-"
#define HEADER_TIME HEADER_PREFIX "time"
#define HEADER_ID HEADER_PREFIX "version-id"
#define HEADER_ETAG HEADER_PREFIX "etag"
#define HEADER_REPAIR HEADER_PREFIX "repair"
#define HEADER_REPLICA HEADER_PREFIX "replica"
#define HEADER_BENEATH HEADER_PREFIX "beneath"
#define SHOWN(text) (int)MIN((text).len, (size_t)64), (const char *)(text).data

static const char operations[] =
    "PutObject DeleteObject CreateMultipartUpload UploadPart CompleteMultipartUpload "
    "AbortMultipartUpload PutObjectTagging DeleteObjectTagging PutObjectAcl PutObjectRetention "
    "PutObjectLegalHold";

/* ---- the request ---- */

static bool etag_valid(struct slice etag) {
  return version_id_valid(etag) && etag.len <= ETAG_BYTES_MAX && !memchr(etag.data, '"', etag.len);
}

/* An ignored header would make a version with another id, time or ETag than its sender means. */
static enum s3_error header_read(struct s3_op *op, const struct http_header *h) {
  struct s3_op_import *i = &op->import;
  const char *wanted = nullptr;
  if (slice_eq(h->name, SLICE_LIT(HEADER_TIME))) {
    i->on = true;
    if (s3_lock_date_parse(h->value, &i->version.mtime_ms) < 0)
      wanted = "a time from 1970 on, such as 2024-05-01T12:00:00.123Z";
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_ID))) {
    i->version.null = slice_eq(h->value, SLICE_LIT("null"));
    i->version.id = i->version.null ? (struct slice){0} : h->value;
    if (!version_id_valid(h->value)) wanted = "1 to 200 printable ASCII characters without a space";
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_BENEATH))) {
    i->beneath = &i->beneath_name;
    if (!version_id_valid(h->value))
      wanted = "1 to 200 printable ASCII characters without a space";
    else if (!slice_eq(h->value, SLICE_LIT("null")))
      i->beneath_name = version_id_name(h->value);
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_ETAG))) {
    i->etag = s3_etag_bare(h->value);
    if (!etag_valid(i->etag)) wanted = "1 to 128 printable ASCII characters without a space";
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_REPAIR))) {
    i->version.repair = http_slice_is(h->value, "true");
    if (!i->version.repair && !http_slice_is(h->value, "false")) wanted = "true or false";
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_REPLICA))) {
    i->version.replica = http_slice_is(h->value, "true");
    if (!i->version.replica && !http_slice_is(h->value, "false")) wanted = "true or false";
  } else if (slice_eq(h->name, SLICE_LIT(S3_HISTORY_LOST))) {
    i->records = true;
    i->lost = http_slice_is(h->value, "true");
    if (!i->lost && !http_slice_is(h->value, "false")) wanted = "true or false";
    if (strcmp(op->route->name, "DeleteObject") != 0) wanted = "sent with DeleteObject";
  } else if (slice_eq(h->name, SLICE_LIT(S3_HISTORY_SENDER))) {
    if (hex_decode(h->value, i->sender.bytes, sizeof i->sender) < 0) wanted = "32 hex digits";
  } else if (slice_eq(h->name, SLICE_LIT(HEADER_PREFIX "plain"))) {
    if (!http_slice_is(h->value, "true")) wanted = "true";
  } else if (!slice_eq(h->name, SLICE_LIT(S3_RIGHTS_HEADER))) {
    return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%.*s is not offered by this server.",
                     SHOWN(h->name));
  }
  return wanted ? s3_refuse(op, S3E_INVALID_ARGUMENT, "%.*s must be %s.", SHOWN(h->name), wanted)
                : S3E_NONE;
}

static enum s3_error at_read(struct s3_op *op, struct slice value) {
  op->import.at_ms = S3_HISTORY_NOW;
  if (http_slice_is(value, "now") ||
      (s3_lock_date_parse(value, &op->import.at_ms) == 0 && op->import.at_ms))
    return S3E_NONE;
  return s3_refuse(op, S3E_INVALID_ARGUMENT,
                   S3_HISTORY_AT " must be now, or a time such as 2024-05-01T12:00:00.123Z.");
}

enum s3_error s3_import_read(struct s3_op *op) {
  struct slice first = {0};
  enum s3_error refused = S3E_NONE;
  for (unsigned n = 0; n < op->req->header_count && !refused; n++) {
    const struct http_header *h = &op->req->headers[n];
    if (!slice_starts_with(h->name, SLICE_LIT(HEADER_PREFIX)) ||
        slice_eq(h->name, SLICE_LIT(S3_IMPORT_LIST)) ||
        slice_eq(h->name, SLICE_LIT(S3_HISTORY_EXISTS)))
      continue;
    if (slice_eq(h->name, SLICE_LIT(S3_HISTORY_AT))) {
      refused = at_read(op, h->value);
      continue;
    }
    if (!first.data) first = h->name;
    refused = header_read(op, h);
  }
  if (refused || !first.data) return refused;
  if (!words_have(operations, slice_str(op->route->name)))
    return s3_refuse(op, S3E_INVALID_REQUEST, "%s does not take %.*s.", op->route->name,
                     SHOWN(first));
  if (!op->import.on)
    return s3_refuse(op, S3E_INVALID_REQUEST, "%.*s needs " HEADER_TIME ".", SHOWN(first));
  if (op->import.beneath && !op->import.version.id.len && !op->import.version.null)
    return s3_refuse(op, S3E_INVALID_REQUEST, HEADER_BENEATH " needs " HEADER_ID ".");
  return S3E_NONE;
}

bool s3_caller_is_backup(const struct s3_op *op) {
  return op->identity && s3_is_backup_id(op->identity->principal->canonical_id);
}

/* A thief at the other site has this key too, so it can only add to what is here. */
static bool backup_may_import(struct s3_op *op) {
  const bool deletes = strcmp(op->route->name, "DeleteObject") == 0 &&
                       s3_param(op, "versionId").data && !op->import.records;
  return !deletes && op->import.version.replica && op->settings->lock.on &&
         strcmp(op->bucket.owner, op->identity->principal->canonical_id) == 0;
}

bool s3_import_keeps_history(const struct s3_op *op) {
  return s3_keeps_history(&op->bucket, op->settings);
}

enum s3_error s3_import_check(struct s3_op *op) {
  struct foreign *v = &op->import.version;
  if (!op->import.on) return S3E_NONE;
  if (s3_caller_is_backup(op) && !backup_may_import(op))
    return s3_refuse(op, S3E_ACCESS_DENIED,
                     "A backup's access key can only add replicas to its own buckets.");
  if ((v->id.len || op->import.beneath) && op->bucket.versioning == VERSIONING_OFF)
    return s3_refuse(
        op, S3E_INVALID_REQUEST,
        "Bucket %s keeps no versions, so it cannot take %s. Enable its versioning first.",
        op->bucket_name, v->id.len ? HEADER_ID : HEADER_BENEATH);
  if (v->null && v->replica && s3_import_keeps_history(op)) { /* It must replace nothing. */
    snprintf(op->import.null_id, sizeof op->import.null_id, COPY_ID_NULL "%llu",
             (unsigned long long)v->mtime_ms);
    v->id = slice_str(op->import.null_id);
    v->null = false;
  }
  v->guarded = v->null && op->settings->lock.on;
  return s3_rights_check(op);
}

/* ---- the write ---- */

struct attr s3_import_attr(struct s3_op *op) {
  return (struct attr){SLICE_LIT(ATTR_FOREIGN),
                       foreign_encode(&op->import.version, op->import.attr)};
}

int s3_import_arrival(struct s3_op *op, const struct s3_lock *sent, struct attr *ret) {
  static_assert(sizeof op->import.arrival >= S3_ARRIVAL_BYTES, "the op has room for it");
  if (!op->import.version.replica || !s3_import_keeps_history(op)) return 0;
  if (!wall_clock_retain_ms()) return ERR_CLOCK;
  const struct s3_arrival arrival = {env_date_ms(op->s3->objects->env), op->import.sender, *sent};
  *ret = s3_arrival_attr(&arrival, op->import.arrival);
  return 1;
}

/* The handler has checked these headers. */
static struct s3_lock retention_sent(const struct s3_op *op) {
  const struct slice mode = http_header_find(op->req, "x-amz-object-lock-mode");
  const struct slice until = http_header_find(op->req, "x-amz-object-lock-retain-until-date");
  struct s3_lock lock = {S3_LOCK_NONE};
  if (mode.data && until.data && s3_lock_mode_parse(mode, &lock.mode) == 0 &&
      s3_lock_date_parse(until, &lock.until_ms) == 0)
    return lock;
  return (struct s3_lock){S3_LOCK_NONE};
}

bool s3_etag_is_foreign(const struct row *row) {
  return row_attr_find(row, ATTR_FOREIGN).data || row_attr_find(row, S3_FOREIGN_ETAG_ATTR).data;
}

enum s3_error s3_import_put(struct s3_op *op, struct object_put_args *args) {
  if (!op->import.on) return S3E_NONE;
  const struct s3_lock sent = retention_sent(op);
  struct attr arrival;
  const int dated = s3_import_arrival(op, &sent, &arrival);
  if (dated < 0) return s3_op_error(op, dated, false);
  if (op->write.attr_count + (unsigned)dated >= ATTR_COUNT_MAX) return S3E_METADATA_TOO_LARGE;
  if (dated) op->write.attrs[op->write.attr_count++] = arrival;
  op->write.attrs[op->write.attr_count++] = s3_import_attr(op);
  args->attrs = op->write.attrs;
  args->attr_count = op->write.attr_count;
  args->foreign = true;
  args->beneath = op->import.beneath;
  /* A copy keeps its MD5 even where a default of SSE-KMS would give it a random ETag. */
  if (args->kind == ROW_PUT && (op->import.etag.data || op->sse.kind == S3_SSE_KMS))
    args->etag = op->import.etag;
  return S3E_NONE;
}

int s3_import_retain(const struct s3_op *op, struct s3_lock *lock) {
  const uint64_t now_ms = wall_clock_retain_ms();
  struct s3_lock least = {S3_LOCK_NONE};
  if (!op->import.on) return s3_lock_default(lock, &op->settings->lock, now_ms);
  if (!op->import.version.replica) return 0;
  const int err = s3_lock_default(&least, &op->settings->lock, now_ms);
  if (err < 0 || least.until_ms <= lock->until_ms) return err;
  if (lock->mode != S3_LOCK_COMPLIANCE || lock->until_ms <= now_ms) lock->mode = least.mode;
  lock->until_ms = least.until_ms;
  return 0;
}

int s3_import_result(struct s3_op *op, int err, enum write_condition unmet) {
  static const char *const results[] = {[CONDITION_FOREIGN_THERE] = "present",
                                        [CONDITION_FOREIGN_KILLED] = "client-deleted",
                                        [CONDITION_FOREIGN_WRITTEN] = "client-wrote",
                                        [CONDITION_FOREIGN_NO_PLACE] = "no-place"};
  const char *result = err == 0 ? "written" : err == ERR_PRECONDITION ? results[unmet] : nullptr;
  if (op->import.on && result) http_header_add(op->req, HEADER_PREFIX "result", result);
  return err == ERR_PRECONDITION && unmet == CONDITION_FOREIGN_THERE ? 0 : err;
}

enum s3_error s3_import_error(struct s3_op *op, int err, enum write_condition unmet,
                              enum s3_error usual) {
  /* The sender may simply try again. A condition of its own is then evaluated anew. */
  if (op->import.on && err == ERR_CONFLICT) return S3E_SLOW_DOWN;
  if (op->import.beneath && err == ERR_NO_SUCH_VERSION) {
    op->refusal = "The version that " HEADER_BENEATH " names is not here.";
    return S3E_NO_SUCH_VERSION;
  }
  if (op->import.version.guarded && err == ERR_REFUSED)
    return s3_refuse_words(
        op, S3E_ACCESS_DENIED,
        "The key has another null version, and object lock forbids replacing it.");
  if (err != ERR_PRECONDITION || unmet < CONDITION_FOREIGN_KILLED) return usual;
  if (unmet == CONDITION_FOREIGN_KILLED) op->refusal = "A client has deleted this version here.";
  if (unmet == CONDITION_FOREIGN_NO_PLACE)
    op->refusal = "The version cannot be inserted before the specified version now.";
  return S3E_IMPORT_CONFLICT;
}

/* ---- tags, ACL and lock ---- */

static enum s3_error refuse_change(struct s3_op *op) {
  (void)s3_import_result(op, ERR_PRECONDITION, CONDITION_FOREIGN_WRITTEN);
  return S3E_IMPORT_CONFLICT;
}

enum s3_error s3_import_may_change(struct s3_op *op, const struct row *row) {
  struct foreign foreign;
  /* After a failback, the source has the versions that clients have written here. */
  if (op->import.version.replica && s3_import_keeps_history(op)) return S3E_NONE;
  return !op->import.on || row_foreign(row, &foreign) ? S3E_NONE : refuse_change(op);
}

static const char *claim_name(const char *name) {
  if (strcmp(name, S3_TAGS_ATTR) == 0) return ATTR_FOREIGN S3_TAGS_ATTR;
  return strcmp(name, S3_LOCK_ATTR) == 0 ? ATTR_FOREIGN S3_LOCK_ATTR : ATTR_FOREIGN S3_ACL_ATTR;
}

struct attr s3_import_claim(const char *name) {
  return (struct attr){slice_str(claim_name(name)), SLICE_LIT("1")};
}

enum s3_error s3_import_may_set(struct s3_op *op, struct slice attrs, const char *name) {
  const bool yields = op->import.on && !op->import.version.replica;
  return yields && s3_attr_find(attrs, claim_name(name)).data ? refuse_change(op) : S3E_NONE;
}

enum s3_error s3_import_register(struct s3_op *op, const struct s3_register *r, const char *name,
                                 struct byte_writer *w, struct s3_register *ret_register) {
  const struct attr claim = s3_import_claim(name);
  *ret_register = *r;
  if (op->import.on) return s3_import_may_set(op, r->attrs, name);
  w->max = DOC_BYTES_MAX;
  s3_register_set(r->attrs, claim.name, claim.value, w);
  ret_register->attrs = slice_of(w->data, w->len);
  return w->failed ? S3E_SLOW_DOWN : S3E_NONE;
}

/* ---- owner and ACL ---- */

#define RIGHTS_BYTES_MAX 8192 /* enough for S3_GRANTS_MAX grants */

struct rights {
  struct slice owner, acl;
};

static struct rights rights_split(struct slice text) {
  const uint8_t *end = text.len ? memchr(text.data, ';', text.len) : nullptr;
  if (!end) return (struct rights){0};
  const size_t len = (size_t)(end - text.data);
  return (struct rights){slice_of(text.data, len), slice_of(end + 1, text.len - len - 1)};
}

void s3_rights_write(const struct row *row, struct byte_writer *w) {
  const struct rights r = {row_attr_find(row, S3_OWNER_ATTR), row_attr_find(row, S3_ACL_ATTR)};
  if (!r.owner.len && !r.acl.len) return;
  w->max = r.owner.len + 1 + r.acl.len;
  put_bytes(w, r.owner);
  put_u8(w, ';');
  put_bytes(w, r.acl);
  alloc_checked(w->failed ? nullptr : w->data);
}

void s3_rights_show(struct s3_op *op, const struct row *row) {
  _cleanup_(byte_writer_free) struct byte_writer own = {0};
  s3_rights_write(row, &own);
  const struct slice text = s3_import_keeps_history(op) ? row_attr_find(row, S3_RIGHTS_ATTR)
                                                        : slice_of(own.data, own.len);
  if (text.len > strlen(S3_RIGHTS_PRIVATE))
    http_header_add_slice(op->req, SLICE_LIT(S3_RIGHTS_HEADER), text);
}

struct slice s3_rights_sent(const struct s3_op *op) {
  return op->import.on ? http_header_find(op->req, S3_RIGHTS_HEADER) : (struct slice){0};
}

/* The ACL needs no check, because a grant that is not understood grants nothing. */
enum s3_error s3_rights_check(struct s3_op *op) {
  const struct slice text = s3_rights_sent(op);
  const struct rights r = rights_split(text);
  uint8_t id[CONFIG_CANONICAL_ID_LEN / 2];
  if (!text.data) return S3E_NONE;
  if (!r.acl.data || text.len > RIGHTS_BYTES_MAX ||
      (r.owner.len && hex_decode(r.owner, id, sizeof id) < 0))
    return s3_refuse(op, S3E_INVALID_ARGUMENT, S3_RIGHTS_HEADER " must be OWNER;ACL.");
  if (op->import.version.replica ? s3_import_keeps_history(op)
                                 : op->identity && op->identity->principal->is_root)
    return S3E_NONE;
  return s3_refuse(op, S3E_ACCESS_DENIED,
                   S3_RIGHTS_HEADER " is only for a backup's replicas, and for imports by root.");
}

/* A bucket that blocks a public ACL still gets its data back. */
struct attr s3_rights_attr(const struct s3_op *op) {
  const struct slice text = s3_rights_sent(op), acl = rights_split(text).acl;
  if (op->import.version.replica) return (struct attr){SLICE_LIT(S3_RIGHTS_ATTR), text};
  return (struct attr){SLICE_LIT(S3_ACL_ATTR),
                       s3_acl_allowed(op->settings, acl) ? SLICE_LIT("") : acl};
}

enum s3_error s3_rights_attach(struct s3_op *op) {
  const struct attr attr = s3_rights_attr(op);
  const struct slice owner = rights_split(s3_rights_sent(op)).owner;
  if (op->write.attr_count + 2 > ATTR_COUNT_MAX) return S3E_METADATA_TOO_LARGE;
  if (attr.value.len) op->write.attrs[op->write.attr_count++] = attr;
  if (owner.len && !op->import.version.replica)
    op->write.attrs[op->write.attr_count++] = (struct attr){SLICE_LIT(S3_OWNER_ATTR), owner};
  return S3E_NONE;
}
