/* first_buckets.c: see first_buckets.h. */
#include "server/host/first_buckets.h"

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "server/s3/meta/new_bucket.h"
#include "storage/await/iter.h"

#define RETRY_MS 1000
#define SCAN_NAMED_MAX 20
#define POLICY_TEXT_BYTES 768
#define STATEMENT \
  "{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"*\"]},\"Action\":[%s],\"Resource\":"
#define LIST "\"s3:GetBucketLocation\",\"s3:ListBucket\""
#define LIST_UPLOADS "\"s3:ListBucketMultipartUploads\""
#define WRITE                                                                             \
  "\"s3:AbortMultipartUpload\",\"s3:DeleteObject\",\"s3:ListMultipartUploadParts\",\"s3:" \
  "PutObject\""

/* These are the policies that `mc anonymous set` means by the same words. */
static const struct {
  const char *name, *on_bucket, *on_objects;
} grants[] = {
    {"download", LIST, "\"s3:GetObject\""},
    {"upload", "\"s3:GetBucketLocation\"," LIST_UPLOADS, WRITE},
    {"public", LIST "," LIST_UPLOADS, "\"s3:GetObject\"," WRITE},
};

struct first_buckets {
  struct worker *worker;
  uint64_t started_wall_ms;
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  unsigned missing;
  enum { NOT_TRIED, FAILED, EXISTS } states[CONFIG_BUCKETS_MAX];
};

static void policy_write(const struct config_bucket *b, char out[POLICY_TEXT_BYTES]) {
  for (size_t i = 0; i < ARRAY_LEN(grants); i++)
    if (strcmp(b->anonymous, grants[i].name) == 0)
      snprintf(out, POLICY_TEXT_BYTES,
               "{\"Version\":\"2012-10-17\",\"Statement\":[" STATEMENT
               "[\"arn:aws:s3:::%s\"]}," STATEMENT "[\"arn:aws:s3:::%s/*\"]}]}",
               grants[i].on_bucket, b->name, grants[i].on_objects, b->name);
}

static _waits_ int bucket_make(void *arg, size_t i) {
  struct first_buckets *t = arg;
  struct object_layer *o = &t->worker->objects;
  const struct config *config = t->worker->host->config;
  const struct config_bucket *b = &config->buckets[i];
  if (t->states[i] == EXISTS) return 0;
  char policy[POLICY_TEXT_BYTES] = "";
  policy_write(b, policy);
  const int pool =
      b->pool ? s3_new_bucket_pool(o->map, slice_str(b->pool)) : (int)o->map->pool_default;
  const struct s3_new_bucket wanted = {
      .name = slice_str(b->name),
      .owner = slice_str(t->owner),
      .pool = (unsigned)pool,
      .dialect = config->server.dialect == DIALECT_MINIO ? DIALECT_MINIO : DIALECT_UNSET,
      .versioning = b->versioning,
      .lock = b->lock,
      .acls = config->server.acls,
      .policy = slice_str(policy[0] ? policy : nullptr)};
  struct bucket_info info = {0};
  struct fiber_wait wait = FIBER_WAIT(&info);
  const int err =
      pool < 0 ? pool
               : fiber_await(&wait, s3_new_bucket_start(o, &wanted, await_bucket_done, &wait));
  const bool exists = err == 0 || err == ERR_BUCKET_EXISTS;
  if (err == 0)
    log_info("server", "made the bucket %s%s%s", b->name, policy[0] ? ", open to anyone: " : "",
             policy[0] ? b->anonymous : "");
  else if (!exists && !fiber_cancelled())
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "cannot make the bucket %s yet: %s", b->name, err_words(err));
  else if (exists && t->states[i] == FAILED && (b->versioning || b->lock || policy[0]) &&
           info.created_ms >= t->started_wall_ms)
    log_warn("server",
             "the bucket %s may be only partly set up: check its versioning, lock and policy",
             b->name);
  t->states[i] = exists ? EXISTS : FAILED;
  t->missing -= exists;
  return 0;
}

static _waits_ int owner_find(struct worker *w, char out[CONFIG_CANONICAL_ID_LEN + 1]) {
  if (w->host->config->server.anonymous) {
    s3_canonical_id_of("anonymous", out);
    return 0;
  }
  const struct principal *configured = users_configured(w->users, S3_ROOT_NAME);
  if (configured) {
    memcpy(out, configured->canonical_id, sizeof configured->canonical_id);
    return 0;
  }
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct user_record root = {0};
  int err = await_doc_read(&w->objects, &users_set, SLICE_LIT(USER_KEY_PREFIX S3_ROOT_NAME), &doc);
  if (err == 0) err = user_record_parse(doc.text, &root);
  memcpy(out, root.canonical_id, sizeof root.canonical_id);
  return err;
}

static _waits_ void warn_of_aws_rules(struct object_layer *o) {
  _cleanup_(iter_free) struct iter it = {o};
  unsigned found = 0;
  do {
    it.err = 0;
    for (const struct bucket_info *b; (b = iter_next_bucket(&it));)
      if (b->dialect == DIALECT_UNSET && found++ < SCAN_NAMED_MAX)
        log_warn("server",
                 "the bucket %s follows AWS's access rules, so its ACLs and policy may grant more "
                 "than in MinIO; run `kofn bucket set %s --dialect minio`, or keep the rules with "
                 "--dialect aws",
                 b->name, b->name);
  } while (it.err < 0 && fiber_sleep(RETRY_MS) == 0);
  if (it.err == 0 && found > SCAN_NAMED_MAX)
    log_warn("server", "%u more buckets follow AWS's access rules; see `kofn bucket list`",
             found - SCAN_NAMED_MAX);
}

_waits_ void first_buckets_make(void *worker) {
  struct worker *w = worker;
  const struct config *config = w->host->config;
  struct first_buckets t = {w, env_wall_ms(fiber_env()), .missing = config->bucket_count};
  for (uint64_t pause_ms = 0; t.missing > 0; pause_ms = RETRY_MS) {
    if (fiber_sleep(pause_ms) < 0) return;
    const int err = owner_find(w, t.owner);
    if (err == 0)
      fiber_for_each(config->bucket_count, CONFIG_BUCKETS_MAX, bucket_make, &t);
    else
      log_limited(LOG_INFO, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                  "the buckets of the configuration wait for the user root: %s",
                  err == ERR_NO_SUCH_KEY ? "there is none" : err_words(err));
  }
  if (w->host->fronts.buckets_made) w->host->fronts.buckets_made(config);
  __atomic_store_n(&w->host->buckets_made, true, __ATOMIC_RELEASE);
  if (config->server.dialect == DIALECT_MINIO && fiber_sleep(0) == 0)
    warn_of_aws_rules(&w->objects);
}
