/* secrets.c: see secrets.h. */
#include "server/host/secrets.h"

#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/host/fingerprint.h"
#include "server/host/reload.h"
#include "server/host/root_file.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/secret.h"
#include "server/identity/secrets_stored.h"
#include "server/keys/keeper.h"

#define LOOK_MS 1000
#define ASK_MS 2000
#define RETRY_MS_MAX 30000
#define RETRIES_QUIET 4
#define SECOND_PASS_MS 60000 /* for the writes that were under way during the first */

/* The progress with one key. */
struct rewriting {
  char fingerprint[SECRET_FINGERPRINT_LEN + 1];
  unsigned passes, retries;
  uint64_t due_ms;
};

static bool all_connected(const struct worker *w) {
  for (unsigned h = 0; h < w->objects.map->host_count; h++)
    if (w->peer_hosts[h] && !w->objects.map->hosts[h].gone &&
        !peer_host_connected(w->peer_hosts[h]))
      return false;
  return true;
}

static int root_file_work(void *config) {
  return root_file_rewrite(config);
}

/* Returns NULL, or why the pass has to be repeated. */
static _waits_ const char *pass_run(struct worker *w, const struct config_cipher_key *key,
                                    bool first) {
  struct config for_thread = *w->config;
  struct secrets_tally tally = {0};
  struct key_keeper *keeper = reload_key_keeper(w->host);
  if (!keeper->record.surveyed)
    return "it has not been checked against all objects; see `kofn encryption list`";
  if (known_keys_lacks_twin(&keeper->record, w->config, key->name))
    return "the cluster has another key of that name; see `kofn status`";
  if (keeper->root_file_busy) return "a reload is running";
  keeper->root_file_busy = true;
  const int file_err = await_work(root_file_work, &for_thread, SIZE_MAX);
  keeper->root_file_busy = false;
  if (!all_connected(w) || reload_find_differing_host(w, LABEL_KEY, key->name, ASK_MS) >= 0 ||
      !all_connected(w))
    return "a host is offline or lacks that key";
  const int err = secrets_rewrite(&w->objects, w->config, key, &tally);
  if (err < 0) return err_words(err);
  if (file_err < 0) return "the file `keys` of the state directory cannot be rewritten";
  if (tally.unreadable)
    log_warn("encryption",
             "access keys whose secret cannot be decrypted: %u; `kofn catalog export --secrets` "
             "names them",
             tally.unreadable);
  else if (first || tally.rewritten)
    log_info("encryption", "all stored secrets are encrypted with the key %s (%u rewritten)",
             key->name, tally.rewritten);
  return nullptr;
}

static _waits_ void progress_advance(struct rewriting *p, struct worker *w,
                                     const struct config_cipher_key *key) {
  struct rewriting fresh = {""};
  secret_fingerprint(key->key, fresh.fingerprint);
  if (strcmp(fresh.fingerprint, p->fingerprint) != 0) *p = fresh;
  if (p->passes == 2 || env_now_ms(fiber_env()) < p->due_ms) return;
  const char *why = pass_run(w, key, p->passes == 0);
  if (why && p->retries == RETRIES_QUIET && !fiber_cancelled())
    log_warn("encryption", "cannot yet encrypt all stored secrets with the key %s: %s", key->name,
             why);
  p->passes += !why;
  p->due_ms = env_now_ms(fiber_env()) +
              (why ? backoff_ms(LOOK_MS / 2, RETRY_MS_MAX, p->retries++) : SECOND_PASS_MS);
}

_waits_ void secrets_watch(void *worker) {
  struct worker *w = worker;
  struct rewriting progress = {""};
  const void *seen_keys = nullptr;
  if (!reload_key_keeper(w->host)) return; /* Nothing checks the keys of a private host. */
  do {
    [[maybe_unused]] _cleanup_(config_unpin) struct config *pin = config_pin(w->config);
    const struct config_cipher_key *key = secret_key_current(w->config);
    /* A reload may have brought back a key that was missing. */
    if (seen_keys != w->config->encryption.keys) progress = (struct rewriting){""};
    seen_keys = w->config->encryption.keys;
    if (key && cipher_key_verdict(key->key) == KEY_ACCEPTED) progress_advance(&progress, w, key);
  } while (fiber_sleep(LOOK_MS) == 0);
}
