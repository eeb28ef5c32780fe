/* probe.c: see probe.h. */
#include "server/import/probe.h"

#include "server/copy/remote/transport.h"

#define TARGET_BYTES_MAX (32u << 10)

enum verdict { ALLOWED, DENIED, UNKNOWN, FAILED };

struct probe_lane {
  struct probes *probes;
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
      lane->probes->r,
      (struct import_finding){kind, "access", lane->bucket[0] ? lane->bucket : "*",
                              json_string_value(why),
                              .access = {json_string_value(request), key, lane->calls[0].status,
                                         lane->calls[1].status}});
}

/* Such an answer is usually the same for all callers, so it is named once. */
static void unknown_note(const struct probe_lane *lane, unsigned side) {
  json_auto_t *request = request_words(lane);
  import_note(&lane->probes->r->found, CATALOG_BUCKETS, lane->bucket[0] ? lane->bucket : "*",
              "access is not compared for %s, because %s answers %d %s",
              request ? json_string_value(request) : "", side_names[side], lane->calls[side].status,
              lane->calls[side].code);
}

/* Compares two answers to ListBuckets, in the buckets that both stores have. */
static void names_judge(const struct probe_lane *lane) {
  struct probes *p = lane->probes;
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
  json_object_foreach(catalog_entries(p->r->found.catalog, CATALOG_BUCKETS), name, unused) {
    const bool in_theirs = json_object_get(theirs, name), in_ours = json_object_get(ours, name);
    if (in_theirs == in_ours || !catalog_entry(p->r->cluster, CATALOG_BUCKETS, name)) continue;
    snprintf(words, sizeof words, "only %s lists the bucket %s", side_names[in_ours], name);
    lane_report(lane, IMPORT_DIFFERS, words);
    differs = true;
  }
  p->compared++;
  p->different += differs;
}

static void lane_judge(const struct probe_lane *lane) {
  struct probes *p = lane->probes;
  const struct remote_call *source = &lane->calls[0], *kofn = &lane->calls[1];
  const enum verdict theirs = verdict_of(source), ours = verdict_of(kofn);
  const unsigned worse = ours > theirs;
  char words[2 * REMOTE_WORDS_BYTES];
  if (MAX(theirs, ours) == FAILED) {
    snprintf(words, sizeof words, "the comparison of access ends here; %s: %s", side_names[worse],
             lane->calls[worse].words);
    if (!p->given_up) lane_report(lane, IMPORT_FAILED, words);
    p->given_up = true;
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
  p->compared++;
  if ((theirs == ALLOWED) == (ours == ALLOWED)) return;
  p->different++;
  snprintf(words, sizeof words, "the source %s it (%d), and kofn %s it (%d)",
           theirs == ALLOWED ? "allows" : "denies", source->status,
           ours == ALLOWED ? "allows" : "denies", kofn->status);
  lane_report(lane, IMPORT_DIFFERS, words);
}

/* A 500 of MinIO lasts, so only other failures are worth the remote's patience. */
static _waits_ int side_ask(void *arg, size_t side) {
  struct probe_lane *lane = arg;
  const struct import_run *r = lane->probes->r;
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
  if (!lane->probes->given_up && !import_stopped && fiber_for_each(2, 2, side_ask, lane) == 0)
    lane_judge(lane);
  remote_call_reset(&lane->calls[0]);
  remote_call_reset(&lane->calls[1]);
}

_waits_ void probe_send(struct probes *p, const struct probe *probe) {
  struct probe_lane *lane = xcalloc(1, sizeof *lane);
  *lane = (struct probe_lane){p, probe->caller, probe->bucket};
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
  fiber_spawn(&p->lanes, PROBE_LANES, lane_run, lane);
}
