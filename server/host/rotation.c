/* rotation.c: changes the secrets at a reload (see reload.h). */
#include "config/config.h"
#include "config/trim.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/identity/sts/tokens.h"
#include "server/identity/users.h"
#include "server/managed/serve.h"

#define LABEL_SECRET "cluster.secret"
#define LABEL_SECOND "cluster.second_secret"

struct secret_pair {
  struct secret_pair *older;
  struct hello_secrets slices;
  char secret[CONFIG_SECRET_BYTES_MAX + 1], second[CONFIG_SECRET_BYTES_MAX + 1];
};

static bool secrets_equal(struct hello_secrets a, struct hello_secrets b) {
  return slice_eq(a.secret, b.secret) && slice_eq(a.second_secret, b.second_secret);
}

/* Only a restart gives a host its first secret, or takes its last one away. */
static struct hello_secrets secrets_wanted(const struct rotation *r, const struct config *s) {
  const bool reloads = r->wanted && r->wanted->cluster.secret_len && s->cluster.secret_len;
  return secrets_of(reloads ? r->wanted : s);
}

static bool summary_has(const json_t *summary, const char *member, struct slice secret) {
  json_auto_t *mark = fingerprint_secret(secret);
  return json_equal(mark, json_object_get(summary, member));
}

static void append_changed(json_t *labels, json_t *before, json_t *after) {
  json_auto_t *diff = members_diff(before, after);
  json_array_extend(labels, json_object_get(diff, "changed"));
}

/* ---- a new configuration ---- */

static int padding_check(struct slice secret, const char *what, const char *whose,
                         struct config_error *e) {
  bool at_end;
  const char *found = trim_finds(secret, &at_end);
  if (!found) return 0;
  return config_refuse(e, "the new %s%s %s with %s, which would count as part of it; remove that",
                       what, whose, at_end ? "ends" : "begins", found);
}

/* A padded secret that is in use stays valid, because clients and hosts have agreed on it. */
int rotation_check(const struct worker *w, const struct config *loaded,
                   struct config_error *ret_error) {
  const struct hello_secrets now = secrets_of(w->config), next = secrets_of(loaded);
  const struct slice secrets[] = {next.secret, next.second_secret};
  int err = 0;
  for (size_t i = 0; err == 0 && i < ARRAY_LEN(secrets); i++)
    if (!slice_eq(secrets[i], now.secret) && !slice_eq(secrets[i], now.second_secret))
      err = padding_check(secrets[i], i ? LABEL_SECOND : LABEL_SECRET, "", ret_error);
  for (unsigned i = 0; i < loaded->user_count; i++) {
    const struct config_user *u = &loaded->users[i];
    for (unsigned k = 0; err == 0 && k <= u->key_count; k++) {
      const char *key = k ? u->keys[k - 1].access_key : u->access_key;
      const char *secret = k ? u->keys[k - 1].secret_key : u->secret_key;
      const char *old = users_configured_secret(w->users, key);
      if (old && strcmp(old, secret) != 0)
        err = padding_check(slice_str(secret), "secret_key of access key ", key, ret_error);
    }
  }
  return err;
}

json_t *rotation_begin(struct rotation *r, struct worker *w, const struct config *loaded) {
  json_t *labels = json_array();
  const struct hello_secrets before = secrets_wanted(r, w->config);
  struct config *former = r->wanted;
  r->wanted = config_pin(loaded);
  const struct hello_secrets after = secrets_wanted(r, w->config);
  if (!slice_eq(before.secret, after.secret))
    json_array_append_new(labels, json_string(LABEL_SECRET));
  if (!slice_eq(before.second_secret, after.second_secret))
    json_array_append_new(labels, json_string(LABEL_SECOND));
  config_unpin(&former);

  json_auto_t *old_users = fingerprints_users(w->config, w->users, after.secret);
  users_reload_secrets(w->users, loaded);
  json_auto_t *new_users = fingerprints_users(w->config, w->users, after.secret);
  append_changed(labels, old_users, new_users);
  return labels;
}

/* ---- the steps ---- */

bool rotation_is_pending(const struct rotation *r, const struct config *s) {
  return !secrets_equal(secrets_of(s), secrets_wanted(r, s));
}

static bool step_is_safe(struct hello_secrets now, struct hello_secrets next,
                         const json_t *summaries) {
  const json_t *host;
  for (size_t i = 0; (host = json_array_get(summaries, i)); i++) {
    if (summary_has(host, "secret", next.secret)) continue;
    const bool accepts_us =
        slice_eq(now.secret, next.secret) || summary_has(host, "second_secret", next.secret);
    if (!accepts_us || !summary_has(host, "secret", next.second_secret)) return false;
  }
  return true;
}

static void step_take(struct rotation *r, struct worker *w, struct hello_secrets next) {
  struct secret_pair *p = xcalloc(1, sizeof *p);
  if (next.secret.len) memcpy(p->secret, next.secret.data, next.secret.len);
  if (next.second_secret.len) memcpy(p->second, next.second_secret.data, next.second_secret.len);
  p->slices = (struct hello_secrets){slice_of(p->secret, next.secret.len),
                                     slice_of(p->second, next.second_secret.len)};
  p->older = r->pairs;
  r->pairs = p;
  __atomic_store_n(&cluster_policy(w->host->cluster)->reloaded, &p->slices, __ATOMIC_RELEASE);
}

/* A host has room for a third secret only once all hosts connect with the same one of the other
 * two. They choose the one that all accept, or else the one that sorts first. */
static bool should_swap(struct hello_secrets now, const json_t *summaries) {
  bool second_is_used = false, first_is_refused = false;
  const json_t *host;
  for (size_t i = 0; (host = json_array_get(summaries, i)); i++) {
    if (!summary_has(host, "secret", now.second_secret)) continue;
    second_is_used = true;
    if (!summary_has(host, "second_secret", now.secret)) first_is_refused = true;
  }
  return second_is_used && (first_is_refused || slice_cmp(now.second_secret, now.secret) < 0);
}

bool rotation_step(struct rotation *r, struct worker *w, const json_t *summaries) {
  const struct hello_secrets now = secrets_of(w->config), wanted = secrets_wanted(r, w->config);
  struct hello_secrets steps[4] = {wanted};
  size_t count = 1;
  if (!slice_eq(now.secret, wanted.secret)) {
    steps[count++] = (struct hello_secrets){wanted.secret, now.secret};
    steps[count++] = (struct hello_secrets){now.secret, wanted.secret};
    if (should_swap(now, summaries))
      steps[count++] = (struct hello_secrets){now.second_secret, now.secret};
  }
  for (size_t i = 0; i < count && !secrets_equal(now, steps[i]); i++) {
    if (!step_is_safe(now, steps[i], summaries)) continue;
    step_take(r, w, steps[i]);
    return true;
  }
  return false;
}

void rotation_switch(const struct rotation *r, struct worker *w) {
  struct secret_pair *p = r->pairs;
  if (r->wanted) users_reload_secrets(w->users, r->wanted);
  if (!p) return;
  memcpy(w->config->cluster.secret, p->secret, sizeof w->config->cluster.secret);
  w->config->cluster.secret_len = p->slices.secret.len;
  w->config->cluster.second_secret = p->second[0] ? p->second : nullptr;
  tokens_reload_secrets(w->s3.tokens);
}

void rotation_close(struct rotation *r) {
  config_unpin(&r->wanted);
  for (struct secret_pair *p; (p = r->pairs);) {
    r->pairs = p->older;
    explicit_bzero(p, sizeof *p);
    free(p);
  }
}

/* ---- what hosts tell each other ---- */

json_t *rotation_summary(const struct rotation *r, const struct config *s,
                         const struct users *users) {
  const struct hello_secrets now = secrets_of(s);
  return json_pack("{s:o, s:o, s:b}", "second_secret", fingerprint_secret(now.second_secret),
                   "users", fingerprints_users(s, users, now.secret), "waiting_secret",
                   rotation_is_pending(r, s));
}

void rotation_differences(const struct worker *w, const json_t *summary, json_t *labels) {
  const struct hello_secrets now = secrets_of(w->config);
  const bool same = summary_has(summary, "secret", now.secret);
  if (!same)
    json_array_append_new(labels, json_string(LABEL_SECRET));
  else if (!summary_has(summary, "second_secret", now.second_secret))
    json_array_append_new(labels, json_string("the accepted cluster secrets"));
  if (!same && !summary_has(summary, "secret", now.second_secret)) return;
  json_auto_t *ours =
      fingerprints_users(w->config, w->users, same ? now.secret : now.second_secret);
  append_changed(labels, ours, json_object_get(summary, "users"));
}
