/* moved.c: see moved.h. The file is a JSON object with the name for each path. */
#include "storage/cluster/moved.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/state_file.h"
#include "storage/cluster/stored.h"
#include "storage/drive/drive.h"

#define MOVED_FILE "moved.json"

static json_t *moved_load(const struct config *s) {
  char path[CONFIG_PATH_BYTES_MAX + sizeof "/" MOVED_FILE];
  snprintf(path, sizeof path, "%s/" MOVED_FILE, s->server.state_dir);
  json_t *moved = json_load_file(path, 0, nullptr);
  return moved ? moved : json_object();
}

static bool is_member(const struct cluster_map *map, const struct config_host *h,
                      const char *name) {
  const int host = map ? cluster_map_match_host(map, h) : ERR_NOT_FOUND;
  const int d = host < 0 ? host : cluster_map_match_drive(map, (unsigned)host, name);
  return d >= 0 && !map->drives[d].removed;
}

static bool is_unknown(const struct cluster_map *map, const struct config_host *h,
                       const struct config_drive *d) {
  return strcmp(d->name, d->path) == 0 && !is_member(map, h, d->name);
}

/* `name` begins with a slash. If another drive has it, this directory is a copy and not a move. */
static void drive_rename(const struct config_host *h, struct config_drive *d, const char *name) {
  for (const struct config_drive *other = h->drives; other < h->drives + h->drive_count; other++)
    if (strcmp(other->name + (other->name[0] == '/'), name + 1) == 0) return;
  free(d->name);
  d->name = alloc_checked(strdup(name));
}

/* Only unknown paths are probed, so a disk that hangs holds up no usual start. */
void moved_drives_recognise(struct config *s) {
  const struct config_host *self = config_self(s);
  if (!self || !s->server.state_dir) return;
  struct cluster_map *map = stored_members(s);
  json_auto_t *moved = moved_load(s);
  for (struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++) {
    struct drive_identity id;
    if (!is_unknown(map, self, d)) continue;
    const char *name = json_string_value(json_object_get(moved, d->path));
    if (name && (name[0] != '/' || !is_member(map, self, name))) name = nullptr;
    if (!name && stored_identity(d->path, &id)) name = strchr(id.drive_name, '/');
    if (name) drive_rename(self, d, name);
  }
  cluster_map_free(map);
}

void moved_drives_remember(const struct config *s) {
  const struct config_host *self = config_self(s);
  json_auto_t *before = moved_load(s), *moved = json_object();
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++) {
    if (d->name[0] != '/' || strcmp(d->name, d->path) == 0) continue;
    json_object_set_new(moved, d->path, json_string(d->name));
    if (!json_object_get(before, d->path))
      log_info("cluster", "drive %s%s is now at %s, and keeps its name", self->id, d->name,
               d->path);
  }
  if (json_equal(before, moved)) return;
  _cleanup_free_ char *text = alloc_checked(json_dumps(moved, 0));
  const int fd = open(s->server.state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int err = fd < 0 ? -errno : state_file_replace(fd, MOVED_FILE, slice_str(text));
  if (fd >= 0) close(fd);
  if (err < 0)
    log_warn("cluster", "cannot write %s/" MOVED_FILE ": %s", s->server.state_dir, err_words(err));
}

void moved_drives_match(struct config *wanted, const struct cluster_map *running) {
  for (struct config_host *h = wanted->hosts; h < wanted->hosts + wanted->host_count; h++) {
    const int host = cluster_map_match_host(running, h);
    for (struct config_drive *d = h->drives; d < h->drives + h->drive_count; d++) {
      if (!is_unknown(running, h, d)) continue;
      for (unsigned i = 0; i < running->drive_count; i++) {
        const struct map_drive *known = &running->drives[i];
        if (known->host == host && !known->removed && strcmp(known->path, d->path) == 0)
          drive_rename(h, d, strchr(known->name, '/'));
      }
    }
  }
}
