/* claims.c: see claims.h. The ETag of a claim is its amount and a random stamp, both in hex. */
#include "storage/object/quota/claims.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/doc/doc.h"

#define CLAIMS_PAGE 1000
#define CLAIMS_MAX 65536
#define CLAIM_ETAG_LEN (2 * ID128_HEX_LEN)

struct sighting {
  struct id128 stamp;
  uint64_t first_ms;
};

void claims_open(struct claims *c, struct object_layer *o, const char *owner,
                 const struct id128 *bucket) {
  char uuid[ID128_HEX_LEN + 1], loop[ID128_HEX_LEN + 1];
  struct id128 unique;
  *c = (struct claims){.o = o};
  env_random(o->env, &unique, sizeof unique);
  id128_hex(&unique, loop);
  id128_hex(bucket, uuid);
  if (id128_is_zero(bucket))
    snprintf(c->key, sizeof c->key, "claims/user-%s/%s", owner, loop);
  else
    snprintf(c->key, sizeof c->key, "claims/%s/%s", uuid, loop);
}

void claims_close(struct claims *c) {
  byte_writer_free(&c->watched);
  byte_writer_free(&c->watching);
}

static void claim_written(void *arg, const struct object_put_result *result) {
  struct claims *c = arg;
  c->done(c, result->err);
}

int claims_write_start(struct claims *c, const struct quota_amount *amount,
                       void (*done)(struct claims *c, int err)) {
  struct bucket_info set = bucket_of_set(&quota_set);
  struct object_put_args args = {.bucket = &set, .key = slice_str(c->key), .kind = ROW_TOMB};
  struct id128 numbers, stamp;
  char etag[CLAIM_ETAG_LEN + 1];
  if (amount) {
    for (size_t i = 0; i < QUOTA_KINDS; i++) store_be64(numbers.bytes + 8 * i, amount->of[i]);
    env_random(c->o->env, &stamp, sizeof stamp);
    id128_hex(&numbers, etag);
    id128_hex(&stamp, etag + ID128_HEX_LEN);
    args.kind = ROW_PUT;
    args.etag = slice_str(etag);
  }
  c->done = done;
  return object_put_start(c->o, &args, claim_written, c, nullptr);
}

/* ---- reading ---- */

/* Returns when this loop first saw the claim as it is now. */
static uint64_t claim_watch(struct claims *c, const struct id128 *stamp) {
  struct sighting now = {*stamp, env_now_ms(c->o->env)};
  size_t count = c->watched.len / sizeof now;
  const struct sighting *before =
      count ? bsearch(stamp, c->watched.data, count, sizeof now, id128_order) : nullptr;
  if (before) now = *before;
  put_bytes(&c->watching, slice_of(&now, sizeof now));
  return now.first_ms;
}

/* If the removal fails, the next list finds the claim dead again. */
static void claim_removed(void *arg, int err) {}

static int claim_read(struct claims *c, const struct object_list_item *item) {
  struct id128 halves[2];
  char etag[CLAIM_ETAG_LEN + 1] = "";
  if (slice_eq(item->key, slice_str(c->key))) return 0;
  if (hex_decode(item->etag, (uint8_t *)halves, sizeof halves) < 0) return ERR_CORRUPT;
  if (claim_watch(c, &halves[1]) + CLAIM_DEAD_MS <= c->began_ms ||
      item->mtime_ms + CLAIM_ANCIENT_MS < env_wall_ms(c->o->env)) {
    memcpy(etag, item->etag.data, sizeof etag - 1);
    return doc_write_start(c->o, &quota_set, item->key, (struct slice){0}, etag, claim_removed,
                           nullptr);
  }
  c->others++;
  for (size_t i = 0; i < QUOTA_KINDS; i++) c->of_others.of[i] += load_be64(halves[0].bytes + 8 * i);
  return c->watching.failed ? -ENOMEM : 0;
}

static int claims_list(struct claims *c, struct slice from, object_list_cb cb) {
  struct slice prefix = slice_str(c->key);
  prefix.len -= ID128_HEX_LEN;
  return doc_list_start(c->o, &quota_set, prefix, from, CLAIMS_PAGE, cb, c, nullptr);
}

static void claims_listed(void *arg, const struct object_list_result *page) {
  struct claims *c = arg;
  const size_t each = sizeof(struct sighting);
  int err = page->err;
  for (unsigned i = 0; err == 0 && i < page->count; i++) err = claim_read(c, &page->items[i]);
  if (err == 0 && page->truncated) {
    err = claims_list(c, page->items[page->count - 1].key, claims_listed);
    if (err == 0) return;
  }
  if (err == 0) {
    byte_writer_free(&c->watched);
    c->watched = c->watching;
    c->watching = (struct byte_writer){0};
    if (c->watched.len) qsort(c->watched.data, c->watched.len / each, each, id128_order);
  }
  c->done(c, err);
}

int claims_read_start(struct claims *c, void (*done)(struct claims *c, int err)) {
  byte_writer_free(&c->watching);
  c->watching = (struct byte_writer){.max = CLAIMS_MAX * sizeof(struct sighting)};
  c->of_others = (struct quota_amount){{0}};
  c->others = 0;
  c->began_ms = env_now_ms(c->o->env);
  c->done = done;
  return claims_list(c, (struct slice){0}, claims_listed);
}
