/* replicate.c: see replicate.h. */
#include "server/replicate/replicate.h"

#include "config/base/log.h"
#include "config/config.h"

#define PATIENCE_MS 2000 /* A target decides what follows a longer failure. */
#define STALL_MS 30000
#define COLLECT_EVERY_MS 600000

static bool set_is_named(const struct watch *w, const struct id128 *set) {
  for (size_t i = 0; i < w->records.count; i++) {
    const struct record *r = &w->records.items[i]->record;
    const struct id128 uploads = upload_notes_set(r);
    if (id128_eq(set, &r->failed.rows) || id128_eq(set, &r->spared.rows) ||
        id128_eq(set, &r->scan_id) || id128_eq(set, &uploads))
      return true;
    if (!w->records.items[i]->etag[0]) return true; /* It could not be read. */
  }
  return false;
}

/* Only records that were read after the set's first row prove that none names it. */
static _waits_ bool set_is_garbage(void *watch, const struct id128 *set) {
  return !set_is_named(watch, set) && watch_refresh(watch) == 0 && !set_is_named(watch, set);
}

/* Deletes the rows of removed targets and buckets, and those of earlier scans. */
static _waits_ void garbage_collect(void *arg) {
  struct replicator *r = arg;
  const bool orphans = r->has_orphans;
  int err = orphans ? watch_refresh(&r->watch) : 0; /* It still lists the deleted records. */
  r->has_orphans = false;
  if (err == 0) err = rows_collect(r->s3->objects, set_is_garbage, &r->watch);
  r->has_orphans |= orphans && err < 0;
  if (orphans && err == 0) log_info("replicate", "dropped the state of a removed remote's targets");
  r->collect_due_ms = err < 0 ? 0 : env_now_ms(fiber_env()) + COLLECT_EVERY_MS;
}

/* Deletes the records of removed targets. No host serves a remote that has left the configuration,
 * so every host deletes those, and returns true because it must collect their rows too. */
static _waits_ bool records_prune(struct replicator *r) {
  const struct watch *w = &r->watch;
  bool orphans = false;
  for (size_t i = 0; i < w->records.count && !fiber_cancelled(); i++) {
    const struct watched_record *record = w->records.items[i];
    const char *key = record->key.text;
    struct s3_replication_target to;
    if (strlen(key) <= ID128_HEX_LEN ||
        s3_replication_target_parse(slice_str(key + ID128_HEX_LEN + 1), &to) < 0)
      continue;
    struct site *site = replicator_site(r, to.remote);
    if ((site && !container_of(site, struct shipper, site)->serves) ||
        watch_has_target(w, &record->key))
      continue;
    await_doc_write(r->s3->objects, &record_docs, slice_str(key), (struct slice){0}, record->etag);
    orphans |= !site;
  }
  return orphans;
}

static _waits_ void replicator_follow(struct watch *w) {
  struct replicator *r = container_of(w, struct replicator, watch);
  uint64_t sets_hash = 0;
  bool serves = false;
  for (unsigned i = 0; i < r->remote_count; i++) {
    shipper_follow(&r->remotes[i], w);
    serves |= r->remotes[i].serves;
  }
  for (size_t i = 0; i < w->records.count; i++) {
    const struct record *record = &w->records.items[i]->record;
    sets_hash += load_be64(record->failed.rows.bytes) + load_be64(record->spared.rows.bytes);
  }
  r->has_orphans |= records_prune(r);
  if ((!serves && !r->has_orphans) || r->collector.count) return;
  if (!r->has_orphans && sets_hash == r->sets_hash && env_now_ms(fiber_env()) < r->collect_due_ms)
    return;
  if (fiber_start(fiber_env(), &r->collector, "replicate collect", garbage_collect, r) == 0)
    r->sets_hash = sets_hash;
}

static int remote_prepare(struct shipper *s, struct s3 *s3, const struct config_remote *c) {
  const struct remote_config config = {.url = c->url,
                                       .region = c->region,
                                       .access_key = c->access_key,
                                       .secret_key = c->secret_key,
                                       .ca_file = c->ca_file,
                                       .bytes_per_second = c->bandwidth_bytes,
                                       .patience_ms = PATIENCE_MS,
                                       .stall_ms = STALL_MS,
                                       .connections = c->connections};
  char words[REMOTE_WORDS_BYTES];
  s->site = (struct site){c, s3, s3->objects};
  const int err = remote_open_writable(s3->objects->env, &config, words, &s->site.remote);
  if (err < 0) log_error("replicate", "remote %s: %s", c->name, words);
  return err;
}

int replicator_new(struct s3 *s3, const struct config *config, struct replicator **ret_replicator) {
  struct replicator *r = xcalloc(1, sizeof *r + config->remote_count * sizeof *r->remotes);
  r->pin = config_pin(config);
  r->s3 = s3;
  r->watch = (struct watch){s3, replicator_follow};
  list_init(&r->verifications);
  int err = 0;
  for (; err == 0 && r->remote_count < config->remote_count; r->remote_count++)
    err = remote_prepare(&r->remotes[r->remote_count], s3, &config->remotes[r->remote_count]);
  for (unsigned i = 0; i < r->remote_count; i++) r->remotes[i].site.watch = &r->watch;
  if (err < 0)
    replicator_free(r);
  else
    *ret_replicator = r;
  return err;
}

int replicator_start(struct replicator *r) {
  int err = watch_start(&r->watch);
  /* A reload may have changed what the catalog takes from the configuration. */
  for (unsigned i = 0; i < r->remote_count; i++) r->remotes[i].catalog.generation = 0;
  for (unsigned i = 0; err == 0 && i < r->remote_count; i++)
    if (!r->remotes[i].site.feed) err = shipper_start(&r->remotes[i], &r->fibers);
  return err;
}

/* Each step ends fibers that only those of the earlier steps start. */
_waits_ void replicator_stop(struct replicator *r) {
  watch_stop(&r->watch);
  group_stop(&r->collector);
  group_stop(&r->fibers);
}

void replicator_free(struct replicator *r) {
  if (!r) return;
  for (unsigned i = 0; i < r->remote_count; i++) remote_close(remote_of(r->remotes[i].site.remote));
  watch_free(&r->watch);
  config_unpin(&r->pin);
  free(r);
}

struct site *replicator_site(struct replicator *r, const char *remote) {
  const struct config_remote *found = s3_remote_find(r->s3->config, remote);
  return found ? &r->remotes[found - r->s3->config->remotes].site : nullptr;
}
