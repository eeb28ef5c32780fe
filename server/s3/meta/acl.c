/* acl.c: see acl.h. */
#include "server/s3/meta/acl.h"

#include "config/config.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/dialect.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/op.h"
#include "server/s3/request/owner.h"
#include "server/xml/read.h"

#define GROUPS "http://acs.amazonaws.com/groups/"
#define ALL_USERS GROUPS "global/AllUsers"
#define SIGNED_USERS GROUPS "global/AuthenticatedUsers"
#define XSI "http://www.w3.org/2001/XMLSchema-instance"
#define ACL_TEXT_BYTES_MAX 16384

enum s3_acls s3_acls_in(const struct s3 *s3, struct slice ownership) {
  if (slice_eq(ownership, SLICE_LIT(S3_OWNER_ENFORCED))) return S3_ACLS_NONE;
  return ownership.data || s3->config->server.acls ? S3_ACLS_ALL : S3_ACLS_CANNED;
}

bool s3_acl_is_ignored(const struct s3_op *op) {
  if (!op->route->lookup) return s3_behaviour(s3_bucket_dialect_for(op))->ignores_acls;
  const enum dialect dialect = op->bucket.dialect;
  if (op->import.on) return false; /* A copy keeps what its source has stored. */
  return s3_identity_follows_minio(op->identity) ||
         s3_behaviour(dialect == DIALECT_UNSET ? op->s3->config->server.dialect : dialect)
             ->ignores_acls;
}

enum s3_acls s3_acls_of(const struct s3_op *op) {
  if (s3_behaviour(op->bucket.dialect)->ignores_acls) return S3_ACLS_CANNED;
  return s3_acls_in(op->s3, op->settings->text[S3_SECTION_OWNERSHIP]);
}

/* ---- canned ---- */

enum s3_error s3_acl_canned(enum s3_acls acls, struct slice name, struct slice *ret_acl) {
  struct slice acl = s3_grants_canned(name);
  bool bucket_owner = slice_starts_with(name, SLICE_LIT("bucket-owner-"));
  if (!acl.data && !words_have("aws-exec-read log-delivery-write", name))
    return S3E_INVALID_ARGUMENT;
  bool fits = acls == S3_ACLS_ALL || acl.len == 0 ||
              (acls == S3_ACLS_CANNED && slice_eq(name, SLICE_LIT("public-read")));
  if (!bucket_owner && !(acl.data && fits)) return S3E_ACL_NOT_SUPPORTED;
  /* Where everything is the bucket owner's, these say what is true anyway. */
  *ret_acl = bucket_owner && acls != S3_ACLS_ALL ? SLICE_LIT("") : acl;
  return S3E_NONE;
}

/* ---- grants ---- */

enum grantee { GRANTEE_ID, GRANTEE_EMAIL, GRANTEE_GROUP };

static bool is_canonical_id(struct slice id) {
  uint8_t bytes[CONFIG_CANONICAL_ID_LEN / 2];
  return hex_decode(id, bytes, sizeof bytes) == 0;
}

/* Translates a grantee into the form of access/grants.h. It does not check that a canonical id
 * exists, because an unknown one grants nothing. */
static enum s3_error grantee_find(struct s3_op *op, enum grantee kind, struct slice value,
                                  struct slice *ret_to) {
  const struct principal *who = nullptr;
  if (kind == GRANTEE_EMAIL) {
    if (op->s3->users) who = users_configured_email(op->s3->users, value);
    if (!who) return S3E_UNRESOLVABLE_EMAIL;
    value = slice_str(who->canonical_id);
  }
  if (kind == GRANTEE_GROUP) {
    if (slice_eq(value, SLICE_LIT(GROUPS "s3/LogDelivery"))) return S3E_ACL_NOT_SUPPORTED;
    bool all = slice_eq(value, SLICE_LIT(ALL_USERS));
    op->refusal = "Invalid group uri";
    if (!all && !slice_eq(value, SLICE_LIT(SIGNED_USERS))) return S3E_INVALID_ARGUMENT;
    value = all ? SLICE_LIT("*") : SLICE_LIT("+");
  } else if (!is_canonical_id(value)) {
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT, "Invalid id");
  }
  op->refusal = nullptr;
  *ret_to = value;
  return S3E_NONE;
}

/* Stores private and public-read under their canned names, which are shorter. */
static enum s3_error grants_keep(struct s3_op *op, const struct byte_writer *w,
                                 struct slice *ret_acl) {
  struct slice made = slice_of(w->data, w->len);
  if (w->len == 0)
    *ret_acl = SLICE_LIT("-");
  else if (slice_eq(made, SLICE_LIT("FULL_CONTROL .")))
    *ret_acl = SLICE_LIT("");
  else if (slice_eq(made, SLICE_LIT("READ *,FULL_CONTROL .")) ||
           slice_eq(made, SLICE_LIT("FULL_CONTROL .,READ *")))
    *ret_acl = SLICE_LIT("public-read");
  else
    *ret_acl = s3_attrs_keep(op, made);
  return w->failed || !ret_acl->data ? S3E_METADATA_TOO_LARGE : S3E_NONE;
}

/* Reads one grantee of a header, such as `id="..."`, and leaves the rest in `left`. */
static enum s3_error header_grantee(struct s3_op *op, struct slice *left, struct slice *ret_to) {
  static const char *const kinds[] = {
      [GRANTEE_ID] = "id=", [GRANTEE_EMAIL] = "emailAddress=", [GRANTEE_GROUP] = "uri="};
  const struct slice one = http_trim(http_cut(left, ','));
  for (unsigned kind = 0; kind < ARRAY_LEN(kinds); kind++) {
    size_t name = strlen(kinds[kind]);
    if (!slice_starts_with(one, slice_str(kinds[kind]))) continue;
    const struct slice value = http_unquote(slice_of(one.data + name, one.len - name));
    return grantee_find(op, (enum grantee)kind, value, ret_to);
  }
  op->refusal = "Argument format not recognized";
  return S3E_INVALID_ARGUMENT;
}

/* Adds what x-amz-grant-* headers say. */
static enum s3_error header_grants(struct s3_op *op, const struct http_header *headers,
                                   unsigned count, struct byte_writer *w) {
  static const struct {
    const char *header;
    unsigned permission;
  } kinds[] = {{"x-amz-grant-read", S3_GRANT_READ},
               {"x-amz-grant-write", S3_GRANT_WRITE},
               {"x-amz-grant-read-acp", S3_GRANT_READ_ACP},
               {"x-amz-grant-write-acp", S3_GRANT_WRITE_ACP},
               {"x-amz-grant-full-control", S3_GRANT_FULL}};
  unsigned grants = 0;
  for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
    for (unsigned i = 0; i < count; i++) {
      struct slice left = headers[i].value;
      if (!slice_eq(headers[i].name, slice_str(kinds[k].header))) continue;
      while (left.len > 0) {
        struct s3_grant grant = {.permission = kinds[k].permission};
        enum s3_error refused = header_grantee(op, &left, &grant.to);
        if (!refused && ++grants > S3_GRANTS_MAX) refused = S3E_INVALID_ARGUMENT;
        if (refused) return refused;
        s3_grants_put(w, &grant);
      }
    }
  return S3E_NONE;
}

enum s3_error s3_acl_headers(struct s3_op *op, enum s3_acls acls, const struct http_header *headers,
                             unsigned count, struct slice *ret_acl) {
  struct slice acl = {nullptr, 0};
  bool grants = false;
  *ret_acl = acl;
  for (unsigned i = 0; i < count; i++) {
    grants |= slice_starts_with(headers[i].name, SLICE_LIT("x-amz-grant-"));
    /* If the header is repeated, the first counts, because policies judge that one. */
    if (!acl.data && slice_eq(headers[i].name, SLICE_LIT("x-amz-acl"))) acl = headers[i].value;
  }
  if (grants && acls != S3_ACLS_ALL) return S3E_ACL_NOT_SUPPORTED;
  if (grants && acl.data)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           "Specifying both Canned ACLs and Header Grants is not allowed");
  if (!grants) return acl.data ? s3_acl_canned(acls, acl, ret_acl) : S3E_NONE;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ACL_TEXT_BYTES_MAX};
  enum s3_error refused = header_grants(op, headers, count, &w);
  return refused ?: grants_keep(op, &w, ret_acl);
}

/* ---- documents ---- */

static enum s3_error document_grant(struct s3_op *op, const struct xml_node *node,
                                    struct slice owner, struct s3_grant *ret) {
  static const char *const kinds[] = {
      [GRANTEE_ID] = "ID", [GRANTEE_EMAIL] = "EmailAddress", [GRANTEE_GROUP] = "URI"};
  const struct xml_node *grantee = xml_child(node, "Grantee");
  ret->permission = s3_grant_permission(xml_child_text(node, "Permission"));
  if (!xml_is(node, "Grant") || !grantee || !ret->permission) return S3E_MALFORMED_ACL;
  for (unsigned kind = 0; kind < ARRAY_LEN(kinds); kind++) {
    struct slice value = xml_child_text(grantee, kinds[kind]);
    if (!value.data) continue;
    ret->to = SLICE_LIT(".");
    if (kind == GRANTEE_ID && slice_eq(value, owner)) return S3E_NONE;
    return grantee_find(op, (enum grantee)kind, value, &ret->to);
  }
  return S3E_MALFORMED_ACL;
}

/* Returns whether a grant is part of private or public-read: the owner's FULL_CONTROL, or READ for
 * all users. */
static bool grant_is_canned(const struct s3_grant *g) {
  return (slice_eq(g->to, SLICE_LIT(".")) && g->permission == S3_GRANT_FULL) ||
         (slice_eq(g->to, SLICE_LIT("*")) && g->permission == S3_GRANT_READ);
}

static enum s3_error document_grants(struct s3_op *op, enum s3_acls acls,
                                     const struct xml_node *list, struct slice owner,
                                     struct byte_writer *w) {
  unsigned count = 0;
  bool canned = acls != S3_ACLS_ALL, is_public = false;
  for (const struct xml_node *n = xml_child(list, nullptr); n; n = xml_next(n, nullptr)) {
    struct s3_grant grant;
    enum s3_error refused = document_grant(op, n, owner, &grant);
    if (refused == S3E_INVALID_ARGUMENT && canned) refused = S3E_ACL_NOT_SUPPORTED;
    if (!refused && canned && !grant_is_canned(&grant)) refused = S3E_ACL_NOT_SUPPORTED;
    if (!refused && ++count > S3_GRANTS_MAX) refused = S3E_MALFORMED_ACL;
    if (refused) return refused;
    is_public |= slice_eq(grant.to, SLICE_LIT("*"));
    if (!canned) s3_grants_put(w, &grant);
  }
  if (canned) put_bytes(w, slice_str(is_public ? "READ *,FULL_CONTROL ." : "FULL_CONTROL ."));
  return S3E_NONE;
}

static enum s3_error acl_check(struct s3_op *op, struct slice acl) {
  enum s3_error refused = s3_acl_allowed(op->settings, acl);
  if (refused) s3_op_note_reason(op, "the ACL is public, and the bucket has BlockPublicAcls");
  return refused;
}

/* MinIO's own ACL has this one grant without an id, and clients send it back. */
static bool is_minio_private(const struct xml_node *list) {
  const struct xml_node *grant = xml_child(list, nullptr);
  const struct xml_node *grantee = grant ? xml_child(grant, "Grantee") : nullptr;
  return grantee && !xml_next(grant, nullptr) && !xml_child(grantee, "URI") &&
         s3_grant_permission(xml_child_text(grant, "Permission")) == S3_GRANT_FULL;
}

/* Reads the ACL from an AccessControlPolicy document. `owner` is the resource owner's canonical
 * id. */
static enum s3_error s3_acl_document(struct s3_op *op, enum s3_acls acls, struct slice xml,
                                     struct slice owner, struct slice *ret_acl) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  int err = xml_read(xml, S3_ACL_ELEMENTS_MAX, &doc);
  if (err < 0) return err == ERR_INVALID ? S3E_MALFORMED_ACL : S3E_SLOW_DOWN;
  const struct xml_node *list = xml_child(doc.root, "AccessControlList");
  const struct xml_node *said = xml_child(doc.root, "Owner");
  if (!xml_is(doc.root, "AccessControlPolicy") || !list) return S3E_MALFORMED_ACL;
  if (is_minio_private(list) && op->route && s3_acl_is_ignored(op)) {
    *ret_acl = SLICE_LIT("");
    return S3E_NONE;
  }
  if (said && xml_child(said, "ID") && !slice_eq(xml_child_text(said, "ID"), owner)) {
    s3_op_note_reason(op, "the ACL names another owner, and ownership cannot be given away");
    return S3E_ACCESS_DENIED;
  }
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ACL_TEXT_BYTES_MAX};
  enum s3_error refused = document_grants(op, acls, list, owner, &w);
  return refused ?: grants_keep(op, &w, ret_acl);
}

enum s3_error s3_acl_take(struct s3_op *op, struct slice body, const char *owner,
                          struct slice *ret_acl) {
  enum s3_acls acls = s3_acls_of(op);
  enum s3_error refused =
      s3_acl_headers(op, acls, op->req->headers, op->req->header_count, ret_acl);
  if (!refused && body.len > 0)
    refused = ret_acl->data ? S3E_UNEXPECTED_CONTENT
                            : s3_acl_document(op, acls, body, slice_str(owner), ret_acl);
  else if (!refused && !ret_acl->data)
    refused = S3E_MISSING_SECURITY_HEADER;
  if (!refused && acls == S3_ACLS_NONE && ret_acl->len > 0) refused = S3E_ACL_NOT_SUPPORTED;
  if (s3_acl_is_ignored(op) && (refused ? refused == S3E_ACL_NOT_SUPPORTED : ret_acl->len > 0))
    return s3_refuse(
        op, S3E_NOT_IMPLEMENTED,
        "In the dialect minio, every ACL is private. Use a bucket policy to grant access.");
  return refused ? refused : acl_check(op, *ret_acl);
}

enum s3_error s3_acl_allowed(const struct s3_settings *settings, struct slice acl) {
  return settings->block_acls && s3_grants_public(acl) ? S3E_ACCESS_DENIED : S3E_NONE;
}

/* ---- objects ---- */

/* Returns whether an object written with this ACL belongs to its writer instead of the bucket's
 * owner. */
static bool s3_acl_writer_owns(const struct s3_op *op, struct slice acl) {
  struct slice ownership = op->settings->text[S3_SECTION_OWNERSHIP];
  bool given = slice_eq(ownership, SLICE_LIT(S3_OWNER_PREFERRED)) &&
               slice_eq(acl, SLICE_LIT("bucket-owner-full-control"));
  return op->identity && !op->import.on && !s3_acl_is_ignored(op) &&
         s3_acls_of(op) == S3_ACLS_ALL && !s3_identity_owns(op->identity, &op->bucket) && !given;
}

enum s3_error s3_acl_attach(struct s3_op *op, struct slice acl) {
  bool foreign = s3_acl_writer_owns(op, acl);
  enum s3_error refused = acl_check(op, acl);
  if (!foreign && slice_starts_with(acl, SLICE_LIT("bucket-owner-"))) acl.len = 0;
  if (refused) return refused;
  if (op->write.attr_count + 2 > ATTR_COUNT_MAX) return S3E_METADATA_TOO_LARGE;
  op->log.acl = acl;
  if (acl.len > 0)
    op->write.attrs[op->write.attr_count++] = (struct attr){SLICE_LIT(S3_ACL_ATTR), acl};
  if (foreign)
    op->write.attrs[op->write.attr_count++] =
        (struct attr){SLICE_LIT(S3_OWNER_ATTR), slice_str(op->identity->principal->canonical_id)};
  return S3E_NONE;
}

const char *s3_acl_owner(const struct s3_op *op, const struct row *row,
                         char room[CONFIG_CANONICAL_ID_LEN + 1]) {
  struct slice owner = row_attr_find(row, S3_OWNER_ATTR);
  if (s3_acls_of(op) != S3_ACLS_ALL || owner.len != CONFIG_CANONICAL_ID_LEN)
    return op->bucket.owner;
  memcpy(room, owner.data, owner.len);
  room[owner.len] = 0;
  return room;
}

/* ---- as XML ---- */

static void grant_write(struct byte_writer *w, const struct s3_op *op, const char *owner,
                        const struct s3_grant *grant) {
  char id[CONFIG_CANONICAL_ID_LEN + 1] = "";
  bool all = slice_eq(grant->to, SLICE_LIT("*")), some = slice_eq(grant->to, SLICE_LIT("+"));
  xml_open(w, "Grant", nullptr);
  put_bytes(w, SLICE_LIT("<Grantee xmlns:xsi=\"" XSI "\" xsi:type=\""));
  if (all || some) {
    put_bytes(w, SLICE_LIT("Group\">"));
    xml_text(w, "URI", all ? SLICE_LIT(ALL_USERS) : SLICE_LIT(SIGNED_USERS));
  } else {
    const char *to = id;
    if (slice_eq(grant->to, SLICE_LIT("."))) to = owner;
    if (slice_eq(grant->to, SLICE_LIT("^"))) to = op->bucket.owner;
    if (to == id) memcpy(id, grant->to.data, MIN(grant->to.len, sizeof id - 1));
    put_bytes(w, SLICE_LIT("CanonicalUser\">"));
    s3_owner_fields(w, op, to);
  }
  xml_close(w, "Grantee");
  xml_text(w, "Permission", s3_grant_permission_name(grant->permission));
  xml_close(w, "Grant");
}

void s3_acl_write(struct byte_writer *w, const struct s3_op *op, const char *owner,
                  struct slice acl) {
  struct slice left =
      s3_grants_begin(s3_behaviour(op->bucket.dialect)->ignores_acls ? SLICE_LIT("") : acl);
  struct s3_grant grant;
  xml_begin(w, "AccessControlPolicy");
  s3_owner_write(w, op, "Owner", owner);
  xml_open(w, "AccessControlList", nullptr);
  while (s3_grants_next(&left, &grant)) grant_write(w, op, owner, &grant);
  xml_close(w, "AccessControlList");
  xml_close(w, "AccessControlPolicy");
}

/* ---- public access block ---- */

static const struct {
  const char *name;
  size_t at;
} block_flags[] = {{"BlockPublicAcls", offsetof(struct s3_settings, block_acls)},
                   {"IgnorePublicAcls", offsetof(struct s3_settings, ignore_acls)},
                   {"BlockPublicPolicy", offsetof(struct s3_settings, block_policy)},
                   {"RestrictPublicBuckets", offsetof(struct s3_settings, restrict_public)}};

static bool *block_flag(const struct s3_settings *settings, size_t i) {
  return (bool *)((uintptr_t)settings + block_flags[i].at);
}

int s3_public_access_parse(struct slice xml, struct s3_settings *settings) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  int err = xml_read_root(xml, ARRAY_LEN(block_flags) + 1, "PublicAccessBlockConfiguration", &doc);
  if (err < 0) return err;
  for (const struct xml_node *n = xml_child(doc.root, nullptr); n; n = xml_next(n, nullptr)) {
    err = ERR_INVALID;
    for (size_t i = 0; i < ARRAY_LEN(block_flags); i++)
      if (xml_is(n, block_flags[i].name))
        err = xml_boolean(xml_trimmed(n), block_flag(settings, i));
    if (err < 0) return err;
  }
  return 0;
}

void s3_public_access_write(const struct s3_settings *settings, struct byte_writer *w) {
  xml_begin(w, "PublicAccessBlockConfiguration");
  for (size_t i = 0; i < ARRAY_LEN(block_flags); i++)
    xml_bool(w, block_flags[i].name, *block_flag(settings, i));
  xml_close(w, "PublicAccessBlockConfiguration");
}
