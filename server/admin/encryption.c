/* encryption.c: the routes that count what needs each encryption key, and that move a key. */
#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/keys/retire.h"

#define ASK_MS 5000

static const char *key_state(const struct key_keeper *k, const struct key_entry *e) {
  const struct config *s = k->s3->config;
  const struct config_cipher_key *key = key_configured(s, e->fingerprint.hex);
  if (!key) return known_keys_opens(&k->record, s, e->fingerprint.hex) ? "retired" : "missing";
  const enum key_verdict verdict = cipher_key_verdict(key->key);
  if (verdict != KEY_ACCEPTED) return verdict == KEY_CHANGED ? "changed" : "unchecked";
  if (key == s3_sse_key_find(s, SLICE_LIT(""))) return "current";
  return e->wrapper.hex[0] ? "moved" : "available";
}

/* An incomplete count that has found nothing knows nothing. */
static json_t *number_json(const struct key_count *c, uint64_t number) {
  return number || c->complete ? json_integer((json_int_t)number) : json_null();
}

static json_t *key_json(const struct key_keeper *k, const struct key_entry *e) {
  const struct key_count *c = k->count;
  const char *state = key_state(k, e);
  struct key_use use = {0};
  key_count_add(c, e->fingerprint.hex, e->name, &use);
  if (strcmp(state, "current") == 0) key_count_add(c, nullptr, "", &use);
  json_t *buckets = json_object_get(c->buckets, e->fingerprint.hex);
  return json_pack("{s:s, s:s, s:s, s:s?, s:o, s:o, s:o, s:o, s:o}", "name", e->name, "fingerprint",
                   e->fingerprint.hex, "state", state, "moved_to",
                   e->wrapper.hex[0] ? known_keys_outermost(&k->record, e)->name : nullptr,
                   "versions", number_json(c, use.versions), "uploads", number_json(c, use.uploads),
                   "defaults", number_json(c, use.defaults), "secrets", number_json(c, use.secrets),
                   "buckets", buckets ? json_incref(buckets) : json_object());
}

static void key_append(const struct key_keeper *k, json_t *keys, const char *name,
                       struct key_fingerprint fingerprint) {
  for (size_t i = 0; i < json_array_size(keys); i++)
    if (strcmp(text_of(json_array_get(keys, i), "fingerprint"), fingerprint.hex) == 0) return;
  const struct key_entry *recorded = known_keys_find(&k->record, fingerprint.hex, nullptr);
  struct key_entry e = recorded ? *recorded : (struct key_entry){.fingerprint = fingerprint};
  snprintf(e.name, sizeof e.name, "%s", name);
  json_array_append_new(keys, alloc_checked(key_json(k, &e)));
}

static json_t *count_json(const struct key_keeper *k) {
  const struct config *s = k->s3->config;
  const struct key_count *c = k->count;
  json_t *keys = json_array(), *obstacle = nullptr;
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    key_append(k, keys, s->encryption.keys[i].name, key_fingerprint_of(s->encryption.keys[i].key));
  for (unsigned i = 0; i < k->record.count; i++)
    key_append(k, keys, k->record.entries[i].name, k->record.entries[i].fingerprint);
  for (unsigned i = 0; i < c->use_count; i++)
    key_append(k, keys, c->uses[i].name, c->uses[i].fingerprint);
  if (c->err < 0)
    obstacle = c->failed_bucket[0]
                   ? admin_words("bucket %s: %s", c->failed_bucket, err_words(c->err))
                   : admin_text(err_words(c->err));
  return json_pack("{s:b, s:I, s:b, s:o?, s:o}", "running", false, "read", (json_int_t)c->rows_read,
                   "complete", c->complete, "obstacle", obstacle, "keys", keys);
}

_waits_ struct admin_reply admin_encryption_count(struct worker *w, struct http_request *req) {
  struct key_keeper *k = reload_key_keeper(w->host);
  if (!k) return admin_error(503, ERR_SHUTDOWN);
  const int err = req->method == HTTP_M_POST ? key_keeper_count(k) : 0;
  if (err < 0) return admin_error(503, err);
  const struct key_count *c = k->counting ? k->counting : k->count;
  if (!c)
    return admin_message(404, "nothing was counted since the start; run `kofn encryption list`");
  if (k->counting || (!k->count_recorded && k->checker.count && !k->failures))
    return admin_json(200,
                      json_pack("{s:b, s:I}", "running", true, "read", (json_int_t)c->rows_read));
  return admin_json(200, count_json(k));
}

_waits_ struct admin_reply admin_encryption_move(struct worker *w, struct http_request *req) {
  char name[CONFIG_NAME_BYTES_MAX + 2], current[CONFIG_NAME_BYTES_MAX + 1];
  struct key_keeper *k = reload_key_keeper(w->host);
  struct key_message why = {""};
  if (!k) return admin_error(503, ERR_SHUTDOWN);
  if (admin_param_text(req, "key", name, sizeof name) < 0 || !name[0])
    return admin_message(400, "the parameter key is a name from `kofn encryption list`");
  if (!cipher_keys_ready(w->config, true)) key_keeper_settle(k, ASK_MS);
  if (w->config->encryption.key_count == 0)
    return admin_message(409, "this host has no encryption.keys; see `kofn help encryption`");
  snprintf(current, sizeof current, "%s", w->config->encryption.keys[0].name);
  const int host = reload_find_differing_host(w, LABEL_KEY, current, ASK_MS);
  if (host >= 0)
    return admin_message(409,
                         "host %s does not report the key %s; add it there, and run "
                         "`kofn reload`",
                         w->objects.map->hosts[host].id, current);
  const int err = key_move(k, name, &why);
  if (err < 0) return admin_message(err == ERR_REFUSED ? 409 : 503, "%s", why.text);
  return admin_json(200, json_pack("{s:s, s:s, s:b}", "key", name, "moved_to", current, "managed",
                                   w->config->cluster.managed));
}
