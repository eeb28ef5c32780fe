/* admin_client.c: how every command reaches an admin port: the address, TLS and the signature.
 *
 * A request over TLS is signed if the environment has a key. The secret itself is never sent, so a
 * mistyped hostname cannot give it away. */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/next_step.h"
#include "config/config.h"
#include "config/trim.h"
#include "server/access/sigv4.h"
#include "server/cmd/advice.h"
#include "server/cmd/cmd.h"
#include "server/http/client.h"

#define ADMIN_REPLY_BYTES_MAX (64u << 20)
#define HEADERS_BYTES_MAX 1024
#define SIGNED_HEADERS "host;x-amz-content-sha256;x-amz-date"
#define SIGNED_REGION "us-east-1" /* The admin port takes any. */

static struct { const char *host, *ca_file; /* NULL: not given */ } options;

struct target {
  bool tls;
  char address[HTTP_ADDRESS_TEXT_BYTES]; /* hostname:port */
};

/* ---- the address ---- */

/* A URL says whether it wants TLS. Without a scheme, --host does and ADMIN does not. */
static bool target_parse(const char *text, struct target *t) {
  const bool https = strncmp(text, "https://", 8) == 0, http = strncmp(text, "http://", 7) == 0;
  const bool port_optional = https || http || options.host;
  char hostname[256];
  uint16_t port;
  t->tls = https || (options.host && !http);
  if (https || http) text = strchr(text, '/') + 2;
  int len = (int)strnlen(text, sizeof t->address);
  if (len > 0 && text[len - 1] == '/') len--;
  const char *colon = strrchr(text, ':');
  const bool bare_v6 = text[0] != '[' && colon != strchr(text, ':');
  const bool has_port = colon && !bare_v6 && !strchr(colon, ']');
  if (len == 0 || (!has_port && !port_optional)) return false;
  len = snprintf(t->address, sizeof t->address, bare_v6 ? "[%.*s]%s" : "%.*s%s", len, text,
                 has_port ? "" : ":" CMD_ADMIN_PORT);
  return len < (int)sizeof t->address && config_parse_address(t->address, hostname, &port) == 0 &&
         port != 0 && (hostname[0] || !t->tls);
}

/* In a container, commands have the environment that the host has. */
const char *cmd_address_default(void) {
  const char *set = getenv("container") ? getenv("KOFN_SERVER_ADMIN_LISTEN") : NULL;
  return set && strncmp(set, "127.0.0.1:", strlen("127.0.0.1:")) == 0 ? set : CMD_ADMIN_LOCAL;
}

int cmd_address_choose(struct cmd_args *a, const char *typed) {
  struct target t;
  options.host = a->host;
  options.ca_file = a->cacert;
  a->address = a->host ? a->host : typed ? typed : cmd_address_default();
  if (a->host && typed)
    return cmd_misused(a->command, "wants --host or the address `%s`, but not both", typed);
  if (!target_parse(a->address, &t))
    return cmd_misused(a->command, "`%s` is not an admin address such as " CMD_ADMIN_LOCAL,
                       a->address);
  if (a->cacert && !t.tls)
    return cmd_misused(a->command, "--cacert needs --host, or an address with https://");
  return CMD_OK;
}

/* ---- the signature ---- */

static const char *env_text(const char *name) {
  const char *text = getenv(name);
  return text && text[0] ? text : NULL;
}

/* Appends the headers that sign `call` to the text in `headers`. */
static int sign_with(struct slice access_key, struct slice secret, const char *address,
                     const struct http_call *call, char headers[HEADERS_BYTES_MAX]) {
  uint8_t sum[SHA256_LEN], key[SHA256_LEN];
  char body_hash[2 * SHA256_LEN + 1], signature[2 * SHA256_LEN + 1], scope[64];
  struct sigv4 a = {.signed_headers = SLICE_LIT(SIGNED_HEADERS)};
  sigv4_timestamp_format((uint64_t)time(NULL) * 1000, a.timestamp);
  snprintf(scope, sizeof scope, "%.8s/" SIGNED_REGION "/s3/aws4_request", a.timestamp);
  a.scope = slice_str(scope);
  sha256(call->body.data, call->body.len, sum);
  hex_encode(sum, sizeof sum, body_hash);

  const struct http_header signed_headers[] = {
      {SLICE_LIT("host"), slice_str(address)},
      {SLICE_LIT("x-amz-content-sha256"), slice_str(body_hash)},
      {SLICE_LIT("x-amz-date"), slice_str(a.timestamp)}};
  const char *query = strchr(call->path, '?');
  const struct sigv4_request r = {.method = slice_str(call->method),
                                  .path = slice_of(call->path, strcspn(call->path, "?")),
                                  .query = slice_str(query ? query + 1 : NULL),
                                  .headers = signed_headers,
                                  .header_count = ARRAY_LEN(signed_headers)};
  _cleanup_(byte_writer_free) struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer to_sign = {.max = SIGV4_CANONICAL_BYTES_MAX};
  sigv4_explain(&r, &a, slice_str(body_hash), &canonical, &to_sign);
  if (canonical.failed || to_sign.failed) {
    fprintf(stderr, "kofn: cannot sign the request: %s\n", err_words(-ENOMEM));
    return -ENOMEM;
  }
  sigv4_signing_key(secret, slice_of(a.timestamp, 8), SLICE_LIT(SIGNED_REGION), key);
  hmac_sha256(slice_of(key, sizeof key), slice_of(to_sign.data, to_sign.len), sum);
  hex_encode(sum, sizeof sum, signature);
  size_t at = strlen(headers);
  snprintf(headers + at, HEADERS_BYTES_MAX - at,
           "x-amz-content-sha256: %s\r\nx-amz-date: %s\r\nAuthorization: AWS4-HMAC-SHA256 "
           "Credential=%.*s/%s, SignedHeaders=" SIGNED_HEADERS ", Signature=%s\r\n",
           body_hash, a.timestamp, (int)access_key.len, (const char *)access_key.data, scope,
           signature);
  return 0;
}

/* Signs with the key of the environment, if it has one. Prints its errors. */
static int sign(const char *address, const struct http_call *call,
                char headers[HEADERS_BYTES_MAX]) {
  static const char *const names[][2] = {{"KOFN_ROOT_ACCESS_KEY", "KOFN_ROOT_SECRET_KEY"},
                                         {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    const char *access_key = env_text(names[i][0]), *secret = env_text(names[i][1]);
    if (!access_key && !secret) continue;
    const struct slice key = trim(slice_str(access_key));
    if (!access_key || !secret)
      advice_print(ADVICE_ADMIN, "kofn: only one of %s and %s is set", names[i][0], names[i][1]);
    else if (key.len == 0 || key.len > CONFIG_ACCESS_KEY_BYTES_MAX ||
             strcspn((const char *)key.data, " \t\r\n/,") < key.len)
      advice_print(ADVICE_ADMIN, "kofn: %s does not hold an access key", names[i][0]);
    else
      return sign_with(key, trim_line_end(slice_str(secret)), address, call, headers);
    return ERR_INVALID;
  }
  return 0;
}

/* ---- the request ---- */

/* Prints its errors. The caller frees *client also after one. */
static int target_connect(const struct target *t, struct http_address *to,
                          struct http_client **client) {
  int err = http_address_parse(t->address, to);
  if (err == 0) *client = http_client_new(to, NULL);
  if (err == 0 && !*client) err = -ENOMEM;
  if (err == 0 && t->tls) {
    const char *ca_file = options.ca_file ? options.ca_file : env_text("AWS_CA_BUNDLE");
    err = ca_file && access(ca_file, R_OK) < 0 ? -errno : http_client_use_tls(*client, ca_file);
    if (err < 0) {
      advice_print(ADVICE_ADMIN, "kofn: %s: %s", ca_file ? ca_file : "the system's trust store",
                   err == ERR_INVALID ? http_client_tls_fault(*client)
                   : ca_file          ? next_file_error(err, ca_file).text
                                      : err_words(err));
      return err;
    }
  }
  if (err == 0) err = http_client_connect(*client);
  if (err == -EKEYREJECTED)
    advice_print(ADVICE_ADMIN, "kofn: the certificate of %s is not trusted: %s (see --cacert)",
                 t->address, http_client_tls_fault(*client));
  else if (err == -EPROTO)
    advice_print(ADVICE_ADMIN, "kofn: no TLS with %s: %s (does that host have server.tls?)",
                 t->address, http_client_tls_fault(*client));
  else if (err < 0)
    advice_print(ADVICE_ADMIN, "kofn: cannot reach the admin port at %s: %s%s", t->address,
                 err_words(err),
                 next_step_words(err == -ECONNREFUSED ? NEXT_SERVICE : NEXT_NONE, NULL).text);
  return err;
}

static int target_call(const struct target *t, struct http_call *call) {
  struct http_address to;
  struct http_client *client = NULL;
  const sighandler_t on_pipe = signal(SIGPIPE, SIG_IGN);
  int status = target_connect(t, &to, &client);
  if (status == 0) {
    status = http_client_call(client, call);
    if (status == ERR_INVALID)
      advice_print(ADVICE_ADMIN, "kofn: %s does not answer as an admin port does", t->address);
    else if (status < 0)
      advice_print(ADVICE_ADMIN, "kofn: no answer from %s: %s", t->address, err_words(status));
    else if (status == 401)
      fprintf(stderr, "kofn: set KOFN_ROOT_ACCESS_KEY and KOFN_ROOT_SECRET_KEY to a key of root\n");
  }
  http_client_free(client);
  signal(SIGPIPE, on_pipe);
  return status;
}

int cmd_ask(const char *address, const char *method, const char *path, const char *body,
            json_t **ret_doc) {
  struct target t;
  char headers[HEADERS_BYTES_MAX];
  if (!target_parse(address, &t)) {
    advice_print(ADVICE_ADMIN, "kofn: `%s` is not an admin address", address);
    return ERR_INVALID;
  }
  snprintf(headers, sizeof headers, "%s", body ? "Content-Type: application/json\r\n" : "");
  struct byte_writer answer = {.max = ADMIN_REPLY_BYTES_MAX};
  struct http_call call = {.method = method, .path = path, .headers = headers, .answer = &answer};
  call.body = slice_str(body);
  call.length = call.body.len;
  int status = t.tls ? sign(t.address, &call, headers) : 0;
  if (status == 0) status = target_call(&t, &call);
  if (status >= 0 && slice_starts_with(slice_of(answer.data, answer.len), SLICE_LIT("<?xml"))) {
    advice_print(ADVICE_ADMIN, "kofn: %s is an S3 port, not an admin port such as 9002", address);
    status = ERR_INVALID;
  }
  if (status >= 0) *ret_doc = json_loadb((const char *)answer.data, answer.len, 0, NULL);
  if (answer.data) explicit_bzero(answer.data, answer.len); /* It may hold a secret key. */
  byte_writer_free(&answer);
  return status;
}

json_t *cmd_ask_ok(const char *address, const char *method, const char *path) {
  json_t *doc = NULL;
  int status = cmd_ask(address, method, path, NULL, &doc);
  if (status < 0) return NULL;
  if (!doc || status != 200) {
    const char *words = json_string_value(json_object_get(doc, "error"));
    advice_print(status == 404 || status >= 500 ? ADVICE_STATUS : ADVICE_ADMIN,
                 "kofn: %s answers %d: %s", address, status, words ? words : "not understood");
    json_decref(doc);
    doc = NULL;
  }
  return doc;
}
