/* provider.c: see provider.h. */
#include "server/identity/openid/provider.h"

#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/identity/openid/openid.h"

#define PROVIDER_PAUSE_MS 1000 /* from the beginning of one round to that of the next */
#define PROVIDER_GRACE_MS (UINT64_C(24) * 3600 * 1000)

static _Atomic unsigned all_waiters;

static bool keys_usable(const struct provider *p) {
  const uint64_t grace_ms = p->failing ? PROVIDER_GRACE_MS : 0;
  const uint64_t age_max_ms = 2 * p->config->refresh_ms + grace_ms;
  return p->keys && env_now_ms(p->env) - p->keys_ms <= age_max_ms;
}

static _waits_ bool get(const struct provider *p, const char *url,
                        struct fetch_answer *ret_answer) {
  const struct fetch_request request = {.url = url,
                                        .ca_file = p->config->ca_file,
                                        .token_file = p->config->token_file,
                                        .answer_bytes_max = PROVIDER_ANSWER_BYTES_MAX,
                                        .timeout_ms = p->config->timeout_ms};
  return fetch(nullptr, &request, ret_answer) == 200;
}

static bool step_failed(const struct provider *p, const char *step, const char *fault) {
  if (!fiber_cancelled())
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "openid", "provider %s: %s failed: %s",
                p->config->name, step, fault);
  return false;
}

static _waits_ bool discover(struct provider *p) {
  if (p->config->jwks_url && !p->config->client_id) return true;
  char url[DISCOVERY_URL_BYTES];
  discovery_url(p->config, url);
  _cleanup_(fetch_answer_free) struct fetch_answer a = {0};
  const char *fault =
      get(p, url, &a) ? discovery_parse(p->config, slice_of(a.body.data, a.body.len), &p->endpoints)
                      : a.words;
  return !fault || step_failed(p, "discovery", fault);
}

static _waits_ bool keys_fetch(struct provider *p) {
  const char *url = p->config->jwks_url ? p->config->jwks_url : p->endpoints.jwks_url;
  struct jwks *keys = nullptr;
  _cleanup_(fetch_answer_free) struct fetch_answer a = {0};
  const char *fault =
      get(p, url, &a) ? jwks_parse(slice_of(a.body.data, a.body.len), &keys) : a.words;
  if (fault) return step_failed(p, "the request for its keys", fault);
  jwks_free(p->keys);
  p->keys = keys;
  p->keys_ms = env_now_ms(p->env);
  return true;
}

static _waits_ void rounds_run(struct provider *p) {
  do {
    const uint64_t now_ms = env_now_ms(p->env);
    if (fiber_sleep(p->next_round_ms - MIN(p->next_round_ms, now_ms)) < 0) return;
    p->next_round_ms = env_now_ms(p->env) + PROVIDER_PAUSE_MS;
    p->rounds_begun++;
    const bool ok = discover(p) && keys_fetch(p);
    if (ok && p->failing) log_info("openid", "provider %s answers again", p->config->name);
    p->failing = !ok;
    p->rounds_ended++;
    fiber_cond_broadcast(&p->round_ended);
  } while (!p->failing && p->rounds_ended < p->rounds_wanted);
}

static _waits_ void refresher_main(void *arg) {
  struct provider *p = arg;
  struct openid *owner = openid_ref(p->owner);
  p->refreshing = true;
  rounds_run(p);
  p->refreshing = false;
  openid_unref(&owner);
}

static int refresher_start(struct provider *p) {
  return p->refreshing ? 0 : fiber_start(p->env, nullptr, "openid", refresher_main, p);
}

const struct jwks *provider_keys(struct provider *p) {
  if (!keys_usable(p)) return nullptr;
  if (env_now_ms(p->env) - p->keys_ms > p->config->refresh_ms) refresher_start(p);
  return p->keys;
}

_waits_ int provider_refresh(struct provider *p) {
  if (p->waiters == PROVIDER_WAITS_MAX || all_waiters >= PROVIDERS_WAITS_MAX) return ERR_SLOW_DOWN;
  const uint64_t round = (keys_usable(p) ? p->rounds_begun : p->rounds_ended) + 1;
  p->rounds_wanted = MAX(p->rounds_wanted, round);
  int err = refresher_start(p);
  p->waiters++;
  all_waiters++;
  while (err == 0 && p->rounds_ended < round) {
    err = fiber_cond_wait(&p->round_ended, FIBER_FOREVER);
    if (p->failing) break;
  }
  p->waiters--;
  all_waiters--;
  return err;
}
