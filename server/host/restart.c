/* restart.c: see restart.h. */
#include "server/host/restart.h"

#include "config/config.h"
#include "server/host/reload.h"
#include "server/identity/users_record.h"
#include "server/json/member.h"
#include "server/keys/retire.h"

#define ASK_MS 2000
#define POLL_MS 5
#define URLS_PREFIX "remotes/" /* and the host's id, in users_set: {NAME: URL} */

_waits_ void restart_await_hosts(const struct worker *w, uint64_t timeout_ms) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + timeout_ms;
  for (unsigned h = 0; h < w->objects.map->host_count; h++)
    while (w->peer_hosts[h] && !w->objects.map->hosts[h].gone &&
           !peer_host_connected(w->peer_hosts[h]) && !peer_host_away(w->peer_hosts[h]))
      if (env_now_ms(fiber_env()) >= deadline_ms || fiber_sleep(POLL_MS) < 0) return;
}

struct key_poll restart_judge_keys(const struct config *s, const json_t *summaries) {
  struct key_poll poll = {0};
  for (size_t h = 0; h < json_array_size(summaries); h++) {
    const json_t *summary = json_array_get(summaries, h);
    const json_t *held = json_object_get(json_object_get(summary, "keys"), "fingerprints");
    if (!held) continue;
    poll.has_keyless_host |= json_object_size(held) == 0;
    for (unsigned i = 0; i < s->encryption.key_count; i++)
      poll.lacked[i] |= !json_object_get(held, key_fingerprint_of(s->encryption.keys[i].key).hex);
  }
  return poll;
}

bool worker_reaches(const struct worker *w, unsigned host) {
  return w->peer_hosts[host] && peer_host_connected(w->peer_hosts[host]) &&
         !w->objects.map->hosts[host].gone;
}

/* Returns the fingerprints of another host's keys, or NULL if it does not tell them. */
static _waits_ json_t *keys_ask(struct worker *w, unsigned host) {
  json_auto_t *summary = worker_reaches(w, host) ? reload_ask_summary(w, host, ASK_MS) : nullptr;
  return json_incref(json_object_get(json_object_get(summary, "keys"), "fingerprints"));
}

_waits_ struct plaintext_rule restart_find_key_holder(struct key_keeper *k) {
  struct worker *w = container_of(k->s3, struct worker, s3);
  struct plaintext_rule rule = {PLAINTEXT_KEY_LOST};
  restart_await_hosts(w, RESTART_CONNECT_MS);
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    if (h == w->objects.map->self || w->objects.map->hosts[h].gone) continue;
    json_auto_t *held = keys_ask(w, h);
    bool holds = false;
    for (unsigned i = 0; i < k->record.count; i++)
      holds |= json_object_get(held, k->record.entries[i].fingerprint.hex) != nullptr;
    if (held && !holds) continue;
    rule.finding = holds ? PLAINTEXT_KEY_ELSEWHERE : PLAINTEXT_HOST_SILENT;
    snprintf(rule.host, sizeof rule.host, "%s", w->objects.map->hosts[h].id);
    if (holds) break;
  }
  return rule;
}

/* A start takes the secrets of the file at once, which is the step that a rotation waits with. */
static _waits_ bool secret_would_be_refused(struct worker *w) {
  json_auto_t *own = reload_ask_summary(w, w->objects.map->self, ASK_MS);
  return flag_of(own, "waiting_secret");
}

static bool holds_all(const json_t *held, const struct config *s) {
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (!json_object_get(held, key_fingerprint_of(s->encryption.keys[i].key).hex)) return false;
  return true;
}

_waits_ json_t *restart_obstacle(struct worker *w) {
  if (secret_would_be_refused(w))
    return alloc_checked(json_string(
        "the other hosts would refuse this one after a restart, because its change of the cluster "
        "secret is unfinished; give all hosts the new secret, and run `kofn reload` on each"));
  json_auto_t *held = json_object();
  bool alone = true;
  for (unsigned h = 0; h < w->objects.map->host_count && !holds_all(held, w->config); h++) {
    alone &= !worker_reaches(w, h);
    json_auto_t *told = keys_ask(w, h);
    if (told) json_object_update(held, told);
  }
  struct key_message why;
  if (alone || holds_all(held, w->config) || key_stop_check(&w->s3, held, &why) == 0)
    return nullptr;
  return alloc_checked(json_string_nocheck(why.text));
}

struct stored_urls {
  char key[sizeof URLS_PREFIX + CONFIG_NAME_BYTES_MAX];
  struct doc_copy doc;
  json_t *urls;
};

static void stored_urls_free(struct stored_urls *s) {
  doc_copy_free(&s->doc);
  json_decref(s->urls);
}

static _waits_ int stored_urls_read(struct worker *w, struct stored_urls *s) {
  const struct cluster_map *map = w->objects.map;
  snprintf(s->key, sizeof s->key, URLS_PREFIX "%.*s", (int)CONFIG_NAME_BYTES_MAX,
           map->hosts[map->self].id);
  const int err = await_doc_read(&w->objects, &users_set, slice_str(s->key), &s->doc);
  if (err == 0) s->urls = json_loadb((const char *)s->doc.text.data, s->doc.text.len, 0, nullptr);
  return err == ERR_NO_SUCH_KEY ? 0 : err;
}

_waits_ int restart_compare_urls(struct worker *w, json_t *names) {
  _cleanup_(stored_urls_free) struct stored_urls stored = {""};
  const int err = stored_urls_read(w, &stored);
  for (unsigned i = 0; stored.urls && i < w->config->remote_count; i++) {
    const struct config_remote *remote = &w->config->remotes[i];
    const char *before = json_string_value(json_object_get(stored.urls, remote->name));
    if (!before || strcmp(before, remote->url) != 0)
      json_array_append_new(names, json_string(remote->name));
  }
  return err;
}

_waits_ int restart_store_urls(struct worker *w) {
  _cleanup_(stored_urls_free) struct stored_urls stored = {""};
  const int err = stored_urls_read(w, &stored);
  json_auto_t *urls = json_object();
  for (unsigned i = 0; i < w->config->remote_count; i++)
    json_object_set_new(urls, w->config->remotes[i].name, json_string(w->config->remotes[i].url));
  if (err < 0 || json_equal(urls, stored.urls)) return err;
  _cleanup_free_ char *text = alloc_checked(json_dumps(urls, JSON_COMPACT));
  return await_doc_write(&w->objects, &users_set, slice_str(stored.key), slice_str(text),
                         stored.doc.etag);
}
