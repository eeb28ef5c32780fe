/* owner.c: see owner.h. */
#include "server/replicate/owner.h"

#include "config/config.h"
#include "server/catalog/cluster/job.h"
#include "server/replicate/site.h"
#include "server/replicate/state/restore_record.h"

#define SUCCESSORS_MAX 100 /* Forged claims may form a cycle. */

static struct point_key claim_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/claim", place->cluster);
  return key;
}

static bool names_successor(const struct claim *claim) {
  return strspn(claim->text, "0123456789abcdef") == ID128_HEX_LEN;
}

_waits_ bool claim_read(const struct point_place *place, struct remote_call *call,
                        struct claim *ret) {
  const struct point_key key = claim_key(place);
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, slice_str(key.text), .timeout_ms = POINT_REQUEST_MS};
  const bool found = await_remote_read(place->remote, call);
  call->key = (struct slice){0};
  *ret = (struct claim){""};
  if (found && call->answer.len)
    memcpy(ret->text, call->answer.data, MIN(call->answer.len, sizeof ret->text - 1));
  return found || call->status == 404;
}

_waits_ bool claim_write(const struct point_place *place, struct remote_writable *remote,
                         struct remote_call *call, const char *text) {
  const struct point_key key = claim_key(place);
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, slice_str(key.text), .timeout_ms = POINT_REQUEST_MS};
  const bool ok = remote_put_checked(remote, call, slice_str(text));
  call->key = (struct slice){0};
  return ok;
}

_waits_ bool owner_find(struct point_place *place, struct remote_call *call) {
  for (unsigned i = 0; i < SUCCESSORS_MAX; i++) {
    struct claim claim;
    if (!claim_read(place, call, &claim)) return false;
    if (!names_successor(&claim)) break;
    memcpy(place->cluster, claim.text, sizeof place->cluster);
  }
  return true;
}

/* ---- on a host ---- */

struct point_place site_point_place(const struct site *site) {
  struct point_place place = {remote_of(site->remote), slice_str(site->config->catalog_bucket)};
  id128_hex(&site->s3->cluster_id, place.cluster);
  return place;
}

/* A trial cluster has no claim yet. The record of its restore names the owner instead. */
static _waits_ bool trial_read(struct site *site, struct remote_call *call, struct claim *ret) {
  json_auto_t *record = NULL;
  remote_call_reset(call);
  call->err = restore_record_read(site->o, &record);
  if (call->err < 0) snprintf(call->words, sizeof call->words, "%s", err_words(call->err));
  snprintf(ret->text, sizeof ret->text, "%.32s", catalog_text(record, "owner"));
  return call->err == 0;
}

static _waits_ bool owner_refresh(struct site *site, struct remote_call *call, bool has_backup) {
  const struct point_place place = site_point_place(site);
  struct claim claim, trial = {""};
  if (!has_backup && !trial_read(site, call, &trial)) return false;
  if (!has_backup && !trial.text[0] && !site->owner.other[0]) return true;
  /* A refusal of the catalog's bucket must not stop the buckets' own replication. */
  const bool known = claim_read(&place, call, &claim);
  if (!known && (call->err < 0 || remote_call_may_pass(call))) return false;
  if (!known) memcpy(claim.text, site->owner.other, sizeof claim.text);
  if (!claim.text[0] && !trial_read(site, call, &claim)) return false;
  const bool deposed = names_successor(&claim);
  snprintf(site->owner.other, sizeof site->owner.other, "%s", deposed ? claim.text : "");
  site->owner.valid_ms = env_now_ms(site->o->env) + OWNER_POLL_MS;
  if (known && !deposed && site->has_points && strcmp(claim.text, CLAIM_ALIVE) != 0)
    claim_write(&place, site->remote, call, CLAIM_ALIVE); /* The next poll repeats it. */
  return true;
}

_waits_ bool owner_confirm(struct site *site, struct remote_call *call) {
  if (!site->config->catalog_bucket || object_layer_level(site->o) < LEVEL_POINTS) return true;
  while (site->owner.reading && fiber_cond_wait(&site->owner.read, FIBER_FOREVER) == 0) continue;
  if (env_now_ms(site->o->env) >= site->owner.valid_ms) {
    /* Thousands of targets share one request, but do not queue for a remote that fails. */
    site->owner.reading = !site->owner.failing;
    const bool ok = owner_refresh(site, call, site->has_backup);
    site->owner.failing = !ok;
    site->owner.reading = false;
    fiber_cond_broadcast(&site->owner.read);
    if (!ok) return false;
  }
  remote_call_reset(call);
  if (!site->owner.other[0]) return true;
  call->status = 403;
  snprintf(call->words, sizeof call->words,
           "the backup belongs to the cluster %s; `kofn replicate add --all %.63s --take-over` "
           "hands it to this one",
           site->owner.other, site->config->name);
  return false;
}

_waits_ bool owner_take_over(struct site *site, struct remote_call *call) {
  const struct point_place own = site_point_place(site);
  struct point_place other = own;
  struct claim claim;
  if (!claim_read(&own, call, &claim)) return false;
  if (!claim.text[0] && !trial_read(site, call, &claim)) return false;
  if (!names_successor(&claim)) return true;
  memcpy(other.cluster, claim.text, sizeof other.cluster);
  if (!owner_find(&other, call) || !claim_write(&other, site->remote, call, own.cluster))
    return false;
  fiber_sleep(OWNER_POLL_MS); /* until the other cluster has stopped */
  const bool ok = claim_write(&own, site->remote, call, CLAIM_ALIVE);
  site->owner.valid_ms = 0;
  return ok;
}
