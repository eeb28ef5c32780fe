/* cmd.h: the commands of the kofn program. Each gets a command line that has been checked against
 * its row in line/rows_*.c, and returns an exit status; see server/client/outcome.h. */
#ifndef KOFN_SERVER_CMD_CMD_H
#define KOFN_SERVER_CMD_CMD_H

#include <jansson.h>

#include "config/cluster_map.h"
#include "server/client/admin_client.h"
#include "server/client/sentence.h"

struct cmd_args {
  const char *command, *verb;
  char **words; /* after the verb, without ADMIN; words[word_count] is NULL */
  unsigned word_count;
  const char *address; /* of the admin port to ask */

  /* An option is NULL unless it is given. A flag then holds its own name. */
  const char *all, *cancel, *force, *json, *leftovers, *own, *rebuild, *trust, *versions, *wait;
  const char *yes;
  const char *catalog_only, *prune, *scan, *secrets;
  const char *check, *strict, *verbose;
  const char *bucket_prefix, *ca_file, *encryption, *keep, *url;
  const char *before_import, *deep, *new_only, *no_deletes;
  const char *access_format, *access_key, *bucket, *bytes, *cacert, *canonical_id, *config, *days;
  const char *dir, *display_name, *drive, *email, *format, *host, *key_file, *level, *objects;
  const char *output, *peer_address, *policy, *prefix, *secret_file, *timeout, *to, *user;
  const char *adopt_files, *dry_run, *lock, *versioning; /* flags */
  const char *at, *client, *cluster_name, *drives, *endpoint, *hosts, *owner, *pool;
  const char *certs_dir, *console_address, *quiet, *s3_address, *without_effect;
  const char *compression, *context, *dialect, *expires, *group, *key_name, *leading_slashes;
  const char *drop_key, *pid;
  const char *keep_paths, *start, *zone;
  const char *bandwidth, *catalog, *from, *from_cacert, *new_secrets, *profile;
  const char *min_duration, *object, *since, *status;
  const char *key, *latest;
  const char *deletes, *finish, *from_drives, *listed_only, *objects_only, *plan, *reopen, *repair,
      *verify, *verify_bytes; /* flags */

  /* Every option as often as it is given, for those that may be repeated. */
  struct cmd_given {
    size_t option; /* CMD_AT(member) */
    const char *value;
  } *given;
  unsigned given_count;
};
#define CMD_AT(member) offsetof(struct cmd_args, member)

typedef int cmd_fn(const struct cmd_args *a);
cmd_fn cmd_server, cmd_config, cmd_config_fields, cmd_status, cmd_ready, cmd_where, cmd_reload;
cmd_fn cmd_ready_uninstall;
cmd_fn cmd_heal_list, cmd_heal_watch, cmd_heal_bandwidth, cmd_scrub_start, cmd_scrub_status;
cmd_fn cmd_drive_job, cmd_drive_destroyed, cmd_replace, cmd_cluster_change, cmd_cluster_status;
cmd_fn cmd_lost_list, cmd_lost_forget, cmd_lost_accept, cmd_lost_mend;
cmd_fn cmd_user_info;
cmd_fn cmd_user_add, cmd_user_list, cmd_user_change, cmd_key_create, cmd_key_list, cmd_key_change;
cmd_fn cmd_key_set, cmd_group_add, cmd_group_leave, cmd_group_list, cmd_group_change;
cmd_fn cmd_policy_create, cmd_policy_list, cmd_policy_show, cmd_policy_rm, cmd_policy_attach;
cmd_fn cmd_policy_explain, cmd_policy_set, cmd_user_set;
cmd_fn cmd_bucket_move, cmd_bucket_status, cmd_quota, cmd_log, cmd_support, cmd_rescue, cmd_cert;
cmd_fn cmd_catalog_export, cmd_catalog_change, cmd_minio_check, cmd_minio_remove;
cmd_fn cmd_trace, cmd_drive_list, cmd_heal_status;
cmd_fn cmd_encryption_list, cmd_encryption_move, cmd_cluster_grow, cmd_cluster_show;
cmd_fn cmd_bucket_list, cmd_bucket_info, cmd_bucket_create, cmd_bucket_remove, cmd_bucket_set;
cmd_fn cmd_bucket_restore;
cmd_fn cmd_init, cmd_host_invite, cmd_join, cmd_config_adopt, cmd_config_import, cmd_config_export;
cmd_fn cmd_replicate_add, cmd_replicate_remove, cmd_replicate_status, cmd_replicate_wait;
cmd_fn cmd_replicate_verify, cmd_replicate_failed, cmd_replicate_resync;
cmd_fn cmd_replicate_add_all, cmd_replicate_remove_all;
cmd_fn cmd_site_prepare, cmd_site_connect, cmd_site_restore, cmd_site_resume;
cmd_fn cmd_bench_codec, cmd_bench_system, cmd_version, cmd_help;

/* Checks what config/ cannot know: that every pool's technique is proven for its k and m, and that
 * this CPU has the XOR kernel. It fills `err` as config_load does. */
_must_check_ int cmd_check_pools(const struct config *s, struct config_error *err);

/* Walks the drives of a status. */
#define foreach_drive(doc, host, drive)                                                   \
  for (size_t h_ = 0; ((host) = json_array_get(json_object_get(doc, "hosts"), h_)); h_++) \
    for (size_t d_ = 0; ((drive) = json_array_get(json_object_get(host, "drives"), d_)); d_++)

bool repair_is_paused(const json_t *status);
/* Appends the limit of `kofn heal bandwidth`, if there is one. */
void add_limit(struct sentence *s, const json_t *status);
/* These append how much is left to repair or to move, and for how long. */
void add_heal(struct sentence *s, const json_t *status);
void add_moves(struct sentence *s, const json_t *moves);
/* Prints the "risk" and "steps" of the summary or of a drive's "advice". */
void print_advice(const json_t *advice);
/* Names all buckets that have no copy, or prints nothing. */
void print_uncopied(const json_t *names);
/* Describes the last recovery point of a backup. */
void sentence_add_point(struct sentence *s, const json_t *point, bool is_cached);
/* Prints what `kofn status --verbose` adds to the verdict. */
void print_status_detail(const json_t *status);
/* Returns whether two of the status' hosts were last seen with the same release. */
bool same_release(const json_t *a, const json_t *b);
/* Prints the status' "heal" as one line. */
void print_heal(const json_t *status);
/* Prints the status' "moves", or nothing if there is nothing to say. */
void print_moves(const json_t *moves);
/* Prints the status' "undecided", or nothing if it names no key. */
void print_undecided(const json_t *undecided);
/* Applies a topology, prints the changes, and returns the exit status once all data has moved. */
int cmd_apply_and_wait(const char *address, const char *topology);
/* Shows the plan for a topology that only adds drives, asks unless a->yes, and applies it. */
int cmd_plan_and_add(const struct cmd_args *a, const char *topology);
/* Shows the progress until the cluster is whole, and returns the exit status. */
int heal_watch(const char *address, uint64_t timeout_ms);

#endif
