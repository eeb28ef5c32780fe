/* env_uv_fiber.h: joins code that runs in fibers, and knows only struct env, to a real loop. */
#ifndef KOFN_STORAGE_LOOP_ENV_UV_FIBER_H
#define KOFN_STORAGE_LOOP_ENV_UV_FIBER_H

#include "storage/fiber/fiber.h"
#include "storage/loop/env_uv.h"

/* `env` must come from env_uv_env, and not from the simulator. */
struct env_uv *env_uv_of(struct env *env);
/* For commands: runs `fn` in a fiber, and the loop until `fn` returns. Never call it from a fiber
 * or a callback of that loop. */
void env_uv_run_fiber(struct env_uv *e, fiber_fn *fn, void *arg);

#endif
