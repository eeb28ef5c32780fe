/* trail_test.c: a trail keeps its bound and its order, and its reader reports every gap. */
#include "server/s3/report/trail.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <sys/resource.h>

#include "config/base/alloc.h"

#define ENTRY_BYTES 1000
#define BOUND (512u << 10)

static char dir[] = "/tmp/kofn-trail-XXXXXX";
static struct trail *trail;

struct seen {
  uint64_t count, first, last, lost_ms, began_ms;
  struct trail_span left;
};

static glob_t files(void) {
  char pattern[64];
  glob_t found = {0};
  snprintf(pattern, sizeof pattern, "%s/t/*", dir);
  glob(pattern, 0, nullptr, &found);
  return found;
}

static void reopen(uint64_t bytes_max) {
  trail_close(trail);
  trail = trail_open(dir, "t", bytes_max);
}

static void begin(void) {
  cr_assert(mkdtemp(dir));
  reopen(BOUND);
}

static void end(void) {
  char path[64];
  reopen(0);
  snprintf(path, sizeof path, "%s/t", dir);
  cr_assert(rmdir(path) == 0 && rmdir(dir) == 0, "a bound of 0 leaves files");
}

TestSuite(trail, .init = begin, .fini = end);

/* The time of an entry is its number. */
static void add(uint64_t from, uint64_t to) {
  uint8_t entry[ENTRY_BYTES] = {0};
  for (uint64_t n = from; n <= to; n++) trail_add(trail, n, entry, sizeof entry);
}

/* Stops at the entry after `most`, as a page does. */
static struct seen read_some(struct trail_span span, uint64_t since_ms, uint64_t most) {
  _cleanup_free_ struct trail_reader *r = xcalloc(1, sizeof *r);
  struct seen s = {0};
  for (trail_read_begin(r, trail, span, since_ms); trail_read(r) && s.count < most; s.count++) {
    cr_assert(r->time_ms > s.last && r->entry.len == ENTRY_BYTES - TRAIL_HEAD_BYTES);
    s.last = r->time_ms;
    s.first = s.first ?: s.last;
  }
  trail_read_end(r);
  return (struct seen){s.count, s.first, s.last, r->lost_ms, r->began_ms, r->left};
}

static struct seen read_all(void) {
  return read_some((struct trail_span){0}, 0, UINT64_MAX);
}

Test(trail, the_oldest_entries_make_room) {
  add(1, 1000);
  reopen(BOUND);
  add(1001, 2000);
  const struct seen s = read_all();
  cr_assert(s.last == 2000 && s.count == s.last - s.first + 1 && s.began_ms == s.first);
  cr_assert(!s.lost_ms && s.count * ENTRY_BYTES <= BOUND && s.count * ENTRY_BYTES > BOUND * 7 / 8);
  reopen(BOUND / 4);
  cr_assert(read_all().last == 2000 && read_all().count * ENTRY_BYTES <= BOUND / 4);
}

Test(trail, a_page_continues_up_to_the_end_that_the_first_has_seen) {
  reopen(32 * BOUND); /* A segment is longer than the reader's window. */
  add(1, 1500);
  const struct seen first = read_some((struct trail_span){0}, 0, 10);
  add(1501, 1600);
  const struct seen rest = read_some(first.left, 0, UINT64_MAX);
  cr_assert(rest.first == 11 && rest.last == 1500 && rest.count == 1490 && !rest.lost_ms);
  reopen(4 * BOUND / 2);
  cr_assert(read_some(first.left, 0, UINT64_MAX).lost_ms, "entries have gone between the pages");
}

Test(trail, damage_costs_only_the_entries_that_it_touches) {
  add(1, 10);
  read_all();
  glob_t found = files();
  const int fd = open(found.gl_pathv[0], O_RDWR | O_CLOEXEC);
  uint8_t copy[ENTRY_BYTES];
  cr_assert(pwrite(fd, "x", 1, 2 * ENTRY_BYTES + 500) == 1);
  /* An intact entry in another place, such as within the key of an object, does not count. */
  cr_assert(pread(fd, copy, sizeof copy, 0) == sizeof copy);
  cr_assert(pwrite(fd, copy, sizeof copy, 5 * ENTRY_BYTES) == sizeof copy);
  close(fd);
  globfree(&found);
  cr_assert(read_all().count == 8 && read_all().lost_ms == 7);
  cr_assert(read_some((struct trail_span){0}, 8, UINT64_MAX).lost_ms == 0);
}

Test(trail, a_refused_write_leaves_a_gap_that_outlives_a_restart) {
  struct rlimit before;
  signal(SIGXFSZ, SIG_IGN);
  getrlimit(RLIMIT_FSIZE, &before);
  add(1, 2);
  read_all();
  setrlimit(RLIMIT_FSIZE, &(struct rlimit){2 * ENTRY_BYTES, before.rlim_max});
  add(3, 4);
  cr_assert(read_all().lost_ms);
  setrlimit(RLIMIT_FSIZE, &before);
  add(5, 6);
  reopen(BOUND);
  cr_assert(read_all().count == 4 && read_all().lost_ms == 5);
}
