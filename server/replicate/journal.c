/* journal.c: see journal.h. */
#include "server/replicate/journal.h"

#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/replicate/site.h"

constexpr uint8_t FORMAT = 1;
constexpr uint64_t DOCS_MAX = 100000; /* If no point takes them, the oldest are dropped. */
constexpr uint64_t REST_MS_MAX = 20;
constexpr uint64_t SECTION_WEIGHT = 1000; /* A request costs as much as so many lines. */
constexpr unsigned DELETES_AT_ONCE = 8;

static const struct id128 journal_docs = {
    {'k', 'o', 'f', 'n', ' ', 'p', 'o', 'i', 'n', 't', ' ', 'l', 'i', 'n', 'e', 's'}};

/* ---- documents ---- */

struct doc_name {
  char text[128];
};

static struct doc_name doc_name_of(const struct site *site, uint64_t number) {
  struct doc_name name;
  snprintf(name.text, sizeof name.text, "%.100s/%016llx", site->config->name,
           (unsigned long long)number);
  return name;
}

static _waits_ int doc_get(struct site *site, uint64_t number, struct doc_copy *ret) {
  return await_doc_read(site->o, &journal_docs, slice_str(doc_name_of(site, number).text), ret);
}

static _waits_ int doc_drop(void *arg, size_t i) {
  struct site *site = arg;
  _cleanup_(doc_copy_free) struct doc_copy doc = {};
  const uint64_t number = site->journal.first++;
  if (doc_get(site, number, &doc) < 0) return 0; /* The next journal_open finds it again. */
  await_doc_write(site->o, &journal_docs, slice_str(doc_name_of(site, number).text),
                  (struct slice){}, doc.etag);
  return 0;
}

/* The last document stays, because it shows where the journal goes on. */
_waits_ void journal_trim(struct site *site, uint64_t position) {
  const struct line_journal *j = &site->journal;
  if (position > j->first + 1)
    fiber_for_each(position - j->first - 1, DELETES_AT_ONCE, doc_drop, site);
}

/* An empty journal begins beyond any earlier one, in case that was lost. */
static _waits_ int journal_open(struct site *site) {
  const struct doc_name name = doc_name_of(site, 0);
  const struct slice prefix = slice_of(name.text, strlen(name.text) - 2 * sizeof(uint64_t));
  _cleanup_(iter_free) struct iter it = {site->o, .set = &journal_docs, .prefix = prefix,
                                         .page_items = 1000};
  uint64_t first = 0, last = 0;
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    uint8_t number[sizeof last];
    if (hex_decode(slice_of(item->key.data + prefix.len, item->key.len - prefix.len), number,
                   sizeof number) < 0)
      continue;
    last = load_be64(number);
    first = first ?: last;
  }
  if (it.err < 0) return it.err;
  site->journal.opened = site->journal.next = last ? last + 1 : env_date_ms(fiber_env());
  site->journal.first = first ?: site->journal.next;
  return 0;
}

/* ---- storing lines ---- */

struct waiter {
  struct list link;
  struct byte_reader lines;
  uint64_t position;
  int err;
  bool done;
};

void journal_line_put(struct byte_writer *w, const struct id128 *bucket,
                      const struct manifest_line *line) {
  _cleanup_(byte_writer_free) struct byte_writer bytes = {.max = DOC_BYTES_MAX};
  line_put(&bytes, line, SLICE_LIT(""));
  put_id(w, bucket);
  put_str16(w, written(&bytes));
  w->failed |= bytes.failed;
}

/* Moves whole lines while they fit, and returns whether all have. */
static bool lines_move(struct byte_reader *from, struct byte_writer *to) {
  for (struct byte_reader r = *from; byte_reader_left(from); *from = r) {
    get_id(&r);
    get_str16(&r);
    const struct slice line = slice_of(from->at, (size_t)(r.at - from->at));
    if (to->len + line.len > to->max) return false;
    put_bytes(to, line);
  }
  return true;
}

/* Writes one document for the first waiters. */
static _waits_ void batch_write(struct site *site) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  struct line_journal *j = &site->journal;
  const uint64_t now_ms = env_now_ms(fiber_env());
  size_t count = 0;
  if (j->rest_ms > now_ms) fiber_sleep(j->rest_ms - now_ms);
  int err = j->next ? 0 : journal_open(site);
  const uint64_t number = j->next;
  put_u8(&w, FORMAT);
  list_foreach(it, &j->queue) {
    if (!lines_move(&container_of(it, struct waiter, link)->lines, &w)) break;
    count++;
  }
  if (err == 0 && (w.failed || !feed_serves(site->feed))) err = ERR_UNAVAILABLE;
  if (err == 0)
    err = await_doc_write(site->o, &journal_docs, slice_str(doc_name_of(site, number).text),
                          written(&w), nullptr);
  /* The next host may have made a point without this document. */
  if (err == 0 && (!feed_serves(site->feed) || j->next != number)) err = ERR_UNAVAILABLE;
  j->next = err == 0 ? number + 1 : 0;
  j->rest_ms = count > 1 ? env_now_ms(fiber_env()) + MIN(count, REST_MS_MAX) : 0;
  for (size_t i = 0; err < 0 ? !list_empty(&j->queue) : i < count; i++) {
    struct waiter *waiter = container_of(list_pop_front(&j->queue), struct waiter, link);
    *waiter = (struct waiter){.position = number + 1, err, true};
  }
  if (err == 0 && number > j->first + DOCS_MAX) doc_drop(site, 0);
}

_waits_ int journal_store(struct site *site, struct slice lines, uint64_t *ret_position) {
  struct line_journal *j = &site->journal;
  struct waiter waiter = {.lines = byte_reader_of(lines)};
  const bool was_shielded = fiber_shield(true); /* Any waiter may have to write for the others. */
  if (!j->waiting++) list_init(&j->queue);
  list_push_back(&j->queue, &waiter.link);
  fiber_cond_broadcast(site->cut.wake); /* The shipper may start another change. */
  while (!waiter.done) {
    if (j->writing) {
      fiber_cond_wait(&j->written, FIBER_FOREVER);
      continue;
    }
    j->writing = true;
    batch_write(site);
    j->writing = false;
    fiber_cond_broadcast(&j->written);
  }
  j->waiting--;
  fiber_shield(was_shielded);
  if (waiter.err == 0) *ret_position = waiter.position;
  return waiter.err;
}

/* ---- deltas ---- */

struct section {
  char bucket[ID128_HEX_LEN + 1];
  struct section_link link; /* to the one before, until this one is sealed */
  struct byte_writer text;
};

struct delta {
  json_t *links;   /* to the last section of each bucket */
  json_t *indexes; /* of the buckets in `sections` */
  struct section *sections;
  size_t bytes;
  uint64_t number, part;
};

static void delta_clear(struct delta *d) {
  for (size_t i = 0; i < json_object_size(d->indexes); i++) byte_writer_free(&d->sections[i].text);
  free(TAKE(d->sections));
  json_object_clear(d->indexes);
  d->bytes = 0;
}

static struct section *section_get(struct delta *d, const struct id128 *bucket) {
  struct section s = {.text.max = SIZE_MAX};
  const size_t count = json_object_size(d->indexes);
  id128_hex(bucket, s.bucket);
  if (json_object_get(d->indexes, s.bucket)) return &d->sections[point_get(d->indexes, s.bucket)];
  s.link = section_link_of(json_object_get(d->links, s.bucket));
  section_link_put(&s.text, s.link);
  point_set(d->indexes, s.bucket, count);
  d->sections = alloc_checked(reallocarray(d->sections, count + 1, sizeof s));
  d->sections[count] = s;
  d->bytes += 4 * s.text.len; /* for its seal too */
  return &d->sections[count];
}

/* Returns false for a damaged document. */
static bool delta_add(struct delta *d, uint64_t position, struct slice doc) {
  struct byte_reader r = byte_reader_of(doc);
  if (get_u8(&r) != FORMAT) return false;
  while (!r.failed && byte_reader_left(&r)) {
    const struct id128 bucket = get_id(&r);
    const struct slice line = get_str16(&r);
    struct section *s = section_get(d, &bucket);
    put_u64(&s->text, position);
    put_bytes(&s->text, line);
    s->link.until = position + 1;
    s->link.weight++;
    d->bytes += line.len;
  }
  return !r.failed;
}

static _waits_ int delta_upload(struct delta *d, struct site *site, char *why) {
  const struct point_place place = site_point_place(site);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = SIZE_MAX};
  for (struct section *s = d->sections; s < d->sections + json_object_size(d->indexes); s++) {
    const uint64_t offset = w.len, hash = manifest_seal(&place, &s->text, &w);
    const struct section_link link = {d->number,
                                      d->part,
                                      offset,
                                      w.len - offset,
                                      hash,
                                      s->link.until,
                                      s->link.weight + SECTION_WEIGHT};
    json_object_set_new(d->links, s->bucket, section_link_json(link));
  }
  delta_clear(d);
  return site_point_put(site, manifest_delta_key(&place, d->number, d->part++), &w, nullptr, why);
}

_waits_ int journal_upload(struct site *site, const json_t *last, json_t *point, char *why) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {};
  json_auto_t *indexes = alloc_checked(json_object()), *links = alloc_checked(json_object());
  _cleanup_(delta_clear) struct delta d = {links, indexes, .number = point_get(point, "number")};
  const uint64_t begin = point_get(last, "journal"), end = point_get(point, "journal");
  const bool has_gap = begin < site->journal.first || begin > end;
  uint64_t from = has_gap ? site->journal.first : point_get(last, "lines_from");
  int err = 0;
  json_object_update(links, json_object_get(last, "deltas"));
  for (uint64_t position = has_gap ? from : begin; err == 0 && position < end; position++) {
    err = doc_get(site, position, &doc);
    if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
    if (SITE_MUTANT(lines_lost_in_crash) && position < site->journal.opened) doc.text.len = 1;
    if (err < 0 || !delta_add(&d, position, doc.text)) from = position + 1;
    const bool is_due = d.bytes > manifest_limits.part_bytes || (d.bytes && position + 1 == end);
    err = is_due ? delta_upload(&d, site, why) : 0;
  }
  json_object_set(point, "deltas", links);
  point_set(point, "lines_from", from);
  return err;
}
