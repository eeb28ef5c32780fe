/* drives.c: the steps of an import that differ with --from-drives. */
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/fd_limit.h"
#include "config/base/hex.h"
#include "server/identity/builtin.h"
#include "server/import/policy.h"
#include "server/import/run.h"
#include "server/import/users.h"
#include "server/minio/drives/source.h"
#include "server/minio/drives/system.h"
#include "server/minio/settings/minio_value.h"
#include "server/volumes/volumes.h"

static int volume_open(struct import_run *r, struct minio_secrets *secrets,
                       struct config_error *e) {
  _cleanup_(dirs_free) struct dirs dirs = {0};
  int err = minio_secrets_from_env(secrets, e);
  for (unsigned i = 0; err == 0 && i < r->o->drive_count; i++) {
    const unsigned before = dirs.count;
    err = dirs_add(&dirs, r->o->drives[i], e);
    /* A stray word must not pass for a missing drive. A pattern may well include one. */
    if (err < 0 || r->o->in_place || dirs.count != before + 1) continue;
    if (access(dirs.paths[before], F_OK) == 0 || errno != ENOENT) continue;
    snprintf(e->text, sizeof e->text,
             "there is no directory `%s`; if that drive is lost, leave it out", r->o->drives[i]);
    return ERR_NOT_FOUND;
  }
  unsigned flags = MINIO_HASH_ALL_SHARDS | MINIO_ONLY_DRIVES | MINIO_TORN_IS_DAMAGE;
  /* What `kofn minio remove` has kept may be fetched, but its removals are no deletions. */
  if (r->o->objects_only && !r->o->deletes) flags |= MINIO_RETIRED;
  if (r->o->in_place) flags = r->o->volume_flags;
  return err < 0 ? err : minio_volume_open(dirs.paths, dirs.count, flags, secrets, &r->volume, e);
}

static json_t *base_key_of(const struct minio_secrets *secrets) {
  uint8_t sum[SHA256_LEN];
  char hex[2 * SHA256_LEN + 1];
  hmac_sha256(slice_of(secrets->master_key, sizeof secrets->master_key),
              SLICE_LIT("kofn base of an import"), sum);
  hex_encode(sum, sizeof sum, hex);
  return json_string(hex);
}

int import_drives_open(struct import_run *r) {
  struct minio_secrets secrets;
  struct config_error e;
  [[maybe_unused]] const int raised =
      fd_limit_raise(); /* The usual limit is enough for few drives. */
  const int err = volume_open(r, &secrets, &e);
  if (err == 0) {
    r->of_minio = true;
    r->has_master_key = secrets.has_master_key;
    r->drives = minio_source_new(r->volume, r->o->bytes_per_second);
    /* The state files follow the deployment, wherever its drives are mounted. */
    r->profile =
        json_pack("{s:s+, s:o*, s:o*}", "url", "drives:", minio_volume_id(r->volume), "access_key",
                  json_string(secrets.root_user), "secret_key", json_string(secrets.root_password));
    if (secrets.has_master_key) json_object_set_new(r->profile, "base_key", base_key_of(&secrets));
  }
  explicit_bzero(&secrets, sizeof secrets);
  return err < 0 ? import_report_error(r, CMD_REFUSED, "%s", e.text) : CMD_OK;
}

void import_drives_close(struct import_run *r) {
  minio_source_free(TAKE(r->drives));
  minio_volume_close(TAKE(r->volume));
}

int import_drives_buckets_list(struct import_run *r, json_t *names) {
  struct config_error e;
  const char *name;
  json_t *unused;
  void *next;
  if (minio_buckets_list(r->volume, names, &e) < 0)
    return import_report_error(r, CMD_FAILED, "%s", e.text);
  if (!r->o->in_place || !r->o->objects_only) return CMD_OK;
  /* The caller decides about a bucket that kofn lacks. The command would be refused. */
  json_object_foreach_safe(names, next, name, unused) {
    if (catalog_entry(r->cluster, CATALOG_BUCKETS, name)) continue;
    import_leave(&r->found, CATALOG_BUCKETS, name, "the host no longer has it");
    json_object_del(names, name);
  }
  return CMD_OK;
}

/* A pair that MinIO refuses may be a well-known one. Any value but "on" disables it there. */
static bool root_is_disabled(const struct import_run *r) {
  const char *access = text_of(r->needs.variables, "MINIO_API_ROOT_ACCESS");
  return access[0] && strcmp(access, "on") != 0;
}

/* The drives cannot confirm the variables that name root's key pair, so no key is made of them. */
_waits_ void import_drives_users_read(struct import_run *r) {
  json_auto_t *files = json_object();
  const char *root = text_if_set(r->profile, "access_key");
  struct config_error e;
  if (root && root_is_disabled(r)) {
    import_leave(&r->found, CATALOG_KEYS, root,
                 "MinIO has root access disabled, so root's keys are not imported. A kofn host "
                 "that is started with these credentials accepts them, so give it a root password "
                 "that no application knows");
    root = nullptr;
  }
  if (minio_iam_read(r->volume, files, r->found.unknown, &e) < 0) {
    import_leave(&r->found, CATALOG_USERS, "*", "no users are imported: %s", e.text);
    return;
  }
  json_t *policies = json_object_get(files, "policies");
  for (const struct builtin_policy *p = builtin_policies; p < builtin_policies + BUILTIN_POLICIES;
       p++)
    if (!json_object_get(policies, p->name))
      json_object_set_new(policies, p->name, json_loads(p->document, 0, nullptr));
  r->found.of_silo = minio_is_silo(r->volume, files);
  import_silo_policies_add(files, r->found.of_silo);
  r->knows_users = import_users_take(&r->found, files, root, nullptr) == 0;
  if (root && catalog_entry(r->cluster, CATALOG_KEYS, root)) return;
  r->needs.has_root_pair = root && import_target_knows_pair(r);
  if (!r->needs.has_root_pair && !r->o->in_place && !root_is_disabled(r))
    import_note(&r->found, CATALOG_USERS, "root",
                "its key pair is not on the drives. If clients use it, add it with `kofn key "
                "create root --dialect minio --access-key NAME --secret-file FILE`");
}

/* A forgotten key must stop the run, because the versions that it skips could not be put beneath
 * newer ones later. */
int import_drives_config_read(struct import_run *r) {
  json_auto_t *config = nullptr;
  char name[MINIO_NAME_BYTES];
  struct config_error e;
  const int err = minio_system_read_json(r->volume, "config/config.json", &config, &e);
  if (err == -ENOKEY && !r->o->force && !r->o->verify && !r->o->verify_bytes)
    return import_report_error(r, CMD_REFUSED,
                               "%s. With an external KMS, import from a running MinIO. --force "
                               "imports what is not encrypted",
                               e.text);
  if (r->o->objects_only) return CMD_OK;
  minio_folders_check(r->volume, r->found.unknown);
  if (err < 0 && err != -ENOENT) import_leave(&r->found, CATALOG_BUCKETS, "*", "%s", e.text);
  r->needs.variables = json_object();
  minio_config_variables(config, r->needs.variables);
  for (char *const *at = environ; minio_name_next(&at, name);)
    json_object_set_new(r->needs.variables, name, json_string(minio_env_text(name)));
  import_minio_settings_name(r);
  return CMD_OK;
}

int import_drives_check(struct import_run *r) {
  struct config_error e;
  if (!r->volume || minio_volume_check_unchanged(r->volume, &e) == 0) return CMD_OK;
  return import_report_error(r, CMD_FAILED, "%s", e.text);
}

/* A migration in place leaves remnants where they are, until the operator removes them. */
static void notice_report(void *arg, enum minio_notice_kind kind, const char *text) {
  struct import_run *r = arg;
  const enum import_finding_kind kinds[] = {
      [MINIO_NOTICE_DAMAGE] = IMPORT_NOTE,
      [MINIO_NOTICE_ORPHAN] = IMPORT_NOTE,
      [MINIO_NOTICE_REMNANT] = r->o->in_place ? IMPORT_NOTE : IMPORT_LEFT,
      [MINIO_NOTICE_SKIPPED] = IMPORT_FAILED,
      [MINIO_NOTICE_UNPROVEN] = IMPORT_NOTE,
      [MINIO_NOTICE_LOCK] = IMPORT_LEFT,
      [MINIO_NOTICE_OUTVOTED] = IMPORT_NOTE};
  import_report_finding(r, (struct import_finding){kinds[kind], "source", "drives", text,
                                                   .is_unverified = kind == MINIO_NOTICE_UNPROVEN});
}

void import_drives_report(struct import_run *r) {
  if (r->volume) minio_volume_notices(r->volume, notice_report, r);
}

void import_notices_report(struct minio_volume *volume, struct import_hooks *hooks) {
  const struct import_options options = {.in_place = true};
  import_drives_report(&(struct import_run){&options, hooks, .volume = volume});
}
