/* replicate.c: `kofn replicate add`, `rm`, `resync`, `status`, `failed` and `verify`. */
#include <stdio.h>
#include <unistd.h>

#include "config/config.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/replicate/shared.h"

#define NO_REMOTES "this host's configuration has no remotes, so it cannot replicate"

/* A text that does not fit is cut, and the host then refuses it. */
void path_add(struct path *p, const char *name, const char *value) {
  cmd_path_add(p->text, sizeof p->text, name, value);
}

/* Returns the exit status, and has printed the reason unless that is CMD_OK. */
int replicate_ask(const struct cmd_args *a, const char *method, const struct path *p,
                  json_t **ret_doc) {
  json_decref(TAKE(*ret_doc));
  const int status = cmd_ask(a->address, method, p->text, nullptr, ret_doc);
  if (status == 200 && *ret_doc) return CMD_OK;
  if (json_object_get(*ret_doc, "problems")) return CMD_REFUSED; /* The caller prints them. */
  return cmd_answer_fail(status, *ret_doc, "see `kofn help replicate`");
}

/* Prints one line for each rule. */
static void rules_print(const char *label, const json_t *rules) {
  const json_t *rule, *tag;
  size_t i, n;
  json_array_foreach(rules, i, rule) {
    struct sentence s = {""};
    const char *prefix = text_of(rule, "prefix");
    const json_t *tags = json_object_get(rule, "tags");
    sentence_add(&s, "%s", prefix[0] || json_array_size(tags) ? "keys" : "all keys");
    if (prefix[0]) sentence_add(&s, " that begin with \"%s\"", prefix);
    json_array_foreach(tags, n, tag) {
      sentence_add(&s, " %s the tag %s=%s", n ? "and" : "with", text_of(tag, "key"),
                   text_of(tag, "value"));
    }
    if (!flag_of(rule, "existing_objects")) sentence_add(&s, ", only new objects");
    if (!flag_of(rule, "delete_markers")) sentence_add(&s, ", no delete markers");
    printf("  %s: %s\n", label, s.text);
  }
}

/* ---- add, rm and resync ---- */

/* A remote alone stands for its bucket of the same name. */
static struct path target_path(const char *route, const char *bucket, const char *to) {
  struct path p;
  snprintf(p.text, sizeof p.text, ROUTE "%s", route);
  path_add(&p, "bucket", bucket);
  path_add(&p, "to", to);
  const char *slash = strchr(to, '/');
  if (!slash) cmd_path_append(p.text, sizeof p.text, "/");
  if (!slash || !slash[1]) cmd_path_append(p.text, sizeof p.text, bucket);
  return p;
}

int cmd_replicate_add(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  struct path p = target_path("", a->words[0], a->words[1]);
  path_add(&p, "delete_markers", a->no_deletes ? "false" : nullptr);
  path_add(&p, "existing_objects", a->new_only ? "false" : nullptr);
  path_add(&p, "prefix", a->prefix);
  const int result = replicate_ask(a, "POST", &p, &doc);
  if (result != CMD_OK || printed_as_json(doc, a->json)) return result;
  const char *to = text_of(doc, "to");
  if (flag_of(doc, "made")) printf("Made the bucket %s.\n", to);
  printf("%s now replicates to %s. `kofn replicate status` shows its progress.\n",
         text_of(doc, "bucket"), to);
  rules_print("copies", json_object_get(doc, "rules"));
  rules_print("in place of", json_object_get(doc, "replaced"));
  if (flag_of(doc, "unmatched"))
    printf(
        "note: no key of %s begins with that prefix so far. A prefix is case-sensitive, and has no "
        "wildcards.\n",
        text_of(doc, "bucket"));
  if (flag_of(doc, "loses_locks"))
    printf("note: %s has no object lock, so the replicas get no retention and no legal hold.\n",
           to);
  if (!flag_of(doc, "versioned"))
    printf(
        "note: %s keeps no versions, so what is overwritten here is lost there too, and a delete "
        "marker that is replicated removes the object.\n",
        to);
  return CMD_OK;
}

int cmd_replicate_remove(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  const struct path p = target_path("", a->words[0], a->words[1]);
  const int result = replicate_ask(a, "DELETE", &p, &doc);
  if (result == CMD_OK && !printed_as_json(doc, a->json))
    printf(
        "%s is no longer replicated to %s. Existing replicas are kept, and pending changes are "
        "dropped.\n",
        text_of(doc, "bucket"), text_of(doc, "to"));
  return result;
}

int cmd_replicate_resync(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  struct path p = {ROUTE "/resync"};
  path_add(&p, "bucket", a->words[0]);
  const int result = replicate_ask(a, "POST", &p, &doc);
  if (result == CMD_OK && !printed_as_json(doc, a->json))
    printf(
        "A full scan of %s and its targets has started. `kofn replicate wait %s` waits for it.\n",
        text_of(doc, "bucket"), text_of(doc, "bucket"));
  return result;
}

/* ---- all buckets ---- */

static void backup_print(const char *remote, const json_t *plan) {
  printf("Every bucket, present and future, is replicated to %s/%sNAME.\n", remote,
         text_of(plan, "bucket_prefix"));
}

int cmd_replicate_add_all(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  struct path p = {ROUTE "/all"};
  path_add(&p, "force", a->force ? "true" : nullptr);
  path_add(&p, "dry_run", a->dry_run ? "true" : nullptr);
  path_add(&p, "bucket_prefix", a->bucket_prefix);
  path_add(&p, "remote", a->words[0]);
  cmd_set_timeout(CHECK_MS);
  const int result = replicate_ask(a, "POST", &p, &doc);
  const json_t *problems = json_object_get(doc, "problems");
  if (a->json && problems) print_json(doc);
  if (a->json || !problems) return result;
  print_sentences(result == CMD_OK ? "warning: " : "problem: ", problems);
  print_sentences("note: ", json_object_get(doc, "notes"));
  fflush(stdout);
  if (result != CMD_OK) {
    advice_print("see `kofn help replicate`",
                 "kofn: the check has failed; fix that and try again%s",
                 flag_of(doc, "fatal") ? "" : ", or accept it with --force");
  } else if (a->dry_run) {
    printf("The check has passed. A dry run starts no backup.\n");
  } else {
    backup_print(text_of(doc, "remote"), doc);
    printf(
        "The catalog is replicated too. `kofn replicate wait` returns when everything has "
        "arrived.\n");
  }
  return result;
}

int cmd_replicate_remove_all(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  struct path p = {ROUTE "/all"};
  path_add(&p, "remote", a->words[0]);
  int result = replicate_ask(a, "DELETE", &p, &doc);
  if (result == CMD_OK && !flag_of(doc, "found"))
    return advice_fail(CAUSE_NOT_FOUND, "`kofn replicate status` lists the targets",
                       "kofn: no backup goes to %s", a->words[0]);
  while (result == CMD_OK && number_of(doc, "removed"))
    result = replicate_ask(a, "DELETE", &p, &doc);
  if (result == CMD_OK)
    printf(
        "The backup to %s has stopped. Existing replicas and the buckets' own rules are kept, and\n"
        "the catalog is replicated as long as the remote has a catalog_bucket.\n",
        a->words[0]);
  return result;
}

/* ---- status ---- */

/* Without a bucket, a time other than 0 has the host copy the catalog unless it has since. */
static int status_ask(const struct cmd_args *a, long long since_ms, json_t **ret_doc) {
  struct path p = {ROUTE};
  if (since_ms && !a->word_count)
    snprintf(p.text, sizeof p.text, ROUTE "?catalog_since=%lld", since_ms);
  path_add(&p, "bucket", a->word_count ? a->words[0] : nullptr);
  return replicate_ask(a, "GET", &p, ret_doc);
}

/* Like status_ask, but refuses if there is no target. */
int replicate_targets_ask(const struct cmd_args *a, long long since_ms, json_t **ret_doc) {
  const int result = status_ask(a, since_ms, ret_doc);
  const json_t *target;
  size_t i;
  const bool has_remotes = json_array_size(json_object_get(*ret_doc, "remotes")) > 0;
  json_array_foreach(json_object_get(*ret_doc, "targets"), i, target) {
    if (has_remotes && strcmp(text_of(target, "state"), "disabled") != 0) return result;
  }
  if (result != CMD_OK) return result;
  if (has_remotes && !a->word_count && json_object_size(json_object_get(*ret_doc, "backups")))
    return CMD_OK;
  if (!has_remotes)
    return advice_fail(CAUSE_NOT_FOUND, "give every host the same `remotes`", "kofn: " NO_REMOTES);
  return advice_fail(CAUSE_NOT_FOUND, "`kofn replicate add` gives a bucket one",
                     "kofn: %.70s has %s target", a->word_count ? a->words[0] : "no bucket",
                     a->word_count ? "no" : "a");
}

static void key_print(const json_t *key) {
  printf("  ");
  print_text(text_of(key, "key"));
  printf(": ");
  print_text(text_of(key, "why"));
  putchar('\n');
}

void replicate_target_print(const json_t *t) {
  const long long lag = number_of(t, "lag_seconds"), refused = number_of(t, "refused");
  const json_t *keys = json_object_get(t, "refused_keys"), *key;
  struct sentence s =
      sentence_of("%s -> %s: %s", text_of(t, "bucket"), text_of(t, "to"), text_of(t, "state"));
  size_t i;
  if (number_of(t, "compared"))
    sentence_add(&s, " (%lld versions so far)", number_of(t, "compared"));
  if (lag)
    sentence_add(&s, lag < 120 ? ", %lld s behind" : ", %lld min behind",
                 lag < 120 ? lag : lag / 60);
  if (refused) sentence_add(&s, ", %lld not copied", refused);
  if (number_of(t, "stripped"))
    sentence_add(&s, ", up to %lld without their tags or metadata, which the store cannot hold",
                 number_of(t, "stripped"));
  if (text_of(t, "error")[0]) sentence_add(&s, ": %s", text_of(t, "error"));
  puts(s.text);
  rules_print("copies", json_object_get(t, "rules"));
  if (flag_of(t, "omits_replicas"))
    puts("  but no received replicas, because another rule names this target");
  json_array_foreach(keys, i, key) key_print(key);
  if (refused > (long long)json_array_size(keys))
    printf("  and %lld more; `kofn replicate failed %s` names all\n",
           refused - (long long)json_array_size(keys), text_of(t, "bucket"));
}

static long long remote_failing_count(const char *name, const json_t *targets) {
  const json_t *t;
  size_t i;
  long long count = 0;
  json_array_foreach(targets, i, t) {
    const char *to = text_of(t, "to");
    count += slice_eq(slice_of(to, strcspn(to, "/")), slice_str(name)) &&
             strcmp(text_of(t, "state"), "failing") == 0;
  }
  return count;
}

void replicate_remote_print(const json_t *remote, const json_t *targets) {
  const long long failing = remote_failing_count(text_of(remote, "name"), targets);
  const json_t *catalog = json_object_get(remote, "catalog");
  struct sentence s =
      sentence_of("remote %s at %s: %s to copy", text_of(remote, "name"), text_of(remote, "url"),
                  plural_words(number_of(remote, "waiting"), "change").text);
  if (failing) sentence_add(&s, "; %s failing", plural_words(failing, "target").text);
  puts(s.text);
  s = (struct sentence){""};
  if (!json_is_object(catalog))
    sentence_add(&s, "not copied, because the remote has no catalog_bucket");
  else if (text_of(catalog, "copy")[0])
    sentence_add(&s, "%s/%s", text_of(catalog, "bucket"), text_of(catalog, "copy"));
  else
    sentence_add(&s, "no copy yet");
  if (text_of(catalog, "error")[0]) sentence_add(&s, "; failing: %s", text_of(catalog, "error"));
  printf("  catalog: %s\n", s.text);
  if (!json_object_get(remote, "point")) return;
  s = (struct sentence){""};
  sentence_add_point(&s, json_object_get(remote, "point"), false);
  printf("  %s\n", s.text);
}

static bool is_stopped(const json_t *doc, const char *name) {
  const json_t *remote;
  size_t i;
  json_array_foreach(json_object_get(doc, "remotes"), i, remote) {
    if (strcmp(text_of(remote, "name"), name) == 0) return flag_of(remote, "paused");
  }
  return false;
}

int cmd_replicate_status(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  const int result = a->word_count ? replicate_targets_ask(a, 0, &doc) : status_ask(a, 0, &doc);
  const json_t *targets = json_object_get(doc, "targets"), *item;
  size_t i;
  if (result != CMD_OK || printed_as_json(doc, a->json)) return result;
  json_array_foreach(targets, i, item) replicate_target_print(item);
  if (json_array_size(json_object_get(doc, "remotes")) == 0) {
    puts("note: " NO_REMOTES ". Every host needs the same `remotes`.");
    return CMD_OK;
  }
  if (i == 0)
    printf("No bucket has a replication target. `kofn help replicate` shows how to add one.\n");
  json_array_foreach(json_object_get(doc, "remotes"), i, item)
      replicate_remote_print(item, targets);
  const char *remote;
  json_object_foreach(json_object_get(doc, "backups"), remote, item) {
    if (!is_stopped(doc, remote)) backup_print(remote, item);
  }
  print_uncopied(json_object_get(doc, "uncopied"));
  return CMD_OK;
}

/* ---- verify ---- */

static void finding_print(const struct cmd_args *a, const json_t *f) {
  if (a->json) {
    json_dumpf(f, stdout, JSON_COMPACT | JSON_SORT_KEYS);
  } else {
    printf("%-8s ", text_of(f, "kind"));
    print_text(text_of(f, "key")[0] ? text_of(f, "key") : "(the bucket)");
    if (text_of(f, "version")[0]) printf(" (version ");
    print_text(text_of(f, "version"));
    printf(text_of(f, "version")[0] ? "): " : ": ");
    print_text(text_of(f, "why"));
  }
  putchar('\n');
}

/* The kinds of findings that call for different advice. */
struct causes {
  bool failed, missing, differs, extra;
};

static void causes_advise(const struct causes *c, const json_t *target) {
  const char *bucket = text_of(target, "bucket");
  struct sentence s = {""};
  if (flag_of(target, "paused"))
    sentence_add(&s, "%s", text_of(target, "error"));
  else if (c->failed)
    sentence_add(&s, "fix what has failed, and run `kofn replicate verify %s` again", bucket);
  else if ((c->missing || c->extra) && number_of(target, "refused"))
    sentence_add(&s,
                 "`kofn replicate status %s` says why objects are refused, and once that is fixed, "
                 "`kofn replicate resync %s` copies them",
                 bucket, bucket);
  else if ((c->missing || c->extra) && strcmp(text_of(target, "state"), "current") != 0)
    sentence_add(&s, "replication is behind, so run `kofn replicate wait %s` and verify again",
                 bucket);
  else if (c->missing)
    sentence_add(&s, "`kofn replicate resync %s` copies what is missing", bucket);
  else if (c->differs)
    sentence_add(&s,
                 "`kofn replicate resync %s` sends tags and locks again, but shortens no lock; if "
                 "an object's bytes or metadata differ, write it again",
                 bucket);
  else if (c->extra)
    sentence_add(&s,
                 "it differs in what is current, so write or delete those keys again, or restore "
                 "them if this cluster has lost them");
  else
    sentence_add(&s, "copying again will not change that, for the reasons above");
  cmd_fail(CAUSE_FAILED, "kofn: %s is not known to be complete; %s", text_of(target, "to"), s.text);
}

static int target_verify(const struct cmd_args *a, const json_t *target) {
  const char *bucket = text_of(target, "bucket"), *to = text_of(target, "to");
  struct causes causes = {false};
  json_auto_t *doc = nullptr;
  struct path p = target_path("/verify", bucket, to);
  long long shown = 0;
  path_add(&p, "bytes", a->deep ? "true" : nullptr);
  int result = replicate_ask(a, "POST", &p, &doc);
  for (; result == CMD_OK; result = replicate_ask(a, "GET", &p, &doc)) {
    const json_t *finding;
    size_t i;
    json_array_foreach(json_object_get(doc, "findings"), i, finding) {
      finding_print(a, finding);
      causes.missing |= strcmp(text_of(finding, "kind"), "missing") == 0;
      causes.differs |= strcmp(text_of(finding, "kind"), "differs") == 0;
      causes.extra |= strcmp(text_of(finding, "kind"), "extra") == 0;
    }
    shown += (long long)i;
    fflush(stdout);
    if (strcmp(text_of(doc, "state"), "running") != 0) break;
    p = (struct path){ROUTE "/verify"};
    path_add(&p, "job", text_of(doc, "job"));
    if (i == 0) usleep(ANSWER_POLL_US / 4);
  }
  if (result != CMD_OK) return result;
  const long long found = number_of(doc, "found"), notes = number_of(doc, "notes");
  const bool whole = strcmp(text_of(doc, "state"), "done") == 0;
  struct sentence s = sentence_of(
      "%s -> %s: %s (%s), %s", bucket, to, plural_words(number_of(doc, "versions"), "version").text,
      bytes_words(number_of(doc, "bytes")).text,
      plural_words(found - number_of(doc, "failed"), "difference").text);
  if (notes) sentence_add(&s, " and %s", plural_words(notes, "note").text);
  if (found + notes > shown)
    sentence_add(&s, ", of which %lld are not shown", found + notes - shown);
  fprintf(a->json ? stderr : stdout, "%s%s\n", s.text, whole ? "" : "; not all could be compared");
  /* A DELETE that the target refuses shows only as a note. */
  const bool complete = whole && !found && !(notes && number_of(target, "refused"));
  if (complete && !number_of(doc, "versions") && !a->json)
    rules_print("nothing to compare among", json_object_get(target, "rules"));
  if (complete) return CMD_OK;
  causes.failed = !whole;
  causes.missing |= !found;
  causes_advise(&causes, target);
  return CMD_FAILED;
}

/* ---- failed ---- */

static int target_print_failed(const struct cmd_args *a, const json_t *target) {
  const char *bucket = text_of(target, "bucket"), *to = text_of(target, "to");
  json_auto_t *page = nullptr;
  json_t *key;
  size_t i;
  if (!a->json) printf("%s -> %s: %lld not copied\n", bucket, to, number_of(target, "refused"));
  do {
    struct path p = target_path("/failed", bucket, to);
    path_add(&p, "after", page ? text_of(page, "next") : nullptr);
    if (replicate_ask(a, "GET", &p, &page) != CMD_OK) return CMD_FAILED;
    json_array_foreach(json_object_get(page, "keys"), i, key) {
      json_object_update_new(key, json_pack("{s:s, s:s}", "bucket", bucket, "to", to));
      if (!a->json)
        key_print(key);
      else if (json_dumpf(key, stdout, JSON_COMPACT | JSON_SORT_KEYS) == 0)
        putchar('\n');
    }
  } while (text_of(page, "next")[0]);
  fflush(stdout);
  const char *state = text_of(target, "state");
  if (strcmp(state, "current") != 0 && strcmp(state, "incomplete") != 0)
    fprintf(stderr,
            "note: %s -> %s is %s, so changes may still be pending, and the list may grow\n",
            bucket, to, state);
  return CMD_OK;
}

static int targets_each(const struct cmd_args *a,
                        int (*fn)(const struct cmd_args *a, const json_t *target)) {
  json_auto_t *doc = nullptr;
  const json_t *t;
  size_t i;
  int result = replicate_targets_ask(a, 0, &doc);
  if (result != CMD_OK) return result;
  json_array_foreach(json_object_get(doc, "targets"), i, t) {
    if (strcmp(text_of(t, "state"), "disabled") == 0) continue;
    if (fn(a, t) != CMD_OK) result = CMD_FAILED;
  }
  return result;
}

int cmd_replicate_verify(const struct cmd_args *a) {
  return targets_each(a, target_verify);
}

int cmd_replicate_failed(const struct cmd_args *a) {
  return targets_each(a, target_print_failed);
}
