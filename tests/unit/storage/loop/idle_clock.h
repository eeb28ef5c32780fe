/* idle_clock.h: virtual time for tests that have real threads and sockets.
 *
 * It replaces CLOCK_MONOTONIC in the whole process, libuv included, and advances only while all
 * threads sleep. A thread that computes, or waits for a processor or a disk, stops the clock. So a
 * timeout expires because nothing was left to do, and not because the machine is busy. Each reading
 * adds a microsecond, so that no duration is zero.
 *
 * The clock does not see other processes. Condition variables with a timed wait must use
 * CLOCK_MONOTONIC. */
#ifndef KOFN_TESTS_UNIT_STORAGE_LOOP_IDLE_CLOCK_H
#define KOFN_TESTS_UNIT_STORAGE_LOOP_IDLE_CLOCK_H

/* Call this once, at the start of main. */
void idle_clock_start(void);
/* Makes the clock finer, and slower. 0 restores the usual steps of up to 40 ms. */
void idle_clock_limit_step(unsigned ms);
/* Sleeps until the clock has advanced by at least `ms`. */
void idle_clock_sleep(unsigned ms);

#endif
