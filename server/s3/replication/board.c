/* board.c: see board.h. */
#include "server/s3/replication/board.h"

#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/config.h"
#include "storage/protocol/instance.h"

/* A version gets its time a moment before the drives enter it into the feed. */
#define ACCEPT_MS 1000

struct s3_target_key s3_target_key_of(const struct bucket_info *bucket, const char *target) {
  const struct id128 identity = bucket_identity(&bucket->uuid);
  struct s3_target_key key;
  id128_hex(&identity, key.text);
  snprintf(key.text + ID128_HEX_LEN, sizeof key.text - ID128_HEX_LEN, "/%s", target);
  return key;
}

uint64_t s3_key_hash(struct slice key) {
  uint8_t sum[SHA256_LEN];
  sha256(key.data, key.len, sum);
  return load_be64(sum);
}

int s3_key_hash_cmp(const void *a, const void *b) {
  return memcmp(a, b, S3_KEY_HASH_BYTES);
}

static bool key_has_failed(struct slice failed, struct slice key) {
  uint8_t hash[S3_KEY_HASH_BYTES];
  if (failed.len == 0) return false;
  store_be64(hash, s3_key_hash(key));
  return bsearch(hash, failed.data, failed.len / sizeof hash, sizeof hash, s3_key_hash_cmp) !=
         nullptr;
}

static int record_cmp(const void *key, const void *record) {
  return strcmp(key, ((const struct s3_board_record *)record)->key.text);
}

static const struct s3_board_record *record_find(const struct s3_board *b,
                                                 const struct s3_target_key *key) {
  if (b->record_count == 0) return nullptr;
  return bsearch(key->text, b->records, b->record_count, sizeof *b->records, record_cmp);
}

static enum s3_copy_status target_status(const struct s3_board *b,
                                         const struct s3_board_question *q, unsigned index) {
  const struct s3_replication_target *target = &q->rules->targets[index];
  const struct s3_target_key key = s3_target_key_of(q->bucket, target->name);
  const struct s3_board_record *p = record_find(b, &key);
  const struct config_remote *remote = s3_remote_find(q->config, target->remote);
  struct s3_replication_object object = q->object;
  object.existing = q->written_ms < (p ? p->since_ms : q->rules->written_ms);
  if (!s3_replication_selects(q->rules, index, &object)) return S3_COPY_NONE;
  if (q->uncopyable || (p && key_has_failed(p->failed, object.key))) return S3_COPY_FAILED;
  if (p && p->lacks_failed) return S3_COPY_PENDING;
  if (!remote || !p || p->rules_ms != q->rules->written_ms) return S3_COPY_PENDING;
  if (p->scan.due_ms && q->changed_ms >= p->scan.from_ms && q->written_ms <= p->scan.until_ms)
    return S3_COPY_PENDING;
  const struct s3_board_remote *feed = &b->remotes[remote - q->config->remotes];
  if (q->dated_ahead && (!feed->none_ahead || p->scan.due_ms)) return S3_COPY_PENDING;
  if (s3_date_is_ahead(feed->through_ms, q->now_ms)) return S3_COPY_PENDING;
  return q->changed_ms + ACCEPT_MS < feed->through_ms ? S3_COPY_COMPLETED : S3_COPY_PENDING;
}

enum s3_copy_status s3_board_status(struct s3_board *b, const struct s3_board_question *q) {
  enum s3_copy_status all = S3_COPY_NONE;
  pthread_mutex_lock(&b->lock);
  for (unsigned i = 0; i < q->rules->target_count; i++) {
    const enum s3_copy_status one = target_status(b, q, i);
    all = MAX(all, one);
  }
  pthread_mutex_unlock(&b->lock);
  return all;
}
