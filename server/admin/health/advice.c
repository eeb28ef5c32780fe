/* advice.c: see advice.h.
 *
 * A step is a sentence with `commands` and {variables}. A step is left out if one of its variables
 * has no value, such as the rescue when nothing is at risk. */
#include "server/admin/health/advice.h"

#include "config/base/next_step.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/admin/health/usage.h"

#define STEPS_MAX 7
#define STEP_BYTES_MAX 4000

#define OR "|" /* begins a step that is an alternative to all steps before it */
#define CHECK "`{kofn} drive check {drive}`"
#define REPLACE "rebuild the drive on the new disk with `{kofn} drive replace {drive}`"
#define MAKE_DIRECTORY "create the directory on it{as_root} with `{make_directory}`"
#define WAIT "wait until the cluster has healed with `{kofn} heal watch`"
#define RESCUE "unless you have done so, first save the objects: {rescue}", "{start_after_rescue}"

#define RISK_REPLACED                                                                            \
  "the other drives cannot rebuild everything, so bring back as many drives as you can. A disk " \
  "that you replace or declare destroyed can never rejoin; keep it, because kofn rescue can "    \
  "still read it"
#define RISK_INDEX                                                                                \
  "the other drives cannot rebuild everything, so first try the alternative below. An object "    \
  "whose indexes are lost can be recovered only with kofn rescue, and not at all if it is small " \
  "or encrypted"
#define RISK_ERASES                                                                              \
  "the last step erases every chunk that no remaining index refers to: {at_stake}. Until then, " \
  "kofn rescue can rebuild objects from these chunks"

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): steps are joined from shared phrases. */
static const struct {
  const char *code;
  const char *steps[STEPS_MAX];
  const char *risk; /* shown only while data is at risk */
} remedies[PROBLEMS] = {
    [PROBLEM_SECRET_DIFFERS] =
        {"secret_differs",
         {"give every host the same secret; if you change it on {host}, restart it{with_restart}"}},
    [PROBLEM_MOVE_BLOCKED] =
        {"move_blocked",
         {"bring it back; if it is permanently lost, run `{kofn} drive destroyed {drive}`"},
         RISK_REPLACED},
    [PROBLEM_HOST_DOWN] =
        {"host_down",
         {"bring {host} back; see why it is offline{there} with `{diagnose}`",
          "once the cause is fixed, start it{with_start}",
          OR "if it is lost with its disks, run `{kofn} host replace {replaceable_host}`",
          "set up a new {replaceable_host} with empty disks, and start it{with_start}",
          OR "if it is lost, run `kofn host invite {invitable_host}`",
          "on the new {invitable_host}, run the join command that this prints"},
         RISK_REPLACED},
    [PROBLEM_ACCESS_DENIED] = {"access_denied",
                               {"restore the server's access to the drive{as_root} with `{fix}`",
                                "run " CHECK}},
    [PROBLEM_DISK_MISSING] = {"disk_missing",
                              {"put it back, or mount a new disk and " MAKE_DIRECTORY, REPLACE,
                               OR "if you have put it back, run " CHECK},
                              RISK_REPLACED},
    [PROBLEM_INDEX_OFFLINE] =
        {"index_offline",
         {RESCUE, "if the disk of the index is lost, mount a new one and run{as_root} `{fix}`",
          "make a new, empty index with `{kofn} drive check {drive} --rebuild`",
          OR "if you can mount the disk of the index again, do that and run " CHECK},
         RISK_INDEX},
    [PROBLEM_REBUILD_NEEDED] =
        {"rebuild_needed",
         {RESCUE, "if the damage is permanent, run `{kofn} drive check {drive} --rebuild`",
          OR "if you can fix the cause, do that and run " CHECK},
         RISK_INDEX},
    [PROBLEM_DRIVE_FAILED] = {"drive_failed",
                              {"once the cause is fixed, run " CHECK,
                               OR "mount a new disk in its place and " MAKE_DIRECTORY, REPLACE},
                              RISK_REPLACED},
    [PROBLEM_LOG_DAMAGED] = {"log_damaged",
                             {"to list what is lost and then serve what is intact, run "
                              "`{kofn} drive check {drive} --trust`"},
                             "the changes in the damaged part of the log or index are undone, "
                             "deletions too; without --trust the command only lists them. The "
                             "damaged file is kept, and no chunk is erased"},
    [PROBLEM_NO_REDUNDANCY] = {"no_redundancy",
                               {"no other drive has its data; once the cause is fixed, run " CHECK,
                                OR "save the remaining objects for a new store: {rescue}"}},
    [PROBLEM_DRIVE_HANGS] = {"drive_hangs",
                             {"look for disk errors on the machine of {host} with `dmesg`",
                              "once the disk answers again, " WAIT}},
    [PROBLEM_NEW_DISK_NOT_MOUNTED] = {"new_disk_not_mounted",
                                      {"mount an empty disk, and " MAKE_DIRECTORY,
                                       OR "to use the directory without a separate disk, run "
                                          "`{kofn} drive replace {drive} --force`"}},
    [PROBLEM_NEW_DISK_NEEDED] = {"new_disk_needed",
                                 {"once an empty disk is mounted, " MAKE_DIRECTORY}},
    [PROBLEM_ONLY_COPY] =
        {"only_copy",
         {RESCUE, "let the drive erase that data with `{kofn} drive check {drive} --rebuild`"},
         "the last step erases the objects that only this drive has, which can be all that it "
         "holds. Some of them may have been deleted on purpose while it was offline"},
    [PROBLEM_DRAINING] =
        {"draining",
         {"to watch its data move to the other drives, run `{kofn} cluster status --wait`"}},
    [PROBLEM_ONLY_OLD_COPIES] =
        {"only_old_copies",
         {RESCUE, "if no newer copy is left, run `{kofn} drive check {drive} --trust`"},
         RISK_ERASES},
    [PROBLEM_TOO_FEW_DRIVES] = {"too_few_drives",
                                {RESCUE,
                                 "too few drives are left; to continue with the data that they "
                                 "have, run `{kofn} lost accept`"},
                                RISK_ERASES},
    [PROBLEM_HEALING] = {"healing", {"none is needed; you can " WAIT}},
    [PROBLEM_HOST_CLONED] = {"host_cloned",
                             {"on the refused machine, stop kofn permanently{with_disable}",
                              OR "to keep the refused machine, switch the other one off",
                              "give the refused one the address of {host}, and restart kofn "
                              "there{with_restart_there}"}},
    [PROBLEM_OBJECTS_UNREADABLE] =
        {"objects_unreadable",
         {"to see which are lost, and how to save or erase them, run `{kofn} lost list`",
          OR "if none is lost, re-upload the damaged objects listed by `{kofn} heal list`"}},
    [PROBLEM_DRIVE_FULL] =
        {"drive_full",
         {"{other_files}add drives or delete objects; to see what the buckets hold, "
          "run `{kofn} quota list`"}},
    [PROBLEM_FEW_DESCRIPTORS] = {"few_descriptors",
                                 {"unless clients can use fewer connections, raise the hard limit "
                                  "of open files of {host} and restart it{with_restart}"}},
    [PROBLEM_KEY_MISSING] =
        {"key_missing",
         {"put the original key into encryption.keys of {host}, and reload or restart that host",
          "see what needs each key with `{kofn} encryption list`"}},
    [PROBLEM_STATE_UNSAVED] =
        {"state_unsaved",
         {"free some space in the state directory of {host}, or fix the error in its log"}},
    [PROBLEM_HEAL_PAUSED] =
        {"heal_paused", {"repairs are paused; to resume them, run `{kofn} heal bandwidth auto`"}},
    [PROBLEM_HEAL_BLOCKED] =
        {"heal_blocked",
         {"some data cannot be rebuilt now; to see why, run `{kofn} heal list`",
          "once the cause is fixed, " WAIT}},
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

/* ---- what is at risk ---- */

uint64_t advice_bytes_at_stake(const struct health *health) {
  const struct state_poll *c = health->poll;
  uint64_t sum = 0;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct drive_report *r = &health->reports->drives[d];
    if (!c->o->used[d] || !state_of(c, d) || state_poll_votes(c, d)) continue;
    if (!r->detail.heard || r->detail.chunk_bytes == CHUNK_BYTES_UNKNOWN)
      return CHUNK_BYTES_UNKNOWN;
    sum += r->detail.chunk_bytes;
  }
  return sum;
}

static bool data_is_at_risk(const struct health *health, enum problem problem) {
  if (problem == PROBLEM_ONLY_COPY) return true;
  if (problem == PROBLEM_TOO_FEW_DRIVES) return advice_bytes_at_stake(health) > 0;
  for (unsigned pool = 0; pool < health->poll->map->pool_count; pool++)
    if (health->pools[pool].reads_survive < 0) return true;
  return health->stranded > 0;
}

/* ---- the variables ---- */

static void set_text(json_t *variables, const char *name, const char *text) {
  if (text[0]) json_object_set_new(variables, name, admin_text(text));
}

static struct next_text with_command(enum platform_task task, const char *host) {
  const struct next_text command = platform_command(task, host);
  struct next_text t = {""};
  if (command.text[0]) next_text_add(&t, " with `%s`", command.text);
  return t;
}

/* Returns false unless the operator's shell reaches all drives by the paths that this host has. */
static bool rescue_arguments(const struct worker *w, const struct health *health,
                             struct next_text *t) {
  const struct cluster_map *map = health->poll->map;
  const struct config *config = w->config;
  for (unsigned d = 0; d < map->drive_count; d++) {
    if (map->drives[d].gone) continue;
    if (map->drives[d].host != map->self) return false;
    if (health->reports->drives[d].detail.has_data)
      next_text_add(t, " %s", shell_word(map->drives[d].path).text);
  }
  for (unsigned i = 0; t->text[0] && i < config->encryption.key_count; i++) {
    const char *file = config->encryption.keys[i].file;
    if (!file || file[0] != '/') return false;
    next_text_add(t, " --key-file %s", shell_word(file).text);
  }
  return !platform_is_container() && t->text[0] && strlen(t->text) + 1 < sizeof t->text;
}

/* Without --leftovers, one intact index would hide the objects that only lost ones named. */
static void set_rescue(json_t *variables, const struct worker *w, const struct health *health) {
  struct next_text arguments = {""};
  if (rescue_arguments(w, health, &arguments)) {
    json_object_set_new(variables, "rescue",
                        admin_words("stop the host%s, and in a directory with enough room run "
                                    "`kofn rescue%s --leftovers --to rescued`",
                                    with_command(PLATFORM_STOP, nullptr).text, arguments.text));
    json_object_set_new(
        variables, "start_after_rescue",
        admin_words("start the host again%s", with_command(PLATFORM_START, nullptr).text));
    return;
  }
  struct next_text keys = {""};
  for (unsigned i = 1; i <= w->config->encryption.key_count; i++)
    next_text_add(&keys, " --key-file key%u", i);
  const char *copy_keys = " Copy the encryption keys to key1 and so on, with mode 600.";
  json_object_set_new(
      variables, "rescue",
      admin_words("stop all hosts. On one machine, link or copy (cp -aL) the directory of each "
                  "drive that has data into a directory named drives.%s Then run "
                  "`kofn rescue drives/*%s --leftovers --to rescued`",
                  keys.text[0] ? copy_keys : "", keys.text));
  set_text(variables, "start_after_rescue", "start all hosts again");
}

static void set_root_command(json_t *variables, const char *name, struct slice command,
                             const char *host) {
  struct next_text t = {""};
  if (!command.len) return;
  next_text_add(&t, "%.*s", (int)command.len, (const char *)command.data);
  set_text(variables, name, platform_set_owner(t.text, host).text);
}

static bool host_is_replaceable(const struct cluster_map *map, unsigned host) {
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host && !drive_is_replaceable(map, d)) return false;
  return true;
}

static void set_drive(json_t *variables, const struct health *health, unsigned d, bool managed) {
  const struct cluster_map *map = health->poll->map;
  const struct drive_detail *detail = &health->reports->drives[d].detail;
  const char *id = map->hosts[map->drives[d].host].id;
  const char *host = map->drives[d].host == map->self ? nullptr : id;
  const bool machine = !platform_is_container();
  set_text(variables, "drive", shell_word(map->drives[d].name).text);
  set_text(variables, "host", id);
  if (host_is_replaceable(map, map->drives[d].host))
    set_text(variables, managed ? "invitable_host" : "replaceable_host", id);
  set_text(variables, "diagnose", platform_command(PLATFORM_DIAGNOSE, host).text);
  set_root_command(variables, "fix", detail->fix, host);
  /* Only the host itself can say which user it runs as. */
  set_root_command(variables, "make_directory",
                   detail->heard ? detail->make_directory
                                 : slice_str(next_make_directory(map->drives[d].path).text),
                   host);
  json_object_update_new(
      variables,
      json_pack("{s:o, s:o, s:s, s:o}", "with_start",
                admin_text(with_command(PLATFORM_START, host).text), "with_restart",
                admin_text(with_command(PLATFORM_RESTART, host).text), "there",
                machine ? " on that machine" : "", "as_root",
                machine && map->host_count > 1 ? admin_words(" as root on %s", id)
                                               : json_string(machine ? " as root" : "")));
}

/* A command that names a container or a pod could reach the wrong one of two copies. */
static void set_clone(json_t *variables) {
  const bool service = platform_get() == PLATFORM_SERVICE;
  json_object_set_new(variables, "with_disable",
                      json_string(service ? " with `systemctl disable --now kofn`" : ""));
  json_object_set_new(variables, "with_restart_there",
                      json_string(service ? " with `systemctl restart kofn`" : ""));
}

static void set_at_stake(json_t *variables, uint64_t bytes) {
  json_object_set_new(variables, "at_stake",
                      bytes == CHUNK_BYTES_UNKNOWN
                          ? json_string("up to all data on the drives that are waiting to rejoin")
                          : admin_words("up to about %s", bytes_words((long long)bytes).text));
}

/* Estimates what the buckets take of a drive's file system. Returns false if that is not known. */
static bool bucket_bytes_on(const struct health *health, unsigned drive, double *ret_bytes) {
  const struct state_poll *c = health->poll;
  const struct drive_report *r = &health->reports->drives[drive];
  unsigned slots[MAP_POOLS_MAX] = {0};
  double bytes = 0;
  if (!health->use || !r->heard) return false;
  for (unsigned pool = 0; pool < c->map->pool_count; pool++)
    for (unsigned partition = 0; partition < partition_count; partition++)
      slots[pool] += placement_slot_of(c->placement, pool, partition, drive) >= 0;
  for (unsigned i = 0; i < health->use->catalogue->buckets; i++) {
    const struct measured *b = &health->use->of[i];
    if (!b->known || b->pool >= c->map->pool_count) return false;
    bytes += slots[b->pool] * weight_per_slot(c->o, b->pool, &b->used);
  }
  *ret_bytes = bytes * r->sharers;
  return true;
}

/* Deleting objects is poor advice if they take less than half of the space that is in use. */
static json_t *other_files_words(const struct health *health, unsigned drive) {
  const struct peer_state *s = state_of(health->poll, drive);
  const uint64_t used = s && s->full ? s->total_bytes - MIN(s->free_bytes, s->total_bytes) : 0;
  double ours = 0;
  if (!used || !bucket_bytes_on(health, drive, &ours) || 2 * ours >= (double)used)
    return json_string("");
  return admin_words(
      "look for other programs' files on the file system of %s, where objects take only about %s "
      "of the %s in use. Otherwise ",
      health->poll->map->drives[drive].name, bytes_words((long long)ours).text,
      bytes_words((long long)used).text);
}

/* ---- the steps ---- */

/* Returns NULL if a variable has no value. */
static json_t *expand(const char *text, const json_t *variables) {
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = STEP_BYTES_MAX};
  for (const char *open; (open = strchr(text, '{')); text = strchr(open, '}') + 1) {
    const json_t *value = json_object_getn(variables, open + 1, strcspn(open + 1, "}"));
    if (!value) return nullptr;
    put_bytes(&out, slice_of(text, (size_t)(open - text)));
    put_bytes(&out, slice_str(json_string_value(value)));
  }
  put_bytes(&out, slice_of(text, strlen(text) + 1));
  return out.failed ? nullptr : admin_text((const char *)out.data);
}

/* Splits off the command with which the sentence ends, if it does. */
static json_t *step_json(const char *sentence, bool alternative) {
  const char *last = sentence + strlen(sentence) - 1, *command = nullptr;
  for (const char *at = sentence; *last == '`' && (at = strstr(at, " `")); at++) command = at;
  if (!command)
    return json_pack("{s:s, s:n, s:b}", "action", sentence, "next", "alternative", alternative);
  return json_pack("{s:s%, s:s%, s:b}", "action", sentence, (size_t)(command - sentence), "next",
                   command + 2, (size_t)(last - command - 2), "alternative", alternative);
}

json_t *advice_json(const struct worker *w, const struct health *health, enum problem problem,
                    unsigned drive) {
  const bool at_risk = problem == PROBLEM_NO_REDUNDANCY || data_is_at_risk(health, problem);
  json_t *variables = json_object(), *steps = json_array();
  set_text(variables, "kofn", platform_command(PLATFORM_KOFN, nullptr).text);
  set_drive(variables, health, drive, w->config->cluster.managed);
  set_clone(variables);
  set_at_stake(variables, advice_bytes_at_stake(health));
  if (problem == PROBLEM_DRIVE_FULL)
    json_object_set_new(variables, "other_files", other_files_words(health, drive));
  if (at_risk) set_rescue(variables, w, health);
  for (size_t i = 0; i < STEPS_MAX && remedies[problem].steps[i]; i++) {
    const bool alternative = remedies[problem].steps[i][0] == OR[0];
    json_auto_t *sentence = expand(remedies[problem].steps[i] + alternative, variables);
    if (sentence) json_array_append_new(steps, step_json(json_string_value(sentence), alternative));
  }
  json_t *risk =
      at_risk && remedies[problem].risk ? expand(remedies[problem].risk, variables) : nullptr;
  const json_t *first = json_array_get(steps, 0);
  json_decref(variables);
  return json_pack("{s:s, s:o?, s:O?, s:O?, s:o}", "code", remedies[problem].code, "risk", risk,
                   "action", json_object_get(first, "action"), "next",
                   json_object_get(first, "next"), "steps", steps);
}
