/* check.c: checks the rules that span several fields: duplicates, references, secrets and
 * listeners. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/cluster_map.h"
#include "config/machine.h"
#include "config/schema.h"
#include "config/url.h"

/* A mapping of the configuration, or an item of a list. */
struct subject {
  struct raw *raw;
  enum section section;
  int index; /* -1 for a mapping */
};

/* Returns the source position of a field. */
static struct place place_of(struct subject of, const char *field) {
  const struct raw_item *item =
      of.index < 0 ? &of.raw->singles[of.section] : &of.raw->lists[of.section].items[of.index];
  const struct raw_value *v = raw_get(item, of.section, field);
  const int line = v->text && v->line ? v->line : item->line;
  return (struct place){of.section, of.index, -1, field, line, v->env};
}

static _printf_(3, 4) int refuse(struct subject of, const char *field, const char *fmt, ...) {
  const struct place p = place_of(of, field);
  char words[sizeof of.raw->error->text];
  va_list args;
  va_start(args, fmt);
  vsnprintf(words, sizeof words, fmt, args);
  va_end(args);
  return schema_refuse(of.raw, &p, "%s", words);
}

static int refuse_taken(struct subject of, int first, const char *field, const char *value) {
  char path[SCHEMA_PATH_BYTES_MAX];
  place_path(&(struct place){of.section, first, -1}, path);
  return refuse(of, field, "\"%s\" is taken by %s (line %d)", value, path,
                place_of((struct subject){of.raw, of.section, first}, field).line);
}

/* Checks each item of a list, after its first field, which must differ from the earlier items'. */
static int check_list(struct raw *raw, const struct config *s, enum section list,
                      int (*check)(struct subject of, const struct config *s)) {
  const struct field *name = schema_field_at(list, 0);
  const void *item;
  int err = 0;
  for (int i = 0; err == 0 && (item = schema_item_at(list, s, (unsigned)i)); i++) {
    const struct subject of = {raw, list, i};
    for (int j = 0; j < i; j++)
      if (strcmp(field_string(name, item),
                 field_string(name, schema_item_at(list, s, (unsigned)j))) == 0)
        return refuse_taken(of, j, name->name, field_string(name, item));
    if (check) err = check(of, s);
  }
  return err;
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
  for (int i = 0; i < (int)s->host_count; i++) {
    const struct subject of = {raw, SECTION_HOSTS, i};
    const struct config_host *h = &s->hosts[i];
    for (int j = 0; j < i; j++) {
      if (strcmp(h->id, s->hosts[j].id) == 0) return refuse_taken(of, j, "id", h->id);
      if (strcmp(h->address, s->hosts[j].address) == 0)
        return refuse_taken(of, j, "address", h->address);
    }
    int err = check_drives(raw, h, (unsigned)i);
    if (err < 0) return err;
    drives += h->drive_count;
    if (drives > CONFIG_DRIVES_MAX) {
      return refuse(of, "drives", "%u drives so far are out of range (1 to %d in all)", drives,
                    CONFIG_DRIVES_MAX);
    }
  }
  return 0;
}

/* Checks the limits that do not depend on the codec. codec_check enforces the others. */
static int check_pool(struct subject of, const struct config *s) {
  const struct config_pool *pool = &s->pools[of.index];
  int technique = technique_find(pool->technique);
  if (pool->k + pool->m > MAP_SLOTS_MAX) {
    return refuse(of, "k", "k + m = %u is out of range (1 to %d)", pool->k + pool->m,
                  MAP_SLOTS_MAX);
  }
  if (technique == TECHNIQUE_XOR && pool->m != 1) {
    return refuse(of, "technique", "xor makes one parity chunk, and m is %u (1 to 1)", pool->m);
  }
  if (technique == TECHNIQUE_NONE && pool->m != 0) {
    return refuse(of, "technique", "none makes no parity chunk, and m is %u (0 to 0)", pool->m);
  }
  if (technique != TECHNIQUE_NONE && pool->m == 0) {
    return refuse(of, "technique", "m = 0 has no parity chunk, so the technique is none");
  }
  return 0;
}

static int fill_default_pool(struct raw *raw, struct config *s) {
  const struct subject of = {raw, SECTION_TOP, -1};
  const char *wanted = s->default_pool      ? s->default_pool
                       : s->pool_count == 1 ? s->pools[0].name
                                            : "default";
  for (unsigned i = 0; i < s->pool_count; i++) {
    if (strcmp(s->pools[i].name, wanted) != 0) continue;
    if (!s->default_pool) s->default_pool = alloc_checked(strdup(wanted));
    return 0;
  }
  if (!s->default_pool) {
    return refuse(of, "default_pool", "is missing: there are %u pools, none named default",
                  s->pool_count);
  }
  return refuse(of, "default_pool", "\"%s\" is not one of the pools", wanted);
}

static const char *user_key(const struct config_user *u, unsigned i) {
  return i == 0 ? u->access_key : u->keys[i - 1].access_key;
}

/* Returns the source position of a user's i-th key. */
static struct place key_place(struct raw *raw, unsigned user, unsigned i) {
  struct place p = place_of((struct subject){raw, SECTION_USERS, (int)user}, "access_key");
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
    const struct subject of = {raw, SECTION_USERS, (int)i};
    int err = check_keys(raw, s, i);
    if (err < 0) return err;
    for (unsigned j = 0; j < i; j++) {
      const struct config_user *a = &s->users[i], *b = &s->users[j];
      if (strcmp(a->name, b->name) == 0) return refuse_taken(of, (int)j, "name", a->name);
      if (a->canonical_id && b->canonical_id && strcmp(a->canonical_id, b->canonical_id) == 0)
        return refuse_taken(of, (int)j, "canonical_id", a->canonical_id);
    }
  }
  return 0;
}

static int check_cipher_keys(struct raw *raw, const struct config *s) {
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    const struct subject of = {raw, SECTION_CIPHER_KEYS, (int)i};
    const struct config_cipher_key *k = &s->encryption.keys[i];
    for (unsigned j = 0; j < i; j++) {
      const struct config_cipher_key *before = &s->encryption.keys[j];
      if (strcmp(k->name, before->name) == 0) return refuse_taken(of, (int)j, "name", k->name);
      if (memcmp(k->key, before->key, sizeof k->key) == 0)
        return refuse(of, "file", "%s: the same key as \"%s\" (line %d)", k->file, before->name,
                      before->line);
    }
  }
  return 0;
}

static int fill_self(struct subject of, struct config *s) {
  const struct config_host *found = s->server.host ? nullptr
                                    : s->host_count == 1 || of.raw->any_host
                                        ? s->hosts
                                        : config_host_of_machine(s, s->server.state_dir);
  if (found) {
    s->server.host = alloc_checked(strdup(found->id));
    return 0;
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
    return refuse(of, "host",
                  "is missing (one of %s; or KOFN_SERVER_HOST), and this machine's hostname "
                  "and addresses do not identify the host",
                  known);
  }
  return refuse(of, "host", "\"%s\" is not one of the hosts (%s)", s->server.host, known);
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
  if (v6 && !loopback &&
      !raw_get(&raw->singles[SECTION_SERVER], SECTION_SERVER, "s3_listen")->text) {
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
  return refuse((struct subject){raw, SECTION_CLUSTER, -1}, "secret",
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

static int check_tls_listen(struct subject of, const struct config *s) {
  const char *const others[][2] = {{"s3_listen", s->server.s3_listen},
                                   {"admin_listen", s->server.admin_listen},
                                   {"peer_listen", s->host_count > 1 ? s->server.peer_listen : ""}};
  if (!s->server.s3_tls_listen) return 0;
  if (s->server.tls_count == 0)
    return refuse(of, "s3_tls_listen", "needs a certificate in server.tls");
  for (size_t i = 0; i < ARRAY_LEN(others); i++) {
    if (listeners_clash(s->server.s3_tls_listen, others[i][1]))
      return refuse(of, "s3_tls_listen", "the port is taken by server.%s (%s)", others[i][0],
                    others[i][1]);
  }
  return 0;
}

/* Tools that rewrite YAML turn off into false. */
static bool is_off(const char *text) {
  bool on;
  return text && value_parse_bool(text, &on) == 0 && !on;
}

static int check_console(struct subject of, struct config *s) {
  if (is_off(s->server.console_listen)) {
    free(s->server.console_listen);
    s->server.console_listen = alloc_checked(strdup("off"));
  }
  const char *address = s->server.console_listen, *share = s->server.console_share_url;
  struct url url;
  uint16_t port = 0;
  if (strcmp(address, "off") != 0 &&
      (config_parse_address(address, url.address, &port) < 0 || !port))
    return refuse(of, "console_listen",
                  "must be an address such as " CONFIG_CONSOLE_LISTEN ", or off");
  if (share && (url_parse(share, &url) || strcmp(url.target, "/") != 0))
    return refuse(of, "console_share_url",
                  "must be a URL without a path, such as https://s3.example.org");
  return 0;
}

static int check_access_log(struct subject of, struct config *s) {
  const char *to = s->server.access_log, *format = s->server.access_log_format;
  if (is_off(to))
    free(TAKE(s->server.access_log));
  else if (to && to[0] != '/' && strcmp(to, "stderr") != 0)
    return refuse(of, "access_log", "must be an absolute path, stderr or off");
  if (strcmp(format, "text") == 0 || strcmp(format, "json") == 0) return 0;
  return refuse(of, "access_log_format", "must be text or json");
}

static int check_webhook(struct subject of, const struct config *s) {
  const struct config_webhook *hook = &s->webhooks[of.index];
  struct url url;
  const char *fault = url_parse(hook->url, &url);
  if (fault) return refuse(of, "url", "%s", fault);
  if (hook->ca_file && !url.https) return refuse(of, "ca_file", "needs an https URL");
  if (strcmp(hook->format, "s3") != 0 && strcmp(hook->format, "minio") != 0)
    return refuse(of, "format", "must be s3 or minio");
  return 0;
}

static int check_remote(struct subject of, const struct config *s) {
  const struct config_remote *remote = &s->remotes[of.index];
  struct url url;
  const char *fault = url_parse(remote->url, &url);
  if (strchr(remote->url, '@')) fault = "must not hold a key; use access_key and secret_key";
  if (!fault && strcmp(url.target, "/") != 0) fault = "must have no path; rules name the bucket";
  if (fault) return refuse(of, "url", "%s", fault);
  if (remote->ca_file && !url.https) return refuse(of, "ca_file", "needs an https URL");
  if (remote->catalog_bucket && !remote->catalog_key)
    return refuse(of, "catalog_bucket", "needs catalog_key or catalog_key_file");
  if (remote->catalog_key && !remote->catalog_bucket)
    return refuse(of, "catalog_bucket", "is missing, though there is a catalog key");
  return 0;
}

static int check_bucket(struct subject of, const struct config *s) {
  static const char *const grants[] = {"none", "download", "upload", "public"};
  const struct config_bucket *b = &s->buckets[of.index];
  bool pool_known = !b->pool, grant_known = false;
  for (unsigned j = 0; !pool_known && j < s->pool_count; j++)
    pool_known = strcmp(b->pool, s->pools[j].name) == 0;
  if (!pool_known) return refuse(of, "pool", "\"%s\" is not one of the pools", b->pool);
  for (size_t j = 0; j < ARRAY_LEN(grants); j++)
    grant_known |= strcmp(b->anonymous, grants[j]) == 0;
  if (!grant_known)
    return refuse(of, "anonymous", "\"%s\" is not none, download, upload or public", b->anonymous);
  return 0;
}

static int check_provider_url(struct subject of, const char *field, const char *text) {
  struct url url;
  const char *fault = text ? url_parse(text, &url) : nullptr;
  return fault ? refuse(of, field, "%s", fault) : 0;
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

static int check_provider(struct subject of, const struct config *s) {
  const struct config_provider *provider = &s->providers[of.index];
  int err = check_provider_url(of, "issuer", provider->issuer);
  if (err == 0) err = check_provider_url(of, "discovery_url", provider->discovery_url);
  if (err == 0) err = check_provider_url(of, "jwks_url", provider->jwks_url);
  return err < 0 ? err : check_provider_rules(of.raw, provider, (unsigned)of.index);
}

static int check_log(struct subject of, struct config *s) {
  const char *audit = s->server.audit_log, *format = s->server.log_format;
  if (is_off(audit))
    free(TAKE(s->server.audit_log));
  else if (audit && audit[0] != '/')
    return refuse(of, "audit_log",
                  "must be an absolute path or off; the audit log always goes to stderr too");
  if (strcmp(format, "text") == 0 || strcmp(format, "json") == 0) return 0;
  return refuse(of, "log_format", "must be text or json");
}

int raw_check_topology(struct raw *raw, struct config *s) {
  int err = check_hosts(raw, s);
  if (err == 0) err = check_list(raw, s, SECTION_POOLS, check_pool);
  return err < 0 ? err : fill_default_pool(raw, s);
}

int raw_check(struct raw *raw, struct config *s) {
  const struct subject server = {raw, SECTION_SERVER, -1};
  int err = raw_check_topology(raw, s);
  if (err == 0) err = check_users(raw, s);
  if (err == 0) err = check_cipher_keys(raw, s);
  if (err == 0) err = fill_self(server, s);
  if (err == 0) err = fill_listeners(raw, s);
  if (err == 0) err = check_secret(raw, s);
  if (err == 0) err = check_access_log(server, s);
  if (err == 0) err = check_console(server, s);
  if (err == 0) err = check_log(server, s);
  if (err == 0) err = check_list(raw, s, SECTION_TLS, nullptr);
  if (err == 0) err = check_tls_listen(server, s);
  if (err == 0) err = check_list(raw, s, SECTION_WEBHOOKS, check_webhook);
  if (err == 0) err = check_list(raw, s, SECTION_REMOTES, check_remote);
  if (err == 0) err = check_list(raw, s, SECTION_OPENID, check_provider);
  if (err == 0) err = check_list(raw, s, SECTION_BUCKETS, check_bucket);
  return err;
}
