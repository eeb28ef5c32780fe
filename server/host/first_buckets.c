/* first_buckets.c: see first_buckets.h. */
#include "server/host/first_buckets.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "server/s3/meta/new_bucket.h"

#define RETRY_MS 1000
#define SCAN_PAGE 1000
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

struct first_bucket {
  struct first_buckets *task;
  const struct config_bucket *wanted;
  char policy[POLICY_TEXT_BYTES];
  bool failed, exists;
};

struct first_buckets {
  struct worker *worker;
  struct env_timer again;
  uint64_t started_wall_ms;
  bool stopping;
  unsigned pending, missing, count;
  struct {
    char after[S3_BUCKET_NAME_MAX + 1];
    unsigned found;
  } scan;
  struct first_bucket buckets[];
};

/* ---- buckets without a dialect ---- */

static void scan_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                        bool truncated) {
  struct first_buckets *t = arg;
  t->pending--;
  if (t->stopping) return;
  for (unsigned i = 0; err == 0 && i < count; i++) {
    const char *name = buckets[i].name;
    snprintf(t->scan.after, sizeof t->scan.after, "%s", name);
    if (buckets[i].dialect == DIALECT_UNSET && t->scan.found++ < SCAN_NAMED_MAX)
      log_warn("server",
               "the bucket %s follows AWS's access rules, so its ACLs and policy may grant more "
               "than in MinIO; run `kofn bucket set %s --dialect minio`, or keep the rules with "
               "--dialect aws",
               name, name);
  }
  if (err < 0 || truncated)
    env_timer_start(t->worker->objects.env, &t->again, err < 0 ? RETRY_MS : 0);
  else if (t->scan.found > SCAN_NAMED_MAX)
    log_warn("server", "%u more buckets follow AWS's access rules; see `kofn bucket list`",
             t->scan.found - SCAN_NAMED_MAX);
}

static void scan_page(struct env_timer *timer) {
  struct first_buckets *t = container_of(timer, struct first_buckets, again);
  t->pending++;
  bucket_list(&t->worker->objects, slice_str(t->scan.after), (struct slice){NULL, 0}, SCAN_PAGE,
              scan_listed, t);
}

/* ---- the buckets of the configuration ---- */

static void round_step_done(struct first_buckets *t) {
  if (--t->pending > 0 || t->stopping) return;
  if (t->missing > 0) {
    env_timer_start(t->worker->objects.env, &t->again, RETRY_MS);
    return;
  }
  __atomic_store_n(&t->worker->host->buckets_made, true, __ATOMIC_RELEASE);
  if (t->worker->host->config->server.dialect != DIALECT_MINIO) return;
  t->again.fire = scan_page;
  env_timer_start(t->worker->objects.env, &t->again, 0);
}

static void bucket_made(void *arg, int err, const struct bucket_info *info) {
  struct first_bucket *b = arg;
  const struct config_bucket *w = b->wanted;
  b->exists = err == 0 || err == ERR_BUCKET_EXISTS;
  b->task->missing -= b->exists;
  if (err == 0)
    log_info("server", "made the bucket %s%s%s", w->name, b->policy[0] ? ", open to anyone: " : "",
             b->policy[0] ? w->anonymous : "");
  else if (!b->exists && !b->task->stopping)
    log_limited(
        LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "server", "cannot make the bucket %s yet: %s",
        w->name,
        err == ERR_REFUSED ? "the dialect minio needs all hosts to be upgraded" : err_words(err));
  else if (b->exists && b->failed && (w->versioning || w->lock || b->policy[0]) && info &&
           info->created_ms >= b->task->started_wall_ms)
    log_warn("server", "the bucket %s may be half made: check its versioning, lock and policy",
             w->name);
  b->failed = !b->exists;
  round_step_done(b->task);
}

static void bucket_make(struct first_bucket *b, const char *owner) {
  struct object_layer *o = &b->task->worker->objects;
  const struct config_bucket *w = b->wanted;
  const bool minio = b->task->worker->host->config->server.dialect == DIALECT_MINIO;
  const enum dialect dialect = minio ? DIALECT_MINIO : DIALECT_UNSET;
  const int pool =
      w->pool ? s3_new_bucket_pool(o->map, slice_str(w->pool)) : (int)o->map->pool_default;
  const struct s3_new_bucket wanted = {.name = slice_str(w->name),
                                       .owner = slice_str(owner),
                                       .pool = (unsigned)pool,
                                       .dialect = dialect,
                                       .versioning = w->versioning,
                                       .lock = w->lock,
                                       .policy = slice_str(b->policy[0] ? b->policy : NULL)};
  b->task->pending++;
  int err = pool < 0 ? pool : s3_new_bucket_start(o, &wanted, bucket_made, b);
  if (err < 0) bucket_made(b, err, NULL);
}

static void round_make(struct first_buckets *t, const char *owner) {
  for (unsigned i = 0; i < t->count && !t->stopping; i++)
    if (!t->buckets[i].exists) bucket_make(&t->buckets[i], owner);
  round_step_done(t);
}

static void round_root_read(void *arg, int err, struct slice text, const char *etag) {
  struct first_buckets *t = arg;
  struct user_record root = {0};
  if (err == 0) err = user_record_parse(text, &root);
  if (err == 0) {
    round_make(t, root.canonical_id);
    return;
  }
  log_limited(LOG_INFO, LOG_LIMIT_REFUSAL_MS, NULL, "server",
              "the buckets of the configuration wait for the user root: %s",
              err == ERR_NO_SUCH_KEY ? "there is none" : err_words(err));
  round_step_done(t);
}

static void round_begin(struct env_timer *timer) {
  struct first_buckets *t = container_of(timer, struct first_buckets, again);
  struct worker *w = t->worker;
  const struct principal *root = users_configured(w->users, S3_ROOT_NAME);
  t->pending = 1;
  if (w->host->config->server.anonymous) {
    char id[CONFIG_CANONICAL_ID_LEN + 1];
    s3_canonical_id_of("anonymous", id);
    round_make(t, id);
  } else if (root) {
    round_make(t, root->canonical_id);
  } else {
    int err = doc_read_start(&w->objects, &users_set, SLICE_LIT(USER_KEY_PREFIX S3_ROOT_NAME),
                             round_root_read, t);
    if (err < 0) round_root_read(t, err, (struct slice){NULL, 0}, NULL);
  }
}

static void policy_write(struct first_bucket *b) {
  for (size_t i = 0; i < ARRAY_LEN(grants); i++)
    if (strcmp(b->wanted->anonymous, grants[i].name) == 0)
      snprintf(b->policy, sizeof b->policy,
               "{\"Version\":\"2012-10-17\",\"Statement\":[" STATEMENT
               "[\"arn:aws:s3:::%s\"]}," STATEMENT "[\"arn:aws:s3:::%s/*\"]}]}",
               grants[i].on_bucket, b->wanted->name, grants[i].on_objects, b->wanted->name);
}

int first_buckets_start(struct worker *w, struct first_buckets **ret_task) {
  const struct config *s = w->host->config;
  if (s->bucket_count == 0 && s->server.dialect != DIALECT_MINIO) return 0;
  struct first_buckets *t = calloc(1, sizeof *t + s->bucket_count * sizeof *t->buckets);
  if (!t) return -ENOMEM;
  t->worker = w;
  t->started_wall_ms = env_wall_ms(w->objects.env);
  t->count = t->missing = s->bucket_count;
  for (unsigned i = 0; i < t->count; i++) {
    t->buckets[i] = (struct first_bucket){.task = t, .wanted = &s->buckets[i]};
    policy_write(&t->buckets[i]);
  }
  t->again.fire = t->count > 0 ? round_begin : scan_page;
  env_timer_start(w->objects.env, &t->again, 0);
  *ret_task = t;
  return 0;
}

void first_buckets_stop(struct first_buckets *task) {
  if (!task) return;
  task->stopping = true;
  env_timer_stop(task->worker->objects.env, &task->again);
}

bool first_buckets_busy(const struct first_buckets *task) {
  return task && task->pending > 0;
}
