/* lease.c: see lease.h. */
#include "storage/object/feed/lease.h"

#include <stdio.h>

#include "config/base/err.h"

#define LEASE_READ_MS 1000
#define LEASE_HANDOVER_MS 1500 /* A living holder learns in this time that it has lost the lease. */
#define LEASE_BYTES_MAX 128

int lease_parse(int err, struct slice text, struct lease_text *ret_text) {
  struct lease_text parsed = {0};
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  if (err == 0) {
    struct byte_reader r = byte_reader_of(text);
    for (unsigned i = 0; i < ARRAY_LEN(parsed.marks); i++) parsed.marks[i] = get_u64(&r);
    struct slice holder = get_str16(&r);
    if (r.failed || holder.len == 0 || holder.len >= sizeof parsed.holder) return ERR_CORRUPT;
    memcpy(parsed.holder, holder.data, holder.len);
  }
  *ret_text = parsed;
  return 0;
}

static void lease_put(struct byte_writer *w, const struct lease_text *text) {
  for (unsigned i = 0; i < ARRAY_LEN(text->marks); i++) put_u64(w, text->marks[i]);
  put_str16(w, slice_str(text->holder));
}

static uint64_t lease_now(const struct lease *l) {
  return env_now_ms(l->o->env);
}

static const char *lease_self(const struct lease *l) {
  return l->o->map->hosts[l->o->map->self].id;
}

bool lease_held(const struct lease *l) {
  if (lease_now(l) < l->begins_ms) return false;
  return strcmp(l->text.holder, lease_self(l)) == 0 && lease_now(l) - l->read_ms < LEASE_MS;
}

bool lease_holder_is_down(const struct lease *l) {
  const struct cluster_map *map = l->o->map;
  for (unsigned d = 0; d < map->drive_count; d++) {
    const struct peer *peer = l->o->peers[d];
    if (strcmp(map->hosts[map->drives[d].host].id, l->text.holder) == 0 && !map->drives[d].gone &&
        peer && peer->up && !peer->suspect)
      return false;
  }
  return strcmp(l->text.holder, lease_self(l)) != 0;
}

static bool lease_is_free(const struct lease *l) {
  return !l->text.holder[0] || lease_now(l) - MAX(l->changed_ms, l->unwanted_ms) >= LEASE_MS;
}

static void lease_written(void *arg, int err) {
  struct lease *l = arg;
  l->pending = false;
  if (err == 0) l->text = l->proposed;
}

static void lease_write(struct lease *l) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = LEASE_BYTES_MAX};
  memcpy(l->proposed.marks, l->text.marks, sizeof l->text.marks);
  snprintf(l->proposed.holder, sizeof l->proposed.holder, "%s", lease_self(l));
  if (l->text.holder[0] && strcmp(l->text.holder, l->proposed.holder) != 0)
    l->begins_ms = lease_now(l) + LEASE_HANDOVER_MS;
  lease_put(&w, &l->proposed);
  l->pending =
      !w.failed && doc_write_start(l->o, l->set, slice_str(l->name), slice_of(w.data, w.len),
                                   l->etag[0] ? l->etag : nullptr, lease_written, l) == 0;
}

static void lease_read(void *arg, int err, struct slice text, const char *etag) {
  struct lease *l = arg;
  l->pending = false;
  if (lease_parse(err, text, &l->text) < 0) return;
  l->known = true;
  l->read_ms = lease_now(l);
  if (strcmp(l->etag, etag) != 0) l->changed_ms = l->read_ms;
  snprintf(l->etag, sizeof l->etag, "%s", etag);
  if (l->wanted && (lease_held(l) || lease_is_free(l))) lease_write(l);
}

void lease_tick(struct lease *l, bool wanted) {
  l->wanted = wanted;
  if (!wanted) l->unwanted_ms = lease_now(l);
  if (l->pending || (l->known && lease_now(l) - l->read_ms < LEASE_READ_MS)) return;
  l->pending = doc_read_start(l->o, l->set, slice_str(l->name), lease_read, l) == 0;
}
