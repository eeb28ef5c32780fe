/* story_import.c: `kofn import --delete` runs again and again while clients change its source,
 * which is the foreign store or the second cluster. Some runs lose their network halfway. */
#include "tests/sites/foreign.h"
#include "tests/sites/mirror.h"
#include "tests/sites/story.h"

static struct mirror mirror;

static _waits_ void import_prepare(void) {
  struct mirror *m = &mirror;
  m->source.name = m->target.name = "imported";
  m->source.site = chance(0.7) ? SITE_OUTSIDE : SITE_BACKUP;
  m->source.versioned = m->target.versioned = !foreign_habits[HABIT_NO_VERSIONING] && chance(0.7);
  m->prefix = "";
  m->passes_deletes = m->passes_erases = true;
  mirror_make(m);
  setenv("KOFN_IMPORT_ACCESS_KEY", ROOT_KEY, 1);
  setenv("KOFN_IMPORT_SECRET_KEY", SECRET, 1);
  setenv("KOFN_ROOT_ACCESS_KEY", ROOT_KEY, 1);
  setenv("KOFN_ROOT_SECRET_KEY", SECRET, 1);
}

static _waits_ void import_play(void *arg) {
  struct mirror *m = &mirror;
  const struct text base =
      text("import --from http://%s.invalid:%d --bucket %s%s", site_names[m->source.site], S3_PORT,
           m->source.name, chance(0.5) ? " --objects-only" : "");
  const struct text import = text("%s --delete --yes", base.s),
                    verify = text("%s --verify", base.s);
  struct fiber_group writers = {0};
  mirror_writers_start(m, &writers);
  while (world.faulty) {
    mirror_command(m, chance(0.1) ? below(300) : PROGRESS_MS, chance(0.8) ? import.s : verify.s);
    fiber_sleep(below(20 * SECOND_MS));
  }
  fiber_group_cancel(&writers);
  fiber_join(&writers);
  mirror_command_must(m, import.s);
  /* What a client has written in kofn counts as a difference. */
  if (!m->target.count) mirror_command_must(m, text("%s=bytes", verify.s).s);
}

const struct story story_import = {"import", import_prepare, import_play};
