/* access.c: compares access for --verify.
 *
 *   each bucket -> each caller -> the bucket's lists and settings
 *                              -> each path that a policy of either side names:
 *                                 its list, a missing key, a real object and its version
 *
 * A probe sends the same read-only request to the source and to kofn, and reports it if one side
 * allows what the other denies. The real objects come from kofn's lists, which the walk has
 * compared with the source's. */
#include "server/copy/format/page.h"
#include "server/copy/remote/transport.h"
#include "server/import/paths.h"
#include "server/import/run.h"

#define PROBE_LANES 16 /* requests in flight on each side */
#define PROBE_KEY_BYTES_MAX 1024
#define TARGET_BYTES_MAX (32u << 10)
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
  json_t *secrets; /* of the callers, by access key */
  json_t *samples; /* of the bucket at hand, by prefix; see sample_of */
  uint64_t compared, different;
  bool given_up; /* A store is unavailable. That has been reported, and nothing more is sent. */
  struct fiber_group lanes;
};

/* ---- one probe ---- */

/* `caller` and `bucket` must live until the probe ends. The rest is copied, and may be NULL. */
struct probe {
  struct remote_caller caller;
  const char *bucket;
  const char *query; /* encoded */
  const char *key, *version_id, *prefix;
  bool head;
};

enum verdict { ALLOWED, DENIED, UNKNOWN, FAILED };

struct probe_lane {
  struct comparison *comparison;
  struct remote_caller caller;
  const char *bucket;
  char key[PROBE_KEY_BYTES_MAX + 1];
  struct remote_call calls[2]; /* the source's, then kofn's */
};

static const char *const side_names[] = {"the source", "kofn"};

/* A store says that a key or setting is missing only to a caller who has passed its check. */
static enum verdict verdict_of(const struct remote_call *call) {
  if (call->status / 100 == 2 || call->status == 404 || call->status == 416) return ALLOWED;
  if (call->status == 401 || call->status == 403 || strstr(call->code, "Token")) return DENIED;
  return call->err < 0 || (remote_call_may_pass(call) && call->status != 500) ? FAILED : UNKNOWN;
}

static json_t *request_words(const struct probe_lane *lane) {
  _cleanup_(byte_writer_free) struct byte_writer target = {.max = TARGET_BYTES_MAX};
  remote_call_target(&lane->calls[0], true, &target);
  if (target.failed) return json_string("a request");
  return catalog_words("%s %.*s", lane->calls[0].head_only ? "HEAD" : "GET",
                       (int)target.len - (target.data[target.len - 1] == '='),
                       (const char *)target.data);
}

static void lane_report(const struct probe_lane *lane, enum import_finding_kind kind,
                        const char *words) {
  const char *key = lane->caller.access_key;
  json_auto_t *request = alloc_checked(request_words(lane));
  json_auto_t *why = alloc_checked(catalog_words("%s %s%s: %s", json_string_value(request),
                                                 key ? "with the access key " : "without a key",
                                                 key ? key : "", words));
  import_report_finding(
      lane->comparison->r,
      (struct import_finding){kind, "access", lane->bucket[0] ? lane->bucket : "*",
                              json_string_value(why),
                              .access = {json_string_value(request), key, lane->calls[0].status,
                                         lane->calls[1].status}});
}

/* Such an answer is usually the same for all callers, so it is named once. */
static void unknown_note(const struct probe_lane *lane, unsigned side) {
  json_auto_t *request = request_words(lane);
  import_note(&lane->comparison->r->found, CATALOG_BUCKETS, lane->bucket[0] ? lane->bucket : "*",
              "access is not compared for %s, because %s answers %d %s",
              request ? json_string_value(request) : "", side_names[side], lane->calls[side].status,
              lane->calls[side].code);
}

/* Compares two answers to ListBuckets, in the buckets that both stores have. */
static void names_judge(const struct probe_lane *lane) {
  struct comparison *c = lane->comparison;
  json_auto_t *theirs = json_object(), *ours = json_object();
  _cleanup_(byte_writer_free) struct byte_writer token = {.max = TARGET_BYTES_MAX};
  bool of_minio = false, differs = false;
  char words[REMOTE_WORDS_BYTES];
  const char *name;
  json_t *unused;
  for (unsigned side = 0; side < 2; side++) {
    if (!import_bucket_page_parse(answer_of(&lane->calls[side]), side ? ours : theirs, &token,
                                  &of_minio) ||
        token.len) {
      unknown_note(lane, side);
      return;
    }
  }
  json_object_foreach(catalog_entries(c->r->found.catalog, CATALOG_BUCKETS), name, unused) {
    const bool in_theirs = json_object_get(theirs, name), in_ours = json_object_get(ours, name);
    if (in_theirs == in_ours || !catalog_entry(c->r->cluster, CATALOG_BUCKETS, name)) continue;
    snprintf(words, sizeof words, "only %s lists the bucket %s", side_names[in_ours], name);
    lane_report(lane, IMPORT_DIFFERS, words);
    differs = true;
  }
  c->compared++;
  c->different += differs;
}

static void lane_judge(const struct probe_lane *lane) {
  struct comparison *c = lane->comparison;
  const struct remote_call *source = &lane->calls[0], *kofn = &lane->calls[1];
  const enum verdict theirs = verdict_of(source), ours = verdict_of(kofn);
  const unsigned worse = ours > theirs;
  char words[2 * REMOTE_WORDS_BYTES];
  if (MAX(theirs, ours) == FAILED) {
    snprintf(words, sizeof words, "the comparison of access ends here; %s: %s", side_names[worse],
             lane->calls[worse].words);
    if (!c->given_up) lane_report(lane, IMPORT_FAILED, words);
    c->given_up = true;
    return;
  }
  if (MAX(theirs, ours) == UNKNOWN && (source->status != kofn->status || kofn->status >= 500)) {
    unknown_note(lane, worse);
    return;
  }
  if (!lane->bucket[0] && theirs == ALLOWED && ours == ALLOWED) {
    names_judge(lane);
    return;
  }
  c->compared++;
  if ((theirs == ALLOWED) == (ours == ALLOWED)) return;
  c->different++;
  snprintf(words, sizeof words, "the source %s it (%d), and kofn %s it (%d)",
           theirs == ALLOWED ? "allows" : "denies", source->status,
           ours == ALLOWED ? "allows" : "denies", kofn->status);
  lane_report(lane, IMPORT_DIFFERS, words);
}

/* A 500 of MinIO lasts, so only other failures are worth the remote's patience. */
static _waits_ int side_ask(void *arg, size_t side) {
  struct probe_lane *lane = arg;
  const struct import_run *r = lane->comparison->r;
  struct remote *remote = side == 0 ? r->source : remote_of(r->target);
  struct remote_call *call = &lane->calls[side];
  call->once = true;
  await_remote_read(remote, call);
  call->once = false;
  if (verdict_of(call) == FAILED && !import_stopped) await_remote_read(remote, call);
  return 0;
}

static _waits_ void lane_run(void *arg) {
  _cleanup_free_ struct probe_lane *lane = arg;
  if (!lane->comparison->given_up && !import_stopped && fiber_for_each(2, 2, side_ask, lane) == 0)
    lane_judge(lane);
  remote_call_reset(&lane->calls[0]);
  remote_call_reset(&lane->calls[1]);
}

/* Waits until a lane is free, and starts the probe there. */
static _waits_ void probe_send(struct comparison *c, const struct probe *probe) {
  struct probe_lane *lane = xcalloc(1, sizeof *lane);
  *lane = (struct probe_lane){c, probe->caller, probe->bucket};
  snprintf(lane->key, sizeof lane->key, "%s", probe->key ? probe->key : "");
  for (struct remote_call *call = lane->calls; call < lane->calls + 2; call++) {
    *call = (struct remote_call){.bucket = slice_str(lane->bucket),
                                 .key = slice_str(lane->key),
                                 .query.max = TARGET_BYTES_MAX,
                                 .caller = &lane->caller,
                                 .head_only = probe->head};
    if (probe->query) put_bytes(&call->query, slice_str(probe->query));
    if (probe->prefix) remote_call_param(call, "prefix", slice_str(probe->prefix));
    if (probe->version_id) remote_call_param(call, "versionId", slice_str(probe->version_id));
    if (probe->key && !probe->query) remote_call_header(call, "range", SLICE_LIT("bytes=0-0"));
  }
  fiber_spawn(&c->lanes, PROBE_LANES, lane_run, lane);
}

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
  probe_send(c, &probe);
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
    if (count++ == PATHS_MAX || c->given_up || import_stopped) break;
    const char *prefix = json_string_value(value);
    const json_t *sample = sample_of(c, probe.bucket, prefix);
    if (is_first(c, prefixes, prefix)) lists_compare(c, probe, prefix);
    if (json_is_object(sample) && is_first(c, keys, text_of(sample, "key")))
      object_compare(c, probe, sample);
    if (is_first(c, keys, key))
      probe_send(c, &(struct probe){probe.caller, probe.bucket, .key = key});
  }
}

/* The bucket "" stands for the list of buckets. */
static _waits_ void caller_compare(struct comparison *c, struct remote_caller caller,
                                   const char *bucket) {
  const struct probe probe = {caller, bucket};
  probe_send(c, &(struct probe){caller, bucket, .head = bucket[0] != 0});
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
                                                      c->compared, c->different};
  sentence_add(&s, "compared ");
  sentence_add_count(&s, (long long)c->compared, "read");
  sentence_add(&s, " in ");
  sentence_add_count(&s, (long long)buckets, "bucket");
  sentence_add(&s, ", without a key and with ");
  sentence_add_count(&s, (long long)json_object_size(c->secrets), "access key");
  sentence_add(&s, "; %llu differ%s", (unsigned long long)c->different,
               c->different == 1 ? "s" : "");
  sentence_add(&s, ". Not compared: writes%s.",
               c->r->knows_users ? "" : ", and users, because the source does not show them");
  import_report_summary(c->r, "access: ", "%s", s.text);
}

_waits_ int import_access_compare(struct import_run *r) {
  json_auto_t *secrets = json_object(), *samples = json_object();
  struct comparison c = {r, secrets, samples};
  json_t *buckets = catalog_entries(r->found.catalog, CATALOG_BUCKETS), *unused;
  const char *name;
  size_t done = 0;
  callers_choose(&c);
  if (!r->o->buckets) bucket_compare(&c, "");
  json_object_foreach(buckets, name, unused) {
    if (c.given_up || import_stopped) break;
    if (!catalog_entry(r->cluster, CATALOG_BUCKETS, name)) {
      import_note(&r->found, CATALOG_BUCKETS, name,
                  "its access is not compared, because kofn lacks it");
      continue;
    }
    import_report_progress(
        r, &(struct import_progress){IMPORT_PROBING, name, done++, json_object_size(buckets)});
    bucket_compare(&c, name);
  }
  fiber_join(&c.lanes);
  import_bar_clear(r);
  if (import_stopped) return import_report_error(r, CMD_FAILED, "interrupted");
  sum_report(&c, done);
  return CMD_OK;
}
