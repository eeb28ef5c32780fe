/* removable.c: finds out which of MinIO's keys a removal may remove; see removal.h. A key goes only
 * if each of its versions does (decide.h). */
#include <signal.h>

#include "server/minio/drives/content.h"
#include "server/minio/drives/system.h"
#include "server/minio/drives/walk.h"
#include "server/minio/move/removal.h"

/* ---- the comparison ---- */

struct comparison {
  struct import_hooks hooks;
  struct removal *removal;
  const char *bucket;
  bool has_failed; /* A bucket has not been compared to its end. */
};

static struct comparison *comparison_of(struct import_hooks *hooks) {
  return container_of(hooks, struct comparison, hooks);
}

static const char *key_path(const char *bucket, struct slice key, char room[PATH_MAX]) {
  return minio_path(room, "%s/%.*s", bucket, (int)key.len, (const char *)key.data);
}

static void on_bucket_began(struct import_hooks *hooks, const char *name) {
  comparison_of(hooks)->bucket = name;
}

static void on_equal(struct import_hooks *hooks, const struct copy_candidate *version) {
  const struct comparison *c = comparison_of(hooks);
  struct copy_candidate entry = *version;
  char path[PATH_MAX];
  entry.key = slice_str(key_path(c->bucket, version->key, path));
  ledger_add(&c->removal->this_run, &entry);
}

/* The ledger decides about a version that kofn lacks, or whose tags differ. */
static bool on_screen(struct import_hooks *hooks, struct copy_finding *f) {
  struct comparison *c = comparison_of(hooks);
  char path[PATH_MAX];
  if (f->kind != COPY_FAILED && f->kind != COPY_UNSUPPORTED && !f->bytes_differ) return false;
  path_mark(&c->removal->this_run, LEDGER_DOUBTED, key_path(c->bucket, f->key, path));
  c->has_failed |= f->key.len == 0;
  return true;
}

static void on_object_finding(struct import_hooks *hooks, const struct import_finding *f) {
  if (f->kind != IMPORT_NOTE && f->kind != IMPORT_LEFT)
    comparison_of(hooks)->removal->options->differs(f);
}

static void on_setting_finding(struct import_hooks *hooks, const struct import_finding *f) {
  struct removal *r = comparison_of(hooks)->removal;
  if (f->kind == IMPORT_NOTE) return;
  r->tally.has_unmigrated_settings = true;
  r->options->differs(f);
}

static int comparison_run(struct comparison *c, struct import_options options) {
  const struct removal *r = c->removal;
  struct import_result result;
  options.address = r->options->address;
  options.endpoint = r->options->endpoint;
  options.ca_file = r->options->cacert;
  const int status = volumes_import(&r->volumes, options, &c->hooks, &result);
  signal(SIGINT, SIG_DFL);
  signal(SIGTERM, SIG_DFL);
  return c->has_failed ? CMD_FAILED : status;
}

static int objects_compare(struct removal *r) {
  const struct copy_progress whole = {.versions = (uint64_t)r->record.versions,
                                      .bytes = (uint64_t)r->record.bytes};
  struct comparison c = {{on_object_finding, .bucket_began = on_bucket_began, .arrived = on_equal,
                          .screen = on_screen},
                         r};
  return comparison_run(
      &c, (struct import_options){.verify_bytes = true,
                                  .objects_only = true,
                                  .whole = &whole,
                                  .volume_flags = r->resumes ? MINIO_PARTLY_REMOVED : 0});
}

/* The base tells what was never migrated from what an operator has changed in kofn since. */
static void settings_compare(struct removal *r) {
  const struct import_options options = {
      .verify = true, .scope = IMPORT_PLAN_SETTINGS, .volume_flags = MINIO_RETIRED};
  struct comparison c = {{on_setting_finding}, r};
  if (set_has(&r->removable, LEDGER_REMOVABLE, SLICE_LIT(MINIO_SYSTEM))) return;
  if (comparison_run(&c, options) != CMD_OK) r->tally.has_unmigrated_settings = true;
  if (!r->tally.has_unmigrated_settings) path_mark(&r->removable, LEDGER_REMOVABLE, MINIO_SYSTEM);
}

/* ---- the keys ---- */

static bool parity_agrees(struct minio_volume *volume, const struct minio_key *key,
                          const struct minio_version *v) {
  struct config_error e;
  _cleanup_(minio_content_close) struct minio_content content = {volume, key, v, &e};
  struct slice bytes = {0};
  for (uint64_t at = 0; at < v->size && !content.unproven; at += bytes.len)
    if (minio_content_at(&content, at, &bytes) < 0) return false;
  return !content.unproven;
}

/* Returns why a version must stay, or NULL. `facts` has those of the key. */
static const char *version_objection(struct removal *r, struct ledger *migrated,
                                     const struct minio_key *key, const struct minio_version *v,
                                     struct version_facts facts) {
  const struct copy_candidate version = minio_candidate(key, v);
  struct copy_candidate compared = version;
  compared.key = slice_str(key->path);
  facts.is_unreadable = v->problem;
  facts.is_marker = v->marker;
  facts.is_equal = ledger_has(&r->this_run, &compared);
  facts.was_migrated = !facts.is_equal && ledger_has(migrated, &version);
  facts.ledger_is_lost = migrated->err == -ENOENT;
  facts.is_doubted = facts.was_migrated && ledger_is_marked(migrated, LEDGER_DOUBTED, &version);
  facts.awaits_recheck = r->record.needs_recheck && v->misnumbered;
  facts.proves_itself = minio_version_proves_itself(v);
  switch (removal_version_decide(facts)) {
    case VERSION_GOES:
      break;
    case VERSION_GOES_IF_PARITY_AGREES:
      if (parity_agrees(r->reader, key, v)) break;
      return "neither an ETag, a checksum nor MinIO's parity confirms its bytes";
    case VERSION_UNREADABLE:
      return v->problem;
    case VERSION_NEVER_MIGRATED:
      return "it was never migrated";
    case VERSION_NOT_RECORDED:
      return "kofn lacks it, and the record of the migration is lost";
    case VERSION_MISREAD:
      return "release 0.4.0 may have migrated wrong bytes, and kofn no longer has them to compare";
  }
  return nullptr;
}

/* Names the versions with a lock that was left out. Returns true if the key stays for them. */
static bool locks_pin(struct removal *r, const struct minio_key *key) {
  bool found = false;
  for (const struct minio_version *v = key->versions; v < key->versions + key->count; v++) {
    if (!v->missed_locks) continue;
    r->options->found(&(struct removal_finding){
        r->options->force ? REMOVAL_FORCED_KEY : REMOVAL_KEPT_KEY,
        "some drives have a stricter lock, which kofn may lack", key->path, v->id});
    found = true;
  }
  if (!found || r->options->force) return false;
  path_mark(&r->this_run, LEDGER_KEPT, key->dir);
  r->tally.has_unmigrated_settings = true;
  return true;
}

static void key_keep(struct removal *r, const struct minio_key *key, const char *id,
                     const char *why) {
  r->options->found(&(struct removal_finding){REMOVAL_KEPT_KEY, why, key->path, id});
  path_mark(&r->this_run, LEDGER_KEPT, key->dir);
  r->tally.kept_keys++;
  for (size_t i = 0; i < key->count; i++)
    r->tally.keeps_misread |= key->versions[i].misnumbered && key->versions[i].k > 1;
}

static void key_release(struct removal *r, const struct minio_key *key) {
  char path[PATH_MAX], id[MINIO_ID_BYTES];
  for (const struct minio_version *v = key->versions; v < key->versions + key->count; v++)
    for (unsigned i = 0; i < v->shard_count; i++) {
      if (i && id128_eq(&v->shards[i].data_dir, &v->shards[0].data_dir)) continue;
      minio_id_format(&v->shards[i].data_dir, id);
      path_mark(&r->removable, LEDGER_REMOVABLE, minio_path(path, "%s/%s/", key->dir, id));
    }
  path_mark(&r->removable, LEDGER_REMOVABLE, key->dir);
}

/* A directory that the removal or the operator empties must not pass for a new object later. */
static void parents_release(struct removal *r, const struct minio_key *key) {
  char path[PATH_MAX];
  for (const char *slash = strchr(key->dir, '/'); slash && slash[1]; slash = strchr(slash + 1, '/'))
    path_mark(&r->removable, LEDGER_REMOVABLE,
              minio_path(path, "%.*s/", (int)(slash - key->dir), key->dir));
}

static void key_judge(struct removal *r, struct ledger *migrated, const struct minio_key *key) {
  const struct version_facts facts = {
      .was_released = set_has(&r->removable, LEDGER_REMOVABLE, slice_str(key->dir)),
      .is_fs_file = r->reader->fs_mode && key->dir[strlen(key->dir) - 1] != '/'};
  if (r->reader->fs_mode) parents_release(r, key);
  for (size_t i = 0; i < key->count; i++) {
    const char *objection = version_objection(r, migrated, key, &key->versions[i], facts);
    if (!objection) continue;
    key_keep(r, key, key->versions[i].id, objection);
    return;
  }
  if (set_has(&r->this_run, LEDGER_DOUBTED, slice_str(key->path))) {
    key_keep(r, key, nullptr, "kofn's copy cannot be read or differs; see above");
    return;
  }
  r->tally.removable_keys++;
  if (!facts.was_released && locks_pin(r, key)) return;
  if (!key->in_doubt) key_release(r, key); /* Otherwise it counts as a leftover. */
}

static int bucket_judge(struct removal *r, const char *bucket, struct config_error *e) {
  _cleanup_(minio_walk_freep) struct minio_walk *walk =
      minio_walk_new(r->reader, slice_str(bucket), "");
  _cleanup_(ledger_close) struct ledger migrated;
  int err;
  move_ledger_open(r->dir.text, bucket, &migrated);
  for (struct minio_key *key; (err = minio_walk_next(walk, &key, e)) > 0; minio_key_unref(key))
    key_judge(r, &migrated, key);
  if (err == 0 && minio_walk_is_complete(walk)) json_object_set_new(r->judged, bucket, json_true());
  if (err == 0 && migrated.err != -ENOENT && migrated.err < 0)
    err = minio_fail(e, migrated.err, "the record of %s: %s", bucket, err_words(migrated.err));
  return err;
}

int removal_judge(struct removal *r) {
  json_auto_t *buckets = json_object();
  struct config_error e;
  const char *bucket;
  json_t *unused;
  setenv("XDG_STATE_HOME", r->dir.text, 1);
  if (objects_compare(r) != CMD_OK) return CMD_FAILED;
  settings_compare(r);
  int err = minio_buckets_list(r->reader, buckets, &e);
  json_object_foreach(buckets, bucket, unused) if (err == 0) err = bucket_judge(r, bucket, &e);
  fflush(stdout);
  if (err < 0) fprintf(stderr, "%s\n", e.text);
  return err < 0 ? CMD_FAILED : CMD_OK;
}
