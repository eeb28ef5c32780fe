/* restart.c: see restart.h. */
#include "server/host/restart.h"

#include "config/config.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/identity/users_record.h"

#define CONNECT_MS 2000
#define POLL_MS 5
#define URLS_PREFIX "remotes/" /* and the host's id, in users_set: {NAME: URL} */

_waits_ void restart_await_hosts(const struct worker *w) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + CONNECT_MS;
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
    json_auto_t *expected = reload_expected_items(s, summary);
    bool has_any = json_object_size(held) > 0;
    for (unsigned i = 0; i < s->encryption.key_count; i++) {
      const struct config_cipher_key *key = &s->encryption.keys[i];
      const bool holds = json_object_get(held, key_fingerprint_of(key->key).hex) != NULL;
      /* 0.4.0 tells its keys only as items, and earlier releases not at all. */
      const bool differs =
          expected && !fingerprints_same_item(expected, json_object_get(summary, "items"),
                                              LABEL_KEY, key->name);
      poll.lacked[i] |= held ? !holds : differs;
      has_any |= !held && !differs;
    }
    poll.has_keyless_host |= !has_any;
  }
  return poll;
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
  if (err == 0) s->urls = json_loadb((const char *)s->doc.text.data, s->doc.text.len, 0, NULL);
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
  if (object_layer_level(&w->objects) < LEVEL_SECRETS) return ERR_UNAVAILABLE;
  const int err = stored_urls_read(w, &stored);
  json_auto_t *urls = json_object();
  for (unsigned i = 0; i < w->config->remote_count; i++)
    json_object_set_new(urls, w->config->remotes[i].name, json_string(w->config->remotes[i].url));
  if (err < 0 || json_equal(urls, stored.urls)) return err;
  _cleanup_free_ char *text = alloc_checked(json_dumps(urls, JSON_COMPACT));
  return await_doc_write(&w->objects, &users_set, slice_str(stored.key), slice_str(text),
                         stored.doc.etag);
}
