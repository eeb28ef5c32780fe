/* world.h: two kofn clusters, a foreign store and their clients, in one thread and virtual time.
 *
 *   stories (story.h) -> client.c ---------------> wire.c -> HTTP server -> worker -> tests/sim
 *                     -> kofn's commands -> curl.c --^                   -> foreign.c
 *
 * Each site is a `struct sim` of tests/sim, which has the hosts, drives and network of a cluster.
 * Workers and commands are the product's own; process.c stands in for the system beneath them.
 * Every seed runs in a process of its own, so the state is global and is never freed. */
#ifndef KOFN_TESTS_SITES_WORLD_H
#define KOFN_TESTS_SITES_WORLD_H

#include "storage/fiber/fiber.h"
#include "tests/sim/sim.h"

#define SECOND_MS 1000ull
#define LIFECYCLE_DAY_MS (15 * SECOND_MS)
#define BODY_BYTES_MAX (16u << 20)
#define S3_PORT 9000
#define ADMIN_PORT 9002
#define ROOT_KEY "ROOTKEY"
#define SITE_KEY "SITEKEY" /* of a prepared second site */
#define SECRET "the-secret-of-all-keys"
#define ADMIN_TOKEN "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* Begins a definition that the linker puts in the place of `name`. CMake looks for this macro. */
#define REPLACE(type, name, ...) \
  typeof(name) __wrap_##name;    \
  type __wrap_##name(__VA_ARGS__)

/* The outside has the foreign store, the clients and the commands. The spare is a second cluster
 * with the configuration of the main site, which only story_resume.c opens. */
enum site { SITE_MAIN, SITE_BACKUP, SITE_OUTSIDE, SITE_SPARE, SITES };
extern const char *const site_names[SITES];

/* What a run has done and checked. A campaign fails if a count stays at zero. */
#define COUNTS(X)                                            \
  X(requests, "", "HTTP requests")                           \
  X(kills, "", "hosts killed")                               \
  X(partitions, "", "partitions")                            \
  X(slow_lines, "", "slow lines")                            \
  X(wrong_clocks, "", "wrong clocks")                        \
  X(lost_answers, "", "answers lost")                        \
  X(waits, "replicate", "successful waits checked")          \
  X(verifies, "replicate", "successful verifies checked")    \
  X(damages, "replicate", "damaged copies noticed")          \
  X(imports, "import", "successful imports checked")         \
  X(copies, "replicate", "copies found at their target")     \
  X(late_writes, "delayed", "late writes undone or refused") \
  X(restores, "history", "restores compared")                \
  X(named_losses, "fire", "lost versions named")             \
  X(exact_restores, "fire", "buckets restored exactly")      \
  X(resumes, "resume", "clusters made the writer")           \
  X(refusals, "resume", "refusals while a key lives")        \
  X(pauses, "resume", "old clusters that have paused")       \
  X(rebuilds, "resume", "rebuilt clusters compared")         \
  X(findings, "resume", "restores with findings, unchecked") \
  X(expiries, "lifecycle", "expired objects justified")      \
  X(noncurrent, "lifecycle", "noncurrent ones justified")    \
  X(aborts, "lifecycle", "aborted uploads justified")        \
  X(cut_passes, "lifecycle", "rules removed in a pass")      \
  X(revocations, "users", "rights revoked")                  \
  X(denials, "users", "later requests denied")

struct counts {
#define COUNT_MEMBER(name, story, words) uint64_t name;
  COUNTS(COUNT_MEMBER)
#undef COUNT_MEMBER
};

/* The parent process reads this also after a crash. */
struct seed_outcome {
  bool passed;
  bool died; /* The process has ended without the finding of a check. */
  uint64_t hash;
  struct counts counts;
  char why[2048];
  char last_line[512]; /* of the product's output */
};

/* The way into a site, for the connections of workers and commands. */
struct line {
  unsigned cuts; /* Nothing passes while this is above zero. */
  uint64_t delay_ms;
  size_t segment_bytes;          /* pass in each delay */
  double breaks;                 /* the chance that a segment resets its connection */
  const struct sim_host *spared; /* Its connections pass a cut. */
  bool isolates;                 /* Nothing that the site's hosts send gets out. */
};

struct world {
  struct sim sites[SITES];
  struct line lines[SITES];
  struct sim_host *at; /* whose code runs, or NULL for the remains of a killed one */
  const char *bias;
  enum site operated;    /* the cluster that commands go to */
  bool faulty;           /* Faults may come. */
  uint64_t skew_max_ms;  /* how wrong a clock can be that its cluster believes */
  struct process *story; /* runs the stories */
  struct seed_outcome *outcome;
  char said[8192]; /* the output of commands since the last one began */
};
extern struct world world;
#define OUTSIDE (&world.sites[SITE_OUTSIDE])
#define COUNT(name) (world.outcome->counts.name++)
#define TRACE(...) SIM_TRACE(OUTSIDE, __VA_ARGS__)

/* ---- world.c ---- */

void world_run(uint64_t seed, const char *bias, bool trace, struct seed_outcome *outcome);
[[noreturn]] void run_fail(const char *format, ...) _printf_(1, 2);
bool biased(const char *word);
/* Returns whether the bias names this story, or none at all. */
bool story_is_chosen(const char *bias, const char *name);

/* These stories back the whole main site up, so they run alone. */
static inline bool site_has_backup(void) {
  return biased("fire") || biased("resume");
}

struct text {
  char s[1024];
};
struct text text(const char *format, ...) _printf_(1, 2);

/* Returns the true time since 1970. */
static inline uint64_t now_ms(void) {
  return SIM_WALL_START_MS + OUTSIDE->now_us / SIM_MS;
}
static inline unsigned below(uint64_t bound) {
  return (unsigned)sim_below(OUTSIDE, bound);
}
static inline bool chance(double p) {
  return sim_chance(OUTSIDE, p);
}
#define PICK(array) ((array)[below(ARRAY_LEN(array))])

/* ---- process.c ---- */

struct process {
  struct list link;
  struct sim_gateway *gw; /* has its env and its host */
  enum site site;
  bool killed; /* It winds down without a network. */
  struct server *server;
};

/* Sends the product's output to the trace. */
void output_capture(void);
struct process *process_open_outside(void);
/* Returns NULL in the remains of a killed host. */
struct process *process_current(void);
struct env_uv *process_loop(struct process *p);
struct process *process_of_loop(struct env_uv *loop);
void cluster_open_site(enum site site);
/* Kills all hosts, also those that a fault would start again. */
void cluster_stop(enum site site);
void cluster_start(enum site site);
/* Gives the hosts another access key for the backup, from their next start on. */
void cluster_connect(enum site site, const char *access_key, const char *secret);
/* Starts a new cluster with the same configuration and empty drives. */
_waits_ void cluster_lose(enum site site);
/* Lets the main site's backup rules send to that remote, without the plan of `add --all`. */
_waits_ void cluster_make_writer(enum site remote);
/* Kills all hosts, and checks that every worker ends and leaves nothing behind. */
_waits_ void clusters_close(void);
/* Runs `kofn LINE` against a host of world.operated, and returns its exit status. The command loses
 * its network after `life_ms`. */
_waits_ int command_run(uint64_t life_ms, const char *line);

/* ---- faults.c ---- */

_waits_ void clocks_run(void *arg);
/* Sets how far the clock of a host is from the true time. */
void clock_set(enum site site, unsigned host, int64_t error_ms);
uint64_t clock_date_ms(struct env *env);
/* Pauses a host of the main site, or kills it and starts it again, and returns at once. */
void host_interrupt(unsigned host, bool kills, uint64_t length_ms);
/* Brings one fault to a cluster or a line, and returns when that has ended. */
_waits_ void fault_bring(enum site site, uint64_t length_ms);
/* Brings faults for so long, and returns when the last has ended. */
_waits_ void faults_run(uint64_t length_ms);
extern const struct line line_sound;

#endif
