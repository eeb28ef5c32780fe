/* log_file.c: see log_file.h. */
#include "config/base/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/log.h"

#define WARN_EVERY_S 60

struct log_file {
  pthread_t thread;
  uint64_t lost; /* atomic */
  _Atomic uint64_t written_count;

  pthread_mutex_t lock; /* guards this group */
  pthread_cond_t wake;
  unsigned filling; /* the buffer that takes lines */
  size_t len;
  uint64_t filled_count; /* of buffers */
  bool closing;

  /* These belong to the thread. */
  char path[PATH_MAX]; /* "": standard error */
  log_sink_fn *sink;
  void *sink_arg;
  int fd;
  bool torn; /* the file ends in the middle of a line */
  uint64_t lost_told;
  time_t warned_s;

  uint8_t buffers[2][LOG_FILE_BUFFER_BYTES];
};

/* O_NONBLOCK makes a FIFO without a reader an error instead of a wait. */
static int path_open(const char *path) {
  int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0640);
  return fd < 0 ? -errno : fd;
}

/* Follows a rotation. After an error the old file stays in use. */
static int file_follow(struct log_file *f) {
  struct stat named, held;
  if (!f->path[0]) return 0;
  if (stat(f->path, &named) == 0 && fstat(f->fd, &held) == 0 && named.st_dev == held.st_dev &&
      named.st_ino == held.st_ino)
    return 0;
  int fd = path_open(f->path);
  if (fd < 0) return fd;
  close(f->fd);
  f->fd = fd;
  f->torn = false;
  return 0;
}

/* Standard error is often a pipe with other writers, which keeps only short writes in one piece. */
static size_t piece_len(const struct log_file *f, struct slice lines) {
  if (f->path[0] || lines.len <= PIPE_BUF) return lines.len;
  const uint8_t *end = memrchr(lines.data, '\n', PIPE_BUF);
  if (!end) end = memchr(lines.data, '\n', lines.len);
  return end ? (size_t)(end - lines.data) + 1 : lines.len;
}

static int file_write(struct log_file *f, struct slice lines) {
  int err = 0;
  if (f->torn && write(f->fd, "\n", 1) == 1) f->torn = false;
  while (lines.len > 0 && err == 0) {
    ssize_t n = write(f->fd, lines.data, piece_len(f, lines));
    if (n > 0) {
      f->torn = lines.data[n - 1] != '\n';
      lines = slice_of(lines.data + n, lines.len - (size_t)n);
    } else if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
      (void)poll(&(struct pollfd){.fd = f->fd, .events = POLLOUT}, 1, -1);
    } else {
      err = n < 0 ? -errno : -EIO;
    }
  }
  for (size_t i = 0; i < lines.len; i++)
    if (lines.data[i] == '\n') __atomic_add_fetch(&f->lost, 1, __ATOMIC_RELAXED);
  return err;
}

static void file_flush(struct log_file *f, uint8_t *lines, size_t len) {
  int not_followed = f->sink ? 0 : file_follow(f);
  int err = f->sink ? f->sink(f->sink_arg, lines, len) : file_write(f, slice_of(lines, len));
  uint64_t lost = log_file_lost(f);
  time_t now = time(nullptr);
  if (err == 0) err = not_followed;
  if ((err == 0 && lost == f->lost_told) || llabs(now - f->warned_s) < WARN_EVERY_S) return;
  log_warn("log", "%s: %s; %llu lines lost so far", f->path[0] ? f->path : "standard error",
           err < 0 ? err_words(err) : "the destination is too slow", (unsigned long long)lost);
  f->lost_told = lost;
  f->warned_s = now;
}

static void *file_thread(void *arg) {
  struct log_file *f = arg;
  const long pause_ms = f->sink ? LOG_FILE_SINK_PAUSE_MS : LOG_FILE_PAUSE_MS;
  for (;;) {
    pthread_mutex_lock(&f->lock);
    while (f->len == 0 && !f->closing) pthread_cond_wait(&f->wake, &f->lock);
    uint8_t *lines = f->buffers[f->filling];
    const size_t len = f->len;
    f->filling ^= 1;
    f->len = 0;
    pthread_mutex_unlock(&f->lock);
    if (len == 0) return nullptr;
    file_flush(f, lines, len);
    f->written_count++;
    nanosleep(&(struct timespec){.tv_nsec = pause_ms * 1000000L}, nullptr);
  }
}

static void file_free(struct log_file *f) {
  if (f->path[0] && !f->sink && f->fd >= 0) close(f->fd);
  pthread_cond_destroy(&f->wake);
  pthread_mutex_destroy(&f->lock);
  free(f);
}

int log_file_open_sink(const char *path, log_sink_fn *sink, void *arg, struct log_file **ret_file) {
  sigset_t all, before;
  struct log_file *f = calloc(1, sizeof *f);
  if (!f) return -ENOMEM;
  pthread_mutex_init(&f->lock, nullptr);
  pthread_cond_init(&f->wake, nullptr);
  snprintf(f->path, sizeof f->path, "%s", path ? path : "");
  f->sink = sink;
  f->sink_arg = arg;
  f->fd = path && !sink ? path_open(path) : STDERR_FILENO;
  sigfillset(&all); /* The thread takes no signal. */
  pthread_sigmask(SIG_BLOCK, &all, &before);
  int err = f->fd < 0 ? f->fd : -pthread_create(&f->thread, nullptr, file_thread, f);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (err < 0) {
    file_free(f);
    return err;
  }
  *ret_file = f;
  return 0;
}

int log_file_open(const char *path, struct log_file **ret_file) {
  return log_file_open_sink(path, nullptr, nullptr, ret_file);
}

bool log_file_drain(struct log_file *f) {
  pthread_mutex_lock(&f->lock);
  const uint64_t count = f->filled_count;
  pthread_mutex_unlock(&f->lock);
  for (int ms = 0; f->written_count < count && ms < LOG_FILE_CLOSE_WAIT_S * 1000; ms++)
    usleep(1000);
  return f->written_count >= count;
}

void log_file_add(struct log_file *f, struct slice line) {
  pthread_mutex_lock(&f->lock);
  if (line.len > 0 && line.len <= LOG_FILE_BUFFER_BYTES - f->len) {
    if (f->len == 0) pthread_cond_signal(&f->wake);
    f->filled_count += f->len == 0;
    memcpy(f->buffers[f->filling] + f->len, line.data, line.len);
    f->len += line.len;
  } else {
    __atomic_add_fetch(&f->lost, 1, __ATOMIC_RELAXED);
  }
  pthread_mutex_unlock(&f->lock);
}

uint64_t log_file_lost(const struct log_file *f) {
  return f ? __atomic_load_n(&f->lost, __ATOMIC_RELAXED) : 0;
}

bool log_file_close(struct log_file *f) {
  struct timespec deadline;
  if (!f) return true;
  pthread_mutex_lock(&f->lock);
  f->closing = true;
  pthread_cond_signal(&f->wake);
  pthread_mutex_unlock(&f->lock);
  clock_gettime(CLOCK_REALTIME, &deadline);
  deadline.tv_sec += LOG_FILE_CLOSE_WAIT_S;
  const bool ended = pthread_timedjoin_np(f->thread, nullptr, &deadline) == 0;
  if (ended)
    file_free(f);
  else
    pthread_detach(f->thread);
  return ended;
}
