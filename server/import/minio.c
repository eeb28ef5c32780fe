/* minio.c: asks MinIO's admin API, above all for what its exports and lists do not say.
 *
 * Those answers are only a help. If the key lacks the right to them, the run does without. */
#include "server/import/run.h"
#include "server/minio/admin/envelope.h"
#include "server/minio/settings/minio_value.h"

#define ANSWER_BYTES_MAX (64u << 20)
#define QUICK_TRIES 2 /* The first may meet a connection that MinIO has closed. */

/* A 500 lasts here, so only other failures are worth the remote's patience. */
_waits_ int import_minio_ask(struct import_run *r, const char *key, struct remote_call *call) {
  call->bucket = SLICE_LIT("minio");
  call->key = slice_str(key);
  if (!call->answer_bytes_max) call->answer_bytes_max = ANSWER_BYTES_MAX;
  for (unsigned tries = 0; tries <= QUICK_TRIES; tries++) {
    call->once = tries < QUICK_TRIES;
    await_remote_read(r->source, call);
    if (call->err == ERR_TOO_LARGE) break;
    if (call->err == 0 && (call->status == 500 || !remote_call_may_pass(call))) return call->status;
  }
  return 0;
}

_waits_ bool import_minio_lacks_kms(struct import_run *r) {
  REQUEST call = {0};
  if (r->volume) return !r->has_master_key;
  return r->of_minio && import_minio_ask(r, "admin/v3/kms/key/status", &call) == 501 &&
         call.answer.len && memmem(call.answer.data, call.answer.len, "KMS", strlen("KMS"));
}

static _waits_ bool encrypted_read(struct import_run *r, const char *path,
                                   struct byte_writer *text) {
  struct envelope_key key;
  REQUEST call = {0};
  return import_minio_ask(r, path, &call) == 200 && envelope_head(answer_of(&call), &key) >= 0 &&
         envelope_derive(&key, slice_str(text_of(r->profile, "secret_key"))) >= 0 &&
         envelope_open(&key, answer_of(&call), text) >= 0;
}

static _waits_ json_t *json_read(struct import_run *r, const char *path) {
  REQUEST call = {0};
  if (import_minio_ask(r, path, &call) != 200) return nullptr;
  return json_loadb((const char *)call.answer.data, call.answer.len, 0, nullptr);
}

/* Two sites may share root's key pair. Every release names its cluster in MinIO's admin API. */
_waits_ int import_minio_cluster_check(struct import_run *r, const char *url) {
  REQUEST call = {.bucket = SLICE_LIT("minio"), .key = SLICE_LIT("admin/v3/info")};
  if (!await_remote_read(remote_of(r->target), &call) &&
      (call.err < 0 || remote_call_may_pass(&call)))
    return import_report_error(r, CMD_FAILED, "cannot ask %s for its cluster: %s", url, call.words);
  json_auto_t *info = json_loadb((const char *)call.answer.data, call.answer.len, 0, nullptr);
  const char *id = text_if_set(info, "deploymentID");
  if (!id || strcmp(id, text_of(r->status, "cluster_id")) == 0) return CMD_OK;
  return import_report_error(r, CMD_REFUSED,
                             "%s belongs to another cluster than the host at %s; give --endpoint "
                             "an S3 address of that host",
                             url, r->o->address);
}

_waits_ double import_minio_overhead(struct import_run *r) {
  json_auto_t *info = json_read(r, "admin/v3/info");
  const json_t *backend = json_object_get(info, "backend");
  const double parity = (double)number_of(backend, "standardSCParity");
  const double width =
      json_number_value(json_array_get(json_object_get(backend, "totalDrivesPerSet"), 0));
  return width > parity && parity > 0 ? width / (width - parity) : 1;
}

/* ---- the configuration ---- */

#define NO_PLUGIN \
  "kofn does not support an external authorization service; write its rules as policies"
#define NO_AUDIT \
  "kofn does not send logs to an external service; collect server.access_log and server.audit_log"
#define NO_SIGN_IN "use kofn's users, or OpenID"
#define NO_KMS "kofn takes its keys from encryption.keys or MINIO_KMS_SECRET_KEY"

enum service_switch { ON_UNLESS_OFF, OFF_UNLESS_ON };

/* What MinIO may have and kofn lacks. As a variable, each of these stops a start, so a start on
 * MinIO's volume asks about the stored ones. For the command, only those count that make rights
 * differ. */
static const struct service {
  const char *subsystem, *address, *what, *advice;
  enum service_switch usual;
  bool decides_access;
} services[] = {
    {"POLICY_PLUGIN", "URL", "a policy plugin", NO_PLUGIN, .decides_access = true},
    {"POLICY_OPA", "URL", "a policy plugin", NO_PLUGIN, .decides_access = true},
    {"WORM", "ENABLE", "WORM mode", "use Object Lock", OFF_UNLESS_ON, true},
    {"IDENTITY_OPENID", "CONFIG_URL", "an OpenID provider", "see `kofn config fields openid`"},
    {"IDENTITY_OPENID", "JWKS_URL", "an OpenID provider", "see `kofn config fields openid`"},
    {"IDENTITY_LDAP", "SERVER_ADDR", "an LDAP server", NO_SIGN_IN},
    {"IDENTITY_PLUGIN", "URL", "an identity plugin", NO_SIGN_IN},
    {"ETCD", "ENDPOINTS", "its users in etcd", "kofn keeps users and policies on its drives"},
    {"KMS_KES", "ENDPOINT", "a key service", NO_KMS},
    {"KMS_VAULT", "ENDPOINT", "a key service", NO_KMS},
    {"AUDIT_WEBHOOK", "ENDPOINT", "an audit target", NO_AUDIT, OFF_UNLESS_ON},
    {"AUDIT_KAFKA", "BROKERS", "an audit target", NO_AUDIT, OFF_UNLESS_ON},
    {"LAMBDA_WEBHOOK", "ENDPOINT", "an Object Lambda function", "kofn does not transform objects",
     OFF_UNLESS_ON},
};

/* The name of a target may follow that of the address, and then follows that of its switch too.
 * The export of a running MinIO leaves out a switch that is on. */
static bool service_is_used(const struct service *s, json_t *variables, bool exported) {
  char address[MINIO_NAME_BYTES], enable[2 * MINIO_NAME_BYTES];
  const char *name;
  json_t *value;
  snprintf(address, sizeof address, "MINIO_%s_%s", s->subsystem, s->address);
  json_object_foreach(variables, name, value) {
    bool on;
    if (strncmp(name, address, strlen(address)) != 0 || !json_string_length(value)) continue;
    snprintf(enable, sizeof enable, "MINIO_%s_ENABLE%s", s->subsystem, name + strlen(address));
    if (minio_parse_bool(text_of(variables, enable), &on) < 0)
      on = exported || s->usual == ON_UNLESS_OFF;
    if (on) return true;
  }
  return false;
}

#define NAME_SETTING(r, counts, ...)                                                              \
  import_remark(&(r)->found, (counts) ? (r)->found.left : (r)->found.notes, CATALOG_BUCKETS, "*", \
                __VA_ARGS__)

static bool console_has_hsts(const json_t *variables) {
  bool on;
  if (minio_parse_bool(text_of(variables, "MINIO_BROWSER"), &on) == 0 && !on) return false;
  return strtol(text_of(variables, "MINIO_BROWSER_HSTS_SECONDS"), nullptr, 10) > 0;
}

/* kofn's image gives root a public password if no variable has one. */
static bool root_gets_public_password(const struct import_run *r) {
  const char *stored = text_of(r->needs.variables, MINIO_STORED_ROOT_PASSWORD);
  const char *given = text_of(r->profile, "secret_key");
  return stored[0] && strcmp(stored, given) != 0 && strcmp(stored, "minioadmin") != 0 &&
         (strcmp(given, "minioadmin") == 0 || strcmp(given, "miniosecret") == 0);
}

void import_minio_settings_name(struct import_run *r) {
  const char *expiry = text_of(r->needs.variables, "MINIO_API_STALE_UPLOADS_EXPIRY");
  if (expiry[0] && !minio_duration_fits_a_day(expiry))
    NAME_SETTING(
        r, r->o->in_place,
        "MinIO has stale_uploads_expiry=%s, and kofn aborts an idle multipart upload after "
        "24h, unless a lifecycle rule with AbortIncompleteMultipartUpload covers it",
        expiry);
  if (console_has_hsts(r->needs.variables))
    NAME_SETTING(
        r, r->o->in_place,
        "MinIO's console sends Strict-Transport-Security, and kofn's does not; let a proxy add it");
  if (root_gets_public_password(r))
    NAME_SETTING(r, r->o->in_place,
                 "MinIO's config.json has a password for root, but kofn would take the public "
                 "default; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
  for (const struct service *s = services; s < services + ARRAY_LEN(services); s++)
    if (service_is_used(s, r->needs.variables, !r->volume))
      NAME_SETTING(r, s->decides_access || r->o->in_place,
                   "MinIO has %s, which is not imported: %s", s->what, s->advice);
}

/* Only the servers' information has the variables that belong to no subsystem. */
_waits_ void import_minio_config_read(struct import_run *r) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = ANSWER_BYTES_MAX};
  json_auto_t *info = json_read(r, "admin/v3/info");
  json_t *server, *variables = r->needs.variables = json_object();
  bool known = false;
  size_t i;
  json_array_foreach(json_object_get(info, "servers"), i, server) {
    if (json_object_update(variables, json_object_get(server, "minio_env_vars")) == 0) known = true;
  }
  if (!known && !import_minio_lacks_kms(r))
    import_note(&r->found, CATALOG_BUCKETS, "*",
                "MinIO does not show whether it has MINIO_KMS_AUTO_ENCRYPTION; if so, kofn needs "
                "a key in encryption.keys");
  if (encrypted_read(r, "admin/v3/config", &text))
    import_variables_parse(&r->found, slice_of(text.data, text.len), variables);
  if (text.data) explicit_bzero(text.data, text.len);
  import_minio_settings_name(r);
}

/* ---- keys that the lists hide ---- */

_waits_ void import_minio_usage_read(struct import_run *r) {
  r->usage = json_read(r, "admin/v3/datausageinfo");
}

/* No list shows a/b while there is a key a, whatever its prefix. The scanner of a MinIO with one
 * drive counts it all the same. But that count may be hours old, so a surplus proves nothing. */
void import_minio_count_check(struct import_run *r, const char *bucket, uint64_t listed) {
  const json_t *usage = json_object_get(json_object_get(r->usage, "bucketsUsageInfo"), bucket);
  const long long counted = number_of(usage, "objectsCount");
  if (counted > (long long)listed)
    import_note(&r->found, CATALOG_BUCKETS, bucket,
                "MinIO has counted %lld keys, but lists %llu. Unless the others were deleted "
                "recently, they are hidden (MinIO does not list a/b if a key a exists) and are not "
                "imported; --verify searches for them",
                counted, (unsigned long long)listed);
}

/* ---- policies that break the export ---- */

static _waits_ json_t *attachments_read(struct import_run *r) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = ANSWER_BYTES_MAX};
  if (!encrypted_read(r, "admin/v3/idp/builtin/policy-entities", &text)) return nullptr;
  return json_loadb((const char *)text.data, text.len, 0, nullptr);
}

/* Its list of policies fails for the same reason, so only those that are attached can be named. */
_waits_ void import_minio_policies_name(struct import_run *r) {
  json_auto_t *attachments = attachments_read(r);
  const json_t *one;
  size_t i;
  json_array_foreach(json_object_get(attachments, "policyMappings"), i, one) {
    REQUEST call = {0};
    remote_call_param(&call, "name", slice_str(text_of(one, "policy")));
    if (import_minio_ask(r, "admin/v3/info-canned-policy", &call) == 500)
      import_leave(&r->found, CATALOG_POLICIES, text_of(one, "policy"),
                   "MinIO cannot read it back, and therefore exports no users");
  }
}
