/* log_file.h: writes many lines to a file or to standard error, and never makes a caller wait.
 *
 *   any thread -> buffer -> the writer thread, every LOG_FILE_PAUSE_MS -> file
 *
 * Before each write the thread checks that the path still names its file, and opens the path again
 * if not, so rotation needs no signal. Lines that find the buffer full, or that the file does not
 * take, are lost and counted. */
#ifndef KOFN_CONFIG_BASE_LOG_FILE_H
#define KOFN_CONFIG_BASE_LOG_FILE_H

#include "config/base/base.h"

#define LOG_FILE_BUFFER_BYTES (2u << 20) /* There are two. */
#define LOG_FILE_PAUSE_MS 10
#define LOG_FILE_SINK_PAUSE_MS 50
#define LOG_FILE_CLOSE_WAIT_S 2

struct log_file;

/* Opens or creates `path`, which it copies; NULL means standard error. Errors are -errno. */
_must_check_ int log_file_open(const char *path, struct log_file **ret_file);
/* Opens a queue whose thread gives the added bytes to `sink`, at most every LOG_FILE_SINK_PAUSE_MS.
 * They need not be lines, and the sink may change them. Warnings about its errors name `path`. */
typedef int log_sink_fn(void *arg, uint8_t *bytes, size_t len);
_must_check_ int log_file_open_sink(const char *path, log_sink_fn *sink, void *arg,
                                    struct log_file **ret_file);
/* Blocks until all that was added is written, or returns false after LOG_FILE_CLOSE_WAIT_S. */
bool log_file_drain(struct log_file *f);
/* Copies a line, which ends with its newline. An empty slice counts as a lost line. */
void log_file_add(struct log_file *f, struct slice line);
/* Returns how many lines were lost. NULL is allowed. */
uint64_t log_file_lost(const struct log_file *f);
/* Writes what is left and frees `f`. If the file hangs, it leaves both to the end of the process,
 * and returns false. NULL is allowed. */
bool log_file_close(struct log_file *f);

#endif
