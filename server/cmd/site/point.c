/* point.c: chooses the recovery point of a restore, and checks each copy against it. It also finds
 * out whether the restored cluster may write to the backup. See docs/internals/points.md. */
#include "config/config.h"
#include "config/util/clock.h"
#include "config/util/site_mutant.h"
#include "server/cmd/site/restore.h"
#include "server/replicate/owner.h"
#include "server/s3/replication/rules.h"

#define ANSWER_POLL_MS 500

static struct point_place place_of(const struct restore *r, const char *cluster) {
  const char *name = text_of(r->copy, "name");
  struct point_place place = {r->run.source, slice_of(name, strcspn(name, "/"))};
  if (!r->copy && r->run.configured) place.bucket = slice_str(r->run.configured->catalog_bucket);
  snprintf(place.cluster, sizeof place.cluster, "%.32s", cluster);
  return place;
}

/* ---- choosing ---- */

/* The points of a backup that has been stopped say nothing about what other rules have copied. */
static bool catalog_has_backup(const struct restore *r) {
  json_auto_t *id = catalog_words(S3_BACKUP_RULE "%s:", text_of(r->copy, "remote"));
  const char *name;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(r->catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      if (slice_starts_with(slice_str(text_of(rule, "id")), slice_str(json_string_value(id))))
        return true;
    }
  }
  return false;
}

/* The catalog is copied after the cut, so it may have buckets that did not exist then. */
static void later_buckets_drop(struct restore *r) {
  const char *hex;
  json_t *entry;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    const char *name = text_of(entry, "name");
    if (json_object_get(entry, "cut_ms") ||
        point_get(entry, "created_ms") <= point_get(r->point, "time_ms"))
      continue;
    if (json_object_del(catalog_entries(r->catalog, CATALOG_BUCKETS), name) == 0)
      restore_report(r, "note", name, json_string("it was created after the recovery point"));
  }
}

_waits_ int restore_point_find(struct restore *r, const json_t *choice, struct slice secret) {
  const struct cmd_args *a = r->run.a;
  struct point_place place =
      place_of(r, r->copy ? text_of(r->copy, "cluster") : text_of(r->run.status, "cluster_id"));
  /* A thief who has the catalog's key can backdate a point, but not its arrival. */
  const struct point_query query = {point_get(choice, "point"), r->at_ms,
                                    a->new_secrets ? r->at_ms : 0};
  CALL call = {0};
  struct claim claim;
  char why[WHY_BYTES];
  if (!place.cluster[0] || (r->copy && !catalog_has_backup(r))) return CMD_OK;
  if (!claim_read(&place, &call, &claim))
    return FAIL(r, "cannot read who owns the backup: %s", call.words);
  r->has_claim = claim.text[0];
  if (a->latest || (choice && !query.number)) return CMD_OK;
  struct catalog_key key;
  if (catalog_key_derive(secret, slice_str(place.cluster), &key) < 0)
    return FAIL(r, "out of memory");
  place.key = &key;
  if (!point_find(&place, query, &r->point, why))
    return FAIL(r, "cannot read the recovery points: %s; --latest restores without them", why);
  if (choice && point_get(r->point, "number") != query.number)
    return FAIL(r, "the recovery point of the unfinished restore is gone; begin with empty drives");

  json_auto_t *name = catalog_words("%.*s/%s", (int)place.bucket.len, place.bucket.data,
                                    text_of(r->point, "catalog"));
  const char *chosen = text_of(r->copy, "name");
  const bool named = choice || (a->catalog && strcmp(a->catalog, chosen) == 0);
  if (r->point && !r->at_ms && !named && !restore_is_own(r, r->copy) &&
      strcmp(json_string_value(name), chosen) != 0) {
    json_decref(TAKE(r->copy));
    if (restore_catalog_find(r, json_string_value(name), secret) != CMD_OK)
      return FAIL(r, "the recovery point's catalog is missing; --latest restores without it");
  }
  later_buckets_drop(r);
  return CMD_OK;
}

void restore_point_print(struct restore *r) {
  const long long time_ms = number_of(r->point, "time_ms");
  if (r->point) {
    printf("The recovery point is %s (@%lld.%03lld), %s.\n", moment_utc(time_ms).text,
           time_ms / 1000, time_ms % 1000, moment_age(time_ms, (int64_t)realtime_ms()).text);
    if (r->at_ms && point_get(r->point, "stored_ms") > r->at_ms)
      printf("It arrived after --at, at %s. After a break-in, give --new-secrets.\n",
             moment_utc(number_of(r->point, "stored_ms")).text);
  } else if (r->has_claim && !r->at_ms && !r->run.a->latest) {
    restore_report(r, "missing", "*",
                   json_string("the backup has not reached its first recovery point, so only what "
                               "had arrived comes back"));
  } else {
    printf("%s, so this restores whatever had arrived, unchecked.\n",
           r->run.a->latest ? "--latest uses no recovery point" : "There is no recovery point");
  }
}

/* ---- checking ---- */

static const json_t *entry_find(const struct restore *r, const json_t *source) {
  const char *hex, *target = strchr(text_of(source, "target"), '/') + 1;
  json_t *entry;
  json_object_foreach(json_object_get(r->point, "buckets"), hex, entry) {
    if (strcmp(text_of(entry, "name"), text_of(source, "bucket")) == 0 &&
        strcmp(text_of(entry, "target"), target) == 0)
      return entry;
  }
  return NULL;
}

uint64_t restore_point_cut(const struct restore *r, const json_t *source) {
  return SITE_MUTANT(restore_takes_latest) ? 0 : point_get(entry_find(r, source), "cut_ms");
}

static void entry_report(struct restore *r, const json_t *entry, const struct tally *t) {
  const char *bucket = text_of(entry, "name");
  const long long time_ms = number_of(entry, "time_ms");
  if (!point_can_cut(&t->traits))
    restore_report(r, "note", bucket,
                   json_string("its copy keeps no history, so it may also have later changes"));
  if (time_ms != number_of(r->point, "time_ms"))
    restore_report(
        r, "note", bucket,
        catalog_words("it was behind, and has the earlier recovery point %s (@%lld.%03lld)",
                      moment_utc(time_ms).text, time_ms / 1000, time_ms % 1000));
  if (number_of(entry, "ahead"))
    restore_report(r, "note", bucket,
                   catalog_words("keys that kept changing may have a later state: at most %lld, "
                                 "such as %s",
                                 number_of(entry, "ahead"), text_of(entry, "ahead_key")));
  if (number_of(entry, "refused"))
    restore_report(
        r, "missing", bucket,
        catalog_words("keys that could not be replicated: %lld", number_of(entry, "refused")));
  if (t->later)
    restore_report(r, "note", bucket,
                   catalog_words("writes and deletions after the recovery point that are left out: "
                                 "%llu; --latest takes %s",
                                 (unsigned long long)t->later,
                                 r->at_ms ? "those that had arrived by --at" : "them too"));
}

_waits_ bool restore_point_check(struct restore *r, json_t *source) {
  const json_t *entry = entry_find(r, source), *summary = json_object_get(entry, "summary");
  const char *bucket = text_of(source, "bucket");
  const struct slice target = slice_str(text_of(entry, "target"));
  const bool is_older = summary && point_get(summary, "cut_ms") != point_get(entry, "cut_ms");
  char why[WHY_BYTES];
  struct tally now, then;
  if (!r->point) return true;
  if (!point_get(entry, "cut_ms")) {
    restore_report(
        r, "missing", bucket,
        json_string("its first copy was unfinished, so only what had arrived comes back"));
    return true;
  }
  if (!tally_copy(r->run.source, target, point_get(entry, "cut_ms"), &now, why) ||
      (is_older && !tally_copy(r->run.source, target, point_get(summary, "cut_ms"), &then, why))) {
    restore_report(r, "failed", bucket,
                   catalog_words("cannot read %s: %s", text_of(source, "target"), why));
    return false;
  }
  entry_report(r, entry, &now);
  json_object_set(source, "has_later", json_boolean(now.later));
  if (!summary || (is_older && !point_can_cut(&now.traits))) {
    restore_report(r, "note", bucket, json_string("it has no summary to be checked against"));
    return true;
  }
  const uint64_t missing = tally_missing(is_older ? &then : &now, summary);
  if (missing && !SITE_MUTANT(summary_unchecked))
    restore_report(r, "missing", bucket,
                   catalog_words("%s lacks at least %llu of the versions that the bucket had at %s",
                                 text_of(source, "target"), (unsigned long long)missing,
                                 moment_utc(number_of(summary, "time_ms")).text));
  else if (!is_older && !json_object_get(summary, "sizes"))
    restore_report(r, "note", bucket,
                   json_string("it was changing, so only a minimum number of objects is checked"));
  else if (is_older)
    restore_report(r, "note", bucket,
                   catalog_words("it is checked against its last summary, of %s",
                                 moment_utc(number_of(summary, "time_ms")).text));
  return true;
}

/* ---- the owner ---- */

static _waits_ bool owner_ask(const struct point_place *place, struct remote_writable *backup,
                              struct remote_call *call, bool *ret_alive) {
  struct claim claim = {CLAIM_ASKED};
  puts("Asking whether the cluster that owns the backup is still running.");
  fflush(stdout);
  if (!claim_write(place, backup, call, CLAIM_ASKED)) return false;
  for (unsigned ms = 0; ms < OWNER_ANSWER_MS && !*ret_alive; ms += ANSWER_POLL_MS) {
    if (fiber_sleep(ANSWER_POLL_MS) < 0 || !claim_read(place, call, &claim)) return false;
    *ret_alive = strcmp(claim.text, CLAIM_ASKED) != 0;
  }
  return true;
}

static _waits_ bool owner_settle(struct restore *r, struct remote_writable *backup,
                                 struct remote_call *call) {
  const char *own = text_of(r->run.status, "cluster_id"), *known = text_of(r->record, "owner");
  struct point_place place = place_of(r, known[0] ? known : text_of(r->copy, "cluster"));
  bool alive = known[0] && !r->run.a->take_over;
  if (!owner_find(&place, call)) return false;
  if (strcmp(place.cluster, own) != 0) {
    r->is_trial = true;
    if (!r->rebuilds) return true;
    json_object_set_new(r->record, "owner", json_string(place.cluster));
    if (!restore_remote_find(r, text_of(r->copy, "remote"))) return true;
    if (!alive && !r->run.a->take_over && !owner_ask(&place, backup, call, &alive)) return false;
    if (alive || import_stopped) return true;
    if (!claim_write(&place, backup, call, own)) return false;
  }
  r->is_trial = false;
  if (r->rebuilds) json_object_del(r->record, "owner");
  return true;
}

_waits_ int restore_owner_settle(struct restore *r) {
  const struct remote_config config = import_source_config(&r->run);
  const char *remote = text_of(r->copy, "remote");
  struct remote_writable *backup;
  CALL call = {0};
  if (!r->has_claim) return CMD_OK;
  if (remote_open_writable(fiber_env(), &config, call.words, &backup) < 0)
    return FAIL(r, "%s", call.words);
  fiber_sleep(0); /* The loop's clock has stood still. */
  const bool ok = owner_settle(r, backup, &call);
  remote_close(remote_of(backup));
  if (import_stopped) return FAIL(r, "interrupted");
  if (!ok && !(r->is_trial && call.status == 403))
    return FAIL(r, "cannot find out who owns the backup: %s", call.words);
  if (r->is_trial && r->rebuilds && restore_remote_find(r, remote))
    printf(
        "%s, so this is a trial, and replicates nothing.\n"
        "`kofn replicate add --all %s --take-over` hands the backup to this cluster.\n",
        ok ? "Another cluster owns the backup" : "The access key cannot claim the backup", remote);
  return CMD_OK;
}
