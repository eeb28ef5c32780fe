/* lease.c: see lease.h. */
#include "server/notify/lease.h"

#include <stdio.h>

#define LEASE_READ_MS 1000
#define LEASE_HANDOVER_MS 1500 /* A living holder learns in this time that it has lost the lease. */

static uint64_t lease_now(const struct lease *l) {
  return env_now_ms(l->queue->o->env);
}

static const char *lease_self(const struct lease *l) {
  const struct cluster_map *map = l->queue->o->map;
  return map->hosts[map->self].id;
}

bool lease_held(const struct lease *l) {
  if (lease_now(l) < l->begins_ms) return false;
  return strcmp(l->cursor.sender, lease_self(l)) == 0 && lease_now(l) - l->read_ms < LEASE_MS;
}

static bool lease_is_free(const struct lease *l) {
  return !l->cursor.sender[0] || lease_now(l) - MAX(l->changed_ms, l->unwanted_ms) >= LEASE_MS;
}

static void lease_written(void *arg, int err) {
  struct lease *l = arg;
  l->pending = false;
  if (err == 0) l->cursor = l->proposed;
}

static void lease_write(struct lease *l) {
  uint64_t wall_ms = env_wall_ms(l->queue->o->env);
  l->proposed.closed_ms = MAX(l->cursor.closed_ms + QUEUE_OPEN_MS, wall_ms) - QUEUE_OPEN_MS;
  l->proposed.done_ms = MAX(l->cursor.done_ms, l->done_ms);
  snprintf(l->proposed.sender, sizeof l->proposed.sender, "%s", lease_self(l));
  if (l->cursor.sender[0] && strcmp(l->cursor.sender, l->proposed.sender) != 0)
    l->begins_ms = lease_now(l) + LEASE_HANDOVER_MS;
  l->pending = queue_cursor_write(l->queue, &l->proposed, l->etag, lease_written, l) == 0;
}

static void lease_read(void *arg, int err, struct slice text, const char *etag) {
  struct lease *l = arg;
  l->pending = false;
  if (queue_cursor_parse(err, text, &l->cursor) < 0) return;
  l->known = true;
  l->read_ms = lease_now(l);
  if (strcmp(l->etag, etag) != 0) l->changed_ms = l->read_ms;
  snprintf(l->etag, sizeof l->etag, "%s", etag);
  if (l->wanted && (lease_held(l) || lease_is_free(l))) lease_write(l);
}

void lease_tick(struct lease *l, bool wanted, uint64_t done_ms) {
  l->wanted = wanted;
  l->done_ms = done_ms;
  if (!wanted) l->unwanted_ms = lease_now(l);
  if (l->pending || lease_now(l) - l->read_ms < LEASE_READ_MS) return;
  l->pending = queue_cursor_read(l->queue, lease_read, l) == 0;
}
