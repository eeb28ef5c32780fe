/* manifest.c: see manifest.h. */
#include "server/replicate/manifest/manifest.h"

#include <inttypes.h>

#include "config/util/site_mutant.h"
#include "server/copy/history.h"
#include "server/s3/replication/board.h"

constexpr size_t BLOCK_BYTES_MAX = 16u << 20;
constexpr unsigned PAGE_VERSIONS = 100;

union link_numbers {
  struct section_link link;
  uint64_t all[sizeof(struct section_link) / sizeof(uint64_t)];
};

struct section_link section_link_of(const json_t *stored) {
  union link_numbers n;
  for (size_t i = 0; i < ARRAY_LEN(n.all); i++)
    n.all[i] = (uint64_t)json_integer_value(json_array_get(stored, i));
  return n.link;
}

json_t *section_link_json(struct section_link link) {
  const union link_numbers n = {link};
  json_t *stored = alloc_checked(json_array());
  for (size_t i = 0; i < ARRAY_LEN(n.all); i++)
    json_array_append_new(stored, alloc_checked(json_integer((json_int_t)n.all[i])));
  return stored;
}

void section_link_put(struct byte_writer *w, struct section_link link) {
  const union link_numbers n = {link};
  for (size_t i = 0; i < ARRAY_LEN(n.all); i++) put_u64(w, n.all[i]);
}

static struct section_link section_link_get(struct byte_reader *r) {
  union link_numbers n;
  for (size_t i = 0; i < ARRAY_LEN(n.all); i++) n.all[i] = get_u64(r);
  return n.link;
}

static struct point_key key_of(const struct point_place *place, const char *folder, uint64_t number,
                               uint64_t part) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/%.5s/%" PRIu64 ".%" PRIu64, place->cluster,
           folder, number, part);
  return key;
}

struct point_key manifest_base_key(const struct point_place *place, uint64_t slot, uint64_t part) {
  return key_of(place, "base", slot, part);
}

struct point_key manifest_delta_key(const struct point_place *place, uint64_t number,
                                    uint64_t part) {
  return key_of(place, "delta", number % DELTA_NAMES, part);
}

uint64_t manifest_seal(const struct point_place *place, const struct byte_writer *text,
                       struct byte_writer *w) {
  const size_t offset = w->len;
  struct id128 salt;
  env_random(fiber_env(), &salt, sizeof salt);
  w->failed |= text->failed || catalog_key_seal(written(text), place->key, &salt, w) < 0;
  return w->failed ? 0 : s3_key_hash(slice_of(w->data + offset, w->len - offset));
}

/* ---- reading a part or a section ---- */

struct block {
  struct point_key key;
  uint64_t hash, offset, length; /* A length of 0 stands for the whole object. */
  struct byte_writer *bytes;
  struct byte_reader text; /* within `bytes` */
};

/* Returns OUTCOME_GONE unless that version has the block. An empty id is the current one. */
static _waits_ enum outcome block_try(struct manifest_reader *r, struct block *b, struct slice id,
                                      char *why) {
  REQUEST call = {r->place->bucket, slice_str(b->key.text), .answer_bytes_max = BLOCK_BYTES_MAX};
  struct slice text;
  char range[64];
  snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, b->offset, b->offset + b->length - 1);
  if (b->length) remote_call_header(&call, "range", slice_str(range));
  if (id.len) remote_call_param(&call, "versionId", id);
  if (r->pace) r->pace(r->arg);
  const bool found = await_remote_read(r->place->remote, &call);
  if (!found && call.err != ERR_TOO_LARGE && call.status != 400 && call.status != 404 &&
      call.status != 416)
    return explain(OUTCOME_FAILED, why, "%s", call.words);
  if (!found || s3_key_hash(written(&call.answer)) != b->hash ||
      catalog_key_unseal(call.answer.data, call.answer.len, r->place->key, &text) < 0)
    return explain(OUTCOME_GONE, why, "%s is missing or damaged", b->key.text);
  byte_writer_free(b->bytes);
  *b->bytes = call.answer;
  b->text = byte_reader_of(text);
  call.answer = (struct byte_writer){};
  return OUTCOME_OK;
}

/* An earlier point's block may lie beneath those of later points, or of a thief. */
static _waits_ enum outcome block_read(struct manifest_reader *r, struct block *b, char *why) {
  struct copy_store store = {&copy_store_s3, r->place->remote, .bucket = r->place->bucket};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(b->key.text), .one_key = true};
  enum outcome outcome = block_try(r, b, SLICE_LIT(""), why);
  if (outcome != OUTCOME_GONE || SITE_MUTANT(only_newest_manifest)) return outcome;
  if (store.ops->survey(&store, l.prefix, &store.traits, why)) return OUTCOME_FAILED;
  for (const struct copy_version *v; outcome == OUTCOME_GONE && store.traits.versioned &&
                                     (v = lister_next(&l, PAGE_VERSIONS, why));)
    if (!v->marker) outcome = block_try(r, b, v->id, why);
  return l.outcome ? OUTCOME_FAILED : outcome;
}

/* ---- reading the lines ---- */

static enum outcome format_refuse(char *why) {
  return explain(OUTCOME_GONE, why, "the manifest has an unknown format");
}

static _waits_ enum outcome base_next(struct manifest_reader *r, char *why) {
  const json_t *hash = json_array_get(json_object_get(r->manifest, "parts"), r->parts_read);
  if (!byte_reader_left(&r->unread)) {
    if (!hash) return OUTCOME_OK;
    struct block b = {manifest_base_key(r->place, point_get(r->manifest, "slot"), r->parts_read++),
                      (uint64_t)json_integer_value(hash), .bytes = &r->part};
    const enum outcome outcome = block_read(r, &b, why);
    if (outcome) return outcome;
    r->unread = b.text;
  }
  r->has_base = line_get(&r->unread, &r->base);
  return r->has_base ? OUTCOME_OK : format_refuse(why);
}

/* Reads the sections from the last to the first. Lines from before the base are out of date. */
static _waits_ enum outcome window_fill(struct manifest_reader *r, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer bytes = {};
  struct section_link link = section_link_of(json_object_get(r->manifest, "deltas"));
  const uint64_t from = point_get(r->manifest, "from");
  line_window_advance(&r->window);
  for (uint64_t section = UINT32_MAX; link.until > from; section--) {
    struct block b = {manifest_delta_key(r->place, link.number, link.part), link.hash, link.offset,
                      link.length, &bytes};
    struct line_decoder d = {};
    const enum outcome outcome = block_read(r, &b, why);
    if (outcome) return outcome;
    link = section_link_get(&b.text);
    for (uint64_t rank = section << 32; byte_reader_left(&b.text); rank++) {
      const uint64_t position = get_u64(&b.text);
      if (!line_get(&b.text, &d)) return format_refuse(why);
      if (position >= from) line_window_add(&r->window, &d.line, rank);
    }
  }
  line_window_sort(&r->window);
  r->window_next = 0;
  r->has_window = true;
  return OUTCOME_OK;
}

_waits_ enum outcome manifest_next(struct manifest_reader *r, char *why) {
  const struct line_window *w = &r->window;
  do {
    enum outcome outcome = r->has_base ? OUTCOME_OK : base_next(r, why);
    if (!outcome && (!r->has_window || (r->window_next == w->count && w->until)))
      outcome = window_fill(r, why);
    r->line = nullptr;
    if (outcome || (!r->has_base && r->window_next == w->count)) return outcome;
    const int order = r->window_next == w->count ? -1
                      : r->has_base ? line_cmp(&r->base.line, w->items[r->window_next].line)
                                    : 1;
    r->line = order < 0 ? &r->base.line : w->items[r->window_next++].line;
    r->has_base &= order > 0;
  } while (r->line->state == LINE_GONE);
  return OUTCOME_OK;
}

void manifest_reader_free(struct manifest_reader *r) {
  byte_writer_free(&r->part);
  line_window_free(&r->window);
}
