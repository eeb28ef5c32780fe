/* share.c: presigns a GET with the session's key, whose secret the browser does not have.
 *
 *   GET share/BUCKET/KEY?host=HOST&seconds=N[&version=ID] -> {"query": "X-Amz-Algorithm=..."} */
#include "config/config.h"
#include "config/url.h"
#include "server/console/op.h"
#include "server/identity/sts/token.h"

struct share_request {
  uint8_t host[URL_AUTHORITY_BYTES_MAX + 1], seconds[8], version[VERSION_ID_BYTES_MAX + 1];
  size_t host_len, seconds_len, version_len;
};

static bool share_parse(const struct http_request *req, struct share_request *s) {
  int err = admin_param(req, "version", s->version, sizeof s->version, &s->version_len);
  return (err == 0 || err == ERR_NOT_FOUND) && req->path.len > 1 &&
         admin_param(req, "host", s->host, sizeof s->host, &s->host_len) == 0 &&
         admin_param(req, "seconds", s->seconds, sizeof s->seconds, &s->seconds_len) == 0;
}

static void share_pair(struct byte_writer *query, const char *lead, struct slice value) {
  put_bytes(query, slice_str(lead));
  put_url(query, value, false);
}

/* The query ends in a placeholder for the signature. */
static void share_query(const struct console *c, const struct share_request *s,
                        const char *access_key, const char *token, struct byte_writer *query) {
  char now[SIGV4_TIMESTAMP_LEN + 1];
  sigv4_timestamp_format(env_wall_ms(c->worker->objects.env), now);
  share_pair(query, "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=", slice_str(access_key));
  share_pair(query, "%2F", slice_of(now, sizeof "YYYYMMDD" - 1));
  share_pair(query, "%2F", slice_str(c->config->server.region));
  share_pair(query, "%2Fs3%2Faws4_request&X-Amz-Date=", slice_str(now));
  share_pair(query, "&X-Amz-Expires=", slice_of(s->seconds, s->seconds_len));
  if (token) share_pair(query, "&X-Amz-Security-Token=", slice_str(token));
  if (s->version_len) share_pair(query, "&versionId=", slice_of(s->version, s->version_len));
  put_bytes(query, SLICE_LIT("&X-Amz-SignedHeaders=host&X-Amz-Signature=" SIGV4_EMPTY_SHA256));
}

/* The code that will check the link also says what is to be signed, so the two cannot disagree. */
static bool share_sign(const struct share_request *s, struct slice path, const char *secret,
                       struct byte_writer *query) {
  const struct http_header host = {SLICE_LIT("host"), slice_of(s->host, s->host_len)};
  const struct sigv4_request r = {SLICE_LIT("GET"), path, slice_of(query->data, query->len), &host,
                                  1};
  _cleanup_(byte_writer_free) struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX},
                                                 to_sign = canonical;
  struct sigv4 claim;
  uint8_t signing_key[SHA256_LEN], signature[SHA256_LEN];
  if (query->failed || sigv4_parse_query(&r, &claim) != SIGV4_OK ||
      sigv4_time(&claim, claim.wall_ms) != SIGV4_OK)
    return false;
  sigv4_explain(&r, &claim, claim.payload, &canonical, &to_sign);
  sigv4_signing_key(slice_str(secret), claim.date, claim.region, signing_key);
  hmac_sha256(slice_of(signing_key, SHA256_LEN), slice_of(to_sign.data, to_sign.len), signature);
  query->len -= 2 * sizeof signature;
  for (size_t i = 0; i < sizeof signature; i++) put_hex_byte(query, signature[i], HEX_LOWER);
  return !canonical.failed && !to_sign.failed;
}

struct admin_reply console_share(struct console *c, struct http_request *req,
                                 struct s3_identity *key) {
  static const char usage[] = "A link needs an object, a host and a time of at most 7 days.";
  struct share_request s = {0};
  if (c->config->server.anonymous)
    return admin_message(
        400, "This server does not check access keys, so it cannot create a link that expires.");
  const char *token = console_session_token(c, req);
  if (token && strlen(token) > TOKEN_URL_BYTES_MAX)
    return admin_message(400, "This sign-in has more groups and claims than fit into a link.");
  if (!share_parse(req, &s)) return admin_message(400, usage);
  const uint64_t now_ms = env_wall_ms(c->worker->objects.env);
  const unsigned long long left_s = (key->expires_ms - MIN(key->expires_ms, now_ms)) / 1000;
  if (key->expires_ms && strtoull((const char *)s.seconds, nullptr, 10) > left_s)
    return admin_message(400,
                         "A link cannot last longer than the access key of this session, which "
                         "expires in %llu minutes.",
                         left_s / 60);
  _cleanup_(byte_writer_free) struct byte_writer query = {.max = HTTP_TARGET_BYTES_MAX};
  share_query(c, &s, key->access_key, token, &query);
  if (!share_sign(&s, req->path, key->secret_key, &query)) return admin_message(400, usage);
  return admin_json(200, json_pack("{s:s%}", "query", query.data, query.len));
}
