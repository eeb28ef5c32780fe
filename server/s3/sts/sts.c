/* sts.c: see sts.h. */
#include "server/s3/sts/sts.h"

#include <inttypes.h>
#include <stdio.h>

#include "config/config.h"
#include "server/http/query.h"
#include "server/identity/operator.h"
#include "server/identity/sts/tokens.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/limits.h"
#include "server/s3/sts/params.h"

#define STS_DURATION_S_USUAL 3600
#define STS_TEXT_BYTES 320 /* of an ARN or an id */

static_assert(STS_WORDS_BYTES <= S3_REFUSAL_BYTES, "the op keeps the words");

struct sts_op {
  struct sts_params params;
  char body_hash[2 * SHA256_LEN + 1];
};

/* ---- answers ---- */

static struct byte_writer answer_begin(const struct s3_op *op) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  char name[64];
  xml_prolog(&w);
  snprintf(name, sizeof name, "%sResponse", op->route->name);
  xml_open(&w, name, S3_STS_NAMESPACE);
  snprintf(name, sizeof name, "%sResult", op->route->name);
  xml_open(&w, name, nullptr);
  return w;
}

static void answer_end(struct s3_op *op, struct byte_writer *w) {
  char name[64];
  snprintf(name, sizeof name, "%sResult", op->route->name);
  xml_close(w, name);
  xml_open(w, "ResponseMetadata", nullptr);
  xml_text(w, "RequestId", slice_str(op->req->id));
  xml_close(w, "ResponseMetadata");
  snprintf(name, sizeof name, "%sResponse", op->route->name);
  xml_close(w, name);
  http_header_add(op->req, "Cache-Control", "no-store");
  s3_answer_xml(op, w);
}

/* Every user is an account, which its canonical id names. Its one role has its name. The ARNs name
 * no account, because Terraform's AWS provider would then ask S3 Control at ACCOUNT.HOST for
 * tags. */
static void put_session(struct byte_writer *w, const char *id_element, const char *canonical_id,
                        const char *name, const char *session) {
  char text[STS_TEXT_BYTES];
  if (!session[0]) session = "session";
  snprintf(text, sizeof text, "arn:aws:sts:::assumed-role/%s/%s", name, session);
  xml_text(w, "Arn", slice_str(text));
  snprintf(text, sizeof text, "%s:%s", canonical_id, session);
  xml_text(w, id_element, slice_str(text));
}

static void answer_issued(struct s3_op *op, int err, const struct openid_result *proven,
                          const struct tokens_issued *issued) {
  const struct sts_op *s = op->state;
  if (err == ERR_INVALID) {
    s3_answer_refusal(op, s3_refuse(op, S3E_STS_MALFORMED_POLICY,
                                    "The session policy is not valid: %s", issued->why));
    return;
  }
  if (err == ERR_REFUSED) {
    op->log.sign_in_failed = true;
    s3_answer_error_words(op, S3E_ACCESS_DENIED, issued->why);
    return;
  }
  if (err == ERR_TOO_LARGE) {
    s3_answer_error_words(op, S3E_STS_POLICY_TOO_LARGE,
                          "The session policy and the token's claims together exceed the 32000 "
                          "bytes of a session token.");
    return;
  }
  if (s3_answer_failed(op, err, false)) return;
  struct byte_writer w = answer_begin(op);
  xml_open(&w, "Credentials", nullptr);
  xml_text(&w, "AccessKeyId", slice_str(issued->pair.access_key));
  xml_text(&w, "SecretAccessKey", slice_str(issued->pair.secret_key));
  xml_text(&w, "SessionToken", slice_str(issued->text));
  xml_time(&w, "Expiration", issued->expires_ms);
  xml_close(&w, "Credentials");
  xml_open(&w, "AssumedRoleUser", nullptr);
  put_session(&w, "AssumedRoleId", issued->canonical_id, issued->name, s->params.session_name);
  xml_close(&w, "AssumedRoleUser");
  if (proven) {
    xml_text(&w, "SubjectFromWebIdentityToken", slice_str(proven->caller.subject));
    xml_text(&w, "Provider", slice_str(proven->provider->issuer));
    xml_text(&w, "Audience", proven->audience);
  }
  op->log.issued_key = slice_str(issued->pair.access_key);
  op->log.issued_to = slice_str(issued->name);
  answer_end(op, &w);
}

/* ---- the actions ---- */

static _waits_ void issue(struct s3_op *op, struct tokens_grant grant, uint64_t life_ms_max) {
  const struct sts_params *p = &((const struct sts_op *)op->state)->params;
  grant.session_name = p->session_name;
  grant.policy = p->policy;
  grant.life_is_asked = p->duration_s > 0;
  grant.life_ms = p->duration_s ? p->duration_s * 1000
                                : MIN(STS_DURATION_S_USUAL * UINT64_C(1000), life_ms_max);
  _cleanup_(tokens_issued_wipe) struct tokens_issued issued = {0};
  if (grant.life_ms > life_ms_max)
    s3_answer_refusal(
        op, s3_refuse(op, S3E_STS_VALIDATION,
                      "DurationSeconds exceeds the provider's session_max of %" PRIu64 " seconds.",
                      life_ms_max / 1000));
  else
    answer_issued(op, tokens_issue(op->s3->tokens, &grant, &issued), grant.proven, &issued);
}

static bool assume_role_is_denied(const struct s3_op *op, struct reason *reason) {
  const struct sts_params *p = &((const struct sts_op *)op->state)->params;
  struct s3_values given = {nullptr};
  char duration[24];
  snprintf(duration, sizeof duration, "%" PRIu64, p->duration_s);
  if (p->duration_s) s3_values_add(&given, TOKENS_DURATION_KEY, slice_str(duration));
  const struct operator_asks asks = {op->identity, op->req, env_wall_ms(op->s3->objects->env),
                                     &given};
  const bool denied = operator_is_denied(&asks, op->route->action, reason);
  s3_values_free(&given);
  return denied;
}

static _waits_ void assume_role(struct s3_op *op) {
  struct reason reason;
  char words[REASON_BYTES];
  if (op->identity->is_temporary) {
    s3_answer_error_words(op, S3E_ACCESS_DENIED,
                          "Temporary credentials cannot be used to request new ones.");
  } else if (assume_role_is_denied(op, &reason)) {
    reason_words(&reason, op->route->action, words);
    s3_op_note_reason(op, words);
    s3_answer_error_words(op, S3E_ACCESS_DENIED, "A policy denies sts:AssumeRole.");
  } else {
    issue(op, (struct tokens_grant){.parent = op->identity}, STS_DURATION_S_MAX * UINT64_C(1000));
  }
}

static void caller_identity(struct s3_op *op) {
  const struct principal *who = op->identity->principal;
  struct byte_writer w = answer_begin(op);
  char arn[STS_TEXT_BYTES];
  if (op->identity->is_temporary) {
    put_session(&w, "UserId", who->canonical_id, who->name,
                tokens_session_name(op->s3->tokens, op->identity));
  } else {
    snprintf(arn, sizeof arn, "arn:aws:iam:::user/%s", who->name);
    xml_text(&w, "Arn", slice_str(arn));
    xml_text(&w, "UserId", slice_str(who->canonical_id));
  }
  xml_text(&w, "Account", slice_str(who->canonical_id));
  answer_end(op, &w);
}

/* SDKs demand some RoleArn. It counts only if it ends in the name of a provider. */
static _waits_ void web_identity(struct s3_op *op) {
  static const enum s3_error errors[] = {[OPENID_INVALID] = S3E_STS_INVALID_IDENTITY,
                                         [OPENID_EXPIRED] = S3E_STS_EXPIRED_IDENTITY,
                                         [OPENID_NO_RIGHTS] = S3E_ACCESS_DENIED,
                                         [OPENID_UNREACHABLE] = S3E_STS_PROVIDER};
  struct sts_params *p = &((struct sts_op *)op->state)->params;
  if (!p->web_token[0]) {
    s3_answer_error_words(op, S3E_STS_VALIDATION, "WebIdentityToken is missing.");
    return;
  }
  const char *slash = strrchr(p->role, '/');
  _cleanup_(openid_unref) struct openid *openid = openid_ref(op->s3->openid);
  const struct openid_query query = {
      slice_str(p->web_token), openid_provider(openid, slice_str(slash ? slash + 1 : p->role))};
  _cleanup_(openid_result_free) struct openid_result r = openid_verify(openid, &query);
  explicit_bzero(p->web_token, strlen(p->web_token));
  if (r.verdict == OPENID_PROVEN) {
    issue(op, (struct tokens_grant){.proven = &r}, r.provider->session_max_ms);
  } else {
    op->log.sign_in_failed = r.verdict != OPENID_UNREACHABLE;
    s3_answer_error_words(op, errors[r.verdict], r.words);
  }
}

#define ACTION(NAME, RUN, ASKS_ITSELF) \
  {HTTP_M_POST, S3_ON_SERVICE, "sts", NAME, "sts:" NAME, .run = (RUN), .asks_itself = (ASKS_ITSELF)}
static const struct s3_route actions[] = {
    ACTION("AssumeRole", assume_role, false),
    ACTION("AssumeRoleWithWebIdentity", web_identity, true),
    ACTION("GetCallerIdentity", caller_identity, false),
};

/* ---- the way to them ---- */

static _waits_ void action_main(void *arg) {
  struct s3_op *op = arg;
  op->route->run(op);
}

static void action_start(struct s3_op *op) {
  if (fiber_start(op->s3->objects->env, nullptr, "sts", action_main, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void sts_authenticated(struct s3_op *op) {
  op->log.signed_in = true;
  if (!op->identity)
    s3_answer_error(op, S3E_STS_UNSIGNED);
  else if (s3_limits_admit_user(op))
    action_start(op);
}

static void sts_form_read(struct s3_op *op, struct slice form) {
  struct sts_op *s = s3_op_state_new(op, sizeof *s);
  if (!s) return;
  const enum s3_error refused =
      sts_params_parse(op->req->query, form, &s->params, op->refusal_text);
  for (size_t i = 0; i < ARRAY_LEN(actions); i++)
    if (strcmp(s->params.action, actions[i].name) == 0) op->route = &actions[i];
  if (refused) {
    s3_answer_error_words(op, refused, op->refusal_text);
  } else if (!op->route) {
    s3_answer_refusal(op, s3_refuse(op, S3E_STS_INVALID_ACTION,
                                    "The action \"%s\" is not offered; AssumeRole, "
                                    "AssumeRoleWithWebIdentity and GetCallerIdentity are.",
                                    s->params.action));
  } else if (op->route->asks_itself) {
    action_start(op);
  } else {
    uint8_t hash[SHA256_LEN];
    sha256(form.data, form.len, hash);
    hex_encode(hash, sizeof hash, s->body_hash);
    op->auth.sts_body_hash = s->body_hash;
    s3_authenticate(op, sts_authenticated);
  }
}

bool s3_sts_is_meant(const struct s3_op *op) {
  const struct http_request *req = op->req;
  if (req->path.len != 1 || op->host_bucket.data || !op->s3->tokens) return false;
  if (req->method != HTTP_M_POST && req->method != HTTP_M_GET) return false;
  unsigned count;
  const struct slice version = http_query_find(req->query, "Version", &count);
  if (count > 0 && !slice_eq(version, SLICE_LIT("2011-06-15"))) return false; /* IAM or SNS */
  (void)http_query_find(req->query, "Action", &count);
  const struct slice type = http_header_find(req, "content-type");
  return count > 0 || (req->method == HTTP_M_POST &&
                       slice_starts_with(type, SLICE_LIT("application/x-www-form-urlencoded")));
}

void s3_sts_handle(struct s3_op *op) {
  op->auth.for_sts = true;
  /* Strangers may send these forms, and must leave room for the bodies of S3. */
  if (op->s3->body_bytes > S3_BODIES_BYTES_MAX / 2)
    s3_answer_error(op, S3E_SLOW_DOWN);
  else
    s3_body_read(op, STS_BODY_BYTES_MAX, sts_form_read);
}
