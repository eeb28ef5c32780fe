/* clocks.h: what time it is, judged by the clocks of all hosts and by the time that the cluster has
 * already reached (docs/internals/protocol.md 2). It reads no clock and does no I/O.
 *
 * Each host keeps two marks, which advance with its monotonic clock and outlast a restart:
 *
 *   latest  the date that writes have got
 *   proven  the same, but it follows a leap ahead only when the clocks have kept to it for an hour
 *
 * A clock behind `proven` is wrong, and does not count while another is left. Clocks that return
 * from a leap within the hour are believed at once. Where all clocks stay behind `proven`, it is
 * the mark that may be wrong: it slows down to meet them, and is dropped after a day. */
#ifndef KOFN_STORAGE_LOOP_CLOCKS_H
#define KOFN_STORAGE_LOOP_CLOCKS_H

#include "config/base/config_types.h"

/* A host uses its own clock if that is this close to the median. It is half of
 * VERSION_FUTURE_MS_MAX, so hosts that err in opposite directions stay within that. */
#define CLOCKS_TRUST_MS 30000
#define CLOCKS_AGREE_MS 60000
#define CLOCKS_HOUR_MS 3600000ull
#define CLOCKS_DAY_MS (24 * CLOCKS_HOUR_MS)
#define CLOCKS_FORGET_MS 600000 /* A peer that is silent for so long has no say. */
#define CLOCKS_AWAKE_MS 2000    /* The rest of a longer step was a pause, and ends no wait. */

/* What a host tells its peers, in milliseconds since 1970. A member is 0 if it is unknown. */
struct clock_report {
  uint64_t own_ms, latest_ms, proven_ms;
};

enum clocks_doubt {
  CLOCKS_SURE,
  CLOCKS_SPLIT,  /* No majority of the clocks agrees. */
  CLOCKS_BEHIND, /* All are behind the proven mark. */
  CLOCKS_LEAPT,  /* The majority is ahead of it, by over a day or against another clock. */
};

struct clocks_verdict {
  enum clocks_doubt doubt;
  bool quorum;        /* Most hosts of the cluster have been heard. */
  uint64_t now_ms;    /* for stamps, signatures and ages */
  uint64_t date_ms;   /* for a write */
  uint64_t retain_ms; /* where a default retention begins, or 0 if that may be a day off */
  uint64_t leap_ms;   /* how far now_ms is ahead of the proven mark */
};

struct clocks {
  unsigned host_count; /* of the cluster, or 0 while that is unknown */
  struct clock_report self;
  uint64_t leapt_for_ms, behind_for_ms;
  struct {
    struct clock_report report;
    uint64_t silent_ms;
  } peers[CONFIG_HOSTS_MAX];
  struct clocks_verdict verdict;
};

/* Lets `elapsed_ms` pass, after which this host's clock shows `own_ms`, and renews the verdict. */
void clocks_step(struct clocks *c, uint64_t elapsed_ms, uint64_t own_ms);
/* Takes a peer's report for the next step, unless it is out of range. One that is not `fresh` may
 * have been long on its way, and so cannot put a known clock back. Returns whether the report
 * is news, and so calls for a step at once. */
bool clocks_heard(struct clocks *c, unsigned peer, const struct clock_report *report, bool fresh);

#endif
