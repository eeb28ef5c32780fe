/* target.c: the way into kofn's S3 service.
 *
 * Only root may write ids and times. Unless the environment has a key of root, the run makes one
 * through the admin port, and removes it at its end. The key's name has the machine and process, so
 * that the next run can remove the key of one that was killed. */
#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/ip.h"
#include "config/trim.h"
#include "config/url.h"
#include "server/copy/store/store.h"
#include "server/identity/principal.h"
#include "server/identity/users_root.h"
#include "server/import/run.h"

#define KEYS "/admin/v1/keys"
#define KEY_NAME IMPORT_KEY_NAME "%.64s, process "
#define PATIENCE_PROBE_MS 3000

static bool address_is_own(const struct addrinfo *to) {
  const struct ip ip = ip_of_socket((const void *)to->ai_addr);
  bool is_own = ip_is_loopback(&ip);
  struct ifaddrs *all;
  if (is_own || getifaddrs(&all) < 0) return is_own;
  for (const struct ifaddrs *it = all; it && !is_own; it = it->ifa_next) {
    if (!it->ifa_addr) continue;
    const struct ip own = ip_of_socket((const void *)it->ifa_addr);
    is_own = memcmp(&own, &ip, sizeof ip) == 0;
  }
  freeifaddrs(all);
  return is_own;
}

static bool is_tls_on_this_machine(const char *text) {
  struct addrinfo *all;
  struct url url;
  if (url_parse(text, &url) || !url.https ||
      getaddrinfo(url.hostname, nullptr, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all))
    return false;
  bool is_own = true;
  for (const struct addrinfo *to = all; to; to = to->ai_next) is_own &= address_is_own(to);
  freeaddrinfo(all);
  return is_own;
}

int import_target_ask(struct import_run *r) {
  json_auto_t *cluster = cmd_ask_ok(r->o->address, "GET", "/admin/v1/cluster");
  r->status = cluster ? cmd_ask_ok(r->o->address, "GET", "/admin/v1/status") : nullptr;
  r->s3 = json_incref(json_object_get(cluster, "s3"));
  r->beside_minio = json_incref(json_object_get(cluster, "beside_minio"));
  r->trusts_target =
      !r->o->endpoint && !r->o->ca_file && is_tls_on_this_machine(text_of(r->s3, "own_url"));
  return r->status ? CMD_OK : CMD_FAILED;
}

static const char *endpoint_of(const struct import_run *r) {
  return r->o->endpoint ? r->o->endpoint : text_of(r->s3, "own_url");
}

static int s3_open(struct import_run *r, const json_t *pair, uint64_t patience_ms,
                   char words[REMOTE_WORDS_BYTES], struct remote_writable **ret_remote) {
  const struct remote_config config = {
      .url = endpoint_of(r),
      .region = text_if_set(r->s3, "region"),
      .access_key = text_of(pair, "access_key"),
      .secret_key = text_of(pair, "secret_key"),
      .ca_file = r->o->ca_file ? r->o->ca_file : cmd_env("AWS_CA_BUNDLE"),
      .insecure = r->trusts_target,
      .patience_ms = patience_ms};
  return remote_open_writable(fiber_env(), &config, words, ret_remote);
}

static _waits_ bool s3_accepts(struct import_run *r, const json_t *pair,
                               char words[REMOTE_WORDS_BYTES]) {
  REQUEST call = {0};
  struct remote_writable *s3;
  if (s3_open(r, pair, PATIENCE_PROBE_MS, words, &s3) < 0) return false;
  remote_call_param(&call, "max-buckets", SLICE_LIT("1"));
  const bool accepts = await_remote_read(remote_of(s3), &call);
  memcpy(words, call.words, REMOTE_WORDS_BYTES);
  remote_close(remote_of(s3));
  return accepts;
}

_waits_ bool import_target_knows_pair(struct import_run *r) {
  char words[REMOTE_WORDS_BYTES];
  return s3_accepts(r, r->profile, words);
}

/* ---- the run's own key ---- */

bool import_key_is_temporary(const json_t *key) {
  return key_is_of_import(text_of(key, "user"), text_of(key, "name"));
}

static void key_remove(const struct import_run *r, const char *access_key) {
  char path[ADMIN_PATH_BYTES_MAX] = KEYS "?access_key=";
  json_auto_t *answer = nullptr;
  if (cmd_path_append(path, sizeof path, access_key) &&
      cmd_ask(r->o->address, "DELETE", path, nullptr, &answer) < 0)
    fprintf(stderr, "kofn: the key %s of root stays until the next import from this machine\n",
            access_key);
}

static void stale_keys_remove(const struct import_run *r, const char *prefix) {
  const char *access_key;
  json_t *key;
  json_object_foreach(catalog_entries(r->cluster, CATALOG_KEYS), access_key, key) {
    const char *name = text_of(key, "name");
    if (strncmp(name, prefix, strlen(prefix)) != 0) continue;
    const pid_t pid = (pid_t)strtol(name + strlen(prefix), nullptr, 10);
    if (pid > 0 && (pid == getpid() || (kill(pid, 0) < 0 && errno == ESRCH)))
      key_remove(r, access_key);
  }
}

static int key_make(struct import_run *r) {
  char machine[256] = "", prefix[128];
  json_auto_t *answer = nullptr;
  gethostname(machine, sizeof machine - 1);
  snprintf(prefix, sizeof prefix, KEY_NAME, machine);
  stale_keys_remove(r, prefix);
  json_auto_t *order = json_pack("{s:s, s:o}", "user", S3_ROOT_NAME, "name",
                                 catalog_words("%s%d", prefix, (int)getpid()));
  _cleanup_free_ char *body = json_dumps(order, JSON_COMPACT);
  const int status = body ? cmd_ask(r->o->address, "POST", KEYS, body, &answer) : -ENOMEM;
  if (status / 100 != 2)
    return import_report_error(r, CMD_FAILED,
                               "cannot create an access key for root: %s; set KOFN_ROOT_ACCESS_KEY "
                               "and KOFN_ROOT_SECRET_KEY to one",
                               status < 0 ? err_words(status) : text_of(answer, "error"));
  r->own_key = TAKE(answer);
  return CMD_OK;
}

static json_t *string_of(struct slice text) {
  return json_stringn((const char *)text.data, text.len);
}

_waits_ int import_target_open(struct import_run *r) {
  const char *access_key = cmd_env("KOFN_ROOT_ACCESS_KEY");
  const char *secret_key = cmd_env("KOFN_ROOT_SECRET_KEY");
  char words[REMOTE_WORDS_BYTES];
  if (!(access_key && secret_key) && key_make(r) != CMD_OK) return CMD_FAILED;
  json_auto_t *pair =
      r->own_key ? json_incref(r->own_key)
                 : json_pack("{s:o, s:o}", "access_key", string_of(trim(slice_str(access_key))),
                             "secret_key", string_of(trim_line_end(slice_str(secret_key))));
  /* No other cluster accepts the run's own key. */
  if (s3_accepts(r, pair, words) && s3_open(r, pair, 0, words, &r->target) == 0)
    return r->own_key ? CMD_OK : import_minio_cluster_check(r, endpoint_of(r));
  if (r->own_key && strstr(words, "InvalidAccessKeyId"))
    return import_report_error(
        r, CMD_REFUSED, "%s belongs to another cluster; --endpoint must name this one's S3 service",
        endpoint_of(r));
  return import_report_error(r, CMD_FAILED,
                             "cannot use kofn's S3 service at %s: %s (--endpoint names another "
                             "address, and AWS_CA_BUNDLE its certificates)",
                             endpoint_of(r), words);
}

struct copy_store import_target_store(const struct import_run *r, const char *bucket) {
  return (struct copy_store){
      &copy_store_s3,    remote_of(r->target),  .bucket = slice_str(bucket),
      .is_target = true, .marks_imports = true, .traits = {LIST_VERSIONS, .kofn = true}};
}

void import_target_close(struct import_run *r) {
  remote_close(remote_of(TAKE(r->target)));
  if (r->own_key) key_remove(r, text_of(r->own_key, "access_key"));
  json_decref(TAKE(r->own_key));
}
