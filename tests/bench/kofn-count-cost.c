/* kofn-count-cost.c: prints the nanoseconds of CPU time that the metrics add to one GET.
 *
 * The cost is below the noise between two runs of a server, so this runs the counting alone: the
 * request's clock and report, and its calls. Calls read the clock anyway, to find slow drives. */
#include <stdio.h>
#include <stdlib.h>

#include "server/s3/report/report.h"
#include "storage/net/call_stats.h"

#define ROUNDS 2000000
#define CALLS_MAX 64

int main(int argc, char **argv) {
  static const struct s3_route route = {.name = "GetObject"};
  static struct s3 s3;
  static struct s3_report report;
  static struct s3_logs logs;
  static struct http_request req;
  static struct s3_op op = {.route = &route};
  static struct call_stats calls[CALLS_MAX];
  unsigned long count = argc == 2 ? strtoul(argv[1], nullptr, 10) : 0;
  if (count == 0 || count > CALLS_MAX) {
    fprintf(stderr, "usage: kofn-count-cost CALLS\n");
    return 2;
  }
  s3_report_start(&report, &s3, &logs);
  clock_t start = clock();
  for (unsigned i = 0; i < ROUNDS; i++) {
    uint64_t took_ns = (i * 2654435761u) % 2000000; /* It varies, as real times do. */
    op.log.started_ns = s3_op_clock_ns() - took_ns;
    for (unsigned c = 0; c < count; c++) {
      call_stats_begin(&calls[c]);
      call_stats_end(&calls[c], PEER_READ, took_ns / 2);
    }
    s3.ended(&(struct s3_outcome){.s3 = &s3, .req = &req, .op = &op, .status = 200});
  }
  printf("%.1f\n", (double)(clock() - start) * 1e9 / CLOCKS_PER_SEC / ROUNDS);
  return report.counts.by_status[200] == ROUNDS ? 0 : 1;
}
