/* story.h: what clients and operators do in a seed, and what they may expect. All stories run side
 * by side, each with its own buckets. */
#ifndef KOFN_TESTS_SITES_STORY_H
#define KOFN_TESTS_SITES_STORY_H

#include "tests/sites/client.h"

/* Each function may be NULL. */
struct story {
  const char *name;
  void (*prepare)(void); /* runs in a fiber before the faults */
  fiber_fn *play;        /* runs while world.faulty is set, and then checks for progress */
  void (*finish)(void);  /* runs alone after all stories */
};

extern const struct story story_replicate, story_import, story_lifecycle, story_users,
    story_history, story_undelete, story_late, story_idle, story_fire, story_resume;

#endif
