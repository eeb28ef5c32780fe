/* main.c: campaigns of seeds, one seed with its trace, and the mutants. See
 * docs/internals/sites.md. */
#include <ftw.h>
#include <getopt.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/util/site_mutant.h"
#include "tests/sim/sim_record.h"
#include "tests/sites/world.h"

#define CAMPAIGN_SEEDS 200
#define COUNTED_SEEDS_MIN 20 /* A shorter campaign may miss a kind of fault by chance. */

#define USAGE                                                           \
  "usage: kofn-sites [--seeds N] [--from S] [--keep-going] [--twice]\n" \
  "       kofn-sites --seed S [--trace] [--twice]\n"                    \
  "       kofn-sites --mutants [--record]\n"                            \
  "Each form also takes --bias WORDS and --mutant NAME.\n"

static const struct mutant {
  const char *name, *bias;
  const char *finding; /* The check that is meant to catch it says this. */
} mutants[] = {
    {"rules_not_refreshed", "lifecycle", "after their rule was removed"},
    {"expiry_unconditional", "lifecycle", "no rule selects it"},
    {"tags_not_read", "lifecycle", "no rule selects it"},
    {"doubt_ignored", "lifecycle", "no rule selects it"},
    {"noncurrent_since_written", "lifecycle", "no rule selects it"},
    {"current_counts_as_kept", "lifecycle", "no rule selects it"},
    {"marker_not_alone", "lifecycle", "no rule selects it"},
    {"governance_bypassed", "lifecycle", "although it is locked"},
    {"upload_age_ignored", "lifecycle", "is aborted"},
    {"uploads_skipped", "lifecycle", "no progress"},
    {"disabled_user_passes", "users", "after the revocation"},
    {"key_outlives_user", "users", "after the revocation"},
    {"old_read_joined", "users", "after the revocation"},
    {"policy_cached_for_ever", "users", "after the revocation"},
    {"link_by_name", "users", "after the revocation"},
    {"update_unconditional", "users", "after the revocation"},
    {"lost_race_is_done", "users", "after the revocation"},
    {"size_is_proof", "replicate", "succeeds, but"},
    {"missing_unreported", "replicate", "succeeds, but"},
    {"bytes_uncompared", "replicate", "other bytes"},
    {"failure_forgotten", "replicate", "succeeds, but"},
    {"gap_forgotten", "replicate overflow", "succeeds, but"},
    {"scan_hides_anything", "replicate overflow", "what a client wrote"},
    {"date_tells_origin", "replicate overflow own_clock", "what a client wrote"},
    {"folds_unnoticed", "replicate folds_slashes", "succeeds, but"},
    {"wait_ignores_record", "replicate", "succeeds, but"},
    {"wait_trusts_own_clock", "replicate skew", "succeeds, but"},
    {"verify_trusts_own_clock", "replicate skew", "succeeds, but"},
    {"dates_give_order", "replicate skew flatten", "hidden by the older"},
    {"marker_decoded", "import short_pages raw_markers", "succeeds, but"},
    {"retry_skips_young", "replicate skew calm", "is not at the target"},
    {"wait_sees_one_window", "replicate calm backlog", "succeeds, but"},
    {"undelete_ignored", "undelete", "another current version"},
    {"scan_ignores_undelete", "undelete overflow", "another current version"},
    {"emptied_key_stays", "undelete", "another current version"},
    {"writes_unconditional", "delayed calm", "a late write has hidden"},
    {"doubt_forgotten", "delayed calm ignores_conditions", "a late write is not undone"},
    {"deposed_host_trusted", "delayed calm ignores_conditions", "a late write is not undone"},
    {"dead_host_trusted", "delayed calm ignores_conditions", "a late write is not undone"},
    {"recheck_only_once", "delayed calm ignores_conditions", "a late write is not undone"},
    {"late_copy_stays", "delayed calm ignores_conditions", "a late write is not undone"},
    {"recheck_overwrites", "delayed calm", "what a client wrote"},
    {"wait_skips_rechecks", "delayed calm ignores_conditions", "a late write is current"},
    {"loss_forgotten", "history", "a restore gives"},
    {"scan_skips_losses", "history overflow", "a restore gives"},
    {"never_adopted", "history overflow", "a restore gives"},
    {"never_revived", "history", "a restore gives"},
    {"loss_unreported", "history", "`verify` succeeds"},
    {"replaced_null_restored", "history", "a restore gives"},
    {"own_lock_restored", "history", "a restore gives"},
    {"history_expires_all", "history", "a restore gives"},
    {"repair_yields", "history", "a repair"},
    {"no_stand_in", "history", "clients get"},
    {"scan_loses_anything", "history", "an empty bucket"},
    {"sender_dates_arrival", "history", "before the theft"},
    {"journal_unread", "history", "before the theft"},
    {"history_since_written", "history", "before the theft"},
    {"copies_unchecked", "import", "other tags"},
    {"extras_unseen", "import", "is not erased"},
    {"restore_takes_latest", "fire calm", "is not lost"},
    {"cut_never_moves", "fire calm narrow", "at the reported time"},
    {"cut_holds_nothing", "fire calm whole_seconds", "is not lost"},
    {"cut_ignores_feed", "fire narrow", "is not lost"},
    {"clock_not_awaited", "fire calm whole_seconds", "is not lost"},
    {"point_ignores_scan", "fire overflow", "is not lost"},
    {"point_ignores_gap", "fire calm narrow long_upload", "at the reported time"},
    {"restart_delays_point", "fire calm steady", "between restarts"},
    {"manifest_unchecked", "fire calm damage", "at the reported time"},
    {"current_unchecked", "fire calm lost_marker", "at the reported time"},
    {"stamps_unchecked", "fire calm same_size opaque_etags", "at the reported time"},
    {"lines_lost_in_crash", "fire calm damage restart", "at the reported time"},
    {"old_host_trusted", "fire calm old_host", "is not lost"},
    {"base_outlives_scan", "fire overflow", "is not lost"},
    {"base_taken_early", "fire calm churn fresh_keys", "is not lost"},
    {"ahead_is_sure", "fire calm churn", "is not lost"},
    {"only_newest_manifest", "fire calm thief", "the restore fails"},
    {"deletion_overtakes", "fire calm narrow no_versioning", "has overtaken"},
    {"scan_deletes_first", "fire calm no_versioning overflow prune", "a scan has deleted"},
    {"plan_not_awaited", "fire calm no_versioning early_start", "has just started"},
    {"tombstone_not_sent", "fire calm no_versioning", "at the reported time"},
    {"copies_not_audited", "fire calm audit", "a single loss"},
    {"pause_ignored", "resume calm", "a restored cluster writes"},
    {"rule_makes_writer", "resume calm", "has made a writer"},
    {"other_key_trusted", "resume calm", "writes before `resume`"},
    {"new_writer_ignored", "resume calm", "the previous writer changes"},
    {"void_erased", "resume calm", "has destroyed"},
    {"void_spared", "resume calm", "the last restore"},
    {"generation_frozen", "idle calm", "not copied after a rest"},
    {"generation_unknown", "idle calm", "reads what has not changed"},
    {"lease_circles", "idle calm", "while the remote is offline"},
    {"cut_off_for_ever", "idle calm", "not copied after a rest"},
};

const char *site_mutant;

static struct {
  uint64_t seeds, from;
  int trace, twice, mutants, record, keep_going;
  const char *bias;
  const struct mutant *mutant;
} opts = {CAMPAIGN_SEEDS, 1};

static int file_remove(const char *path, const struct stat *stat, int kind, struct FTW *at) {
  return remove(path);
}

/* The child has a directory for the files of commands, and none of the caller's environment. */
static struct seed_outcome seed_run(uint64_t seed, const char *bias, const struct mutant *mutant) {
  struct text directory = text("%s/kofn-sites-XXXXXX", getenv("TMPDIR") ?: "/tmp");
  struct seed_outcome *shared =
      mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  int status;
  SIM_CHECK(shared != MAP_FAILED && mkdtemp(directory.s));
  const pid_t pid = fork();
  if (pid == 0) {
    SIM_CHECK(chdir(directory.s) == 0 && clearenv() == 0 && setenv("HOME", ".", 1) == 0);
    site_mutant = mutant ? mutant->name : nullptr;
    world_run(seed, bias, opts.trace, shared);
    shared->passed = true;
    exit(0);
  }
  SIM_CHECK(pid > 0 && waitpid(pid, &status, 0) == pid);
  nftw(directory.s, file_remove, 4, FTW_DEPTH | FTW_PHYS);
  struct seed_outcome o = *shared;
  o.passed &= status == 0;
  o.died = !o.passed && !o.why[0];
  if (o.died)
    snprintf(o.why, sizeof o.why, "it ends with status %#x after: %s", status, shared->last_line);
  munmap(shared, sizeof *shared);
  return o;
}

static const char *bias_of(const struct mutant *mutant) {
  return opts.bias ? opts.bias : mutant ? mutant->bias : "";
}

/* Returns false if the campaign should have counted some. */
static bool count_print(uint64_t count, const char *story, const char *words) {
  const char *bias = bias_of(opts.mutant);
  const bool runs_alone = strcmp(story, "fire") == 0 || strcmp(story, "resume") == 0;
  if (!story_is_chosen(bias, story) || (!bias[0] && runs_alone)) return true;
  const bool missing = !count && !bias[0] && opts.seeds >= COUNTED_SEEDS_MIN;
  printf("%9llu %s%s\n", (unsigned long long)count, words, missing ? ": FAILED" : "");
  return !missing;
}

static bool campaign_run(void) {
  struct counts sum = {0};
  bool passed = true;
  for (uint64_t seed = opts.from; seed - opts.from < opts.seeds; seed++) {
    const struct seed_outcome o = seed_run(seed, bias_of(opts.mutant), opts.mutant);
    const bool same =
        !opts.twice || seed_run(seed, bias_of(opts.mutant), opts.mutant).hash == o.hash;
#define COUNT_ADD(name, story, words) sum.name += o.counts.name;
    COUNTS(COUNT_ADD)
    if (o.passed && same) continue;
    printf("seed %llu FAILED: %s\n", (unsigned long long)seed, same ? o.why : "two runs differ");
    if (!opts.keep_going) return false;
    passed = false;
  }
#define COUNT_PRINT(name, story, words) passed &= count_print(sum.name, story, words);
  COUNTS(COUNT_PRINT)
  puts(passed ? "passed" : "FAILED");
  return passed;
}

enum trial { TRIAL_MISSED, TRIAL_CAUGHT, TRIAL_FAILED };

/* A seed has caught a mutant only if its check fails with it, and the seed passes without it. */
static enum trial mutant_try(const struct mutant *m, uint64_t seed) {
  const struct seed_outcome o = seed_run(seed, bias_of(m), m);
  if (!o.died && (o.passed || !strstr(o.why, m->finding))) return TRIAL_MISSED;
  const bool caught = !o.died && seed_run(seed, bias_of(m), nullptr).passed;
  const char *fault = o.died ? " DIED" : " FAILS WITHOUT IT TOO";
  printf("%s: seed %llu%s: %s\n", m->name, (unsigned long long)seed, caught ? "" : fault, o.why);
  return caught ? TRIAL_CAUGHT : TRIAL_FAILED;
}

static bool mutant_catch(const struct mutant *m, struct catching_seed *known) {
  enum trial trial = TRIAL_MISSED;
  if (!opts.bias && opts.from == 1) {
    if (known->seed) trial = mutant_try(m, known->seed);
    if (trial == TRIAL_MISSED) catching_seed_warn_stale(known);
  }
  for (uint64_t seed = opts.from; trial == TRIAL_MISSED && seed - opts.from < opts.seeds; seed++) {
    trial = mutant_try(m, seed);
    if (trial == TRIAL_CAUGHT && !opts.bias) known->seed = seed;
  }
  if (trial == TRIAL_MISSED)
    printf("%s: NOT CAUGHT in %llu seeds\n", m->name, (unsigned long long)opts.seeds);
  return trial == TRIAL_CAUGHT;
}

[[noreturn]] static void misused(const char *word, const char *fault) {
  fprintf(stderr, "kofn-sites: %s %s\n" USAGE, word, fault);
  exit(2);
}

static uint64_t number_parse(const char *word) {
  char *end;
  const uint64_t n = strtoull(word, &end, 10);
  if (*word < '1' || *end) misused(word, "is no positive number");
  return n;
}

static const struct mutant *mutant_find(const char *name) {
  for (size_t i = 0; i < ARRAY_LEN(mutants); i++)
    if (strcmp(mutants[i].name, name) == 0) return &mutants[i];
  misused(name, "is no mutant");
}

static void options_parse(int argc, char **argv) {
  static const struct option options[] = {{"seeds", 1, nullptr, 'n'},
                                          {"from", 1, nullptr, 'f'},
                                          {"seed", 1, nullptr, 's'},
                                          {"bias", 1, nullptr, 'b'},
                                          {"mutant", 1, nullptr, 'm'},
                                          {"trace", 0, &opts.trace, 1},
                                          {"twice", 0, &opts.twice, 1},
                                          {"mutants", 0, &opts.mutants, 1},
                                          {"record", 0, &opts.record, 1},
                                          {"keep-going", 0, &opts.keep_going, 1},
                                          {0}};
  for (int c; (c = getopt_long(argc, argv, ":", options, nullptr)) != -1;) {
    if (c == 'n' || c == 's') opts.seeds = c == 's' ? 1 : number_parse(optarg);
    if (c == 'f' || c == 's') opts.from = number_parse(optarg);
    if (c == 'b') opts.bias = optarg;
    if (c == 'm') opts.mutant = mutant_find(optarg);
    if (c == '?' || c == ':')
      misused(argv[optind - 1], c == '?' ? "is no option" : "needs a value");
  }
  if (optind < argc) misused(argv[optind], "is no option");
}

int main(int argc, char **argv) {
  bool passed = true;
  setlinebuf(stdout);
  options_parse(argc, argv);
  if (!opts.mutants) return !campaign_run();
  struct catching_seed known[ARRAY_LEN(mutants)];
  for (size_t i = 0; i < ARRAY_LEN(mutants); i++) {
    known[i] = catching_seed_load(CATCHING_SEEDS_PATH, mutants[i].name);
    if (!opts.mutant || opts.mutant == &mutants[i]) passed &= mutant_catch(&mutants[i], &known[i]);
  }
  if (opts.record) catching_seeds_store(CATCHING_SEEDS_PATH, known, ARRAY_LEN(known));
  return !passed;
}
