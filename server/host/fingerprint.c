/* fingerprint.c: see fingerprint.h. The schema drives it, so a new field needs nothing here. */
#include "server/host/fingerprint.h"

#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/schema.h"
#include "server/host/live.h"
#include "server/identity/users.h"

#define HASH_BYTES 16
#define LABEL_BYTES (CONFIG_PATH_BYTES_MAX + 64)
#define CA_BYTES_MAX (8u << 20)

struct hash {
  uint8_t sum[SHA256_LEN];
  bool shared, without_secrets;
};

static void hash_add(struct hash *h, struct slice bytes) {
  const struct hash before = *h;
  hmac_sha256(slice_of(before.sum, sizeof before.sum), bytes.len ? bytes : SLICE_LIT(""), h->sum);
}

static struct hash hash_keyed(struct slice secret) {
  struct hash h = {"kofn configuration", true};
  hash_add(&h, secret);
  return h;
}

static json_t *hash_end(struct hash h) {
  char hex[2 * HASH_BYTES + 1];
  hash_add(&h, SLICE_LIT("end"));
  hex_encode(h.sum, HASH_BYTES, hex);
  return json_string(hex);
}

static void hash_store(struct hash h, json_t *out, const char *kind, const char *name) {
  char label[LABEL_BYTES];
  snprintf(label, sizeof label, "%s%s", kind, name);
  json_object_set_new(out, label, hash_end(h));
}

/* A field that is unset or has its default adds nothing, so that a later release may have more. */
static void hash_field(struct hash *h, const struct field *f, const void *base) {
  size_t len = 0;
  if (f->type == FIELD_LIST || f->type == FIELD_SECRET_FILE) return;
  if (f->type == FIELD_SECRET && h->without_secrets) return;
  if (f->type == FIELD_PATH && h->shared) return;
  _cleanup_free_ char *text = field_text(f, base, &len);
  if (len == 0 || (f->def && strcmp(text, f->def) == 0)) return;
  hash_add(h, slice_str(f->name));
  hash_add(h, slice_of(text, len));
  explicit_bzero(text, len);
}

static struct hash hash_item(struct hash h, enum section section, const void *base) {
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(section, i)); i++) hash_field(&h, f, base);
  return h;
}

static struct hash hash_ca(struct hash h, const char *path) {
  _cleanup_free_ char *text = nullptr;
  size_t len;
  if (!h.shared && path && value_read_file(path, CA_BYTES_MAX, &text, &len) == 0)
    hash_add(&h, slice_of(text, len));
  return h;
}

static json_t *reloadable(const struct config *s, const struct hash seed) {
  json_t *out = json_object();
  for (unsigned i = 0; i < s->remote_count; i++) {
    const struct config_remote *r = &s->remotes[i];
    const struct hash h = hash_item(seed, SECTION_REMOTES, r);
    hash_store(hash_ca(h, r->ca_file), out, LABEL_REMOTE, r->name);
  }
  for (unsigned i = 0; i < s->webhook_count; i++) {
    const struct config_webhook *hook = &s->webhooks[i];
    const struct hash h = hash_item(seed, SECTION_WEBHOOKS, hook);
    hash_store(hash_ca(h, hook->ca_file), out, LABEL_WEBHOOK, hook->name);
  }
  for (unsigned i = 0; i < s->provider_count; i++) {
    const struct config_provider *p = &s->providers[i];
    struct hash h = hash_item(seed, SECTION_OPENID, p);
    for (unsigned j = 0; j < p->rule_count; j++)
      h = hash_item(h, SECTION_CLAIM_RULES, &p->rules[j]);
    hash_store(hash_ca(h, p->ca_file), out, LABEL_PROVIDER, p->name);
  }
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    const struct config_cipher_key *key = &s->encryption.keys[i];
    struct hash h = hash_item(seed, SECTION_CIPHER_KEYS, key);
    hash_add(&h, slice_of(key->key, sizeof key->key));
    hash_store(h, out, LABEL_KEY, key->name);
    if (i == 0) hash_store(h, out, "the default encryption key", "");
  }
  /* A host of 0.5.0 reports a difference if this item is missing. */
  hash_store(seed, out, "encryption.automatic", "");
  return out;
}

static void field_store(struct hash h, json_t *out, const struct field *f, const struct config *s) {
  char path[SCHEMA_PATH_BYTES_MAX];
  place_path(&(struct place){.section = f->section, .index = -1, .field = f->name}, path);
  hash_field(&h, f, s);
  hash_store(h, out, path, "");
}

json_t *fingerprints_reloadable(const struct config *s) {
  json_t *out = reloadable(s, (struct hash){0});
  for (const struct field *f = schema_fields; f < schema_fields + schema_field_count; f++)
    if (s->file && live_has_field(f)) field_store((struct hash){0}, out, f, s);
  return out;
}

json_t *fingerprints_shared(const struct config *s, struct slice secret) {
  return reloadable(s, hash_keyed(secret));
}

json_t *fingerprint_secret(struct slice secret) {
  return hash_end(hash_keyed(secret));
}

static void hash_pair(struct hash *h, const struct users *users, const char *access_key,
                      const char *first_secret) {
  hash_add(h, slice_str(access_key));
  hash_add(h, slice_str(users ? users_configured_secret(users, access_key) : first_secret));
}

json_t *fingerprints_users(const struct config *s, const struct users *users, struct slice secret) {
  json_t *out = json_object();
  struct hash others = hash_keyed(secret);
  for (unsigned i = 0; i < s->user_count; i++) {
    const struct config_user *u = &s->users[i];
    struct hash h = hash_keyed(secret);
    hash_pair(&h, users, u->access_key, u->secret_key);
    for (unsigned j = 0; j < u->key_count; j++)
      hash_pair(&h, users, u->keys[j].access_key, u->keys[j].secret_key);
    if (strcmp(u->name, S3_ROOT_NAME) == 0) {
      hash_store(h, out, "root's credentials", "");
      continue;
    }
    /* The order of the users does not matter. */
    for (size_t j = 0; j < sizeof h.sum; j++) others.sum[j] ^= h.sum[j];
    hash_store(others, out, "other users' credentials", "");
  }
  return out;
}

/* ---- what a reload does not apply ---- */

static void text_store(const char *text, json_t *out, const char *kind, const char *name) {
  struct hash h = {0};
  hash_add(&h, slice_str(text));
  hash_store(h, out, kind, name);
}

json_t *fingerprints_fixed(const struct config *s) {
  json_t *out = json_object();
  for (const struct field *f = schema_fields; f < schema_fields + schema_field_count; f++) {
    struct hash h = {.without_secrets = f->section == SECTION_CLUSTER};
    if (schema_sections[f->section].is_list || f->section == SECTION_ENCRYPTION ||
        topology_has_field(f) || live_has_field(f) || (!s->file && f->type != FIELD_SECRET))
      continue;
    if (field_is_cluster_secret(f) && s->cluster.secret_len) hash_add(&h, SLICE_LIT("set"));
    field_store(h, out, f, s);
  }
  struct hash users = {.without_secrets = true}, tls = {0}, buckets = {0};
  for (unsigned i = 0; i < s->user_count; i++) {
    users = hash_item(users, SECTION_USERS, &s->users[i]);
    for (unsigned j = 0; j < s->users[i].key_count; j++)
      users = hash_item(users, SECTION_USER_KEYS, &s->users[i].keys[j]);
  }
  hash_store(users, out, "users", "");
  if (!s->file) return out;
  for (unsigned i = 0; i < s->server.tls_count; i++)
    tls = hash_item(tls, SECTION_TLS, &s->server.tls[i]);
  hash_store(tls, out, "server.tls", "");
  for (unsigned i = 0; i < s->bucket_count; i++)
    buckets = hash_item(buckets, SECTION_BUCKETS, &s->buckets[i]);
  hash_store(buckets, out, "buckets", "");
  const struct config_host *self = config_self(s);
  if (self) text_store(self->address, out, "its address", "");
  for (unsigned i = 0; self && i < self->drive_count; i++) {
    text_store(self->drives[i].path, out, "the path of drive ", self->drives[i].name);
    text_store(self->drives[i].index_path, out, "the index_path of drive ", self->drives[i].name);
  }
  return out;
}

json_t *fingerprint_topology(const struct config *s) {
  struct hash h = {.shared = true};
  if (!s->file) return hash_end(h);
  for (const struct field *f = schema_fields; f < schema_fields + schema_field_count; f++)
    if (topology_has_field(f)) hash_field(&h, f, s);
  for (unsigned i = 0; i < s->host_count; i++) {
    h = hash_item(h, SECTION_HOSTS, &s->hosts[i]);
    for (unsigned j = 0; j < s->hosts[i].drive_count; j++)
      h = hash_item(h, SECTION_HOST_DRIVES, &s->hosts[i].drives[j]);
  }
  for (unsigned i = 0; i < s->pool_count; i++) {
    h = hash_item(h, SECTION_POOLS, &s->pools[i]);
    for (unsigned j = 0; j < s->pools[i].drive_count; j++)
      hash_add(&h, slice_str(s->pools[i].drives[j]));
  }
  return hash_end(h);
}

/* ---- comparing ---- */

bool fingerprints_same_item(const json_t *a, const json_t *b, const char *kind, const char *name) {
  char label[LABEL_BYTES];
  snprintf(label, sizeof label, "%s%s", kind, name);
  return json_equal(json_object_get(a, label), json_object_get(b, label));
}

static json_t *hashes_of(json_t *all, const char *kind) {
  json_t *list = json_array(), *hash;
  const char *label;
  json_object_foreach(all, label, hash) {
    if (strncmp(label, kind, strlen(kind)) == 0) json_array_append(list, hash);
  }
  return list;
}

bool fingerprints_same_list(json_t *a, json_t *b, const char *kind) {
  json_auto_t *of_a = hashes_of(a, kind);
  json_auto_t *of_b = hashes_of(b, kind);
  return json_equal(of_a, of_b);
}

struct label_list labels_join(const json_t *labels) {
  struct label_list list = {""};
  size_t i, len = 0;
  const json_t *label;
  json_array_foreach(labels, i, label) {
    if (len > sizeof list.text / 2) {
      snprintf(list.text + len, sizeof list.text - len, " and %zu more",
               json_array_size(labels) - i);
      break;
    }
    len += (size_t)snprintf(list.text + len, sizeof list.text - len, "%s%.200s", i ? ", " : "",
                            json_is_string(label) ? json_string_value(label) : "");
  }
  return list;
}
