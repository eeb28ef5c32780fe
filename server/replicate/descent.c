/* descent.c: gives the copier this cluster's lineage (server/copy/format/lineage.h), and stops the
 * cluster when a replica shows that it has been replaced. */
#include "config/base/hex.h"
#include "config/config.h"
#include "server/replicate/owner.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"
#include "server/replicate/task.h"

static bool has_catalogs(const struct site *site) {
  const struct site *at = site;
  while (!at->config->catalog_bucket && at->next != site) at = at->next;
  return at->config->catalog_bucket != nullptr;
}

static _waits_ int lineage_load(struct site *site) {
  json_auto_t *record = nullptr;
  struct hand_back choice = {0};
  struct lineage l = {""};
  const uint64_t began_ms = env_now_ms(site->o->env);
  const char *id;
  json_t *unused;
  int err = restore_record_read(site->o, &record);
  if (err == 0) err = hand_back_read(site->o, HAND_BACK_CHOICE, &choice);
  if (err < 0) return err;
  json_t *replaced = json_object_get(record, "replaced");
  json_object_foreach(json_object_get(record, "family"), id, unused) {
    if (!json_object_get(replaced, id)) lineage_add(&l, id);
  }
  json_object_foreach(replaced, id, unused) lineage_add(&l, id);
  l.is_replaceable = has_catalogs(site); /* A restore needs a copy of the catalog. */
  id128_hex(&site->s3->cluster_id, l.own);
  l.chosen_ms = choice.time_ms;
  if (began_ms + OWNER_POLL_MS < site->lineage.valid_ms) return 0; /* A later read has won. */
  site->lineage.value = l;
  site->lineage.valid_ms = began_ms + OWNER_POLL_MS;
  return 0;
}

_waits_ int descent_read(struct copy *copy, struct lineage *ret) {
  struct target *t = container_of(copy, struct target, copy);
  const int err = now_of(t) < t->site->lineage.valid_ms ? 0 : lineage_load(t->site);
  *ret = t->site->lineage.value;
  return err;
}

/* The target stops as if it had a marker. Each catalog_bucket that answers gets its record of the
 * take-over again, which stops all others. */
_waits_ void descent_heed(struct copy *copy, const char *cluster) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  struct target *t = container_of(copy, struct target, copy);
  struct record *r = &t->tracker.record;
  struct site *at = t->site;
  if (hex_decode(slice_str(cluster), r->fence.successor.bytes, sizeof r->fence.successor) < 0)
    return;
  r->fence.stopped_ms = date_of(t);
  t->tracker.dirty = t->fence.is_outdated = true;
  do {
    if (!at->config->catalog_bucket || at->successor.failing || at->successor.id[0]) continue;
    const struct point_place own = site_point_place(at);
    if (successor_write(&own, cluster, at->remote, &call)) successor_hurry(at);
  } while ((at = at->next) != t->site);
}
