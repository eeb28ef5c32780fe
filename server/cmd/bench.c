/* bench.c: `kofn bench codec` and `kofn bench system`, whose parsers skip the verb. */
#include "server/bench/codec.h"
#include "server/bench/system.h"
#include "server/client/advice.h"
#include "server/cmd/cmd.h"

static_assert(BENCH_OK == CMD_OK && BENCH_FAILED == CMD_FAILED && BENCH_REFUSED == CMD_REFUSED,
              "a benchmark returns the exit status");

static int lead_on(int status) {
  return status == CMD_REFUSED ? advice_help("bench") : status;
}

int cmd_bench_codec(const struct cmd_args *a) {
  static struct bench_codec_options o;
  char why[BENCH_WHY_BYTES] = "";
  if (bench_codec_options((int)a->word_count + 1, a->words - 1, &o, why) < 0)
    return cmd_misused("bench", "%s", why);
  return lead_on(bench_codec_run(&o));
}

int cmd_bench_system(const struct cmd_args *a) {
  static struct bench_system_options o;
  char why[BENCH_WHY_BYTES] = "";
  if (bench_system_options((int)a->word_count + 1, a->words - 1, &o, why) < 0)
    return cmd_misused("bench", "%s", why);
  o.admin_fetch = cmd_fetch;
  return lead_on(bench_system_run(&o));
}
