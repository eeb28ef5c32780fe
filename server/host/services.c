/* services.c: see services.h. */
#include "server/host/services.h"

#include "config/config.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/identity/openid/openid.h"
#include "server/identity/sts/tokens.h"
#include "server/notify/message.h"
#include "server/notify/sender.h"
#include "server/replicate/replicate.h"

#define POLL_MS 2
#define STOP_POLL_MS 100 /* A stop abandons the reload, and waits for requests. */

int services_start(struct worker *w) {
  const struct config *s = w->config;
  int err = 0;
  for (unsigned i = 0; err == 0 && i < s->webhook_count; i++)
    if (!w->senders[i]) err = sender_start(&w->objects, s, &s->webhooks[i], &w->senders[i]);
  if (err == 0 && !w->replicator) err = replicator_new(&w->s3, s, &w->replicator);
  return err == 0 && w->replicator ? replicator_start(w->replicator) : err;
}

_waits_ int services_pause(struct worker *w, json_t *before, json_t *after) {
  if (!fingerprints_same_list(before, after, LABEL_REMOTE)) {
    w->replicator_paused = true;
    while (w->replicator_holds)
      if (fiber_sleep(POLL_MS) < 0) return ERR_CANCELLED;
    if (w->replicator) replicator_stop(w->replicator);
  }
  while (!fiber_cancelled()) {
    bool idle = true;
    for (unsigned i = 0; i < w->config->webhook_count; i++)
      if (!fingerprints_same_item(before, after, LABEL_WEBHOOK, w->config->webhooks[i].name))
        idle &= sender_pause(w->senders[i]);
    if (idle) return 0;
    fiber_sleep(POLL_MS);
  }
  return ERR_CANCELLED;
}

/* The senders of unchanged webhooks go on, at their new places in the list. */
static void senders_switch(struct worker *w, const struct config *loaded) {
  struct sender *kept[CONFIG_WEBHOOKS_MAX] = {0};
  for (unsigned i = 0; i < w->config->webhook_count; i++) {
    if (!w->senders[i] || sender_close_if_paused(w->senders[i])) continue;
    kept[notify_webhook(loaded, w->config->webhooks[i].name) - loaded->webhooks] = w->senders[i];
  }
  memcpy(w->senders, kept, sizeof kept);
}

static bool has_same_keys(const struct config *a, const struct config *b) {
  bool same = a->encryption.key_count == b->encryption.key_count;
  for (unsigned i = 0; same && i < a->encryption.key_count; i++)
    same = memcmp(a->encryption.keys[i].key, b->encryption.keys[i].key,
                  sizeof a->encryption.keys[i].key) == 0;
  return same;
}

void services_switch(struct worker *w, struct config *loaded, unsigned default_key,
                     struct replicator *replicator) {
  senders_switch(w, loaded);
  if (replicator) {
    replicator_free(w->replicator);
    w->replicator = replicator;
  }
  if (!has_same_keys(w->config, loaded)) tokens_reload_seed(w->s3.tokens);
  config_view_update(w->config, loaded);
  w->config->encryption.default_key = default_key;
  if (loaded->file) w->config->server.trusted_proxies = loaded->server.trusted_proxies;
  if (loaded->file)
    w->config->server.bucket_log_interval_ms = loaded->server.bucket_log_interval_ms;
  w->s3.openid = openid_renew(w->s3.openid, w->objects.env, w->config);
}

_waits_ int services_hold_replicator(struct worker *w) {
  reload_await_scans(w);
  while (w->replicator_paused)
    if (w->host->stopping || fiber_cond_wait(&w->replicator_resumed, STOP_POLL_MS) == ERR_CANCELLED)
      return ERR_SHUTDOWN;
  w->replicator_holds++;
  return 0;
}

void services_release_replicator(struct worker *w) {
  w->replicator_holds--;
}

void services_resume(struct worker *w) {
  w->replicator_paused = false;
  fiber_cond_broadcast(&w->replicator_resumed);
}
