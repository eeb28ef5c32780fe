/* sources.c: follows a bucket's rules of replication to its copies at the second site. */
#include "config/config.h"
#include "server/restore/run.h"
#include "server/s3/replication/rules.h"

static struct slice url_bare(const char *url) {
  const size_t len = strlen(url);
  return slice_of(url, len - (len && url[len - 1] == '/'));
}

static struct slice remote_name_of(const char *target) {
  return slice_of(target, strcspn(target, "/"));
}

bool restore_is_source(const struct restore *r, const json_t *remote) {
  return slice_eq(url_bare(text_of(remote, "url")), url_bare(text_of(r->run.profile, "url")));
}

const struct config_remote *restore_remote_configured(const struct config *config,
                                                      const char *url) {
  const struct config_remote *found = nullptr;
  unsigned count = 0, catalogs = 0;
  for (unsigned i = 0; i < config->remote_count; i++) {
    const struct config_remote *remote = &config->remotes[i];
    if (!slice_eq(url_bare(remote->url), url_bare(url))) continue;
    count++;
    catalogs += remote->catalog_key != nullptr;
    if (!found || remote->catalog_key) found = remote;
  }
  return count == 1 || catalogs == 1 ? found : nullptr;
}

const json_t *restore_remote_find(const struct restore *r, const char *target) {
  const json_t *remote;
  size_t i;
  json_array_foreach(r->remotes, i, remote) {
    if (slice_eq(slice_str(text_of(remote, "name")), remote_name_of(target))) return remote;
  }
  return nullptr;
}

static bool is_only_remote(const struct restore *r, const char *target) {
  const char *name;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(r->catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      if (!slice_eq(remote_name_of(text_of(rule, "to")), remote_name_of(target))) return false;
    }
  }
  return r->catalog;
}

/* Returns 1 if a target lies at the store of --from, 0 if not, and -1 if nothing tells. */
static int target_is_there(const struct restore *r, const char *target) {
  const json_t *remote = restore_remote_find(r, target), *other;
  const struct slice of_copy = slice_str(text_of(r->copy, "remote"));
  size_t i;
  if (remote && restore_is_source(r, remote)) return 1;
  if (of_copy.len) return slice_eq(of_copy, remote_name_of(target));
  json_array_foreach(remote ? r->remotes : nullptr, i, other) {
    if (restore_is_source(r, other)) return 0;
  }
  return is_only_remote(r, target) ? 1 : -1;
}

/* The flaws of a rule, the worst one first. Only the first two surely leave objects out. */
enum flaw { FLAW_DISABLED, FLAW_TAGS, FLAW_NEW_ONLY, FLAW_NO_DELETES, FLAW_NONE };

static enum flaw flaw_of(const json_t *rule) {
  if (json_is_false(json_object_get(rule, "enabled"))) return FLAW_DISABLED;
  if (json_object_get(rule, "tags")) return FLAW_TAGS;
  if (!flag_of(rule, "existing_objects")) return FLAW_NEW_ONLY;
  return flag_of(rule, "delete_markers") ? FLAW_NONE : FLAW_NO_DELETES;
}

static bool is_backup(const json_t *rule) {
  return slice_starts_with(slice_str(text_of(rule, "id")), SLICE_LIT(S3_BACKUP_RULE));
}

static unsigned rank_of(const json_t *rule) {
  return 2 * flaw_of(rule) + is_backup(rule);
}

static bool has_plain_rule(const json_t *rules, const char *target) {
  const json_t *rule;
  size_t i;
  json_array_foreach(rules, i, rule) {
    if (!is_backup(rule) && strcmp(text_of(rule, "to"), target) == 0) return true;
  }
  return false;
}

/* Returns whether another rule's copy has all that this one's has. Of equal rules the first
 * stays. */
static bool is_covered(const json_t *rules, size_t index) {
  const json_t *rule = json_array_get(rules, index), *other;
  const struct slice prefix = slice_str(text_of(rule, "prefix"));
  size_t i;
  json_array_foreach(rules, i, other) {
    const struct slice wider = slice_str(text_of(other, "prefix"));
    const bool same_target = strcmp(text_of(other, "to"), text_of(rule, "to")) == 0;
    if (!slice_starts_with(prefix, wider)) continue;
    if (!same_target && flaw_of(other) <= FLAW_TAGS && flaw_of(rule) != FLAW_DISABLED) continue;
    if (rank_of(other) > rank_of(rule)) return true;
    if (rank_of(other) == rank_of(rule) && (wider.len < prefix.len || i < index)) return true;
  }
  return false;
}

static void source_add(struct restore *r, const char *bucket, json_t *rule, bool only_backup) {
  static const char *const words[] = {
      [FLAW_DISABLED] = "was disabled, so the replica may be out of date",
      [FLAW_TAGS] = "replicated only objects with certain tags",
      [FLAW_NEW_ONLY] = "did not replicate objects that were older than the rule",
      [FLAW_NO_DELETES] = "replicated no deletions, so deleted objects come back"};
  const char *to = text_of(rule, "to"), *prefix = text_of(rule, "prefix");
  const char *chosen = r->o->prefix ? r->o->prefix : "";
  const enum flaw flaw = flaw_of(rule);
  if (strncmp(prefix, chosen, MIN(strlen(prefix), strlen(chosen))) != 0) return;
  if (flaw != FLAW_NONE)
    REPORT(r, flaw <= FLAW_TAGS ? IMPORT_MISSING : IMPORT_NOTE, bucket, "its rule for %s %s", to,
           words[flaw]);
  json_array_append_new(
      r->sources, json_pack("{s:s, s:s, s:s, s:b, s:b}", "bucket", bucket, "target", to, "prefix",
                            strlen(chosen) > strlen(prefix) ? chosen : prefix, "complete",
                            flaw == FLAW_NONE, "only_backup", only_backup));
}

int restore_sources_add(struct restore *r, const char *bucket, const json_t *entry) {
  json_auto_t *rules = json_array();
  struct sentence prefixes = {""};
  bool whole = false;
  json_t *rule;
  size_t i;
  json_array_foreach(json_object_get(entry, "replication"), i, rule) {
    const int there = target_is_there(r, text_of(rule, "to"));
    if (there < 0)
      return REFUSE(r,
                    "cannot tell whether %s is stored at %s; give --from the url that this remote "
                    "has in the configuration",
                    text_of(rule, "to"), r->run.o->from);
    if (there) json_array_append(rules, rule);
  }
  json_array_foreach(rules, i, rule) {
    if (is_covered(rules, i)) continue;
    whole |= slice_starts_with(slice_str(r->o->prefix), slice_str(text_of(rule, "prefix")));
    sentence_add(&prefixes, "%s\"%s\"", prefixes.text[0] ? " or " : "", text_of(rule, "prefix"));
    source_add(r, bucket, rule, !has_plain_rule(rules, text_of(rule, "to")));
    if (is_backup(rule) && has_plain_rule(rules, text_of(rule, "to")))
      REPORT(r, IMPORT_NOTE, bucket,
             "another rule also names %s, so replicas that the bucket had received from elsewhere "
             "are not there",
             text_of(rule, "to"));
  }
  if (!json_array_size(rules))
    REPORT(r, IMPORT_MISSING, bucket, "it has no replica at %s, so no object comes back",
           r->run.o->from);
  else if (!whole)
    REPORT(r, IMPORT_MISSING, bucket, "only the keys that begin with %s have a replica",
           prefixes.text);
  return CMD_OK;
}
