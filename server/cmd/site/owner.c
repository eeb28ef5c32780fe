/* owner.c: decides whether the restored cluster may write to the backup (docs/internals/points.md).
 *
 * With --trial it never may, and with --take-over it does at once. Otherwise the restore asks the
 * owner. Silence does not prove a loss, so an operator at a terminal must then confirm. An
 * unattended run takes over, because scripts for 0.4.0 rely on replication resuming. It leaves a
 * doubt, which the owner can dispute. Where the store cannot keep the owner's versions until that
 * is settled, it is a trial instead. So it is for a backup of 0.4.0, whose owner never answers,
 * would go on writing, and has left no recovery point. */
#include "server/replicate/owner.h"

#include <unistd.h>

#include "server/cmd/site/restore.h"
#include "server/replicate/site.h"
#include "server/replicate/successor.h"

#define ANSWER_POLL_MS 500
#define UNKNOWN_CLUSTER "00000000000000000000000000000000" /* A catalog of 0.3.0 has no id. */

/* The hosts record in "taken" that an operator has handed a backup to this cluster. */
static bool was_trial(const struct restore *r) {
  return json_object_get(r->record, "owner") && !json_object_get(r->record, "taken");
}

bool restore_only_reads(const struct restore *r) {
  return r->a->trial || (flag_of(r->record, "trial") && was_trial(r));
}

int restore_owner_check(struct restore *r) {
  const struct cmd_args *a = r->a;
  const bool connected = json_array_size(r->remotes);
  if (a->take_over && (restore_only_reads(r) || (was_trial(r) && connected && !r->rebuilds)))
    return REFUSE(r, "this cluster is a trial; --take-over needs empty drives");
  if (a->take_over && !r->rebuilds && json_is_false(json_object_get(r->record, "confirmed")))
    puts("This confirms no earlier take-over; `kofn replicate add --all REMOTE --take-over` does.");
  if (!a->trial || !connected || was_trial(r)) return CMD_OK;
  if (!r->rebuilds || flag_of(r->record, "unfinished"))
    return REFUSE(r, "this cluster may already write to the backup; --trial needs empty drives");
  return CMD_OK;
}

static bool is_connected(const struct restore *r) {
  bool connected = false;
  const json_t *source;
  size_t i;
  json_array_foreach(r->sources, i, source) {
    connected |= restore_remote_find(r, text_of(source, "target")) != nullptr;
  }
  return connected;
}

/* Returns whether any restored rule could reach a remote. */
static bool has_remotes(const struct restore *r) {
  return json_array_size(r->remotes) > 0;
}

/* Returns whether a rule would resume, which may be for another remote than the one read. */
static bool has_rules(const struct restore *r) {
  const char *name;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(r->catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      if (restore_remote_find(r, text_of(rule, "to"))) return true;
    }
  }
  return false;
}

/* Rules for single buckets are no backup. They resume unless the cluster that has them answers. */
static bool asks_about_rules(const struct restore *r) {
  return r->rebuilds && !r->has_claim && !r->has_ownerless_backup && !r->a->take_over &&
         !flag_of(r->record, "unfinished") && json_object_size(r->relatives) && has_rules(r);
}

static bool is_ownerless_trial(const struct restore *r) {
  if (r->has_claim || !r->rebuilds || r->a->take_over) return false;
  if (flag_of(r->record, "unfinished")) return was_trial(r);
  return r->has_ownerless_backup && (restore_is_unconfirmed(r) || !has_remotes(r));
}

void restore_owner_print(const struct restore *r) {
  const bool connected = is_connected(r);
  if (restore_only_reads(r))
    puts("This is a trial: it restores no replication rules, and writes nothing to the backup.");
  else if (connected && is_ownerless_trial(r))
    puts("The backup names no owner that could be asked, so only --take-over takes it over.");
  else if (asks_about_rules(r))
    puts("This cluster will replicate if the original is silent. --trial only tests the restore.");
  else if (r->rebuilds && !r->has_claim && r->a->take_over && !restore_has_backup_rule(r->catalog))
    puts(has_remotes(r)
             ? "This cluster will replicate in place of the original."
             : "This cluster has no `remotes`, so it does not stop the original's replication.");
  else if (connected && r->rebuilds && !r->has_claim)
    puts(
        "The backup names no owner, so this cluster will write to it. If the original cluster is\n"
        "still in use, stop the restore, and test with --trial on empty drives.");
  else if (connected && r->rebuilds && r->a->plan)
    printf("This cluster %s. --trial only tests the restore.\n",
           r->a->take_over ? "will take the backup over"
                           : "may take the backup over if its owner is silent");
}

/* A cluster that has ended its backup, or has replaced the owner without one, reads no claim. */
static _waits_ bool owner_ask(const struct point_place *place, struct remote_writable *backup,
                              struct remote_call *call, bool *ret_alive) {
  struct point_place last = *place;
  struct claim claim, answer;
  puts("Asking whether the cluster that owns the backup is still running.");
  fflush(stdout);
  if (!claim_write(place, backup, call, CLAIM_ASKED) || !successor_find(&last, "", call) ||
      !question_ask(&last, backup, call))
    return false;
  for (unsigned ms = 0; ms < OWNER_ANSWER_MS && !*ret_alive; ms += ANSWER_POLL_MS) {
    if (fiber_sleep(ANSWER_POLL_MS) < 0 || !claim_read(place, call, &claim) ||
        !question_read(&last, call, &answer))
      return false;
    *ret_alive = strcmp(claim.text, CLAIM_ASKED) != 0 || strcmp(answer.text, CLAIM_ASKED) != 0;
  }
  return true;
}

static bool is_unattended(void) {
  return !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO);
}

bool restore_is_unconfirmed(const struct restore *r) {
  const struct cmd_args *a = r->a;
  return !a->take_over && !a->trial && (is_unattended() || a->yes);
}

static _waits_ int take_over_confirm(struct restore *r) {
  if (r->a->take_over || is_unattended()) return CMD_OK;
  puts(
      "The original cluster may still be running. Go on only if this one replaces it, because\n"
      "this takes its backup over. To test the restore, give --trial instead.");
  return import_confirm(&r->run);
}

static void take_over_print(const struct restore *r, const char *previous) {
  const char *remote = text_of(r->copy, "remote");
  printf(
      "%s has taken the backup over from the cluster %s.\n"
      "To undo that, stop this cluster. On the other one, run\n"
      "`kofn replicate add --all %s --take-over`.\n"
      "That copies none of this cluster's writes there, but a later restore may bring them back.\n",
      r->a->take_over ? "This cluster" : "There was no answer.\nThis cluster", previous, remote);
  if (restore_is_unconfirmed(r))
    printf(
        "A drill should give --trial. If this cluster does replace the other, confirm that:\n"
        "run the same command here after the restore. Until then, older versions do not expire.\n");
  fflush(stdout);
}

/* Returns false if `call` has failed. *ret_status is that of the operator's confirmation. */
static _waits_ bool owner_settle(struct restore *r, struct remote_writable *backup,
                                 struct remote_call *call, int *ret_status) {
  const char *own = text_of(r->run.status, "cluster_id"), *known = text_of(r->record, "owner");
  struct point_place place = restore_point_place(r, known[0] ? known : text_of(r->copy, "cluster"));
  const struct point_place own_place = restore_point_place(r, own);
  bool alive = known[0] && !r->a->take_over;
  if (!owner_find(&place, call)) return false;
  r->has_successor =
      strcmp(place.cluster, text_of(r->copy, "cluster")) != 0 && strcmp(place.cluster, own) != 0;
  if (strcmp(place.cluster, own) != 0) {
    r->is_trial = true;
    if (!r->rebuilds) return true;
    json_object_set_new(r->record, "owner", json_string(place.cluster));
    if (!restore_remote_find(r, text_of(r->copy, "remote"))) return true;
    bool is_safe = true;
    if (!alive && restore_is_unconfirmed(r)) *ret_status = restore_keeping_check(r, &is_safe);
    if (*ret_status != CMD_OK || !is_safe) return true;
    if (!alive && !r->a->take_over && !owner_ask(&place, backup, call, &alive)) return false;
    if (alive || import_stopped) return true;
    *ret_status = take_over_confirm(r);
    if (*ret_status != CMD_OK) return true;
    if (restore_is_unconfirmed(r) && !doubt_open(&own_place, backup, call)) return false;
    if (!claim_write(&place, backup, call, own)) return false;
    take_over_print(r, place.cluster);
    json_object_set(r->record, "confirmed", json_boolean(!restore_is_unconfirmed(r)));
  } else if (r->a->take_over && r->rebuilds) {
    json_object_set(r->record, "confirmed", json_true());
  }
  r->is_trial = false;
  if (r->rebuilds) json_object_del(r->record, "owner");
  return true;
}

/* `kind` is "trial" or "ownerless". The hosts then do not copy their catalog either. */
static void trial_record(struct restore *r, const char *kind) {
  const char *owner = text_of(r->copy, "cluster");
  json_object_set_new(r->record, "owner", json_string(owner[0] ? owner : UNKNOWN_CLUSTER));
  json_object_set(r->record, kind, json_true());
}

/* The hosts would follow a claim of their own rather than the record. */
static _waits_ int own_claim_check(struct restore *r) {
  const struct point_place own = restore_point_place(r, text_of(r->run.status, "cluster_id"));
  struct claim claim;
  CALL call = {0};
  const json_t *remote;
  size_t i;
  if (!has_remotes(r) || flag_of(r->record, "unfinished")) return CMD_OK;
  if (!claim_read(&own, &call, &claim) && call.status != 403)
    return FAIL(r, "cannot read who owns the backup: %s", call.words);
  bool has_own = claim.text[0];
  json_array_foreach(r->remotes, i, remote) {
    has_own |= json_is_object(json_object_get(remote, "point"));
  }
  return has_own ? REFUSE(r, "this cluster has had a backup of its own; a trial needs empty drives")
                 : CMD_OK;
}

static _waits_ int trial_begin(struct restore *r, const char *cause, const char *effect) {
  const char *remote = text_of(r->copy, "remote");
  if (!has_remotes(r)) return CMD_OK;
  const int status = own_claim_check(r);
  if (status != CMD_OK) return status;
  restore_unclaimed_rules_drop(r);
  printf(
      "%s, so this is a trial, and replicates nothing.\n"
      "`kofn replicate add --all %s --take-over --force` %s.\n"
      "What you have deleted or changed here then reaches the backup too.\n",
      cause, remote[0] ? remote : "REMOTE", effect);
  return CMD_OK;
}

/* A cluster in use that gets another's bucket follows no claim for it, so it gets no rules. */
static int foreign_bucket_settle(struct restore *r) {
  r->is_trial = true;
  restore_rules_drop(r);
  if (r->a->take_over)
    puts("This cluster is in use, so it takes nothing over. `kofn replicate add` gives it copies.");
  return CMD_OK;
}

/* Rules for single buckets stay if the catalog may be this cluster's own or its predecessor's. */
static bool is_foreign(const struct restore *r) {
  return !restore_is_own(r, r->copy) &&
         (r->has_ownerless_backup ||
          (text_of(r->copy, "cluster")[0] && !json_object_get(r->record, "copy")));
}

/* Any of the site's clusters may be the living one, because none of them has deposed another. */
static _waits_ bool relatives_ask(const struct restore *r, struct remote_writable *remote,
                                  struct remote_call *call, bool *ret_alive) {
  const char *id;
  json_t *unused;
  puts("Asking whether the original cluster is still running.");
  fflush(stdout);
  json_object_foreach(r->relatives, id, unused) {
    const struct point_place place = restore_point_place(r, id);
    if (!question_ask(&place, remote, call)) return false;
  }
  for (unsigned ms = 0; ms < OWNER_ANSWER_MS && !*ret_alive && !import_stopped;
       ms += ANSWER_POLL_MS) {
    if (fiber_sleep(ANSWER_POLL_MS) < 0) return false;
    json_object_foreach(r->relatives, id, unused) {
      const struct point_place place = restore_point_place(r, id);
      struct claim answer;
      if (!question_read(&place, call, &answer)) return false;
      *ret_alive |= strcmp(answer.text, CLAIM_ASKED) != 0;
    }
  }
  return true;
}

/* Sets *ret_cause if the rules must not resume. */
static _waits_ int rules_owner_ask(struct restore *r, const char **ret_cause) {
  const struct remote_config config = import_source_config(&r->run);
  struct remote_writable *remote;
  bool alive = false;
  CALL call = {0};
  if (remote_open_writable(fiber_env(), &config, call.words, &remote) < 0)
    return FAIL(r, "%s", call.words);
  fiber_sleep(0); /* The loop's clock has stood still. */
  const bool ok = relatives_ask(r, remote, &call, &alive);
  remote_close(remote_of(remote));
  if (import_stopped) return FAIL(r, "interrupted");
  if (alive)
    *ret_cause = "The original cluster is still running";
  else if (!ok && call.status != 403)
    return FAIL(r, "cannot ask the original cluster: %s; give --trial or --take-over", call.words);
  else if (!ok)
    *ret_cause = "The access key cannot ask the original cluster";
  else if (restore_is_unconfirmed(r))
    puts("There was no answer. A drill should give --trial, or its changes reach the copies.");
  return CMD_OK;
}

static _waits_ int ownerless_settle(struct restore *r) {
  if (!r->rebuilds) return is_foreign(r) ? foreign_bucket_settle(r) : CMD_OK;
  const char *cause = is_ownerless_trial(r) ? "The original cluster may still be running" : nullptr;
  const bool asks = asks_about_rules(r);
  const int status = asks ? rules_owner_ask(r, &cause) : CMD_OK;
  if (status != CMD_OK) return status;
  r->is_trial = cause != nullptr;
  if (r->is_trial) {
    trial_record(r, "ownerless");
    return trial_begin(r, cause, "starts this one's backup. Stop the other first");
  }
  if (r->a->take_over) json_object_del(r->record, "owner");
  if (flag_of(r->record, "unfinished")) return CMD_OK;
  return asks || r->has_ownerless_backup || is_connected(r) ? take_over_confirm(r) : CMD_OK;
}

static _waits_ int role_settle(struct restore *r) {
  const struct remote_config config = import_source_config(&r->run);
  const char *remote = text_of(r->copy, "remote");
  struct remote_writable *backup;
  CALL call = {0};
  r->is_trial = restore_only_reads(r);
  if (r->is_trial && r->rebuilds) trial_record(r, "trial");
  if (r->is_trial) return r->rebuilds ? own_claim_check(r) : CMD_OK;
  if (!r->has_claim) return ownerless_settle(r);
  if (remote_open_writable(fiber_env(), &config, call.words, &backup) < 0)
    return FAIL(r, "%s", call.words);
  fiber_sleep(0); /* The loop's clock has stood still. */
  int status = CMD_OK;
  const bool ok = owner_settle(r, backup, &call, &status);
  remote_close(remote_of(backup));
  if (status != CMD_OK) return status;
  if (import_stopped) return FAIL(r, "interrupted");
  if (!ok && (!r->is_trial || call.status != 403 || r->a->take_over))
    return FAIL(r, "cannot claim the backup: %s; --trial only reads it", call.words);
  if (!r->is_trial) return CMD_OK;
  if (!r->rebuilds) return restore_is_own(r, r->copy) ? CMD_OK : foreign_bucket_settle(r);
  if (r->a->take_over && !restore_remote_find(r, remote)) return CMD_OK;
  return trial_begin(
      r, ok ? "Another cluster owns the backup" : "The access key cannot claim the backup",
      "stops the owner's backup, and starts this one's");
}

/* Clusters that 0.4.0 has restored are not linked by successors, so each relative gets one. */
static _waits_ bool predecessors_stop(const struct restore *r, struct remote_writable *remote,
                                      struct remote_call *call) {
  const struct point_place own = restore_point_place(r, text_of(r->run.status, "cluster_id"));
  const char *restored = text_of(r->copy, "cluster"), *id;
  json_t *unused;
  if (restored[0] &&
      !successor_become(restore_point_place(r, restored), own.cluster, remote, call, r->record))
    return false;
  json_object_foreach(r->relatives, id, unused) {
    if (!successor_become(restore_point_place(r, id), own.cluster, remote, call, r->record))
      return false;
  }
  return successor_replace(&own, remote, call, r->record);
}

_waits_ int restore_owner_settle(struct restore *r) {
  const struct remote_config config = import_source_config(&r->run);
  struct remote_writable *remote;
  CALL call = {0};
  const int status = role_settle(r);
  if (status != CMD_OK || r->is_trial || !r->rebuilds || !has_remotes(r)) return status;
  if (!r->a->take_over && (flag_of(r->record, "unfinished") || !(r->has_claim || has_rules(r))))
    return CMD_OK;
  if (remote_open_writable(fiber_env(), &config, call.words, &remote) < 0)
    return FAIL(r, "%s", call.words);
  fiber_sleep(0); /* The loop's clock has stood still. */
  const bool ok = predecessors_stop(r, remote, &call);
  remote_close(remote_of(remote));
  if (import_stopped) return FAIL(r, "interrupted");
  if (!ok) return FAIL(r, "cannot stop the original cluster's replication: %s", call.words);
  json_object_set_new(r->record, "take_overs",
                      json_integer(number_of(r->record, "take_overs") + 1));
  r->quiet_ms = env_now_ms(fiber_env()) + OWNER_POLL_MS;
  if (!r->has_claim && !restore_has_backup_rule(r->catalog))
    puts(
        "This cluster replicates in place of the original. To undo that, run\n"
        "`kofn replicate resync --take-over` on the other one.");
  return CMD_OK;
}

_waits_ void restore_owner_wait(void) {
  fiber_sleep(0); /* The loop's clock has stood still. */
  fiber_sleep(OWNER_POLL_MS);
}

_waits_ void restore_predecessors_wait(const struct restore *r) {
  fiber_sleep(0); /* The loop's clock has stood still. */
  const uint64_t now_ms = env_now_ms(fiber_env());
  if (now_ms < r->quiet_ms) fiber_sleep(r->quiet_ms - now_ms);
}

_waits_ int restore_owner_confirm(struct restore *r) {
  const struct remote_config config = import_source_config(&r->run);
  struct remote_writable *backup;
  CALL call = {0};
  if (!flag_of(r->record, "confirmed")) return CMD_OK;
  if (remote_open_writable(fiber_env(), &config, call.words, &backup) < 0)
    return FAIL(r, "%s", call.words);
  fiber_sleep(0); /* The loop's clock has stood still. */
  const struct point_place own = restore_point_place(r, text_of(r->run.status, "cluster_id"));
  struct point_place owner = own;
  bool ok = owner_find(&owner, &call);
  /* Otherwise the hold is that of a later take-over. */
  if (ok && strcmp(owner.cluster, own.cluster) == 0) ok = doubt_settle(&own, backup, &call);
  remote_close(remote_of(backup));
  return ok ? CMD_OK : FAIL(r, "cannot confirm the take-over: %s", call.words);
}
