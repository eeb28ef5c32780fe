/* spin_up.c: see spin_up.h. */
#include "storage/drive/store/spin_up.h"

#include <sys/stat.h>

#include "config/base/alloc.h"
#include "storage/drive/store/rotation.h"
#include "storage/drive/store/store_files.h"

struct spin_up {
  const char *path; /* NULL: it is left out */
  dev_t device;
  const struct spin_up *first; /* of the drives on this device, which measures for them all */
  enum config_switch rotational;
  pthread_t thread;
  bool runs;
};

static void *spin_up_main(void *arg) {
  struct spin_up *s = arg;
  struct store_files files = {0};
  s->rotational = rotation_find(s->path, s->rotational) ? CONFIG_ON : CONFIG_OFF;
  if (s->rotational == CONFIG_ON && store_files_open(&files, s->path) == 0)
    store_files_close(&files);
  return nullptr;
}

void spin_up_drives(const char *const *paths, unsigned count, enum config_switch told,
                    enum config_switch *ret_rotational) {
  _cleanup_free_ struct spin_up *all = xcalloc(count, sizeof *all);
  for (unsigned i = 0; i < count; i++) {
    struct spin_up *s = &all[i];
    struct stat st;
    *s = (struct spin_up){.first = s, .rotational = told};
    if (!paths[i] || stat(paths[i], &st) != 0) continue;
    s->path = paths[i];
    s->device = st.st_dev;
    s->first = all;
    while (!s->first->path || s->first->device != s->device) s->first++;
    s->runs = s->first == s && pthread_create(&s->thread, nullptr, spin_up_main, s) == 0;
  }
  for (unsigned i = 0; i < count; i++) {
    if (all[i].runs) pthread_join(all[i].thread, nullptr);
    ret_rotational[i] = all[i].first->rotational;
  }
}
