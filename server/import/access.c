/* access.c: chooses the requests with which --verify compares access.
 *
 *   each bucket -> each caller -> the bucket's lists and settings
 *                              -> each path that a policy of either side names:
 *                                 its list, a missing key, a real object and its version
 *
 * The real objects come from kofn's lists, which the walk has compared with the source's. */
#include "server/copy/format/page.h"
#include "server/import/paths.h"
#include "server/import/probe.h"

#define PATHS_MAX 200 /* for one caller in one bucket */
#define LIST "list-type=2&max-keys=1"
#define LIST_VERSIONS "versions=&max-keys=1"

static const char *const bucket_queries[] = {"uploads=&max-uploads=1",
                                             "location=",
                                             "versioning=",
                                             "policy=",
                                             "acl=",
                                             "tagging=",
                                             "lifecycle=",
                                             "encryption=",
                                             "object-lock=",
                                             "notification=",
                                             "replication="};

struct comparison {
  struct import_run *r;
  struct probes probes;
  json_t *secrets; /* of the callers, by access key */
  json_t *samples; /* of the bucket at hand, by prefix; see sample_of */
};

/* ---- real objects ---- */

static json_t *sample_parse(const struct page *page) {
  const struct copy_version *chosen = nullptr;
  list_foreach(it, &page->versions) {
    const struct copy_version *v = version_of(it);
    if (!v->marker && (!chosen || (v->latest && !chosen->latest))) chosen = v;
  }
  if (!chosen) return nullptr;
  return json_pack("{s:s%, s:s%, s:b}", "key", chosen->key.data, chosen->key.len, "version_id",
                   chosen->id.data, chosen->id.len, "latest", chosen->latest);
}

/* Returns {"key", "version_id", "latest"} of an object below the prefix, or null. */
static _waits_ const json_t *sample_of(struct comparison *c, const char *bucket,
                                       const char *prefix) {
  if (json_object_get(c->samples, prefix)) return json_object_get(c->samples, prefix);
  REQUEST call = {.bucket = slice_str(bucket)};
  struct page page;
  json_t *sample = nullptr;
  remote_call_param(&call, "versions", SLICE_LIT(""));
  remote_call_param(&call, "encoding-type", SLICE_LIT("url"));
  remote_call_param(&call, "max-keys", SLICE_LIT("100"));
  remote_call_param(&call, "prefix", slice_str(prefix));
  if (await_remote_read(remote_of(c->r->target), &call) &&
      page_parse(answer_of(&call), true, &page) == 0) {
    sample = sample_parse(&page);
    page_free(&page);
  } else {
    import_note(&c->r->found, CATALOG_BUCKETS, bucket,
                "access to its objects is not compared, because kofn does not list them: %s",
                call.words);
  }
  import_put(&c->r->found, c->samples, prefix, sample ? sample : json_null());
  return json_object_get(c->samples, prefix);
}

/* ---- one caller in one bucket ---- */

static _waits_ void query_send(struct comparison *c, struct probe probe, const char *query) {
  probe.query = query;
  probe_send(&c->probes, &probe);
}

/* Adds the name to the set, and returns whether it is new there. */
static bool is_first(struct comparison *c, json_t *seen, const char *name) {
  if (json_object_get(seen, name)) return false;
  import_put(&c->r->found, seen, name, json_true());
  return true;
}

static _waits_ void lists_compare(struct comparison *c, struct probe probe, const char *prefix) {
  probe.prefix = prefix[0] ? prefix : nullptr;
  query_send(c, probe, LIST);
  query_send(c, probe, LIST_VERSIONS);
  probe.prefix = prefix;
  query_send(c, probe, LIST "&delimiter=%2F");
}

static _waits_ void object_compare(struct comparison *c, struct probe probe, const json_t *sample) {
  probe.key = text_of(sample, "key");
  if (flag_of(sample, "latest")) {
    query_send(c, probe, nullptr);
    query_send(c, probe, "tagging=");
  }
  probe.version_id = text_of(sample, "version_id");
  query_send(c, probe, nullptr);
}

static _waits_ void paths_compare(struct comparison *c, struct probe probe) {
  struct import_run *r = c->r;
  json_auto_t *paths = json_object(), *prefixes = json_object(), *keys = json_object();
  const char *key;
  json_t *value;
  unsigned count = 0;
  import_put(&r->found, paths, IMPORT_PROBE_NAME, json_string(""));
  import_paths_find(&r->found, r->offered, probe.caller.access_key, probe.bucket, paths);
  import_paths_find(&r->found, r->cluster, probe.caller.access_key, probe.bucket, paths);
  if (json_object_size(paths) > PATHS_MAX)
    import_note(&r->found, CATALOG_BUCKETS, probe.bucket,
                "access is compared only for the first %d paths that a caller's policies name",
                PATHS_MAX);
  json_object_foreach(paths, key, value) {
    if (count++ == PATHS_MAX || c->probes.given_up || import_stopped) break;
    const char *prefix = json_string_value(value);
    const json_t *sample = sample_of(c, probe.bucket, prefix);
    if (is_first(c, prefixes, prefix)) lists_compare(c, probe, prefix);
    if (json_is_object(sample) && is_first(c, keys, text_of(sample, "key")))
      object_compare(c, probe, sample);
    if (is_first(c, keys, key))
      probe_send(&c->probes, &(struct probe){probe.caller, probe.bucket, .key = key});
  }
}

/* The bucket "" stands for the list of buckets. */
static _waits_ void caller_compare(struct comparison *c, struct remote_caller caller,
                                   const char *bucket) {
  const struct probe probe = {caller, bucket};
  probe_send(&c->probes, &(struct probe){caller, bucket, .head = bucket[0] != 0});
  if (!bucket[0]) return;
  for (size_t i = 0; i < ARRAY_LEN(bucket_queries); i++) query_send(c, probe, bucket_queries[i]);
  paths_compare(c, probe);
}

/* ---- all of them ---- */

static _waits_ void bucket_compare(struct comparison *c, const char *bucket) {
  const char *access_key;
  json_t *secret;
  json_object_clear(c->samples);
  if (bucket[0]) caller_compare(c, (struct remote_caller){nullptr, nullptr}, bucket);
  json_object_foreach(c->secrets, access_key, secret) {
    caller_compare(c, (struct remote_caller){access_key, json_string_value(secret)}, bucket);
  }
}

/* kofn may have the source's own pair in its configuration, which its catalog does not show. */
static _waits_ void callers_choose(struct comparison *c) {
  struct import_run *r = c->r;
  const char *name;
  json_t *key;
  json_object_foreach(catalog_entries(r->offered, CATALOG_KEYS), name, key) {
    if (catalog_entry(r->cluster, CATALOG_KEYS, name) ||
        (strcmp(name, text_of(r->profile, "access_key")) == 0 && import_target_knows_pair(r)))
      import_put(&r->found, c->secrets, name, json_string(text_of(key, "secret_key")));
    else
      import_note(&r->found, CATALOG_KEYS, name,
                  "its access is not compared, because kofn lacks it");
  }
}

static void sum_report(const struct comparison *c, size_t buckets) {
  struct sentence s = {""};
  c->r->result.access = (typeof(c->r->result.access)){true, json_object_size(c->secrets), buckets,
                                                      c->probes.compared, c->probes.different};
  sentence_add(&s, "compared ");
  sentence_add_count(&s, (long long)c->probes.compared, "read");
  sentence_add(&s, " in ");
  sentence_add_count(&s, (long long)buckets, "bucket");
  sentence_add(&s, ", without a key and with ");
  sentence_add_count(&s, (long long)json_object_size(c->secrets), "access key");
  sentence_add(&s, "; %llu differ%s", (unsigned long long)c->probes.different,
               c->probes.different == 1 ? "s" : "");
  sentence_add(&s, ". Not compared: writes%s.",
               c->r->knows_users ? "" : ", and users, because the source does not show them");
  import_report_summary(c->r, "access: ", "%s", s.text);
}

_waits_ int import_access_compare(struct import_run *r) {
  json_auto_t *secrets = json_object(), *samples = json_object();
  struct comparison c = {r, {r}, secrets, samples};
  json_t *buckets = catalog_entries(r->found.catalog, CATALOG_BUCKETS), *unused;
  const char *name;
  size_t done = 0;
  callers_choose(&c);
  if (!r->o->buckets) bucket_compare(&c, "");
  json_object_foreach(buckets, name, unused) {
    if (c.probes.given_up || import_stopped) break;
    if (!catalog_entry(r->cluster, CATALOG_BUCKETS, name)) {
      import_note(&r->found, CATALOG_BUCKETS, name,
                  "its access is not compared, because kofn lacks it");
      continue;
    }
    import_report_progress(
        r, &(struct import_progress){IMPORT_PROBING, name, done++, json_object_size(buckets)});
    bucket_compare(&c, name);
  }
  fiber_join(&c.probes.lanes);
  import_bar_clear(r);
  if (import_stopped) return import_report_error(r, CMD_FAILED, "interrupted");
  sum_report(&c, done);
  return CMD_OK;
}
