/* pacing_test.c: which algorithm a connection ends up with. cluster.pacing tests whole hosts. */
#include "storage/loop/pacing.h"

#include <criterion/criterion.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#define NAME_BYTES 17

static char usual[NAME_BYTES];

static void name_of(int fd, char out[NAME_BYTES]) {
  socklen_t len = NAME_BYTES - 1;
  memset(out, 0, NAME_BYTES);
  cr_assert_eq(getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, out, &len), 0);
}

static void find_usual(void) {
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  name_of(fd, usual);
  close(fd);
}

TestSuite(pacing, .init = find_usual);

/* Connects over loopback, and checks the algorithm at both ends. */
static void expect(uint32_t near_us, const char *wanted) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof at;
  int listening = socket(AF_INET, SOCK_STREAM, 0), ends[2] = {socket(AF_INET, SOCK_STREAM, 0)};
  pacing_prepare(listening);
  pacing_prepare(ends[0]);
  cr_assert_eq(bind(listening, (struct sockaddr *)&at, len), 0);
  cr_assert_eq(listen(listening, 1), 0);
  cr_assert_eq(getsockname(listening, (struct sockaddr *)&at, &len), 0);
  cr_assert_eq(connect(ends[0], (struct sockaddr *)&at, len), 0);
  ends[1] = accept(listening, nullptr, nullptr);
  for (unsigned i = 0; i < ARRAY_LEN(ends); i++) {
    char name[NAME_BYTES];
    pacing_choose(ends[i], near_us);
    name_of(ends[i], name);
    cr_assert_str_eq(name, wanted);
    close(ends[i]);
  }
  close(listening);
}

Test(pacing, a_near_connection_gives_up_bbr_and_nothing_else) {
  pacing_setup();
  expect(UINT32_MAX, strncmp(usual, "bbr", 3) == 0 ? "reno" : usual);
}

Test(pacing, a_far_connection_has_the_systems_algorithm) {
  pacing_setup();
  expect(1, usual);
}

Test(pacing, nothing_changes_without_the_setup) {
  expect(UINT32_MAX, usual);
}
