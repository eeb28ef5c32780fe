/* system_options.c: what `kofn bench system` may be told. */

#include "server/bench/codec.h"
#include "server/bench/system.h"

#define AT(field) offsetof(struct bench_system_options, field)
const struct bench_option bench_system_table[] = {
    {"url", 'u', BENCH_TEXTS, AT(urls), 0, 0, "URL",
     "S3 address of each host of a running cluster; without it, a temporary cluster is started on "
     "loopback"},
    {"admin", 'a', BENCH_TEXTS, AT(admins), 0, 0, "ADDRESS",
     "admin address of each running host; https://... if remote"},
    {"user", 0, BENCH_TEXT, AT(user), 0, 0, "KEY:SECRET", "credentials for a running cluster"},
    {"pid", 0, BENCH_NUMBERS, AT(pids), 1, 1u << 22, "PID",
     "process id of each host of a running cluster; optional"},
    {"hosts", 0, BENCH_NUMBER, AT(hosts), 1, BENCH_HOSTS_MAX, "N",
     "hosts of the temporary cluster (3)"},
    {"drives", 0, BENCH_NUMBER, AT(drives), 1, 16, "N",
     "drives per host of the temporary cluster (2)"},
    {"dir", 0, BENCH_TEXT, AT(dir), 0, 0, "DIR",
     "directory for the drives of the temporary cluster"},
    {"pool", 0, BENCH_TEXTS, AT(pools), 0, 0, "LIST",
     "pool names of a running cluster, or TECHNIQUE:K+M for the temporary one"},
    {"kernels", 0, BENCH_TEXTS, AT(kernels), 0, 0, "LIST",
     "XOR kernels to compare (all); none compares only the pools"},
    {"workload", 'w', BENCH_TEXTS, AT(workloads), 0, 0, "LIST", "put, get, degraded"},
    {"size", 's', BENCH_SIZE, AT(size), 1, UINT64_C(1) << 30, "N", "object size (1MiB)"},
    {"objects", 'n', BENCH_NUMBER, AT(objects), 1, 1000000, "N", "number of objects (128)"},
    {"passes", 0, BENCH_NUMBER, AT(passes), 1, 1000, "N", "requests per object in each step (4)"},
    {"connections", 'c', BENCH_NUMBER, AT(connections), 1, BENCH_CONNECTIONS_MAX, "N",
     "concurrent connections (8)"},
    {"rounds", 'r', BENCH_NUMBER, AT(rounds), 1, BENCH_ROUNDS_MAX, "N", "paired rounds (6)"},
    {"seconds", 0, BENCH_NUMBER, AT(seconds), 1, 3600, "N", "time limit for each step (30)"},
    {"quick", 0, BENCH_FLAG, AT(quick), 0, 0, nullptr, "runs a shorter benchmark"},
    {"json", 0, BENCH_TEXT, AT(json), 0, 0, "FILE", "writes the results as JSON"},
    {"html", 0, BENCH_TEXT, AT(html), 0, 0, "FILE",
     "writes the results as a self-contained HTML page"},
    {"against", 0, BENCH_TEXT, AT(against), 0, 0, "FILE",
     "adds the JSON results of another run to that page"},
    {nullptr, 0, BENCH_FLAG, 0, 0, 0},
};

int bench_pool_parse(const char *text, struct bench_pool *ret_pool, char why[BENCH_WHY_BYTES]) {
  struct bench_pool p = {.k = 0};
  char words[BENCH_WHY_BYTES];
  int end = 0;
  if (sscanf(text, "%31[a-z0-9_]:%2u+%2u%n", p.technique, &p.k, &p.m, &end) != 3 || text[end])
    return bench_refuse(why, "--pool: `%.60s` is not TECHNIQUE:K+M", text);
  struct profile profile;
  if (bench_profile(p.technique, p.k, p.m, &profile, words) < 0)
    return bench_refuse(why, "--pool: %.200s", words);
  snprintf(p.name, sizeof p.name, "%s-%u-%u", p.technique, p.k, p.m);
  for (char *c = p.name; *c; c++)
    if (*c == '_') *c = '-'; /* a bucket has its name from it */
  p.is_xor = p.m == 1 || strcmp(p.technique, "xor3p") == 0;
  *ret_pool = p;
  return 0;
}

const struct bench_texts bench_workloads = {{"put", "get", "degraded"}, 3};

static int options_check(struct bench_system_options *o, char *why) {
  const char *stranger = bench_texts_stranger(&o->workloads, &bench_workloads);
  struct http_address address;
  struct bench_pool pool;
  if (stranger)
    return bench_refuse(why, "--workload: `%.40s` is not one of put, get, degraded", stranger);
  if (o->against && !o->html) return bench_refuse(why, "--against needs --html");
  if (o->pools.count > BENCH_POOLS_MAX)
    return bench_refuse(why, "--pool: at most %d", BENCH_POOLS_MAX);
  if ((o->urls.count > 0) != (o->admins.count > 0))
    return bench_refuse(why, "--url and --admin must be given together");
  if (o->urls.count > BENCH_HOSTS_MAX || o->admins.count > BENCH_HOSTS_MAX)
    return bench_refuse(why, "--url, --admin: at most %d", BENCH_HOSTS_MAX);
  if (o->urls.count == 0) {
    if (o->user || o->pids.count)
      return bench_refuse(why, "--user and --pid apply to a running cluster: --url is missing");
    for (unsigned i = 0; i < o->pools.count; i++) {
      int err = bench_pool_parse(o->pools.at[i], &pool, why);
      if (err < 0) return err;
    }
    return 0;
  }
  if (!o->user || !strchr(o->user, ':')) return bench_refuse(why, "--user needs KEY:SECRET");
  if (strlen(o->user) >= 512) return bench_refuse(why, "--user is too long");
  if (o->hosts || o->drives || o->dir)
    return bench_refuse(
        why,
        "--hosts, --drives and --dir apply to a temporary cluster, and cannot be used with --url");
  if (bench_texts_has(&o->workloads, "degraded"))
    return bench_refuse(why,
                        "--workload degraded stops a host, so it needs a temporary cluster; with "
                        "--url, stop a host yourself and measure get");
  for (unsigned i = 0; i < o->urls.count + o->admins.count; i++) {
    const char *text = i < o->urls.count ? o->urls.at[i] : o->admins.at[i - o->urls.count];
    const bool tls = i >= o->urls.count && strncmp(text, "https://", strlen("https://")) == 0;
    if (!tls && http_address_parse(text, &address) < 0)
      return bench_refuse(why, "`%.100s` is not an address such as http://127.0.0.1:9000", text);
  }
  return 0;
}

int bench_system_options(int argc, char **argv, struct bench_system_options *ret_o,
                         char why[BENCH_WHY_BYTES]) {
  struct bench_system_options o = {
      .size = 1 << 20, .connections = 8, .rounds = BENCH_ROUNDS_TO_JUDGE};
  int err = bench_options_parse(bench_system_table, argc, argv, &o, why);
  if (err == 0) err = options_check(&o, why);
  if (err < 0) return err;
  if (!o.objects) o.objects = o.quick ? 16 : 128;
  if (!o.passes) o.passes = o.quick ? 1 : 4;
  if (!o.seconds) o.seconds = o.quick ? 5 : 30;
  if (!o.workloads.count)
    o.workloads = o.urls.count ? (struct bench_texts){{"put", "get"}, 2} : bench_workloads;
  if (o.urls.count == 0) {
    if (!o.hosts) o.hosts = 3;
    if (!o.drives) o.drives = 2;
  }
  *ret_o = o;
  return 0;
}
