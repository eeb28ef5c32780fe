/* system.c: puts a whole cluster under one load, once for each XOR kernel and each pool.
 *
 * It finds out whether a faster loop makes the whole faster. A step is a fixed amount of work, all
 * variants take turns in every round, and a difference counts only if the sign test over the rounds
 * confirms it. */
#include "server/bench/system.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/json/member.h"

#define KERNELS_MAX 16
#define VARIANTS_MAX (KERNELS_MAX + BENCH_POOLS_MAX)
#define ANSWER_BYTES (4u << 20)
#define S3_ANSWER_BYTES_MAX (64u << 20)
#define SETTLE_MS 300u
#define FILL_SECONDS 600.0
#define CPU_SECONDS_TO_JUDGE 0.1 /* the kernel counts hundredths */

struct variant {
  const char *kind; /* "kernel" or "pool" */
  const char *name;
  const char *kernel;
  unsigned pool;
  unsigned base; /* the variant it is compared with; itself: it is the base */
  double real[BENCH_ROUNDS_MAX], user[BENCH_ROUNDS_MAX], system[BENCH_ROUNDS_MAX],
      cpu[BENCH_ROUNDS_MAX], mb_s[BENCH_ROUNDS_MAX];
  double p50_ms, p99_ms; /* of the last round */
};

struct bench {
  const struct bench_system_options *o;
  struct bench_cluster own;
  struct http_address s3[BENCH_HOSTS_MAX];
  const char *admin[BENCH_HOSTS_MAX];
  unsigned s3_count, admin_count;
  pid_t pids[BENCH_LIST_MAX];
  unsigned pid_count;
  char auth[1200]; /* a whole header line */
  struct bench_pool pools[BENCH_POOLS_MAX];
  unsigned pool_count, buckets; /* how many of their buckets were made */
  char kernels[KERNELS_MAX][40];
  unsigned kernel_count;
  char kernel_first[40], kernel_now[40];
  char kernel_restore[BENCH_HOSTS_MAX][40]; /* what each host had */
  char suffix[9];                           /* of our buckets */
  struct variant variants[VARIANTS_MAX];
  unsigned variant_count;
  bool cut; /* a step was ended by --seconds */
  char answer[ANSWER_BYTES];
};

static int fail(const char *what, const char *why) {
  bench_progress_end();
  fprintf(stderr, "kofn bench system: %s: %s\n", what, why);
  return BENCH_FAILED;
}

/* Leaves the body in b->answer, and frees `got`. */
static void answer_keep(struct bench *b, struct fetch_answer *got) {
  snprintf(b->answer, ANSWER_BYTES, "%.*s", (int)got->body.len,
           got->body.len ? (const char *)got->body.data : "");
  fetch_answer_free(got);
}

/* These two return the status or an error. */
static int admin_ask(struct bench *b, unsigned host, const char *method, const char *path,
                     const char *body) {
  struct fetch_answer got = {};
  const int status = b->o->admin_fetch(b->admin[host], method, path, body, &got);
  answer_keep(b, &got);
  return status;
}

static int s3_ask(struct bench *b, const char *method, const char *path, const char *head) {
  char url[sizeof "http://127.0.0.1" + sizeof b->s3->text];
  snprintf(url, sizeof url, "http://%s%s", b->s3->text[0] == ':' ? "127.0.0.1" : "", b->s3->text);
  const struct fetch_request request = {url, path, method, head,
                                        .answer_bytes_max = S3_ANSWER_BYTES_MAX};
  struct fetch_answer got = {};
  const int status = fetch_blocking(&request, &bench_stop, &got);
  answer_keep(b, &got);
  return status;
}

/* ---- what the cluster is ---- */

/* Lines such as: kofn_xor_kernel{kernel="avx2"} 1 */
static int read_kernels(struct bench *b) {
  static const char head[] = "kofn_xor_kernel{kernel=\"";
  int status = admin_ask(b, 0, "GET", "/metrics", nullptr);
  if (status != 200)
    return fail(b->admin[0], status < 0 ? err_words(status) : "does not give its metrics");
  for (char *at = b->answer; (at = strstr(at, head)) != nullptr;) {
    at += sizeof head - 1;
    char *end = strstr(at, "\"} ");
    if (!end || (size_t)(end - at) >= sizeof b->kernels[0]) continue;
    char name[40];
    snprintf(name, sizeof name, "%.*s", (int)(end - at), at);
    if (end[3] == '1') snprintf(b->kernel_first, sizeof b->kernel_first, "%s", name);
    bool wanted = b->o->kernels.count == 0 || bench_texts_has(&b->o->kernels, name);
    if (wanted && b->kernel_count < KERNELS_MAX)
      memcpy(b->kernels[b->kernel_count++], name, sizeof name);
    at = end;
  }
  if (!b->kernel_first[0]) return fail(b->admin[0], "names no XOR kernel");
  for (unsigned i = 0; i < b->o->kernels.count; i++) {
    bool found = strcmp(b->o->kernels.at[i], "none") == 0;
    for (unsigned k = 0; k < b->kernel_count; k++)
      found = found || strcmp(b->kernels[k], b->o->kernels.at[i]) == 0;
    if (!found) {
      fail(b->o->kernels.at[i], "this machine has no such XOR kernel");
      return BENCH_REFUSED;
    }
  }
  return BENCH_OK;
}

/* Hosts may have chosen differently. Two kernels in use were found by calibration: "auto". */
static int remember_kernels(struct bench *b) {
  for (unsigned i = 0; i < b->admin_count; i++) {
    int status = admin_ask(b, i, "GET", "/admin/v1/status", nullptr);
    json_auto_t *doc = status == 200 ? json_loads(b->answer, 0, nullptr) : nullptr;
    const char *small = text_or_null(doc, "xor_kernel");
    const char *large = text_or_null(doc, "xor_kernel_large");
    bool one = small && large && strcmp(small, large) == 0;
    snprintf(b->kernel_restore[i], sizeof b->kernel_restore[i], "%s", one ? small : "auto");
    if (!small) return fail(b->admin[i], status < 0 ? err_words(status) : "gives no status");
  }
  return BENCH_OK;
}

static int read_pools(struct bench *b) {
  int status = admin_ask(b, 0, "GET", "/admin/v1/status", nullptr);
  json_auto_t *doc = status == 200 ? json_loads(b->answer, 0, nullptr) : nullptr;
  const json_t *pool;
  size_t i;
  if (!doc) return fail(b->admin[0], status < 0 ? err_words(status) : "gives no status");
  json_array_foreach(json_object_get(doc, "pools"), i, pool) {
    struct bench_pool p = {.k = (unsigned)number_of(pool, "k"),
                           .m = (unsigned)number_of(pool, "m")};
    const char *name = text_or_null(pool, "name");
    const char *technique = text_or_null(pool, "technique");
    bool skip = !name || !technique || flag_of(pool, "system") || b->pool_count == BENCH_POOLS_MAX;
    if (skip || (b->o->pools.count && !bench_texts_has(&b->o->pools, name))) continue;
    snprintf(p.name, sizeof p.name, "%s", name);
    snprintf(p.technique, sizeof p.technique, "%s", technique);
    p.is_xor = p.k > 1 && (p.m == 1 || strcmp(technique, "xor3p") == 0);
    b->pools[b->pool_count++] = p;
  }
  if (b->pool_count == 0) return fail("--pool", "the cluster has none of these pools");
  return BENCH_OK;
}

/* The pools of a cluster of our own: what was asked for, or each technique where it fits. */
static int own_pools(struct bench *b) {
  static const struct bench_texts wide = {
      {"reed_sol_van:4+2", "cauchy:4+2", "xor:2+1", "xor3p:3+3"}, 4};
  static const struct bench_texts three = {{"reed_sol_van:2+1", "cauchy:2+1", "xor:2+1"}, 3};
  static const struct bench_texts two = {{"reed_sol_van:1+1", "cauchy:1+1"}, 2};
  const struct bench_system_options *o = b->o;
  const uint64_t n = o->hosts * o->drives;
  const struct bench_texts *usual = n >= 6 ? &wide : n >= 3 ? &three : &two;
  const struct bench_texts *names = o->pools.count ? &o->pools : usual;
  char why[BENCH_WHY_BYTES];
  for (unsigned i = 0; i < names->count; i++) {
    struct bench_pool *p = &b->pools[b->pool_count];
    if (bench_pool_parse(names->at[i], p, why) < 0) continue;
    /* A host may hold m chunks of an object. */
    if (!o->pools.count && o->hosts > 1 && DIV_UP(p->k + p->m, o->hosts) > p->m) continue;
    b->pool_count++;
  }
  if (b->pool_count == 0) {
    fail("--hosts, --drives", "too few drives for the default pools; choose one with --pool");
    return BENCH_REFUSED;
  }
  return BENCH_OK;
}

static int open_own(struct bench *b) {
  const int result = own_pools(b);
  if (result != BENCH_OK) return result;
  bench_progress("starting %u hosts", (unsigned)b->o->hosts);
  if (bench_cluster_start(&b->own, b->o->dir, (unsigned)b->o->hosts, (unsigned)b->o->drives,
                          b->pools, b->pool_count) < 0)
    return BENCH_FAILED;
  for (unsigned h = 0; h < b->own.hosts; h++) {
    b->s3[b->s3_count++] = b->own.s3[h];
    b->admin[b->admin_count++] = b->own.admin[h].text;
    b->pids[b->pid_count++] = b->own.pids[h];
  }
  return BENCH_OK;
}

static int open_running(struct bench *b) {
  for (unsigned i = 0; i < b->o->urls.count; i++)
    if (http_address_parse(b->o->urls.at[i], &b->s3[b->s3_count++]) < 0)
      return fail(b->o->urls.at[i], "not an address");
  for (unsigned i = 0; i < b->o->admins.count; i++) b->admin[b->admin_count++] = b->o->admins.at[i];
  for (unsigned i = 0; i < b->o->pids.count; i++) {
    double user, system;
    b->pids[b->pid_count++] = (pid_t)b->o->pids.at[i];
    if (!bench_process_times(b->pids[i], &user, &system))
      return fail("--pid", "there is no such process on this machine");
  }
  return BENCH_OK;
}

/* ---- buckets ---- */

static void bucket_path(const struct bench *b, unsigned pool, const char *key,
                        char out[BENCH_PATH_BYTES]) {
  snprintf(out, BENCH_PATH_BYTES, "/kofn-bench-%s-%u%s", b->suffix, pool, key);
}

static int make_buckets(struct bench *b) {
  char path[BENCH_PATH_BYTES], head[1400], what[BENCH_PATH_BYTES + 100];
  for (unsigned p = 0; p < b->pool_count; p++) {
    bucket_path(b, p, "", path);
    snprintf(head, sizeof head, "%sx-kofn-pool: %s\r\n", b->auth, b->pools[p].name);
    int status = s3_ask(b, "PUT", path, head);
    if (status == 200) {
      b->buckets = p + 1;
      continue;
    }
    snprintf(what, sizeof what, "PUT http://%.300s%.100s", b->s3[0].text, path);
    bench_progress_end();
    if (status >= 0) fprintf(stderr, "status %d: %.300s\n", status, b->answer);
    return fail(what, status < 0 ? err_words(status) : "refused");
  }
  return BENCH_OK;
}

static int load(struct bench *b, const char *method, unsigned pool, uint64_t passes, double seconds,
                struct bench_load_result *ret) {
  char path[BENCH_PATH_BYTES];
  bucket_path(b, pool, "/o", path);
  struct bench_load l = {.addresses = b->s3,
                         .address_count = b->s3_count,
                         .method = method,
                         .path = path,
                         .head = b->auth,
                         .size = b->o->size,
                         .objects = b->o->objects,
                         .passes = passes,
                         .connections = (unsigned)b->o->connections,
                         .seconds = seconds};
  int err = bench_load_run(&l, ret);
  if (err < 0) return fail(method, err_words(err));
  if (bench_stop) return BENCH_FAILED;
  if (ret->errors) return fail(method, ret->error);
  if (ret->requests == 0) return fail(method, "no request was answered within --seconds");
  return BENCH_OK;
}

static int fill(struct bench *b) {
  struct bench_load_result r;
  for (unsigned p = 0; p < b->pool_count; p++) {
    bench_progress("filling pool %s", b->pools[p].name);
    int result = load(b, "PUT", p, 1, FILL_SECONDS, &r);
    if (result != BENCH_OK) return result;
  }
  return BENCH_OK;
}

/* This also runs after Ctrl-C, and a second Ctrl-C ends it. */
static void remove_buckets(struct bench *b) {
  struct bench_load_result r;
  char path[BENCH_PATH_BYTES];
  int stopped = bench_stop;
  bench_stop = 0;
  for (unsigned p = 0; p < b->buckets; p++) {
    int result = load(b, "DELETE", p, 1, FILL_SECONDS, &r);
    bucket_path(b, p, "", path);
    int status = s3_ask(b, "DELETE", path, b->auth);
    if (result != BENCH_OK || status != 204)
      fprintf(stderr, "kofn bench system: the bucket %s could not be removed\n", path + 1);
  }
  bench_stop = stopped ? stopped : bench_stop;
}

/* ---- variants ---- */

static int set_kernel(struct bench *b, unsigned host, const char *name) {
  int status = admin_ask(b, host, "PUT", "/admin/v1/xor-kernel", name);
  return status == 200 ? BENCH_OK : fail(b->admin[host], "does not change its XOR kernel");
}

static int use_kernel(struct bench *b, const char *name) {
  int result = BENCH_OK;
  if (strcmp(b->kernel_now, name) == 0) return BENCH_OK;
  for (unsigned i = 0; i < b->admin_count && result == BENCH_OK; i++) {
    if (b->own.hosts && b->own.pids[i] == 0) continue; /* stopped for the degraded GETs */
    result = set_kernel(b, i, name);
  }
  if (result == BENCH_OK) snprintf(b->kernel_now, sizeof b->kernel_now, "%s", name);
  return result;
}

/* Restores the kernel of every host, even if some fail. */
static int restore_kernels(struct bench *b) {
  int result = BENCH_OK;
  for (unsigned i = 0; i < b->admin_count; i++)
    if (set_kernel(b, i, b->kernel_restore[i]) != BENCH_OK) result = BENCH_FAILED;
  return result;
}

/* Kernels on the first pool whose parity is XOR; the base is the one that calibration chose. */
static void make_variants(struct bench *b) {
  unsigned pool = 0;
  while (pool < b->pool_count && !b->pools[pool].is_xor) pool++;
  if (pool < b->pool_count && b->kernel_count > 0) {
    unsigned base = 0;
    for (unsigned k = 0; k < b->kernel_count; k++)
      if (strcmp(b->kernels[k], b->kernel_first) == 0) base = k;
    for (unsigned k = 0; k < b->kernel_count; k++)
      b->variants[b->variant_count++] =
          (struct variant){"kernel", b->kernels[k], b->kernels[k], pool, base};
  } else if (b->kernel_count > 0) {
    fprintf(stderr, "kofn bench system: no pool has XOR parity (m = 1): no kernels to compare\n");
  }
  unsigned first = b->variant_count;
  for (unsigned p = 0; p < b->pool_count; p++)
    b->variants[b->variant_count++] =
        (struct variant){"pool", b->pools[p].name, b->kernel_first, p, first};
}

static void server_times(const struct bench *b, double *ret_user, double *ret_system) {
  *ret_user = *ret_system = 0;
  for (unsigned i = 0; i < b->pid_count; i++) {
    double user, system;
    if (!b->pids[i] || !bench_process_times(b->pids[i], &user, &system)) continue;
    *ret_user += user;
    *ret_system += system;
  }
}

static int step(struct bench *b, struct variant *v, const char *method, unsigned round) {
  struct bench_load_result r;
  double user, system, user_end, system_end;
  int result = use_kernel(b, v->kernel);
  if (result != BENCH_OK) return result;
  server_times(b, &user, &system);
  result = load(b, method, v->pool, b->o->passes, (double)b->o->seconds, &r);
  server_times(b, &user_end, &system_end);
  if (result != BENCH_OK) return result;
  /* A step that was cut is counted as if the rest had gone on alike. */
  uint64_t wanted = b->o->objects * b->o->passes;
  double whole = (double)wanted / (double)r.requests;
  b->cut = b->cut || r.requests < wanted;
  v->real[round] = r.seconds * whole;
  v->user[round] = (user_end - user) * whole;
  v->system[round] = (system_end - system) * whole;
  v->cpu[round] = v->user[round] + v->system[round];
  v->mb_s[round] = (double)r.bytes / 1e6 / r.seconds;
  v->p50_ms = r.p50_ms;
  v->p99_ms = r.p99_ms;
  return BENCH_OK;
}

static void print_spread(const double *values, unsigned n, int digits) {
  struct bench_spread s = bench_spread_of(values, n);
  printf("\t%.*f %.*f %.*f", digits, s.min, digits, s.median, digits, s.max);
}

static json_t *variant_json(const struct bench *b, const struct variant *v, const char *workload,
                            unsigned n) {
  const struct bench_pool *p = &b->pools[v->pool];
  json_t *row = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:o, s:o, s:f, s:f}",
                          "workload", workload, "kind", v->kind, "name", v->name, "kernel",
                          v->kernel, "pool", p->name, "technique", p->technique, "k", (int)p->k,
                          "m", (int)p->m, "real", bench_spread_json(bench_spread_of(v->real, n)),
                          "mb_s", bench_spread_json(bench_spread_of(v->mb_s, n)), "p50_ms",
                          v->p50_ms, "p99_ms", v->p99_ms);
  if (b->pid_count) {
    json_object_set_new(row, "user", bench_spread_json(bench_spread_of(v->user, n)));
    json_object_set_new(row, "system", bench_spread_json(bench_spread_of(v->system, n)));
  }
  return row;
}

static void judge(const struct variant *v, const struct variant *base, bool cpu, unsigned n,
                  json_t *verdicts) {
  const double *of_v = cpu ? v->cpu : v->real, *of_base = cpu ? base->cpu : base->real;
  const char *what = cpu ? "CPU time" : "real time";
  char words[512];
  struct bench_verdict verdict = bench_compare(of_v, of_base, n);
  bench_verdict_words(&verdict, n, base->name, what, words, sizeof words);
  if (cpu && bench_spread_of(of_base, n).median < CPU_SECONDS_TO_JUDGE) {
    verdict.different = false;
    snprintf(words, sizeof words,
             "less than %.1f s of CPU time in a step: too short to judge, give more --objects or "
             "--passes",
             CPU_SECONDS_TO_JUDGE);
  }
  printf("%s %s: %s\n", v->kind, v->name, words);
  json_array_append_new(
      verdicts, json_pack("{s:s, s:s, s:f, s:f, s:b, s:s}", "of", what, "base", base->name, "ratio",
                          verdict.ratio, "chance", verdict.chance, "different",
                          (int)verdict.different, "words", words));
}

/* The table of one workload, then what may be said of the differences. */
static void report(const struct bench *b, const char *workload, unsigned n, json_t *rows) {
  bench_progress_end();
  printf(
      "\n%s: %llu times %llu objects of %llu bytes over %llu connections, %u rounds (min median "
      "max)\n",
      workload, (unsigned long long)b->o->passes, (unsigned long long)b->o->objects,
      (unsigned long long)b->o->size, (unsigned long long)b->o->connections, n);
  printf("Kind\tName\tReal s\t%sMB/s\n", b->pid_count ? "User s\tSystem s\t" : "");
  for (unsigned i = 0; i < b->variant_count; i++) {
    const struct variant *v = &b->variants[i];
    printf("%s\t%s", v->kind, v->name);
    print_spread(v->real, n, 3);
    if (b->pid_count) {
      print_spread(v->user, n, 2);
      print_spread(v->system, n, 2);
    }
    print_spread(v->mb_s, n, 0);
    putchar('\n');
  }
  unsigned compared = 0;
  for (unsigned i = 0; i < b->variant_count; i++) {
    const struct variant *v = &b->variants[i], *base = &b->variants[v->base];
    json_t *row = variant_json(b, v, workload, n), *verdicts = json_array();
    for (int cpu = 0; v != base && cpu <= (b->pid_count > 0); cpu++, compared++)
      judge(v, base, cpu, n, verdicts);
    json_object_set_new(row, "verdicts", verdicts);
    json_array_append_new(rows, row);
  }
  if (compared > 1 && n >= BENCH_ROUNDS_TO_JUDGE)
    printf("Of these %u comparisons %.1f would be called a difference by chance alone.\n", compared,
           compared * BENCH_CHANCE_MAX);
  fflush(stdout);
}

static int workload_run(struct bench *b, const char *workload, json_t *rows) {
  unsigned rounds = (unsigned)b->o->rounds;
  const char *method = strcmp(workload, "put") == 0 ? "PUT" : "GET";
  for (unsigned round = 0; round < rounds; round++) {
    for (unsigned turn = 0; turn < b->variant_count; turn++) {
      struct variant *v = &b->variants[(turn + round) % b->variant_count];
      bench_progress("%s, round %u of %u: %s %s", workload, round + 1, rounds, v->kind, v->name);
      int result = bench_stop ? BENCH_FAILED : step(b, v, method, round);
      if (result != BENCH_OK) return result;
    }
  }
  report(b, workload, rounds, rows);
  return BENCH_OK;
}

/* The last host is stopped; the others serve. */
static int degrade(struct bench *b) {
  unsigned last = b->own.hosts - 1;
  if (b->own.hosts < 2) return fail("degraded", "needs more than one host");
  bench_progress("stopping host n%u", last + 1);
  bench_cluster_stop_host(&b->own, last);
  b->pids[last] = 0;
  b->s3_count = b->own.hosts - 1;
  for (unsigned h = 0; h < last; h++) {
    int status = 0;
    for (unsigned i = 0; i < 100 && status != 200 && !bench_stop; i++) {
      usleep(SETTLE_MS * 1000);
      status = admin_ask(b, h, "GET", "/health/ready?for=read", nullptr);
    }
    if (status != 200) return fail("degraded", "the others cannot read without the last host");
  }
  return BENCH_OK;
}

static int measure(struct bench *b, json_t *doc) {
  json_t *rows = json_array();
  json_object_set_new(doc, "rows", rows);
  int result = make_buckets(b);
  if (result == BENCH_OK) result = fill(b);
  for (unsigned i = 0; i < bench_workloads.count && result == BENCH_OK; i++) {
    const char *workload = bench_workloads.at[i];
    if (!bench_texts_has(&b->o->workloads, workload)) continue;
    if (strcmp(workload, "degraded") == 0) result = degrade(b);
    if (result == BENCH_OK) result = workload_run(b, workload, rows);
  }
  if (b->cut)
    printf("\nSome steps were ended by --seconds %llu: their times are scaled to the whole work.\n",
           (unsigned long long)b->o->seconds);
  if (b->pid_count == 0)
    printf("\nUser and system time are not known: name the hosts' processes with --pid.\n");
  return result;
}

static int open_all(struct bench *b) {
  uint8_t raw[4];
  char user[700];
  if (getrandom(raw, sizeof raw, 0) != sizeof raw) return fail("getrandom", err_words(-errno));
  hex_encode(raw, sizeof raw, b->suffix);
  int result = b->o->urls.count ? open_running(b) : open_own(b);
  if (result != BENCH_OK) return result;
  const char *pair = b->o->urls.count ? b->o->user : b->own.user;
  base64_encode(pair, strlen(pair), user);
  snprintf(b->auth, sizeof b->auth, "Authorization: Basic %s\r\n", user);
  result = read_kernels(b);
  if (result == BENCH_OK && b->o->urls.count) result = remember_kernels(b);
  if (result == BENCH_OK && b->o->urls.count) result = read_pools(b);
  if (result == BENCH_OK) make_variants(b);
  return result;
}

int bench_system_run(const struct bench_system_options *o) {
  char why[BENCH_WHY_BYTES];
  json_auto_t *against = nullptr;
  if (o->against && bench_load_json(o->against, "system", &against, why) < 0) {
    fprintf(stderr, "kofn bench system: %s\n", why);
    return BENCH_REFUSED;
  }
  _cleanup_free_ struct bench *b = xcalloc(1, sizeof *b);
  b->o = o;
  bench_catch_signals();
  json_auto_t *doc =
      json_pack("{s:s, s:s, s:o, s:i, s:I, s:I, s:I, s:I}", "kofn_bench", "system", "version",
                KOFN_VERSION, "machine", bench_machine(), "rounds", (int)o->rounds, "size",
                (json_int_t)o->size, "objects", (json_int_t)o->objects, "passes",
                (json_int_t)o->passes, "connections", (json_int_t)o->connections);
  int result = open_all(b);
  if (result == BENCH_OK) {
    json_object_set_new(doc, "kernel_at_start", json_string(b->kernel_first));
    result = measure(b, doc);
    if (o->urls.count && restore_kernels(b) != BENCH_OK) result = BENCH_FAILED;
    if (o->urls.count) remove_buckets(b);
  }
  bench_progress_end();
  bench_cluster_stop(&b->own);
  if (bench_stop) fprintf(stderr, "kofn bench system: interrupted\n");
  if (bench_stop) result = BENCH_FAILED;
  if (result == BENCH_OK && o->json && bench_save_json(o->json, doc) < 0) result = BENCH_FAILED;
  if (result == BENCH_OK && o->html && bench_save_page(o->html, doc, against) < 0)
    result = BENCH_FAILED;
  return result;
}
