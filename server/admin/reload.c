/* reload.c: POST /admin/v1/reload, and what the status says about the hosts' configurations. */
#include "server/host/reload.h"

#include "config/config.h"
#include "config/words.h"
#include "server/admin/handlers.h"
#include "server/host/fingerprint.h"
#include "server/identity/cipher_keys.h"
#include "server/managed/version.h"

static json_t *keys_by_name(const struct config *s) {
  json_t *keys = json_object();
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    const struct config_cipher_key *key = &s->encryption.keys[i];
    json_object_set_new(keys, key->name, json_string(key_fingerprint_of(key->key).hex));
  }
  return keys;
}

/* Adds to "key_problem", which continues a sentence that begins with the host. */
static void warn_of_undropped(json_t *answer, const char *drop_keys, const json_t *before,
                              const struct config *s) {
  json_auto_t *after = keys_by_name(s);
  for (struct slice word; words_next(&drop_keys, &word);) {
    char name[CONFIG_NAME_BYTES_MAX + 2];
    snprintf(name, sizeof name, "%.*s", (int)word.len, (const char *)word.data);
    const json_t *had = json_object_get(before, name), *has = json_object_get(after, name);
    if (had && !json_equal(had, has)) continue;
    const char *others = json_string_value(json_object_get(answer, "key_problem"));
    json_object_set_new(
        answer, "key_problem",
        admin_words("%s%shas dropped nothing for the name %s, because %s", others ? others : "",
                    others ? "; it " : "", name,
                    has ? "that key is still in its configuration" : "it has no such key"));
  }
}

_waits_ struct admin_reply admin_reload(struct worker *w, struct http_request *req) {
  char drop_keys[CONFIG_CIPHER_KEYS_MAX * (CONFIG_NAME_BYTES_MAX + 1) + 1] = "";
  const int err = admin_param(req, "drop_keys", drop_keys, sizeof drop_keys, nullptr);
  if (err < 0 && err != ERR_NOT_FOUND)
    return admin_message(400, "the parameter drop_keys is a comma-separated list of key names");
  struct reload *reload = w->host->fronts.reload;
  json_auto_t *keys_before = keys_by_name(w->config);
  json_auto_t *answer =
      reload ? reload_request(reload, drop_keys, admin_param_is_true(req, "force")) : nullptr;
  if (!answer) return admin_error(503, ERR_SHUTDOWN);
  const char *refusal = json_string_value(json_object_get(answer, "refusal"));
  if (refusal)
    return admin_message(409, "the old configuration stays: %s; after a fix, repeat `kofn reload`",
                         refusal);
  json_object_set_new(answer, "host", json_string(w->objects.map->hosts[w->objects.map->self].id));
  json_object_set_new(answer, "managed", json_boolean(w->config->cluster.managed));
  warn_of_undropped(answer, drop_keys, keys_before, w->config);
  json_t *refused = json_array();
  for (unsigned i = 0; i < w->config->server.tls_count; i++) {
    const struct tls_cert_state state = admin_certificate(w, i);
    if (state.refusal[0]) json_array_append_new(refused, admin_text(state.refusal));
  }
  json_object_set_new(answer, "certificate_refusals", refused);
  return admin_json(200, TAKE(answer));
}

static void warn_of_state(json_t *warnings, const char *host, const json_t *summary) {
  const json_t *restart = json_object_get(summary, "restart");
  const json_t *unscanned = json_object_get(summary, "unscanned");
  const char *key = json_string_value(json_object_get(summary, "waiting_key"));
  const json_t *of_keys = json_object_get(json_object_get(summary, "keys"), "warning");
  if (json_is_string(of_keys))
    json_array_append_new(warnings, admin_words("host %s %s", host, json_string_value(of_keys)));
  if (json_is_true(json_object_get(summary, "refused")))
    json_array_append_new(warnings,
                          admin_words("host %s has refused its new configuration and keeps the old "
                                      "one; its log says why, and so does `kofn reload` there",
                                      host));
  if (json_is_true(json_object_get(summary, "catalog_unapplied")))
    json_array_append_new(warnings, admin_words("host %s has not applied server.catalog_file; its "
                                                "log says why, and `kofn reload` there tries again",
                                                host));
  if (json_array_size(restart))
    json_array_append_new(warnings, admin_words("host %s needs a restart for the change of %s",
                                                host, labels_join(restart).text));
  if (key)
    json_array_append_new(warnings,
                          admin_words("host %s encrypts with the former default key until all "
                                      "hosts report that they have the key %s",
                                      host, key));
  if (flag_of(summary, "waiting_secret") && !text_or_null(summary, "version"))
    json_array_append_new(
        warnings,
        admin_words(
            "host %s keeps the old cluster secret until all hosts have reloaded with the new one",
            host));
  if (json_array_size(unscanned))
    json_array_append_new(
        warnings, admin_words("host %s has yet to start the full scan for a new URL of %s", host,
                              labels_join(unscanned).text));
}

/* Returns true if the host has another source or version of the configuration than this one. */
static bool warn_of_version(json_t *warnings, const struct worker *w, const char *host,
                            const json_t *summary) {
  const char *version = text_or_null(summary, "version"), *own = w->host->managed.id;
  const char *self = w->objects.map->hosts[w->objects.map->self].id;
  json_t *words = nullptr;
  if (flag_of(summary, "outdated"))
    words = admin_words(
        "host %s cannot take the cluster's configuration, and serves no client; its "
        "log says why",
        host);
  else if (!version != !own[0])
    words = admin_words(
        "host %s takes its configuration from its file, but %s from the cluster; run "
        "`kofn config adopt` on %s",
        version ? self : host, version ? host : self, version ? self : host);
  else if (version && strcmp(version, own) != 0)
    words = admin_words(
        "host %s has the configuration of %s, and %s that of %s; the older one is "
        "catching up",
        host, time_iso(version_time(version)).text, self, time_iso(version_time(own)).text);
  return json_array_append_new(warnings, words) == 0;
}

/* Returns the labels in which another host differs from this one, or NULL if that is unknown.
 * `ours` keeps this host's fingerprints under each secret. */
static json_t *differences(const struct worker *w, const json_t *summary, json_t *ours) {
  const char *secret = json_string_value(json_object_get(summary, "secret"));
  if (secret && !json_object_get(ours, secret))
    json_object_set_new(ours, secret, reload_expected_items(w->config, summary));
  json_t *expected = secret ? json_object_get(ours, secret) : nullptr;
  if (!expected) return secret ? json_pack("[s]", "cluster.secret") : nullptr;
  json_auto_t *diff = members_diff(expected, json_object_get(summary, "items"));
  json_t *all = json_array(), *labels;
  const char *verb;
  json_object_foreach(diff, verb, labels) json_array_extend(all, labels);
  rotation_differences(w, summary, all);
  return all;
}

static json_t *notes_of(const json_t *defaults) {
  json_t *notes = json_array();
  if (json_array_size(defaults))
    json_array_append_new(notes,
                          admin_words("MinIO's default password, which is public, is accepted by "
                                      "%s; set another in MINIO_ROOT_PASSWORD or the configuration",
                                      labels_join(defaults).text));
  return notes;
}

static void warn_of_unused_directories(json_t *warnings, const struct worker *w) {
  const struct config_host *self = config_self(w->config);
  const struct cluster_map *map = w->objects.map;
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++)
    if (cluster_map_match_drive(map, map->self, d->name) < 0)
      json_array_append_new(warnings,
                            admin_words("%s is not used; add its directory with `kofn cluster "
                                        "grow`, or start the host without it",
                                        d->path));
}

json_t *admin_configuration(const struct worker *w, const struct health *health) {
  const struct cluster_map *map = health->poll->map;
  json_t *warnings = json_array(), *differs = json_object(), *hosts;
  json_auto_t *hosts_by_labels = json_object();
  json_auto_t *ours = json_object();
  json_auto_t *defaults = json_array();
  const bool rotates = managed_has_old_secret(&w->host->managed);
  const char *text;
  for (unsigned h = 0; h < map->host_count; h++) {
    if (map->hosts[h].gone) continue;
    const struct slice told = health->reports->hosts[h].config_summary;
    json_auto_t *summary = json_loadb((const char *)told.data, told.len, 0, nullptr);
    warn_of_state(warnings, map->hosts[h].id, summary);
    if (json_is_true(json_object_get(summary, "default_password")))
      json_array_append_new(defaults, json_string(map->hosts[h].id));
    const bool warned = summary && warn_of_version(warnings, w, map->hosts[h].id, summary);
    if (h == map->self) continue;
    json_auto_t *labels = differences(w, summary, ours);
    json_object_set(differs, map->hosts[h].id, labels ? labels : json_null());
    const struct label_list list = labels_join(warned || rotates ? nullptr : labels);
    if (list.text[0] && !json_object_get(hosts_by_labels, list.text))
      json_object_set_new(hosts_by_labels, list.text, json_array());
    hosts = json_object_get(hosts_by_labels, list.text);
    if (hosts) json_array_append_new(hosts, json_string(map->hosts[h].id));
  }
  json_object_foreach(hosts_by_labels, text, hosts) {
    json_array_append_new(
        warnings, admin_words("the configuration of %s differs from that of %s in %s; give all "
                              "hosts the same, and run `kofn reload` on each",
                              labels_join(hosts).text, map->hosts[map->self].id, text));
  }
  if (!w->config->file && health->whole) warn_of_unused_directories(warnings, w);
  const bool managed = w->config->cluster.managed;
  if (rotates)
    json_array_append_new(warnings,
                          admin_text("the old cluster secret stays valid until every host has the "
                                     "new one; `kofn config unset cluster.second_secret` ends it "
                                     "now, and a host that is offline then needs `kofn join`"));
  return json_pack("{s:s, s:s*, s:o, s:o, s:o}", "source",
                   managed           ? "cluster"
                   : w->config->file ? "file"
                                     : "variables",
                   "version", managed ? w->host->managed.id : nullptr, "differs", differs,
                   "warnings", warnings, "notes", notes_of(defaults));
}
