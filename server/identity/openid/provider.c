/* provider.c: see provider.h. */
#include "server/identity/openid/provider.h"

#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"

#define PROVIDER_PAUSE_MS 1000 /* from the beginning of one round to that of the next */
#define PROVIDER_GRACE_MS (UINT64_C(24) * 3600 * 1000)

static uint64_t provider_now(const struct provider *p) {
  return env_now_ms(env_uv_env(p->env));
}

static bool keys_usable(const struct provider *p) {
  const uint64_t grace_ms = p->failing ? PROVIDER_GRACE_MS : 0;
  const uint64_t age_max_ms = 2 * p->config->refresh_ms + grace_ms;
  return p->keys && provider_now(p) - p->keys_ms <= age_max_ms;
}

static void round_schedule(struct provider *p) {
  if (p->fetch || p->scheduled) return;
  const uint64_t now_ms = provider_now(p),
                 due_ms = p->round_ms ? p->round_ms + PROVIDER_PAUSE_MS : 0;
  p->scheduled = true;
  env_timer_start(env_uv_env(p->env), &p->pause, due_ms - MIN(due_ms, now_ms));
}

static void round_end(struct provider *p, const char *step, const char *fault) {
  if (fault && !p->stopped)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "openid", "provider %s: %s failed: %s",
                p->config->name, step, fault);
  else if (!fault && p->failing)
    log_info("openid", "provider %s answers again", p->config->name);
  p->failing = fault != NULL;
  fetch_free(TAKE(p->fetch));
  list_foreach_safe(it, &p->waits) {
    struct provider_wait *w = container_of(it, struct provider_wait, link);
    if (w->round > p->rounds && !p->failing) continue;
    list_remove(it);
    p->wait_count--;
    w->done(w);
  }
  if (p->wait_count > 0) round_schedule(p);
}

static void round_get(struct provider *p, fetch_cb cb) {
  const struct fetch_request get = {.url = p->url,
                                    .ca_file = p->config->ca_file,
                                    .token_file = p->config->token_file,
                                    .answer_bytes_max = PROVIDER_ANSWER_BYTES_MAX,
                                    .timeout_ms = p->config->timeout_ms,
                                    .last = true};
  int err = p->stopped ? -ECANCELED : p->fetch ? fetch_start(p->fetch, &get, cb, p) : -ENOMEM;
  if (err < 0) round_end(p, "the request", err_words(err));
}

static void round_keys_came(void *arg, const struct fetch_answer *answer) {
  struct provider *p = arg;
  struct jwks *keys = NULL;
  const char *fault = answer->status == 200 ? jwks_parse(answer->body, &keys) : answer->words;
  if (!fault) {
    jwks_free(p->keys);
    p->keys = keys;
    p->keys_ms = provider_now(p);
  }
  round_end(p, "the request for its keys", fault);
}

static void round_get_keys(struct provider *p) {
  const char *url = p->config->jwks_url ? p->config->jwks_url : p->endpoints.jwks_url;
  snprintf(p->url, sizeof p->url, "%s", url);
  round_get(p, round_keys_came);
}

static void round_discovered(void *arg, const struct fetch_answer *answer) {
  struct provider *p = arg;
  const char *fault = answer->status == 200
                          ? discovery_parse(p->config, answer->body, &p->endpoints)
                          : answer->words;
  if (fault)
    round_end(p, "discovery", fault);
  else
    round_get_keys(p);
}

static void round_begin(struct env_timer *t) {
  struct provider *p = container_of(t, struct provider, pause);
  p->scheduled = false;
  p->rounds++;
  p->round_ms = provider_now(p);
  p->fetch = fetch_new(p->env);
  if (p->config->jwks_url && !p->config->client_id) {
    round_get_keys(p);
    return;
  }
  discovery_url(p->config, p->url);
  round_get(p, round_discovered);
}

void provider_init(struct provider *p, struct env_uv *env, const struct config_provider *config) {
  *p = (struct provider){.config = config, .env = env, .pause.fire = round_begin};
  list_init(&p->waits);
}

void provider_stop(struct provider *p) {
  p->stopped = true;
  if (p->fetch) fetch_cancel(p->fetch);
  if (p->scheduled) env_timer_start(env_uv_env(p->env), &p->pause, 0);
}

bool provider_busy(const struct provider *p) {
  return p->fetch || p->scheduled || p->exchanges > 0;
}

void provider_close(struct provider *p) {
  assert(!provider_busy(p));
  jwks_free(TAKE(p->keys));
}

const struct jwks *provider_keys(struct provider *p) {
  if (!keys_usable(p)) return NULL;
  if (!p->stopped && provider_now(p) - p->keys_ms > p->config->refresh_ms) round_schedule(p);
  return p->keys;
}

int provider_wait(struct provider *p, struct provider_wait *w) {
  if (p->stopped || p->wait_count == PROVIDER_WAITS_MAX) return ERR_SLOW_DOWN;
  w->round = p->rounds + (!p->fetch || keys_usable(p));
  list_push_back(&p->waits, &w->link);
  p->wait_count++;
  round_schedule(p);
  return 0;
}
