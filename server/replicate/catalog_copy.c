/* catalog_copy.c: see catalog_copy.h. */
#include "server/replicate/catalog_copy.h"

#include "codec/sum/digest.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/catalog/cluster/job.h"
#include "server/catalog/cluster/sealed.h"
#include "server/copy/format/facts.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/watch.h"
#include "server/replicate/writer.h"
#include "server/s3/format/sse.h"
#include "storage/await/iter.h"

#define RETRY_MS 10000
#define LOOK_EVERY_ROUNDS 5 /* An idle round asks for the last copy only now and then. */

void catalog_copy_name(const struct object_layer *o, uint64_t wall_ms,
                       char out[CATALOG_COPY_NAME_BYTES]) {
  snprintf(out, CATALOG_COPY_NAME_BYTES, "%.63s/%.23s.%03uZ.catalog", o->map->name,
           time_words(wall_ms, "%Y-%m-%dT%H-%M-%S").text, (unsigned)(wall_ms % 1000));
}

/* An exported catalog, for the work on a CPU thread. */
struct content {
  const struct config_remote *remote;
  struct slice text;
  struct byte_writer *encrypted;
  struct id128 salt;
  uint64_t hash;
};

/* Another key or place needs a new copy too. */
static int content_hash(void *arg) {
  struct content *c = arg;
  const struct slice parts[] = {slice_str(c->remote->catalog_key), slice_str(c->remote->url),
                                slice_str(c->remote->catalog_bucket), c->text};
  uint8_t sum[SHA256_LEN] = {0}, key[SHA256_LEN];
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    hmac_sha256(slice_of(memcpy(key, sum, sizeof key), sizeof key), parts[i], sum);
  c->hash = load_be64(sum);
  return 0;
}

static int content_encrypt(void *arg) {
  struct content *c = arg;
  return catalog_seal(c->text, slice_str(c->remote->catalog_key), &c->salt, c->encrypted);
}

/* Only a 404 counts, because the remote may be offline, and its key need not be able to read. */
static _waits_ bool last_copy_is_gone(struct site *site, uint64_t copied_ms) {
  char name[CATALOG_COPY_NAME_BYTES];
  catalog_copy_name(site->o, copied_ms, name);
  REQUEST call = {slice_str(site->config->catalog_bucket), slice_str(name), .head_only = true};
  await_remote_read(remote_of(site->remote), &call);
  return call.status == 404;
}

static void metadata_add(const struct site *site, struct remote_call *call) {
  remote_call_header(call, CATALOG_COPY_CLUSTER, slice_str(site_point_place(site).cluster));
  remote_call_header(call, CATALOG_COPY_REMOTE, slice_str(site->config->name));
  remote_call_header(call, CATALOG_COPY_POINTS, SLICE_LIT("true"));
}

/* Returns the export's report, or NULL with an error in `record`. The record of restores is read
 * before and after the export, so that no copy shows a cluster that is half restored. */
static _waits_ json_t *content_export(struct catalog_copy *c, struct catalog_record *record) {
  json_auto_t *before = nullptr, *after = nullptr;
  int err = restore_record_read(c->site->o, &before);
  json_auto_t *report = err == 0 ? catalog_export(c->site->s3, true) : nullptr;
  if (err == 0) err = restore_record_read(c->site->o, &after);
  const bool unfinished = err == 0 && json_object_get(after, "unfinished");
  if (unfinished) c->refused_ms = c->began_wall_ms;
  if (err < 0)
    error_copy(record->error, err_words(err));
  else if (unfinished || json_object_get(before, "unfinished"))
    error_copy(record->error, RESTORE_UNFINISHED);
  else if (strcmp(text_of(report, "state"), "done") != 0)
    error_copy(record->error, text_of(report, "error"));
  else
    return TAKE(report);
  return nullptr;
}

/* Creates the bucket if it is missing. */
static _waits_ bool content_upload(struct catalog_copy *c, struct remote_call *call,
                                   struct slice headers, struct slice body) {
  const char *bucket = c->site->config->catalog_bucket;
  char name[CATALOG_COPY_NAME_BYTES];
  catalog_copy_name(c->site->o, c->began_wall_ms, name);
  if (site_put(c->site, call, bucket, name, headers, body)) return true;
  return site_make_catalog_bucket(c->site, call) &&
         site_put(c->site, call, bucket, name, headers, body);
}

/* The spare of a drill must write nothing before its restore pauses it. */
static _waits_ bool has_content(struct site *site) {
  _cleanup_(iter_free) struct iter buckets = {site->o, .page_items = 1};
  return site->has_points || iter_next_bucket(&buckets) || buckets.err < 0;
}

/* Uploads the catalog unless the remote has it, and notes the copy or the error in `record`. */
static _waits_ void remote_update(struct catalog_copy *c, struct catalog_record *record) {
  _cleanup_(byte_writer_free) struct byte_writer encrypted = {.max = CATALOG_BYTES_MAX};
  REQUEST call = {0};
  REQUEST metadata = {0};
  if (!record->copied_ms && !has_content(c->site)) return;
  json_auto_t *report = content_export(c, record);
  if (!report) return;
  _cleanup_(iter_free) struct iter imports = {c->site->o, .set = &import_docs, .page_items = 1};
  const bool has_imports = iter_next_object(&imports) != nullptr;
  int err = imports.err;
  if (err < 0) {
    error_copy(record->error, err_words(err));
    return;
  }
  if (has_imports) remote_call_header(&metadata, CATALOG_COPY_IMPORTS, SLICE_LIT("true"));
  const bool encrypts = s3_sse_default_kind(c->site->s3->config) == S3_SSE_SERVER;
  if (encrypts) remote_call_header(&metadata, CATALOG_COPY_ENCRYPTS, SLICE_LIT("true"));
  metadata_add(c->site, &metadata);
  struct content content = {c->site->config, slice_str(text_of(report, "catalog")), &encrypted};
  await_work(content_hash, &content, CATALOG_BYTES_MAX);
  content.hash += has_imports + 2u * encrypts;
  if (content.hash == record->content_hash && !c->must_upload &&
      (c->just_seen || !last_copy_is_gone(c->site, record->copied_ms)))
    return;
  c->must_upload = true;
  env_random(fiber_env(), &content.salt, sizeof content.salt);
  err = await_work(content_encrypt, &content, CATALOG_BYTES_MAX);
  if (err == 0 && writer_confirm(c->site, false, &call) &&
      content_upload(c, &call, written(&metadata.headers), written(&encrypted))) {
    *record = (struct catalog_record){content.hash, c->began_wall_ms};
    return;
  }
  if (err == 0 && !remote_call_may_pass(&call)) c->refused_ms = c->began_wall_ms;
  error_copy(record->error, err < 0 ? err_words(err) : call.words);
}

/* Returns 0 if the remote has the catalog, and the record says so. */
static _waits_ int catalog_replicate(struct catalog_copy *c) {
  const struct s3_target_key key = record_key_of(RECORD_CATALOG, c->site->config->name);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const uint64_t generation = watch_read_generation(c->site->o, c->site->config->name);
  const bool unchanged = generation && generation == c->generation;
  c->generation = generation;
  int err = await_doc_read(c->site->o, &record_docs, slice_str(key.text), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  const struct catalog_record old =
      err == 0 ? catalog_record_decode(doc.text) : (struct catalog_record){0};
  struct catalog_record now = {old.content_hash, old.copied_ms};
  const bool looks = old.copied_ms && ++c->rounds % LOOK_EVERY_ROUNDS == 0;
  if (!unchanged || (looks && last_copy_is_gone(c->site, old.copied_ms))) remote_update(c, &now);
  if (!now.copied_ms && !now.error[0] && !old.error[0]) return 0;
  if (fiber_cancelled()) return ERR_CANCELLED;
  if (now.error[0] && !old.error[0])
    log_warn("replicate", "the catalog is not replicated to %s: %s", c->site->config->name,
             now.error);
  if (now.error[0]) now.failing_since_ms = time_earlier(old.failing_since_ms, c->began_wall_ms);
  catalog_record_encode(&now, &w);
  if (w.failed) return -ENOMEM;
  if (now.copied_ms != old.copied_ms || !error_repeats(old.error, now.error))
    err = await_doc_write(c->site->o, &record_docs, slice_str(key.text), written(&w), doc.etag);
  if (err == 0 && !now.error[0]) c->copied_ms = now.copied_ms;
  return err == 0 && now.error[0] ? ERR_UNAVAILABLE : err;
}

static _waits_ void catalog_round(void *arg) {
  struct catalog_copy *c = arg;
  const uint64_t every_ms = c->site->config->catalog_every_ms;
  c->site->has_new_rules = false;
  c->began_wall_ms = env_date_ms(fiber_env());
  const int err = catalog_replicate(c);
  c->due_ms = env_now_ms(fiber_env()) + (err < 0 ? MIN(every_ms, RETRY_MS) : every_ms);
  if (err == ERR_PRECONDITION || err == ERR_CONFLICT) c->due_ms = 0;
  if (err < 0) {
    c->generation = 0;
    return;
  }
  c->through_ms = c->began_wall_ms;
  c->refused_ms = 0;
  c->must_upload = false;
}

void catalog_copy_tick(struct catalog_copy *c, bool serves) {
  struct env *env = c->site->o->env;
  /* A round whose date is ahead would vouch for later changes. */
  if (s3_date_is_ahead(MAX(c->through_ms, c->refused_ms), env_date_ms(env)))
    c->due_ms = c->through_ms = c->refused_ms = 0;
  if (!serves || !c->site->config->catalog_bucket || c->round.count ||
      writer_refusal(c->site, false))
    return;
  if (env_now_ms(env) >= c->due_ms || c->site->has_new_rules)
    (void)!fiber_start(env, &c->round, "replicate catalog", catalog_round, c);
}

void catalog_copy_hurry(struct catalog_copy *c, uint64_t since_ms) {
  if (c->through_ms >= since_ms) return;
  if (c->began_wall_ms < since_ms) c->due_ms = c->generation = 0;
  catalog_copy_tick(c, true);
}
