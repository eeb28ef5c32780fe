/* admin_client.c: how every command reaches an admin port: the address, TLS and the signature.
 *
 * A request over TLS is signed if the environment has a key. The secret itself is never sent, so a
 * mistyped hostname cannot give it away. A host on this machine gets a proof of its token.
 * Without TLS, a signature is sent only with --host, because a false listener could replay it. */
#include "server/client/admin_client.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/next_step.h"
#include "config/config.h"
#include "config/trim.h"
#include "config/url.h"
#include "config/util/percent.h"
#include "server/admin/request/local_token.h"
#include "server/client/advice.h"
#include "server/copy/remote/sign.h"
#include "server/copy/remote/transport.h"
#include "server/fetch/connect.h"
#include "server/fetch/fetch.h"
#include "server/json/member.h"

#define ADMIN_REPLY_BYTES_MAX (64u << 20)
#define BEARER "Bearer "
#define OPENSSL_PREFIX "SSL routines::" /* ends the codes in a message, which are not shown */
#define SIGNED_REGION "us-east-1"       /* The admin port takes any. */

static struct {
  const char *host, *ca_file; /* NULL: not given */
  uint64_t timeout_ms;        /* 0: the default */
  cmd_relay_fn *relay;
  void *relay_arg;
} options;

struct bearer {
  char token[LOCAL_TOKEN_LEN + 1];
  char header[sizeof BEARER + LOCAL_TOKEN_LEN];
};

const char *cmd_env(const char *name) {
  const char *text = getenv(name);
  return text && text[0] ? text : nullptr;
}

/* ---- the address ---- */

/* A URL says whether it wants TLS. Without a scheme, --host does and ADMIN does not. */
static bool target_parse(const char *text, struct url *t) {
  const bool needs_port = !options.host && !strstr(text, "://");
  if (!url_parse_address(text, needs_port ? nullptr : CMD_ADMIN_PORT, t)) return false;
  t->https |= options.host && !t->has_scheme;
  return t->hostname[0] || !t->https;
}

static bool target_is_local(const struct url *t) {
  return !t->hostname[0] || strcmp(t->hostname, "0.0.0.0") == 0 ||
         config_address_is_loopback(t->address);
}

/* In a container, commands have the environment that the host has. */
const char *cmd_address_default(void) {
  const char *set = getenv("container") ? getenv("KOFN_SERVER_ADMIN_LISTEN") : nullptr;
  static const char *const on_loopback[] = {"127.0.0.1:", "0.0.0.0:", ":"};
  static char address[sizeof "127.0.0.1:65535"];
  for (size_t i = 0; set && i < ARRAY_LEN(on_loopback); i++) {
    if (strncmp(set, on_loopback[i], strlen(on_loopback[i])) != 0) continue;
    snprintf(address, sizeof address, "127.0.0.1:%.5s", set + strlen(on_loopback[i]));
    return address;
  }
  return CMD_ADMIN_LOCAL;
}

int cmd_address_choose(const char *command, const char *typed, const char *ca_file,
                       const char **host, const char **ret_address) {
  struct url t;
  if (!*host && !typed) *host = cmd_env("KOFN_ADMIN_HOST");
  options.host = *host;
  options.ca_file = ca_file;
  const char *address = *host ? *host : typed ? typed : cmd_address_default();
  if (*host && typed)
    return cmd_misused(command, "takes --host or the address `%s`, but not both", typed);
  if (!target_parse(address, &t))
    return cmd_misused(command, "`%s` is not an admin address such as " CMD_ADMIN_LOCAL, address);
  if (ca_file && !t.https)
    return cmd_misused(command, "--cacert needs --host, or an address with https://");
  *ret_address = address;
  return CMD_OK;
}

/* ---- the signature ---- */

static int sign_with(struct slice access_key, struct slice secret,
                     const struct fetch_request *request, struct byte_writer *headers) {
  _cleanup_free_ char *key_text = xmemdup(access_key.data, access_key.len);
  _cleanup_free_ char *secret_text = xmemdup(secret.data, secret.len);
  struct signer signer = {key_text, secret_text, .region = SIGNED_REGION};
  uint8_t sum[SHA256_LEN];
  char body_hash[2 * SHA256_LEN + 1];
  sha256(request->body.data, request->body.len, sum);
  hex_encode(sum, sizeof sum, body_hash);
  remote_headers_add(headers, SLICE_LIT("x-amz-content-sha256"), slice_str(body_hash));
  if (sign_request(&signer, request->method, slice_str(request->target),
                   (uint64_t)time(nullptr) * 1000, headers))
    return 0;
  fprintf(cmd_errors(), "kofn: cannot sign the request: %s\n", err_words(-ENOMEM));
  return -ENOMEM;
}

/* Signs with the key of the environment, if it has one. Prints its errors. */
static int sign(const struct fetch_request *request, struct byte_writer *headers) {
  static const char *const names[][2] = {{"KOFN_ROOT_ACCESS_KEY", "KOFN_ROOT_SECRET_KEY"},
                                         {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    const char *access_key = cmd_env(names[i][0]), *secret = cmd_env(names[i][1]);
    if (!access_key && !secret) continue;
    const struct slice key = trim(slice_str(access_key));
    if (!access_key || !secret)
      advice_print(ADVICE_ADMIN, "kofn: only one of %s and %s is set", names[i][0], names[i][1]);
    else if (key.len == 0 || key.len > CONFIG_ACCESS_KEY_BYTES_MAX ||
             strcspn((const char *)key.data, " \t\r\n/,") < key.len)
      advice_print(ADVICE_ADMIN, "kofn: %s does not hold an access key", names[i][0]);
    else
      return sign_with(key, trim_line_end(slice_str(secret)), request, headers);
    cmd_cause(CAUSE_DENIED);
    return ERR_INVALID;
  }
  return 0;
}

/* ---- the request ---- */

static void failure_print(const struct url *t, const char *ca_file, int err,
                          const struct fetch_answer *answer) {
  const bool numeric =
      t->address[0] == '[' || inet_pton(AF_INET, t->hostname, &(struct in_addr){0}) > 0;
  const char *mismatch = numeric ? "IP address mismatch" : "hostname mismatch";
  const char *tls_reason = strstr(answer->words, OPENSSL_PREFIX);
  cmd_cause(CAUSE_UNREACHABLE);
  if (ca_file && answer->ca_fault)
    advice_print(
        ADVICE_ADMIN, "kofn: %s: %s", ca_file,
        access(ca_file, R_OK) < 0 ? next_file_error(-errno, ca_file).text : answer->ca_fault);
  else if (err == FETCH_NO_LIBCURL)
    fprintf(cmd_errors(), "kofn: %s\n", answer->words);
  else if (err == FETCH_UNTRUSTED || err == FETCH_WRONG_NAME)
    advice_print(ADVICE_ADMIN, "kofn: the certificate of %s is not trusted: %s (see --cacert)",
                 t->address, err == FETCH_WRONG_NAME ? mismatch : answer->words);
  else if (err == FETCH_NO_TLS)
    advice_print(ADVICE_ADMIN, "kofn: no TLS with %s: %s (does that host have server.tls?)",
                 t->address,
                 tls_reason ? tls_reason + strlen(OPENSSL_PREFIX) : "the connection ended");
  else if (err == -ECONNREFUSED && (options.host || !target_is_local(t)))
    advice_print(ADVICE_ADMIN,
                 "kofn: cannot reach the admin port at %s: %s; other machines reach it only if "
                 "that host has a server.admin_listen such as 0.0.0.0:" CMD_ADMIN_PORT "%s",
                 t->address, err_words(err), next_step_words(NEXT_SERVICE, nullptr).text);
  else if (!answer->connected)
    advice_print(ADVICE_ADMIN, "kofn: cannot reach the admin port at %s: %s%s", t->address,
                 err_words(err),
                 next_step_words(err == -ECONNREFUSED ? NEXT_SERVICE : NEXT_NONE, nullptr).text);
  else if (err == ERR_INVALID)
    advice_print(ADVICE_ADMIN, "kofn: %s does not respond like an admin port", t->address);
  else
    advice_print(ADVICE_ADMIN, "kofn: no answer from %s: %s", t->address, err_words(err));
}

/* Returns the HTTP status, or an error that it has printed. */
static int request_send(const struct url *t, struct fetch_request request, bool signs,
                        struct fetch_answer *ret_answer) {
  _cleanup_(byte_writer_free) struct byte_writer headers = {nullptr};
  remote_headers_add(&headers, SLICE_LIT("host"), slice_str(t->address));
  const int err = signs ? sign(&request, &headers) : 0;
  if (err < 0) return err;
  _cleanup_free_ char *lines = xmemdup(headers.data, headers.len);
  request.headers = lines;
  const int status = fetch_blocking(&request, nullptr, ret_answer);
  if (status < 0) failure_print(t, request.ca_file, status, ret_answer);
  return status;
}

/* This fails only if the connection has ended, which the request then reports. */
static void bearer_complete(void *arg, int fd) {
  struct bearer *b = arg;
  (void)!local_token_prove(b->token, fd, true, b->header + strlen(BEARER));
}

/* Repeats a request with the credentials for which the 401 in `answer` asks. */
static int request_repeat(const struct url *t, struct fetch_request request,
                          struct fetch_answer *answer) {
  json_auto_t *doc = json_loadb((const char *)answer->body.data, answer->body.len, 0, nullptr);
  const char *file = text_or_null(doc, "token_file");
  const bool may_sign = !t->https && target_is_local(t);
  struct bearer bearer = {.header = BEARER};
  const int err = local_token_find(doc, t->address, bearer.token);
  int status = 401;
  if (err == 0) {
    request.authorization = bearer.header;
    request.connected = bearer_complete;
    request.connected_arg = &bearer;
  }
  if (err == 0 || (may_sign && options.host)) {
    fetch_answer_free(answer);
    *answer = (struct fetch_answer){0};
    status = request_send(t, request, err < 0, answer);
  }
  explicit_bzero(&bearer, sizeof bearer);
  if (status != 401) return status;
  if (file)
    fprintf(cmd_errors(),
            "kofn: cannot use the token file %s: %s; run this as root or as kofn's user, on the "
            "host or in its container\n",
            file, err < 0 && err != ERR_INVALID ? err_words(err) : "it is not this host's");
  fprintf(cmd_errors(),
          "kofn: to use an access key, set KOFN_ROOT_ACCESS_KEY and KOFN_ROOT_SECRET_KEY");
  if (may_sign && !options.host) fprintf(cmd_errors(), ", and add `--host http://%s`", t->address);
  fputc('\n', cmd_errors());
  return status;
}

bool cmd_path_append(char *path, size_t cap, const char *text) {
  const size_t at = strlen(path);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = cap - at};
  put_url(&w, slice_str(text), true); /* People read these paths in the audit. */
  put_u8(&w, 0);
  if (w.failed) return false;
  memcpy(path + at, w.data, w.len);
  return true;
}

bool cmd_path_add(char *path, size_t cap, const char *name, const char *value) {
  if (!value) return true;
  const size_t at = strlen(path);
  const int len = snprintf(path + at, cap - at, "%c%s=", strchr(path, '?') ? '&' : '?', name);
  return (size_t)len < cap - at && cmd_path_append(path, cap, value);
}

void cmd_set_timeout(uint64_t timeout_ms) {
  options.timeout_ms = timeout_ms;
}

void cmd_set_relay(cmd_relay_fn *ask, void *arg) {
  options.relay = ask;
  options.relay_arg = arg;
}

int cmd_fetch(const char *address, const char *method, const char *path, const char *body,
              struct fetch_answer *ret_answer) {
  struct url t;
  if (!target_parse(address, &t)) {
    advice_print(ADVICE_ADMIN, "kofn: `%s` is not an admin address", address);
    return ERR_INVALID;
  }
  char url[sizeof "https://127.0.0.1" + sizeof t.address];
  snprintf(url, sizeof url, "%s://%s%s", t.https ? "https" : "http",
           t.hostname[0] ? "" : "127.0.0.1", t.address);
  struct fetch_request request = {
      .url = url,
      .target = path,
      .method = method,
      .content_type = body ? "application/json" : nullptr,
      .ca_file = options.ca_file ? options.ca_file : cmd_env("AWS_CA_BUNDLE"),
      .body = slice_str(body),
      .timeout_ms = options.timeout_ms,
      .answer_bytes_max = ADMIN_REPLY_BYTES_MAX};
  const int status = request_send(&t, request, t.https, ret_answer);
  return status == 401 ? request_repeat(&t, request, ret_answer) : status;
}

int cmd_ask(const char *address, const char *method, const char *path, const char *body,
            json_t **ret_doc) {
  if (options.relay) return options.relay(options.relay_arg, method, path, body, ret_doc);
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  const int status = cmd_fetch(address, method, path, body, &answer);
  if (status < 0) return status;
  if (slice_starts_with(slice_of(answer.body.data, answer.body.len), SLICE_LIT("<?xml"))) {
    advice_print(ADVICE_ADMIN, "kofn: %s is an S3 port, not an admin port such as 9002", address);
    cmd_cause(CAUSE_UNREACHABLE);
    return ERR_INVALID;
  }
  *ret_doc = json_loadb((const char *)answer.body.data, answer.body.len, 0, nullptr);
  return status;
}

/* Whatever answers without JSON is no admin port. */
static enum cmd_cause cause_of(int status, const json_t *doc) {
  if (status >= 500 || flag_of(doc, "moving") ||
      strcmp(text_of(doc, "code"), "ConcurrentChange") == 0)
    return CAUSE_UNAVAILABLE;
  if (!doc) return CAUSE_UNREACHABLE;
  if (status == 401 || status == 403) return CAUSE_DENIED;
  if (status == 404) return CAUSE_NOT_FOUND;
  if (status == 409) return CAUSE_CONFLICT;
  return status == 400 || status == 413 ? CAUSE_REFUSED : CAUSE_FAILED;
}

static const char *error_of(const json_t *doc) {
  return text_of(doc, "error")[0] ? text_of(doc, "error") : "the answer is not understood";
}

int cmd_answer_fail(int status, const json_t *doc, const char *advice) {
  if (status < 0) return CMD_FAILED;
  const enum cmd_cause cause = cause_of(status, doc);
  const int result = cmd_cause(cause);
  if (cause == CAUSE_DENIED || cause == CAUSE_UNREACHABLE)
    advice = ADVICE_ADMIN;
  else if (result != CMD_REFUSED && status != 502) /* With 502, a remote has refused. */
    advice = ADVICE_STATUS;
  advice_print(advice, "kofn: %s", error_of(doc));
  return result;
}

int cmd_answer_fail_at(const char *address, int status, const json_t *doc) {
  if (status < 0) return CMD_FAILED;
  advice_print(flag_of(doc, "moving")           ? "try again later"
               : status == 404 || status >= 500 ? ADVICE_STATUS
                                                : ADVICE_ADMIN,
               "kofn: %s answers %d: %s", address, status, error_of(doc));
  return cmd_cause(cause_of(status, doc));
}

json_t *cmd_ask_ok(const char *address, const char *method, const char *path) {
  json_auto_t *doc = nullptr;
  int status = cmd_ask(address, method, path, nullptr, &doc);
  if (doc && status == 200) return TAKE(doc);
  cmd_answer_fail_at(address, status, doc);
  return nullptr;
}
