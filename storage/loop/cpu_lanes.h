/* cpu_lanes.h: the private interface between env_uv and the CPU threads. */
#ifndef KOFN_STORAGE_LOOP_CPU_LANES_H
#define KOFN_STORAGE_LOOP_CPU_LANES_H

#include "storage/loop/env_uv.h"

#define CPU_LANES_THREADS_MAX 256

/* Runs w->run on a lane, then env_uv_work_ran on the same lane. Any thread may call this. */
void cpu_lanes_submit(struct cpu_lanes *lanes, struct env_work *w);
/* Returns finished work to its loop (env_uv.c). Any thread may call this. */
void env_uv_work_ran(struct env_work *w);

/* Blocks every signal in the threads that the caller starts next, so that SIGTERM and friends reach
 * the main thread; errors of the program itself (SIGSEGV, SIGBUS, ...) stay deliverable. */
void thread_signals_block(void *ret_old_sigset);
void thread_signals_restore(const void *old_sigset);

#endif
