/* state_place.c: see state_place.h.
 *
 * The name is a hash of the sorted paths. Earlier releases hashed them in the order of the command
 * line, so a state that exists under such a name goes first. */
#include "server/start/state_place.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/config.h"
#include "storage/cluster/state_dir.h"

#define NAME_LEN 16

struct place {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  char *name; /* the end of `path` */
};

static int place_open(struct place *p, struct config_error *e) {
  const char *xdg = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
  int len = -1;
  if (geteuid() == 0)
    len = snprintf(p->path, sizeof p->path, "/var/lib/kofn/");
  else if (xdg && xdg[0] == '/')
    len = snprintf(p->path, sizeof p->path, "%s/kofn/", xdg);
  else if (home && home[0] == '/')
    len = snprintf(p->path, sizeof p->path, "%s/.local/state/kofn/", home);
  if (len < 0)
    snprintf(e->text, sizeof e->text,
             "cannot choose a state directory: set KOFN_SERVER_STATE_DIR, XDG_STATE_HOME or HOME");
  else if (len + NAME_LEN > CONFIG_PATH_BYTES_MAX)
    snprintf(e->text, sizeof e->text, "the state directory's path is longer than %d bytes",
             CONFIG_PATH_BYTES_MAX);
  else
    p->name = p->path + len;
  return p->name ? 0 : ERR_CONFIG;
}

static int path_order(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int place_hash(struct place *p, const struct config_host *self, bool sorted) {
  const char *paths[CONFIG_DRIVES_MAX];
  uint8_t hash[SHA256_LEN];
  struct digest d;
  for (unsigned i = 0; i < self->drive_count; i++) paths[i] = self->drives[i].path;
  if (sorted) qsort((void *)paths, self->drive_count, sizeof *paths, path_order);
  if (digest_begin(&d, DIGEST_SHA256) < 0) return -ENOMEM;
  for (unsigned i = 0; i < self->drive_count; i++)
    digest_update(&d, paths[i], strlen(paths[i]) + 1);
  digest_end(&d, hash);
  hex_encode(hash, NAME_LEN / 2, p->name);
  return 0;
}

/* Looks for a state of the drives' cluster. Among several it always takes the same. */
static bool place_find(struct place *p, const struct config_host *self) {
  enum drive_state state = DRIVE_EMPTY;
  struct drive_identity id;
  struct drive_error why;
  struct dirent **names = nullptr;
  bool found = false;
  for (unsigned i = 0; state != DRIVE_FORMATTED && i < self->drive_count; i++)
    if (drive_probe(self->drives[i].path, &state, &id, &why) < 0) state = DRIVE_EMPTY;
  p->name[0] = 0;
  int count = state == DRIVE_FORMATTED ? scandir(p->path, &names, nullptr, alphasort) : 0;
  for (int i = 0; i < count; i++) {
    if (!found && strlen(names[i]->d_name) == NAME_LEN) {
      memcpy(p->name, names[i]->d_name, NAME_LEN + 1);
      found = state_dir_is_of(p->path, &id.cluster_id);
    }
    free(names[i]);
  }
  free((void *)names);
  return found;
}

int state_place_choose(struct config *s, struct config_error *ret_error) {
  if (getenv("KOFN_SERVER_STATE_DIR")) return 0;
  const struct config_host *self = config_self(s);
  struct place p = {""};
  int err = place_open(&p, ret_error);
  if (err == 0) err = place_hash(&p, self, false);
  if (err == 0 && access(p.path, F_OK) != 0 && !place_find(&p, self))
    err = place_hash(&p, self, true);
  if (err < 0) return err;
  char *copy = strdup(p.path);
  if (!copy) return -ENOMEM;
  free(s->server.state_dir);
  s->server.state_dir = copy;
  return 0;
}
