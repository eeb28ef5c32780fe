/* check.c: checks the rules that span several fields: duplicates, references, secrets and
 * listeners. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "config/base/err.h"
#include "config/cluster_map.h"
#include "config/machine.h"
#include "config/schema.h"
#include "config/url.h"

/* Returns the source position of a field in a list item. */
static struct place item_place(const struct raw *raw, enum section section, unsigned index,
                               const char *field) {
  const struct raw_item *item = &raw->lists[section].items[index];
  const struct raw_value *v = &item->values[schema_field_find(section, field, strlen(field))];
  return (struct place){section, (int)index, -1, field, v->text && v->line ? v->line : item->line,
                        v->env};
}

static struct place single_place(const struct raw *raw, enum section section, const char *field) {
  const struct raw_item *item = &raw->singles[section];
  const struct raw_value *v = &item->values[schema_field_find(section, field, strlen(field))];
  return (struct place){section, -1, -1, field, v->text && v->line ? v->line : item->line, v->env};
}

static int refuse_taken(struct raw *raw, enum section section, unsigned index, unsigned first,
                        const char *field, const char *value) {
  struct place p = item_place(raw, section, index, field);
  struct place before = item_place(raw, section, first, field), item = before;
  char path[SCHEMA_PATH_BYTES_MAX];
  item.field = nullptr;
  place_path(&item, path);
  return schema_refuse(raw, &p, "\"%s\" is taken by %s (line %d)", value, path, before.line);
}

/* The path may be that of another machine, so a missing one counts too. */
static bool is_device(const char *path) {
  struct stat st;
  return slice_starts_with(slice_str(path), SLICE_LIT("/dev/")) &&
         !slice_starts_with(slice_str(path), SLICE_LIT("/dev/shm/")) &&
         (stat(path, &st) != 0 || !S_ISDIR(st.st_mode));
}

static int check_drives(struct raw *raw, const struct config_host *h, unsigned host) {
  for (unsigned i = 0; i < h->drive_count; i++) {
    const struct raw_item *item = &raw->lists[SECTION_HOSTS].items[host].sub.items[i];
    struct place p = {SECTION_HOST_DRIVES, (int)host, (int)i, "path", item->line, nullptr};
    if (is_device(h->drives[i].path))
      return schema_refuse(
          raw, &p, "\"%s\" is a device; mount its file system, and give a directory on that",
          h->drives[i].path);
    for (unsigned j = 0; j < i; j++) {
      const struct config_drive *a = &h->drives[i], *b = &h->drives[j];
      bool same_path = strcmp(a->path, b->path) == 0;
      if (!same_path && strcmp(a->name, b->name) != 0) continue;
      if (!same_path) p.field = "name";
      return schema_refuse(raw, &p, "\"%s\" is listed twice (first in line %d)",
                           same_path ? a->path : a->name,
                           raw->lists[SECTION_HOSTS].items[host].sub.items[j].line);
    }
  }
  return 0;
}

static int check_hosts(struct raw *raw, const struct config *s) {
  unsigned drives = 0;
  for (unsigned i = 0; i < s->host_count; i++) {
    const struct config_host *h = &s->hosts[i];
    for (unsigned j = 0; j < i; j++) {
      if (strcmp(h->id, s->hosts[j].id) == 0) {
        return refuse_taken(raw, SECTION_HOSTS, i, j, "id", h->id);
      }
      if (strcmp(h->address, s->hosts[j].address) == 0) {
        return refuse_taken(raw, SECTION_HOSTS, i, j, "address", h->address);
      }
    }
    int err = check_drives(raw, h, i);
    if (err < 0) return err;
    drives += h->drive_count;
    if (drives > CONFIG_DRIVES_MAX) {
      struct place p = item_place(raw, SECTION_HOSTS, i, "drives");
      return schema_refuse(raw, &p, "%u drives so far are out of range (1 to %d in all)", drives,
                           CONFIG_DRIVES_MAX);
    }
  }
  return 0;
}

/* Checks the limits that do not depend on the codec. codec_check enforces the others. */
static int check_shape(struct raw *raw, const struct config_pool *pool, unsigned index) {
  int technique = technique_find(pool->technique);
  if (pool->k + pool->m > MAP_SLOTS_MAX) {
    struct place p = item_place(raw, SECTION_POOLS, index, "k");
    return schema_refuse(raw, &p, "k + m = %u is out of range (1 to %d)", pool->k + pool->m,
                         MAP_SLOTS_MAX);
  }
  struct place p = item_place(raw, SECTION_POOLS, index, "technique");
  if (technique == TECHNIQUE_XOR && pool->m != 1) {
    return schema_refuse(raw, &p, "xor makes one parity chunk, and m is %u (1 to 1)", pool->m);
  }
  if (technique == TECHNIQUE_NONE && pool->m != 0) {
    return schema_refuse(raw, &p, "none makes no parity chunk, and m is %u (0 to 0)", pool->m);
  }
  if (technique != TECHNIQUE_NONE && pool->m == 0) {
    return schema_refuse(raw, &p, "m = 0 has no parity chunk, so the technique is none");
  }
  return 0;
}

static int check_pools(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->pool_count; i++) {
    for (unsigned j = 0; j < i; j++) {
      if (strcmp(s->pools[i].name, s->pools[j].name) == 0) {
        return refuse_taken(raw, SECTION_POOLS, i, j, "name", s->pools[i].name);
      }
    }
    int err = check_shape(raw, &s->pools[i], i);
    if (err < 0) return err;
  }
  return 0;
}

static int fill_default_pool(struct raw *raw, struct config *s) {
  struct place p = single_place(raw, SECTION_TOP, "default_pool");
  const char *wanted = s->default_pool      ? s->default_pool
                       : s->pool_count == 1 ? s->pools[0].name
                                            : "default";
  for (unsigned i = 0; i < s->pool_count; i++) {
    if (strcmp(s->pools[i].name, wanted) != 0) continue;
    if (!s->default_pool && !(s->default_pool = strdup(wanted))) return schema_no_memory(raw);
    return 0;
  }
  if (!s->default_pool) {
    return schema_refuse(raw, &p, "is missing: there are %u pools, none named default",
                         s->pool_count);
  }
  return schema_refuse(raw, &p, "\"%s\" is not one of the pools", wanted);
}

static const char *user_key(const struct config_user *u, unsigned i) {
  return i == 0 ? u->access_key : u->keys[i - 1].access_key;
}

/* Returns the source position of a user's i-th key. */
static struct place key_place(const struct raw *raw, unsigned user, unsigned i) {
  struct place p = item_place(raw, SECTION_USERS, user, "access_key");
  if (i == 0) return p;
  const struct raw_item *item = &raw->lists[SECTION_USERS].items[user].sub.items[i - 1];
  return (struct place){SECTION_USER_KEYS, (int)user,  (int)i - 1,
                        "access_key",      item->line, nullptr};
}

/* Compares each of a user's keys with the keys that precede it. */
static int check_keys(struct raw *raw, const struct config *s, unsigned user) {
  for (unsigned i = 0; i <= s->users[user].key_count; i++) {
    const char *key = user_key(&s->users[user], i);
    for (unsigned u = 0; u <= user; u++) {
      unsigned end = u == user ? i : s->users[u].key_count + 1;
      for (unsigned j = 0; j < end; j++) {
        if (strcmp(key, user_key(&s->users[u], j)) != 0) continue;
        struct place p = key_place(raw, user, i), before = key_place(raw, u, j);
        return schema_refuse(raw, &p, "\"%s\" is taken by users[%u] (line %d)", key, u,
                             before.line);
      }
    }
  }
  return 0;
}

static int check_users(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->user_count; i++) {
    int err = check_keys(raw, s, i);
    if (err < 0) return err;
    for (unsigned j = 0; j < i; j++) {
      const struct config_user *a = &s->users[i], *b = &s->users[j];
      if (strcmp(a->name, b->name) == 0)
        return refuse_taken(raw, SECTION_USERS, i, j, "name", a->name);
      if (a->canonical_id && b->canonical_id && strcmp(a->canonical_id, b->canonical_id) == 0)
        return refuse_taken(raw, SECTION_USERS, i, j, "canonical_id", a->canonical_id);
    }
  }
  return 0;
}

static int check_cipher_keys(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    const struct config_cipher_key *k = &s->encryption.keys[i];
    for (unsigned j = 0; j < i; j++) {
      const struct config_cipher_key *before = &s->encryption.keys[j];
      struct place p = item_place(raw, SECTION_CIPHER_KEYS, i, "file");
      if (strcmp(k->name, before->name) == 0)
        return refuse_taken(raw, SECTION_CIPHER_KEYS, i, j, "name", k->name);
      if (memcmp(k->key, before->key, sizeof k->key) == 0)
        return schema_refuse(raw, &p, "%s: the same key as \"%s\" (line %d)", k->file, before->name,
                             before->line);
    }
  }
  return 0;
}

static int fill_self(struct raw *raw, struct config *s) {
  struct place p = single_place(raw, SECTION_SERVER, "host");
  const struct config_host *found = s->server.host ? nullptr
                                    : s->host_count == 1 || raw->any_host
                                        ? s->hosts
                                        : config_host_of_machine(s, s->server.state_dir);
  if (found) {
    s->server.host = strdup(found->id);
    return s->server.host ? 0 : schema_no_memory(raw);
  }
  char known[512] = "";
  size_t len = 0;
  for (unsigned i = 0; i < s->host_count; i++) {
    if (s->server.host && strcmp(s->server.host, s->hosts[i].id) == 0) return 0;
    if (len < sizeof known) {
      len +=
          (size_t)snprintf(known + len, sizeof known - len, "%s%s", i ? ", " : "", s->hosts[i].id);
    }
  }
  if (!s->server.host) {
    return schema_refuse(raw, &p,
                         "is missing (one of %s; or KOFN_SERVER_HOST), and this machine's hostname "
                         "and addresses do not identify the host",
                         known);
  }
  return schema_refuse(raw, &p, "\"%s\" is not one of the hosts (%s)", s->server.host, known);
}

/* By default a host listens for peers on the port of its own address. It binds a loopback address
 * alone, and otherwise every interface. A name may stand for addresses of either family. With an
 * IPv6 address, the default of S3 covers both families too. */
static int fill_listeners(struct raw *raw, struct config *s) {
  char hostname[256];
  uint16_t port;
  struct ip ip;
  int err = config_parse_address(config_self(s)->address, hostname, &port);
  if (err < 0) return err; /* fill_text has parsed it before */
  const bool loopback = value_is_loopback(hostname), v6 = strchr(hostname, ':') != nullptr;
  const int s3 = schema_field_find(SECTION_SERVER, "s3_listen", strlen("s3_listen"));
  if (v6 && !loopback && !raw->singles[SECTION_SERVER].values[s3].text) {
    const char *only_port = strchr(s->server.s3_listen, ':');
    memmove(s->server.s3_listen, only_port, strlen(only_port) + 1);
  }
  if (s->server.peer_listen) return 0;
  const char *on = !v6 && ip_parse(slice_str(hostname), &ip) == 0 ? "0.0.0.0" : "";
  if (loopback) on = v6 ? "[::1]" : strcmp(hostname, "localhost") == 0 ? "127.0.0.1" : hostname;
  if (asprintf(&s->server.peer_listen, "%s:%u", on, (unsigned)port) < 0) {
    s->server.peer_listen = nullptr;
    return schema_no_memory(raw);
  }
  return 0;
}

static int check_secret(struct raw *raw, const struct config *s) {
  if (s->host_count == 1 || s->cluster.secret_len > 0) return 0;
  struct place p = single_place(raw, SECTION_CLUSTER, "secret");
  return schema_refuse(raw, &p,
                       "is missing: %u hosts need a shared secret (%d to %d printable characters; "
                       "or secret_file, or KOFN_CLUSTER_SECRET)",
                       s->host_count, 16, CONFIG_SECRET_BYTES_MAX);
}

/* The kernel would let two listeners of one process share a port, and deal out the clients. */
static bool listeners_clash(const char *a, const char *b) {
  char names[2][256];
  uint16_t ports[2];
  if (config_parse_address(a, names[0], &ports[0]) < 0 ||
      config_parse_address(b, names[1], &ports[1]) < 0 || ports[0] != ports[1])
    return false;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (!names[i][0] || strcmp(names[i], "0.0.0.0") == 0 || strcmp(names[i], "::") == 0)
      return true;
  }
  return strcmp(names[0], names[1]) == 0;
}

static int check_tls_pairs(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->server.tls_count; i++) {
    const char *file = s->server.tls[i].cert_file;
    for (unsigned j = 0; j < i; j++) {
      if (strcmp(file, s->server.tls[j].cert_file) == 0)
        return refuse_taken(raw, SECTION_TLS, i, j, "cert_file", file);
    }
  }
  return 0;
}

static int check_tls_listen(struct raw *raw, const struct config *s) {
  const char *const others[][2] = {{"s3_listen", s->server.s3_listen},
                                   {"admin_listen", s->server.admin_listen},
                                   {"peer_listen", s->host_count > 1 ? s->server.peer_listen : ""}};
  struct place p = single_place(raw, SECTION_SERVER, "s3_tls_listen");
  if (!s->server.s3_tls_listen) return 0;
  if (s->server.tls_count == 0) return schema_refuse(raw, &p, "needs a certificate in server.tls");
  for (size_t i = 0; i < ARRAY_LEN(others); i++) {
    if (listeners_clash(s->server.s3_tls_listen, others[i][1]))
      return schema_refuse(raw, &p, "the port is taken by server.%s (%s)", others[i][0],
                           others[i][1]);
  }
  return 0;
}

/* Tools that rewrite YAML turn off into false. */
static bool is_off(const char *text) {
  bool on;
  return text && value_parse_bool(text, &on) == 0 && !on;
}

static int check_console(struct raw *raw, struct config *s) {
  if (is_off(s->server.console_listen)) {
    free(s->server.console_listen);
    if (!(s->server.console_listen = strdup("off"))) return schema_no_memory(raw);
  }
  const char *address = s->server.console_listen, *share = s->server.console_share_url;
  struct url url;
  uint16_t port = 0;
  struct place p = single_place(raw, SECTION_SERVER, "console_listen");
  if (strcmp(address, "off") != 0 &&
      (config_parse_address(address, url.address, &port) < 0 || !port))
    return schema_refuse(raw, &p, "must be an address such as " CONFIG_CONSOLE_LISTEN ", or off");
  p = single_place(raw, SECTION_SERVER, "console_share_url");
  if (share && (url_parse(share, &url) || strcmp(url.target, "/") != 0))
    return schema_refuse(raw, &p, "must be a URL without a path, such as https://s3.example.org");
  return 0;
}

static int check_access_log(struct raw *raw, struct config *s) {
  const char *to = s->server.access_log, *format = s->server.access_log_format;
  struct place p = single_place(raw, SECTION_SERVER, "access_log");
  if (is_off(to))
    free(TAKE(s->server.access_log));
  else if (to && to[0] != '/' && strcmp(to, "stderr") != 0)
    return schema_refuse(raw, &p, "must be an absolute path, stderr or off");
  if (strcmp(format, "text") == 0 || strcmp(format, "json") == 0) return 0;
  p = single_place(raw, SECTION_SERVER, "access_log_format");
  return schema_refuse(raw, &p, "must be text or json");
}

static int check_webhooks(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->webhook_count; i++) {
    const struct config_webhook *hook = &s->webhooks[i];
    for (unsigned j = 0; j < i; j++)
      if (strcmp(hook->name, s->webhooks[j].name) == 0)
        return refuse_taken(raw, SECTION_WEBHOOKS, i, j, "name", hook->name);
    struct url url;
    struct place p = item_place(raw, SECTION_WEBHOOKS, i, "url");
    const char *fault = url_parse(hook->url, &url);
    if (fault) return schema_refuse(raw, &p, "%s", fault);
    p = item_place(raw, SECTION_WEBHOOKS, i, "ca_file");
    if (hook->ca_file && !url.https) return schema_refuse(raw, &p, "needs an https URL");
    p = item_place(raw, SECTION_WEBHOOKS, i, "format");
    if (strcmp(hook->format, "s3") != 0 && strcmp(hook->format, "minio") != 0)
      return schema_refuse(raw, &p, "must be s3 or minio");
  }
  return 0;
}

static int check_remotes(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->remote_count; i++) {
    const struct config_remote *remote = &s->remotes[i];
    for (unsigned j = 0; j < i; j++)
      if (strcmp(remote->name, s->remotes[j].name) == 0)
        return refuse_taken(raw, SECTION_REMOTES, i, j, "name", remote->name);
    struct url url;
    struct place p = item_place(raw, SECTION_REMOTES, i, "url");
    const char *fault = url_parse(remote->url, &url);
    if (strchr(remote->url, '@')) fault = "must not hold a key; use access_key and secret_key";
    if (!fault && strcmp(url.target, "/") != 0) fault = "must have no path; rules name the bucket";
    if (fault) return schema_refuse(raw, &p, "%s", fault);
    p = item_place(raw, SECTION_REMOTES, i, "ca_file");
    if (remote->ca_file && !url.https) return schema_refuse(raw, &p, "needs an https URL");
    p = item_place(raw, SECTION_REMOTES, i, "catalog_bucket");
    if (remote->catalog_bucket && !remote->catalog_key)
      return schema_refuse(raw, &p, "needs catalog_key or catalog_key_file");
    if (remote->catalog_key && !remote->catalog_bucket)
      return schema_refuse(raw, &p, "is missing, though there is a catalog key");
  }
  return 0;
}

static int check_buckets(struct raw *raw, const struct config *s) {
  static const char *const grants[] = {"none", "download", "upload", "public"};
  for (unsigned i = 0; i < s->bucket_count; i++) {
    const struct config_bucket *b = &s->buckets[i];
    bool pool_known = !b->pool, grant_known = false;
    for (unsigned j = 0; j < i; j++)
      if (strcmp(b->name, s->buckets[j].name) == 0)
        return refuse_taken(raw, SECTION_BUCKETS, i, j, "name", b->name);
    for (unsigned j = 0; !pool_known && j < s->pool_count; j++)
      pool_known = strcmp(b->pool, s->pools[j].name) == 0;
    struct place p = item_place(raw, SECTION_BUCKETS, i, "pool");
    if (!pool_known) return schema_refuse(raw, &p, "\"%s\" is not one of the pools", b->pool);
    for (size_t j = 0; j < ARRAY_LEN(grants); j++)
      grant_known |= strcmp(b->anonymous, grants[j]) == 0;
    p = item_place(raw, SECTION_BUCKETS, i, "anonymous");
    if (!grant_known)
      return schema_refuse(raw, &p, "\"%s\" is not none, download, upload or public", b->anonymous);
  }
  return 0;
}

static int check_provider_url(struct raw *raw, unsigned index, const char *field,
                              const char *text) {
  struct url url;
  struct place p = item_place(raw, SECTION_OPENID, index, field);
  const char *fault = text ? url_parse(text, &url) : nullptr;
  return fault ? schema_refuse(raw, &p, "%s", fault) : 0;
}

static int check_provider_rules(struct raw *raw, const struct config_provider *provider,
                                unsigned index) {
  const struct raw_item *item = &raw->lists[SECTION_OPENID].items[index];
  struct place p = {SECTION_OPENID, (int)index, -1, nullptr, item->line, nullptr};
  if (!provider->audiences && !provider->client_id)
    return schema_refuse(
        raw, &p,
        "needs audiences or client_id, or it would accept tokens that are meant for others");
  if (provider->client_secret && !provider->client_id)
    return schema_refuse(raw, &p, "has a client_secret, but no client_id");
  if (!provider->policy_claim && !provider->groups_claim && provider->rule_count == 0)
    return schema_refuse(
        raw, &p, "needs policy_claim, groups_claim or rules, or its users would have no rights");
  for (unsigned i = 0; i < provider->rule_count; i++) {
    p = (struct place){SECTION_CLAIM_RULES,     (int)index, (int)i, nullptr,
                       item->sub.items[i].line, nullptr};
    if (!provider->rules[i].policies && !provider->rules[i].groups)
      return schema_refuse(raw, &p, "needs policies or groups");
  }
  return 0;
}

static int check_providers(struct raw *raw, const struct config *s) {
  int err = 0;
  for (unsigned i = 0; err == 0 && i < s->provider_count; i++) {
    const struct config_provider *provider = &s->providers[i];
    for (unsigned j = 0; j < i; j++)
      if (strcmp(provider->name, s->providers[j].name) == 0)
        return refuse_taken(raw, SECTION_OPENID, i, j, "name", provider->name);
    err = check_provider_url(raw, i, "issuer", provider->issuer);
    if (err == 0) err = check_provider_url(raw, i, "discovery_url", provider->discovery_url);
    if (err == 0) err = check_provider_url(raw, i, "jwks_url", provider->jwks_url);
    if (err == 0) err = check_provider_rules(raw, provider, i);
  }
  return err;
}

static int check_log(struct raw *raw, struct config *s) {
  const char *audit = s->server.audit_log, *format = s->server.log_format;
  struct place p = single_place(raw, SECTION_SERVER, "audit_log");
  if (is_off(audit))
    free(TAKE(s->server.audit_log));
  else if (audit && audit[0] != '/')
    return schema_refuse(
        raw, &p, "must be an absolute path or off; the audit log always goes to stderr too");
  if (strcmp(format, "text") == 0 || strcmp(format, "json") == 0) return 0;
  p = single_place(raw, SECTION_SERVER, "log_format");
  return schema_refuse(raw, &p, "must be text or json");
}

int raw_check_topology(struct raw *raw, struct config *s) {
  int err = check_hosts(raw, s);
  if (err == 0) err = check_pools(raw, s);
  return err < 0 ? err : fill_default_pool(raw, s);
}

int raw_check(struct raw *raw, struct config *s) {
  int err = raw_check_topology(raw, s);
  if (err == 0) err = check_users(raw, s);
  if (err == 0) err = check_cipher_keys(raw, s);
  if (err == 0) err = fill_self(raw, s);
  if (err == 0) err = fill_listeners(raw, s);
  if (err == 0) err = check_secret(raw, s);
  if (err == 0) err = check_access_log(raw, s);
  if (err == 0) err = check_console(raw, s);
  if (err == 0) err = check_log(raw, s);
  if (err == 0) err = check_tls_pairs(raw, s);
  if (err == 0) err = check_tls_listen(raw, s);
  if (err == 0) err = check_webhooks(raw, s);
  if (err == 0) err = check_remotes(raw, s);
  if (err == 0) err = check_providers(raw, s);
  if (err == 0) err = check_buckets(raw, s);
  return err;
}
