/* replace.c: takes the order to replace a drive or a host, and says how far it is. Any host takes
 * it, also for one that is away (docs/recover/disk.md). */
#include "config/config.h"
#include "server/admin/handlers.h"

#define REPLACE_USAGE                                                                             \
  "expected ?drive=NAME or ?host=ID, and with POST &action=replace, force or cancel; a host may " \
  "get &address=NAME:PORT"

static struct admin_reply replace_subject(struct worker *w, struct http_request *req,
                                          struct replacement *r, bool *ret_is_host) {
  const struct cluster_map *map = w->objects.map;
  char id[CONFIG_NAME_BYTES_MAX + 1];
  unsigned drive;
  const struct admin_reply refusal = admin_drive_param(w, req, &drive);
  if (refusal.status) return refusal;
  int err = admin_param_text(req, "host", id, sizeof id);
  *ret_is_host = err != ERR_NOT_FOUND;
  if (*ret_is_host != (drive == ALL_DRIVES)) return admin_message(400, REPLACE_USAGE);
  *r = (struct replacement){.drives = {(uint16_t)drive}, .drive_count = !*ret_is_host};
  if (!*ret_is_host) return ADMIN_CONTINUE;
  int host = err < 0 ? err : cluster_map_find_host(map, id);
  if (host < 0 || map->hosts[host].gone)
    return admin_message(404,
                         "the cluster has no host of that name; `kofn status` shows the names");
  for (uint16_t d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host && !map->drives[d].gone) r->drives[r->drive_count++] = d;
  return ADMIN_CONTINUE;
}

static struct admin_reply replace_order(struct worker *w, struct http_request *req,
                                        struct replacement *r, bool is_host) {
  static const char *const names[ORDERS] = {"cancel", "replace", "force"};
  char action[16], hostname[256];
  struct drive_error why;
  uint16_t port;
  admin_param_text(req, "action", action, sizeof action);
  while (r->order < ORDERS && strcmp(names[r->order], action) != 0) r->order++;
  if (r->order == ORDERS) return admin_message(400, REPLACE_USAGE);
  int err = admin_param_text(req, "address", r->address, sizeof r->address);
  if (err != ERR_NOT_FOUND &&
      (err < 0 || !is_host || config_parse_address(r->address, hostname, &port) < 0))
    return admin_message(400, "the address is a host's NAME:PORT; see `kofn help host`");
  for (unsigned i = 0; is_host && r->order != ORDER_NONE && i < r->drive_count; i++)
    if (admin_drive_up(w, r->drives[i]))
      return admin_message(409,
                           "that host has drives in service: stop it first, or replace a single "
                           "drive with `kofn drive replace DRIVE`");
  err = cluster_replace(w->host->cluster, r, &why);
  return err == 0 ? ADMIN_CONTINUE : admin_message(err == ERR_REFUSED ? 409 : 503, "%s", why.text);
}

static json_t *replace_progress(struct worker *w, unsigned drive) {
  static const char *const obstacles[OBSTACLES] = {
      [OBSTACLE_UNKNOWN] = "its host to find an empty directory in its place",
      [OBSTACLE_NOT_EMPTY] = "an empty disk; its directory is not empty",
      [OBSTACLE_NOT_MOUNTED] = "a disk to be mounted; --force uses the directory without one",
      [OBSTACLE_UNUSABLE] = "a directory that can be used",
  };
  const struct incarnation t = cluster_incarnation(w->host->cluster, drive);
  const struct map_drive *d = &w->objects.map->drives[drive];
  const bool ordered = incarnation_is_ordered(&t);
  const bool online =
      d->host == w->objects.map->self || peer_host_connected(w->peer_hosts[d->host]);
  return json_pack("{s:o, s:b, s:s, s:b}", "name", admin_text(d->name), "replaced",
                   t.term && t.term >= t.ordered_ms, "waits_for",
                   ordered ? obstacles[t.obstacle] : "", "checking",
                   ordered && online && t.obstacle == OBSTACLE_UNKNOWN);
}

struct admin_reply admin_replace(struct worker *w, struct http_request *req) {
  struct replacement r = {0};
  bool is_host = false;
  struct admin_reply refusal = replace_subject(w, req, &r, &is_host);
  if (!refusal.status && req->method == HTTP_M_POST) refusal = replace_order(w, req, &r, is_host);
  if (refusal.status) return refusal;
  json_t *drives = json_array();
  for (unsigned i = 0; i < r.drive_count; i++)
    json_array_append_new(drives, replace_progress(w, r.drives[i]));
  return admin_json(200, json_pack("{s:o}", "drives", drives));
}
