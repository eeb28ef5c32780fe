/* count.c: reads the metadata of all of MinIO's versions before the copy. It adds up their sizes,
 * and names those that the copy could not read. */
#include <signal.h>

#include "config/config.h"
#include "server/catalog/model.h"
#include "server/minio/drives/content.h"
#include "server/minio/drives/system.h"
#include "server/minio/drives/walk.h"
#include "server/minio/move/state.h"
#include "server/minio/move/steps.h"
#include "server/s3/request/params.h"

#define SETTLE_US 200000 /* for a write of a running MinIO to reach all drives */
#define SETTLE_WAITS_MAX 50

struct count {
  struct import_hooks hooks;
  const struct attempt *attempt;
  struct minio_volume *volume;
  struct ledger ledger;
  struct copy_progress all, to_copy;
  bool only_counts;
  unsigned settle_waits;
};

/* A forgotten key must stop the move, because the versions that it would skip could not be put
 * beneath newer ones later. The import's own check gives way to --force. */
int volumes_open_reader(const struct dirs *volumes, unsigned flags,
                        struct minio_volume **ret_volume, struct config_error *e) {
  json_auto_t *config = nullptr;
  struct minio_volume *volume = nullptr;
  struct minio_secrets secrets;
  struct config_error cause;
  int err = minio_secrets_from_env(&secrets, e);
  if (err == 0)
    err = minio_volume_open(volumes->paths, volumes->count, flags, &secrets, &volume, e);
  explicit_bzero(&secrets, sizeof secrets);
  if (err != 0) return err;
  if (minio_system_read_json(volume, "config/config.json", &config, &cause) != -ENOKEY) {
    *ret_volume = volume;
    return 0;
  }
  minio_volume_close(volume);
  return minio_fail(e, -ENOKEY, "%s. With an external KMS, run `kofn import` from a running MinIO",
                    cause.text);
}

/* ---- one key ---- */

static void version_name(const struct count *c, const struct minio_key *key,
                         const struct minio_version *v, enum import_finding_kind kind,
                         const char *why) {
  json_auto_t *bucket = catalog_words("%.*s", (int)strcspn(key->path, "/"), key->path);
  json_auto_t *name = catalog_words("%.*s", (int)key->name.len, (const char *)key->name.data);
  json_auto_t *words = catalog_words("%s", why);
  findings_add(c->attempt,
               &(struct import_finding){kind, "object", json_string_value(bucket),
                                        json_string_value(words), json_string_value(name), v->id,
                                        .is_unverified = kind == IMPORT_NOTE});
}

/* Returns false if a version cannot be read. */
static bool key_judge(const struct count *c, const struct minio_key *key, bool names) {
  bool is_readable = true;
  for (const struct minio_version *v = key->versions; v && v < key->versions + key->count; v++) {
    struct config_error e;
    const unsigned wanted = v->k + !minio_version_proves_itself(v);
    const unsigned found = v->problem ? 0 : minio_shard_files_count(c->volume, key, v, wanted, &e);
    const char *problem = v->problem ? v->problem : found < v->k ? e.text : nullptr;
    is_readable &= !problem;
    if (names && problem)
      version_name(c, key, v, v->state == MINIO_UNSUPPORTED ? IMPORT_UNSUPPORTED : IMPORT_FAILED,
                   problem);
    else if (names && found < wanted)
      version_name(c, key, v, IMPORT_NOTE,
                   "its bytes cannot be verified: it has no ETag or checksum that can be checked, "
                   "and no spare shard");
  }
  return is_readable;
}

static void key_count(struct count *c, const struct minio_key *key) {
  for (const struct minio_version *v = key->versions; v && v < key->versions + key->count; v++) {
    const struct copy_candidate version = minio_candidate(key, v);
    const bool is_new = !ledger_has(&c->ledger, &version);
    c->all.versions++;
    c->all.bytes += v->size;
    c->to_copy.versions += is_new;
    c->to_copy.bytes += is_new ? v->size : 0;
    if (is_new && v->missed_locks && !v->problem && !c->only_counts)
      c->attempt->shared->findings.drops_lock = true;
  }
  if (c->only_counts) return;
  if (c->attempt->only_checks && !key_judge(c, key, false)) {
    if (c->settle_waits++ < SETTLE_WAITS_MAX) usleep(SETTLE_US);
    _cleanup_(minio_key_unrefp) struct minio_key *again =
        minio_key_load(c->volume, key->path, nullptr);
    key_judge(c, again, true);
  } else {
    key_judge(c, key, true);
  }
  move_count_show(c->attempt, c->all.versions);
}

/* ---- buckets ---- */

/* Until kofn has served, the size of its drives tells how much has been copied. */
static int bucket_count(struct count *c, const char *bucket, struct config_error *e) {
  _cleanup_(minio_walk_freep) struct minio_walk *walk =
      minio_walk_new(c->volume, slice_str(bucket), "");
  const struct attempt *a = c->attempt;
  int err;
  c->ledger = (struct ledger){.fd = -1, .err = -ENOENT};
  if (a->record.served) move_ledger_open(a->move->config->server.state_dir, bucket, &c->ledger);
  for (struct minio_key *key; (err = minio_walk_next(walk, &key, e)) > 0; minio_key_unref(key))
    key_count(c, key);
  ledger_close(&c->ledger);
  return err;
}

static int count_open(struct count *c, struct config_error *e) {
  const struct attempt *a = c->attempt;
  return volumes_open_reader(a->move->volumes, a->only_checks ? MINIO_MAY_RUN : 0, &c->volume, e);
}

/* A bucket that too few drives have is a leftover, and the reader has a notice of it. */
bool count_finds_news(const struct attempt *a, const char *bucket) {
  json_auto_t *listed = json_object();
  struct count c = {.attempt = a, .only_counts = true};
  struct config_error e;
  if (!s3_bucket_name_valid(slice_str(bucket)) || strcmp(bucket, "minio") == 0) return true;
  int err = count_open(&c, &e);
  if (err == 0) err = minio_buckets_list(c.volume, listed, &e);
  if (err == 0 && json_object_get(listed, bucket)) err = bucket_count(&c, bucket, &e);
  minio_volume_close(c.volume);
  return err != 0 || c.to_copy.versions > 0;
}

/* The first start fixes the pool's protection, so a forgotten directory must stop it. */
static int directories_check(const struct count *c, struct config_error *e) {
  const unsigned had = minio_volume_drive_count(c->volume),
                 given = c->attempt->move->volumes->count;
  if (c->attempt->record.served || given >= had) return 0;
  return minio_fail(e, ERR_REFUSED,
                    "MinIO had %u drives, and the command names only %u. Name all of them. For a "
                    "drive that is lost, name an empty directory in its place, best on a new disk. "
                    "A MinIO with several hosts moves with `kofn import`",
                    had, given);
}

static void on_notice(struct import_hooks *hooks, const struct import_finding *f) {
  findings_add(container_of(hooks, struct count, hooks)->attempt, f);
}

int count_run(struct attempt *a) {
  json_auto_t *buckets = json_object();
  struct count c = {{on_notice}, a};
  struct config_error e;
  const char *bucket;
  json_t *unused;
  signal(SIGTERM, SIG_DFL);
  log_info("move", "counting MinIO's versions");
  int err = count_open(&c, &e);
  if (err == 0) err = directories_check(&c, &e);
  if (err == 0) err = minio_buckets_list(c.volume, buckets, &e);
  json_object_foreach(buckets, bucket, unused) if (err == 0) err = bucket_count(&c, bucket, &e);
  if (err == 0) import_notices_report(c.volume, &c.hooks);
  if (err != 0) move_say(a, LOG_ERROR, "%s", e.text);
  minio_volume_close(c.volume);
  a->shared->counted = c.all;
  a->shared->to_copy = c.to_copy;
  return err == 0 ? CMD_OK : CMD_REFUSED;
}
